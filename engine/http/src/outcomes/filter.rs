//! Which outcomes a subscriber gets: those of an entity, and those of the domains that it may follow (S34).

use std::iter;
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_wire::annex::Touched;
use assize_wire::outcome::Outcome;
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Part;
use assize_wire::version::ENGINE;
use assize_wire::{DomainId, EntityId};

/// The default lets everything pass.
#[derive(Clone, Debug, Default)]
pub(super) struct Filter {
    pub(super) entity: Option<(DomainId, EntityId)>,
    /// None if it may follow all domains.
    pub(super) followed: Option<Arc<Followed>>,
    /// An outcome of another domain still tells its position.
    pub(super) keeps_positions: bool,
}

/// What an identity may follow.
#[derive(Debug)]
pub(super) struct Followed {
    /// By their names, because a module may be published later.
    pub(super) domains: Vec<String>,
    /// It also gets the commands of its own ordered sources, which have no domain. They tell of bad records.
    pub(super) by: Submitter,
}

/// What a subscriber gets of an outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shown {
    Whole,
    /// It is another domain's member of a transaction that is shown. Readers count those.
    Member,
    Position,
    Nothing,
}

/// A filter on its way through one stripe.
pub(super) struct Filtering<'a> {
    filter: &'a Filter,
    domains: &'a DomainRegistry,
    /// Whether the transaction of the last head has a member of a followed domain.
    shows_transaction: bool,
}

impl Filter {
    pub(super) fn begin_stripe<'a>(&'a self, domains: &'a DomainRegistry) -> Filtering<'a> {
        Filtering { filter: self, domains, shows_transaction: false }
    }
}

impl Filtering<'_> {
    /// It must see each outcome of the stripe in turn. `behind` has the bytes of the later ones.
    pub(super) fn of_next(
        &mut self,
        outcome: &Outcome<'_>,
        part: Option<Part>,
        touched: &Touched<'_>,
        by: Submitter,
        behind: &[u8],
    ) -> Shown {
        let is_head = part.is_some_and(|part| part.member.is_none());
        if let Some(head) = part.filter(|_| is_head) {
            let mut members = outcomes_in(behind).take(head.summary.count.into());
            self.shows_transaction = members.any(|member| self.follows(member.domain));
        }
        let is_touched =
            |id| touched.first == Some(id) || touched.changes.iter().flatten().any(|it| it.0 == id);
        match self.filter.entity {
            Some((domain, id)) if outcome.domain != domain || !is_touched(id) => Shown::Nothing,
            _ if self.follows(outcome.domain) || is_head && self.shows_transaction => Shown::Whole,
            _ if outcome.domain == ENGINE && part.is_none() && self.is_own(by) => Shown::Whole,
            _ if part.is_some() && self.shows_transaction => Shown::Member,
            _ if self.filter.keeps_positions => Shown::Position,
            _ => Shown::Nothing,
        }
    }

    fn follows(&self, domain: DomainId) -> bool {
        self.filter.followed.as_ref().is_none_or(|followed| {
            self.domains
                .newest_of(domain)
                .is_some_and(|known| followed.domains.iter().any(|name| name == known.name()))
        })
    }

    fn is_own(&self, by: Submitter) -> bool {
        self.filter.followed.as_ref().is_some_and(|followed| followed.by.name() == by.name())
    }
}

fn outcomes_in(mut bytes: &[u8]) -> impl Iterator<Item = Outcome<'_>> {
    iter::from_fn(move || {
        let (outcome, rest) = Outcome::parse(bytes).ok()?;
        bytes = rest;
        Some(outcome)
    })
}
