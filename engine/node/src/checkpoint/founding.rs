//! What a restored replica begins from: a checkpoint of states that were evaluated elsewhere, and the outcomes that
//! answer its live keys (W2), written to a device that holds nothing yet. Nothing was promised or accepted there, so it
//! belongs to a cluster of its own.
//!
//! Everything but runs goes into the logs of core 0, whichever core is to have a shard: a start finds it there.

use alloc::string::String;
use alloc::vec::Vec;

use assize_consensus::LogTip;
use assize_shards::checkpoint::{Dealer, Dealing};
use assize_shards::{CheckpointStep, PartRecord, PartRuns, Shard};
use assize_wal::log::{FlushPolicy, LogConfig};
use assize_wal::operation::{Device, Operation};
use assize_wal::superblock::CheckpointRef;
use assize_wal::{
    BlockBuffer, Durable, Entry, Log, LogCut, LogFailure, LogFull, LogIdentity, LogSpace, LogStart, SegmentId,
};
use assize_wire::checkpoint::{PartHead, digest_of};
use assize_wire::peer::PartItem;
use assize_wire::routing::Routing;
use assize_wire::version::ENGINE;
use assize_wire::{
    Ballot, CoreId, EngineVersion, Incarnation, LogId, LogicVersion, ShardId, Slot, StreamTime,
};

use super::part::{Part, PartFault, Progress, payload_bytes_max};
use crate::retrace::{Retrace, RetraceError};
use crate::storage::{LogIds, Shelf, run_id_floor};

/// Writes it.
pub struct Founding<'a> {
    device: &'a mut dyn Device,
    outcomes: Log,
    parts: Log,
    keys: Log,
    /// By shard.
    shards: Vec<NewShard>,
    /// Bytes of outcomes that were appended since all were durable.
    unflushed_bytes: usize,
    /// It decides whether segments get contents, so that the first start need not read them (G20).
    engine: EngineVersion,
}

/// A shard of the new replica.
struct NewShard {
    part: Part,
    shelf: Shelf,
}

/// What the superblock is to say of what was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Founded {
    /// The start that wrote it.
    pub incarnation: Incarnation,
    /// The checkpoint.
    pub checkpoint: CheckpointRef,
    /// One of each log that has something.
    pub cuts: Vec<LogCut>,
    /// By shard.
    pub heads: Vec<PartHead>,
}

impl<'a> Founding<'a> {
    /// On a device that holds nothing. `identity` is that of any log of the new replica, whose states have this version
    /// of the engine or a later one.
    #[must_use]
    pub fn new(device: &'a mut dyn Device, identity: LogIdentity, engine: EngineVersion) -> Founding<'a> {
        let ids = LogIds::of(CoreId(0));
        Founding {
            device,
            outcomes: new_log(identity, ids.outcomes),
            parts: new_log(identity, ids.parts),
            keys: new_log(identity, ids.keys),
            shards: Vec::new(),
            unflushed_bytes: 0,
            engine,
        }
    }

    /// Outcomes of a shard for the slots `first ..= last`, of which the last one has this time; in slot order for each
    /// shard ([`assize_wire::published_stripe`]).
    ///
    /// # Errors
    /// [`FoundingError`]: the device has failed or is full.
    pub fn outcomes(
        &mut self,
        shard: ShardId,
        slots: (Slot, Slot),
        time: StreamTime,
        payload: &[u8],
    ) -> Result<(), FoundingError> {
        let bytes = BlockBuffer::record_bytes(payload.len());
        loop {
            match self.outcomes.space_for(bytes) {
                LogSpace::Prepared => break,
                LogSpace::Unprepared => self.outcomes.demand(bytes),
                LogSpace::None => return Err(FoundingError::Full),
            }
            self.turn_or_wait()?;
        }
        let entry = Entry::Outcomes { shard, first: slots.0, last: slots.1, time };
        if let Err(LogFull { entry, .. }) = self.outcomes.append_packed(entry, payload) {
            panic!("no space for {entry:?}, which was looked for before");
        }
        self.unflushed_bytes += bytes;
        if self.unflushed_bytes >= UNFLUSHED_BYTES_MAX {
            self.settle()?;
        }
        Ok(())
    }

    /// The checkpoint of all shards as they stand. `ballot` is the one under which its slot was accepted where it was
    /// chosen.
    ///
    /// # Errors
    /// [`FoundingError`]
    pub fn finish(mut self, states: &mut Retrace, ballot: Ballot) -> Result<Founded, FoundingError> {
        let tip = states.tip();
        for seat in 0..states.shards_mut().len() {
            while !states.shards_mut()[seat].begin_whole_checkpoint(tip.time) {
                states.serve_disk()?;
            }
            let shard = &mut states.shards_mut()[seat];
            let id = shard.id();
            let rows = shard.counters().entities;
            let runs = shard.always_needs_runs().then(|| self.runs_of(shard, rows, 1));
            self.add_shard(runs);
            let mut copying = Copying { founding: &mut self, states };
            loop {
                let (record, payload) = copying.read(id)?;
                copying.write(id, record, &payload)?;
                if matches!(record, PartRecord::Head { .. }) {
                    break;
                }
            }
        }
        self.conclude(states, ballot)
    }

    /// The same for another number of shards, under version 8 of the engine (X20).
    ///
    /// # Errors
    /// [`FoundingError`]
    pub fn finish_on(
        mut self,
        routing: Routing,
        states: &mut Retrace,
        ballot: Ballot,
    ) -> Result<Founded, FoundingError> {
        let (tip, domains, mut logic) =
            (states.tip(), states.domains.clone(), states.shards_mut()[0].logic());
        logic.set(LogicVersion {
            domain: ENGINE,
            version: logic.engine().max(EngineVersion::OF_FORMER_SHARDS).0,
        });
        let rows_max = states.counts().0;
        let old = states.shards_mut();
        let old_count = old.len() as u16;
        // A new part has all its rows in runs, or none. So each old shard must give its rows in order.
        let needs_runs = old.iter().any(Shard::always_needs_runs);
        if needs_runs {
            old.iter_mut().for_each(Shard::order_entities);
        }
        for _ in 0..routing.shards {
            self.add_shard(needs_runs.then(|| self.runs_of(&old[0], rows_max, old_count)));
        }
        for seat in 0..states.shards_mut().len() {
            while !states.shards_mut()[seat].begin_whole_checkpoint(tip.time) {
                states.serve_disk()?;
            }
        }
        let dealer = Dealer::new(states.shards_mut(), routing, tip.slot, logic);
        dealer.deal(&domains, &mut Copying { founding: &mut self, states })?;
        self.conclude(states, ballot)
    }

    /// For so many rows at most, from so many shards like this one.
    fn runs_of(&self, shard: &Shard, rows_max: u64, shards: u16) -> PartRuns {
        shard.runs_of_ordered(
            run_id_floor(INCARNATION),
            self.parts.identity().segment_bytes,
            rows_max,
            shards,
        )
    }

    /// The next shard. With `runs`, its rows go there (G42).
    fn add_shard(&mut self, runs: Option<PartRuns>) {
        let log = LogIds::of_runs(ShardId(self.shards.len() as u16));
        let mut part = Part::default();
        part.new_runs = runs;
        self.shards.push(NewShard { part, shelf: Shelf::new(new_log(*self.parts.identity(), log)) });
    }

    /// Waits until each part is durable, read back and compared with its head.
    fn conclude(mut self, states: &mut Retrace, ballot: Ballot) -> Result<Founded, FoundingError> {
        // The last step of an old shard may have found that its runs are not what it had counted.
        states.serve_disk()?;
        while !self.shards.iter().all(|shard| shard.part.is_over()) {
            self.turn_or_wait()?;
        }
        self.settle()?;
        let heads: Vec<PartHead> = self.shards.iter().map(|shard| shard.part.head()).collect();
        let LogTip { slot, time, hash: manifest } = states.tip();
        let digest = digest_of(time, manifest, &heads);
        let cuts =
            self.logs().filter(|log| log.durable_through() > 0).map(|log| log.cut(SegmentId(0))).collect();
        let checkpoint = CheckpointRef { slot, time, ballot, manifest, digest };
        Ok(Founded { incarnation: INCARNATION, checkpoint, cuts, heads })
    }

    /// Everything that was appended is durable afterwards.
    fn settle(&mut self) -> Result<(), FoundingError> {
        self.logs().for_each(Log::request_flush);
        while !self.logs().all(|log| log.is_idle()) {
            self.turn_or_wait()?;
        }
        self.unflushed_bytes = 0;
        Ok(())
    }

    fn turn_or_wait(&mut self) -> Result<(), FoundingError> {
        if !self.turn()? {
            self.device.wait();
        }
        Ok(())
    }

    /// Hands the device what the logs want of it, and takes in what it did. False if nothing has got on.
    fn turn(&mut self) -> Result<bool, FoundingError> {
        let mut moved = false;
        for (id, NewShard { part, shelf }) in (0..).map(ShardId).zip(&mut self.shards) {
            moved |= part.write_runs(id, shelf)?;
            while part.read_back(false, &mut self.parts, &mut self.keys)? == Progress::Moved {}
        }
        let engine = self.engine;
        let mut operations: Vec<Operation> = Vec::new();
        for log in self.logs() {
            if engine.has_contents() {
                log.append_contents(u64::MAX);
            }
            operations.extend(core::iter::from_fn(|| log.poll_operation()));
        }
        for operation in operations {
            self.device.submit(operation);
        }
        while let Some(completion) = self.device.poll() {
            moved = true;
            let of = completion.id.log;
            let log = self.logs().find(|log| log.identity().log == of);
            let log = log.unwrap_or_else(|| panic!("a completion of log {of}, which is not written here"));
            log.handle_completion(completion).map_err(FoundingError::Device)?;
        }
        self.tell_parts()?;
        if self.logs().any(|log| log.has_no_space()) { Err(FoundingError::Full) } else { Ok(moved) }
    }

    /// What has become durable, and what was read back.
    fn tell_parts(&mut self) -> Result<(), FoundingError> {
        let Founding { outcomes, parts, keys, shards, .. } = self;
        while outcomes.poll_durable().is_some() {}
        for (of_keys, log) in [(false, parts), (true, keys)] {
            while let Some(Durable { sequence, location, .. }) = log.poll_durable() {
                let is_known =
                    shards.iter_mut().any(|shard| shard.part.handle_durable(of_keys, sequence, location));
                assert!(is_known, "the record at {location} is of no part");
            }
            while let Some((id, read)) = log.poll_read() {
                let reader = shards.iter_mut().find(|shard| shard.part.is_reading(id));
                reader.expect("only parts read here").part.handle_read(id, read)?;
            }
        }
        for shard in shards {
            shard.shelf.bring_without_shard();
        }
        Ok(())
    }

    fn logs(&mut self) -> impl Iterator<Item = &mut Log> {
        let of_runs = self.shards.iter_mut().map(|shard| &mut shard.shelf.log);
        [&mut self.outcomes, &mut self.parts, &mut self.keys].into_iter().chain(of_runs)
    }
}

fn new_log(identity: LogIdentity, log: LogId) -> Log {
    let config = LogConfig {
        prepare_ahead: 0,
        zeros_ahead: false,
        on_demand: true,
        segments_max: u32::MAX.into(),
        reserve_bytes: 0,
        flush: FlushPolicy::OnRequest,
        lists_contents: true,
        ..LogConfig::default()
    };
    Log::new(LogIdentity { log, ..identity }, config, LogStart::fresh(INCARNATION))
}

/// Takes records from the old shards, and gives them to the new parts as a peer would.
struct Copying<'a, 'b> {
    founding: &'a mut Founding<'b>,
    states: &'a mut Retrace,
}

impl Dealing for Copying<'_, '_> {
    type Error = FoundingError;

    fn read(&mut self, old: ShardId) -> Result<(PartRecord, Vec<u8>), FoundingError> {
        let bytes_max = payload_bytes_max(&self.founding.parts);
        let mut payload: Vec<u8> = Vec::new();
        loop {
            self.states.serve_disk()?;
            if let CheckpointStep::Record(record) =
                self.states.shards_mut()[usize::from(old.0)].checkpoint_step(bytes_max, &mut payload)
            {
                return Ok((record, payload));
            }
        }
    }

    fn write(&mut self, shard: ShardId, record: PartRecord, payload: &[u8]) -> Result<(), FoundingError> {
        let item = match record {
            PartRecord::Keys { first, next } => PartItem::Keys { first, next },
            PartRecord::Entities { number } => PartItem::Entities { number },
            PartRecord::Head { records, .. } => PartItem::Head { records },
        };
        let buffer = assize_wal::salvage::copy(payload);
        loop {
            let Founding { shards, parts, keys, .. } = &mut *self.founding;
            let part = &mut shards[usize::from(shard.0)].part;
            if part.receive(self.states.slot(), shard, (item, &buffer), parts, keys)? == Progress::Moved {
                return self.founding.turn().map(drop);
            }
            self.founding.turn_or_wait()?;
        }
    }
}

/// Why it cannot be written.
#[derive(Debug, thiserror::Error)]
pub enum FoundingError {
    /// There is no space.
    #[error("no space is left: free some on this filesystem, and begin again")]
    Full,
    /// The device failed.
    #[error(transparent)]
    Device(LogFailure),
    /// What was written was read back and is something else, or cannot be read.
    #[error("{0}")]
    ReadBack(String),
}

impl From<PartFault> for FoundingError {
    fn from(fault: PartFault) -> FoundingError {
        match fault {
            PartFault::Full(_) => FoundingError::Full,
            fault => FoundingError::ReadBack(fault.failure(false).reason),
        }
    }
}

impl From<RetraceError> for FoundingError {
    fn from(error: RetraceError) -> FoundingError {
        FoundingError::ReadBack(alloc::format!("{error}"))
    }
}

/// What a replica's first start goes on from.
const INCARNATION: Incarnation = Incarnation(1);

/// Bytes that may be appended and not durable.
const UNFLUSHED_BYTES_MAX: usize = 4 << 20;
