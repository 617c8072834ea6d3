//! What a shard reads of a checkpoint: its head with the list of runs, entities, runs and tables of cold keys.

use std::sync::Arc;

use assize_shards::warden::probe_table;
use assize_shards::{Budget, PARAMETERS, PanicGuard, ShardRestore, probe_run};
use assize_wire::checkpoint::{ListedRun, PartHead, SavedEntity};
use assize_wire::source::words;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EntityId, ReplicaId, ShardId, Slot, StreamTime};

use crate::notation::DOMAINS;
use crate::superblock::agreed;
use crate::{bytes_of, input, written};

pub(crate) fn checkpoint(parser: u8, data: &[u8]) -> Option<()> {
    match parser % 4 {
        0 => head(data),
        1 => entities(data),
        2 => run(data),
        _ => table(data),
    }
}

/// Replicas compare digests of heads, so there must be one way to write each.
fn head(data: &[u8]) -> Option<()> {
    let (head, runs) = ListedRun::behind_head(data).ok()?;
    let mut again = head.encode().to_vec();
    runs.iter().for_each(|run| run.encode(&mut again));
    assert_eq!(again, data);
    Some(())
}

/// A record of entities, under a head that has their digest. A shard takes up whole entities only, and none twice.
fn entities(data: &[u8]) -> Option<()> {
    let (mut head, mut rest, mut names) = (PartHead::empty(Slot(5), ShardId(0)), data, Vec::new());
    while let Ok((saved, own, after)) = SavedEntity::parse(rest) {
        assert_eq!(written(|out| saved.encode(out)), own);
        head.entities_digest.add(own);
        names.push((saved.domain, saved.id));
        (head.entities, rest) = (head.entities + 1, after);
    }
    let budget = Budget { keys: 256, entities: 256, prewarm: false, ..Budget::ALL };
    let config = agreed().shard_config(ShardId(0), ReplicaId(0), DOMAINS.initial(), budget);
    let mut restore =
        ShardRestore::new(config, Arc::clone(&DOMAINS), Arc::new(Unguarded), head, StreamTime(9));
    restore.entities(data).ok()?;
    restore.finish().unwrap();
    assert!(rest.is_empty() && names.iter().enumerate().all(|(at, name)| !names[..at].contains(name)));
    Some(())
}

/// The number of records of pages, a hash, a page and a summary. A search reads no other bytes than those of the page.
fn run(data: &[u8]) -> Option<()> {
    let (&[page_records, page_bytes], data) = data.split_first_chunk()?;
    let ([hash], data) = words(data)?;
    let (page, summary) = data.split_at_checked(page_bytes.into())?;
    let summary = with_zeros(summary)?;
    let read = probe_run(page_records, &summary, page, hash)?;
    assert!(read.summary == summary && read.listed.page_records == u32::from(page_records));
    let mut page = page.to_vec();
    page.resize(4096, 0);
    assert!(read.rows.is_none_or(|rows| page[2..].starts_with(&rows)));
    Some(())
}

/// A hash, a time and a table. The Warden reads the keys that a table names, so it must name only its own.
fn table(data: &[u8]) -> Option<()> {
    let ([hash, time], bytes) = words(data)?;
    let bytes = with_zeros(bytes)?;
    let read = probe_table(&bytes, hash, time)?;
    assert!(read.bytes == bytes);
    for numbers in read.wanted {
        assert!(
            read.numbers.contains(&numbers.start)
                && (numbers.start + 1..=read.numbers.end).contains(&numbers.end)
        );
    }
    Some(())
}

/// The first two bytes add so many cache lines of zeros. A short input can so have several pieces.
fn with_zeros(data: &[u8]) -> Option<Vec<u8>> {
    let (lines, bytes) = data.split_first_chunk()?;
    Some([bytes, &vec![0; usize::from(u16::from_le_bytes(*lines) % 2048) * 64]].concat())
}

struct Unguarded;

impl PanicGuard for Unguarded {
    fn run(&self, body: &mut dyn FnMut()) -> bool {
        body();
        true
    }
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let listed = written(|out| ListedRun { id: 1, page_records: 1, records: 2 }.encode(out));
    let saved = |domain, id, state: &[u8]| written(|out| SavedEntity { domain, id, state }.encode(out));
    let (item, parameters) = (
        saved(DomainId(1), EntityId(2), &[3; 32]),
        saved(ENGINE, PARAMETERS, &bytes_of(&[60, 90, 5, 64, 256])),
    );
    let mut seeds = vec![
        input(0, &[&PartHead::empty(Slot(5), ShardId(0)).encode(), &listed]),
        input(1, &[&parameters, &item]),
    ];
    // Only a running shard writes these two, so they are made after their layouts.
    for lines in [0u16, 1000] {
        let (zeros, more, page) = (lines.to_le_bytes(), u64::from(lines), [&[51, 0], &item[..]].concat());
        let summary = bytes_of(&[1, 51, 2, 2, 1 + more, 0, 0, 0, 0, 5, 9, 0]);
        seeds.push(input(2, &[&[1, 53], &bytes_of(&[7]), &page, &zeros, &summary, &[0xff; 64]]));
        let table = bytes_of(&[100, 108, 13 * (1 + more), 4, 1, 2, 3, 4, 0x1_0001, 0, 0, 0, 0, 0, 0, 0]);
        seeds.push(input(3, &[&bytes_of(&[0x1_0000, 2]), &zeros, &table]));
    }
    // A run of history has no filter, but where each of 2,048 sections begins, and the fingerprint of each row.
    // Under version 9 it has an extra page, which takes a second record and is listed behind the shape.
    let summary = [&bytes_of(&[1, 51, 2, 2, 0, 0, 0, 0, 0, 5])[..], &[0; 4], &bytes_of(&[5, 9, 0])].concat();
    let starts: Vec<u8> = (0..=2048).flat_map(|section: u32| section.min(1).to_le_bytes()).collect();
    seeds.push(input(2, &[&[2, 53], &bytes_of(&[7]), &[51, 0], &item, &[0, 0], &summary, &starts, &[0; 5]]));
    seeds
}
