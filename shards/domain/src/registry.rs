//! The domains that this engine was started with.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use assize_wire::limits::{DOMAINS_MAX, PEER_LOGIC_MAX, WIDE_STATE_BYTES_MAX};
use assize_wire::outcome::Status;
use assize_wire::routing::Routing;
use assize_wire::{DomainId, EntityId, LogicVersion, LogicVersions, ShardId, Speaks};
use serde_json::Value;

use crate::modules::{CATALOG, FuelGauge, is_name};
use crate::placement::{Homes, Placements};
use crate::reach::{Excess, Reach, ReachReason};
use crate::{
    Domain, ENGINE_REASONS, EngineReason, Mention, Notation, NotationError, Payload, SourceReason, Verdict,
};

/// Every version of every domain's logic that a replica has. More than one of a domain is needed while a running
/// cluster switches from one to the other (R5).
#[derive(Clone)]
pub struct DomainRegistry {
    speaks: Speaks,
    /// By domain and version ascending.
    domains: Vec<(LogicVersion, Arc<dyn Domain>)>,
    /// Those of them that a later `register` replaces.
    defaults: Vec<LogicVersion>,
    /// Of the versions that have partitions, ascending.
    placements: Vec<(LogicVersion, Placements)>,
    /// It has one once it has the catalog of modules.
    fuel: Option<FuelGauge>,
}

impl DomainRegistry {
    /// None yet.
    #[must_use]
    pub fn new() -> DomainRegistry {
        DomainRegistry {
            speaks: Speaks::THIS,
            domains: Vec::new(),
            defaults: Vec::new(),
            placements: Vec::new(),
            fuel: None,
        }
    }

    /// The versions of the engine that the program has.
    #[doc(hidden)]
    #[must_use]
    pub fn speaks(&self) -> Speaks {
        self.speaks
    }

    /// Makes a program that has the next version of the engine as well, which only tests have.
    #[doc(hidden)]
    pub fn speak_trial_version(&mut self) {
        self.speaks = Speaks::TRIAL;
    }

    /// Adds a version of a domain's logic.
    ///
    /// # Errors
    /// [`RegistryError`] when it is there, its id or its name is another domain's, its name is not one, or its states
    /// are too large.
    ///
    /// # Panics
    /// When it would move the entities of another version: see [`Domain::placement`].
    pub fn register(&mut self, domain: impl Domain) -> Result<(), RegistryError> {
        let logic = LogicVersion { domain: domain.id(), version: domain.version() };
        for other in
            self.iter().filter(|other| other.name() == domain.name() && other.version() != logic.version)
        {
            let (earlier, later): (&dyn Domain, &dyn Domain) =
                if other.version() < logic.version { (other, &domain) } else { (&domain, other) };
            let keeps_reach: bool = later.reach().is_some() || earlier.reach().is_none();
            assert!(
                keeps_reach,
                "version {} of domain '{}' lacks the reach of an earlier one",
                later.version(),
                later.name()
            );
            let moved = (0..=u8::MAX).find(|tag| !later.placement(*tag).may_follow(earlier.placement(*tag)));
            if let Some(tag) = moved {
                panic!(
                    "version {} of domain '{}' moves the entities with tag {tag} to other homes: keep their placement",
                    later.version(),
                    later.name()
                );
            }
        }
        self.add(domain)?;
        self.note_placements(logic);
        Ok(())
    }

    fn note_placements(&mut self, logic: LogicVersion) {
        let domain = self.get(logic).expect("it was added");
        let placements: Placements = core::array::from_fn(|tag| domain.placement(tag as u8));
        self.placements.retain(|(known, _)| *known != logic);
        if placements.iter().any(|placement| placement.is_partitioned()) {
            self.placements.push((logic, placements));
            self.placements.sort_by_key(|(logic, _)| *logic);
        }
    }

    /// Adds a version that a cluster has, and this program lacks. The cluster has decided, so nothing refuses it: all
    /// that contradicts it goes. Of that domain, only the module or the compiled versions before it stay.
    #[doc(hidden)]
    pub fn adopt(&mut self, domain: Arc<dyn Domain>, in_force: &LogicVersions) {
        let logic = LogicVersion { domain: domain.id(), version: domain.version() };
        let earlier =
            self.iter().filter(|known| known.id() == logic.domain && known.version() < logic.version);
        let kept_from =
            earlier.filter(|known| known.module().is_some()).map(Domain::version).max().unwrap_or(0);
        self.domains.retain(|(known, other)| {
            match (known.domain == logic.domain, other.name() == domain.name()) {
                (true, true) => (kept_from..logic.version).contains(&known.version),
                (has_id, has_name) => !has_id && !has_name,
            }
        });
        if self.newest().iter().filter(|known| known.domain != logic.domain).count() == DOMAINS_MAX {
            self.domains.retain(|(known, _)| in_force.get(known.domain).is_some());
        }
        self.placements.retain(|(placed, _)| self.domains.iter().any(|(known, _)| known == placed));
        self.domains.push((logic, domain));
        self.domains.sort_by_key(|(logic, _)| *logic);
        self.note_placements(logic);
    }

    /// Adds the catalog of modules, and what tells their fuel.
    #[doc(hidden)]
    pub fn adopt_catalog(&mut self, catalog: Arc<dyn Domain>, fuel: FuelGauge, in_force: &LogicVersions) {
        self.adopt(catalog, in_force);
        self.fuel = Some(fuel);
    }

    /// None while it has no modules.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn fuel_gauge(&self) -> Option<FuelGauge> {
        self.fuel
    }

    /// Whether a cluster's domain with this number is the catalog of modules, and not one of this program.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn is_catalog(&self, domain: DomainId) -> bool {
        domain == CATALOG.domain && (self.fuel.is_some() || self.newest_of(domain).is_none())
    }

    /// Whether any of these versions may be a module.
    #[doc(hidden)]
    #[must_use]
    pub fn meets_modules(&self, in_force: &LogicVersions) -> bool {
        in_force.engine() >= assize_wire::EngineVersion::V9
            && in_force.iter().any(|logic| self.is_catalog(logic.domain))
    }

    /// Where this version finds its entities.
    #[doc(hidden)]
    #[must_use]
    pub fn homes(&self, logic: LogicVersion) -> Homes<'_> {
        let found = self.placements.iter().find(|(known, _)| *known == logic);
        Homes { domain: logic.domain, placements: found.map(|(_, placements)| placements) }
    }

    /// Where an entity is if it exists. All versions that can create it agree on that (X19).
    #[doc(hidden)]
    #[must_use]
    pub fn home_of(&self, routing: &Routing, domain: DomainId, entity: EntityId) -> ShardId {
        let newest = self.placements.iter().rfind(|(known, _)| known.domain == domain);
        Homes { domain, placements: newest.map(|(_, placements)| placements) }.of(routing, entity)
    }

    /// An id that is at home in this shard, for a read that only asks how far the shard is.
    #[doc(hidden)]
    #[must_use]
    pub fn id_at(&self, routing: &Routing, domain: DomainId, shard: ShardId) -> EntityId {
        let mut ids =
            (0_u128..).map(|step| EntityId(step.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)));
        // A domain may have put everything into one partition. Then no other shard has anything to wait for.
        ids.by_ref()
            .take(1 << 16)
            .find(|id| self.home_of(routing, domain, *id) == shard)
            .unwrap_or(EntityId(0))
    }

    fn add(&mut self, domain: impl Domain) -> Result<(), RegistryError> {
        let logic = LogicVersion { domain: domain.id(), version: domain.version() };
        if domain.state_bytes_max() > WIDE_STATE_BYTES_MAX {
            return Err(RegistryError::StateTooLarge {
                domain: domain.name(),
                bytes: domain.state_bytes_max(),
            });
        }
        if logic.domain == DomainId(0) {
            return Err(RegistryError::NoId { domain: domain.name() });
        }
        if !is_name(domain.name()) {
            return Err(RegistryError::BadName { name: domain.name() });
        }
        let other = self.iter().find(|known| known.id() == logic.domain && known.name() != domain.name());
        if let Some(other) = other {
            return Err(RegistryError::IdTaken { id: logic.domain, by: other.name() });
        }
        if let Some(id) = self.named(domain.name()).filter(|id| *id != logic.domain) {
            return Err(RegistryError::NameTaken { name: domain.name(), by: id });
        }
        let newest = self.newest();
        let one_more = newest.get(logic.domain).is_none() && newest.iter().count() == DOMAINS_MAX;
        if one_more || self.domains.len() == PEER_LOGIC_MAX {
            return Err(RegistryError::TooMany);
        }
        match self.domains.binary_search_by_key(&logic, |(known, _)| *known) {
            Ok(at) if self.defaults.contains(&logic) => {
                self.defaults.retain(|default| *default != logic);
                self.domains[at].1 = Arc::new(domain);
                Ok(())
            }
            Ok(_) => Err(RegistryError::VersionTwice { domain: domain.name(), version: logic.version }),
            Err(at) => {
                self.domains.insert(at, (logic, Arc::new(domain)));
                Ok(())
            }
        }
    }

    /// Adds a version that gives way if the program registers one of the same number. A library adds its new versions
    /// so, because a program may have used that number for its own logic, and its logs need that logic.
    ///
    /// # Errors
    /// As [`DomainRegistry::register`].
    pub fn register_default(&mut self, domain: impl Domain) -> Result<(), RegistryError> {
        let logic = LogicVersion { domain: domain.id(), version: domain.version() };
        self.register(domain).map(|()| self.defaults.push(logic))
    }

    /// A version of a domain's logic.
    #[must_use]
    pub fn get(&self, logic: LogicVersion) -> Option<&dyn Domain> {
        // A handful of domains: a linear look is faster than a search.
        self.domains.iter().find(|(known, _)| *known == logic).map(|(_, domain)| domain.as_ref())
    }

    /// The domain of this name.
    #[must_use]
    pub fn named(&self, name: &str) -> Option<DomainId> {
        self.iter().find(|known| known.name() == name).map(Domain::id)
    }

    /// The newest version of a domain's logic.
    #[must_use]
    pub fn newest_of(&self, domain: DomainId) -> Option<&dyn Domain> {
        self.iter().filter(|known| known.id() == domain).last()
    }

    /// A domain in JSON: what its newest version that has a notation writes and reads. While a cluster is moved to that
    /// version, what is in force may not read yet the events that it writes: [`DomainRegistry::get`] finds the notation
    /// of a version.
    #[must_use]
    pub fn notation(&self, domain: DomainId) -> Option<&dyn Notation> {
        self.iter().filter(|known| known.id() == domain).filter_map(Domain::notation).last()
    }

    /// An event's bytes, from the oldest notation that knows it, so that a retry has the same bytes after an upgrade.
    /// The error is that of the newest. `None` if the domain has no notation.
    #[must_use]
    pub fn event_from_json(&self, domain: DomainId, json: &Value) -> Option<Result<Payload, NotationError>> {
        let mut read = None;
        for notation in self.notations(domain) {
            if read.insert(notation.event_from_json(json)).is_ok() {
                break;
            }
        }
        read
    }

    /// A domain's notations, the oldest first. States and responses are shown by the newest that can read them.
    pub fn notations(&self, domain: DomainId) -> impl DoubleEndedIterator<Item = &dyn Notation> {
        let versions = self.domains.iter().filter(move |(logic, _)| logic.domain == domain);
        versions.filter_map(|(_, known)| known.notation())
    }

    /// What people call an entity: the name that one of `mentions` holds, or else the text of its id. `None` if its
    /// domain has no notation.
    #[must_use]
    pub fn entity_name<'a>(
        &self,
        domain: DomainId,
        entity: EntityId,
        mentions: impl IntoIterator<Item = Mention<'a>>,
    ) -> Option<String> {
        let notation = self.notations(domain).next_back()?;
        let name = mentions.into_iter().find_map(|mention| notation.name_in(entity, mention));
        Some(name.unwrap_or_else(|| notation.entity_to_text(entity)))
    }

    /// What an event returned, in JSON, if the domain evaluated it and can say it. The event helps, where it is at
    /// hand.
    #[must_use]
    pub fn response_to_json(
        &self,
        domain: DomainId,
        (status, reason): (Status, u16),
        event: Option<(u16, &[u8])>,
        response: &[u8],
    ) -> Option<Value> {
        let verdict = match status {
            // The response of such an outcome is the engine's, and belongs to the words of its reason.
            Status::Rejected if Excess::of(reason, response).is_some() => return Some(Value::Null),
            Status::Applied => Verdict::Applied,
            Status::Rejected => Verdict::Rejected(reason),
            _ => return None,
        };
        self.notations(domain).rev().find_map(|notation| notation.response_to_json(verdict, event, response))
    }

    /// The kind of an outcome's event.
    #[doc(hidden)]
    pub fn event_kind(
        &self,
        outcome: &assize_wire::outcome::Outcome<'_>,
        tag: assize_wire::annex::Tag,
    ) -> Option<&'static str> {
        let first: u8 = tag.byte().filter(|_| outcome.status != Status::Invalid)?;
        self.notations(outcome.domain).rev().find_map(|notation| notation.event_kind(first))
    }

    /// A reason in words: the engine's own, or what the newest version of the domain that knows it says.
    #[must_use]
    pub fn reason(&self, domain: DomainId, reason: u16) -> Option<&'static str> {
        if reason >= ENGINE_REASONS {
            let of_source = SourceReason::from_number(reason).map(SourceReason::words);
            let of_transaction =
                crate::TransactionReason::from_number(reason).map(crate::TransactionReason::words);
            return EngineReason::from_number(reason)
                .map(EngineReason::words)
                .or(of_source)
                .or(of_transaction)
                .or(ReachReason::from_number(reason).map(ReachReason::words));
        }
        self.iter().filter(|known| known.id() == domain).filter_map(|known| known.reason(reason)).last()
    }

    /// The same for an outcome with this response. If it has passed a limit, the words name that limit and the figure.
    #[must_use]
    pub fn explain(&self, domain: DomainId, reason: u16, response: &[u8]) -> Option<Cow<'static, str>> {
        match Excess::of(reason, response) {
            Some(excess) => Some(excess.to_string().into()),
            None => self.reason(domain, reason).map(Cow::Borrowed),
        }
    }

    /// The same for programs: small letters and `_`.
    #[must_use]
    pub fn reason_name(&self, domain: DomainId, reason: u16) -> Option<String> {
        let of_transaction =
            crate::TransactionReason::from_number(reason).map(crate::TransactionReason::identifier);
        let of_engine = EngineReason::from_number(reason)
            .map(EngineReason::identifier)
            .or(of_transaction)
            .or(ReachReason::from_number(reason).map(ReachReason::identifier));
        let versions = self.iter().filter(|known| known.id() == domain);
        let name: &str =
            of_engine.or_else(|| versions.filter_map(|known| known.reason_name(reason)).last())?;
        let letters = name.char_indices().flat_map(|(at, letter)| {
            (at > 0 && letter.is_ascii_uppercase())
                .then_some('_')
                .into_iter()
                .chain([letter.to_ascii_lowercase()])
        });
        Some(letters.collect())
    }

    /// All of them, by domain and version ascending.
    pub fn iter(&self) -> impl Iterator<Item = &dyn Domain> {
        self.domains.iter().map(|(_, domain)| domain.as_ref())
    }

    /// What they are.
    pub fn versions(&self) -> impl Iterator<Item = LogicVersion> + '_ {
        self.domains.iter().map(|(logic, _)| *logic)
    }

    /// What a new cluster begins with: the highest version of each domain that is not opt-in, or else its lowest.
    #[must_use]
    pub fn initial(&self) -> LogicVersions {
        let mut initial = LogicVersions::NONE;
        for (logic, domain) in &self.domains {
            if !domain.is_opt_in() || initial.get(logic.domain).is_none() {
                initial.set(*logic);
            }
        }
        initial
    }

    /// The highest version of each domain.
    #[must_use]
    pub fn newest(&self) -> LogicVersions {
        self.versions().collect()
    }

    /// The most state bytes that any of them needs.
    #[must_use]
    pub fn state_bytes_max(&self) -> usize {
        self.iter().map(Domain::state_bytes_max).max().unwrap_or(0)
    }

    /// The most entities that an event of any of them may have.
    #[must_use]
    pub fn entities_max(&self) -> usize {
        let most: usize = self.iter().map(Domain::entities_max).max().unwrap_or(0);
        most.clamp(crate::EVENT_ENTITIES_MAX, crate::WIDE_EVENT_ENTITIES_MAX)
    }

    /// Of each version that reaches.
    #[doc(hidden)]
    pub fn reaches(&self) -> impl Iterator<Item = &dyn Reach> {
        self.iter().filter_map(Domain::reach)
    }

    /// Whether any domain keeps history.
    #[doc(hidden)]
    #[must_use]
    pub fn have_history(&self) -> bool {
        self.reaches().any(Reach::has_history)
    }

    /// Whether any domain has partitions, so that one shard may have far more entities than another.
    #[doc(hidden)]
    #[must_use]
    pub fn have_partitions(&self) -> bool {
        self.placements.iter().any(|(logic, _)| !self.is_catalog(logic.domain))
    }
}

impl Default for DomainRegistry {
    fn default() -> DomainRegistry {
        DomainRegistry::new()
    }
}

impl fmt::Debug for DomainRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.iter().map(|domain| (domain.id(), domain.name(), domain.version())))
            .finish()
    }
}

/// Why a domain cannot be registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegistryError {
    /// Its id is 0, which stands for no domain.
    NoId {
        /// Its name.
        domain: &'static str,
    },
    /// Another domain has its id.
    IdTaken {
        /// The id.
        id: DomainId,
        /// Who has it.
        by: &'static str,
    },
    /// Another domain has its name.
    NameTaken {
        /// The name.
        name: &'static str,
        /// Who has it.
        by: DomainId,
    },
    /// Its name is not one that it can be addressed by.
    BadName {
        /// The name.
        name: &'static str,
    },
    /// This version of it is there.
    VersionTwice {
        /// Its name.
        domain: &'static str,
        /// The version.
        version: u16,
    },
    /// There are [`DOMAINS_MAX`] domains already, or [`PEER_LOGIC_MAX`] versions of them.
    TooMany,
    /// Its states are over the limit.
    StateTooLarge {
        /// Its name.
        domain: &'static str,
        /// What it asks for.
        bytes: usize,
    },
}

impl fmt::Display for RegistryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RegistryError::NoId { domain } => {
                write!(f, "domain '{domain}' has id 0, which stands for no domain: take one from 1 to 65535")
            }
            RegistryError::IdTaken { id, by } => write!(f, "domain id {id} is taken by '{by}'"),
            RegistryError::NameTaken { name, by } => {
                write!(f, "domain name '{name}' is taken by domain {by}")
            }
            RegistryError::BadName { name } => write!(
                f,
                "'{name}' is not a domain's name; expected lower-case letters, digits, - and _, the first a letter"
            ),
            RegistryError::VersionTwice { domain, version } => {
                write!(f, "version {version} of domain '{domain}' is registered twice")
            }
            RegistryError::TooMany => {
                write!(f, "more than {DOMAINS_MAX} domains, or than {PEER_LOGIC_MAX} versions of them")
            }
            RegistryError::StateTooLarge { domain, bytes } => write!(
                f,
                "domain '{domain}' asks for states of {bytes} bytes; the limit is {WIDE_STATE_BYTES_MAX}"
            ),
        }
    }
}

impl core::error::Error for RegistryError {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notation::DomainName;
    use crate::{Entities, Event, InvalidEvent, Response, States, StreamTime, Verdict};
    use alloc::string::{String, ToString};
    use serde_json::Value;

    /// A domain that does nothing. Its even versions have a notation, and from version 2 on it has other words.
    struct Idle(u16, &'static str, u16);

    impl Domain for Idle {
        fn id(&self) -> DomainId {
            DomainId(self.0)
        }

        fn name(&self) -> &'static str {
            self.1
        }

        fn version(&self) -> u16 {
            self.2
        }

        fn state_bytes_max(&self) -> usize {
            0
        }

        fn entities(&self, _: &Event<'_>, _: &mut Entities) -> Result<(), InvalidEvent> {
            Ok(())
        }

        fn evaluate(&self, _: &Event<'_>, _: StreamTime, _: &mut States<'_>, _: &mut Response) -> Verdict {
            Verdict::Applied
        }

        fn reason(&self, reason: u16) -> Option<&'static str> {
            match (reason, self.2) {
                (1, 1) => Some("too little"),
                (1, _) => Some("too little, again"),
                (2, 1) => Some("not any more"),
                _ => None,
            }
        }

        fn notation(&self) -> Option<&dyn Notation> {
            self.2.is_multiple_of(2).then_some(self)
        }
    }

    impl Notation for Idle {
        fn event_from_json(&self, json: &Value) -> Result<Payload, NotationError> {
            if json.as_u64() > Some(self.2.into()) {
                return Err(NotationError::new(alloc::format!("version {} does not know it", self.2)));
            }
            Ok(Payload { version: self.2, bytes: Vec::new() })
        }

        fn event_to_json(&self, _: u16, _: &[u8]) -> Option<Value> {
            None
        }

        fn entity_from_text(&self, _: &str) -> Result<EntityId, NotationError> {
            Err(NotationError::new("there are none"))
        }

        fn entity_to_text(&self, _: EntityId) -> String {
            String::new()
        }

        fn state_to_json(&self, _: EntityId, _: &[u8]) -> Option<Value> {
            None
        }

        fn response_to_json(&self, _: Verdict, _: Option<(u16, &[u8])>, _: &[u8]) -> Option<Value> {
            None
        }
    }

    fn registry() -> DomainRegistry {
        let mut domains = DomainRegistry::new();
        for domain in [Idle(3, "idle", 1), Idle(3, "idle", 3), Idle(3, "idle", 2), Idle(4, "silent-1", 1)] {
            domains.register(domain).unwrap();
        }
        domains
    }

    #[test]
    fn an_event_is_written_by_the_oldest_notation_that_knows_it() {
        let mut domains = registry();
        domains.register(Idle(3, "idle", 4)).unwrap();
        let read = |since: u16| domains.event_from_json(DomainId(3), &since.into()).unwrap();
        assert_eq!([2, 4].map(|since| read(since).unwrap().version), [2, 4]);
        assert!(read(5).unwrap_err().to_string().contains("version 4"));
        assert!(domains.event_from_json(DomainId(4), &Value::Null).is_none());
    }

    #[test]
    fn a_programs_own_version_replaces_a_default_once() {
        let mut domains = DomainRegistry::new();
        domains.register_default(Idle(3, "idle", 3)).unwrap();
        assert_eq!(domains.register(Idle(3, "idle", 3)), Ok(()));
        assert_eq!(domains.versions().count(), 1);
        assert!(domains.register(Idle(3, "idle", 3)).is_err());
    }

    #[test]
    fn a_domain_is_found_by_its_name() {
        let domains = registry();
        assert_eq!(
            (domains.named("idle"), domains.named("silent-1")),
            (Some(DomainId(3)), Some(DomainId(4)))
        );
        assert_eq!((domains.named("Idle"), domains.named("3")), (None, None));
        assert_eq!(domains.newest_of(DomainId(3)).map(Domain::version), Some(3));
        assert!(domains.newest_of(DomainId(5)).is_none());
    }

    #[test]
    fn json_names_a_domain_by_its_name_or_by_its_number() {
        let domains = registry();
        for (json, id) in [("3", 3), ("\"3\"", 3), ("\"idle\"", 3), ("\"silent-1\"", 4)] {
            let name: DomainName = serde_json::from_str(json).unwrap();
            assert_eq!(name.find(&domains), Ok(DomainId(id)), "{json}");
        }
        let unknown = DomainName::Name("Idle".into()).find(&domains).unwrap_err();
        assert_eq!(unknown.to_string(), "'Idle' is not a domain here; there are: idle (3), silent-1 (4)");
        assert!(DomainName::Number(5).find(&domains).unwrap_err().to_string().starts_with("5 is not"));
    }

    #[test]
    fn a_name_is_one_domains_and_can_stand_in_a_path() {
        let mut domains = registry();
        let taken = RegistryError::NameTaken { name: "idle", by: DomainId(3) };
        assert_eq!(domains.register(Idle(5, "idle", 1)), Err(taken));
        for name in ["", "3", "0x1", "-a", "Bank", "a b", "a/b", "a:b", "bänk"] {
            assert_eq!(domains.register(Idle(5, name, 1)), Err(RegistryError::BadName { name }));
        }
        assert_eq!(domains.register(Idle(5, "b_2", 1)), Ok(()));
        assert_eq!(domains.register(Idle(0, "c", 1)), Err(RegistryError::NoId { domain: "c" }));
    }

    #[test]
    fn the_newest_version_that_has_one_gives_the_notation_and_the_words() {
        let domains = registry();
        let event = domains.notation(DomainId(3)).unwrap().event_from_json(&Value::Null).unwrap();
        assert_eq!(event.version, 2);
        assert!(domains.notation(DomainId(4)).is_none() && domains.notation(DomainId(5)).is_none());
        assert_eq!(domains.reason(DomainId(3), 1), Some("too little, again"));
        assert_eq!(domains.reason(DomainId(3), 2), Some("not any more"));
        assert_eq!(domains.reason(DomainId(3), 7), None);
        let no_room = EngineReason::NoRoom;
        assert_eq!(domains.reason(DomainId(9), no_room as u16), Some(no_room.words()));
    }
}
