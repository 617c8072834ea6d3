//! Gives each waiting record the number of its offset, and sends those of all partitions together.

use assize_client::{AnswerOwned, SenderTurn, SourceError, SourceLink};
use assize_domain::{EngineReason, StreamTime};

use super::bad::BadRecords;
use super::carried::{self, Refusal};
use super::partition::{Open, Partition, What};
use super::record::Said;
use super::room::{NO_ROOM, Room};
use crate::{Bridge, Failure};

/// What a partition has queued.
#[derive(Default)]
struct Queued {
    items: usize,
    /// For each event and bad record: its place among the items, and among the answers.
    places: Vec<(usize, usize)>,
    bad_run: u32,
    /// What that was before each item.
    bad_runs: Vec<u32>,
}

/// One round. It reads no faster than the cluster decides (K14). With a deadline for keys it sends carriers.
pub(super) fn submit(
    bridge: &Bridge,
    link: &mut SourceLink,
    (room, bad): (&mut Room, &mut BadRecords<'_>),
    busy: &mut [&mut Partition<'_>],
    carried_until: Option<u64>,
) -> Result<(), Failure> {
    let mut all = Vec::new();
    for partition in busy.iter_mut() {
        match queue(bridge, bad, partition, carried_until) {
            Ok(queued) if partition.open.is_some() => all.push((&mut **partition, queued)),
            Ok(_) => {}
            Err(failure) => partition.stop(&failure),
        }
    }
    let opens = all.iter_mut().filter_map(|(partition, _)| partition.open.as_mut());
    let mut turns: Vec<_> = opens.map(|open| SenderTurn::of(&mut open.sender)).collect();
    link.flush(&mut turns)?;
    let ends: Vec<_> = turns.into_iter().map(|turn| (turn.decided, turn.refused)).collect();
    for ((partition, queued), (answers, refused)) in all.into_iter().zip(ends) {
        if let Some((at, refusal)) =
            refused.as_ref().and_then(|error| carried::refusal(bridge, partition, error, carried_until?))
        {
            go_back(partition, Queued { items: at, bad_run: queued.bad_runs[at], ..queued }, refusal)?;
            continue;
        }
        partition.window = partition.window.saturating_mul(if queued.places.is_empty() { 1 } else { 4 });
        answers.iter().for_each(|answer| room.note_answer(answer));
        let without_room = take_back(bad, partition, &queued, &answers, refused.is_none());
        match (without_room, refused) {
            (Err(failure), _) => partition.stop(&failure),
            (Ok(Some(offset)), _) => move_back(link, partition, offset)?,
            (_, Some(SourceError::Refused { number, reason, .. }))
                if reason == EngineReason::BadEntities.number() =>
            {
                partition.too_large = number;
                partition.begin_again();
            }
            (_, Some(error)) => partition.stop(&partition.explain(error, &bridge.domains.get())),
            (_, None) => finish(partition, &queued),
        }
    }
    Ok(())
}

/// The log has taken these items, and has refused the carrier behind them.
fn go_back(partition: &mut Partition<'_>, taken: Queued, refusal: Refusal) -> Result<(), Failure> {
    partition.open.iter_mut().for_each(|open| open.sender.take_back());
    partition.window = 1;
    finish(partition, &taken);
    match (refusal, partition.open.as_mut().and_then(|open| open.waiting.front_mut())) {
        (Refusal::Bad(reason), Some(item)) => {
            if let What::Event(record, _) = std::mem::replace(&mut item.what, What::Decided) {
                item.what = What::Bad(record, reason.to_owned());
            }
        }
        (Refusal::Waits(failure), _) => partition.stop(&failure),
        _ => return Err("an event has passed its deadline on the way, and is sent again".into()),
    }
    Ok(())
}

/// Queues the items that may go. Without carriers that ends at the first event with a key.
fn queue(
    bridge: &Bridge,
    bad: &mut BadRecords<'_>,
    partition: &mut Partition<'_>,
    carried_until: Option<u64>,
) -> Result<Queued, Failure> {
    let Some(Open { sender, waiting, allowed, then, copied, .. }) = &mut partition.open else {
        return Ok(Queued::default());
    };
    if carried_until.is_some() {
        *allowed = waiting.len().min(partition.window);
    }
    // After a move the bad records before it no longer count.
    let bad_run = if partition.bad_run.1 == sender.numbered() { partition.bad_run.0 } else { 0 };
    let (mut queued, mut through, mut copies) = (Queued { bad_run, ..Queued::default() }, 0, Vec::new());
    let (run_max, mut looked_ahead) = (bridge.config.bad_in_a_row_max.unwrap_or(BAD_IN_A_ROW_MAX), false);
    for (at, item) in waiting.iter().take(*allowed).enumerate() {
        queued.bad_runs.push(queued.bad_run);
        match &item.what {
            What::Event(_, Said { key, deadline_ns, payload, .. }) if carried_until.is_some() => {
                let deadline = deadline_ns.iter().copied().chain(carried_until).min().map(StreamTime);
                sender.skip_through(item.next - 1);
                sender.push_carried(
                    item.next,
                    key.zip(deadline),
                    (partition.domain, payload.version),
                    &payload.bytes,
                )?;
            }
            What::Event(_, said) if said.key.is_some() => break,
            What::Event(_, said) => {
                sender.skip_through(item.next - 1);
                sender.push(item.next, partition.domain, said.payload.version, &said.payload.bytes)?;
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
                        "{run_max} records in a row are bad. The next is offset {}: {reason}. Mend the settings, raise \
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
        if matches!(item.what, What::Event(..) | What::Bad(..)) {
            queued.places.push((at, sender.undecided().len() - 1));
        }
        (queued.items, through) = (at + 1, item.next);
    }
    // K10: otherwise a last marker that Kafka deletes later would look like a lost record.
    sender.skip_through(through);
    // K13: the copy is safe before the number is taken.
    bad.copy(partition.topic, &copies)?;
    if queued.items < *allowed && matches!(waiting[queued.items].what, What::Bad(..)) {
        waiting.truncate(queued.items);
    }
    Ok(queued)
}

/// Somebody else may have filled a table since [`Room`] looked. If the events that found no room are the last that were
/// taken, this gives the offset to go back to. Otherwise going back would repeat others, so they become bad records.
fn take_back(
    bad: &mut BadRecords<'_>,
    partition: &Partition<'_>,
    queued: &Queued,
    answers: &[AnswerOwned],
    can_move: bool,
) -> Result<Option<u64>, Failure> {
    let lacks_room = |(_, answer): &&(usize, usize)| {
        answers.get(*answer).is_some_and(|of| of.reason == EngineReason::NoRoom.number())
    };
    let (Some(open), Some(first)) =
        (&partition.open, queued.places.iter().position(|place| lacks_room(&place)))
    else {
        return Ok(None);
    };
    let (from, rest) = (queued.places[first].0, &queued.places[first..]);
    let has_keys = open.waiting.range(from..).any(|item| matches!(item.what, What::Decided));
    if can_move && !has_keys && rest.iter().all(|place| lacks_room(&place)) {
        return Ok(Some(open.waiting[from].next - 1));
    }
    let lost = rest.iter().filter(lacks_room).filter_map(|(at, _)| match &open.waiting[*at].what {
        What::Event(record, _) => Some((record, NO_ROOM)),
        _ => None,
    });
    let lost: Vec<_> = lost.collect();
    let what = format!(
        "{} records from offset {} on were rejected: {NO_ROOM}",
        lost.len(),
        open.waiting[from].next - 1
    );
    partition.task.note_bad(lost.len() as u64, what.clone());
    bad.copy(partition.topic, &lost).map_err(|failure| format!("{what}. They have no copy: {failure}"))?;
    Err(format!("{what}. Send them again from `bad_records` when there is room").into())
}

fn move_back(link: &mut SourceLink, partition: &mut Partition<'_>, offset: u64) -> Result<(), Failure> {
    let Some(Open { sender, .. }) = &mut partition.open else { return Ok(()) };
    sender.move_to(offset);
    let mut turn = [SenderTurn::of(sender)];
    link.flush(&mut turn)?;
    partition.moved = turn[0].refused.is_none();
    partition.stop(&match partition.moved {
        true => super::room::waits(offset),
        false => format!("the records from offset {offset} on were rejected: {NO_ROOM}").into(),
    });
    Ok(())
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
