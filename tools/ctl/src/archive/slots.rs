//! The objects `slots/FIRST`. Each begins where the one before it ends, so its name follows from that one (Y2).
//!
//! An object has each slot from its name through its head's, 4,096 at most, and their hashes chain. Or it has none, and
//! its head records a gap. `append` writes no other.
//!
//! Invariant of `ReadAhead`: it holds fewer objects than it reads at once, which bounds its memory.

use std::collections::BTreeMap;
use std::thread;

use assize_node::ReplayedSlot;
use assize_node::archive::{LogTip, encode_slot, parse_slot};
use assize_tls::sealed::OVERHEAD_BYTES;
use assize_wire::source::words;
use assize_wire::{EventKey, Hash, Slot, StreamTime};

use super::{Archive, DOES_NOT_OPEN, Fetched, NEEDS_NEWER_PROGRAM, READS_OF_A_BAD_OBJECT, slot_in};
use crate::exit::Ended;

/// The first bytes of an object. They are sealed apart, so a follower reads only them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// Its last slot.
    pub(crate) tip: LogTip,
    /// Where the newest gap ends. An object that records a gap has no slots.
    pub(crate) whole_after: Slot,
    pub(crate) writer: u8,
}

/// The rest of it, which is packed with LZ4.
#[derive(Default)]
pub struct Body {
    /// What its writer evaluated as `fault` (D4).
    pub(crate) declared: Vec<(Slot, EventKey)>,
    pub(crate) slots: Vec<ReplayedSlot>,
}

impl Head {
    /// Of an archive without objects.
    pub const NONE: Head = Head {
        tip: LogTip { slot: Slot(0), hash: Hash::ZERO, time: StreamTime(0) },
        whole_after: Slot(0),
        writer: 0,
    };

    /// Whether its object records a gap.
    pub(crate) fn is_gap(&self) -> bool {
        self.whole_after == self.tip.slot
    }

    /// Five words and a hash.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let Head { tip, whole_after, writer } = *self;
        [
            [FORM, tip.slot.0, tip.time.0, whole_after.0, writer.into()].map(u64::to_le_bytes).as_flattened(),
            &tip.hash.0,
        ]
        .concat()
    }

    /// None if it has another form.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Head> {
        let ([FORM, slot, time, whole_after, writer], hash) = words(bytes)? else { return None };
        let tip = LogTip { slot: Slot(slot), hash: Hash(hash.try_into().ok()?), time: StreamTime(time) };
        Some(Head { tip, whole_after: Slot(whole_after), writer: writer.try_into().ok()? })
    }
}

impl Body {
    /// The number of declared faults, three words for each, and the slots.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let manifests = self.slots.iter().map(|slot| &slot.ordered.manifest);
        let bytes: usize = manifests
            .map(|it| {
                it.stripes.iter().fold(4 + it.encoded_bytes(), |sum, named| sum + 32 + named.bytes as usize)
            })
            .sum();
        let mut out: Vec<u8> = Vec::with_capacity(8 + 24 * self.declared.len() + bytes);
        let declared =
            self.declared.iter().flat_map(|(slot, key)| [slot.0, key.0 as u64, (key.0 >> 64) as u64]);
        out.extend([self.declared.len() as u64].into_iter().chain(declared).flat_map(u64::to_le_bytes));
        self.slots.iter().for_each(|slot| encode_slot(slot, &mut out));
        out
    }

    /// None unless all of it can be read.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Body> {
        let (([count], mut rest), mut body) = (words(bytes)?, Body::default());
        for _ in 0..count {
            let ([slot, low, high], after) = words(rest)?;
            body.declared.push((Slot(slot), EventKey(u128::from(high) << 64 | u128::from(low))));
            rest = after;
        }
        while !rest.is_empty() {
            body.slots.push(parse_slot(&mut rest)?);
        }
        Some(body)
    }
}

/// False if another writer was first.
pub(super) fn append(archive: &Archive, first: Slot, head: &Head, body: &Body) -> Result<bool, Ended> {
    assert_is_object(first, head, body);
    let (name, packed) = (name(first), lz4_flex::block::compress_prepend_size(&body.encode()));
    archive.bucket.create(
        &name,
        [archive.seal(&format!("{name} (its head)"), head.encode()), archive.seal(&name, packed)],
    )
}

/// Nobody can replace an object, so a wrong one would stay until a base heals it.
fn assert_is_object(first: Slot, head: &Head, body: &Body) {
    let last = head.tip.slot;
    assert!(Slot::ZERO < first && first <= last, "Y2: object {first} would end with slot {last}");
    let Some(ReplayedSlot { ordered: newest, .. }) = body.slots.last() else {
        return assert!(head.is_gap(), "Y3: object {first} has no slots, and records no gap: {head:?}");
    };
    let tip = LogTip { slot: newest.manifest.slot, hash: newest.hash, time: newest.manifest.time };
    assert_eq!(head.tip, tip, "Y1: the head of object {first} does not name its last slot");
    assert!(
        body.slots.len() <= SLOTS_MAX,
        "no reader would find all of {} slots in object {first}",
        body.slots.len()
    );
    let mut expected = first;
    let mut before: Option<Hash> = None;
    for ReplayedSlot { ordered, .. } in &body.slots {
        assert_eq!(ordered.manifest.slot, expected, "Y1: the slots of object {first} are out of order");
        let follows = before.is_none_or(|hash| hash == ordered.manifest.previous);
        assert!(follows, "Y1: slot {expected} of object {first} is of another history");
        expected = expected.next();
        before = Some(ordered.hash);
    }
}

/// How much of an object is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// Only its head is fetched.
    Head,
    /// All its bytes are as they were sealed.
    Seal,
    /// Its slots are unpacked and parsed, too.
    Slots,
}

/// What became of an object.
#[derive(Clone, Debug)]
pub(crate) enum State {
    Whole(Head),
    /// Its head may still open.
    Spoiled {
        head: Option<Head>,
        why: String,
    },
    Missing,
}

impl State {
    pub(crate) fn head(&self) -> Option<Head> {
        match self {
            State::Whole(head) => Some(*head),
            State::Spoiled { head, .. } => *head,
            State::Missing => None,
        }
    }
}

/// An object as it was read.
pub(crate) struct Object {
    pub(crate) state: State,
    /// Empty unless it is whole, and was read to [`Depth::Slots`].
    pub(crate) body: Body,
    pub(super) stamp: String,
    /// How many were fetched.
    pub(super) bytes: u64,
    /// Whether it opens only with a former key.
    pub(super) has_former_key: bool,
}

pub(crate) fn read(archive: &Archive, first: Slot, depth: Depth) -> Result<Object, Ended> {
    for _ in 1..READS_OF_A_BAD_OBJECT {
        let object = read_once(archive, first, depth)?;
        if !matches!(object.state, State::Spoiled { .. }) {
            return Ok(object);
        }
    }
    read_once(archive, first, depth)
}

fn read_once(archive: &Archive, first: Slot, depth: Depth) -> Result<Object, Ended> {
    let name = name(first);
    let mut object = Object {
        state: State::Missing,
        body: Body::default(),
        stamp: String::new(),
        bytes: 0,
        has_former_key: false,
    };
    let Some(Fetched { bytes, stamp }) =
        archive.bucket.get(&name, (depth == Depth::Head).then_some(HEAD_BYTES))?
    else {
        return Ok(object);
    };
    object.stamp = stamp;
    object.bytes = bytes.len() as u64;
    let spoiled = |head: Option<Head>, how: &str| State::Spoiled { head, why: archive.about(&name, how) };
    let (sealed_head, sealed_body) = bytes.split_at(HEAD_BYTES.min(bytes.len()));
    let open_head = |archive: &Archive| archive.unseal(&format!("{name} (its head)"), sealed_head);
    let Some(head) = open_head(archive) else {
        return Ok(Object { state: spoiled(None, DOES_NOT_OPEN), ..object });
    };
    object.has_former_key = archive.without_former_keys().is_some_and(|newer| open_head(&newer).is_none());
    let Some(head) = Head::parse(&head).filter(|head| head.tip.slot >= first) else {
        return Err(Ended::Archive(archive.about(&name, NEEDS_NEWER_PROGRAM)));
    };
    if depth == Depth::Head {
        return Ok(Object { state: State::Whole(head), ..object });
    }
    let Some(packed) = archive.unseal(&name, sealed_body) else {
        return Ok(Object { state: spoiled(Some(head), DOES_NOT_OPEN), ..object });
    };
    if depth == Depth::Slots {
        // Each form goes before the next one is made, because a restore reads several objects at once.
        drop(bytes);
        let plain = lz4_flex::block::decompress_size_prepended(&packed).ok();
        drop(packed);
        match plain.and_then(|plain| Body::parse(&plain)) {
            Some(body) => object.body = body,
            None => return Ok(Object { state: spoiled(Some(head), "is damaged"), ..object }),
        }
    }
    Ok(Object { state: State::Whole(head), ..object })
}

/// Reads objects in order, and the next few at the same time: a distant bucket takes longer to answer than to send a
/// second's slots.
pub(crate) struct ReadAhead<'a> {
    archive: &'a Archive,
    depth: Depth,
    ready: BTreeMap<Slot, Result<Object, Ended>>,
}

impl<'a> ReadAhead<'a> {
    pub(crate) fn new(archive: &'a Archive, depth: Depth) -> ReadAhead<'a> {
        ReadAhead { archive, depth, ready: BTreeMap::new() }
    }

    /// `upcoming` are the objects that will probably be asked for after this one.
    pub(crate) fn read(&mut self, first: Slot, upcoming: &[Slot]) -> Result<Object, Ended> {
        self.check_invariants();
        if let Some(object) = self.ready.remove(&first) {
            return object;
        }
        self.ready.clear();
        let archive = self.archive;
        let depth = self.depth;
        let further = self.at_once() - 1;
        thread::scope(|scope| {
            let spawn = |&later: &Slot| (later, scope.spawn(move || read(archive, later, depth)));
            let reading: Vec<_> = upcoming.iter().take(further).map(spawn).collect();
            let object = read(archive, first, depth);
            for (later, thread) in reading {
                self.ready.insert(later, thread.join().expect("reading does not panic"));
            }
            object
        })
    }

    fn at_once(&self) -> usize {
        if self.depth == Depth::Head { HEADS_AT_ONCE } else { OBJECTS_AT_ONCE }
    }

    fn check_invariants(&self) {
        assert!(self.ready.len() < self.at_once(), "the objects {:?} wait in memory", self.ready.keys());
    }
}

/// The objects by their first slots, with their stamps. It may begin well before the one that has this slot.
pub(super) fn listed(archive: &Archive, near: Slot) -> Result<BTreeMap<Slot, String>, Ended> {
    let after = format!("{:020}", near.0.saturating_sub(SLOTS_MAX as u64 + 1));
    let listed = archive.bucket.list("slots", &after)?.into_iter();
    Ok(listed.filter_map(|object| Some((slot_in(&object.name)?, object.stamp))).collect())
}

/// The same without the stamps.
pub(crate) fn firsts(archive: &Archive, near: Slot) -> Result<Vec<Slot>, Ended> {
    Ok(listed(archive, near)?.into_keys().collect())
}

/// Of some first slots, those from the object on that should have this slot.
pub(super) fn from(firsts: &[Slot], slot: Slot) -> &[Slot] {
    &firsts[firsts.partition_point(|first| *first <= slot).saturating_sub(1)..]
}

/// Where the objects end.
#[derive(Clone, Copy, Debug)]
pub(super) struct End {
    /// The last head that opens.
    pub(super) head: Head,
    /// The first slot of the last object. If it lies above that head, the object is spoiled, and its name is taken.
    pub(super) last_name: Slot,
}

/// The last object is probably at or above this slot.
pub(super) fn end(archive: &Archive, near: Slot) -> Result<End, Ended> {
    let mut firsts = self::firsts(archive, near)?;
    if firsts.is_empty() && near.0 > SLOTS_MAX as u64 {
        firsts = self::firsts(archive, Slot::ZERO)?;
    }
    let last_name = firsts.last().copied().unwrap_or_default();
    for &first in firsts.iter().rev().take(HEADS_TRIED) {
        if let Some(head) = read(archive, first, Depth::Head)?.state.head() {
            return Ok(End { head, last_name });
        }
    }
    Ok(End { head: Head::NONE, last_name })
}

pub(crate) fn name(first: Slot) -> String {
    format!("slots/{:020}", first.0)
}

const FORM: u64 = 1;
const HEAD_BYTES: usize = 5 * 8 + 32 + OVERHEAD_BYTES;
/// Readers rely on it to find the object of a slot.
pub(super) const SLOTS_MAX: usize = 4096;
const OBJECTS_AT_ONCE: usize = 4;
const HEADS_AT_ONCE: usize = 16;
const HEADS_TRIED: usize = 16;
