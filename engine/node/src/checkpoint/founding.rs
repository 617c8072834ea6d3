//! What a restored replica begins from: a checkpoint of states that were evaluated elsewhere, and the outcomes that
//! answer its live keys (W2), written to a device that holds nothing yet. Nothing was promised or accepted there, so it
//! belongs to a cluster of its own.
//!
//! Everything goes into the logs of core 0, whichever core is to have a shard: a start finds it there.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use assize_consensus::LogTip;
use assize_shards::checkpoint::{Dealer, Dealing};
use assize_shards::{CheckpointStep, PartRecord};
use assize_wal::log::{FlushPolicy, LogConfig};
use assize_wal::operation::Device;
use assize_wal::superblock::CheckpointRef;
use assize_wal::{
    BlockBuffer, Durable, Entry, Log, LogCut, LogFailure, LogFull, LogIdentity, LogSpace, LogStart, SegmentId,
};
use assize_wire::checkpoint::{PartHead, digest_of};
use assize_wire::routing::Routing;
use assize_wire::version::ENGINE;
use assize_wire::{Ballot, CoreId, EngineVersion, Incarnation, LogicVersion, ShardId, Slot, StreamTime};

use super::part::{Part, PartFault, Progress};
use crate::retrace::{Retrace, RetraceError};
use crate::storage::LogIds;

/// Writes it.
pub struct Founding<'a> {
    device: &'a mut dyn Device,
    outcomes: Log,
    parts: Log,
    keys: Log,
    /// Bytes that were appended since all were durable.
    unflushed_bytes: usize,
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
    /// On a device that holds nothing. `identity` is that of any log of the new replica.
    #[must_use]
    pub fn new(device: &'a mut dyn Device, identity: LogIdentity) -> Founding<'a> {
        let config = LogConfig {
            prepare_ahead: 0,
            zeros_ahead: false,
            on_demand: true,
            segments_max: u32::MAX.into(),
            reserve_bytes: 0,
            flush: FlushPolicy::OnRequest,
            ..LogConfig::default()
        };
        let open = |log| Log::new(LogIdentity { log, ..identity }, config, LogStart::fresh(INCARNATION));
        let ids = LogIds::of(CoreId(0));
        let (outcomes, parts, keys) = (open(ids.outcomes), open(ids.parts), open(ids.keys));
        Founding { device, outcomes, parts, keys, unflushed_bytes: 0 }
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
        self.append(Entry::Outcomes { shard, first: slots.0, last: slots.1, time }, payload)
    }

    fn append(&mut self, entry: Entry, payload: &[u8]) -> Result<(), FoundingError> {
        let bytes = BlockBuffer::record_bytes(payload.len());
        loop {
            let log: &mut Log = self.log_of(&entry);
            match log.space_for(bytes) {
                LogSpace::Prepared => break,
                LogSpace::Unprepared => log.demand(bytes),
                LogSpace::None => return Err(FoundingError::Full),
            }
            if !self.turn_moved(&mut Part::default())? {
                self.device.wait();
            }
        }
        let appended = match entry {
            Entry::Outcomes { .. } | Entry::Keys { .. } => self.log_of(&entry).append_packed(entry, payload),
            _ => {
                let mut buffer = BlockBuffer::for_record(payload.len());
                buffer.extend_from_slice(payload);
                self.parts.append(entry, buffer)
            }
        };
        if let Err(LogFull { entry, .. }) = appended {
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
        self.settle()?;
        let (mut heads, tip): (Vec<PartHead>, LogTip) = (Vec::new(), states.tip());
        for seat in 0..states.shards_mut().len() {
            while !states.shards_mut()[seat].begin_whole_checkpoint(tip.time) {
                states.serve_disk()?;
            }
            heads.push(self.write_part(states, seat)?);
        }
        self.conclude(tip, ballot, heads)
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
        logic.set(LogicVersion { domain: ENGINE, version: logic.engine().max(EngineVersion::V8).0 });
        for seat in 0..states.shards_mut().len() {
            while !states.shards_mut()[seat].begin_whole_checkpoint(tip.time) {
                states.serve_disk()?;
            }
        }
        let dealer = Dealer::new(states.shards_mut(), routing, tip.slot, logic);
        let heads: Vec<PartHead> = dealer.deal(&domains, &mut Resharding { founding: &mut self, states })?;
        // The last step of an old shard may have found that its runs are not what it had counted.
        states.serve_disk()?;
        self.conclude(tip, ballot, heads)
    }

    fn conclude(
        mut self,
        tip: LogTip,
        ballot: Ballot,
        heads: Vec<PartHead>,
    ) -> Result<Founded, FoundingError> {
        self.settle()?;
        let digest = digest_of(tip.time, tip.hash, &heads);
        let cuts = [&self.outcomes, &self.parts, &self.keys].into_iter();
        let cuts = cuts.filter(|log| log.durable_through() > 0).map(|log| log.cut(SegmentId(0))).collect();
        let LogTip { slot, time, hash: manifest } = tip;
        let checkpoint = CheckpointRef { slot, time, ballot, manifest, digest };
        Ok(Founded { incarnation: INCARNATION, checkpoint, cuts, heads })
    }

    /// A shard's part: written, made durable, read back and compared.
    fn write_part(&mut self, states: &mut Retrace, seat: usize) -> Result<PartHead, FoundingError> {
        let (mut part, slot) = (Part::default(), states.slot());
        loop {
            let has_served: bool = states.serve_disk()?;
            match part.step(&mut states.shards_mut()[seat], slot, false, &mut self.parts, &mut self.keys)? {
                Progress::Complete => return Ok(part.head()),
                Progress::Moved => self.turn(&mut part)?,
                Progress::Waits => {
                    if !self.turn_moved(&mut part)? && !has_served {
                        self.device.wait();
                    }
                }
            }
        }
    }

    /// Everything that was appended is durable afterwards.
    fn settle(&mut self) -> Result<(), FoundingError> {
        for log in self.logs() {
            log.request_flush();
        }
        while !self.logs().into_iter().all(|log| log.is_idle()) {
            if !self.turn_moved(&mut Part::default())? {
                self.device.wait();
            }
        }
        self.unflushed_bytes = 0;
        Ok(())
    }

    fn turn(&mut self, part: &mut Part) -> Result<(), FoundingError> {
        self.turn_moved(part).map(drop)
    }

    /// Hands the device what the logs want of it, and takes in what it did. False if it had done nothing.
    fn turn_moved(&mut self, part: &mut Part) -> Result<bool, FoundingError> {
        let Founding { device, outcomes, parts, keys, .. } = self;
        for log in [&mut *outcomes, &mut *parts, &mut *keys] {
            while let Some(operation) = log.poll_operation() {
                device.submit(operation);
            }
        }
        let mut moved = false;
        while let Some(completion) = device.poll() {
            moved = true;
            let of = completion.id.log;
            let logs = [&mut *outcomes, &mut *parts, &mut *keys];
            let log = logs.into_iter().find(|log| log.identity().log == of);
            let log = log.unwrap_or_else(|| panic!("a completion of log {of}, which is not written here"));
            log.handle_completion(completion).map_err(FoundingError::Device)?;
        }
        while outcomes.poll_durable().is_some() {}
        for (of_keys, log) in [(false, &mut *parts), (true, &mut *keys)] {
            while let Some(Durable { sequence, location, .. }) = log.poll_durable() {
                moved = true;
                part.handle_durable(of_keys, sequence, location);
            }
            while let Some((id, read)) = log.poll_read() {
                moved = true;
                part.handle_read(id, read)?;
            }
        }
        for log in [&*outcomes, &*parts, &*keys] {
            if log.has_no_space() {
                return Err(FoundingError::Full);
            }
        }
        Ok(moved)
    }

    fn log_of(&mut self, entry: &Entry) -> &mut Log {
        match entry {
            Entry::Outcomes { .. } => &mut self.outcomes,
            Entry::Keys { .. } => &mut self.keys,
            _ => &mut self.parts,
        }
    }

    fn logs(&mut self) -> [&mut Log; 3] {
        [&mut self.outcomes, &mut self.parts, &mut self.keys]
    }
}

struct Resharding<'a, 'b> {
    founding: &'a mut Founding<'b>,
    states: &'a mut Retrace,
}

impl Dealing for Resharding<'_, '_> {
    type Error = FoundingError;

    fn read(&mut self, old: ShardId) -> Result<(PartRecord, Vec<u8>), FoundingError> {
        let mut payload: Vec<u8> = Vec::new();
        loop {
            self.states.serve_disk()?;
            if let CheckpointStep::Record(record) =
                self.states.shards_mut()[usize::from(old.0)].checkpoint_step(1 << 17, &mut payload)
            {
                return Ok((record, payload));
            }
        }
    }

    fn write(&mut self, shard: ShardId, record: PartRecord, payload: &[u8]) -> Result<(), FoundingError> {
        let slot: Slot = self.states.slot();
        let entry: Entry = match record {
            PartRecord::Keys { first, next } => Entry::Keys { shard, first, next },
            PartRecord::Entities { number } => Entry::Entities { slot, shard, number },
            PartRecord::Head { records, .. } => Entry::Part { slot, shard, records },
        };
        self.founding.append(entry, payload)
    }
}

/// Why it cannot be written.
#[derive(Debug)]
pub enum FoundingError {
    /// There is no space.
    Full,
    /// The device failed.
    Device(LogFailure),
    /// What was written was read back and is something else, or cannot be read.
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

impl fmt::Display for FoundingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FoundingError::Full => {
                f.write_str("no space is left: free some on this filesystem, and begin again")
            }
            FoundingError::Device(failure) => failure.fmt(f),
            FoundingError::ReadBack(reason) => f.write_str(reason),
        }
    }
}

impl core::error::Error for FoundingError {}

/// What a replica's first start goes on from.
const INCARNATION: Incarnation = Incarnation(1);

/// Bytes that may be appended and not durable.
const UNFLUSHED_BYTES_MAX: usize = 4 << 20;
