//! One outcome as JSON.

use std::borrow::Cow;
use std::fmt::Display;

use assize_domain::{DomainRegistry, Mention};
use assize_wire::annex::{Change, Touched};
use assize_wire::outcome::{Outcome, Status};
use assize_wire::submitters::Submitter;
use assize_wire::transaction::Part;
use assize_wire::{EventKey, Position, StreamTime};
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::After;
use crate::notation::{base64, domain_name, entity_name, state_shown};

/// An outcome, on a line of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OutcomeLine<'a> {
    /// Where it is: what is asked for from there begins with the next one.
    #[serde(serialize_with = "as_text")]
    position: After,
    slot: u64,
    shard: u16,
    index: u32,
    /// Stream time of its slot, in nanoseconds.
    time_ns: u64,
    /// The same as a text, to the nanosecond.
    time: &'a str,
    /// The event's key, in hexadecimal.
    #[serde(serialize_with = "as_hexadecimal")]
    key: EventKey,
    /// The event's domain, by its name if this program knows one; none of an event that cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    domain: Option<Cow<'a, str>>,
    /// The identity that submitted it, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<&'a str>,
    /// How it ended.
    #[serde(serialize_with = "as_text")]
    status: Status,
    /// Of a duplicate: how the first submission ended, and where it is. Its response is there.
    #[serde(skip_serializing_if = "Option::is_none")]
    first_status: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    original: Option<String>,
    /// The domain's reason, if it was rejected, or for which it is invalid.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<u16>,
    /// The reason in words, if there are some.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason_text: Option<&'static str>,
    /// What the domain returned, as its notation has it without the event; `null` if it has none.
    response: Value,
    /// The same in bytes, in base64.
    response_bytes: String,
    /// Its number in its ordered source.
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<u64>,
    /// Its place in its transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    transaction: Option<PartLine>,
    /// The first entity that it names, and what it changed, where the replica keeps that.
    #[serde(skip_serializing_if = "Option::is_none")]
    entity: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    changes: Option<Vec<ChangeLine>>,
}

/// A head has no `event`, and only a head has `failed`. Both count from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
struct PartLine {
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<u16>,
    of: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<u16>,
}

/// An entity's new state; both forms are `null` if it is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct ChangeLine {
    entity: String,
    state: Option<Value>,
    state_bytes: Option<String>,
}

impl<'a> OutcomeLine<'a> {
    /// The time comes with its text, which a whole stripe shares.
    pub(super) fn new(
        domains: &DomainRegistry,
        (time_ns, time): (StreamTime, &'a str),
        at: Position,
        (outcome, part): (&Outcome<'_>, Option<Part>),
        touched: Touched<'_>,
        by: &'a Submitter,
    ) -> OutcomeLine<'a> {
        let Position { slot, shard, index } = at;
        let Outcome { domain, reason, response, .. } = *outcome;
        let duplicate = (outcome.status == Status::Duplicate && outcome.number == 0).then(|| {
            let (slot, index) = (outcome.original_slot, outcome.original_index);
            After::Outcome(Position { slot, shard, index }).to_string()
        });
        let name = |id, state: Option<&[u8]>| {
            let mentions = state.map(Mention::State).into_iter().chain([Mention::Response(response)]);
            entity_name(domains, domain, id, mentions)
        };
        let change = |(id, state): Change<'_>| ChangeLine {
            entity: name(id, state),
            state: state.and_then(|state| state_shown(domains, domain, id, state)),
            state_bytes: state.map(base64),
        };
        OutcomeLine {
            position: After::Outcome(at),
            slot: slot.0,
            shard: shard.0,
            index,
            time_ns: time_ns.0,
            time,
            key: outcome.key,
            domain: (domain.0 > 0).then(|| {
                domains
                    .newest_of(domain)
                    .map_or_else(|| domain_name(domains, domain).into(), |known| known.name().into())
            }),
            by: by.name(),
            status: outcome.status,
            first_status: duplicate.as_ref().map(|_| outcome.first_status.to_string()),
            original: duplicate,
            reason: Some(reason).filter(|reason| *reason > 0),
            reason_text: domains.reason(domain, reason),
            response: domains
                .response_to_json(domain, (outcome.status, reason), None, response)
                .unwrap_or_default(),
            response_bytes: base64(response),
            number: Some(outcome.number).filter(|number| *number > 0),
            transaction: part.map(|Part { member, summary }| PartLine {
                event: member,
                of: summary.count,
                failed: summary.failed.filter(|_| member.is_none()),
            }),
            entity: touched.first.map(|id| name(id, None)),
            changes: touched.changes.map(|changes| changes.into_iter().map(change).collect()),
        }
    }
}

fn as_text<S: Serializer>(value: &impl Display, to: S) -> Result<S::Ok, S::Error> {
    to.collect_str(value)
}

fn as_hexadecimal<S: Serializer>(key: &EventKey, to: S) -> Result<S::Ok, S::Error> {
    let digits: [u8; 32] =
        std::array::from_fn(|at| b"0123456789abcdef"[(key.0 >> (124 - 4 * at)) as usize & 15]);
    to.serialize_str(str::from_utf8(&digits).unwrap_or_default())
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
    pub(super) fn outcome(self, line: &OutcomeLine<'_>, out: &mut Vec<u8>) {
        match self {
            Form::Events => {
                out.extend_from_slice(format!("id: {}\ndata: ", line.position).as_bytes());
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
    use assize_wire::Slot;
    use assize_wire::event::encode_event;
    use serde_json::json;

    use super::*;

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
            number: 0,
            response: response.as_slice(),
        };
        let (domains, by) = (assize_client::bundled_domains(), Submitter::default());
        let line = OutcomeLine::new(
            &domains,
            (StreamTime(0), ""),
            Position::default(),
            (&outcome, None),
            touched,
            &by,
        );
        let changed: Vec<&str> = line.changes.iter().flatten().map(|change| &change.entity[..]).collect();
        assert_eq!((line.entity.as_deref(), changed), (Some("sku:1:a"), vec!["sku:1:a", "hold:h"]));
    }
}
