//! An entity's state on its way between records, messages and domains.
//!
//! Most states are short, and a copy of a fixed width takes a few instructions where a call of `memcpy` takes dozens.
//! So a state comes with whatever lies behind it, and those bytes are copied along. Nothing ever reads them.

use assize_wire::large::LARGE;

/// A state, or that the entity is absent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct State<'a> {
    /// Its length, or [`ABSENT`]. With [`LARGE`], `bytes` are the state alone.
    pub(crate) mark: u8,
    /// The state, and perhaps more.
    pub(crate) bytes: &'a [u8],
}

impl<'a> State<'a> {
    #[inline]
    pub(crate) fn of(state: Option<&'a [u8]>) -> State<'a> {
        state.map_or(State { mark: ABSENT, bytes: &[] }, |bytes| State {
            mark: bytes.len().min(LARGE.into()) as u8,
            bytes,
        })
    }

    #[inline]
    pub(crate) fn get(self) -> Option<&'a [u8]> {
        self.is_present().then(|| &self.bytes[..self.len()])
    }

    #[inline]
    pub(crate) fn is_present(self) -> bool {
        self.mark < ABSENT
    }

    #[inline]
    pub(crate) fn len(self) -> usize {
        match self.mark {
            ..LARGE => self.mark.into(),
            LARGE => self.bytes.len(),
            _ => 0,
        }
    }

    /// The state and what follows it, if it is present and short.
    #[inline]
    pub(crate) fn short(self) -> Option<&'a [u8; SHORT_BYTES]> {
        self.bytes.first_chunk().filter(|_| usize::from(self.mark) <= SHORT_BYTES)
    }

    /// Copies it to the beginning of `to`, whose other bytes may change.
    #[inline]
    pub(crate) fn copy_to(self, to: &mut [u8]) {
        match (self.short(), to.first_chunk_mut()) {
            (Some(short), Some(to)) => *to = *short,
            _ => to[..self.len()].copy_from_slice(&self.bytes[..self.len()]),
        }
    }
}

/// In place of a length.
pub(crate) const ABSENT: u8 = 254;

/// Likewise, while the state is on its way from the disk (G10).
pub(crate) const LOADING: u8 = 255;

/// A state of up to so many bytes is short.
pub(crate) const SHORT_BYTES: usize = 32;
