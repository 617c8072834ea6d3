//! The Warden's entry: 56 bytes as seven words.
//!
//! Words: key (two), body hash, time, packed, response (two). Packed, from bit 0: slot 43, index 13, status 2 (0 while
//! the event is not decided), mark 1, length of the response 5, of which 31 means that it is in the outcome stream.
//! A rejection keeps its reason in the last two bytes of the response, so it has 14 bytes inline, the others 16. Of a
//! response in the outcome stream the first 8 bytes have a check, or zeros where the slot was run without one.
//!
//! From version 8 an entry is *marked*. Then the low 22 bits of its body hash give way to the shard of its stripe (6)
//! and the lowest bits of its deadline (15, and one that says that it is known). The next 32 bits of the deadline lie
//! in four bytes that the response leaves free: see [`spread`]. A response without such bytes goes to the
//! outcome stream. A rejection's reason takes two of them.

use assize_wire::limits::{RESPONSE_INLINE_BYTES_MAX, STRIPE_EVENTS_MAX};
use assize_wire::outcome::Status;
use assize_wire::{EventKey, ShardId, Slot, StreamTime};

use crate::FirstResponse;

/// One recorded submission.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    words: [u64; ENTRY_WORDS],
}

/// How a key's first submission ended: what a duplicate is answered with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct First {
    /// Its slot.
    pub slot: Slot,
    /// Its index in the stripe.
    pub index: u32,
    /// How it ended.
    pub status: Status,
    /// Why, if it was rejected; else 0.
    pub reason: u16,
    /// Where its response is.
    pub response: FirstResponse,
}

impl Entry {
    /// Seen, and not decided.
    pub(crate) fn seen(key: EventKey, body: u64, time: StreamTime, slot: Slot, index: u32) -> Entry {
        assert!(slot.0 < 1 << SLOT_BITS, "slot {slot} is over {SLOT_BITS} bits");
        assert!(index < 1 << INDEX_BITS, "index {index} is over {INDEX_BITS} bits");
        let packed = slot.0 | u64::from(index) << SLOT_BITS;
        Entry { words: [key.0 as u64, (key.0 >> 64) as u64, body, time.0, packed, 0, 0] }
    }

    pub(crate) fn from_words(words: [u64; ENTRY_WORDS]) -> Entry {
        Entry { words }
    }

    pub(crate) fn words(self) -> [u64; ENTRY_WORDS] {
        self.words
    }

    /// As a checkpoint holds it.
    pub(crate) fn to_bytes(self) -> [u8; ENTRY_WORDS * 8] {
        let mut bytes = [0; ENTRY_WORDS * 8];
        for (to, word) in bytes.chunks_exact_mut(8).zip(self.words) {
            to.copy_from_slice(&word.to_le_bytes());
        }
        bytes
    }

    /// From a checkpoint. Any bytes are an entry; [`Entry::is_decided`] says whether it is a whole one.
    pub(crate) fn from_bytes(bytes: &[u8; ENTRY_WORDS * 8]) -> Entry {
        let mut words = [0; ENTRY_WORDS];
        for (word, from) in words.iter_mut().zip(bytes.chunks_exact(8)) {
            *word = u64::from_le_bytes(from.try_into().expect("eight bytes"));
        }
        Entry { words }
    }

    /// Whether it says how its event ended.
    pub(crate) fn is_decided(&self) -> bool {
        let status = Status::from_number((self.words[4] >> STATUS_SHIFT & STATUS_MASK) as u8);
        let length = self.words[4] >> LENGTH_SHIFT;
        status.is_some_and(|status| {
            status.is_recorded() && (length == LENGTH_IN_STREAM || length as usize <= inline_max(status))
        })
    }

    /// Whether it is of a slot up to this one.
    pub(crate) fn is_in_order(&self, slot: Slot) -> bool {
        self.words[4] & ((1 << SLOT_BITS) - 1) <= slot.0
    }

    pub(crate) fn key(&self) -> EventKey {
        EventKey(u128::from(self.words[0]) | u128::from(self.words[1]) << 64)
    }

    /// The same with the shard of its stripe. Only one that is not decided can take a deadline.
    #[inline(always)]
    pub(crate) fn marked(mut self, shard: ShardId, deadline: Option<StreamTime>) -> Entry {
        self.words[2] = self.words[2] >> MARK_BITS << MARK_BITS | u64::from(shard.0);
        self.words[4] |= MARKED;
        if let Some(StreamTime(deadline)) = deadline {
            self.words[2] |= HAS_DEADLINE | (deadline % (1 << LOW_BITS)) << SHARD_BITS;
            self.words[5] = deadline >> LOW_BITS;
        }
        self
    }

    /// The shard of its stripe, if it is marked.
    pub(crate) fn mark(&self) -> Option<ShardId> {
        (self.words[4] & MARKED != 0).then_some(ShardId((self.words[2] % (1 << SHARD_BITS)) as u16))
    }

    /// Whether its event, which is decided, is known to have had another deadline than this one (W14).
    pub(crate) fn had_another(&self, StreamTime(deadline): StreamTime) -> bool {
        let low: u64 = (self.words[2] >> SHARD_BITS ^ deadline) % (1 << LOW_BITS);
        let high: u128 = self.inline() ^ spread(deadline >> LOW_BITS, self.words[4] >> LENGTH_SHIFT);
        has_deadline(&self.words) && (low != 0 || high & self.deadline_mask() != 0)
    }

    fn inline(&self) -> u128 {
        u128::from(self.words[5]) | u128::from(self.words[6]) << 64
    }

    /// The bits of [`Entry::inline`] that are the deadline's.
    fn deadline_mask(&self) -> u128 {
        let is_rejected: bool = self.words[4] >> STATUS_SHIFT & STATUS_MASK == Status::Rejected as u64;
        let bits: u64 = if is_rejected { u16::MAX.into() } else { u64::MAX };
        if has_deadline(&self.words) { spread(bits, self.words[4] >> LENGTH_SHIFT) } else { 0 }
    }

    pub(crate) fn has_body(&self, hash: u64) -> bool {
        (self.words[2] ^ hash) >> self.mark().map_or(0, |_| MARK_BITS) == 0
    }

    pub(crate) fn words_mut(&mut self) -> &mut [u64; ENTRY_WORDS] {
        &mut self.words
    }

    pub(crate) fn time(&self) -> StreamTime {
        StreamTime(self.words[TIME_WORD])
    }

    /// Adds how the event ended, where its entry lies.
    #[inline(always)]
    pub(crate) fn decide(
        words: &mut [u64; ENTRY_WORDS],
        status: Status,
        reason: u16,
        response: &[u8],
        checked: bool,
    ) {
        assert!(status.is_recorded(), "{status} is not recorded");
        assert!(
            words[4] >> STATUS_SHIFT & STATUS_MASK == 0,
            "{} is decided twice",
            Entry::from_words(*words).key()
        );
        assert!((status == Status::Rejected) == (reason != 0), "{status} with reason {reason}");
        let (length, inline) = match response.try_into().map(u128::from_le_bytes) {
            Ok(whole) if reason == 0 && whole & spread(u64::MAX, WHOLE) == 0 => {
                (WHOLE, whole | spread(words[5], WHOLE))
            }
            _ => kept((status, reason), response, checked, has_deadline(words).then_some(words[5])),
        };
        words[4] |= (status as u64) << STATUS_SHIFT | length << LENGTH_SHIFT;
        [words[5], words[6]] = [inline as u64, (inline >> 64) as u64];
    }

    /// What a duplicate is answered with.
    pub(crate) fn first(&self) -> First {
        let packed = self.words[4];
        let status = Status::from_number((packed >> STATUS_SHIFT & STATUS_MASK) as u8);
        let status = status.unwrap_or_else(|| panic!("{} is seen and not decided", self.key()));
        let slot = Slot(packed & ((1 << SLOT_BITS) - 1));
        let index = (packed >> SLOT_BITS & ((1 << INDEX_BITS) - 1)) as u32;
        let mut bytes = (self.inline() & !self.deadline_mask()).to_le_bytes();
        let mut reason = 0;
        if status == Status::Rejected {
            reason = u16::from_le_bytes([bytes[REASON_OFFSET], bytes[REASON_OFFSET + 1]]);
            bytes[REASON_OFFSET..].fill(0);
        }
        let length = packed >> LENGTH_SHIFT;
        let response = if length == LENGTH_IN_STREAM {
            let [check, _] = words_of(bytes);
            FirstResponse::InStream { slot, index, check }
        } else {
            FirstResponse::Inline { bytes, length: length as u8 }
        };
        First { slot, index, status, reason, response }
    }
}

/// What an entry keeps of an outcome: the length that it notes, and its last two words.
#[inline(never)]
fn kept(
    (status, reason): (Status, u16),
    response: &[u8],
    checked: bool,
    deadline: Option<u64>,
) -> (u64, u128) {
    let mut inline = [0; RESPONSE_INLINE_BYTES_MAX];
    let length = if response.len() <= deadline.map_or(inline_max(status), |_| BESIDE_DEADLINE_MAX) {
        inline[..response.len()].copy_from_slice(response);
        response.len() as u64
    } else {
        if checked {
            inline[..CHECK_BYTES].copy_from_slice(&FirstResponse::check_of(response).to_le_bytes());
        }
        LENGTH_IN_STREAM
    };
    inline = (u128::from_le_bytes(inline) | spread(deadline.unwrap_or(0), length)).to_le_bytes();
    if status == Status::Rejected {
        inline[REASON_OFFSET..].copy_from_slice(&reason.to_le_bytes());
    }
    (length, u128::from_le_bytes(inline))
}

/// Response bytes that an entry holds.
fn inline_max(status: Status) -> usize {
    if status == Status::Rejected { REASON_OFFSET } else { RESPONSE_INLINE_BYTES_MAX }
}

fn words_of(bytes: [u8; 16]) -> [u64; 2] {
    let both = u128::from_le_bytes(bytes);
    [both as u64, (both >> 64) as u64]
}

fn has_deadline(words: &[u64; ENTRY_WORDS]) -> bool {
    words[4] & MARKED != 0 && words[2] & HAS_DEADLINE != 0
}

/// 32 bits of a deadline beside a response of this length. One of 16 bytes is mostly two numbers, whose tops are zero.
#[inline(always)]
fn spread(bits: u64, length: u64) -> u128 {
    u128::from(bits as u16) << if length == WHOLE { 48 } else { 96 } | u128::from((bits >> 16) as u16) << 112
}

/// Words of an entry.
pub(crate) const ENTRY_WORDS: usize = 7;

/// The word that is the time.
pub(crate) const TIME_WORD: usize = 3;

/// The word that the response begins in.
pub(crate) const RESPONSE_WORD: usize = 5;

const SLOT_BITS: u32 = 43;
const INDEX_BITS: u32 = 13;
const STATUS_SHIFT: u32 = SLOT_BITS + INDEX_BITS;
const STATUS_MASK: u64 = 3;
const MARKED: u64 = 4 << STATUS_SHIFT;
const SHARD_BITS: u32 = 6;
const MARK_BITS: u32 = SHARD_BITS + u16::BITS;
const LOW_BITS: u32 = 15;
const HAS_DEADLINE: u64 = 1 << (SHARD_BITS + LOW_BITS);
const WHOLE: u64 = RESPONSE_INLINE_BYTES_MAX as u64;
/// A transaction's summary has so many bytes.
const BESIDE_DEADLINE_MAX: usize = 12;
const LENGTH_SHIFT: u32 = STATUS_SHIFT + 3;
const LENGTH_IN_STREAM: u64 = 31;
const REASON_OFFSET: usize = RESPONSE_INLINE_BYTES_MAX - 2;
const CHECK_BYTES: usize = size_of::<u64>();

const _: () = assert!(LENGTH_SHIFT + 5 == 64, "the packed word is full");
const _: () = assert!(STRIPE_EVENTS_MAX <= 1 << INDEX_BITS, "an index fits its bits");
const _: () = assert!(
    size_of::<[u64; ENTRY_WORDS]>() + 2 * size_of::<u32>() + size_of::<super::checks::Check>() <= 66,
    "an entry, its two index slots and its check are at most 66 bytes"
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn w14_an_entry_keeps_its_deadline_beside_any_response() {
        let (deadline, numbers) = (0x18f3_9abc_def1_2345, [[9, 9, 9, 9, 9, 9, 0, 0]; 2].concat());
        for (status, reason, bits) in [(Status::Applied, 0, 47), (Status::Rejected, 0xabcd, 31)] {
            for response in (0..20).map(|length| [0xff].repeat(length)).chain([numbers.clone()]) {
                let mut entry = Entry::seen(EventKey(1), 2, StreamTime(3), Slot(4), 5)
                    .marked(ShardId(6), Some(StreamTime(deadline)));
                Entry::decide(entry.words_mut(), status, reason, &response, true);
                assert!(!entry.had_another(StreamTime(deadline)));
                assert!((0..bits).all(|bit| entry.had_another(StreamTime(deadline ^ 1 << bit))));
                assert_eq!((entry.first().reason, entry.mark()), (reason, Some(ShardId(6))));
                match entry.first().response {
                    FirstResponse::Inline { bytes, length } => assert_eq!(bytes[..length.into()], response),
                    FirstResponse::InStream { check, .. } => {
                        assert_eq!(check, FirstResponse::check_of(&response))
                    }
                }
            }
        }
    }
}
