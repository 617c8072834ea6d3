//! The objects `slots/FIRST`. Each begins where the one before it ends, so its name follows from that one (Y2).

use assize_node::ReplayedSlot;
use assize_node::archive::{LogTip, encode_slot, parse_slot};
use assize_tls::sealed::OVERHEAD_BYTES;
use assize_wire::source::words;
use assize_wire::{EventKey, Hash, Slot, StreamTime};

use super::Archive;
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
    let (name, packed) = (name(first), lz4_flex::block::compress_prepend_size(&body.encode()));
    archive.bucket.create(
        &name,
        [archive.seal(&format!("{name} (its head)"), head.encode()), archive.seal(&name, packed)],
    )
}

pub(super) fn head(archive: &Archive, first: Slot) -> Result<Option<Head>, Ended> {
    archive
        .bucket
        .get(&name(first), Some(HEAD_BYTES))?
        .map(|bytes| open_head(archive, first, &bytes))
        .transpose()
}

fn open_head(archive: &Archive, first: Slot, bytes: &[u8]) -> Result<Head, Ended> {
    let head = Head::parse(&archive.unseal(&format!("{} (its head)", name(first)), bytes)?);
    head.filter(|head| head.tip.slot >= first)
        .ok_or_else(|| archive.damaged(&name(first), "needs a newer program"))
}

/// A whole object.
pub(crate) fn read(archive: &Archive, first: Slot) -> Result<(Head, Body), Ended> {
    let (name, mut bytes) = (name(first), archive.fetch(&name(first))?);
    let (head, body) = bytes.split_at(HEAD_BYTES.min(bytes.len()));
    let (head, damaged) = (open_head(archive, first, head)?, || archive.damaged(&name, "is damaged"));
    // Each form replaces the one before it, because a restore reads several objects at once.
    bytes = archive.unseal(&name, body)?;
    bytes = lz4_flex::block::decompress_size_prepended(&bytes).map_err(|_| damaged())?;
    Ok((head, Body::parse(&bytes).ok_or_else(damaged)?))
}

/// The first slots of the objects, from the one on that has this slot.
pub(crate) fn firsts(archive: &Archive, from: Slot) -> Result<Vec<Slot>, Ended> {
    let names: Vec<String> =
        archive.bucket.list("slots", &format!("{:020}", from.0.saturating_sub(SLOTS_MAX as u64 + 1)))?;
    let mut firsts: Vec<Slot> = names.iter().filter_map(|name| name.parse().ok().map(Slot)).collect();
    firsts.drain(..firsts.partition_point(|first| *first <= from).saturating_sub(1));
    Ok(firsts)
}

/// The head of the last object, which is probably at or above this slot.
pub(super) fn last(archive: &Archive, near: Slot) -> Result<Head, Ended> {
    match firsts(archive, near)?.last() {
        Some(&first) => head(archive, first)?.ok_or_else(|| archive.damaged(&name(first), "is missing")),
        None if near == Slot::ZERO => Ok(Head::NONE),
        None => last(archive, Slot::ZERO),
    }
}

pub(super) fn name(first: Slot) -> String {
    format!("slots/{:020}", first.0)
}

const FORM: u64 = 1;
const HEAD_BYTES: usize = 5 * 8 + 32 + OVERHEAD_BYTES;
/// Readers rely on it to find the object of a slot.
pub(super) const SLOTS_MAX: usize = 4096;
