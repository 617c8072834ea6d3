//! Reads obey the same edge as answers (C8): a state is told once its slot is published by the whole replica. A
//! linearizable read, with peers, is told once it is known as well that this replica still led after the state was
//! read: by its lease, or because a majority has confirmed it since (P11). A local one any replica answers, leading
//! or not.

use alloc::collections::BTreeMap;

use assize_shards::ReadAnswer;
use assize_wire::canary::{self, Canary};
use assize_wire::{Ballot, Slot};

use crate::messages::{Asker, ToControl};
use crate::outbox::Outbox;
use crate::standing::Standing;

/// The parts of reads whose homes are on one core, each by the token that its shard was given.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    /// Those that the shard has not answered.
    asked: BTreeMap<u64, Asked>,
    /// Those whose slot is not published yet, or that wait for a majority.
    held: BTreeMap<u64, Held>,
    next_token: u64,
    /// The whole replica has published through this slot, as far as this core was told.
    published: Slot,
}

#[derive(Debug)]
struct Asked {
    asker: Asker,
    /// Under which this replica led when it was asked: under another one, somebody else may have led in between. None
    /// of a local read, to which it is all the same.
    ballot: Option<Ballot>,
}

#[derive(Debug)]
struct Held {
    asker: Asker,
    local: bool,
    answer: ReadAnswer,
}

impl Reads {
    /// None, of a replica that has published through this slot.
    pub(crate) fn after(published: Slot) -> Reads {
        Reads { published, ..Reads::default() }
    }

    /// Somebody reads under this ballot, if it is as of a leader. Returns the token that the shard is given.
    pub(crate) fn begin(&mut self, asker: Asker, ballot: Option<Ballot>) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        self.asked.insert(token, Asked { asker, ballot });
        token
    }

    /// A shard's answer: told at once if its slot is published, else held.
    pub(crate) fn answer(&mut self, answer: ReadAnswer, at: &Standing, out: &mut Outbox) {
        let Some(Asked { asker, ballot }) = self.asked.remove(&answer.token) else {
            panic!("an answer to read {}, which was not asked", answer.token);
        };
        if ballot.is_some_and(|ballot| ballot != at.ballot || ballot == Ballot::NONE) {
            return asker.refuse(&at.not_leader(), out);
        }
        let local = ballot.is_none();
        let alone =
            at.members.is_alone() || (canary::armed(Canary::AloneForEver) && at.greeting.replicas == 1);
        let unasked = local || alone || canary::armed(Canary::ReadUnconfirmed);
        let published = answer.slot <= self.published && unasked;
        if published || canary::armed(Canary::ReadBeforePublished) {
            asker.tell(answer, out);
        } else {
            let watch = answer.token;
            out.send_control(at, ToControl::WatchRead { slot: answer.slot, core: at.id, watch, ballot });
            self.held.insert(watch, Held { asker, local, answer });
        }
    }

    /// Who waits for the part with this token, unless its shard has answered it.
    pub(crate) fn asker_of(&self, token: u64) -> Option<Asker> {
        self.asked.get(&token).map(|asked| asked.asker)
    }

    /// The shard has dropped this part, and will not answer it.
    pub(crate) fn take_dropped(&mut self, token: u64) -> Asker {
        self.asked.remove(&token).expect("a shard drops only what it was asked").asker
    }

    /// Who waits for each part.
    pub(crate) fn askers(&self) -> impl Iterator<Item = Asker> {
        self.asked.values().map(|asked| asked.asker).chain(self.held.values().map(|held| held.asker))
    }

    /// The whole replica has published through `slot`.
    pub(crate) fn handle_published_through(&mut self, slot: Slot) {
        self.published = self.published.max(slot);
    }

    /// A held answer may be told.
    pub(crate) fn release(&mut self, watch: u64, out: &mut Outbox) {
        // Those of a leadership that ended were refused.
        if let Some(Held { asker, answer, .. }) = self.held.remove(&watch) {
            asker.tell(answer, out);
        }
    }

    /// Whoever waits for a held linearizable read is sent to the replica that leads now.
    pub(crate) fn refuse_leading(&mut self, at: &Standing, out: &mut Outbox) {
        for (_, held) in self.held.extract_if(.., |_, held| !held.local) {
            held.asker.refuse(&at.not_leader(), out);
        }
    }

    /// Nobody who waits for a read is told anything.
    pub(crate) fn forget(&mut self) {
        self.asked.clear();
        self.held.clear();
    }
}
