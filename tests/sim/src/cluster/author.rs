//! An author who publishes one edition after the other, and takes some back (Z8, Z12).
//!
//! What a replica reports must be in the log. Each publish ends unless its replica does, and one succeeds once all is
//! calm.

use std::collections::BTreeMap;

use assize_module::{Candidate, Published, Refusal, Stage, Sweeping, Wish};
use assize_wal::memory::Random;
use assize_wire::EngineVersion;

use super::world::ClusterWorld;
use crate::checkers::hold;
use crate::model::Model;
use crate::modules::edition::Edition;
use crate::modules::model::ModelModules;
use crate::replica::Replica;
use crate::seeds::trace;

pub(super) struct Author {
    random: Random,
    one_in: u64,
    /// The author repeats this one until a replica reports it.
    pub(super) next: Edition,
    built: Option<(Edition, Candidate)>,
    /// By replica.
    open: BTreeMap<usize, Asked>,
    /// The highest version that any replica has reported.
    reported: u16,
    /// Publishes that a crash or a change of the leader has ended.
    pub(super) interrupted: u64,
    /// Those that a leader has carried out.
    answered: u64,
    /// Those for which the log had no room.
    unstored: u64,
    /// A new cluster begins with version 9 if a rejoined replica leads it first, since that disk names no other.
    began_older: bool,
}

struct Asked {
    wanted: Wanted,
    /// This version was reported before, so no older one is in force, whatever a deposed leader believes.
    after: u16,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Wanted {
    Edition(Edition),
    BackFrom(u16),
}

impl Author {
    /// One who acts once in so many steps.
    pub(super) fn new(one_in: u64, sweeps: bool, seed: u64) -> Author {
        Author {
            random: Random(seed ^ 0x00a0_7402),
            one_in,
            next: Edition { seed, number: 0, sweeps },
            built: None,
            open: BTreeMap::new(),
            reported: 0,
            interrupted: 0,
            answered: 0,
            unstored: 0,
            began_older: false,
        }
    }

    fn ask(&mut self, replica: &mut Replica, wanted: Wanted) {
        let at = usize::from(replica.shape.replica.0);
        if !replica.is_up() || self.open.contains_key(&at) {
            return;
        }
        trace!("replica {at} is to publish {wanted:?}");
        let wish = match wanted {
            Wanted::Edition(next) => {
                self.built.take_if(|(built, _)| *built != next);
                Wish::Module(self.built.get_or_insert_with(|| (next, next.candidate())).1.clone().into())
            }
            Wanted::BackFrom(version) => Wish::Back(version),
        };
        replica.modules.begin_publish(wish, &mut self.random);
        self.open.insert(at, Asked { wanted, after: self.reported });
    }

    /// Hears how publishes have ended.
    pub(super) fn take(&mut self, replicas: &mut [Replica], model: &Model) {
        self.began_older |= model.engine == EngineVersion::V9.0;
        for (at, replica) in replicas.iter_mut().enumerate().filter(|(_, it)| !it.modules.is_publishing()) {
            let Some(Asked { wanted, after }) = self.open.remove(&at) else { continue };
            let ended = replica.modules.poll_end().unwrap_or(Err(Refusal::NotLeading));
            trace!("replica {at}, {wanted:?}: {ended:?}");
            self.answered += u64::from(ended.is_ok());
            match (ended, wanted) {
                // A deposed leader may say that of an older version. The author only repeats the publish then.
                (Ok(Published { stage: Stage::AwaitsSweep, slot: None, .. }), Wanted::Edition(it))
                    if it.sweeps => {}
                (Ok(published), _) => {
                    hold!(
                        "modules",
                        published.version >= after,
                        "{published:?} is reported after version {after}"
                    );
                    self.check(wanted, published, &model.modules);
                }
                (Err(Refusal::NotLeading), _) => {
                    // A calm follower refuses at once, which interrupts nothing.
                    self.interrupted += u64::from(!replica.is_up() || replica.modules.has_stored());
                }
                (Err(Refusal::NotStored | Refusal::Unconfirmed), _) => self.unstored += 1,
                (Err(Refusal::Overtaken), _) | (Err(Refusal::Impossible(_)), Wanted::BackFrom(_)) => {}
                (Err(Refusal::Impossible(why)), _)
                    if self.began_older && why.contains("assizectl upgrade") =>
                {
                    if replica.is_up() {
                        replica.order_version(EngineVersion::NEWEST);
                    }
                }
                (Err(Refusal::Impossible(why)), _) if why.contains("is stuck") => {}
                // A later edition has more reach.
                (Err(Refusal::Breaches(_)), Wanted::Edition(edition)) if edition != self.next => {}
                (Err(refusal), _) => panic!("[modules] {wanted:?} is refused: {refusal}"),
            }
        }
    }

    fn check(&mut self, wanted: Wanted, published: Published, model: &ModelModules) {
        self.reported = self.reported.max(published.version);
        let logged = model.versions.get(&published.version);
        let is_true = logged.is_some_and(|logged| {
            let is_wanted = match wanted {
                Wanted::Edition(_) if published.stage == Stage::AwaitsSweep => logged.fills,
                Wanted::Edition(edition) => logged.edition == edition,
                Wanted::BackFrom(version) => logged.undoes == Some(version),
            };
            is_wanted
                && logged.is_followed
                && (published.stage == Stage::AwaitsSweep) == logged.fills
                && published.slot.is_none_or(|slot| slot == logged.slot)
        });
        hold!("modules", is_true, "{wanted:?} was told {published:?}, and the log has {logged:?}");
        if matches!(wanted, Wanted::Edition(edition) if edition == self.next)
            && published.stage == Stage::InForce
        {
            self.next.number += 1;
        }
    }
}

impl ClusterWorld {
    /// Perhaps the author asks a replica, the leader as a rule. A deposed one may still be publishing then.
    pub(super) fn perhaps_publish(&mut self) {
        let Some(author) = &mut self.author else { return };
        let model = &self.checkers.model.modules;
        self.clients.edition = model.edition().or(Some(author.next));
        if author.random.below(author.one_in) > 0 {
            return;
        }
        let any = author.random.below(self.cluster.replicas.len() as u64) as usize;
        let at = self.cluster.leader().filter(|_| author.random.below(8) > 0).unwrap_or(any);
        // An author who sweeps asks much more often, since most publishes must wait.
        let back =
            model.version().filter(|_| author.random.below(if author.next.sweeps { 16 } else { 5 }) < 2);
        let mut edition = author.next;
        if edition.sweeps && edition.number > 0 && author.random.below(8) == 0 {
            edition.number -= 1;
        }
        author.ask(&mut self.cluster.replicas[at], back.map_or(Wanted::Edition(edition), Wanted::BackFrom));
    }

    /// Whether clients should wait. A publish or a call takes several slots, and each waits behind their events.
    pub(super) fn crowds_author(&self) -> bool {
        (self.author.is_some() || self.caller.is_some()) && self.clients.events_under_way() > EVENTS_UNDER_WAY
    }

    /// Perhaps a leader goes down, hands over or stands still while it switches or sweeps.
    pub(super) fn perhaps_interrupt_author(&mut self) {
        if self.author.is_none() || !self.faults.comes(INTERRUPT_ONE_IN) {
            return;
        }
        let is_busy = |replica: &Replica| {
            replica.is_up() && (replica.modules.is_switching() || replica.modules.sweeper.is_submitting())
        };
        let Some(at) = self.cluster.replicas.iter().position(is_busy) else { return };
        match self.faults.random.below(3) {
            0 => self.bounce(at),
            1 if !self.cluster.replicas[at].shape.is_alone() => self.cluster.replicas[at].hand_over(None),
            _ => self.cluster.freeze(at, 3 * self.cluster.replicas[at].shape.election.timeout_ns),
        }
    }

    /// While nothing goes wrong all publishes end, and one more comes into force.
    pub(super) fn publish_one_more(&mut self) {
        let Some(Author { next: last, unstored, .. }) = self.author else { return };
        self.wait("a module is published", |world| {
            // The publisher would only say that a sweep must end first.
            let must_wait = last.sweeps && world.sweeping() == Some(Sweeping::UnderWay);
            if last.sweeps {
                world.help_sweeps();
            }
            let author = world.author.as_mut().expect("it was there");
            // An operator's capacities may be too small for a module.
            let is_over = author.next != last || world.operator.is_some() && author.unstored > unstored;
            if let Some(leader) = world.cluster.leader().filter(|_| !is_over && !must_wait) {
                author.ask(&mut world.cluster.replicas[leader], Wanted::Edition(last));
            }
            is_over && author.open.is_empty()
        });
    }

    /// The author asks the leader, and again until one has answered.
    pub(super) fn publish(&mut self, wanted: Wanted) {
        let before = self.author.as_ref().map(|author| author.answered);
        self.wait("a publish is answered", |world| {
            let author = world.author.as_mut().expect("it publishes");
            let is_over = Some(author.answered) > before;
            if let Some(leader) = world.cluster.leader().filter(|_| !is_over) {
                author.ask(&mut world.cluster.replicas[leader], wanted);
            }
            is_over
        });
    }
}

const EVENTS_UNDER_WAY: usize = 12;
const INTERRUPT_ONE_IN: u64 = 2000;
