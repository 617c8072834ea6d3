//! How many events ended how: in all, and of each domain.

use assize_wire::DomainId;
use assize_wire::limits::DOMAINS_MAX;
use assize_wire::outcome::Status;

/// A count for each [`Status`] that the log decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Endings([u64; DECIDED]);

impl Endings {
    /// Events that ended so.
    #[must_use]
    pub fn of(&self, status: Status) -> u64 {
        place(status).map_or(0, |at| self.0[at])
    }

    /// All of them.
    #[must_use]
    pub fn sum(&self) -> u64 {
        self.0.iter().sum()
    }

    #[inline]
    pub(crate) fn note(&mut self, status: Status) {
        match place(status) {
            Some(at) => self.0[at] += 1,
            None => panic!("an event was evaluated, and is {status}"),
        }
    }
}

/// How the events have ended that each domain has evaluated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DomainEndings {
    /// Those that had any, in the order in which they first had one.
    domains: [Option<(DomainId, Decided)>; DOMAINS_MAX],
}

/// The events of one domain. The other ends are not its decisions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Decided {
    /// They took effect.
    pub applied: u64,
    /// It refused them.
    pub rejected: u64,
    /// Its logic failed on them.
    pub faults: u64,
}

impl DomainEndings {
    /// Since this start.
    #[must_use]
    pub fn of(&self, domain: DomainId) -> Decided {
        let found = self.domains.iter().flatten().find(|found| found.0 == domain);
        found.map(|found| found.1).unwrap_or_default()
    }

    #[inline]
    pub(crate) fn note(&mut self, domain: DomainId, status: Status) {
        match status {
            Status::Applied => self.counts(domain).applied += 1,
            Status::Rejected => self.counts(domain).rejected += 1,
            Status::Fault => self.counts(domain).faults += 1,
            _ => {}
        }
    }

    #[inline]
    fn counts(&mut self, domain: DomainId) -> &mut Decided {
        // A handful of domains: a linear look is faster than a search.
        let mut places = self.domains.iter_mut();
        let place = places.find(|place| place.is_none_or(|found| found.0 == domain));
        let of = place.expect("an event was evaluated, so its domain is one of those there may be");
        &mut of.get_or_insert((domain, Decided::default())).1
    }
}

/// Their numbers are 1, 2 and so on.
fn place(status: Status) -> Option<usize> {
    let at = (status as usize).wrapping_sub(1);
    (at < DECIDED).then_some(at)
}

const DECIDED: usize = 8;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_status_that_the_log_decides_has_a_count_of_its_own() {
        let mut endings = Endings::default();
        for (at, status) in Status::ALL.into_iter().filter(|status| status.is_final()).enumerate() {
            (0..=at).for_each(|_| endings.note(status));
            assert_eq!(endings.of(status), at as u64 + 1, "{status}");
        }
        assert_eq!(endings.sum(), 36);
        assert_eq!(endings.of(Status::Busy), 0);
    }

    #[test]
    fn as_many_domains_as_there_may_be_have_counts_of_their_own() {
        let domains = || (0..DOMAINS_MAX as u16).map(|at| DomainId(100 - at));
        let mut endings = DomainEndings::default();
        for domain in domains() {
            (0..domain.0).for_each(|_| endings.note(domain, Status::Applied));
            let others = [Status::Rejected, Status::Fault, Status::Duplicate];
            others.iter().for_each(|status| endings.note(domain, *status));
        }
        for domain in domains() {
            assert_eq!(
                endings.of(domain),
                Decided { applied: domain.0.into(), rejected: 1, faults: 1 },
                "{domain}"
            );
        }
        assert_eq!(endings.of(DomainId(7)), Decided::default());
    }
}
