//! `assizectl history`: every event since the checkpoint that changed an entity, with its state before and after.

use std::sync::Arc;

use assize_domain::{DomainId, DomainRegistry, EntityId};
use assize_shards::{Piece, Published};
use assize_wire::outcome::{Outcome, Status};
use assize_wire::stripe::Stripe;
use assize_wire::submitters::{self, Submitter};
use serde_json::{Value, json};

use super::replay::or_absent;
use super::{Replica, ended, entity};
use crate::cli::HistoryCommand;
use crate::exit::{Ended, Exit};
use crate::print::{Printer, on_one_line};

/// Evaluates the slots again and tells of those events.
pub(crate) fn history(
    command: &HistoryCommand,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    entity::check(&command.entity, &domains)?;
    let replica = Replica::open(&command.at.data)?;
    let recovered = replica.recover()?;
    let mut states = replica.restore(&recovered, Arc::clone(&domains))?;
    let from = states.slot();
    let mut naming = Arc::clone(states.domains());
    let is_new = entity::parse(&command.entity, &naming).is_err();
    if is_new {
        // Its domain or its kind may have been published after the checkpoint. Only evaluating the log tells.
        replica.retrace(&recovered, &mut states, command.to, |_, _, _| Ok(()))?;
        naming = Arc::clone(states.domains());
        drop(states);
        states = replica.restore(&recovered, domains)?;
    }
    let (domain, id) = entity::parse(&command.entity, &naming)?;
    let state = if is_new { None } else { states.state(&replica.agreed, domain, id)? };
    let mut known = entity::state(domain, id, state.as_deref(), &naming);
    let name = entity::name((domain, id), &command.entity, state.as_deref(), &naming);
    let begin = json!({"entity": name, "slot": from.0, "state": known});
    printer.answer(&begin, || format!("{}, after slot {from}: {}", on_one_line(&name), or_absent(&known)))?;
    let mut changed = false;
    let told = |stripe: &Stripe<'_>, published: &Published, domains: &DomainRegistry| {
        for change in changes(stripe, published, domain, id, domains) {
            changed = true;
            let Change { index, key, by, event, rejection, after } = change;
            let position = format!("{}.{}.{index}", published.slot, published.shard);
            let before = std::mem::replace(&mut known, after);
            let mut value = json!({
                "position": position, "time_ns": published.time.0, "key": key, "event": event, "before": before,
                "after": known, "by": by.name(),
            });
            if let Some(Rejection { reason, words }) = rejection {
                value["status"] = "rejected".into();
                value["reason"] = reason.into();
                value["reason_text"] = words.into();
            }
            printer.answer(&value, || {
                let rejected = rejection.map(Rejection::line).unwrap_or_default();
                let by = by.name().map(|name| format!("\n  by      {name}")).unwrap_or_default();
                format!(
                    "{position}  {key}  {event}{rejected}{by}\n  before  {}\n  after   {}\n  at      {}",
                    or_absent(&before),
                    or_absent(&known),
                    assize_domain::notation::moment::to_text(published.time.0)
                )
            })?;
        }
        Ok(())
    };
    replica.retrace(&recovered, &mut states, command.to, told)?;
    // Programs see it by what does not follow the first document.
    if !changed && from < states.slot() && !printer.is_json() {
        printer.answer(&(), || {
            format!("no event changed it from slot {} through {}", from.next(), states.slot())
        })?;
    }
    ended(&replica, &recovered, command.to)
}

/// An event that changed the entity.
struct Change {
    index: usize,
    key: String,
    by: Submitter,
    event: Value,
    rejection: Option<Rejection>,
    after: Value,
}

/// A domain may change entities while it rejects an event. A reader must not take that event for an applied one.
#[derive(Clone, Copy)]
struct Rejection {
    reason: u16,
    words: Option<&'static str>,
}

impl Rejection {
    fn of(outcome: &Outcome<'_>, domains: &DomainRegistry) -> Option<Rejection> {
        let Outcome { status, domain, reason, .. } = *outcome;
        (status == Status::Rejected).then(|| Rejection { reason, words: domains.reason(domain, reason) })
    }

    fn line(self) -> String {
        let words = self.words.map(|words| format!(": {words}")).unwrap_or_default();
        format!("\n  ended   rejected{words} (reason {})", self.reason)
    }
}

fn changes(
    stripe: &Stripe<'_>,
    published: &Published,
    domain: DomainId,
    id: EntityId,
    domains: &DomainRegistry,
) -> Vec<Change> {
    let pieces = published
        .evaluated
        .pieces()
        .zip(stripe.events().zip(submitters::each(stripe.submitters)))
        .enumerate();
    let changed = pieces.filter_map(|(index, (piece, (event, by)))| {
        // What is no event is invalid and changed nothing.
        let event = event.map(|event| assize_wire::source::carried(&event).unwrap_or(event)).ok()?;
        let (piece, _) =
            Piece::parse(piece).unwrap_or_else(|error| panic!("a piece that was just made: {error:?}"));
        let (_, _, state) =
            piece.changes.iter().rev().find(|(of, entity, _)| (*of, *entity) == (domain, id))?;
        Some(Change {
            index,
            key: piece.outcome.key.to_string(),
            by,
            event: entity::event(&event, domains),
            rejection: Rejection::of(&piece.outcome, domains),
            after: entity::state(domain, id, *state, domains),
        })
    });
    changed.collect()
}

#[cfg(test)]
mod tests {
    use assize_wire::{EventKey, Slot};

    use super::*;

    #[test]
    fn u34_a_change_says_that_its_event_was_rejected() {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).expect("the first of its name");
        let told = |status: Status, reason: u16| {
            let outcome = Outcome {
                key: EventKey(1),
                domain: assize_inventory::INVENTORY,
                status,
                first_status: status,
                reason,
                index: 0,
                original_slot: Slot(1),
                original_index: 0,
                origin: Default::default(),
                number: 0,
                response: &[],
            };
            Rejection::of(&outcome, &domains).map(Rejection::line)
        };
        assert_eq!(told(Status::Applied, 0), None);
        let words = "\n  ended   rejected: less stock is available than the event takes (reason 1)";
        assert_eq!(told(Status::Rejected, 1).as_deref(), Some(words));
    }
}
