//! The layout of a manifest, the value of one slot: a 64-byte header, then 64 bytes for each stripe it orders,
//! then 16 bytes for each control event, then the list if it has one.
//!
//! The ballot is not part of it: a new leader re-proposes the same bytes. Manifests form a hash chain.

use alloc::sync::Arc;
use alloc::vec::Vec;

use zerocopy::little_endian::{U16, U32, U64};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::control::{CONTROL_BYTES, RawControl};
use crate::limits::{DOMAINS_MAX, SHARDS_MAX, STRIPE_BYTES_MAX, STRIPE_EVENTS_MAX};
use crate::version::ENGINE;
use crate::{Control, EngineVersion, Hash, List, LogicVersion, ShardId, Slot, StreamTime, StripeId};

/// One stripe as a manifest orders it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct StripeRef {
    /// Its identity.
    pub id: StripeId,
    /// The homes that its events may touch (X6).
    pub home_mask: u64,
    /// The shards that it asks about its keys, its own among them (W9). 0 if its shard judges it alone.
    pub slices: u64,
    /// Its events.
    pub events: u32,
    /// Its bytes, header included.
    pub bytes: u32,
}

/// The value of a slot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Manifest {
    /// Its position in the replicated log.
    pub slot: Slot,
    /// Stream time of everything it orders; never below the manifest before it.
    pub time: StreamTime,
    /// Hash of the manifest before it; [`Hash::ZERO`] at slot 1.
    pub previous: Hash,
    /// Whether every shard takes its part of a checkpoint after this slot (L6).
    pub checkpoint: bool,
    /// At most one a shard, by shard ascending: that is the order of evaluation.
    pub stripes: Vec<StripeRef>,
    /// What else it orders, in this order; at most [`DOMAINS_MAX`]. Takes effect at the next slot (P12).
    pub controls: Vec<Control>,
}

impl Manifest {
    /// The stripe of `shard`, if it has one here.
    #[must_use]
    pub fn stripe_of(&self, shard: ShardId) -> Option<&StripeRef> {
        self.stripes.iter().find(|stripe| stripe.id.shard == shard)
    }

    /// The list that it orders, if it does.
    #[must_use]
    pub fn list(&self) -> Option<&Arc<List>> {
        match self.controls.first() {
            Some(Control::List(list)) => Some(list),
            _ => None,
        }
    }

    /// The versions that it switches to.
    pub fn switches(&self) -> impl Iterator<Item = LogicVersion> {
        self.controls.iter().filter_map(|control| match control {
            Control::SwitchLogic(version) => Some(*version),
            Control::List(_) => None,
        })
    }

    /// The version of the engine that a program needs for a log with this slot (V4).
    #[must_use]
    pub fn needs(&self) -> EngineVersion {
        needed_by(&self.controls)
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn encoded_bytes(&self) -> usize {
        MANIFEST_HEADER_BYTES
            + self.stripes.len() * MANIFEST_STRIPE_BYTES
            + self.controls.len() * CONTROL_BYTES
            + self.list().map_or(0, |list| list.encoded_bytes())
    }

    /// Its bytes.
    ///
    /// # Panics
    /// When the stripes are not ascending by shard, or there are too many control events: the caller's own broken
    /// promise.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let ascending = self.stripes.windows(2).all(|pair| pair[0].id.shard < pair[1].id.shard);
        assert!(ascending, "stripes of {} are not ascending by shard: {:?}", self.slot, self.stripes);
        let controls = self.controls.len();
        assert!(controls <= DOMAINS_MAX, "{controls} control events in {}", self.slot);
        let has_list = self.controls.iter().any(|control| matches!(control, Control::List(_)));
        let is_alone = controls == 1 && self.stripes.is_empty() && !self.checkpoint;
        assert!(!has_list || is_alone, "slot {} orders a list and more (M3)", self.slot);
        let header = ManifestHeader {
            magic: U32::new(MAGIC),
            version: U16::new(VERSION),
            flags: U16::new(if self.checkpoint { FLAG_CHECKPOINT } else { 0 }),
            slot: U64::new(self.slot.0),
            time: U64::new(self.time.0),
            previous: self.previous.0,
            stripes: U16::new(self.stripes.len() as u16),
            controls: U16::new(controls as u16),
            zero: [0; 4],
        };
        let mut bytes = Vec::with_capacity(self.encoded_bytes());
        bytes.extend_from_slice(header.as_bytes());
        for stripe in &self.stripes {
            let entry = StripeEntry {
                hash: stripe.id.hash.0,
                home_mask: U64::new(stripe.home_mask),
                shard: U16::new(stripe.id.shard.0),
                reserved_a: [0; 2],
                events: U32::new(stripe.events),
                bytes: U32::new(stripe.bytes),
                reserved_b: [0; 4],
                slices: U64::new(stripe.slices),
            };
            bytes.extend_from_slice(entry.as_bytes());
        }
        for control in &self.controls {
            bytes.extend_from_slice(control.to_raw().as_bytes());
        }
        self.list().inspect(|list| list.encode(&mut bytes));
        bytes
    }

    /// Reads a manifest that fills `bytes`.
    ///
    /// # Errors
    /// [`ManifestError`]; every accepted manifest encodes to the same bytes again, so that its hash is one.
    pub fn parse(bytes: &[u8]) -> Result<Manifest, ManifestError> {
        let (header, rest) = ManifestHeader::ref_from_prefix(bytes)
            .map_err(|_| ManifestError::Truncated { bytes: bytes.len() })?;
        if header.magic.get() != MAGIC || header.version.get() != VERSION {
            return Err(ManifestError::NotAManifest {
                magic: header.magic.get(),
                version: header.version.get(),
            });
        }
        let unknown = ManifestError::UnknownContent { flags: header.flags.get() };
        let count = usize::from(header.controls.get());
        if header.flags.get() & !FLAG_CHECKPOINT != 0 || count > DOMAINS_MAX || header.zero != [0; 4] {
            return Err(unknown);
        }
        let length = ManifestError::LengthMismatch {
            bytes: bytes.len(),
            stripes: header.stripes.get(),
            controls: count,
        };
        let (entries, rest) = <[StripeEntry]>::ref_from_prefix_with_elems(rest, header.stripes.get().into())
            .map_err(|_| length)?;
        let (controls, tail) = <[RawControl]>::ref_from_prefix_with_elems(rest, count).map_err(|_| length)?;
        match controls.iter().any(RawControl::is_list) {
            true if count > 1 || !entries.is_empty() || header.flags.get() != 0 => return Err(unknown),
            false if !tail.is_empty() => return Err(length),
            _ => {}
        }
        let controls: Option<Vec<Control>> =
            controls.iter().map(|raw| Control::from_raw(raw, tail)).collect();
        let mut stripes = Vec::with_capacity(entries.len());
        let mut above = None;
        for entry in entries {
            let shard = ShardId(entry.shard.get());
            let in_range = (shard.0 as usize) < SHARDS_MAX
                && entry.events.get() as usize <= STRIPE_EVENTS_MAX
                && entry.bytes.get() as usize <= STRIPE_BYTES_MAX
                && entry.reserved_a == [0; 2]
                && entry.reserved_b == [0; 4]
                && (entry.slices.get() == 0 || entry.slices.get() >> shard.0 & 1 == 1);
            if !in_range || above.is_some_and(|above| shard <= above) {
                return Err(ManifestError::BadStripe { shard });
            }
            above = Some(shard);
            stripes.push(StripeRef {
                id: StripeId { shard, hash: Hash(entry.hash) },
                home_mask: entry.home_mask.get(),
                slices: entry.slices.get(),
                events: entry.events.get(),
                bytes: entry.bytes.get(),
            });
        }
        Ok(Manifest {
            slot: Slot(header.slot.get()),
            time: StreamTime(header.time.get()),
            previous: Hash(header.previous),
            checkpoint: header.flags.get() & FLAG_CHECKPOINT != 0,
            stripes,
            controls: controls.ok_or(unknown)?,
        })
    }
}

/// The version of the engine that a program needs for a log with these control events (V4).
#[must_use]
pub fn needed_by(controls: &[Control]) -> EngineVersion {
    let needed = controls.iter().filter_map(|control| match control {
        Control::SwitchLogic(to) => (to.domain == ENGINE).then_some(EngineVersion(to.version)),
        Control::List(_) => Some(EngineVersion::OF_LISTS),
    });
    needed.fold(EngineVersion::FIRST, EngineVersion::max)
}

/// A manifest in its place of the log: with the hash of its bytes, which the next one chains to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ordered {
    /// The slot's value.
    pub manifest: Manifest,
    /// blake3 of its bytes.
    pub hash: Hash,
}

/// A slot that orders a list, and that is chosen. It proves nothing by itself: whoever has it from a peer trusts that
/// peer as for any other chosen slot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ChosenList(Arc<Ordered>);

impl ChosenList {
    /// None if the slot orders no list.
    #[must_use]
    pub fn of(ordered: &Arc<Ordered>) -> Option<ChosenList> {
        ordered.manifest.list().map(|_| ChosenList(Arc::clone(ordered)))
    }

    /// Reads the bytes of its manifest.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<ChosenList> {
        ChosenList::of(&Arc::new(Ordered { manifest: Manifest::parse(bytes).ok()?, hash: Hash::of(bytes) }))
    }

    /// The bytes of its manifest in hexadecimal, as `/v1/members` gives them to a machine that joins.
    #[must_use]
    pub fn to_hex(&self) -> alloc::string::String {
        self.0.manifest.encode().iter().map(|byte| alloc::format!("{byte:02x}")).collect()
    }

    /// Reads [`ChosenList::to_hex`].
    #[must_use]
    pub fn from_hex(text: &str) -> Option<ChosenList> {
        let byte = |pair: &[u8]| u8::from_str_radix(core::str::from_utf8(pair).ok()?, 16).ok();
        ChosenList::parse(&text.as_bytes().chunks(2).map(byte).collect::<Option<Vec<u8>>>()?)
    }

    /// Its slot.
    #[must_use]
    pub fn ordered(&self) -> &Arc<Ordered> {
        &self.0
    }
}

impl core::ops::Deref for ChosenList {
    type Target = List;

    fn deref(&self) -> &List {
        self.0.manifest.list().expect("it was looked at when this was made")
    }
}

/// What is wrong with a manifest's bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ManifestError {
    /// Fewer bytes than a header.
    #[error("a manifest of {bytes} bytes is shorter than its header of {MANIFEST_HEADER_BYTES}")]
    Truncated {
        /// Bytes that are there.
        bytes: usize,
    },
    /// The magic or the version is not a manifest's.
    #[error("not a manifest of version {VERSION}: magic {magic:08x}, version {version}")]
    NotAManifest {
        /// Magic found.
        magic: u32,
        /// Version found.
        version: u16,
    },
    /// A flag or a control event that this version does not know.
    #[error("a manifest with flags {flags:04x} or control events, unknown to version {VERSION}")]
    UnknownContent {
        /// Flags found.
        flags: u16,
    },
    /// The bytes are not as long as the number of stripes and control events makes them.
    #[error(
        "a manifest of {bytes} bytes cannot hold the {stripes} stripes and {controls} control events it names"
    )]
    LengthMismatch {
        /// Bytes that are there.
        bytes: usize,
        /// Stripes that the header names.
        stripes: u16,
        /// Control events that it names.
        controls: usize,
    },
    /// A stripe out of order or out of range.
    #[error("the manifest's stripe of shard {shard} is out of order or out of range")]
    BadStripe {
        /// Its shard.
        shard: ShardId,
    },
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct ManifestHeader {
    magic: U32,
    version: U16,
    flags: U16,
    slot: U64,
    time: U64,
    previous: [u8; 32],
    stripes: U16,
    controls: U16,
    zero: [u8; 4],
}

#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
struct StripeEntry {
    hash: [u8; 32],
    home_mask: U64,
    shard: U16,
    reserved_a: [u8; 2],
    events: U32,
    bytes: U32,
    reserved_b: [u8; 4],
    slices: U64,
}

/// Bytes before the first stripe's entry.
pub const MANIFEST_HEADER_BYTES: usize = size_of::<ManifestHeader>();

/// Bytes of each stripe that a manifest names.
pub const MANIFEST_STRIPE_BYTES: usize = size_of::<StripeEntry>();

/// Bytes of all the control events that a manifest may have.
pub const MANIFEST_CONTROLS_BYTES_MAX: usize = DOMAINS_MAX * CONTROL_BYTES;

const MAGIC: u32 = u32::from_le_bytes(*b"MNFT");
const VERSION: u16 = 1;
const FLAG_CHECKPOINT: u16 = 1;

const _: () = assert!(MANIFEST_HEADER_BYTES == 64 && MANIFEST_STRIPE_BYTES == 64);

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::{DomainId, LogicVersion};

    fn manifest() -> Manifest {
        let entry = |shard: u16| StripeRef {
            id: StripeId { shard: ShardId(shard), hash: Hash([shard as u8; 32]) },
            home_mask: 3,
            slices: 0,
            events: 10,
            bytes: 1000,
        };
        Manifest {
            slot: Slot(9),
            time: StreamTime(77),
            previous: Hash([8; 32]),
            checkpoint: true,
            stripes: vec![entry(0), entry(2)],
            controls: vec![Control::SwitchLogic(LogicVersion { domain: DomainId(4), version: 2 })],
        }
    }

    #[test]
    fn a_manifest_reads_back_and_every_accepted_byte_counts() {
        let bytes = manifest().encode();
        assert_eq!(Manifest::parse(&bytes).unwrap(), manifest());
        for length in 0..bytes.len() {
            assert!(Manifest::parse(&bytes[..length]).is_err(), "{length} bytes");
        }
        for at in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[at] ^= 0x10;
            if let Ok(read) = Manifest::parse(&flipped) {
                assert_eq!(read.encode(), flipped, "byte {at} is not part of the value");
            }
        }
    }
}
