//! What a core has asked a domain to do, where other threads and a signal handler can read it (D7).
//!
//! Nothing here allocates or locks: the handler of an abort prints these words, too.

use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use assize_domain::DomainRegistry;
use assize_shards::{DomainCall, Purpose, Variant};
use assize_wire::limits::SHARDS_MAX;
use assize_wire::{DomainId, EventKey, ShardId, Slot};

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
}

impl Doing {
    pub(crate) fn new() -> Doing {
        Doing {
            call: AtomicU64::new(0),
            slot: AtomicU64::new(0),
            key: Default::default(),
            evaluated: [const { AtomicU64::new(0) }; SHARDS_MAX],
            calls: AtomicU64::new(0),
        }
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
        self.call.store(0, Relaxed);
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
        let Cores { domains, shards, ring, .. } = self.cores;
        let DomainCall { purpose, variant, slot, key } = self.call;
        let Variant { domain: id, version, number } = variant;
        let domain = domains.newest_of(id).map_or("unknown", |domain| domain.name());
        let kind = domains.notations(id).rev().find_map(|notation| notation.event_kind(number));
        let name: &dyn Display = kind.as_ref().map_or(&number, |kind| kind);
        match purpose {
            Purpose::Event => {
                write!(
                    f,
                    "an event (domain {domain}, variant {name}, slot {slot}, key {key}). If every replica stops there, \
                     put the entries of all replicas into `[faults] declared` on each. This one names `{domain}.v{version}.{name}"
                )?;
                for shard in 0..usize::from(*shards) {
                    write!(f, "{}{}", if shard == 0 { '@' } else { '/' }, self.cores.first_open(shard))?;
                }
                let file = ring.as_deref().unwrap_or("FILE");
                write!(
                    f,
                    "`. For this event alone, run on each: assize declare-fault --config {file} --slot {slot} --key {key}"
                )
            }
            Purpose::Query => {
                write!(
                    f,
                    "a query (domain {domain}, variant {name}). A restart cures this replica. Mend the query"
                )
            }
            Purpose::Entities => write!(
                f,
                "which entities an event names (domain {domain}, variant {name}). Stop the event's sender, and mend \
                 `entities`"
            ),
            Purpose::Timer => write!(
                f,
                "a timer (domain {domain}). Add the domain to `[time] hold_timers` on all replicas, and mend the timer"
            ),
        }
    }
}
