//! One outcome as JSON.

use assize_api::TransactionPart;
use assize_domain::{DomainRegistry, Mention};
use assize_wire::annex::{Change, Touched};
use assize_wire::outcome::{Outcome, Status};
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Part;
use assize_wire::{Position, StreamTime};
use serde::Serialize;

use super::After;
use super::filter::Shown;
use crate::notation::{base64, domain_name, entity_name, push_key, state_shown, status_name};

/// The time comes with its text, which a whole stripe shares.
pub(super) fn line_of<'a>(
    domains: &'a DomainRegistry,
    (time_ns, time): (StreamTime, &'a str),
    at: Position,
    (outcome, part): (&Outcome<'_>, Option<Part>),
    touched: Touched<'_>,
    by: &'a Submitter,
) -> assize_api::Outcome<'a> {
    let Position { slot, shard, index } = at;
    let Outcome { domain, reason, response, .. } = *outcome;
    let duplicate = (outcome.status == Status::Duplicate && outcome.number == 0).then(|| {
        let (slot, index) = (outcome.original_slot, outcome.original_index);
        position_text(Position { slot, shard: outcome.origin.shard(shard), index })
    });
    let name = |id, state: Option<&[u8]>| {
        let mentions = state.map(Mention::State).into_iter().chain([Mention::Response(response)]);
        entity_name(domains, domain, id, mentions)
    };
    let change = |(id, state): Change<'_>| assize_api::Change {
        entity: name(id, state),
        state: state.and_then(|state| state_shown(domains, domain, id, state)),
        state_bytes: state.map(base64),
    };
    let mut key = String::new();
    push_key(outcome.key, &mut key);
    assize_api::Outcome {
        position: position_text(at),
        slot: slot.0,
        shard: shard.0,
        index,
        time_ns: time_ns.0,
        time: time.into(),
        key,
        domain: (domain.0 > 0).then(|| {
            domains
                .newest_of(domain)
                .map_or_else(|| domain_name(domains, domain).into(), |known| known.name().into())
        }),
        kind: None,
        timer: None,
        by: by.name().map(Into::into),
        status: status_name(outcome.status),
        first_status: duplicate.as_ref().map(|_| status_name(outcome.first_status)),
        original: duplicate,
        reason: Some(reason).filter(|reason| *reason > 0),
        reason_text: domains.explain(domain, reason, response),
        reason_name: (reason > 0).then(|| domains.reason_name(domain, reason)).flatten(),
        response: domains
            .response_to_json(domain, (outcome.status, reason), None, response)
            .unwrap_or_default(),
        response_bytes: base64(response),
        number: Some(outcome.number).filter(|number| *number > 0),
        transaction: part.map(|Part { member, summary }| TransactionPart {
            event: member,
            of: summary.count,
            failed: summary.failed.filter(|_| member.is_none()),
        }),
        entity: touched.first.map(|id| name(id, touched.state_of(id))),
        changes: touched.changes.map(|changes| changes.into_iter().map(change).collect()),
    }
}

/// An event that stores a module keeps its position, so that readers find no gap. Like a command of an ordered source,
/// it has no domain and changes nothing that a reader knows (Z6).
pub(super) fn hide_catalog(line: &mut assize_api::Outcome<'_>) {
    line.domain = None;
    line.timer = None;
    line.entity = None;
    line.response_bytes.clear();
    if let Some(changes) = &mut line.changes {
        changes.clear();
    }
}

/// What is left of an outcome whose domain the subscriber may not follow. A member keeps what its head tells anyway.
pub(super) fn withheld(line: assize_api::Outcome<'_>, shown: Shown) -> assize_api::Outcome<'_> {
    let assize_api::Outcome { position, slot, shard, index, time_ns, time, key, status, transaction, .. } =
        line;
    let bare =
        assize_api::Outcome { position, slot, shard, index, time_ns, time, ..assize_api::Outcome::default() };
    match shown {
        Shown::Member => assize_api::Outcome { key, status, transaction, ..bare },
        _ => bare,
    }
}

/// As [`After`] writes it, in less time.
fn position_text(Position { slot, shard, index }: Position) -> String {
    let [mut first, mut second, mut third] = [itoa::Buffer::new(); 3];
    [first.format(slot.0), ".", second.format(shard.0), ".", third.format(index)].concat()
}

/// What the outcomes come as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// Server-sent events: the position is each event's id, which a browser sends when it comes back.
    Events,
    /// One JSON value a line.
    Lines,
    /// For `assize-kafka`: whole stripes as the stream stores them, each after its length (4 bytes) and shard (2). The
    /// first may begin before the position, and the last may end after the limit.
    Stripes,
}

impl Form {
    /// The media type.
    pub(super) fn content_type(self) -> &'static str {
        match self {
            Form::Events => "text/event-stream",
            Form::Lines => "application/x-ndjson",
            Form::Stripes => "application/vnd.assize.stripes-1",
        }
    }

    /// An outcome.
    pub(super) fn outcome(self, line: &assize_api::Outcome<'_>, out: &mut Vec<u8>) {
        match self {
            Form::Events => {
                for part in ["id: ", &line.position, "\ndata: "] {
                    out.extend_from_slice(part.as_bytes());
                }
                json(line, out);
                out.extend_from_slice(b"\n\n");
            }
            Form::Lines => {
                json(line, out);
                out.push(b'\n');
            }
            // They go out whole.
            Form::Stripes => {}
        }
    }

    /// Nothing has come for a while, or yet: the place is told, so that whoever comes back goes on there.
    pub(super) fn still(self, after: After) -> Vec<u8> {
        match self {
            Form::Events => format!(": nothing new\nid: {after}\n\n").into_bytes(),
            Form::Lines | Form::Stripes => Vec::new(),
        }
    }

    /// Why nothing more comes.
    pub(super) fn problem(self, problem: &impl Serialize) -> Vec<u8> {
        #[derive(Serialize)]
        struct Line<'a, P> {
            problem: &'a P,
        }
        let mut out = Vec::new();
        match self {
            Form::Events => {
                out.extend_from_slice(b"event: problem\ndata: ");
                json(problem, &mut out);
                out.extend_from_slice(b"\n\n");
            }
            Form::Lines => {
                json(&Line { problem }, &mut out);
                out.push(b'\n');
            }
            // The reader asks again, and is told then.
            Form::Stripes => {}
        }
        out
    }
}

/// # Panics
/// Never: plain structs of texts and numbers can be written into memory.
fn json(value: &impl Serialize, out: &mut Vec<u8>) {
    if let Err(error) = serde_json::to_writer(out, value) {
        panic!("a line cannot be written into memory: {error}");
    }
}

#[cfg(test)]
mod tests {
    use assize_domain::{Cell, Domain, Event, Notation, Response, States};
    use assize_inventory::{INVENTORY, InventoryDomain, Named, ThirdInventory};
    use assize_wire::event::encode_event;
    use assize_wire::{EntityId, EventKey, Slot};
    use serde_json::json;

    use super::*;

    #[test]
    fn u34_a_rejected_event_keeps_its_response_and_its_changes() {
        let domains = assize_client::bundled_domains();
        let telemetry = domains.named("telemetry").unwrap();
        let outcome = Outcome {
            key: EventKey(1),
            domain: telemetry,
            status: Status::Rejected,
            first_status: Status::Rejected,
            reason: 2,
            index: 0,
            original_slot: Slot(1),
            original_index: 0,
            origin: Default::default(),
            number: 0,
            // A report of one line, which was refused.
            response: &[2, 1, 0, 0, 2, 0, 0, 0],
        };
        let changes = vec![(EntityId(1), Some(&[7][..])), (EntityId(2), None)];
        let touched = Touched { first: Some(EntityId(1)), changes: Some(changes) };
        let by = Submitter::default();
        let line =
            line_of(&domains, (StreamTime(0), ""), Position::default(), (&outcome, None), touched, &by);
        let line = serde_json::to_value(line).unwrap();
        assert_eq!(line["response"]["lines"][0]["refused"], 2);
        assert_eq!(line["changes"][0]["state_bytes"], "Bw==");
        assert_eq!(line["changes"][1], json!({"entity": "sensor:0:2", "state": null, "state_bytes": null}));
    }

    /// Kafka's key for the hold's tombstone is this name. With another one, compaction would keep the hold.
    #[test]
    fn o5_a_hold_that_is_gone_is_named_by_the_response() {
        let (mut cells, mut response) = ([Cell::absent(), Cell::absent()], Response::new());
        for (event, entities) in [
            (json!({"count": {"item": "sku:1:a", "quantity": 5}}), 1),
            (json!({"reserve": {"item": "sku:1:a", "reservation": "hold:h", "quantity": 5}}), 2),
            (json!({"release": {"item": "sku:1:a", "reservation": "hold:h"}}), 2),
        ] {
            let (payload, mut bytes) = (InventoryDomain.event_from_json(&event).unwrap(), Vec::new());
            encode_event(&mut bytes, EventKey(1), StreamTime(1), INVENTORY, payload.version, &payload.bytes)
                .unwrap();
            response.clear();
            let mut states = States::new(&mut cells[..entities]);
            ThirdInventory.evaluate(
                &Event::parse(&bytes).unwrap().0,
                StreamTime(0),
                &mut states,
                &mut response,
            );
        }
        let ids = ["sku:1:a", "hold:h"].map(|text| Named::parse(text).unwrap().id);
        let touched =
            Touched { first: Some(ids[0]), changes: Some(vec![(ids[0], cells[0].get()), (ids[1], None)]) };
        let outcome = Outcome {
            key: EventKey(1),
            domain: INVENTORY,
            status: Status::Applied,
            first_status: Status::Applied,
            reason: 0,
            index: 0,
            original_slot: Slot(1),
            original_index: 0,
            origin: Default::default(),
            number: 0,
            response: response.as_slice(),
        };
        let (domains, by) = (assize_client::bundled_domains(), Submitter::default());
        let line =
            line_of(&domains, (StreamTime(0), ""), Position::default(), (&outcome, None), touched, &by);
        let changed: Vec<&str> = line.changes.iter().flatten().map(|change| &change.entity[..]).collect();
        assert_eq!((line.entity.as_deref(), changed), (Some("sku:1:a"), vec!["sku:1:a", "hold:h"]));
    }
}
