//! Control events (P12): what a manifest orders besides stripes. Each takes effect at the next slot, on every replica.

use alloc::sync::Arc;

use zerocopy::little_endian::U16;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

use crate::logic::LogicVersion;
use crate::{DomainId, List};

/// One control event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Control {
    /// From the next slot on this version of the domain's logic evaluates its events (R5).
    SwitchLogic(LogicVersion),
    /// From the next slot on the cluster has these members and parameters. Its slot orders nothing else (M3).
    List(Arc<List>),
}

impl Control {
    pub(crate) fn to_raw(&self) -> RawControl {
        let (kind, domain, version) = match self {
            Control::SwitchLogic(LogicVersion { domain, version }) => (SWITCH_LOGIC, domain.0, *version),
            Control::List(_) => (LIST, 0, 0),
        };
        RawControl { kind: kind.into(), domain: domain.into(), version: version.into(), zero: [0; 10] }
    }

    /// None if it is none that this program knows. `tail` are the bytes behind the manifest's control events.
    pub(crate) fn from_raw(raw: &RawControl, tail: &[u8]) -> Option<Control> {
        let control = match raw.is_list() {
            true => Control::List(Arc::new(List::parse(tail)?)),
            false => Control::SwitchLogic(LogicVersion {
                domain: DomainId(raw.domain.get()),
                version: raw.version.get(),
            }),
        };
        (control.to_raw().as_bytes() == raw.as_bytes()).then_some(control)
    }
}

impl RawControl {
    pub(crate) fn is_list(&self) -> bool {
        self.kind.get() == LIST
    }
}

/// | bytes | field |
/// |---|---|
/// | 0..2 | kind: 1 switches a domain's logic; 2 is a list, whose bytes end the manifest |
/// | 2..4 | the domain, or 0 |
/// | 4..6 | the version, or 0 |
/// | 6..16 | 0 |
#[derive(FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C)]
pub(crate) struct RawControl {
    kind: U16,
    domain: U16,
    version: U16,
    zero: [u8; 10],
}

/// Bytes of a control event.
pub(crate) const CONTROL_BYTES: usize = size_of::<RawControl>();

const SWITCH_LOGIC: u16 = 1;
const LIST: u16 = 2;

const _: () = assert!(CONTROL_BYTES == 16, "the table above is the layout");
