//! Layout 3 of the stored parameters: they name the journals that the data directory relies on (J9).
//!
//! It is layout 2, and then the directory's path, the length of that path and the number of journals, 2 bytes each.

use alloc::vec::Vec;

use super::{JOURNALED_LAYOUT_VERSION, LOCKED_LAYOUT_VERSION};

/// Where a replica's journals are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Journals<'a> {
    /// An absolute path.
    pub directory: &'a [u8],
    /// One for each core, from core 0 on.
    pub count: u16,
}

impl<'a> Journals<'a> {
    /// Those that stored parameters name.
    #[must_use]
    pub fn named_in(parameters: &'a [u8]) -> Option<Journals<'a>> {
        split(parameters).map(|(_, journals)| journals)
    }

    /// Parameters of layout 2, as layout 3.
    #[must_use]
    pub fn add_to(self, mut parameters: Vec<u8>) -> Vec<u8> {
        parameters[LAYOUT].copy_from_slice(&JOURNALED_LAYOUT_VERSION.to_le_bytes());
        parameters.extend(self.directory);
        parameters.extend([self.directory.len() as u16, self.count].map(u16::to_le_bytes).as_flattened());
        parameters
    }

    /// The parameters of a copy that holds all that the journals held.
    pub fn remove_from(parameters: &mut Vec<u8>) {
        if let Some(bytes) = split(parameters).map(|(agreed, _)| agreed.len()) {
            parameters.truncate(bytes);
            parameters[LAYOUT].copy_from_slice(&LOCKED_LAYOUT_VERSION.to_le_bytes());
        }
    }
}

/// What is agreed, and the journals. Nothing unless the bytes have layout 3.
pub(super) fn split(parameters: &[u8]) -> Option<(&[u8], Journals<'_>)> {
    let (rest, &[length_low, length_high, count_low, count_high]) = parameters.split_last_chunk()?;
    let length: usize = u16::from_le_bytes([length_low, length_high]).into();
    let (agreed, directory) = rest.split_at(rest.len().checked_sub(length)?);
    let journals = Journals { directory, count: u16::from_le_bytes([count_low, count_high]) };
    (agreed.get(LAYOUT)? == JOURNALED_LAYOUT_VERSION.to_le_bytes()).then_some((agreed, journals))
}

const LAYOUT: core::ops::Range<usize> = 4..6;
