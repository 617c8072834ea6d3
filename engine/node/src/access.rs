//! Who may do what. [`Caller::check`] decides for every door (S4).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use assize_domain::{DomainRegistry, EntityId};
use assize_wire::DomainId;
use assize_wire::event::Event;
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
}

/// The name of a domain whose number is not known when the access list is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ModuleName([u8; 64]);

impl ModuleName {
    /// `None` if no module can have this name.
    #[must_use]
    pub fn of(name: &str) -> Option<ModuleName> {
        let mut padded = [0; _];
        padded.get_mut(..name.len())?.copy_from_slice(name.as_bytes());
        assize_domain::modules::is_name(name).then_some(ModuleName(padded))
    }

    fn as_str(&self) -> &str {
        str::from_utf8(&self.0).unwrap_or_default().trim_end_matches('\0')
    }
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
        if self.has(right) { Ok(()) } else { Err(Denied { by: self.by, from: self.from, lacks: right }) }
    }

    #[inline(always)]
    fn has(&self, right: Right) -> bool {
        let grants = |has: &Right| {
            *has == right
                || matches!(
                    (has, right),
                    (Right::SubmitAll, Right::Submit(_) | Right::SubmitTo(_))
                        | (Right::PublishAll, Right::Publish(_))
                        | (Right::Operate, Right::Report)
                )
        };
        self.may.iter().any(grants)
    }

    /// Whether it may submit events of a domain.
    ///
    /// # Errors
    /// It may not.
    pub fn check_submit(&self, domain: DomainId, domains: &DomainRegistry) -> Result<(), Denied> {
        self.check(Right::Submit(domain)).or_else(|denied| {
            // A replica that has not loaded its modules admits none of their events, and names the leader.
            let is_named = |name: &ModuleName| {
                domains
                    .newest_of(domain)
                    .map_or(domains.fuel_gauge().is_none(), |known| known.name() == name.as_str())
            };
            self.may
                .iter()
                .any(|right| matches!(right, Right::SubmitTo(name) if is_named(name)))
                .then_some(())
                .ok_or(denied)
        })
    }

    /// Whether it may submit all of these events. Admission refuses a request with bytes that are no event.
    pub(crate) fn check_events(&self, mut events: &[u8], domains: &DomainRegistry) -> Result<(), Denied> {
        if self.has(Right::SubmitAll) && self.has(Right::Sources) && self.has(Right::Operate) {
            return Ok(());
        }
        while let Ok((event, rest)) = Event::parse(events) {
            let domain: DomainId = carried(&event).unwrap_or(event).domain();
            let submits = self.check_submit(domain, domains);
            if event.number().is_some() {
                self.check(Right::Sources)?;
                // Whoever moves a sweep's source to its end leaves an index half filled (A24).
                if SourceId::in_key(event.key()).0.is_of_sweep() {
                    self.check(Right::Operate)?;
                }
                // Opening or moving a source belongs to no domain.
                if domain != ENGINE
                    || !self.may.iter().any(|right| matches!(right, Right::Submit(_) | Right::SubmitTo(_)))
                {
                    submits?;
                }
            } else if submits.is_err()
                // Each of its members is looked at by itself.
                && !event.is_head()
                && !(self.check(Right::Read).is_ok()
                    && is_inspection(domains, event.domain(), event.version(), event.payload()))
            {
                return submits;
            }
            events = rest;
        }
        Ok(())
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
