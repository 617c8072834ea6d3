//! The outcome stream of all shards: where its chunks lie, how far it is complete, from where on it is kept.
//!
//! Each core's log of outcomes is followed from where the last start left it; what that found is known from the start.
//! A shard may have been another core's before, so its chunks lie in several logs, of which some nobody writes any
//! more.
//!
//! Invariants:
//! 1. All that was published of slots from `kept_from` through `complete` is in chunks that the index names, or in
//!    `recent`.
//! 2. The index loses a chunk only together with every slot of it: `kept_from` is above its last one.
//!
//! How 1 is known after a start, where nothing tells what was given up before:
//! 1. A segment is given up when all in it is older than the TTL of keys was at a checkpoint (W2). Of slots whose
//!    stream time is later than the newest checkpoint's by less than the TTL, everything is there.
//! 2. A checkpoint that was taken over from a peer brought the peer's outcomes along, by the same rule.
//! 3. So the stream is kept from the first slot with such a time on. What happens to lie here of older ones may have
//!    gaps: another log may have given up what belongs between.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use assize_domain::notation::moment;
use assize_gate::LiveDomains;
use assize_node::Fresh;
use assize_wal::follow::{Follower, read_record};
use assize_wal::log::LogEnd;
use assize_wal::superblock::find;
use assize_wal::{LogIdentity, OutcomeIndex, RecordLocation, SegmentId, SegmentReader};
use assize_wire::limits::RESTORE_GAP_SLOTS_MIN;
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::routing::Routing;
use assize_wire::{Incarnation, LogId, ShardId, Slot, StreamTime};

use super::filter::{Filter, Shown};
use super::merge::{Merge, Merged, Step};
use super::outcome_line::{Form, line_of};
use super::recent::Recent;
use super::{After, BATCH_BYTES, CHUNKS_CACHED_BYTES, Ended, RECENT_BYTES};

/// What a start knows of the stored outcomes.
pub struct OutcomesStart {
    /// Reads the replica's logs.
    pub reader: Box<dyn SegmentReader + Send>,
    /// Has a record repaired that could not be read (E6).
    pub suspect: Box<dyn Fn(RecordLocation) + Send>,
    /// Of any of its logs.
    pub identity: LogIdentity,
    /// It tells the keys of timers.
    pub routing: Routing,
    /// The start that writes them now.
    pub incarnation: Incarnation,
    /// How many shards there are.
    pub shards: u16,
    /// By core the log that its outcomes go to, and where that ended.
    pub logs: Vec<(LogId, LogEnd)>,
    /// Where older outcomes lie.
    pub index: OutcomeIndex,
    /// Say what outcomes returned.
    pub domains: LiveDomains,
    /// The slot of the newest checkpoint, and what was old enough then to be given up: if there is one.
    pub checkpoint: Option<(Slot, StreamTime)>,
}

impl std::fmt::Debug for OutcomesStart {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "OutcomesStart({} logs, {:?})", self.logs.len(), self.checkpoint)
    }
}

/// The stored stream.
pub(super) struct Archive {
    routing: Routing,
    reader: Box<dyn SegmentReader + Send>,
    suspect: Box<dyn Fn(RecordLocation) + Send>,
    identity: LogIdentity,
    /// With those that a restore has given up (X20).
    shards: u16,
    /// By core.
    followers: Vec<Follower>,
    /// Every log that has outcomes.
    logs: BTreeSet<LogId>,
    index: OutcomeIndex,
    domains: LiveDomains,
    kept_from: Slot,
    /// By shard: all that it published through here is in the index.
    written: Vec<Slot>,
    recent: Recent,
    /// Chunks that were read last, the newest at the back. Subscribers who follow the live stream want the same.
    cache: VecDeque<(RecordLocation, Arc<[u8]>)>,
}

/// Some outcomes, one after the other.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Batch {
    /// As they are sent.
    pub(super) bytes: Vec<u8>,
    /// How many.
    pub(super) outcomes: u64,
    /// Where they end.
    pub(super) after: After,
}

impl Archive {
    /// As a start found it.
    ///
    /// # Errors
    /// [`Ended::Unreadable`]: a chunk that tells from where on the stream is kept cannot be read.
    pub(super) fn open(start: OutcomesStart) -> Result<Archive, Ended> {
        let OutcomesStart {
            reader,
            suspect,
            identity,
            routing,
            incarnation,
            shards,
            logs,
            index,
            domains,
            checkpoint,
        } = start;
        let follower = |(log, end)| Follower::new(LogIdentity { log, ..identity }, incarnation, end);
        let streams: u16 = index.shards().fold(shards, |streams, shard| streams.max(shard.0 + 1));
        let old_logs = index.iter().map(|chunk| chunk.location.log);
        let mut archive = Archive {
            logs: logs.iter().map(|(log, _)| *log).chain(old_logs).collect(),
            reader,
            suspect,
            identity,
            routing,
            shards: streams,
            followers: logs.into_iter().map(follower).collect(),
            index,
            domains,
            kept_from: Slot(1),
            written: vec![Slot::ZERO; shards.into()],
            recent: Recent::new(streams, RECENT_BYTES),
            cache: VecDeque::new(),
        };
        if let Some((slot, old)) = checkpoint {
            let kept_from = archive.first_younger(old)?.unwrap_or(Slot(u64::MAX)).min(Slot(slot.0 + 1));
            archive.keep_from(kept_from);
        }
        Ok(archive)
    }

    /// Through which slot everything published can be had.
    pub(super) fn complete(&self) -> Slot {
        let shards = (0..).map(ShardId).zip(&self.written);
        shards.map(|(shard, written)| self.recent.complete(shard, *written)).min().unwrap_or_default()
    }

    /// Takes in what a core has just published.
    pub(super) fn push(&mut self, fresh: Fresh) {
        self.recent.push(fresh);
    }

    /// The first place from which on everything is there.
    pub(super) fn oldest(&self) -> After {
        After::Slot(Slot(self.kept_from.0 - 1))
    }

    /// Takes in what the cores wrote: through which slot all of a shard is durable, by shard, and below which offset
    /// the logs are, by core.
    ///
    /// # Errors
    /// [`Ended::Unreadable`]: a log cannot be followed.
    pub(super) fn advance(&mut self, written: &[u64], durable: &[u64]) -> Result<(), Ended> {
        for (at, below) in durable.iter().enumerate() {
            while self.follow(at, *below)? {}
        }
        // What was said once holds, also if less is said now.
        self.written.iter_mut().zip(written).for_each(|(known, said)| *known = Slot(*said).max(*known));
        Ok(())
    }

    /// Takes in the next record of a core's log. False if there is none.
    fn follow(&mut self, at: usize, below: u64) -> Result<bool, Ended> {
        let (log, before) = (self.followers[at].identity().log, self.followers[at].segment());
        match self.followers[at].poll(&mut *self.reader, below) {
            Ok(None) => return Ok(false),
            Ok(Some(followed)) => self.index.insert(&followed.entry, followed.location),
            Err(fault) => {
                let first = self.forget_given_up(log)?;
                if first <= before {
                    return Err(unreadable(&fault));
                }
                // Overtaken. Of what was not read only this is known: it was not wanted beside a checkpoint any more.
                self.followers[at].resume(first);
                let checkpoint = self.checkpoint()?;
                self.keep_from(Slot(checkpoint.0 + 1));
            }
        }
        if self.followers[at].segment() != before {
            self.forget_given_up(log)?;
        }
        Ok(true)
    }

    /// Outcomes behind `after`, through a slot, as many as fit a batch and at most `limit`. Without any, the batch ends
    /// where all is known: at that slot.
    ///
    /// # Errors
    /// [`Ended`]
    pub(super) fn batch(
        &mut self,
        after: After,
        through: Slot,
        limit: u64,
        form: Form,
        filter: &Filter,
    ) -> Result<Batch, Ended> {
        self.check_kept(after)?;
        let through = through.min(self.complete());
        let mut batch = Batch { bytes: Vec::new(), outcomes: 0, after };
        if after.whole_slot() >= through {
            return Ok(batch);
        }
        let mut merge = Merge::new(self.shards, after, through);
        let mut passed: u32 = 0;
        while batch.outcomes < limit && batch.bytes.len() < BATCH_BYTES && passed < PASSED_MAX {
            match merge.poll().map_err(unreadable)? {
                Step::Over => {
                    batch.after = After::Slot(through);
                    break;
                }
                Step::Want(shard, slot) => match self.chunk(shard, slot, through) {
                    Ok(chunk) => merge.supply(shard, chunk.as_ref()).map_err(unreadable)?,
                    // What comes before is given; whoever asks for more is told.
                    Err(Ended::Gone { .. }) if batch.outcomes > 0 => break,
                    Err(ended) => return Err(ended),
                },
                Step::Stripe(found) if form == Form::Stripes => {
                    if let Some((last, events)) = found.copy(after, &mut batch.bytes).map_err(unreadable)? {
                        (batch.outcomes, batch.after) =
                            (batch.outcomes + u64::from(events), After::Outcome(last));
                    }
                }
                Step::Stripe(found) => {
                    let mut time = None;
                    let domains = self.domains.get();
                    let given = found.outcomes(after, filter.begin_stripe(&domains), |merged| {
                        let Merged { position, outcome, part, touched, tag, by, shown, .. } = merged;
                        batch.after = After::Outcome(position);
                        if shown == Shown::Nothing {
                            passed += 1;
                            return true;
                        }
                        let time = time.get_or_insert_with(|| moment::to_text(merged.time.0));
                        let mut line =
                            line_of(&domains, (merged.time, time), position, (&outcome, part), touched, &by);
                        line.kind = domains.event_kind(&outcome, tag).map(Into::into);
                        line.timer = (by.is_nobody()
                            && line.domain.is_some()
                            && self.routing.is_timer_key(outcome.key))
                        .then_some(true);
                        if domains.fuel_gauge().is_some() && domains.is_catalog(outcome.domain) {
                            super::outcome_line::hide_catalog(&mut line);
                        }
                        if shown != Shown::Whole {
                            line = super::outcome_line::withheld(line, shown);
                        }
                        form.outcome(&line, &mut batch.bytes);
                        batch.outcomes += 1;
                        batch.outcomes < limit && batch.bytes.len() < BATCH_BYTES
                    });
                    given.map_err(unreadable)?;
                }
            }
        }
        Ok(batch)
    }

    /// Notices what was given up meanwhile, and whether all behind `after` is there.
    ///
    /// # Errors
    /// [`Ended::Gone`]
    pub(super) fn check(&mut self, after: After) -> Result<(), Ended> {
        for log in self.logs.clone() {
            self.forget_given_up(log)?;
        }
        self.check_kept(after)?;
        self.check_not_undone(after)
    }

    /// A restore leaves a long run of slots without outcomes, with a stripe of shard 0 at each end. A position in there
    /// is of the history that the restore gave up.
    fn check_not_undone(&self, after: After) -> Result<(), Ended> {
        let slot = after.slot();
        let shards = || (0..self.shards).map(ShardId);
        let next = shards().filter_map(|shard| Some(self.index.resume(shard, slot)?.0)).min();
        let before = shards().filter_map(|shard| self.index.before(shard, slot)).max();
        let restored = before.unwrap_or_default().max(Slot(self.kept_from.0 - 1));
        match next {
            Some(next) if restored < slot && slot < next && next.0 - restored.0 >= RESTORE_GAP_SLOTS_MIN => {
                Err(Ended::Undone { restored })
            }
            _ => Ok(()),
        }
    }

    fn check_kept(&self, after: After) -> Result<(), Ended> {
        match after.whole_slot().0.checked_add(1).is_some_and(|next| next < self.kept_from.0) {
            true => Err(Ended::Gone { oldest: self.oldest() }),
            false => Ok(()),
        }
    }

    /// The chunk that holds a shard's first stripe at or behind a slot; none if there is none through another.
    fn chunk(&mut self, shard: ShardId, slot: Slot, through: Slot) -> Result<Option<Arc<[u8]>>, Ended> {
        let stored = self.index.resume(shard, slot).filter(|_| !self.recent.covers(shard, slot, through));
        let Some((first, _, location)) = stored else { return Ok(self.recent.piece(shard, slot)) };
        if first > through {
            return Ok(None);
        }
        if let Some(at) = self.cache.iter().position(|(cached, _)| *cached == location)
            && let Some(cached) = self.cache.remove(at)
        {
            let chunk = Arc::clone(&cached.1);
            self.cache.push_back(cached);
            return Ok(Some(chunk));
        }
        let record = match self.read_chunk(location) {
            Ok(record) => record,
            Err(fault) => {
                // Given up meanwhile, or decayed.
                self.forget_given_up(location.log)?;
                let still = self.index.resume(shard, slot).is_some_and(|(.., found)| found == location);
                let oldest = self.oldest();
                return Err(if still { unreadable(&fault) } else { Ended::Gone { oldest } });
            }
        };
        if let (assize_wal::Entry::Outcomes { last, .. }, []) = (record.header.entry, record.buffer.payload())
        {
            return Err(unreadable(format!(
                "the backup that this cluster began from lacked the outcomes of slots {first} to {last}"
            )));
        }
        let chunk: Arc<[u8]> = Arc::from(record.buffer.payload());
        self.cache.push_back((location, Arc::clone(&chunk)));
        let mut bytes: usize = self.cache.iter().map(|(_, chunk)| chunk.len()).sum();
        while bytes > CHUNKS_CACHED_BYTES {
            bytes -= self.cache.pop_front().map_or(bytes, |(_, chunk)| chunk.len());
        }
        Ok(Some(chunk))
    }

    fn read_chunk(
        &mut self,
        location: RecordLocation,
    ) -> Result<assize_wal::ReadRecord, assize_wal::ReadFault> {
        read_record(&mut *self.reader, self.identity, location).inspect_err(|_| (self.suspect)(location))
    }

    /// The first slot that has outcomes here with a later time.
    fn first_younger(&mut self, old: StreamTime) -> Result<Option<Slot>, Ended> {
        let mut of_shards = BTreeMap::new();
        for chunk in self.index.iter().filter(|chunk| chunk.time > old) {
            // They come in the order of their slots.
            of_shards.entry(chunk.shard).or_insert(chunk);
        }
        let mut first = None;
        for chunk in of_shards.into_values() {
            let record = self.read_chunk(chunk.location);
            let record = record.map_err(|fault| unreadable(&fault))?;
            let mut rest = record.buffer.payload();
            // A backup lacked these, and who reads them is told so.
            first = first.into_iter().chain(rest.is_empty().then_some(chunk.first)).min();
            while !rest.is_empty() {
                let (stripe, behind) = PublishedStripe::parse(rest).map_err(unreadable)?;
                if stripe.time > old {
                    first = Some(first.map_or(stripe.slot, |first: Slot| first.min(stripe.slot)));
                    break;
                }
                rest = behind;
            }
        }
        Ok(first)
    }

    /// The slot of the active checkpoint, as the superblock has it now.
    fn checkpoint(&mut self) -> Result<Slot, Ended> {
        let mut read = |copy| self.reader.read_superblock(copy).map_err(unreadable);
        let found = find([read(0)?, read(1)?]).map_err(unreadable)?;
        Ok(found.superblock.checkpoint.map_or(Slot::ZERO, |checkpoint| checkpoint.slot))
    }

    /// Forgets the chunks of a log that lie below its first segment: their files were used again. Returns that segment.
    fn forget_given_up(&mut self, log: LogId) -> Result<SegmentId, Ended> {
        let segments = self.reader.segments(log).map_err(unreadable)?;
        let first = segments.first().map(|(first, _)| *first);
        // The log of a former core ends up without any segment (L13).
        let kept = first.unwrap_or(SegmentId(u64::MAX));
        let gone =
            self.index.iter().filter(|chunk| chunk.location.log == log && chunk.location.segment < kept);
        if let Some(last) = gone.map(|chunk| chunk.last).max() {
            self.index.forget(log, kept);
            self.keep_from(Slot(last.0 + 1));
        }
        Ok(first.unwrap_or_default())
    }

    fn keep_from(&mut self, slot: Slot) {
        if slot > self.kept_from {
            self.kept_from = slot;
            self.index.forget_before(slot);
        }
    }
}

fn unreadable(error: impl std::fmt::Display) -> Ended {
    Ended::Unreadable(error.to_string())
}

/// After so many outcomes of other entities, the other subscribers get a turn.
const PASSED_MAX: u32 = 200_000;
