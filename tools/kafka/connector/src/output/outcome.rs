//! One outcome, from a line of `/v1/outcomes` or from a stripe as the replica stores it. Stripes spare the replica
//! writing JSON, and this program reading it.

use std::borrow::Cow;

use assize_domain::notation::moment;
use assize_domain::{DomainRegistry, ENGINE_REASONS, Mention};
use assize_wire::annex::Touched;
use assize_wire::outcome::{Outcome, Status};
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::submitters;
use assize_wire::transaction::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

use super::position::Place;
use crate::Failure;

/// It is read in place.
#[derive(Deserialize)]
pub(super) struct Line<'a> {
    pub(super) position: &'a str,
    pub(super) slot: u64,
    pub(super) shard: u64,
    pub(super) index: u64,
    pub(super) time_ns: u64,
    pub(super) time: &'a str,
    pub(super) key: &'a str,
    pub(super) domain: Option<&'a str>,
    pub(super) kind: Option<&'a str>,
    pub(super) by: Option<Json<'a>>,
    pub(super) status: &'a str,
    pub(super) reason: Option<u16>,
    pub(super) reason_text: Option<Json<'a>>,
    pub(super) response: Option<Json<'a>>,
    pub(super) response_bytes: &'a str,
    pub(super) number: Option<u64>,
    pub(super) transaction: Option<InTransaction>,
    pub(super) entity: Option<Text<'a>>,
    pub(super) changes: Option<Vec<State<'a>>>,
}

impl Line<'_> {
    /// A domain may change entities while it rejects an event. What the engine rejects changes none (U34).
    pub(super) fn may_change(&self) -> bool {
        self.status == "applied"
            || self.status == "rejected" && self.reason.is_some_and(|it| it < ENGINE_REASONS)
    }
}

/// An outcome's place in its transaction. The head has no `event`.
#[derive(Clone, Copy, Deserialize)]
pub(super) struct InTransaction {
    pub(super) event: Option<u16>,
    pub(super) of: u16,
}

/// What is only passed on stays JSON.
#[derive(Clone, Copy)]
pub(super) struct Json<'a>(pub(super) &'a str);

/// Copied only if it has an escape.
#[derive(Deserialize)]
pub(super) struct Text<'a>(#[serde(borrow)] pub(super) Cow<'a, str>);

/// An entity's state; none if it is gone.
#[derive(Deserialize)]
pub(super) struct State<'a> {
    #[serde(borrow)]
    pub(super) entity: Text<'a>,
    pub(super) state: Option<Json<'a>>,
    pub(super) state_bytes: Option<&'a str>,
    /// Only in a list of entities.
    pub(super) slot: Option<u64>,
}

impl<'de: 'a, 'a> Deserialize<'de> for Json<'a> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Json<'a>, D::Error> {
        <&RawValue>::deserialize(from).map(|json| Json(json.get()))
    }
}

/// Gives `each` the outcomes of a stripe that lie behind a place, with all that the compact form needs. It returns
/// false at the first outcome of a domain that this program lacks.
pub(super) fn each_of_stripe(
    domains: &DomainRegistry,
    (shard, bytes): (u64, &[u8]),
    after: Place,
    mut each: impl FnMut(&Line<'_>) -> Result<(), Failure>,
) -> Result<bool, Failure> {
    let unreadable = |error: &dyn std::fmt::Display| {
        Failure::from(format!("a replica has sent an invalid batch: {error}"))
    };
    let (stripe, _) = PublishedStripe::parse(bytes).map_err(|error| unreadable(&error))?;
    let (mut rest, mut touched, mut submitters) =
        (stripe.outcomes, stripe.annex.touched, submitters::each(stripe.annex.submitters));
    let (slot, time, mut position) =
        (stripe.slot.0, moment::to_text(stripe.time.0), format!("{}.{shard}.", stripe.slot));
    let (stem, mut buffers) = (position.len(), [Vec::new(), Vec::new(), Vec::new()]);
    let (mut parts, mut tags) = (Parts::default(), stripe.annex.tags(stripe.events));
    while !rest.is_empty() {
        let (outcome, behind) = Outcome::parse(rest).map_err(|error| unreadable(&error))?;
        let (touched, by) =
            (Touched::take(&mut touched).unwrap_or_default(), submitters.next().unwrap_or_default());
        let Outcome { domain, status, reason, response, .. } = outcome;
        rest = behind;
        let tag = tags.next().unwrap_or_default();
        let transaction =
            parts.of_next(&outcome).map(|part| InTransaction { event: part.member, of: part.summary.count });
        if [slot, shard, outcome.index.into(), 0] <= after {
            continue;
        }
        position.truncate(stem);
        position += itoa::Buffer::new().format(outcome.index);
        let key: [u8; 32] =
            std::array::from_fn(|at| b"0123456789abcdef"[(outcome.key.0 >> (124 - 4 * at)) as usize & 15]);
        let name = |id, state: Option<&[u8]>| {
            let mentions = state.map(Mention::State).into_iter().chain([Mention::Response(response)]);
            Text(domains.entity_name(domain, id, mentions).unwrap_or_else(|| format!("{:032x}", id.0)).into())
        };
        let shown = |id, state| {
            domains.notations(domain).rev().find_map(|notation| notation.state_to_json(id, state))
        };
        let changes = touched.changes.iter().flatten();
        let texts = changes.clone().map(|(id, state)| {
            state.map(|state| (shown(*id, state).unwrap_or_default().to_string(), STANDARD.encode(state)))
        });
        let texts: Vec<_> = texts.collect();
        let states = changes.zip(&texts).map(|((id, state), texts)| State {
            entity: name(*id, *state),
            state: texts.as_ref().map(|(json, _)| Json(json)),
            state_bytes: texts.as_ref().map(|(_, bytes)| bytes.as_str()),
            slot: None,
        });
        let answer =
            domains.response_to_json(domain, (status, reason), None, response).filter(|json| !json.is_null());
        let known = domains.newest_of(domain).map(|known| known.name());
        if known.is_none() && domain.0 > 0 && status.is_recorded() {
            return Ok(false);
        }
        let [for_by, for_reason, for_response] = &mut buffers;
        each(&Line {
            position: &position,
            slot,
            shard,
            index: outcome.index.into(),
            time_ns: stripe.time.0,
            time: &time,
            key: str::from_utf8(&key).unwrap_or_default(),
            domain: known,
            kind: domains.event_kind(&outcome, tag),
            by: json(by.name(), for_by),
            status: name_of(status),
            reason: Some(reason).filter(|reason| *reason > 0),
            reason_text: json(domains.explain(domain, reason, response), for_reason),
            response_bytes: &if answer.is_none() { STANDARD.encode(response) } else { String::new() },
            response: json(answer, for_response),
            number: Some(outcome.number).filter(|number| *number > 0),
            transaction,
            entity: touched.first.map(|id| name(id, touched.state_of(id))),
            changes: touched.changes.as_ref().map(|_| states.collect()),
        })?;
    }
    Ok(true)
}

fn json(value: Option<impl Serialize>, buffer: &mut Vec<u8>) -> Option<Json<'_>> {
    buffer.clear();
    serde_json::to_writer(&mut *buffer, &value?).ok()?;
    str::from_utf8(buffer).ok().map(Json)
}

/// Only these become records.
fn name_of(status: Status) -> &'static str {
    match status {
        Status::Applied => "applied",
        Status::Rejected => "rejected",
        Status::Fault => "fault",
        _ => "",
    }
}
