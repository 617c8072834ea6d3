//! Decides what becomes of a transaction. The checks come in the order of those of a single event (`decide.rs`).
//!
//! One entry of the Warden stands for all of it (O10). It adds the uses of all its members, or of none.

use assize_domain::{EngineReason, TransactionReason};
use assize_wire::canary::{self, Canary};
use assize_wire::limits::{TRANSACTION_EVENTS_MAX, TRANSACTION_USES_MAX};
use assize_wire::routing::hash_of_body;
use assize_wire::transaction::{HEAD_BYTES, Transaction};

use super::decide::{Decider, Keyed, Naming, Unnamed};
use super::sheet::{Decision, Step, Unrun, UnrunTransaction};
use crate::warden::{Look, Refusal, Seen};

impl Decider<'_> {
    /// Writes the steps of a transaction. `head` is the step of its head, which is not decided yet.
    #[inline(never)]
    pub(super) fn examine_transaction(
        &mut self,
        transaction: &Transaction<'_>,
        keyed: Keyed<'_>,
        head: Step,
    ) {
        let head_at = self.sheet.steps.len();
        let first_use = head.first_use as usize;
        self.push_undecided(transaction, head);
        match self.decide_transaction(transaction, &keyed, head_at) {
            Ok(seen) => {
                let sheet = &mut *self.sheet;
                sheet.steps[head_at].decision = Decision::Head(seen);
                sheet.steps[head_at].claimed_uses = (sheet.names.len() - first_use) as u16;
                let homes = sheet.homes.get(first_use..).unwrap_or_default();
                sheet.has_wide_span |= homes.iter().any(|home| *home != homes[0]);
            }
            Err(unrun) => {
                self.sheet.names.truncate(first_use);
                self.sheet.homes.truncate(first_use);
                for member in &mut self.sheet.steps[head_at + 1..] {
                    member.first_use = head.first_use;
                }
                self.sheet.stop_transaction(head_at, unrun);
            }
        }
    }

    fn push_undecided(&mut self, transaction: &Transaction<'_>, head: Step) {
        self.sheet.steps.push(Step { members: transaction.count(), ..head });
        let mut offset = head.offset + HEAD_BYTES as u32;
        for (index, member) in (head.index + 1..).zip(transaction.members()) {
            self.sheet.steps.push(Step { index, offset, domain: member.domain(), ..head });
            offset += member.bytes().len() as u32;
        }
    }

    /// Returns the new entry of its key if it runs. Its head has the place `head_at` in the sheet.
    fn decide_transaction(
        &mut self,
        transaction: &Transaction<'_>,
        keyed: &Keyed<'_>,
        head_at: usize,
    ) -> Result<Seen, UnrunTransaction> {
        let key = keyed.event.key();
        let wrong_shard = Unrun::Invalid(EngineReason::WrongShard.number());
        if self.asks.is_some() {
            let named = self.name_members(transaction, head_at);
            let seen = self.ask(keyed, transaction.body(), named.is_ok()).ok_or(wrong_shard)?;
            return self.unless_fault(keyed, seen, named?);
        }
        if self.rules.routing.shard_of_key(key) != self.rules.shard {
            return Err(wrong_shard.into());
        }
        let body =
            if canary::armed(Canary::OnlyHeadHashed) { keyed.event.body() } else { transaction.body() };
        let own = hash_of_body(body, keyed.seeds.own);
        let vacancy = match self.warden.look(keyed.hash, key, own) {
            Look::Absent(vacancy) => vacancy,
            Look::Duplicate(first) => return Err(Unrun::Duplicate(first).into()),
            Look::Conflict => return Err(self.decide_conflict(keyed, body).into()),
        };
        let panicked = self.name_members(transaction, head_at)?;
        match self.warden.admit(vacancy, keyed.hash, key, own, keyed.event.deadline(), keyed.index) {
            Err(Refusal::Expired) => Err(Unrun::Expired.into()),
            Err(Refusal::Full) => Err(Unrun::Full.into()),
            Ok(seen) => self.unless_fault(keyed, seen, panicked),
        }
    }

    /// A transaction has the entry `seen`. It runs, unless the domain of a member has panicked or it is declared a
    /// fault.
    fn unless_fault(
        &self,
        keyed: &Keyed<'_>,
        seen: Seen,
        panicked: Option<u16>,
    ) -> Result<Seen, UnrunTransaction> {
        if panicked.is_some() || self.is_declared(keyed.event.key()) {
            return Err(UnrunTransaction { why: Unrun::Fault(seen), failed: panicked });
        }
        Ok(seen)
    }

    /// Adds the members' uses to the sheet. Returns the first member for which its domain has panicked. An invalid
    /// member counts before that, as it does at admission.
    fn name_members(
        &mut self,
        transaction: &Transaction<'_>,
        head_at: usize,
    ) -> Result<Option<u16>, UnrunTransaction> {
        let uses_before = self.sheet.names.len();
        let mut panicked = None;
        for (number, event) in (0_u16..).zip(transaction.members()) {
            match self.name_entities(&event, transaction.head().key(), Naming::AtOnce) {
                Err(Unnamed::Invalid(reason)) => {
                    return Err(UnrunTransaction { why: Unrun::Invalid(reason), failed: Some(number) });
                }
                Err(Unnamed::Panicked) => panicked = panicked.or(Some(number)),
                Ok(()) => {
                    let step = &mut self.sheet.steps[head_at + 1 + usize::from(number)];
                    step.first_use = self.sheet.names.len() as u32;
                    step.decision = Decision::Member { uses: self.entities.as_slice().len() as u8 };
                    self.add_uses(event.domain());
                }
            }
        }
        let uses = self.sheet.names.len() - uses_before;
        if uses > TRANSACTION_USES_MAX || usize::from(transaction.count()) > TRANSACTION_EVENTS_MAX {
            return Err(Unrun::Invalid(TransactionReason::TooLarge.number()).into());
        }
        Ok(panicked)
    }
}
