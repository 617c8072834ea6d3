//! The steps of a publish, at the leader: compare, store, seal, switch, confirm, and remove old versions.
//!
//! Nothing counts before the switch, so a publish may end at any step. A new leader does not resume one: its author
//! repeats it. That changes nothing if the module is in force already.

use std::collections::BTreeSet;
use std::sync::Arc;

use assize_domain::modules::{CATALOG, IndexName, Reply, Request};
use assize_domain::{
    Domain, DomainId, DomainRegistry, EVENT_ENTITIES_MAX, EntityId, LogicVersion, LogicVersions,
};
use assize_typed::modules::Description;
use assize_wire::limits::DOMAINS_MAX;
use assize_wire::{EngineVersion, Hash, Slot};

use crate::candidate::{Candidate, types_of};
use crate::catalog::{self, Blob, EVENT_HEAD_BYTES, PIECE_BYTES, Record, Sort, creating, id, removing};
use crate::changes;
use crate::next::{Current, Next, NextCode, Stage, Step, Sweeping};
use crate::refusal::Refusal;
use crate::replica::{Replica, read, read_blob, read_sealed};
use crate::runtime::{Loaded, Runtime};

/// What a publisher needs of its replica, beside replies.
pub trait Leader: Replica {
    /// Its newest registry.
    fn domains(&self) -> Arc<DomainRegistry>;

    /// What the cluster allows an event.
    fn limits(&self) -> EventLimits;

    /// How far the sweep of a version is that has one.
    fn sweeping(&mut self, logic: LogicVersion) -> Sweeping;

    /// Whether all entities fit the new indexes and the migrations of this version.
    fn fit(&mut self, filling: &dyn Domain) -> impl Future<Output = Fit>;

    /// Gives the replicas some time to load a version that was just sealed. Clients would else wait for that.
    fn let_load(&mut self);

    /// How full shard 0 is, if that is known.
    fn room(&mut self) -> Option<Room> {
        None
    }
}

/// The entities of the shard that has the catalog.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    /// Those that exist.
    pub entities: u64,
    /// As many as may.
    pub capacity: u64,
}

impl Room {
    /// The log judges room some slots in advance, so it would take all pieces of a module that does not fit (Z28).
    fn check(self, needed: u64) -> Result<(), Refusal> {
        let Room { entities, capacity } = self;
        let free = capacity.saturating_sub(entities);
        if needed <= free {
            return Ok(());
        }
        Err(Refusal::Impossible(format!(
            "the module needs {needed} entities of shard 0, which has room for {free} of its {capacity}: raise that \
             with `assizectl members set --entity-capacity`"
        )))
    }
}

/// The agreed limits of one event.
#[derive(Clone, Copy, Debug)]
pub struct EventLimits {
    /// Of its payload.
    pub bytes: usize,
    /// Of its entities.
    pub entities: usize,
}

/// See [`Leader::fit`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fit {
    /// All do.
    All {
        /// The indexes in which a migration would move one.
        moved: BTreeSet<IndexName>,
    },
    /// This names one that does not.
    Misfit(String),
    /// This names one whose migration fails.
    Fails(String),
    /// The search goes on when the author repeats the publish.
    Unknown,
}

/// What an author wants.
pub enum Wish {
    /// This module.
    Module(Box<Candidate>),
    /// The code that came before this version, which must be in force. So a retry cannot go back twice.
    Back(u16),
    /// The same, unless that version has gone back itself. Its author may only have repeated a command (Z30).
    BackOnce(u16),
}

/// What a publish has come to.
#[derive(Clone, Copy, Debug)]
pub struct Published {
    /// The version that is in force now.
    pub version: u16,
    /// The slot that has switched to it, unless it was in force before.
    pub slot: Option<Slot>,
    /// The hash of its code, if it is a module.
    pub hash: Option<Hash>,
    /// Whether that is what the author wants.
    pub stage: Stage,
}

/// Takes one step towards a wish for the domain of this name. A replica runs one publish at a time.
///
/// # Errors
/// [`Refusal`]
pub async fn publish(leader: &mut impl Leader, name: &str, wish: &Wish) -> Result<Published, Refusal> {
    let Some(Reply::InForce(in_force)) = leader.ask(Request::InForce).await else {
        return Err(Refusal::NotLeading);
    };
    let domains = leader.domains();
    let together = check_cluster(&domains, &in_force, leader.limits()).map_err(Refusal::Impossible)?;
    let current = find_current(leader, &domains, &in_force, name).await?;
    let next = match (wish, &current) {
        (Wish::Module(new), None) => first(new, &domains, &in_force)?,
        (Wish::Module(new), Some(current)) => {
            match step_towards(leader, current, new, in_force.engine()).await? {
                Step::Publish(next) => *next,
                step => {
                    let stage = if matches!(step, Step::Stay(Stage::InForce)) {
                        Stage::InForce
                    } else {
                        Stage::AwaitsSweep
                    };
                    if stage == Stage::InForce {
                        Writer { leader, together }.confirm(current.logic).await?;
                    }
                    let hash = current.record.map(|record| record.code.hash);
                    return Ok(Published { version: current.logic.version, slot: None, hash, stage });
                }
            }
        }
        (Wish::Back(from) | Wish::BackOnce(from), Some(current)) if *from == current.logic.version => {
            if matches!(wish, Wish::BackOnce(_)) {
                refuse_second_back(leader, current.logic).await?;
            }
            back(leader, current).await?
        }
        (Wish::Back(_) | Wish::BackOnce(_), Some(_)) => return Err(Refusal::Overtaken),
        (Wish::Back(_) | Wish::BackOnce(_), None) => {
            return Err(Refusal::Impossible(format!("the cluster has no domain `{name}`")));
        }
    };
    if let Wish::Module(new) = wish {
        check_engine(in_force.engine(), new, &next.description)?;
    }
    types_of(&next.description).map_err(Refusal::Impossible)?;
    let mut writer = Writer { leader, together };
    if in_force.get(CATALOG.domain).is_none() {
        writer.switch(CATALOG, None).await?;
    }
    let domain = DomainId(next.description.id);
    let logic = writer.free_version(domain, domains.newest().get(domain).unwrap_or(0)).await?;
    let seal = if matches!(wish, Wish::Module(_)) { SEALED } else { SEALED_GOING_BACK };
    let record =
        writer.store(logic, &next, current.as_ref().and_then(|current| current.record), seal).await?;
    writer.leader.let_load();
    let slot = writer.switch(logic, in_force.get(domain)).await?;
    writer.confirm(logic).await?;
    // What this leaves behind, the next publish removes.
    let _ = writer.remove_old(logic, record).await;
    Ok(Published {
        version: logic.version,
        slot: Some(slot),
        hash: Some(record.code.hash),
        stage: next.stage,
    })
}

/// Returns how many pieces one event takes.
fn check_cluster(
    domains: &DomainRegistry,
    in_force: &LogicVersions,
    limits: EventLimits,
) -> Result<usize, String> {
    if !domains.is_catalog(CATALOG.domain)
        || domains.named(catalog::NAME).is_some_and(|id| id != CATALOG.domain)
    {
        return Err(
            "a domain of this program has the number 255 or the name `modules`, which modules need".into()
        );
    }
    if in_force.iter().filter(|logic| *logic != CATALOG).count() == DOMAINS_MAX {
        return Err(TOO_MANY.into());
    }
    match (limits.bytes.saturating_sub(EVENT_HEAD_BYTES) / PIECE_BYTES)
        .min(limits.entities)
        .min(EVENT_ENTITIES_MAX)
    {
        0 => Err(format!(
            "modules need a cluster that takes events of {} bytes",
            EVENT_HEAD_BYTES + PIECE_BYTES
        )),
        together => Ok(together),
    }
}

/// Refuses what some replicas of the cluster may not read yet.
fn check_engine(engine: EngineVersion, new: &Candidate, description: &Description) -> Result<(), Refusal> {
    let lacking = [
        // No name in a description stands before a colon.
        (!engine.has_verbatim() && description.to_json().contains("\"verbatim\":"), "the type `Verbatim`"),
        (
            !engine.tells_callers() && new.knows_callers(),
            "a module that has calls or internal events, or can ask for its caller,",
        ),
        (!engine.carries_sweeps() && description.kinds.iter().any(|kind| kind.sweeping.is_some()), "a sweep"),
        (
            !engine.changes_types() && changes::needs_changes_of_types(description),
            "a module that renames, retires or migrates anything, drops an index or changes a response",
        ),
    ];
    lacking.iter().find(|(lacks, _)| *lacks).map_or(Ok(()), |(_, what)| {
        let why =
            format!("{what} needs engine version 10: finish the cluster's upgrade with `assizectl upgrade`");
        Err(Refusal::Impossible(why))
    })
}

async fn find_current(
    leader: &mut impl Leader,
    domains: &DomainRegistry,
    in_force: &LogicVersions,
    name: &str,
) -> Result<Option<Current>, Refusal> {
    let taken =
        || Refusal::Impossible(format!("no module can take the place of `{name}`: choose another `NAME`"));
    if name == catalog::NAME {
        return Err(taken());
    }
    let Some(logic) = in_force.iter().find(|logic| Some(logic.domain) == domains.named(name)) else {
        return Ok(None);
    };
    let domain = domains.get(logic).ok_or(Refusal::Overtaken)?;
    let json = domain.description().ok_or_else(taken)?;
    let sweeps = domain.reach().is_some_and(|reach| reach.fills());
    Ok(Some(Current {
        logic,
        description: Description::from_json(json.as_bytes()).map_err(Refusal::Impossible)?,
        record: if domain.module().is_some() { read_sealed(leader, logic).await? } else { None },
        sweeping: if sweeps { leader.sweeping(logic) } else { Sweeping::Done },
    }))
}

fn first(new: &Candidate, domains: &DomainRegistry, in_force: &LogicVersions) -> Result<Next, Refusal> {
    let Description { name, id, .. } = &new.description;
    let holder = domains.newest_of(DomainId(*id)).map(|other| other.name()).filter(|other| other != name);
    if let Some(other) = holder.or((DomainId(*id) == CATALOG.domain).then_some(catalog::NAME)) {
        let why = format!("the domain `{other}` has the number {id} already: set another `const ID: u16`");
        return Err(Refusal::Impossible(why));
    }
    if in_force.iter().filter(|logic| *logic != CATALOG).count() + 1 == DOMAINS_MAX {
        return Err(Refusal::Impossible(TOO_MANY.into()));
    }
    new.check(&changes::blank(&new.description))?;
    Ok(Next::with(new, new.first(), 0))
}

/// Tries new indexes and migrations on all entities first, where they could fail (A34, Z46). It returns
/// [`Step::Search`] if that goes on when the author repeats the publish.
async fn step_towards(
    leader: &mut impl Leader,
    current: &Current,
    new: &Candidate,
    engine: EngineVersion,
) -> Result<Step, Refusal> {
    let step = current.towards(new, None)?;
    let Step::Search(description) = &step else { return Ok(step) };
    check_engine(engine, new, description)?;
    let types = types_of(description).map_err(Refusal::Impossible)?;
    let domain = types.domain(u16::MAX, Some(new.code.clone()));
    let fit = match domain.reach().is_some_and(|reach| reach.may_misfit() || reach.migrates()) {
        true => leader.fit(&domain).await,
        false => Fit::All { moved: BTreeSet::new() },
    };
    match fit {
        Fit::All { moved } => current.towards(new, Some(&moved)),
        Fit::Unknown => Ok(step),
        Fit::Misfit(why) => Err(Refusal::Impossible(format!("{why}. {MISFIT_ADVICE}"))),
        Fit::Fails(why) => Err(Refusal::Impossible(format!("{why}. {FAILURE_ADVICE}"))),
    }
}

async fn refuse_second_back(leader: &mut impl Leader, logic: LogicVersion) -> Result<(), Refusal> {
    if read(leader, &[id(Sort::Seal, logic)]).await? != [Some(vec![SEALED_GOING_BACK])] {
        return Ok(());
    }
    let version = logic.version;
    Err(Refusal::Impossible(format!(
        "version {version} has gone back already, so nothing was changed. To go one step further back, add \
         --from {version}"
    )))
}

/// It waits for no sweep, since the rules in force may do harm.
async fn back(leader: &mut impl Leader, current: &Current) -> Result<Next, Refusal> {
    let none = || {
        Refusal::Impossible(
            "the cluster keeps no earlier module of this domain: publish the earlier source".into(),
        )
    };
    let in_force = current.record.ok_or_else(none)?;
    let version = in_force.previous;
    let record = read_sealed(leader, LogicVersion { version, ..current.logic }).await?.ok_or_else(none)?;
    let code = read_blob(leader, &record.code).await?.ok_or_else(none)?;
    let earlier =
        Loaded::of(code, Runtime::Interpreter).and_then(Candidate::of_code).map_err(Refusal::Impossible)?;
    let description = changes::going_back(current.inherited(), &earlier.description).map_err(|why| {
        Refusal::Impossible(format!("{why}: revert the rule in the source, keep the types, and publish that"))
    })?;
    Ok(Next {
        code: NextCode::Stored(record.code),
        next_code: in_force.next_code.map(NextCode::Stored),
        description,
        previous: record.previous,
        stage: Stage::InForce,
    })
}

/// Changes the catalog. It reads back what it has sent, because only the states say what the log has taken.
struct Writer<'a, L> {
    leader: &'a mut L,
    /// Pieces in one event.
    together: usize,
}

impl<L: Leader> Writer<'_, L> {
    /// The first one above `newest` that no publish has begun.
    async fn free_version(&mut self, domain: DomainId, newest: u16) -> Result<LogicVersion, Refusal> {
        for version in (newest..=u16::MAX).skip(1) {
            let logic = LogicVersion { domain, version };
            if read(self.leader, &[id(Sort::Record, logic)]).await? == [None] {
                return Ok(logic);
            }
        }
        Err(Refusal::Impossible("this domain has used all its 65,535 versions".into()))
    }

    async fn store(
        &mut self,
        logic: LogicVersion,
        next: &Next,
        current: Option<Record>,
        seal: u8,
    ) -> Result<Record, Refusal> {
        let json = next.description.to_json();
        let mut unstored = Vec::new();
        let mut blob_of = |sort: Sort, bytes: &[u8]| {
            let new = Blob { sort, holder: logic, bytes: bytes.len() as u32, hash: Hash::of(bytes) };
            current.iter().flat_map(Record::blobs).find(|known| known.hash == new.hash).unwrap_or_else(|| {
                unstored.push((new.first(), bytes.to_vec()));
                new
            })
        };
        let mut blob_of_code = |code: &NextCode| match code {
            NextCode::New(code) => blob_of(Sort::Code, &code.bytes),
            NextCode::Stored(code) => *code,
        };
        let record = Record {
            code: blob_of_code(&next.code),
            next_code: next.next_code.as_ref().map(blob_of_code),
            description: blob_of(Sort::Description, json.as_bytes()),
            previous: next.previous,
        };
        // Going back takes few entities, and the rules in force may do harm.
        if seal == SEALED
            && let Some(room) = self.leader.room()
        {
            let pieces: usize = unstored.iter().map(|(_, bytes)| bytes.len().div_ceil(PIECE_BYTES)).sum();
            room.check(pieces as u64 + RECORD_AND_SEAL)?;
        }
        self.create(id(Sort::Record, logic), &record.encode()).await?;
        for (first, bytes) in unstored {
            for (at, part) in bytes.chunks(STORED_TOGETHER * PIECE_BYTES).enumerate() {
                self.create(catalog::behind(first, at * STORED_TOGETHER), part).await?;
            }
        }
        self.create(id(Sort::Seal, logic), &[seal]).await?;
        Ok(record)
    }

    async fn create(&mut self, first: EntityId, bytes: &[u8]) -> Result<(), Refusal> {
        let ids: Vec<EntityId> =
            (0..bytes.len().div_ceil(PIECE_BYTES)).map(|piece| catalog::behind(first, piece)).collect();
        for _ in 0..TRIES {
            self.submit(creating(first, bytes, self.together).collect()).await?;
            if let Some(pieces) = read(self.leader, &ids).await?.into_iter().collect::<Option<Vec<_>>>() {
                return if pieces.concat() == bytes { Ok(()) } else { Err(Refusal::Overtaken) };
            }
        }
        Err(Refusal::NotStored)
    }

    async fn submit(&mut self, events: Vec<Vec<u8>>) -> Result<(), Refusal> {
        for events in events.chunks(STORED_TOGETHER) {
            let Some(Reply::Stored | Reply::Busy) = self.leader.ask(Request::Store(events.to_vec())).await
            else {
                return Err(Refusal::NotLeading);
            };
        }
        Ok(())
    }

    /// Has an event published that changes nothing: no version has the number 0. The archive keeps a switch only once
    /// an event follows it. And a deposed leader, which may not know of a newer module, publishes none (Z16).
    async fn confirm(&mut self, logic: LogicVersion) -> Result<(), Refusal> {
        let idle = removing(id(Sort::Seal, LogicVersion { version: 0, ..logic }), 1, 1).collect();
        match self.leader.ask(Request::Store(idle)).await {
            Some(Reply::Stored) => {}
            Some(Reply::Busy) => return Err(Refusal::Unconfirmed),
            _ => return Err(Refusal::NotLeading),
        }
        match self.leader.ask(Request::InForce).await {
            Some(Reply::InForce(in_force)) if in_force.get(logic.domain) == Some(logic.version) => Ok(()),
            _ => Err(Refusal::NotLeading),
        }
    }

    async fn switch(&mut self, to: LogicVersion, follows: Option<u16>) -> Result<Slot, Refusal> {
        match self.leader.ask(Request::Switch { to, follows }).await {
            Some(Reply::Switched(slot)) => Ok(slot),
            Some(Reply::Overtaken) => Err(Refusal::Overtaken),
            _ => Err(Refusal::NotLeading),
        }
    }

    /// Keeps the version in force, and the two that `--back` would take. An older slot meets its module in the states
    /// of its own time, so no replay needs the others.
    async fn remove_old(&mut self, in_force: LogicVersion, record: Record) -> Result<(), Refusal> {
        let of = |version: u16| LogicVersion { version, ..in_force };
        let before = read_sealed(self.leader, of(record.previous)).await?;
        let kept_versions = [record.previous, before.map_or(0, |before| before.previous)];
        let oldest = read_sealed(self.leader, of(kept_versions[1])).await?;
        let kept: Vec<Blob> =
            [Some(record), before, oldest].iter().flatten().flat_map(Record::blobs).collect();
        let versions = in_force.version.saturating_sub(LOOKED_BACK)..in_force.version;
        let old: Vec<LogicVersion> =
            versions.filter(|version| !kept_versions.contains(version)).map(of).collect();
        let ids: Vec<EntityId> = old.iter().map(|logic| id(Sort::Record, *logic)).collect();
        for (logic, state) in old.into_iter().zip(read(self.leader, &ids).await?) {
            let Some(record) = state.and_then(|state| Record::parse(logic.domain, &state)) else { continue };
            // Without its seal nobody loads it, and with its record the next publish finds what is left.
            self.remove(id(Sort::Seal, logic), 1).await?;
            for blob in record.blobs().filter(|blob| !kept.contains(blob)) {
                self.remove(blob.first(), blob.pieces()).await?;
            }
            self.remove(id(Sort::Record, logic), 1).await?;
        }
        Ok(())
    }

    async fn remove(&mut self, first: EntityId, pieces: usize) -> Result<(), Refusal> {
        self.submit(removing(first, pieces, self.together).collect()).await?;
        let ids: Vec<EntityId> = (0..pieces).map(|piece| catalog::behind(first, piece)).collect();
        if read(self.leader, &ids).await?.iter().all(Option::is_none) {
            Ok(())
        } else {
            Err(Refusal::NotStored)
        }
    }
}

const MISFIT_ADVICE: &str =
    "Nothing has changed. Move or remove such entities, or begin `equal` with the field of the partition";

const FAILURE_ADVICE: &str =
    "Nothing has changed. Mend the function: `assize publish --try` shows all its failures";

const TOO_MANY: &str = "a cluster has at most 8 domains, and the catalog of its modules is one of them";

/// The states of a seal.
const SEALED: u8 = 1;
const SEALED_GOING_BACK: u8 = 2;

const RECORD_AND_SEAL: u64 = 2;

/// Clients wait behind so many pieces.
const STORED_TOGETHER: usize = 2048;

/// The log may answer `busy`.
const TRIES: usize = 3;

/// Each publish removes old versions, so only those of publishes that failed lie further back than three.
const LOOKED_BACK: u16 = 256;
