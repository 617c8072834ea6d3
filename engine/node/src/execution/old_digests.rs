//! Digests of slots that were published long ago: a shard's memory holds the newest, the outcome stream all that it
//! keeps (C4). A peer that starts far behind sends its copies of such slots, or asks for ours; both wait here until the
//! chunk of the outcome stream that has them is read.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use assize_shards::Shard;
use assize_wire::peer::ShardMessage;
use assize_wire::{Hash, ReplicaId, Slot};

use crate::limits::OLD_DIGESTS_WANTED_MAX;
use crate::outbox::{Outbox, To};
use crate::standing::Standing;
use crate::storage::OutcomeStream;

/// What peers want to know of one shard's old slots.
///
/// Invariant: at most [`OLD_DIGESTS_WANTED_MAX`] questions, each once. What finds no place is asked again by whoever
/// waits for it.
#[derive(Debug, Default)]
pub(crate) struct OldDigests {
    /// The digests of the chunk that was read last, in slot order. A peer that catches up asks for slot after slot.
    chunk: Vec<(Slot, Hash)>,
    reading: bool,
    questions: BTreeMap<(Slot, ReplicaId), Question>,
}

/// A question about a slot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Question {
    /// The peer's own digest, to be compared with what was published.
    pub(crate) found: Option<Hash>,
    /// Whether the peer is told.
    pub(crate) tell: bool,
}

/// What is known of a slot's digest.
enum Known {
    Digest(Hash),
    /// The shard has no stripe there, or one that is not durable in the outcome stream yet.
    Nothing,
    /// It was given up, with everything below this slot.
    Gone(Slot),
    /// It is in the outcome stream.
    Stored,
}

impl OldDigests {
    /// A peer's question about a slot that this shard has published. [`OldDigests::answer`] answers it.
    pub(super) fn ask(&mut self, peer: ReplicaId, slot: Slot, question: Question) {
        let questions = &mut self.questions;
        if questions.len() >= OLD_DIGESTS_WANTED_MAX && !questions.contains_key(&(slot, peer)) {
            return;
        }
        let asked = questions.entry((slot, peer)).or_default();
        asked.found = question.found.or(asked.found);
        asked.tell |= question.tell;
    }

    /// The chunk that was wanted has come. If it is damaged, whoever waits asks again, and asks the others.
    pub(super) fn handle_chunk(&mut self, chunk: Vec<(Slot, Hash)>) {
        if chunk.is_empty() {
            self.questions.clear();
        }
        (self.chunk, self.reading) = (chunk, false);
    }

    /// Answers what is known, and begins to read what is not.
    pub(super) fn answer<T: Copy>(
        &mut self,
        own: &mut Shard,
        outcomes: &mut OutcomeStream<T>,
        at: &Standing,
        out: &mut Outbox,
    ) {
        let shard = own.id();
        let mut answers: BTreeMap<ReplicaId, Vec<(Slot, Hash)>> = BTreeMap::new();
        let mut gone: BTreeMap<ReplicaId, Slot> = BTreeMap::new();
        let mut unread = None;
        let questions = core::mem::take(&mut self.questions);
        for ((slot, peer), question) in questions {
            match self.known_digest(own, slot, outcomes) {
                Known::Digest(published) => {
                    if let Some(found) = question.found.filter(|found| *found != published) {
                        own.handle_outside(peer, slot, published, found);
                    }
                    if question.tell {
                        answers.entry(peer).or_default().push((slot, published));
                    }
                }
                Known::Nothing => {}
                Known::Gone(below) => {
                    gone.insert(peer, below);
                }
                Known::Stored => {
                    unread.get_or_insert(slot);
                    self.questions.insert((slot, peer), question);
                }
            }
        }
        for (peer, copies) in answers {
            out.say_shard(To::One(peer), shard, ShardMessage::Copies(copies));
        }
        for (peer, below) in gone {
            out.say_shard(To::One(peer), shard, ShardMessage::CopiesGone { below });
        }
        if let Some(slot) = unread.filter(|_| !self.reading && !at.stopping) {
            self.reading = outcomes.want_digests(shard, slot);
        }
    }

    fn known_digest<T: Copy>(&self, own: &Shard, slot: Slot, outcomes: &OutcomeStream<T>) -> Known {
        let shard = own.id();
        let clerk = own.clerk();
        if let Some(digest) = clerk.published_digest(slot) {
            return Known::Digest(digest);
        }
        let chunk = &self.chunk;
        match chunk.binary_search_by_key(&slot, |(slot, _)| *slot) {
            Ok(at) => return Known::Digest(chunk[at].1),
            Err(at) if at > 0 && at < chunk.len() => return Known::Nothing,
            Err(_) => {}
        }
        if outcomes.stores(shard, slot) {
            return Known::Stored;
        }
        // What is on its way to the disk is kept, too. A replica that was alone has it nowhere else.
        let unwritten_from = outcomes.written(shard, clerk.published()).next();
        let kept = [clerk.settled_from(), outcomes.kept_from(shard)].into_iter().flatten();
        let kept = kept.fold(unwritten_from, Slot::min);
        if slot < kept { Known::Gone(kept) } else { Known::Nothing }
    }
}
