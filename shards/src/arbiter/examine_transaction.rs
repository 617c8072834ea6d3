//! Examination of a transaction. One entry of the Warden stands for all of it (O10), and it names all its entities
//! before it claims one.

use assize_domain::{EngineReason, TransactionReason};
use assize_wire::canary::{self, Canary};
use assize_wire::limits::{TRANSACTION_EVENTS_MAX, TRANSACTION_USES_MAX};
use assize_wire::routing::hash_of_body;
use assize_wire::transaction::{HEAD_BYTES, Transaction};

use super::examine::{Examined, Examiner, Unnamed};
use super::plan::{Decision, Seeds, Step, Unrun};
use crate::Name;
use crate::warden::{Look, Refusal, Seen, Vacancy};

/// Why a transaction is not evaluated, and the member that is to blame.
type Stopped = (Unrun, Option<u16>);

impl Examiner<'_> {
    /// Adds the steps of a transaction whose head lies at `offset`. `hash` is that of its key.
    #[inline(never)]
    pub(super) fn examine_transaction(
        &mut self,
        transaction: &Transaction<'_>,
        (offset, hash, seeds): (u32, u64, Seeds),
        stripe: &mut Examined<'_>,
    ) {
        let (head, entities_from) = (stripe.sheet.steps.len(), stripe.sheet.names.len());
        let blank = Step { offset, entities_from: entities_from as u32, ..Step::UNREADABLE };
        stripe.sheet.steps.push(blank);
        let mut offset: u32 = offset + HEAD_BYTES as u32;
        for member in transaction.members() {
            stripe.sheet.steps.push(Step {
                offset,
                domain: member.domain(),
                decision: Decision::Follows,
                ..blank
            });
            offset += member.bytes().len() as u32;
        }
        let count: u16 = transaction.count();
        let decided: Result<Seen, Stopped> =
            self.decide_transaction(transaction, (head, hash, seeds), stripe);
        let sheet = &mut *stripe.sheet;
        match decided {
            Ok(seen) => {
                sheet.steps[head].decision = Decision::Begin { seen, count };
                sheet.steps[head].entities = (sheet.names.len() - entities_from) as u16;
                let homes: &[u8] = sheet.homes.get(entities_from..).unwrap_or_default();
                sheet.has_cross |= homes.iter().any(|home| *home != homes[0]);
            }
            Err((why, failed)) => {
                sheet.names.truncate(entities_from);
                sheet.homes.truncate(entities_from);
                sheet.steps[head].decision = Decision::Unrun(sheet.unrun.len() as u16);
                sheet.unrun.push((why, count, failed));
                sheet.steps[head + 1..].iter_mut().for_each(|step| {
                    *step = Step { decision: Decision::Follows, entities_from: blank.entities_from, ..*step }
                });
            }
        }
    }

    /// The checks come in the order of those of a single event.
    fn decide_transaction(
        &mut self,
        transaction: &Transaction<'_>,
        (head, hash, seeds): (usize, u64, Seeds),
        stripe: &mut Examined<'_>,
    ) -> Result<Seen, Stopped> {
        let key = transaction.head().key();
        if stripe.sheet.asks.slices != 0 {
            let named = self.name_members(transaction, head, stripe);
            let seen = stripe.ask(
                self.rules,
                (&transaction.head(), head),
                (transaction.body(), seeds),
                named.is_ok(),
            );
            let seen: Seen = seen.ok_or((Unrun::Invalid(EngineReason::WrongShard.number()), None))?;
            return match named? {
                None if !self.rules.declared.contains(&(stripe.slot, key)) => Ok(seen),
                panicked => Err((Unrun::Fault(seen), panicked)),
            };
        }
        if self.rules.routing.shard_of_key(key) != self.rules.shard {
            return Err((Unrun::Invalid(EngineReason::WrongShard.number()), None));
        }
        let body: &[u8] = if canary::armed(Canary::OnlyHeadHashed) {
            transaction.head().body()
        } else {
            transaction.body()
        };
        let own: u64 = hash_of_body(body, seeds.own);
        let vacancy: Vacancy = match self.warden.look(hash, key, own) {
            Look::Absent(vacancy) => vacancy,
            Look::Duplicate(first) => return Err((Unrun::Duplicate(first), None)),
            // Its submitter may have recorded the key under the other seed (S9).
            Look::Conflict => match self.warden.look(hash, key, hash_of_body(body, seeds.other)) {
                Look::Duplicate(first) => return Err((Unrun::Duplicate(first), None)),
                _ => return Err((Unrun::Conflict, None)),
            },
        };
        let panicked: Option<u16> = self.name_members(transaction, head, stripe)?;
        let index: u32 = stripe.sheet.first + head as u32;
        match self.warden.admit(vacancy, hash, key, own, transaction.head().deadline(), index) {
            Err(Refusal::Expired) => Err((Unrun::Expired, None)),
            Err(Refusal::Full) => Err((Unrun::Full, None)),
            Ok(seen) if panicked.is_some() || self.rules.declared.contains(&(stripe.slot, key)) => {
                Err((Unrun::Fault(seen), panicked))
            }
            Ok(seen) => Ok(seen),
        }
    }

    /// Adds the members' entities to the plan. Returns the first member for which its domain panicked. An invalid
    /// member counts before that, as it does at admission.
    fn name_members(
        &mut self,
        transaction: &Transaction<'_>,
        head: usize,
        stripe: &mut Examined<'_>,
    ) -> Result<Option<u16>, Stopped> {
        let (uses_before, mut panicked): (usize, Option<u16>) = (stripe.sheet.names.len(), None);
        for (member, event) in (0_u16..).zip(transaction.members()) {
            match stripe.name_entities(self.rules, &event, self.entities) {
                Err(Unnamed::Invalid(reason)) => return Err((Unrun::Invalid(reason), Some(member))),
                Err(Unnamed::Panicked) => panicked = panicked.or(Some(member)),
                Ok(()) => {
                    let (sheet, ids) = (&mut *stripe.sheet, self.entities.as_slice());
                    let step: &mut Step = &mut sheet.steps[head + 1 + usize::from(member)];
                    step.entities_from = sheet.names.len() as u32;
                    step.decision = Decision::Member { uses: ids.len() as u8 };
                    sheet.names.extend(ids.iter().map(|id| Name::new(event.domain(), *id)));
                    if self.rules.lends {
                        sheet.homes.extend_from_slice(&stripe.homes[..ids.len()]);
                    }
                }
            }
        }
        let uses: usize = stripe.sheet.names.len() - uses_before;
        if uses > TRANSACTION_USES_MAX || usize::from(transaction.count()) > TRANSACTION_EVENTS_MAX {
            return Err((Unrun::Invalid(TransactionReason::TooLarge.number()), None));
        }
        Ok(panicked)
    }
}
