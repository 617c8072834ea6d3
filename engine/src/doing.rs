//! What a core has asked a domain to do, where other threads and a signal handler can read it (D7).
//!
//! Nothing here allocates or locks: the handler of an abort prints these words, too.

use std::fmt::{self, Display};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use assize_domain::DomainRegistry;
use assize_shards::{DomainCall, Purpose, Variant};
use assize_wire::limits::SHARDS_MAX;
use assize_wire::{DomainId, EventKey, LogicVersion, ShardId, Slot};

/// Of one core, which alone writes it. It shares no cache line with another core's.
#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct Doing {
    /// From the lowest byte up: the purpose or 0, the variant's number, its version, and its domain.
    call: AtomicU64,
    slot: AtomicU64,
    key: [AtomicU64; 2],
    /// Tells one long call from many short ones.
    calls: AtomicU64,
    /// By shard, the last slot whose stripe is evaluated. 0 for the shards of other cores.
    evaluated: [AtomicU64; SHARDS_MAX],
    /// By domain and variant, the last slot in which such an event has returned. Some domains share their places.
    returned: [[AtomicU64; 256]; DOMAIN_PLACES],
    /// Through this slot, an event of any variant may have had an effect.
    any_returned: AtomicU64,
    /// The variants that an operator had declared at the start.
    declared: OnceLock<Vec<Variant>>,
}

impl Doing {
    pub(crate) fn new() -> Doing {
        Doing {
            call: AtomicU64::new(0),
            slot: AtomicU64::new(0),
            key: Default::default(),
            evaluated: [const { AtomicU64::new(0) }; SHARDS_MAX],
            calls: AtomicU64::new(0),
            returned: [const { [const { AtomicU64::new(0) }; 256] }; DOMAIN_PLACES],
            any_returned: AtomicU64::new(0),
            declared: OnceLock::new(),
        }
    }

    /// A start has noted what its shards have evaluated before. It does not know which events that has taken.
    pub(crate) fn resume(&self, declared: &[(Slot, EventKey)]) {
        self.note_any_returned(Slot(self.last_evaluated()));
        self.declared.get_or_init(|| declared.iter().filter_map(|(_, key)| Variant::of_key(*key)).collect());
    }

    #[inline]
    pub(crate) fn begin(&self, call: &DomainCall) {
        let Variant { domain, version, number } = call.variant;
        let logic = u64::from(domain.0) << 32 | u64::from(version) << 16;
        self.calls.store(self.calls.load(Relaxed) + 1, Relaxed);
        self.slot.store(call.slot.0, Relaxed);
        self.key[0].store(call.key.0 as u64, Relaxed);
        self.key[1].store((call.key.0 >> 64) as u64, Relaxed);
        self.call.store(logic | u64::from(number) << 8 | call.purpose as u64, Relaxed);
    }

    #[inline]
    pub(crate) fn end(&self) {
        let call = self.call.load(Relaxed);
        let returned = self.returned(DomainId((call >> 32) as u16), (call >> 8) as u8);
        // A call outside the log has the slot 0.
        returned.store(returned.load(Relaxed).max(self.slot.load(Relaxed)), Relaxed);
        self.call.store(0, Relaxed);
    }

    #[inline]
    fn returned(&self, domain: DomainId, number: u8) -> &AtomicU64 {
        &self.returned[usize::from(domain.0) % DOMAIN_PLACES][usize::from(number)]
    }

    pub(crate) fn note_any_returned(&self, slot: Slot) {
        self.any_returned.fetch_max(slot.0, Relaxed);
    }

    fn last_evaluated(&self) -> u64 {
        self.evaluated.iter().map(|slot| slot.load(Relaxed)).max().unwrap_or(0)
    }

    pub(crate) fn note_evaluated(&self, shard: ShardId, slot: Slot) {
        self.evaluated[usize::from(shard.0)].fetch_max(slot.0, Relaxed);
    }

    /// The call that is under way, and its number. Another thread may get parts of two calls, so it must see the same
    /// twice.
    pub(crate) fn read(&self) -> Option<(u64, DomainCall)> {
        let call = self.call.load(Relaxed);
        let purpose = Purpose::ALL.into_iter().find(|purpose| *purpose as u8 == call as u8)?;
        let variant = Variant {
            domain: DomainId((call >> 32) as u16),
            version: (call >> 16) as u16,
            number: (call >> 8) as u8,
        };
        let [low, high] = self.key.each_ref().map(|half| u128::from(half.load(Relaxed)));
        let slot = Slot(self.slot.load(Relaxed));
        let key = EventKey(high << 64 | low);
        Some((self.calls.load(Relaxed), DomainCall { purpose, variant, slot, key }))
    }
}

const DOMAIN_PLACES: usize = 8;

/// The cores of one replica, and all that it takes to put a call into words.
#[derive(Clone)]
pub(crate) struct Cores {
    pub(crate) doing: Vec<Arc<Doing>>,
    pub(crate) domains: Arc<DomainRegistry>,
    pub(crate) shards: u16,
    /// The configuration file, if the process has several.
    pub(crate) ring: Option<Arc<str>>,
}

impl Cores {
    /// Names a call that does not return, and says what to do.
    pub(crate) fn words(&self, call: DomainCall) -> impl Display {
        Words { cores: self, call }
    }

    /// A program has each version that is compiled in from its start on.
    pub(crate) fn is_module(&self, call: &DomainCall) -> bool {
        let Variant { domain, version, .. } = call.variant;
        let known = match call.purpose {
            Purpose::Event => self.domains.get(LogicVersion { domain, version }),
            _ => self.domains.newest_of(domain),
        };
        known.is_none_or(|known| known.module().is_some())
    }

    fn is_declared(&self, variant: Variant) -> bool {
        self.doing.iter().filter_map(|core| core.declared.get()).any(|declared| declared.contains(&variant))
    }

    /// From this slot on, no evaluated stripe has seen an event of this variant. One shard may publish what it has
    /// seen of another's stripe that is not finished, but only of an event that has returned, and not of a later slot.
    fn first_unseen(&self, variant: Variant) -> u64 {
        let returned = |core: &Arc<Doing>| {
            core.returned(variant.domain, variant.number).load(Relaxed).max(core.any_returned.load(Relaxed))
        };
        let last_returned = self.doing.iter().map(returned).max();
        let last_evaluated = self.doing.iter().map(|core| core.last_evaluated()).max();
        last_returned.min(last_evaluated).unwrap_or(0) + 1
    }

    /// The first slot in which no stripe of this shard is evaluated. Earlier outcomes may be published (D9).
    fn first_open(&self, shard: usize) -> u64 {
        self.doing.iter().map(|core| core.evaluated[shard].load(Relaxed)).max().unwrap_or(0) + 1
    }
}

struct Words<'a> {
    cores: &'a Cores,
    call: DomainCall,
}

impl Display for Words<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let domains = &self.cores.domains;
        let DomainCall { purpose, variant, slot, key } = self.call;
        let Variant { domain: id, number, .. } = variant;
        // The handler of an abort has the registry of the start, which lacks the modules.
        let known = domains.newest_of(id).map(|domain| domain.name());
        let domain: &dyn Display = known.as_ref().map_or(&id.0, |name| name);
        let kind = domains.notations(id).rev().find_map(|notation| notation.event_kind(number));
        let name: &dyn Display = kind.as_ref().map_or(&number, |kind| kind);
        match purpose {
            Purpose::Event => {
                write!(f, "an event (domain {domain}, variant {name}, slot {slot}, key {key}). ")
            }
            Purpose::Query => write!(f, "a query (domain {domain}, variant {name}). "),
            Purpose::Entities => {
                write!(f, "which entities an event names (domain {domain}, variant {name}). ")
            }
            Purpose::Timer => write!(f, "a timer (domain {domain}). "),
        }?;
        match purpose {
            _ if self.cores.is_module(&self.call) => write!(
                f,
                "If the module is at fault, publish a fix, or run: assize publish --back --domain {}",
                known.unwrap_or("NAME")
            ),
            Purpose::Event => self.write_entries(f, domain, name),
            Purpose::Query => f.write_str("A restart cures this replica. Fix the query"),
            Purpose::Entities => f.write_str("Stop the event's sender, and fix `entities`"),
            Purpose::Timer => {
                f.write_str("Add the domain to `[time] hold_timers` on all replicas, and fix the timer")
            }
        }
    }
}

impl Words<'_> {
    /// The entries for `[faults]` that pass this event, and change no outcome that may be published (D9).
    fn write_entries(
        &self,
        f: &mut fmt::Formatter<'_>,
        domain: &dyn Display,
        name: &dyn Display,
    ) -> fmt::Result {
        let Words { cores, call: DomainCall { variant, slot, key, .. } } = *self;
        f.write_str("If every replica stops there, put the entries of all replicas into `[faults] declared` on each. ")?;
        let mut may_miss_event = true;
        // A second entry would move the first, behind which events have ended as `fault` already.
        if !cores.is_declared(variant) {
            write!(f, "This one names `{domain}.v{}.{name}", variant.version)?;
            let first_unseen = cores.first_unseen(variant);
            may_miss_event = false;
            for shard in 0..usize::from(cores.shards) {
                let from = cores.first_open(shard).max(first_unseen);
                may_miss_event |= from > slot.0;
                write!(f, "{}{from}", if shard == 0 { '@' } else { '/' })?;
            }
            f.write_str("` for the variant. ")?;
        }
        if may_miss_event {
            write!(f, "This one names `{key}@{slot}` for the event. ")?;
        }
        let file = cores.ring.as_deref().unwrap_or("FILE");
        write!(
            f,
            "For this event alone, run on each: assize declare-fault --config {file} --slot {slot} --key {key}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two cores with a shard each. Shard 0 has evaluated slot 9, and shard 1 slot 12.
    fn cores() -> Cores {
        let doing = vec![Arc::new(Doing::new()), Arc::new(Doing::new())];
        doing[0].note_evaluated(ShardId(0), Slot(9));
        doing[1].note_evaluated(ShardId(1), Slot(12));
        Cores { doing, domains: assize_client::bundled_domains().into(), shards: 2, ring: None }
    }

    fn call(number: u8, slot: u64) -> DomainCall {
        let variant = Variant { domain: DomainId(1), version: 1, number };
        DomainCall { purpose: Purpose::Event, variant, slot: Slot(slot), key: EventKey(7) }
    }

    /// What follows the `@` of each entry, for an event of the variant 1 that hangs in slot 10.
    fn slots_named(cores: &Cores) -> Vec<String> {
        let words = cores.words(call(1, 10)).to_string();
        let entries = words.split("This one names `").skip(1);
        entries.map(|entry| entry.split(['@', '`']).nth(1).unwrap().to_owned()).collect()
    }

    #[test]
    fn d9_no_entry_covers_an_event_that_an_evaluated_stripe_may_have_seen() {
        for (number, slot, named) in [
            (1, 9, &["10/13", "10"][..]),
            (2, 11, &["10/13", "10"]),
            (1, 11, &["12/13", "10"]),
            (1, 15, &["13/13", "10"]),
        ] {
            let cores = cores();
            cores.doing[1].begin(&call(number, slot));
            cores.doing[1].end();
            assert_eq!(slots_named(&cores), named, "variant {number} has run in slot {slot}");
        }
    }

    #[test]
    fn d9_a_start_assumes_the_worst_and_moves_no_variant_that_is_declared() {
        let started = cores();
        started.doing[1].resume(&[]);
        assert_eq!(slots_named(&started), ["13/13", "10"]);
        let declared = cores();
        declared.doing[1].resume(&call(1, 10).variant.entries(&[Slot(11), Slot(11)]));
        assert_eq!(slots_named(&declared), ["10"]);
    }
}
