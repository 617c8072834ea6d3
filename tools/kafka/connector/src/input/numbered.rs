//! Gives each waiting record the number of its offset, and sends those of all partitions together.
//!
//! Each event goes in a carrier (K34, K35). The log then checks its key and the room for its entities, and takes its
//! number only if it ends for good.

use assize_client::{Client, SenderTurn, SourceError, SourceLink};
use assize_domain::StreamTime;

use super::bad::BadRecords;
use super::deadline;
use super::large::is_large;
use super::partition::{Open, Partition, What};
use super::record::Said;
use super::refusal::Refusal;
use crate::{Bridge, Failure};

/// What a partition has queued.
#[derive(Default)]
struct Queued {
    items: usize,
    has_records: bool,
    /// That of its events with keys.
    deadline_ns: u64,
    bad_run: u32,
    /// What that was before each item.
    bad_runs: Vec<u32>,
}

/// One round. It reads no faster than the cluster decides (K14).
pub(super) fn submit(
    bridge: &Bridge,
    client: &Client,
    link: &mut SourceLink,
    bad: &mut BadRecords<'_>,
    busy: &mut [&mut Partition<'_>],
) -> Result<(), Failure> {
    let mut all = Vec::new();
    for partition in busy.iter_mut() {
        match queue(bridge, client, bad, partition) {
            Ok(queued) if partition.open.is_some() => all.push((&mut **partition, queued)),
            Ok(_) => {}
            Err(failure) => partition.stop(&failure),
        }
    }
    let opens = all.iter_mut().filter_map(|(partition, _)| partition.open.as_mut());
    let mut turns: Vec<_> = opens.map(|open| SenderTurn::of(&mut open.sender)).collect();
    link.flush(&mut turns)?;
    let ends: Vec<_> = turns.into_iter().map(|turn| turn.refused).collect();
    for ((partition, queued), refused) in all.into_iter().zip(ends) {
        let Some(error) = refused else {
            partition.window = partition.window.saturating_mul(if queued.has_records { 4 } else { 1 });
            finish(partition, &queued);
            continue;
        };
        let Some((at, refusal)) = refused_carrier(bridge, client, partition, &error, queued.deadline_ns)
        else {
            partition.handle_refusal(error, &bridge.domains.get());
            continue;
        };
        partition.open.iter_mut().for_each(|open| open.sender.take_back());
        partition.window = 1;
        finish(partition, &Queued { items: at, bad_run: queued.bad_runs[at], ..queued });
        refusal.settle(partition)?;
    }
    Ok(())
}

/// The place of the refused record among those that wait, and why. The log has taken those before it.
fn refused_carrier(
    bridge: &Bridge,
    client: &Client,
    partition: &Partition<'_>,
    error: &SourceError,
    deadline_ns: u64,
) -> Option<(usize, Refusal)> {
    let SourceError::Refused { number, status, reason } = *error else { return None };
    let at = partition.open.as_ref()?.waiting.iter().position(|item| item.next == number)?;
    Some((at, Refusal::of(bridge, client, partition, at, (status, reason), deadline_ns)?))
}

/// Queues the items that may go. That ends before the first large event.
fn queue(
    bridge: &Bridge,
    client: &Client,
    bad: &mut BadRecords<'_>,
    partition: &mut Partition<'_>,
) -> Result<Queued, Failure> {
    let Some(open) = &mut partition.open else { return Ok(Queued::default()) };
    let deadline_ns = open.inherited_ns().unwrap_or_else(|| deadline::fresh_ns(client));
    let Open { sender, waiting, then, copied, .. } = open;
    let allowed = waiting.len().min(partition.window);
    // After a move the bad records before it no longer count.
    let bad_run = if partition.bad_run.1 == sender.numbered() { partition.bad_run.0 } else { 0 };
    let mut queued = Queued { deadline_ns, bad_run, ..Queued::default() };
    let mut through = 0;
    let mut copies = Vec::new();
    let (run_max, mut looked_ahead) = (bridge.config.bad_in_a_row_max.unwrap_or(BAD_IN_A_ROW_MAX), false);
    for (at, item) in waiting.iter().take(allowed).enumerate() {
        queued.bad_runs.push(queued.bad_run);
        match &item.what {
            What::Event(_, said) if is_large(said) => break,
            What::Event(_, Said { key, deadline_ns: own_ns, payload, .. }) => {
                let deadline = StreamTime(own_ns.unwrap_or(u64::MAX).min(deadline_ns));
                sender.skip_through(item.next - 1);
                sender.push_carried(
                    item.next,
                    key.map(|key| (key, deadline)),
                    (partition.domain, payload.version),
                    &payload.bytes,
                )?;
            }
            What::Bad(record, reason) => {
                // K27: the whole run stays in the topic, so that another setting can still read it.
                let ahead = waiting
                    .range(at..)
                    .take_while(|item| !matches!(item.what, What::Event(..) | What::Decided));
                let ahead = ahead.filter(|item| matches!(item.what, What::Bad(..)));
                if !std::mem::replace(&mut looked_ahead, true)
                    && queued.bad_run as usize + ahead.count() >= run_max as usize
                {
                    let why = format!(
                        "{run_max} records in a row are bad. The next is offset {}: {reason}. Fix the settings, raise \
                         `bad_in_a_row_max`, or pass them with `assize kafka move`",
                        record.offset()
                    );
                    *then = Some(why.into());
                    queued.items = at;
                    break;
                }
                sender.skip_through(item.next - 1);
                sender.push_bad();
                copies.extend(copied.insert(item.next).then_some((record, reason.as_str())));
                queued.bad_run += 1;
            }
            What::Decided | What::Tombstone | What::End => {}
        }
        if matches!(item.what, What::Event(..) | What::Decided) {
            (queued.bad_run, looked_ahead) = (0, false);
        }
        queued.has_records |= matches!(item.what, What::Event(..) | What::Bad(..));
        (queued.items, through) = (at + 1, item.next);
    }
    // K10: otherwise a last marker that Kafka deletes later would look like a lost record.
    sender.skip_through(through);
    // K13: the copy is safe before the number is taken.
    bad.copy(partition.topic, &copies)?;
    if queued.items < allowed && matches!(waiting[queued.items].what, What::Bad(..)) {
        waiting.truncate(queued.items);
    }
    Ok(queued)
}

/// The log has taken all that was queued.
fn finish(partition: &mut Partition<'_>, queued: &Queued) {
    let Some(open) = &mut partition.open else { return };
    let (mut records, mut at_end, mut bad, mut last_bad) = (0, false, 0, None);
    for item in open.waiting.drain(..queued.items) {
        match item.what {
            What::End => at_end = true,
            What::Bad(record, reason) => {
                (records, bad) = (records + 1, bad + 1);
                open.copied.remove(&item.next);
                last_bad = Some(format!("offset {} is no event: {reason}", record.offset()));
            }
            _ => records += 1,
        }
    }
    if let Some(deadline) = &mut open.deadline {
        deadline.in_doubt = if at_end { 0 } else { deadline.in_doubt.saturating_sub(records) };
    }
    partition.bad_run = (queued.bad_run, open.sender.numbered());
    last_bad.into_iter().for_each(|last| partition.task.note_bad(bad, last));
    let mut figures = partition.task.figures();
    (figures.records, figures.reached) = (figures.records + records as u64, Some(open.sender.numbered()));
    figures.stopped &= records == 0 && !at_end;
}

const BAD_IN_A_ROW_MAX: u32 = 100;
