//! Persistent memory for tests: it tears by words, and tells what a crash after any store could leave.

use alloc::vec;
use alloc::vec::Vec;

use super::{Contents, JournalFault, Persistent};

/// Memory that remembers every word that was stored, and every fence.
#[derive(Clone, Debug)]
pub struct TornMemory {
    at_first: Vec<u8>,
    /// Places and words, in the order of the stores.
    stores: Vec<(usize, [u8; 8])>,
    /// How many stores had been made at each fence.
    fences: Vec<usize>,
}

impl TornMemory {
    /// Of zeros.
    #[must_use]
    pub fn new(bytes: usize) -> TornMemory {
        TornMemory::of(vec![0; bytes])
    }

    /// With these bytes, all durable.
    #[must_use]
    pub fn of(bytes: Vec<u8>) -> TornMemory {
        TornMemory { at_first: bytes, stores: Vec::new(), fences: Vec::new() }
    }

    /// Words stored so far.
    #[must_use]
    pub fn stores(&self) -> usize {
        self.stores.len()
    }

    /// What a crash leaves right after so many stores, before any fence that follows them. Of the words since the fence
    /// before, it has those that `survives` names by their number among them.
    pub fn crash_after(&self, stores: usize, survives: impl FnMut(usize) -> bool) -> Vec<u8> {
        let fenced = self.fences.iter().rfind(|fence| **fence < stores);
        self.image(fenced.copied().unwrap_or(0), stores, survives)
    }

    /// What a crash leaves now.
    pub fn crash(&self, survives: impl FnMut(usize) -> bool) -> Vec<u8> {
        self.image(self.fences.last().copied().unwrap_or(0), self.stores.len(), survives)
    }

    /// Reads what a crash left.
    ///
    /// # Errors
    /// As [`Contents::read`].
    pub fn recover(image: &[u8]) -> Result<Contents, JournalFault> {
        Contents::read(image.len() as u64, |at, into| {
            image
                .get(at as usize..at as usize + into.len())
                .map(|bytes| into.copy_from_slice(bytes))
                .is_some()
        })
    }

    fn image(&self, fenced: usize, stores: usize, mut survives: impl FnMut(usize) -> bool) -> Vec<u8> {
        let mut image: Vec<u8> = self.at_first.clone();
        for (number, (at, word)) in self.stores[..stores].iter().enumerate() {
            if number < fenced || survives(number - fenced) {
                image[*at..at + 8].copy_from_slice(word);
            }
        }
        image
    }
}

impl Persistent for TornMemory {
    fn bytes(&self) -> u64 {
        self.at_first.len() as u64
    }

    fn store(&mut self, at: u64, words: &[u8]) {
        let (words, rest) = words.as_chunks::<8>();
        assert!(at.is_multiple_of(8) && rest.is_empty(), "a store at {at} is not of whole words");
        self.stores.extend((at as usize..).step_by(8).zip(words.iter().copied()));
    }

    fn fence(&mut self) {
        self.fences.push(self.stores.len());
    }
}
