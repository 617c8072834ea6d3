//! Errors as problem documents (RFC 9457): what happened, and what to do.

use std::ops::Deref;
use std::time::Duration;

use assize_domain::DomainRegistry;
use assize_wire::{DomainId, LogicVersions, ShardId, Slot};
use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;

use crate::after::After;
use crate::local::LocalError;
use crate::order_problems::{LeadershipProblem, MembersProblem, UpgradeProblem};

/// A problem document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Problem {
    document: Box<assize_api::Problem>,
    /// Set if a module that this replica has not loaded yet might take the request.
    #[serde(skip)]
    pub(crate) doubt: Option<Box<Doubt>>,
}

/// What a request has asked for in vain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Doubt {
    /// None if the domain itself is unknown.
    pub(crate) domain: Option<DomainId>,
    /// The newest versions of the registry that has refused it.
    pub(crate) known: LogicVersions,
}

impl Deref for Problem {
    type Target = assize_api::Problem;

    fn deref(&self) -> &assize_api::Problem {
        &self.document
    }
}

impl Problem {
    pub(crate) fn new(status: u16, title: &'static str, detail: String) -> Problem {
        let kind = format!("urn:problem-type:assize:{}", title.to_lowercase().replace(' ', "-"));
        let document =
            assize_api::Problem { kind, status, title: title.into(), detail, ..Default::default() };
        Problem { document: Box::new(document), doubt: None }
    }

    fn with(mut self, change: impl FnOnce(&mut assize_api::Problem)) -> Problem {
        change(&mut self.document);
        self
    }

    /// The caller has proved no identity.
    pub(crate) fn unidentified(why: String) -> Problem {
        Problem::new(401, "Not identified", why)
    }

    /// The caller lacks a right.
    pub(crate) fn denied(why: String) -> Problem {
        Problem::new(403, "Missing right", why)
    }

    /// Nothing is at this path.
    #[must_use]
    pub(crate) fn no_such_path(path: &str) -> Problem {
        Problem::new(404, "No such path", format!("no route {path}; see /v1/openapi.json"))
    }

    /// The path is there, and this cannot be done with it.
    #[must_use]
    pub(crate) fn method_not_allowed(method: &str, path: &str) -> Problem {
        Problem::new(405, "Method not allowed", format!("{path} does not take {method}"))
    }

    /// The replica does not stand where the cluster does (R2), or is quarantined (C5).
    #[must_use]
    pub fn not_ready(quarantined: bool) -> Problem {
        let detail = if quarantined {
            "this replica is quarantined: it answers nobody until it has the state of the others. `assizectl status` says \
             why, and whether that comes by itself"
        } else {
            "this replica has not yet executed what the cluster has committed; ask another one, or wait"
        };
        Problem::new(503, "Not ready", detail.to_owned())
    }

    /// The same with the cause, as far as the replica knows it.
    pub(crate) fn not_ready_at(faces: &crate::Faces, readings: &assize_metrics::Readings) -> Problem {
        let plain = Problem::not_ready(readings.is_quarantined());
        match faces.bulletin.read().why_not_ready(readings) {
            Some(why) => plain.with(|problem| problem.detail = why),
            None => plain,
        }
    }

    /// Adds why the replica is not ready, if it is not: that is most likely why nothing came.
    pub(crate) fn with_cause(self, faces: &crate::Faces) -> Problem {
        match faces.bulletin.read().why_not_ready(&faces.board.read()) {
            Some(why) => self.with(|problem| problem.detail += &format!("; {why}")),
            None => self,
        }
    }

    /// What came is not what is taken.
    #[must_use]
    pub fn malformed(detail: String) -> Problem {
        Problem::new(400, "Malformed request", detail)
    }

    /// It names something that these domains lack. `lagging.rs` decides whether that is final.
    pub(crate) fn unknown(domains: &DomainRegistry, domain: Option<DomainId>, detail: String) -> Problem {
        Problem {
            doubt: Some(Box::new(Doubt { domain, known: domains.newest() })),
            ..Problem::malformed(detail)
        }
    }

    /// The body is of another kind than the one that is taken.
    #[must_use]
    pub(crate) fn not_json() -> Problem {
        let detail = "send JSON, and say so: Content-Type: application/json";
        Problem::new(415, "Unsupported media type", detail.to_owned())
    }

    /// The body is longer than the configuration allows.
    #[must_use]
    pub(crate) fn body_too_long(bytes_max: usize) -> Problem {
        let detail =
            format!("a body has at most {bytes_max} bytes here ([http] body_bytes_max): send less at once");
        Problem::new(413, "Body too long", detail)
    }

    /// A list has more events than this replica ever waits for.
    #[must_use]
    pub(crate) fn too_many_events(most: usize) -> Problem {
        let detail = format!(
            "this replica takes {most} events at once ([http] waiting_max): send them in parts, one after the other"
        );
        Problem::new(413, "Too many events", detail)
    }

    /// The request names a host that this is not.
    #[must_use]
    pub(crate) fn another_host(host: &str) -> Problem {
        let detail = format!(
            "this replica is not {host:?}: ask it by its address, by localhost, or by a name in [http] hosts of its \
             configuration"
        );
        Problem::new(421, "Another host", detail)
    }

    /// The body did not come in time.
    #[must_use]
    pub(crate) fn body_too_slow(within: Duration) -> Problem {
        Problem::new(408, "Request timeout", format!("the body did not come within {within:?}"))
    }

    /// No outcome came in time.
    #[must_use]
    pub fn undecided(after: Duration) -> Problem {
        let detail = format!("no outcome was published within {after:?}: ask again, under the same key");
        Problem::new(504, "Undecided", detail)
    }

    /// No replica answered a read in time.
    #[must_use]
    pub fn unanswered(after: Duration) -> Problem {
        let detail = format!(
            "no replica answered within {after:?}: no leader is found, or none that serves; try again"
        );
        Problem::new(504, "Unanswered", detail)
    }

    /// A shard of this replica has not given the next entities of a walk.
    #[must_use]
    pub(crate) fn unread_shard(shard: ShardId) -> Problem {
        let detail = format!(
            "shard {shard} has not given its entities: it is too busy, or has met a damaged record; try again, or ask \
             another replica"
        );
        Problem::new(504, "Unanswered", detail)
    }

    /// This replica cannot be read.
    #[must_use]
    pub(crate) fn no_local_read(error: &LocalError) -> Problem {
        Problem::new(503, "No local read", format!("{error}; try again, or ask another replica"))
    }

    /// The domain has no event that reads.
    #[must_use]
    pub(crate) fn no_verified_read(domain: &str) -> Problem {
        let detail = format!("{domain} has no event that reads an entity: ask for a linearizable read");
        Problem::new(400, "No verified read", detail)
    }

    /// An entity that is absent.
    #[must_use]
    pub(crate) fn no_such_entity(domain: &str, entity: &str, slot: Slot, after: Option<String>) -> Problem {
        let detail = format!("{domain} has no {} at slot {slot}", entity.replace('\n', "\\u000a"));
        Problem::new(404, "No such entity", detail)
            .with(|problem| (problem.slot, problem.after) = (Some(slot.0), after))
    }

    /// There are as many connections as the configuration allows.
    #[must_use]
    pub(crate) fn too_many_connections(connections_max: usize) -> Problem {
        let detail =
            format!("{connections_max} connections are open ([http] connections_max): try again later");
        Problem::new(503, "Too many connections", detail)
    }

    /// A request did not get its turn, or room for its body.
    pub(crate) fn no_turn(others: &str) -> Problem {
        let detail = format!("too many other {others} are under way: send fewer at once, or try again later");
        Problem::new(503, "Too much under way", detail)
    }

    /// Outcomes that are wanted are not kept any more.
    #[must_use]
    pub(crate) fn outcomes_gone(oldest: String) -> Problem {
        let detail = format!(
            "outcomes behind this position are not kept any more: ask from={oldest}, or from=oldest, and take what \
             is between from elsewhere"
        );
        Problem::new(410, "Outcomes gone", detail).with(|problem| problem.oldest = Some(oldest))
    }

    /// A reader has outcomes that a restore to this slot has undone.
    pub(crate) fn outcomes_undone(slot: u64) -> Problem {
        let detail = format!(
            "this cluster was restored to slot {slot}, and this position is of the history that was given up: take back \
             what you made of the outcomes after slot {slot}, then ask from={slot}"
        );
        Problem::new(409, "Outcomes undone", detail).with(|problem| problem.slot = Some(slot))
    }

    /// No replica can have given this position. It has no member `slot`: readers take a 409 with that for a restore.
    pub(crate) fn position_ahead(position: After, reached: u64) -> Problem {
        let detail = format!(
            "position {position} is not of this cluster: its leader has reached only slot {reached}. Check where the \
             position is from, or ask from=oldest"
        );
        Problem::new(409, "Position ahead", detail)
    }

    /// Only the leader could tell whether the cluster has this position, and none answers.
    pub(crate) fn position_unconfirmed(position: After, published: u64) -> Problem {
        let detail = format!(
            "this replica has published only slot {published}, and no leader says whether the cluster has reached \
             position {position}: ask another one, or wait"
        );
        Problem::new(503, "Not ready", detail)
    }

    /// The stored outcomes cannot be read.
    #[must_use]
    pub(crate) fn outcomes_unreadable(error: &str) -> Problem {
        let detail = format!("the stored outcomes cannot be read here, ask another replica: {error}");
        Problem::new(500, "Outcomes unreadable", detail)
    }

    /// As many follow the outcomes as may.
    #[must_use]
    pub(crate) fn too_many_subscribers(max: usize) -> Problem {
        let detail =
            format!("{max} callers follow the outcomes of this replica, and no more may: ask another one");
        Problem::new(503, "Too many subscribers", detail)
    }

    /// Leadership was not handed over as it was to be.
    #[must_use]
    pub fn leadership(kind: LeadershipProblem, detail: String) -> Problem {
        let (status, title, leader) = kind.parts();
        Problem::new(status, title, detail).with(|problem| problem.leader = leader)
    }

    /// The cluster did not switch to the version that was ordered.
    #[must_use]
    pub fn upgrade(kind: UpgradeProblem, detail: String) -> Problem {
        let (status, title, leader) = kind.parts();
        Problem::new(status, title, detail).with(|problem| problem.leader = leader)
    }

    pub(crate) fn not_purged(detail: String) -> Problem {
        Problem::new(409, "Not purged", detail)
    }

    /// A query was rejected, is invalid, or its logic failed. The detail begins with the reason's name.
    pub(crate) fn query_failed(detail: String) -> Problem {
        Problem::new(422, "Query failed", detail)
    }

    /// The list was not changed as it was ordered.
    #[must_use]
    pub fn members(kind: MembersProblem, detail: String) -> Problem {
        let (status, title, leader) = kind.parts();
        Problem::new(status, title, detail).with(|problem| problem.leader = leader)
    }

    /// The same, of a part of what came.
    #[must_use]
    pub fn within(mut self, part: &str) -> Problem {
        self.document.detail = format!("{part}: {}", self.detail);
        self
    }

    /// The same of an event with `since`, for which `expired` is proof.
    pub(crate) fn of_all_copies(mut self) -> Problem {
        if self.title == DEADLINE_PASSED {
            "the deadline has passed: no copy of the event took effect, and none will"
                .clone_into(&mut self.document.detail);
        }
        self
    }

    pub(crate) fn another_cluster(own: &str) -> Problem {
        let detail = format!(
            "this is cluster {own}, and the header Assize-Cluster names another one. Nothing was done"
        );
        Problem::new(409, "Another cluster", detail)
    }

    pub(crate) fn transaction_too_large(limit: &str) -> Problem {
        Problem::new(413, "Transaction too large", format!("{limit}, and is never split. Nothing was sent"))
    }
}

pub(crate) const DEADLINE_PASSED: &str = "Deadline passed";
pub(crate) const NO_ROOM_FOR_KEYS: &str = "No room for keys";

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let kind = [(header::CONTENT_TYPE, "application/problem+json")];
        // Keys run out by the hour, and all else that is in the way passes in a moment.
        let after = if self.title == NO_ROOM_FOR_KEYS { "60" } else { "1" };
        let retry = (status == StatusCode::SERVICE_UNAVAILABLE).then_some([(header::RETRY_AFTER, after)]);
        let doubt = self.doubt.as_deref().copied().map(axum::Extension);
        (status, kind, retry, doubt, Json(self)).into_response()
    }
}
