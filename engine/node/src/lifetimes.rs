//! For how long keys lived at each time (V12). Their outcomes stay for as long (W2), and a checkpoint may end long
//! after its slot.

use alloc::vec::Vec;

use assize_shards::KeyLifetime;
use assize_wire::StreamTime;
use assize_wire::manifest::Manifest;

#[derive(Default)]
pub(crate) struct Lifetimes {
    /// At the checkpoint that this start began from. Only shards store it, so a core without one waits to be told.
    at_start: Option<KeyLifetime>,
    /// The TTL of each list since then, with the time from which it holds; ascending.
    ttls: Vec<(StreamTime, u64)>,
}

impl Lifetimes {
    pub(crate) fn handle_start(&mut self, lifetime: KeyLifetime) {
        self.at_start = Some(lifetime);
    }

    /// The next slot is chosen.
    pub(crate) fn handle_chosen(&mut self, manifest: &Manifest) {
        self.ttls.extend(manifest.list().map(|list| (manifest.time, list.parameters.ttl_ns)));
    }

    /// No key that is live after a slot of this time is as old. Several slots may have one time.
    pub(crate) fn at(&self, time: StreamTime) -> u64 {
        let Some(mut lifetime) = self.at_start else { return u64::MAX };
        let mut longest_ns: u64 = 0;
        for &(from, ttl_ns) in self.ttls.iter().take_while(|(from, _)| *from <= time) {
            if from == time {
                longest_ns = longest_ns.max(lifetime.at(time));
            }
            lifetime = lifetime.changed_to(ttl_ns, from);
        }
        longest_ns.max(lifetime.at(time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v12_a_core_keeps_all_outcomes_until_it_knows_the_lifetime_at_its_checkpoint() {
        let mut lifetimes = Lifetimes { at_start: None, ttls: Vec::from([(StreamTime(1_000), 100)]) };
        assert_eq!(lifetimes.at(StreamTime(1_200)), u64::MAX);
        lifetimes.handle_start(KeyLifetime::of(400));
        assert_eq!([999, 1_399, 1_400].map(|time| lifetimes.at(StreamTime(time))), [400, 400, 100]);
    }
}
