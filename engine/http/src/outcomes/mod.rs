//! `GET /v1/outcomes`: what was published, in its total order, from any place that is kept (L9).
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | what a request may say, and what it is answered |
//! | `ahead.rs` | refuses a position that the cluster cannot have given |
//! | `outcome_line.rs` | an outcome as JSON, on a line or as a server-sent event |
//! | `filter.rs` | which outcomes a subscriber gets |
//! | `keeper.rs` | the thread that reads for all subscribers |
//! | `archive.rs` | where the chunks lie, how far the stream is complete, from where on it is kept |
//! | `recent.rs` | the newest outcomes, in memory |
//! | `merge.rs` | the shards' streams, merged in order |
//! | `outcomes.allium` | the rules |
//!
//! What is in the stream was agreed on by `copies` replicas, so every replica gives the same, and a subscriber may go
//! on at another one. No core is asked. Cores hand over what they publish, and older outcomes come from the logs'
//! files. A position is behind one outcome, so whoever asks from the position of the last outcome that it took in gets
//! each outcome exactly once.

mod ahead;
mod archive;
mod filter;
mod keeper;
mod merge;
mod outcome_line;
mod recent;

use std::convert::Infallible;
use std::time::Duration;

use assize_domain::DomainRegistry;
use assize_domain::notation::DomainName;
use assize_metrics::Board;
use assize_wire::{DomainId, EntityId, Slot};
use axum::body::Body;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream::unfold;
use serde::Deserialize;
use tokio::sync::OwnedSemaphorePermit;

pub use archive::OutcomesStart;
pub use keeper::{Outcomes, Tap};

use crate::Problem;
use crate::after::{After, NoPosition};
use crate::guard::{Acting, deny};
use crate::notation::{domain_of, entity_of};
use filter::{Filter, Followed};
use keeper::{Begin, Wanted};
use outcome_line::Form;

/// What a request may say.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutcomesQuery {
    /// `oldest`, `now`, or a position; now if nothing is said.
    from: Option<String>,
    /// So many outcomes, then the end.
    limit: Option<String>,
    /// Whether what is published later comes, too.
    follow: Option<String>,
    /// How often an idle stream says that it lives.
    heartbeat_ms: Option<String>,
    /// `DOMAIN/ENTITY`: only the outcomes of this one.
    entity: Option<String>,
}

impl OutcomesQuery {
    fn limit(&self) -> Result<u64, Problem> {
        self.limit.as_ref().map_or(Ok(u64::MAX), |limit| {
            let problem = || Problem::malformed(format!("limit is {limit:?}; expected a number of outcomes"));
            limit.parse().map_err(|_| problem())
        })
    }

    fn heartbeat(&self) -> Result<Duration, Problem> {
        let Some(given) = &self.heartbeat_ms else { return Ok(Duration::from_millis(HEARTBEAT_MS_MAX)) };
        let ms: Option<u64> = given.parse().ok().filter(|ms| (100..=HEARTBEAT_MS_MAX).contains(ms));
        let problem =
            || Problem::malformed(format!("heartbeat_ms is {given:?}; expected 100 to {HEARTBEAT_MS_MAX}"));
        ms.map(Duration::from_millis).ok_or_else(problem)
    }

    fn entity(&self, domains: &DomainRegistry) -> Result<Option<(DomainId, EntityId)>, Problem> {
        let Some(given) = &self.entity else { return Ok(None) };
        let (domain, entity) = given
            .split_once('/')
            .ok_or_else(|| Problem::malformed(format!("entity is {given:?}; expected DOMAIN/ENTITY")))?;
        let domain: DomainId = domain_of(domains, &DomainName::Name(domain.to_owned()))?;
        Ok(Some((domain, entity_of(domains, domain, entity)?)))
    }

    fn follows(&self) -> Result<bool, Problem> {
        match self.follow.as_deref() {
            None | Some("true") => Ok(true),
            Some("false") => Ok(false),
            Some(other) => {
                Err(Problem::malformed(format!("follow is {other:?}; expected `true` or `false`")))
            }
        }
    }
}

/// Why a subscriber is given nothing more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ended {
    /// What is wanted is not kept any more; from here on everything is.
    Gone {
        /// The place.
        oldest: After,
    },
    /// The position is of a history that a restore gave up.
    Undone {
        /// The last slot that the restore kept.
        restored: Slot,
    },
    /// The replica publishes nothing (C5).
    Quarantined,
    /// Nothing has come, and the replica is not ready: others may be going on (R6).
    NotReady,
    /// The stored stream cannot be read.
    Unreadable(String),
}

impl Ended {
    fn problem(&self) -> Problem {
        match self {
            Ended::Gone { oldest } => Problem::outcomes_gone(oldest.to_string()),
            Ended::Undone { restored } => Problem::outcomes_undone(restored.0),
            Ended::Quarantined => Problem::not_ready(true),
            Ended::NotReady => Problem::not_ready(false),
            Ended::Unreadable(text) => Problem::outcomes_unreadable(text),
        }
    }
}

/// Follows the stream until the caller goes, or as far as it wanted.
pub(crate) async fn follow(
    Acting(faces, caller): Acting,
    query: Result<Query<OutcomesQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Response {
    let subscribed = async {
        if let Ok(Query(query)) = &query
            && let Ok(Begin::After(position)) = from(query, &headers)
        {
            ahead::check(&faces, position).await?;
        }
        let domains = faces.domains();
        if let Ok(Query(query)) = &query
            && let Some((domain, _)) = query.entity(&domains)?
        {
            caller.check_follow(domain, &domains).map_err(|denied| deny(&faces.gate, &denied))?;
        }
        let followed = caller.followed_domains().map(|domains| Followed { domains, by: caller.by });
        subscribe(faces.outcomes.as_ref(), (&faces.board, &domains), followed, query, &headers).await
    };
    match subscribed.await {
        Ok(response) => response,
        Err(problem) if problem.status == 503 && is_event_source(&headers) => come_back(&problem),
        Err(problem) => problem.into_response(),
    }
}

/// Whether an `EventSource` asks, as the HTML standard has it: any answer but a stream ends it for ever, and it says
/// that nobody may keep the answer.
fn is_event_source(headers: &HeaderMap) -> bool {
    let fresh =
        headers.get(header::CACHE_CONTROL).is_some_and(|value| value == "no-cache" || value == "no-store");
    fresh && form(headers) == Form::Events
}

/// A stream that tells why it ends and when to ask again: whoever reads it does so by itself.
fn come_back(problem: &Problem) -> Response {
    let text = [&b"retry: 5000\n"[..], &Form::Events.problem(problem)].concat();
    let kinds = [(header::CONTENT_TYPE, Form::Events.content_type()), (header::CACHE_CONTROL, "no-store")];
    (kinds, text).into_response()
}

async fn subscribe(
    outcomes: Option<&Outcomes>,
    (board, domains): (&Board, &DomainRegistry),
    followed: Option<Followed>,
    query: Result<Query<OutcomesQuery>, QueryRejection>,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    let Some(outcomes) = outcomes else { return Err(Problem::no_such_path("/v1/outcomes")) };
    let Query(query) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let (from, limit, follows) = (from(&query, headers)?, query.limit()?, query.follows()?);
    let (heartbeat, readings) = (query.heartbeat()?, board.read());
    if !readings.is_readable() {
        return Err(Problem::not_ready(readings.cores.iter().any(|core| core.quarantined == 1)));
    }
    let place = outcomes.places.clone().try_acquire_owned();
    let place = place.map_err(|_| Problem::too_many_subscribers(OUTCOME_SUBSCRIBERS_MAX))?;
    let opened = outcomes.open(from).await.map_err(|ended| ended.problem())?;
    let filter = Filter {
        entity: query.entity(domains)?,
        followed: followed.map(Into::into),
        keeps_positions: headers.contains_key(EVERY_POSITION),
    };
    let form = match form(headers) {
        Form::Stripes if filter.followed.is_some() => Form::Lines,
        // Only the replica is sure to have a module's types by the time of its first outcome.
        Form::Stripes if domains.fuel_gauge().is_some() => Form::Lines,
        form => form,
    };
    let through = if follows { Slot(u64::MAX) } else { opened.published };
    let subscriber = Subscriber {
        outcomes: outcomes.clone(),
        after: opened.after,
        through,
        left: limit,
        form,
        filter,
        heartbeat,
        // Where it begins is told at once: whoever is cut off before the first outcome can go on there.
        told: Vec::from([form.still(opened.after)]),
        over: false,
        _place: place,
    };
    let body = Body::from_stream(unfold(subscriber, |mut subscriber| async move {
        let bytes = subscriber.next().await?;
        Some((Ok::<_, Infallible>(bytes), subscriber))
    }));
    let kinds = [(header::CONTENT_TYPE, form.content_type()), (header::CACHE_CONTROL, "no-store")];
    // nginx would else hold outcomes back until its buffer is full.
    Ok((kinds, [("x-accel-buffering", "no")], body).into_response())
}

/// Where a caller wants to begin. A browser that comes back says where it was, whatever its address said at first.
fn from(query: &OutcomesQuery, headers: &HeaderMap) -> Result<Begin, Problem> {
    let (what, text) = match headers.get("last-event-id") {
        Some(id) => ("Last-Event-ID", id.to_str().unwrap_or("?")),
        None => ("from", query.from.as_deref().unwrap_or("now")),
    };
    match text {
        "now" => Ok(Begin::Now),
        "oldest" => Ok(Begin::Oldest),
        text => text.parse().map(Begin::After).map_err(|NoPosition| {
            Problem::malformed(format!(
                "{what} is {text:?}; expected a position as an outcome has it (SLOT.SHARD.INDEX), a SLOT, `oldest` or \
                 `now`"
            ))
        }),
    }
}

fn form(headers: &HeaderMap) -> Form {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|accepted| accepted.to_str().ok());
    let kinds = accepted
        .flat_map(|accepted| accepted.split(','))
        .map(|kind| kind.split(';').next().unwrap_or_default().trim());
    let mut forms = kinds.filter_map(|kind| {
        [Form::Events, Form::Stripes].into_iter().find(|form| kind.eq_ignore_ascii_case(form.content_type()))
    });
    forms.next().unwrap_or(Form::Lines)
}

/// Somebody who follows. What is asked for next is asked for when what came before was taken.
struct Subscriber {
    outcomes: Outcomes,
    after: After,
    through: Slot,
    left: u64,
    form: Form,
    filter: Filter,
    heartbeat: Duration,
    told: Vec<Vec<u8>>,
    over: bool,
    _place: OwnedSemaphorePermit,
}

impl Subscriber {
    /// What is sent next; none at the end.
    async fn next(&mut self) -> Option<Vec<u8>> {
        if let Some(told) = self.told.pop().filter(|told| !told.is_empty()) {
            return Some(told);
        }
        while !self.over && self.left > 0 && self.after.whole_slot() < self.through {
            let Subscriber { after, through, left, form, heartbeat, .. } = *self;
            let filter = self.filter.clone();
            match self.outcomes.next(Wanted { after, through, limit: left, form, filter, heartbeat }).await {
                Ok(batch) => {
                    (self.after, self.left) = (batch.after, left.saturating_sub(batch.outcomes));
                    if batch.outcomes > 0 {
                        return Some(batch.bytes);
                    }
                    let told = form.still(batch.after);
                    if !told.is_empty() {
                        return Some(told);
                    }
                }
                Err(ended) => {
                    self.over = true;
                    return Some(form.problem(&ended.problem()));
                }
            }
        }
        None
    }
}

/// With this header a caller hears the position of each outcome that it may not follow. The connector sends it, because
/// its stored position must keep up with the log.
const EVERY_POSITION: &str = "assize-every-position";

/// Subscribers at once. Each holds a batch at most, and what its connection has buffered.
pub const OUTCOME_SUBSCRIBERS_MAX: usize = 64;

/// After a longer silence a proxy would close the connection.
const HEARTBEAT_MS_MAX: u64 = 15_000;

/// A batch is full with so many bytes; one outcome goes beyond at most.
const BATCH_BYTES: usize = 256 << 10;

/// Chunks that are kept for whoever wants the same: some of each shard's newest.
const CHUNKS_CACHED_BYTES: usize = 64 << 20;

/// The newest outcomes of all shards that stay in memory.
const RECENT_BYTES: usize = 32 << 20;

#[cfg(test)]
mod tests;
