//! One event that differs, in words.

use assize_domain::Event;
use assize_domain::notation::{Notation, moment};
use assize_wire::Position;
use assize_wire::outcome::Status;
use serde_json::Value;

use super::new_rules::{NewRules, OtherTimer, Tried};
use super::runs::{OtherState, Run};
use super::slot::Replayed;
use crate::print::{on_one_line, utc};
use crate::stopped::entity;

pub(super) fn of(old: &Replayed<'_>, new: &Tried<'_>, rules: &NewRules) -> String {
    let Replayed { position: Position { slot, shard, index }, time, key, event, run, head, .. } = old;
    let within = if head.is_some() { ", in a transaction" } else { "" };
    let mut json = entity::event(event, &rules.domains);
    if let Some(name) = json.pointer_mut("/timer/entity")
        && let Some(notation) = rules.domains.notation(event.domain())
        && let Some(real) = real_name(name, notation, [*run, new.run])
    {
        *name = real.into();
    }
    let mut lines = vec![
        json.to_string(),
        format!("  at   {slot}.{shard}.{index}, {}, key {key}{within}", utc(time.0 / 1_000_000)),
        format!("  old  {}", answer(*event, *run, rules)),
        match &new.fault {
            Some(why) => format!("  new  fault: {}", on_one_line(why)),
            None => format!("  new  {}", answer(*event, new.run, rules)),
        },
    ];
    let domain = event.domain();
    let kind_of =
        |entity| rules.domains.notation(domain).and_then(|it| it.kind_of(entity)).unwrap_or_default();
    // Where the end differs, so do all states.
    if run.ended == new.run.ended {
        let mut states = rules.other_states(*run, new.run).peekable();
        // Both functions get the old run's states, so they say nothing of other ones.
        let other_timer = rules.other_timer(*run).filter(|_| states.peek().is_none());
        for OtherState { entity, old, new } in states.by_ref().take(STATES_MAX) {
            let kind = kind_of(entity);
            for (side, state) in [("old", old), ("new", new)] {
                lines.push(match state {
                    Some(_) => {
                        format!("  {side}  {kind} {}", entity::state(domain, entity, state, &rules.domains))
                    }
                    None => format!("  {side}  no such {kind}"),
                });
            }
        }
        if let more @ 1.. = states.count() {
            lines.push(format!("  and {more} more"));
        }
        if let Some(OtherTimer { entity, old, new }) = other_timer {
            for (side, due) in [("old", old), ("new", new)] {
                let when =
                    due.map_or("never due".to_owned(), |due| format!("due at {}", moment::to_text(due.0)));
                lines.push(format!("  {side}  the {} is {when}", kind_of(entity)));
            }
        }
    }
    lines.join("\n")
}

/// A timer's event has only the hash of a long id. The entity's state has its text.
fn real_name(name: &Value, notation: &dyn Notation, runs: [Run<'_>; 2]) -> Option<String> {
    let entity = notation.entity_from_text(name.as_str()?).ok()?;
    let change = runs.into_iter().flat_map(Run::changes).find(|change| change.entity == entity)?;
    let state = notation.state_to_json(entity, change.before?)?;
    Some(format!("{}:{}", notation.kind_of(entity)?, state["id"].as_str()?))
}

pub(super) fn answer(event: Event<'_>, run: Run<'_>, rules: &NewRules) -> String {
    let (status, reason) = run.ended;
    let domain = event.domain();
    let reason = rules.domains.reason_name(domain, reason).filter(|_| status == Status::Rejected);
    let response = rules.domains.response_to_json(domain, run.ended, None, run.response);
    let response = response.filter(|json| !json.is_null()).map(|json| json.to_string());
    [Some(status.to_string()), reason, response].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

const STATES_MAX: usize = 3;

#[cfg(test)]
mod tests {
    use assize_domain::reach::Transition;
    use serde_json::json;

    use super::super::runs::Runs;
    use super::*;

    #[test]
    fn a_timer_names_its_entity_by_the_text_of_its_id() {
        let description = json!({
            "interface": 1, "name": "seats", "id": 700, "fuel": 1_000_000, "response": "unit", "reasons": [],
            "kinds": [{"number": 1, "name": "hold", "id": {"text": 40}, "fields": [{"name": "paid", "holds": "bool"}]}],
            "events": [{"name": "expire", "holds": {"struct": [{"name": "hold", "holds": {"id": 1}}]}}],
        });
        let domain = assize_module::described(description.to_string().as_bytes(), 1).unwrap();
        let notation = domain.notation().unwrap();
        let entity = notation.entity_from_text("hold:row-17-seat-4-of-friday").unwrap();
        let hashed = notation.entity_to_text(entity);
        assert!(hashed.contains('~'), "{hashed}");

        let mut runs = Runs::default();
        let removal = Transition { entity, before: Some(b"\x17row-17-seat-4-of-friday\0"), after: None };
        let removes = runs.add((Status::Applied, 0), &[], [removal].into_iter());
        let rejects = runs.add((Status::Rejected, 1), &[], [].into_iter());
        let name = real_name(&hashed.into(), notation, [runs.get(rejects), runs.get(removes)]);
        assert_eq!(name.unwrap(), "hold:row-17-seat-4-of-friday");
    }
}
