//! For how long keys lived at each time (V12). Their outcomes stay for as long (W2), and a checkpoint may end long
//! after its slot.

use alloc::vec::Vec;

use assize_shards::KeyLifetime;
use assize_wire::StreamTime;
use assize_wire::manifest::Manifest;

/// Each with the time from which it holds, ascending. Never empty.
pub(crate) struct Lifetimes(Vec<(StreamTime, KeyLifetime)>);

impl Lifetimes {
    pub(crate) fn new(at_start: KeyLifetime) -> Lifetimes {
        Lifetimes(Vec::from([(StreamTime(0), at_start)]))
    }

    /// The next slot is chosen.
    pub(crate) fn handle_chosen(&mut self, manifest: &Manifest) {
        let last = self.0[self.0.len() - 1].1;
        if let Some(list) = manifest.list().filter(|list| list.parameters.ttl_ns != last.ttl_ns) {
            self.0.push((manifest.time, last.changed_to(list.parameters.ttl_ns, manifest.time)));
        }
    }

    /// No key that is live after a slot of this time is as old. Several slots may have one time.
    pub(crate) fn at(&self, time: StreamTime) -> u64 {
        let first = self.0.partition_point(|(from, _)| *from < time).saturating_sub(1);
        let holding = self.0[first..].iter().take_while(|(from, _)| *from <= time);
        holding.map(|(_, lifetime)| lifetime.at(time)).max().unwrap_or_default()
    }
}
