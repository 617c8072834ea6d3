//! Who may do what. [`Caller::check`] decides for every door (S4).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use assize_domain::calls::is_step;
use assize_domain::{DomainRegistry, EntityId, TIMER_TAG};
use assize_wire::DomainId;
use assize_wire::event::Event;
use assize_wire::failed::ORDER_VERSION;
use assize_wire::message::Read;
use assize_wire::source::{SourceId, carried};
use assize_wire::submitters::Submitter;
use assize_wire::version::ENGINE;

/// Something that an identity may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Right {
    /// Submit events of one domain.
    Submit(DomainId),
    /// Submit events of every domain.
    SubmitAll,
    /// Use ordered sources. It is a right of its own, since moving a source back lets events take effect again.
    Sources,
    /// Read entities.
    Read,
    /// Follow the outcomes.
    Follow,
    /// See status and metrics.
    Watch,
    /// Report how the Kafka connector gets on. Whoever may operate has it, too.
    Report,
    /// Give orders to the cluster.
    Operate,
    /// Take part as a replica. No list can grant it.
    Replicate,
    /// Submit events of the module with this name, which need not be published yet.
    SubmitTo(ModuleName),
    /// Publish the module with this name. `operate` does not include it (Z13).
    Publish(ModuleName),
    /// Publish any module.
    PublishAll,
    /// Submit one kind of event.
    SubmitEvent(EventName),
    /// Read the entities of the domain with this name.
    ReadOf(ModuleName),
    /// Follow its outcomes.
    FollowOf(ModuleName),
}

/// The name of a domain whose number is not known when the access list is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ModuleName([u8; 64]);

impl ModuleName {
    /// `None` if no module can have this name.
    #[must_use]
    pub fn of(name: &str) -> Option<ModuleName> {
        assize_domain::modules::is_name(name).then_some(ModuleName(padded(name)?))
    }

    fn as_str(&self) -> &str {
        unpadded(&self.0)
    }
}

/// `DOMAIN.EVENT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventName([u8; 64]);

impl EventName {
    /// `None` if no event can have this name, or it is too long for a right.
    #[must_use]
    pub fn of(name: &str) -> Option<EventName> {
        let (domain, event) = name.split_once('.')?;
        let is_name =
            !event.is_empty() && event.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
        ModuleName::of(domain).filter(|_| is_name).and(padded(name).map(EventName))
    }

    /// The name of its domain.
    #[must_use]
    pub fn domain(&self) -> ModuleName {
        ModuleName::of(self.parts().0).expect("it was checked")
    }

    /// Whether its domain is one of these, and has such an event.
    #[must_use]
    pub fn is_known(&self, domains: &DomainRegistry) -> bool {
        let (domain, event) = self.parts();
        let has = |domain| (0..=u8::MAX).any(|first| is_called(domains, domain, first, event));
        domains.named(domain).is_some_and(has)
    }

    fn parts(&self) -> (&str, &str) {
        unpadded(&self.0).split_once('.').expect("it was checked")
    }
}

fn padded(name: &str) -> Option<[u8; 64]> {
    let mut padded = [0; _];
    padded.get_mut(..name.len())?.copy_from_slice(name.as_bytes());
    Some(padded)
}

fn unpadded(name: &[u8]) -> &str {
    str::from_utf8(name).unwrap_or_default().trim_end_matches('\0')
}

/// The kind of the events that begin with this byte. The wrapping of a timer is of no kind.
fn kind_of(domains: &DomainRegistry, domain: DomainId, first: u8) -> Option<&'static str> {
    let mut notations = domains.notations(domain).rev().filter(|_| first != TIMER_TAG);
    notations.find_map(|notation| notation.event_kind(first))
}

/// Whether they have this name, or have had it (Z39).
fn is_called(domains: &DomainRegistry, domain: DomainId, first: u8, name: &str) -> bool {
    kind_of(domains, domain, first) == Some(name)
        || domains
            .notations(domain)
            .next_back()
            .is_some_and(|it| it.former_event_names(first).contains(&name))
}

/// Whether a right with this name is for the domain. A replica that has not loaded its modules serves none of them,
/// and names the leader.
fn is_named(name: &str, domain: DomainId, domains: &DomainRegistry) -> bool {
    domains.newest_of(domain).map_or(domains.fuel_gauge().is_none(), |known| known.name() == name)
}

impl Right {
    /// All that a client can have, but for the right to publish.
    pub const OF_CLIENTS: [Right; 7] = [
        Right::SubmitAll,
        Right::Sources,
        Right::Read,
        Right::Follow,
        Right::Watch,
        Right::Report,
        Right::Operate,
    ];

    /// Whether all that the other right allows, this one allows, too.
    #[inline(always)]
    fn includes(self, other: Right) -> bool {
        match (self, other) {
            (Right::SubmitAll, Right::Submit(_) | Right::SubmitTo(_) | Right::SubmitEvent(_))
            | (Right::Read, Right::ReadOf(_))
            | (Right::Follow, Right::FollowOf(_))
            | (Right::PublishAll, Right::Publish(_))
            | (Right::Operate, Right::Report) => true,
            (Right::SubmitTo(domain), Right::SubmitEvent(event)) => domain == event.domain(),
            _ => self == other,
        }
    }

    /// As the access list spells it.
    #[must_use]
    pub fn name(self, domains: &DomainRegistry) -> String {
        match self {
            Right::Submit(domain) => match domains.newest_of(domain) {
                Some(domain) => return format!("submit {}", domain.name()),
                None => "submit *",
            },
            Right::SubmitAll => "submit *",
            Right::SubmitTo(name) => return format!("submit {}", name.as_str()),
            Right::SubmitEvent(name) => return format!("submit {}", unpadded(&name.0)),
            Right::ReadOf(name) => return format!("read {}", name.as_str()),
            Right::FollowOf(name) => return format!("follow {}", name.as_str()),
            Right::Publish(name) => return format!("publish {}", name.as_str()),
            Right::PublishAll => "publish *",
            Right::Sources => "sources",
            Right::Read => "read",
            Right::Follow => "follow",
            Right::Watch => "watch",
            Right::Report => "report",
            Right::Operate => "operate",
            Right::Replicate => "replicate",
        }
        .into()
    }
}

/// Who is at the other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// Its identity.
    pub by: Submitter,
    /// Its address.
    pub from: IpAddr,
    /// Its rights.
    pub may: Vec<Right>,
}

/// A caller lacks a right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Denied {
    /// Who.
    pub by: Submitter,
    /// From where.
    pub from: IpAddr,
    /// Which.
    pub lacks: Right,
}

impl Caller {
    /// Somebody on a trusted network, who proved nothing and may do everything.
    #[must_use]
    pub fn trusted(from: IpAddr) -> Caller {
        Caller { by: Submitter::default(), from, may: Right::OF_CLIENTS.into() }
    }

    /// Whether it has a right.
    ///
    /// # Errors
    /// It has not.
    pub fn check(&self, right: Right) -> Result<(), Denied> {
        if self.has(right) { Ok(()) } else { Err(self.lacks(right)) }
    }

    /// Whether it has a right, if only for one domain.
    ///
    /// # Errors
    /// It has not.
    pub fn check_for_some_domain(&self, right: Right) -> Result<(), Denied> {
        if self.may.iter().any(|has| right.includes(*has)) { Ok(()) } else { self.check(right) }
    }

    fn lacks(&self, lacks: Right) -> Denied {
        Denied { by: self.by, from: self.from, lacks }
    }

    #[inline(always)]
    fn has(&self, right: Right) -> bool {
        self.may.iter().any(|has| has.includes(right))
    }

    /// Whether it may read the entities of a domain, and run its queries.
    ///
    /// # Errors
    /// It may not.
    pub fn check_read(&self, domain: DomainId, domains: &DomainRegistry) -> Result<(), Denied> {
        let allows = |right: &Right| match right {
            Right::ReadOf(name) => is_named(name.as_str(), domain, domains),
            right => *right == Right::Read,
        };
        if self.may.iter().any(allows) {
            return Ok(());
        }
        self.check_for_some_domain(Right::Read)?;
        let name = domains.newest_of(domain).and_then(|known| ModuleName::of(known.name()));
        Err(self.lacks(name.map_or(Right::Read, Right::ReadOf)))
    }

    /// The same for all entities of a read.
    pub(crate) fn check_entities(&self, read: &Read<'_>, domains: &DomainRegistry) -> Result<(), Denied> {
        self.check_for_some_domain(Right::Read)?;
        let mut by_domain = read.entities.chunk_by(|one, next| one.domain() == next.domain());
        by_domain.try_for_each(|entities| self.check_read(entities[0].domain(), domains))
    }

    /// Whether it may follow the outcomes of a domain.
    ///
    /// # Errors
    /// It may not.
    pub fn check_follow(&self, domain: DomainId, domains: &DomainRegistry) -> Result<(), Denied> {
        let name = domains.newest_of(domain).and_then(|known| ModuleName::of(known.name()));
        self.check(name.map_or(Right::Follow, Right::FollowOf))
    }

    /// The names of the domains whose outcomes it may follow, unless it may follow all.
    #[must_use]
    pub fn followed_domains(&self) -> Option<Vec<String>> {
        let names = self.may.iter().filter_map(|right| match right {
            Right::FollowOf(name) => Some(name.as_str().into()),
            _ => None,
        });
        (!self.has(Right::Follow)).then(|| names.collect())
    }

    /// Whether it may submit an event of this domain and this layout. The right to read allows one that only reads.
    ///
    /// # Errors
    /// It may not.
    pub fn check_event(
        &self,
        domain: DomainId,
        version: u16,
        payload: &[u8],
        domains: &DomainRegistry,
    ) -> Result<(), Denied> {
        if (domain, version) == (ENGINE, ORDER_VERSION) {
            return self.check(Right::Operate);
        }
        self.check_submit(domain, payload, domains).or_else(|denied| {
            let reads =
                self.check_read(domain, domains).is_ok() && is_inspection(domains, domain, version, payload);
            reads.then_some(()).ok_or(denied)
        })
    }

    fn check_submit(&self, domain: DomainId, payload: &[u8], domains: &DomainRegistry) -> Result<(), Denied> {
        // Whoever may answer a call decides whether its money has left (I8).
        if is_step(payload, || domains.newest_of(domain)) {
            return self.check(Right::Operate);
        }
        let of_domain = |right: &Right| match right {
            Right::SubmitTo(name) => is_named(name.as_str(), domain, domains),
            right => right.includes(Right::Submit(domain)),
        };
        if self.may.iter().any(of_domain) {
            return Ok(());
        }
        let kind = payload.first().and_then(|first| kind_of(domains, domain, *first));
        let mut lacked = None;
        for right in &self.may {
            let Right::SubmitEvent(name) = right else { continue };
            let (of, event) = name.parts();
            if is_named(of, domain, domains) {
                let is_its = payload.first().is_some_and(|first| is_called(domains, domain, *first, event));
                if is_its || domains.newest_of(domain).is_none() {
                    return Ok(());
                }
                lacked = kind.map(|kind| (of, kind));
            }
        }
        // Whoever has rights for single events of the domain hears of the narrowest one that would do.
        let event = lacked.and_then(|(of, kind)| EventName::of(&format!("{of}.{kind}")));
        Err(self.lacks(event.map_or(Right::Submit(domain), Right::SubmitEvent)))
    }

    /// Whether it may submit all of these events. Admission refuses a request with bytes that are no event.
    pub(crate) fn check_events(&self, mut events: &[u8], domains: &DomainRegistry) -> Result<(), Denied> {
        if self.has(Right::SubmitAll) && self.has(Right::Sources) && self.has(Right::Operate) {
            return Ok(());
        }
        while let Ok((event, rest)) = Event::parse(events) {
            if event.number().is_some() {
                self.check_numbered(&event, domains)?;
            } else if !event.is_head() {
                // Each member of a transaction is looked at by itself.
                self.check_event(event.domain(), event.version(), event.payload(), domains)?;
            }
            events = rest;
        }
        Ok(())
    }

    fn check_numbered(&self, event: &Event<'_>, domains: &DomainRegistry) -> Result<(), Denied> {
        self.check(Right::Sources)?;
        // Whoever moves a sweep's source to its end leaves an index half filled (A24).
        if SourceId::in_key(event.key()).0.is_of_sweep() {
            self.check(Right::Operate)?;
        }
        let event = carried(event).unwrap_or(*event);
        // Opening or moving a source belongs to no domain.
        if event.domain() == ENGINE && self.check_for_some_domain(Right::SubmitAll).is_ok() {
            return Ok(());
        }
        self.check_submit(event.domain(), event.payload(), domains)
    }
}

/// Whether an event is a verified read (C8) or a query, which the right `read` allows.
///
/// The domain does not get the caller's bytes here: no guard would catch its panic (D4). It is asked for the inspection
/// of each id that these bytes could hold.
#[must_use]
pub fn is_inspection(domains: &DomainRegistry, domain: DomainId, version: u16, payload: &[u8]) -> bool {
    // A version that lacks the query calls it invalid.
    if domains
        .newest_of(domain)
        .and_then(|newest| newest.reach())
        .is_some_and(|reach| reach.scope(payload).is_query)
    {
        return true;
    }
    let ids = (0..payload.len().min(INSPECTED_WITHIN)).flat_map(|at| {
        [16, 8].into_iter().filter_map(move |bytes| {
            let mut id = [0; 16];
            id[..bytes].copy_from_slice(payload.get(at..at + bytes)?);
            Some(EntityId(u128::from_le_bytes(id)))
        })
    });
    let mut inspections =
        ids.flat_map(|id| domains.notations(domain).filter_map(move |of| of.inspection(id)));
    inspections.any(|inspection| inspection.version == version && inspection.bytes == payload)
}

/// An inspection names its entity within so many bytes.
const INSPECTED_WITHIN: usize = 33;

impl Denied {
    /// For the caller and for the audit log.
    #[must_use]
    pub fn in_words(&self, domains: &DomainRegistry) -> String {
        let Denied { by, lacks, .. } = self;
        let advice = match lacks {
            Right::Replicate => "only a replica's certificate has it",
            _ => "add it to `may` in the access list of every replica",
        };
        format!("{by} lacks the right `{}`: {advice}", lacks.name(domains))
    }
}
