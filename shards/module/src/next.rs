//! Which version must follow the one in force, on the way to a module. It asks no replica.
//!
//! A module may take three versions: the old code fills its indexes, it comes into force and empties the dropped ones,
//! and it goes on without those.

use std::collections::BTreeSet;
use std::sync::Arc;

use assize_domain::LogicVersion;
use assize_domain::modules::IndexName;
use assize_typed::modules::Description;
use assize_wire::Hash;

use crate::candidate::Candidate;
use crate::catalog::{Blob, Record};
use crate::changes::{self, at_rest};
use crate::refusal::Refusal;
use crate::runtime::Loaded;

/// How far a sweep is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sweeping {
    /// It has ended.
    Done,
    /// It goes on.
    UnderWay,
    /// It waits at an entity whose event is not applied.
    Stuck,
}

/// Whether the version in force is what the author wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The wanted code is in force.
    InForce,
    /// A sweep must end first, perhaps the one for its new index. The author repeats the publish.
    AwaitsSweep,
}

/// The version of a domain that is in force.
pub(crate) struct Current {
    pub(crate) logic: LogicVersion,
    pub(crate) description: Description,
    /// None if it is compiled in.
    pub(crate) record: Option<Record>,
    pub(crate) sweeping: Sweeping,
}

pub(crate) enum Step {
    Stay(Stage),
    /// The entities must be tried under this description first.
    Search(Box<Description>),
    Publish(Box<Next>),
}

/// The version that is to follow.
pub(crate) struct Next {
    pub(crate) code: NextCode,
    /// See [`Record::next_code`]. At most one of the two is new.
    pub(crate) next_code: Option<NextCode>,
    pub(crate) description: Description,
    pub(crate) previous: u16,
    pub(crate) stage: Stage,
}

pub(crate) enum NextCode {
    New(Arc<Loaded>),
    Stored(Blob),
}

impl Next {
    /// One that has the wanted rules.
    pub(crate) fn with(new: &Candidate, description: Description, previous: u16) -> Next {
        Next {
            code: NextCode::New(Arc::clone(&new.code)),
            next_code: None,
            description,
            previous,
            stage: Stage::InForce,
        }
    }

    /// One that keeps the rules of this record.
    fn keeping(record: Record, description: Description, next_code: Option<NextCode>, stage: Stage) -> Step {
        let code = NextCode::Stored(record.code);
        Step::Publish(Box::new(Next { code, next_code, description, previous: record.previous, stage }))
    }
}

impl Current {
    /// Its description as the next version inherits it.
    pub(crate) fn inherited(&self) -> Description {
        let mut description = self.description.clone();
        if self.sweeping == Sweeping::Done {
            return at_rest(description);
        }
        changes::forget_sweeps(&mut description);
        description
    }

    /// `moved` is what a [`Step::Search`] has found.
    pub(crate) fn towards(
        &self,
        new: &Candidate,
        moved: Option<&BTreeSet<IndexName>>,
    ) -> Result<Step, Refusal> {
        if let Some(step) = self.beside_stuck_index(new) {
            return Ok(step);
        }
        let whole = at_rest(self.description.clone());
        new.check(&whole)?;
        let old = self.inherited();
        let keeps_entries = changes::migrates_within_index(&old);
        if let Some(index) = moved.and_then(BTreeSet::first).filter(|_| keeps_entries) {
            return Err(Refusal::Impossible(format!(
                "this function changes a field of the index `{}`, which the migration has kept so far: keep those \
                 values, and change them with the next layout",
                index.name
            )));
        }
        let moves = |kind: u8, name: &str| {
            let filling = old.kind(kind).and_then(|kind| kind.filling.as_ref()).filter(|it| it.migrates);
            moved.into_iter().flatten().any(|it| (it.kind, it.name) == (kind, name))
                || filling.is_some_and(|it| it.indexes.iter().any(|index| index.name == name))
        };
        let description = match changes::following(&old, &new.description, &moves) {
            // One of its two new sweeps may be the one that is under way.
            Err(_) if self.sweeping == Sweeping::UnderWay => return Ok(Step::Stay(Stage::AwaitsSweep)),
            description => description.map_err(Refusal::Impossible)?,
        };
        let hash = Hash::of(&new.code.bytes);
        match self.record {
            Some(record) if changes::fills_for_next(&old) => {
                let has_migrations = record.next_code.is_none_or(|code| code.hash == hash);
                return Ok(self.after_filling(record, new, has_migrations, description));
            }
            Some(record) if record.code.hash == hash && at_rest(description.clone()) == whole => {
                return Ok(match self.sweeping {
                    _ if !changes::empties(&self.description) => Step::Stay(Stage::InForce),
                    Sweeping::Done => Next::keeping(record, description, None, Stage::InForce),
                    _ => Step::Stay(Stage::AwaitsSweep),
                });
            }
            _ => {}
        }
        let filling = changes::filling(&old, &description);
        if !self.may_be_replaced(&old, &description, filling.is_some())? {
            return Ok(Step::Stay(Stage::AwaitsSweep));
        }
        if moved.is_none()
            && (filling.is_some() || keeps_entries || changes::raises_layout(&old, &description))
        {
            return Ok(Step::Search(changes::unfilled(&old, description).into()));
        }
        match (filling, self.record) {
            (None, _) => Ok(self.followed_by(new, description)),
            (Some(filling), Some(record)) => {
                let next_code = changes::migrates(&description).then(|| NextCode::New(Arc::clone(&new.code)));
                Ok(Next::keeping(record, filling, next_code, Stage::AwaitsSweep))
            }
            (Some(_), None) => Err(Refusal::Impossible(
                "the rules in force are compiled in: publish them without the new index first, and then with it".into(),
            )),
        }
    }

    fn followed_by(&self, new: &Candidate, description: Description) -> Step {
        Step::Publish(Next::with(new, description, self.record.map_or(0, |_| self.logic.version)).into())
    }

    /// This version fills the indexes of later rules. If other ones are wanted now, it empties them again.
    fn after_filling(
        &self,
        record: Record,
        new: &Candidate,
        has_migrations: bool,
        description: Description,
    ) -> Step {
        let is_wanted =
            has_migrations && changes::is_filled_for(&at_rest(self.description.clone()), &description);
        match self.sweeping {
            _ if !is_wanted => {
                let next_code = record.next_code.map(NextCode::Stored);
                Next::keeping(record, changes::abandoning(self.inherited()), next_code, Stage::AwaitsSweep)
            }
            Sweeping::Done => self.followed_by(new, description),
            _ => Step::Stay(Stage::AwaitsSweep),
        }
    }

    /// Whether `next` need not wait for the sweeps of this version. One that is stuck may need just that module.
    fn may_be_replaced(&self, old: &Description, next: &Description, fills: bool) -> Result<bool, Refusal> {
        let obstacle = || {
            let has_index =
                fills.then(|| "a sweep is stuck: mend it first, and then publish the new index".into());
            changes::abandons_sweep(&self.description, next)
                .or_else(|| changes::obstacle(old, next))
                .or(has_index)
        };
        match self.sweeping {
            Sweeping::Done => Ok(true),
            _ if changes::fills(old) || changes::awaits_walk(old) => Ok(false),
            Sweeping::Stuck => obstacle().map_or(Ok(true), |why| Err(Refusal::Impossible(why))),
            // No `--back` is left during a migration, so a mend of the rules must not wait for that.
            Sweeping::UnderWay => Ok(self.description.kinds.iter().all(|kind| kind.sweeping.is_none())
                && (changes::migrates(old) || changes::empties(old))
                && !changes::raises_layout(old, next)
                && obstacle().is_none()),
        }
    }

    /// While an index waits at an entity, a module without that index may come into force, and the index goes on
    /// filling. Else no author could add the event that moves or removes the entity (A34).
    fn beside_stuck_index(&self, new: &Candidate) -> Option<Step> {
        let is_stuck = self.sweeping == Sweeping::Stuck;
        let description = is_stuck.then(|| changes::still_filling(&self.description, &new.description))??;
        Some(Step::Publish(Next::with(new, description, self.logic.version).into()))
    }
}
