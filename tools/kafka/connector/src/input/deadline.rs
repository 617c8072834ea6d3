//! The stored deadline of a partition with keys (K26).
//!
//! A large event goes in under its key, and its offset is skipped afterwards. A reader may die in between, and a key is
//! forgotten after the TTL. So a second source of the partition holds the deadline of such events. The next reader
//! repeats the records under that one. Then each is a duplicate, or takes effect for the first time, or has expired. In
//! the last case nobody knows, and the partition stops.

use std::time::{Duration, Instant};

use assize_client::{Client, Sender, SenderTurn, SourceLink};

use super::reader::BATCH_RECORDS;
use crate::Failure;

/// The source whose number taken is the deadline; 0 while no event is under way.
pub(super) struct Deadline {
    sender: Sender,
    ns: u64,
    /// So many of the next records may have been sent by the reader before. The deadline stays until they are decided.
    pub(super) in_doubt: usize,
    used: Instant,
}

/// Its name, from that of the partition's source.
pub(crate) fn deadline_name(source: &str) -> String {
    source.replacen("kafka:", "kafka-d:", 1)
}

/// The deadline of an event that nobody has sent before.
pub(super) fn fresh_ns(client: &Client) -> u64 {
    client.stream_time().0 + client.welcome().warden_ttl_ns / 2
}

impl Deadline {
    pub(super) fn of(sender: Sender) -> Deadline {
        let ns = sender.numbered();
        Deadline { sender, ns, in_doubt: if ns == 0 { 0 } else { BATCH_RECORDS }, used: Instant::now() }
    }

    /// The deadline of the reader before, while its records are in doubt.
    pub(super) fn inherited_ns(&self) -> Option<u64> {
        (self.in_doubt > 0).then_some(self.ns)
    }

    /// The deadline of the next large event. The log has it when this returns.
    pub(super) fn renew(&mut self, client: &Client, link: &mut SourceLink) -> Result<u64, Failure> {
        self.used = Instant::now();
        if self.in_doubt == 0 && self.ns < client.stream_time().0 + client.welcome().warden_ttl_ns / 4 {
            self.store(link, fresh_ns(client))?;
        }
        Ok(self.ns)
    }

    /// Notes that nothing is under way, if that has been so for a while. Then no pause of the reader stops it.
    pub(super) fn clear_after(&mut self, link: &mut SourceLink, idle: Duration) -> Result<(), Failure> {
        if self.ns > 0 && self.in_doubt == 0 && self.used.elapsed() >= idle {
            self.store(link, 0)?;
        }
        Ok(())
    }

    fn store(&mut self, link: &mut SourceLink, ns: u64) -> Result<(), Failure> {
        self.sender.move_to(ns);
        let mut turn = [SenderTurn::of(&mut self.sender)];
        link.flush(&mut turn)?;
        if let Some(error) = turn[0].refused.take() {
            return Err(error.into());
        }
        self.ns = ns;
        Ok(())
    }
}
