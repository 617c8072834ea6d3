//! Who submitted the events of a stripe (S6). The list ends the stripe, so the stripe's hash covers it.
//!
//! One run for each stretch of events of one submitter: their number (2 bytes), the name's length plus 128 if the keys
//! are private (1 byte), and the name. Zeros pad the list to a multiple of 16. Events behind the last run are nobody's.

use alloc::vec::Vec;
use core::{fmt, iter};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::limits::{STRIPE_EVENTS_MAX, padded};

/// The longest name of an identity.
pub const NAME_BYTES_MAX: usize = 32;

/// The name under which a replica with TLS submits events of its own.
pub const ENGINE_NAME: &str = "assize";

/// What stands before the name in a run.
pub const RUN_HEAD_BYTES: usize = 3;

/// The most that one more run adds to a list, with a run of nobody before it and padding behind it.
pub const RUN_BYTES_MAX: usize = padded(2 * RUN_HEAD_BYTES + NAME_BYTES_MAX);

/// An identity as the log knows it. The default is nobody: whoever connects without proof.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Submitter {
    /// Padded with zeros.
    name: [u8; NAME_BYTES_MAX],
    /// Whether other identities are denied the answers to its new keys (S9).
    pub private_keys: bool,
}

impl Submitter {
    /// The identity of this name, or nobody for "". None unless it has up to 32 ASCII letters, digits and `-_.@`.
    #[must_use]
    pub fn named(text: &str) -> Option<Submitter> {
        let mut name = [0; NAME_BYTES_MAX];
        name.get_mut(..text.len())?.copy_from_slice(text.as_bytes());
        let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte));
        is_plain.then_some(Submitter { name, private_keys: false })
    }

    /// The same identity, with private keys or without.
    #[must_use]
    pub fn with_private_keys(self, private: bool) -> Submitter {
        Submitter { private_keys: private && !self.is_nobody(), ..self }
    }

    /// Whether it has no name.
    #[must_use]
    pub fn is_nobody(&self) -> bool {
        self.name[0] == 0
    }

    /// Its name; none for nobody.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        let name = self.name.split(|byte| *byte == 0).next().filter(|name| !name.is_empty())?;
        str::from_utf8(name).ok()
    }

    /// What the rules see of it.
    #[must_use]
    pub fn as_caller(&self) -> CallerName<'_> {
        CallerName(self.name().unwrap_or_default().as_bytes())
    }

    /// The seed under which the bodies of its private keys are hashed (S8).
    #[must_use]
    pub fn body_seed(&self, agreed: u64) -> u64 {
        if self.is_nobody() { agreed } else { xxh3_64_with_seed(&self.name, agreed) }
    }
}

impl fmt::Display for Submitter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name().unwrap_or("nobody"))
    }
}

impl fmt::Debug for Submitter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}{}", if self.private_keys { " (private keys)" } else { "" })
    }
}

/// The name of an event's submitter, where it lies. Most rules never ask for it, so it is not read before (S36).
#[derive(Clone, Copy, Debug, Default)]
pub struct CallerName<'a>(pub &'a [u8]);

impl<'a> CallerName<'a> {
    /// None for nobody, and for the engine: that has a name only where it needs one to get in.
    #[must_use]
    pub fn get(self) -> Option<&'a str> {
        str::from_utf8(self.0).ok().filter(|name| !["", ENGINE_NAME].contains(name))
    }
}

/// The runs of a list, and then nobody's for ever. A run that cannot be read ends the list, on every replica alike.
pub fn runs(mut list: &[u8]) -> impl Iterator<Item = (Submitter, usize)> {
    let listed = iter::from_fn(move || {
        let [low, high, length] = *list.split_off(..RUN_HEAD_BYTES)? else { return None };
        let name = str::from_utf8(list.split_off(..usize::from(length & !PRIVATE))?).ok()?;
        let events = usize::from(u16::from_le_bytes([low, high]));
        (events > 0).then_some((Submitter::named(name)?.with_private_keys(length >= PRIVATE), events))
    });
    listed.chain([(Submitter::default(), usize::MAX)])
}

/// The submitter of each event in turn.
pub fn each(list: &[u8]) -> impl Iterator<Item = Submitter> {
    runs(list).flat_map(|(by, events)| iter::repeat_n(by, events))
}

/// The list of a stripe that still takes events. It stays empty while all of them are nobody's.
#[derive(Debug, Default)]
pub struct SubmitterList {
    bytes: Vec<u8>,
    /// The last run: whose, how long, and where it begins.
    last: Submitter,
    events: u16,
    at: usize,
}

impl SubmitterList {
    /// The next events are this submitter's.
    pub fn push(&mut self, by: Submitter, events: u16) {
        if by != self.last {
            if self.bytes.is_empty() && self.events > 0 {
                self.bytes.extend(self.events.to_le_bytes().into_iter().chain([0]));
            }
            (self.last, self.events, self.at) = (by, 0, self.bytes.len());
            let name = by.name().unwrap_or_default();
            let length = name.len() as u8 | if by.private_keys { PRIVATE } else { 0 };
            self.bytes.extend([0, 0, length].into_iter().chain(name.bytes()));
        }
        self.events += events;
        if let Some(count) = self.bytes[self.at..].first_chunk_mut() {
            *count = self.events.to_le_bytes();
        }
    }

    /// Its length with padding.
    #[must_use]
    pub fn bytes(&self) -> usize {
        padded(self.bytes.len())
    }

    /// The most that it takes after a [`SubmitterList::push`] of this submitter.
    #[must_use]
    pub fn bytes_with(&self, by: Submitter) -> usize {
        self.bytes() + if by == self.last { 0 } else { RUN_BYTES_MAX }
    }

    /// The padded list.
    #[must_use]
    pub fn finish(mut self) -> Vec<u8> {
        self.bytes.resize(self.bytes(), 0);
        self.bytes
    }
}

const PRIVATE: u8 = 128;

const _: () = assert!(STRIPE_EVENTS_MAX <= u16::MAX as usize);

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn s6_each_event_keeps_its_submitter(
            pushed in proptest::collection::vec(("(|a|b|z{32})", any::<bool>(), 1u16..300), 0..20),
        ) {
            let (mut list, mut expected) = (SubmitterList::default(), Vec::new());
            for (name, private, events) in pushed {
                let by = Submitter::named(&name).unwrap().with_private_keys(private);
                let promised = list.bytes_with(by);
                list.push(by, events);
                prop_assert!(list.bytes() <= promised);
                expected.extend(iter::repeat_n(by, events.into()));
            }
            let bytes = list.finish();
            prop_assert_eq!(bytes.is_empty(), expected.iter().all(Submitter::is_nobody));
            expected.push(Submitter::default());
            prop_assert_eq!(each(&bytes).take(expected.len()).collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn names_are_short_and_plain() {
        for name in ["two words", "ä", "a\0", "a\n", &"a".repeat(33)] {
            assert_eq!(Submitter::named(name), None, "{name:?}");
        }
    }
}
