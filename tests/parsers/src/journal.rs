//! What a start reads instead of a log's records: the journal, and the contents of a segment.

use std::sync::Arc;

use assize_wal::contents::{self, headers_in};
use assize_wal::journal::{Journal, Record, Stamp, TornMemory};
use assize_wal::{Block, BlockBuffer, Entry, LogIdentity, Mark, RecordHeader, SegmentId};
use assize_wire::source::words;
use assize_wire::{ClusterId, Incarnation, LogId, ReplicaId, ShardId};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::input;

pub(crate) fn journal(parser: u8, data: &[u8]) -> Option<()> {
    if parser.is_multiple_of(2) { image(data) } else { contents(data) }
}

/// The header and the ring, without the gap between them. Recovery finds exactly the entries that were sealed here, and
/// misses no flipped bit in them.
fn image(data: &[u8]) -> Option<()> {
    let (header, ring) = data.split_at_checked(HEADER_BYTES).filter(|(_, ring)| !ring.is_empty())?;
    let mut image = [header, &[0; RING_AT - HEADER_BYTES], ring].concat();
    let bytes = image.len() as u64;
    // Both cells are the same, so that either selector finds the sealed entries.
    image[80..88].copy_from_slice(&bytes.to_le_bytes());
    let checksum = xxh3_64(&image[64..120]);
    image[120..128].copy_from_slice(&checksum.to_le_bytes());
    image.copy_within(64..128, 128);
    let ([_, owner, _, incarnation, _, head, tail], _) = words(&image[64..])?;
    let head_at = (head % ring.len() as u64) as usize;
    let live = tail.saturating_sub(head).min(ring.len() as u64) as usize;
    image[RING_AT..].rotate_left(head_at);
    let sealed = seal(&mut image[RING_AT..][..live], head, owner ^ incarnation);
    image[RING_AT..].rotate_right(head_at);

    let found = TornMemory::recover(&image).ok()?;
    assert_eq!(found.records, sealed);
    for record in &found.records {
        let mut blocks = vec![Block::ZERO; record.blocks().len()];
        found.lay_over(record.segment, record.offset, &mut blocks);
    }
    if live > 0 {
        image[RING_AT + (head_at + xxh3_64(data) as usize % live) % ring.len()] ^= 1;
        assert!(TornMemory::recover(&image).is_err());
    }
    let emptied = Journal::empty(TornMemory::of(image), &found, STAMP);
    assert_eq!(TornMemory::recover(&emptied.memory().crash(|_| false)).unwrap().records, []);
    Some(())
}

/// Gives each entry its position and its checksum, as far as their lengths lead.
fn seal(live: &mut [u8], head: u64, seed: u64) -> Vec<Record> {
    let (mut at, mut records) = (0, Vec::new());
    while let Some(([_, segment, offset, length, _], rest)) = words(&live[at..])
        && let Some(bytes) = rest.get(..length as usize).map(<[u8]>::to_vec)
    {
        live[at..][..8].copy_from_slice(&(head + at as u64).to_le_bytes());
        let checksum = xxh3_64_with_seed(&bytes, xxh3_64_with_seed(&live[at..][..32], seed));
        live[at + 32..][..8].copy_from_slice(&checksum.to_le_bytes());
        at += 40 + bytes.len();
        records.push(Record { segment: SegmentId(segment), offset, bytes });
    }
    records
}

/// The headers lie within their segment, and are the same after they were written again.
fn contents(rows: &[u8]) -> Option<()> {
    let headers = headers_in(&LOG, SEGMENT, rows)?;
    assert!(headers.iter().map(|header| header.record_bytes() as u64).sum::<u64>() <= LOG.segment_bytes);
    assert_eq!(headers_in(&LOG, SEGMENT, &rows_of(&headers)), Some(headers));
    Some(())
}

fn rows_of(headers: &[RecordHeader]) -> Vec<u8> {
    let mut contents = contents::Contents::new(SEGMENT);
    headers.iter().for_each(|header| contents.push(&LOG, header));
    contents.payload().to_vec()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut record = BlockBuffer::for_record(20);
    record.extend_from_slice(&[7; 20]);
    let (record, mut journal) = ([Arc::new(record)], Journal::create(TornMemory::new(RING_AT + 512), STAMP));
    let (mut seeds, mut head) = (Vec::new(), 0);
    // The third entry passes the end of the ring.
    for number in 0..3 {
        let tail = journal.append(SEGMENT, number * 4096, &record).unwrap();
        let mut image = journal.memory().crash(|_| true);
        seeds.push(input(0, &[&image[..HEADER_BYTES], &image[RING_AT..]]));
        image.copy_within(128..HEADER_BYTES, 64);
        seeds.push(input(0, &[&image[..HEADER_BYTES], &image[RING_AT..]]));
        journal.release(std::mem::replace(&mut head, tail));
    }
    let table = Entry::Table { shard: ShardId(1), first: 3, next: 9, piece: 0, pieces: 2 };
    let entries = [Entry::Start, Entry::Run { shard: ShardId(1), run: 2, number: 0 }, table];
    let header = |(number, entry): (u32, Entry)| RecordHeader {
        digest: 0,
        entry,
        copy: 0,
        checksum: number + 1,
        previous: number,
        offset: LOG.start_of(SEGMENT) + u64::from(number) * 4096,
        segment: SEGMENT,
        incarnation: Incarnation(1),
        payload_bytes: 100,
        packed: false,
        mark: Mark::default(),
        group_blocks: 1,
        durable_through: 0,
    };
    seeds.push(input(1, &[&rows_of(&(0..).zip(entries).map(header).collect::<Vec<_>>())]));
    seeds
}

const HEADER_BYTES: usize = 192;
const RING_AT: usize = 4096;
const STAMP: Stamp = Stamp { owner: 5, incarnation: 2, failed_saves: 0 };
const SEGMENT: SegmentId = SegmentId(1);
const LOG: LogIdentity = LogIdentity {
    cluster: ClusterId(1),
    record_key: 2,
    replica: ReplicaId(0),
    log: LogId(1),
    segment_bytes: 1 << 16,
};
