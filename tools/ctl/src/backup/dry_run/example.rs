//! One event that differs, in words.

use assize_domain::Event;
use assize_domain::notation::moment;
use assize_wire::Position;
use assize_wire::outcome::Status;

use super::new_rules::{NewRules, OtherTimer, Tried};
use super::runs::{OtherState, Run};
use super::slot::Replayed;
use crate::print::{on_one_line, utc};
use crate::stopped::entity;

pub(super) fn of(old: &Replayed<'_>, new: &Tried<'_>, rules: &NewRules) -> String {
    let Replayed { position: Position { slot, shard, index }, time, key, event, run, head } = old;
    let within = if head.is_some() { ", in a transaction" } else { "" };
    let mut lines = vec![
        entity::event(event, &rules.domains).to_string(),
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
        let mut states = run.other_states(new.run).filter(|state| !rules.is_page(state.entity));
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
        if let Some(OtherTimer { entity, old, new }) = rules.other_timer(*run) {
            for (side, due) in [("old", old), ("new", new)] {
                let when =
                    due.map_or("never due".to_owned(), |due| format!("due at {}", moment::to_text(due.0)));
                lines.push(format!("  {side}  the {} is {when}", kind_of(entity)));
            }
        }
    }
    lines.join("\n")
}

fn answer(event: Event<'_>, run: Run<'_>, rules: &NewRules) -> String {
    let (status, reason) = run.ended;
    let domain = event.domain();
    let reason = rules.domains.reason_name(domain, reason).filter(|_| status == Status::Rejected);
    let response = rules.domains.response_to_json(domain, run.ended, None, run.response);
    let response = response.filter(|json| !json.is_null()).map(|json| json.to_string());
    [Some(status.to_string()), reason, response].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

const STATES_MAX: usize = 3;
