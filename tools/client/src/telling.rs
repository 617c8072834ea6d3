//! An answer in its domain's words.

use std::borrow::Cow;

use assize_domain::DomainRegistry;
use assize_domain::reach::Excess;
use assize_wire::DomainId;
use assize_wire::outcome::Status;
use serde_json::Value;

use crate::event::{AnswerOwned, NewEvent};
use crate::transaction::packed;

/// An event with what it came to.
#[derive(Clone, Copy, Debug)]
pub struct Telling<'a> {
    /// Of a transaction: the member that ended it. All else is then about that member.
    pub failed: Option<usize>,
    /// What the domain returned.
    pub response: &'a [u8],
    domain: DomainId,
    event: (u16, &'a [u8]),
    verdict: (Status, u16),
    /// The response that may name a limit. A transaction that is too large has it in that of each member.
    figures: &'a [u8],
}

impl Telling<'_> {
    /// Why it was rejected, or is invalid.
    #[must_use]
    pub fn reason_text(&self, domains: &DomainRegistry) -> Option<&'static str> {
        Some(self.verdict.1)
            .filter(|reason| *reason > 0)
            .and_then(|reason| domains.reason(self.domain, reason))
    }

    /// The same, with the limit and the figure if it has passed a limit.
    #[must_use]
    pub fn explanation(&self, domains: &DomainRegistry) -> Option<Cow<'static, str>> {
        let (status, reason) = self.verdict;
        if let Some(excess) = Excess::of_fault(self.figures).filter(|_| status == Status::Fault) {
            return Some(excess.to_string().into());
        }
        domains.explain(self.domain, reason, self.figures).filter(|_| reason > 0)
    }

    /// The same for programs, such as `insufficient_stock`.
    #[must_use]
    pub fn reason_name(&self, domains: &DomainRegistry) -> Option<String> {
        Some(self.verdict.1)
            .filter(|reason| *reason > 0)
            .and_then(|reason| domains.reason_name(self.domain, reason))
    }

    /// The response, if its domain can say it.
    #[must_use]
    pub fn response_json(&self, domains: &DomainRegistry) -> Option<Value> {
        domains.response_to_json(self.domain, self.verdict, Some(self.event), self.response)
    }
}

impl NewEvent {
    /// What its answer tells. A transaction has no response of its own: it tells that of the member that failed.
    #[must_use]
    pub fn telling<'a>(&'a self, answer: &'a AnswerOwned) -> Telling<'a> {
        let own = Telling {
            failed: None,
            response: if self.is_transaction() { &[] } else { &answer.response },
            domain: self.domain,
            event: (self.version, &self.payload),
            verdict: (answer.first_status, answer.reason),
            figures: match self.is_transaction() {
                true => packed(&answer.response).next().map_or(&[], |(.., response)| response),
                false => &answer.response,
            },
        };
        let failed: Option<usize> = self.is_transaction().then(|| answer.failed()).flatten();
        failed.and_then(|at| self.tellings(answer).nth(at)).map_or(own, |member| Telling { failed, ..member })
    }

    /// The same for each member of a transaction.
    pub fn tellings<'a>(&'a self, answer: &'a AnswerOwned) -> impl Iterator<Item = Telling<'a>> {
        self.members().zip(packed(&answer.response)).map(|(event, (status, reason, response))| Telling {
            failed: None,
            response,
            domain: event.domain(),
            event: (event.version(), event.payload()),
            verdict: (status, reason),
            figures: response,
        })
    }
}
