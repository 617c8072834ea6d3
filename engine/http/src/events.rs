//! `POST /v1/events`: submits one event or several, and answers with what was published.
//!
//! An event is what its domain calls it in JSON, or its domain's bytes, in base64, as the wire carries them. One takes
//! its idempotency key from the header `Idempotency-Key` (draft-ietf-httpapi-idempotency-key-header), each of several
//! from its member `key`. Whoever sends the same key with the same event again gets the first outcome, and the event
//! takes effect once.

use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use assize_api::AcceptedAnswer;
use assize_client::{NewEvent, TransactionError};
use assize_domain::notation::{DomainName, ExactJson, moment};
use assize_domain::{DomainRegistry, EngineReason, Payload};
use assize_node::access::Caller;
use assize_wire::event::EventError;
use assize_wire::limits::EVENT_PAYLOAD_BYTES_MAX;
use assize_wire::outcome::Status;
use assize_wire::{EventKey, StreamTime};
use axum::Json;
use axum::body::Bytes;
use axum::extract::Query;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::time::timeout;

use crate::answer::array;
use crate::expiry::Ttl;
use crate::gateway::{Accepted, Order};
use crate::guard::deny;
use crate::notation::{domain_of, event_of, parts_of};
use crate::whole::{Named, Whole, perhaps_number};
use crate::{Faces, Problem, stamps};

/// An event as it comes: `event`, or `version` and `payload`. A transaction has `all`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct EventBody<'a> {
    /// Of one of several: its idempotency key, any text. Drawn at random if it is not given, here and in the header.
    #[serde(borrow)]
    key: Option<Text<'a>>,
    /// Until when, in nanoseconds of stream time, it may be evaluated. Whoever sends a key again after longer than keys
    /// live gives the first deadline again (W1), which the answer has.
    #[serde(default, deserialize_with = "perhaps_number")]
    deadline_ns: Option<u64>,
    /// The same as a text (RFC 3339).
    #[serde(borrow)]
    deadline: Option<Text<'a>>,
    /// When it was first sent, by the leader's clock (RFC 3339).
    #[serde(borrow)]
    since: Option<Text<'a>>,
    /// The domain.
    domain: Option<DomainName>,
    /// The event, in its domain's own words.
    event: Option<EventJson>,
    /// The version of the domain's layouts.
    #[serde(default, deserialize_with = "perhaps_number")]
    version: Option<u16>,
    /// The domain's bytes, in base64.
    #[serde(borrow)]
    payload: Option<Text<'a>>,
    /// The events of a transaction.
    #[serde(borrow)]
    all: Option<Vec<Whole<EventBody<'a>>>>,
}

/// It is copied out of the body only if it has an escape. A `Cow` within an `Option` would always be.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(transparent)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// It takes over the memory of the last one. Most events of a list have the same members, and so cost no allocation.
#[derive(Clone, Debug, PartialEq)]
struct EventJson(Value);

thread_local! {
    static SPARE_JSON: Cell<Value> = const { Cell::new(Value::Null) };
}

impl<'de> Deserialize<'de> for EventJson {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<EventJson, D::Error> {
        ExactJson::reusing(SPARE_JSON.take(), from).map(|ExactJson(json)| EventJson(json))
    }
}

impl Drop for EventJson {
    fn drop(&mut self) {
        SPARE_JSON.set(self.0.take());
    }
}

impl Named for EventBody<'_> {
    const NAME: &'static str = "an event";
}

/// How the answer is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubmitQuery {
    #[serde(default)]
    wait: Wait,
    #[serde(default)]
    order: Order,
    #[serde(default)]
    errors: Errors,
}

/// What an event of an array refuses that is malformed, or not allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Errors {
    /// The whole array.
    #[default]
    All,
    /// Only itself.
    Each,
}

/// What is waited for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Wait {
    /// The published outcome.
    #[default]
    Outcome,
    /// Nothing: this replica goes on submitting until the event is decided or its deadline passes, if it lives that
    /// long. Only the same key again, with the same deadline, tells what became of it.
    Accepted,
}

/// What a body holds, read to its end.
#[derive(Debug, Default)]
pub(crate) struct Taken {
    pub(crate) events: Vec<NewEvent>,
    /// For each of them.
    since: Vec<Option<StreamTime>>,
    /// Those that ended alone, by their places in the list.
    pub(crate) refused: Vec<(usize, Problem)>,
    /// It is one event, and not a list.
    alone: bool,
}

/// The events of a request, if the caller may submit all of them.
pub(crate) fn allowed(
    faces: &Faces,
    caller: &Caller,
    headers: &HeaderMap,
    body: &Bytes,
    errors: Errors,
) -> Result<Taken, Problem> {
    if !is_json(headers) {
        return Err(Problem::not_json());
    }
    let may_submit = |event: &NewEvent| may_submit(faces, caller, event);
    let reader = Reader {
        domains: &faces.domains(),
        key: key_of(headers)?,
        most: faces.limits.waiting_max,
        each: (errors == Errors::Each).then_some(&may_submit),
        is_careful: false,
        weight: 0,
        taken: Taken::default(),
        problem: None,
    };
    let taken: Taken = reader.read(body)?;
    if errors == Errors::All || taken.alone {
        taken.events.iter().try_for_each(may_submit)?;
    }
    Ok(taken)
}

fn may_submit(faces: &Faces, caller: &Caller, event: &NewEvent) -> Result<(), Problem> {
    let domains = faces.domains();
    for (domain, version, payload) in parts_of(event) {
        caller
            .check_event(domain, version, payload, &domains)
            .map_err(|denied| deny(&faces.gate, &denied))?;
        // Admission would refuse it, too. Here a check hears of it, and no other event of the request has run yet.
        if domains
            .newest_of(domain)
            .is_some_and(|known| assize_domain::is_internal(known.internal_events(), payload))
        {
            return Err(Problem::unknown(&domains, Some(domain), EngineReason::Internal.words().to_owned()));
        }
    }
    Ok(())
}

/// Submits, and waits for the outcome. What a domain decided is an answer, whatever it was; what was not evaluated is a
/// problem, if it was alone.
pub(crate) async fn submit(
    faces: &Faces,
    head: axum::http::request::Parts,
    caller: Caller,
    body: Bytes,
) -> Response {
    let Query(SubmitQuery { wait, order, errors }) = match Query::<SubmitQuery>::try_from_uri(&head.uri) {
        Ok(query) if (query.wait, query.errors) == (Wait::Accepted, Errors::Each) => {
            return Problem::malformed("`errors=each` needs `wait=outcome`".to_owned()).into_response();
        }
        Ok(query) => query,
        Err(error) => return Problem::malformed(error.body_text()).into_response(),
    };
    let Taken { mut events, since, refused, alone } =
        match allowed(faces, &caller, &head.headers, &body, errors) {
            Ok(taken) => taken,
            Err(problem) => return problem.into_response(),
        };
    // They hold the buffer that the connection would read its next request into.
    drop((head, body));
    if !refused.is_empty()
        && let Err(problem) = Box::pin(crate::lagging::confirm_each(faces, &refused)).await
    {
        return problem.into_response();
    }
    crate::calls::note_steps(faces, &caller, &events);
    let gateway = faces.gateway.acting_for(caller.by);
    let (within, sent) = (faces.limits.request_timeout, stamps::now(faces));
    let ttl = since.iter().any(Option::is_some).then(|| ttl_of(faces));
    for (event, since) in events.iter_mut().zip(&since) {
        event.deadline = event.deadline.or_else(|| Some(ttl?.deadline((*since)?)));
    }
    let events: Arc<Vec<NewEvent>> = Arc::new(events);
    if wait == Wait::Accepted {
        return match timeout(within, gateway.accept(events, order)).await {
            Ok(Ok(accepted)) => accepted_as(&accepted, alone),
            Ok(Err(error)) => Problem::of_gateway(error).into_response(),
            Err(_) => Problem::undecided(within).with_cause(faces).into_response(),
        };
    }
    let mut submitted = match timeout(within, gateway.submit(Arc::clone(&events), order)).await {
        Ok(Ok(submitted)) => submitted,
        Ok(Err(error)) => return Problem::of_gateway(error).into_response(),
        Err(_) => return Problem::undecided(within).with_cause(faces).into_response(),
    };
    let answered: StreamTime = stamps::now(faces);
    for (one, since) in submitted.iter_mut().zip(&since) {
        if let (Some(ttl), Some(since)) = (ttl, since) {
            let is_sure = || ttl.proves_never((*since, one.accepted.deadline), (sent, answered));
            one.answer.take_if(|answer| answer.status == Status::Expired && !is_sure());
        }
    }
    if let (true, [one], [event]) = (alone, &submitted[..], &events[..]) {
        let telling = one.answer.as_ref().map(|answer| event.telling(answer));
        let explanation = telling.and_then(|telling| telling.explanation(&faces.domains()));
        let words = explanation.as_deref();
        let sized: Option<String> = words
            .filter(|words| *words == EngineReason::BadEntities.words() && !event.is_transaction())
            .map(|words| {
                format!(
                    "{words}. It has {} bytes, and `assizectl agreed` shows --event-payload-bytes-max",
                    event.payload.len()
                )
            });
        let problem = Problem::of(one, sized.as_deref().or(words));
        return match (problem, telling.and_then(|telling| telling.failed)) {
            (Some(problem), Some(failed)) => problem.within(&format!("all[{failed}]")).into_response(),
            (Some(problem), None) if since[0].is_some() => problem.of_all_copies().into_response(),
            (Some(problem), None) => problem.into_response(),
            (None, _) => json(crate::answer::one(&faces.domains(), event, one)),
        };
    }
    json(array(&faces.domains(), &events, &submitted, &refused))
}

fn json(text: Vec<u8>) -> Response {
    let mut response = Response::new(text.into());
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, const { header::HeaderValue::from_static("application/json") });
    response
}

fn ttl_of(faces: &Faces) -> Ttl {
    let listed = faces.bulletin.for_events.load().ttl_ns;
    Ttl { ns: listed.unwrap_or(faces.about.keys_live.as_nanos() as u64), may_have_changed: listed.is_some() }
}

/// Reads a body event by event. A long list costs the memory of its events, and not of its JSON as well.
struct Reader<'a> {
    domains: &'a DomainRegistry,
    /// The key in the header.
    key: Option<String>,
    /// Events of a list.
    most: usize,
    /// With `errors=each`: whether the caller may submit an event.
    each: Option<MaySubmit<'a>>,
    /// With `errors=each`, after one event had the wrong shape: each event is cut out first, and then read. That takes
    /// twice as long, and the reading goes on behind an error.
    is_careful: bool,
    /// Events so far, those of transactions included.
    weight: usize,
    taken: Taken,
    /// What is wrong, where it is not the JSON.
    problem: Option<Problem>,
}

type MaySubmit<'a> = &'a dyn Fn(&NewEvent) -> Result<(), Problem>;

impl Reader<'_> {
    fn read(mut self, body: &[u8]) -> Result<Taken, Problem> {
        // One check of the whole body is faster than one of each text in it.
        let Ok(body) = str::from_utf8(body) else {
            let error = serde_json::from_slice::<Value>(body).err();
            return Err(Problem::malformed(error.map(|error| error.to_string()).unwrap_or_default()));
        };
        let mut read = self.pass(body);
        if read.is_err() && self.problem.is_none() && self.each.is_some() && !self.taken.alone {
            self.is_careful = true;
            read = self.pass(body);
        }
        // One caller's JSON, which may be huge, does not outlive its request.
        SPARE_JSON.take();
        match (self.problem, read) {
            (Some(problem), _) => Err(problem),
            (None, Ok(())) => Ok(self.taken),
            (None, Err(error)) => {
                let problem = Problem::malformed(error.to_string());
                let at = self.taken.events.len();
                let is_in_an_event = !self.taken.alone && error.is_data();
                Err(if is_in_an_event { problem.within(&format!("event {at}")) } else { problem })
            }
        }
    }

    /// Reads the events that are not taken yet.
    fn pass(&mut self, body: &str) -> serde_json::Result<()> {
        let mut from = serde_json::Deserializer::from_str(body);
        from.deserialize_any(self).and_then(|()| from.end())
    }

    fn take<E: Error>(&mut self, body: &EventBody) -> Result<(), E> {
        let (at, taken) = (self.taken.events.len(), event_since(self.domains, body));
        match taken {
            Ok(event) => self.push(event),
            Err(problem) if self.taken.alone => self.problem = Some(problem),
            Err(problem) => self.problem = Some(problem.within(&format!("event {at}"))),
        }
        self.ended()
    }

    /// With `errors=each`.
    fn take_alone(&mut self, body: Result<&EventBody, Problem>, may_submit: MaySubmit<'_>) {
        let event = body.and_then(|body| event_since(self.domains, body));
        match event.and_then(|event| may_submit(&event.0).map(|()| event)) {
            Ok(event) => self.push(event),
            Err(problem) => {
                self.weight += 1;
                self.taken.refused.push((self.taken.events.len() + self.taken.refused.len(), problem));
            }
        }
    }

    fn push(&mut self, (event, since): (NewEvent, Option<StreamTime>)) {
        self.weight += event.weight();
        self.taken.events.push(event);
        self.taken.since.push(since);
    }

    /// An error where there is a problem: nothing more is read.
    fn ended<E: Error>(&self) -> Result<(), E> {
        if self.problem.is_some() { Err(E::custom("refused")) } else { Ok(()) }
    }
}

/// Decides by the first character, so that an error says what is wrong with the event and not that it is no list.
impl<'de> Visitor<'de> for &mut Reader<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an event or a list of events")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        if self.key.is_some() {
            let detail =
                "several events have a key each, as their member `key`, and no header Idempotency-Key";
            self.problem = Some(Problem::malformed(detail.to_owned()));
            return self.ended();
        }
        // A second pass goes on where the first one ended.
        for _ in 0..self.taken.events.len() + self.taken.refused.len() {
            list.next_element::<IgnoredAny>()?;
        }
        loop {
            if let Some(may_submit) = self.each.filter(|_| self.is_careful) {
                let Some(json) = list.next_element::<&RawValue>()? else { return Ok(()) };
                match serde_json::from_str(json.get()) {
                    Ok(Whole(body)) => self.take_alone(Ok(&body), may_submit),
                    Err(error) => self.take_alone(Err(Problem::malformed(error.to_string())), may_submit),
                }
            } else {
                let Some(Whole(body)) = list.next_element()? else { return Ok(()) };
                match self.each {
                    Some(may_submit) => self.take_alone(Ok(&body), may_submit),
                    None => self.take(&body)?,
                }
            }
            if self.weight > self.most && self.taken.events.len() + self.taken.refused.len() > 1 {
                self.problem = Some(Problem::too_many_events(self.most));
                return self.ended();
            }
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<(), A::Error> {
        self.taken.alone = true;
        let mut body = EventBody::deserialize(MapAccessDeserializer::new(members))?;
        match (self.key.take(), &body.key) {
            (Some(header), Some(Text(member))) if header != *member => {
                let detail = "the header Idempotency-Key and the member `key` name different keys: one event has one key";
                self.problem = Some(Problem::malformed(detail.to_owned()));
                return self.ended();
            }
            (Some(header), _) => body.key = Some(Text(header.into())),
            (None, _) => {}
        }
        self.take(&body)
    }
}

pub(crate) fn is_json(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    kind == "application/json" || kind.starts_with("application/") && kind.ends_with("+json")
}

fn accepted_as(accepted: &[Accepted], alone: bool) -> Response {
    let shown = |Accepted { key, deadline }: &Accepted| AcceptedAnswer {
        key: format!("{:032x}", key.0),
        deadline_ns: deadline.0,
        deadline: moment::to_text(deadline.0),
    };
    match (alone, accepted) {
        (true, [one]) => (StatusCode::ACCEPTED, Json(shown(one))).into_response(),
        _ => (StatusCode::ACCEPTED, Json(accepted.iter().map(shown).collect::<Vec<AcceptedAnswer>>()))
            .into_response(),
    }
}

fn event_since(
    domains: &DomainRegistry,
    body: &EventBody,
) -> Result<(NewEvent, Option<StreamTime>), Problem> {
    let read = |Text(text): &Text<'_>| {
        let problem = || {
            Problem::malformed(format!("since is {text:?}; expected a time as the header Assize-Time has it"))
        };
        moment::from_text(text).map(StreamTime).ok_or_else(problem)
    };
    Ok((event(domains, body)?, body.since.as_ref().map(read).transpose()?))
}

fn event(domains: &DomainRegistry, body: &EventBody) -> Result<NewEvent, Problem> {
    let key: Option<&str> = body.key.as_ref().map(|Text(key)| &**key);
    if key == Some("") {
        // Two callers that forgot to fill theirs in would share it, and the second hear of the first one's event.
        let detail =
            "the idempotency key is empty: give one of its own to each event, or none to have it drawn";
        return Err(Problem::malformed(detail.to_owned()));
    }
    let key: Option<EventKey> =
        key.map(|text| assize_api::hashed_key(text).map_or_else(|| EventKey::of_text(text), EventKey));
    let domain = match (&body.all, &body.domain) {
        (Some(members), None) if (&body.event, body.version, &body.payload) == (&None, None, &None) => {
            return Ok(NewEvent { key, deadline: deadline_of(body)?, ..transaction(domains, members)? });
        }
        (Some(_), _) => {
            let detail =
                "a transaction has `all`, a key and a deadline: each event in `all` has its own `domain`";
            return Err(Problem::malformed(detail.to_owned()));
        }
        (None, Some(domain)) => domain_of(domains, domain)?,
        (None, None) => return Err(Problem::malformed("missing field `domain`".to_owned())),
    };
    let Payload { version, bytes } = match (&body.event, body.version, &body.payload) {
        (Some(EventJson(event)), None, None) => event_of(domains, domain, event)?,
        (None, Some(version), Some(Text(payload))) => match STANDARD.decode(&**payload) {
            Ok(bytes) => Payload { version, bytes },
            Err(error) => return Err(Problem::malformed(format!("the payload is not base64: {error}"))),
        },
        _ => {
            let detail = "an event has either `event`, in JSON, or `version` and `payload`, in base64";
            return Err(Problem::malformed(detail.to_owned()));
        }
    };
    if bytes.len() > EVENT_PAYLOAD_BYTES_MAX {
        return Err(Problem::malformed(EventError::PayloadTooLong { bytes: bytes.len() }.to_string()));
    }
    Ok(NewEvent { key, deadline: deadline_of(body)?, domain, version, payload: bytes })
}

fn transaction(domains: &DomainRegistry, members: &[Whole<EventBody>]) -> Result<NewEvent, Problem> {
    let read = |(at, Whole(member)): (usize, &Whole<EventBody>)| {
        let refused = || Problem::malformed("only the whole transaction has `since`".to_owned());
        let read = if member.since.is_some() { Err(refused()) } else { event(domains, member) };
        read.map_err(|problem| problem.within(&format!("all[{at}]")))
    };
    let members: Vec<NewEvent> = members.iter().enumerate().map(read).collect::<Result<_, _>>()?;
    NewEvent::all(&members).map_err(|error| match error {
        TransactionError::TooMany | TransactionError::TooLarge => {
            Problem::transaction_too_large(&error.to_string())
        }
        _ => Problem::malformed(format!("all: {error}")),
    })
}

fn deadline_of(body: &EventBody) -> Result<Option<StreamTime>, Problem> {
    let Some(Text(text)) = &body.deadline else { return Ok(body.deadline_ns.map(StreamTime)) };
    let accepted =
        "expected a time in UTC such as 2026-11-27T13:34:46.506360621Z, and no other `deadline_ns`";
    let deadline = moment::from_text(text).filter(|ns| body.deadline_ns.is_none_or(|other| other == *ns));
    match deadline {
        Some(ns) => Ok(Some(StreamTime(ns))),
        None => Err(Problem::malformed(format!("deadline is {text:?}; {accepted}"))),
    }
}

/// The key that the header names.
fn key_of(headers: &HeaderMap) -> Result<Option<String>, Problem> {
    let mut named = headers.get_all("idempotency-key").iter();
    let (Some(key), other) = (named.next(), named.next()) else { return Ok(None) };
    if other.is_some() {
        return Err(Problem::malformed("Idempotency-Key is there twice: one event has one key".to_owned()));
    }
    match str::from_utf8(key.as_bytes()) {
        Ok(key) => Ok(Some(unquoted(key))),
        Err(_) => Err(Problem::malformed("Idempotency-Key is no text in UTF-8".to_owned())),
    }
}

/// The header is a string of RFC 8941: in quotes, with a `\` before a quote or another `\`. Many send it without
/// quotes, or with a `\` that stands for itself.
fn unquoted(header: &str) -> String {
    let Some(inner) = header.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) else {
        return header.to_owned();
    };
    let (mut key, mut characters) = (String::with_capacity(inner.len()), inner.chars());
    while let Some(character) = characters.next() {
        match (character, characters.as_str().chars().next()) {
            ('\\', Some(escaped @ ('"' | '\\'))) => {
                key.push(escaped);
                characters.next();
            }
            ('\\' | '"', _) => return inner.to_owned(),
            _ => key.push(character),
        }
    }
    key
}

/// For fuzzing: the events of a body, and how many were refused one by one. `key` is the header `Idempotency-Key`.
pub fn probe_body(
    domains: &DomainRegistry,
    (key, body): (Option<&str>, &[u8]),
    most: usize,
    is_each: bool,
) -> Result<(Vec<NewEvent>, usize), Problem> {
    let each: Option<MaySubmit<'_>> = is_each.then_some(&|_| Ok(()));
    let (key, taken): (Option<String>, Taken) = (key.map(unquoted), Taken::default());
    let reader = Reader { domains, key, most, each, is_careful: false, weight: 0, taken, problem: None };
    reader.read(body).map(|taken| (taken.events, taken.refused.len()))
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn a_header_names_one_key_in_any_script() {
        let of = |values: &[&[u8]]| {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append("idempotency-key", HeaderValue::from_bytes(value).expect("a value"));
            }
            key_of(&headers)
        };
        assert_eq!(of(&[]), Ok(None));
        assert_eq!(of(&["\"käse\"".as_bytes()]), Ok(Some("käse".to_owned())));
        assert!(of(&[b"\xff"]).is_err() && of(&[b"a", b"a"]).is_err());
    }

    #[test]
    fn a_key_is_any_text_in_quotes_or_without() {
        for (header, key) in [
            ("\"abc\"", "abc"),
            ("abc", "abc"),
            (r#""say \"yes\"""#, "say \"yes\""),
            (r#""C:\\orders""#, r"C:\orders"),
            // No such string: taken as it stands.
            (r#""C:\orders""#, r"C:\orders"),
            (r"a\\b", r"a\\b"),
            ("\"", "\""),
            ("\"\"", ""),
        ] {
            assert_eq!(unquoted(header), key, "{header}");
        }
    }

    fn read(body: &str, key: Option<&str>) -> Result<Taken, String> {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).expect("the first of its name");
        let key = key.map(str::to_owned);
        let reader = Reader {
            each: None,
            is_careful: false,
            weight: 0,
            domains: &domains,
            key,
            most: 2,
            taken: Taken::default(),
            problem: None,
        };
        reader.read(body.as_bytes()).map_err(|problem| problem.detail.clone())
    }

    #[test]
    fn a_body_is_one_event_or_several_and_nothing_else_is_in_it() {
        let one = r#"{"domain":1,"version":1,"payload":"AA=="}"#;
        assert!(read(one, None).is_ok_and(|taken| taken.alone && taken.events.len() == 1));
        assert!(
            read(&format!("[{one},{one}]"), None).is_ok_and(|taken| !taken.alone && taken.events.len() == 2)
        );
        for (body, words) in [
            (
                r#"[[null,null,1,null,1,"AA=="]]"#.to_owned(),
                "event 0: invalid type: sequence, expected an event",
            ),
            (one.replace("version", "versoin"), "versoin"),
            (
                r#"{"domain":"inventory","event":{"adjust":{"a":1,"a":2}}}"#.to_owned(),
                "the member 'a' is there twice",
            ),
            (format!("[{one},{{\"domain\":7}}]"), "event 1: "),
            (format!("[{one},{one},{one}]"), "takes 2 "),
            (format!("{one} x"), "trailing characters"),
            ("7".to_owned(), "expected an event or a list of events"),
        ] {
            let said = read(&body, None).expect_err("refused");
            assert!(said.contains(words), "{body}: {said}");
        }
    }

    #[test]
    fn the_events_before_one_of_the_wrong_shape_are_taken_once() {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).expect("the first of its name");
        let read = |body: &[u8]| {
            let (each, taken) = (Some((&|_: &NewEvent| Ok(())) as MaySubmit<'_>), Taken::default());
            Reader {
                each,
                is_careful: false,
                weight: 0,
                domains: &domains,
                key: None,
                most: 9,
                taken,
                problem: None,
            }
            .read(body)
        };
        let one = |key: &str| format!(r#"{{"domain":1,"version":1,"payload":"AA==","key":"{key}"}}"#);
        let body = format!(r#"[{},{{"domain":7}},{{"evnet":1}},{},7]"#, one("a"), one(r"b\n"));
        let Taken { events, refused, .. } = read(body.as_bytes()).expect("two events");
        assert!(
            events.iter().map(|event| event.key).eq(["a", "b\n"].map(|key| Some(EventKey::of_text(key))))
        );
        assert!(refused.iter().map(|(at, _)| *at).eq([1, 2, 4]));
        for (body, words) in [(&body.as_bytes()[..body.len() - 1], "EOF"), (b"[\"\xff\"]", "invalid unicode")]
        {
            assert!(read(body).is_err_and(|problem| problem.detail.contains(words)), "{words}");
        }
    }

    #[test]
    fn two_places_that_name_a_key_name_the_same() {
        let keyed = r#"{"domain":1,"version":1,"payload":"AA==","key":"a"}"#;
        let key = |taken: Taken| taken.events[0].key;
        assert_eq!(read(keyed, Some("a")).map(key), Ok(Some(EventKey::of_text("a"))));
        assert!(read(keyed, Some("b")).unwrap_err().contains("name different keys"));
        assert!(read(&format!("[{keyed}]"), Some("a")).unwrap_err().contains("no header Idempotency-Key"));
    }

    #[test]
    fn a_deadline_is_a_number_or_a_text() {
        let with = |deadline: &str| format!(r#"{{"domain":1,"version":1,"payload":"AA==",{deadline}}}"#);
        let read = |deadline: &str| read(&with(deadline), None).map(|taken| taken.events[0].deadline);
        let told = Ok(Some(StreamTime(1_795_786_486_506_360_621)));
        assert_eq!(read(r#""deadline":"2026-11-27T13:34:46.506360621Z""#), told);
        assert_eq!(read(r#""deadline_ns":1795786486506360621"#), told);
        assert!(read(r#""deadline":"tomorrow""#).is_err());
        assert!(read(r#""deadline":"2026-11-27T13:34:46Z","deadline_ns":5"#).is_err());
    }
}
