//! `POST /v1/queries`, and lists by an index: answers that hold at one position of the log (A6).

use std::time::Duration;

use assize_api::{EntityAnswer, QueryResult, ReadConsistency};
use assize_client::{AnswerOwned, EntityRead, NewEvent, QueryAnswer};
use assize_domain::notation::{DomainName, ExactJson};
use assize_domain::reach::ReachReason;
use assize_domain::{Domain, Payload, TransactionReason};
use assize_node::access::is_inspection;
use assize_wire::event::{Event, encode_event};
use assize_wire::outcome::Status;
use assize_wire::{DomainId, EntityId, EventKey, Slot, StreamTime};
use axum::Json;
use axum::body::Bytes;
use axum::http::HeaderMap;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::entities::entity_answer;
use crate::events::is_json;
use crate::gateway::Order;
use crate::guard::{Acting, readable};
use crate::notation::{domain_name, entity_of, event_of, inspected, inspection_of};
use crate::scan_request::{Origin, ScanRequest, cursor_of};
use crate::{After, Faces, Problem};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct QueryBody {
    domain: DomainName,
    #[serde(default)]
    consistency: ReadConsistency,
    event: Option<ExactJson>,
    scan: Option<ScanRequest>,
    entities: Option<Vec<String>>,
}

pub(crate) async fn query(
    Acting(faces, caller): Acting,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Json<QueryResult>, Problem> {
    if !is_json(&headers) {
        return Err(Problem::not_json());
    }
    let body: QueryBody =
        serde_json::from_slice(&body).map_err(|error| Problem::malformed(error.to_string()))?;
    let asker = Asker {
        faces: &faces,
        domain: readable(&faces, &caller, &body.domain)?,
        consistency: body.consistency,
        is_scan: body.scan.is_some(),
    };
    let result: QueryResult = match (body.event, body.scan, body.entities) {
        (Some(ExactJson(event)), None, None) => asker.event(&event).await?,
        (None, Some(scan), None) => asker.scan(scan).await?,
        (None, None, Some(names)) => asker.entities(&names).await?,
        _ => return Err(Problem::malformed("a query has one of `event`, `scan` and `entities`".to_owned())),
    };
    Ok(Json(result))
}

/// The page that these parameters of a list ask for.
pub(crate) async fn scan_by(
    faces: &Faces,
    domain: DomainId,
    parameters: Vec<(String, String)>,
) -> Result<QueryResult, Problem> {
    let scan = ScanRequest::of_parameters(parameters)?;
    Asker { faces, domain, consistency: ReadConsistency::Linearizable, is_scan: true }.scan(scan).await
}

struct Asker<'a> {
    faces: &'a Faces,
    domain: DomainId,
    consistency: ReadConsistency,
    is_scan: bool,
}

impl Asker<'_> {
    async fn event(&self, event: &Value) -> Result<QueryResult, Problem> {
        let (domains, query) = (&self.faces.domains(), event_of(&self.faces.domains(), self.domain, event)?);
        if !is_inspection(domains, self.domain, query.version, &query.bytes) {
            return Err(Problem::malformed(
                "this event is no `#[query]`: submit it to /v1/events".to_owned(),
            ));
        }
        self.try_outside_log(&query).await?;
        let (after, response) = self.ask(query).await?;
        let response: Value =
            domains.response_to_json(self.domain, (Status::Applied, 0), None, &response).unwrap_or_default();
        Ok(QueryResult { slot: after.slot().0, after: after.to_string(), response, ..QueryResult::default() })
    }

    async fn scan(&self, request: ScanRequest) -> Result<QueryResult, Problem> {
        let domains = self.faces.domains();
        let reach = domains.newest_of(self.domain).and_then(Domain::reach);
        let unknown = |detail: String| Problem::unknown(&domains, Some(self.domain), detail);
        let reach = reach.ok_or_else(|| unknown("this domain has no indexes".to_owned()))?;
        let origin = Origin { cluster: self.faces.about.cluster.clone(), domain: self.domain.0 };
        let scan = request.resolve(&origin, reach).map_err(|problem| match problem.status {
            400 => unknown(problem.detail.clone()),
            _ => problem,
        })?;
        let query = reach.scan(&scan).map_err(|error| unknown(error.to_string()))?;
        let (after, response) = self.ask(query).await?;
        let page = reach
            .page(&response)
            .ok_or_else(|| Problem::query_failed("the leader's answer is no page".to_owned()))?;
        let entities = page
            .entities
            .iter()
            .map(|(entity, state)| self.shown(*entity, (self.consistency, after.slot()), state))
            .collect();
        let next = (!page.next.is_empty()).then(|| cursor_of(origin, scan, page.next));
        Ok(QueryResult {
            slot: after.slot().0,
            after: after.to_string(),
            entities,
            next,
            response: Value::Null,
        })
    }

    /// They may have any homes, so this is a transaction of verified reads.
    async fn entities(&self, names: &[String]) -> Result<QueryResult, Problem> {
        if names.is_empty() {
            return Err(Problem::malformed("`entities` is empty: name at least one entity".to_owned()));
        }
        let (domains, domain) = (&self.faces.domains(), self.domain);
        let ids: Vec<EntityId> =
            names.iter().map(|name| entity_of(domains, domain, name)).collect::<Result<_, _>>()?;
        let reads = ids.iter().map(|id| {
            inspection_of(domains, domain, *id).map(|read| NewEvent::new(domain, read.version, read.bytes))
        });
        let reads: Vec<NewEvent> = reads
            .collect::<Option<_>>()
            .ok_or_else(|| Problem::no_verified_read(&domain_name(domains, domain)))?;
        let answer = self
            .log(
                NewEvent::all(&reads)
                    .map_err(|error| Problem::malformed(error.to_string()).within("entities"))?,
            )
            .await?;
        let at = (ReadConsistency::Verified, answer.position.slot);
        let found = |(id, read): (&EntityId, AnswerOwned)| {
            Some(self.shown(*id, at, &inspected(domains, domain, &read.response)??))
        };
        Ok(QueryResult {
            slot: at.1.0,
            after: After::Outcome(answer.position).to_string(),
            entities: ids.iter().zip(answer.members()).filter_map(found).collect(),
            ..QueryResult::default()
        })
    }

    /// Under its whole name, also where the engine has only a hash of that.
    fn shown(&self, entity: EntityId, at: (ReadConsistency, Slot), state: &[u8]) -> EntityAnswer {
        let mut answer: EntityAnswer = entity_answer(&self.faces.domains(), (self.domain, entity), at, state);
        if let (Some((kind, _)), Some(id)) = (answer.entity.split_once(":~"), answer.state["id"].as_str()) {
            answer.entity = format!("{kind}:{id}");
        }
        answer
    }

    /// The response of a query, and where it holds. A scan runs no rule of the domain, so it goes to the
    /// next leader if one is lost (U35).
    async fn ask(&self, Payload { version, bytes }: Payload) -> Result<(After, Vec<u8>), Problem> {
        let (query, within) = (NewEvent::new(self.domain, version, bytes), self.faces.limits.request_timeout);
        let read = async {
            loop {
                let read = self.read(&query).await?;
                let answer = read
                    .as_ref()
                    .and_then(|read| QueryAnswer::parse(read.state.as_ref()?).zip(Some(read.slot)));
                if !self.is_scan
                    || answer
                        .as_ref()
                        .is_none_or(|(answer, _)| answer.reason != ReachReason::QueryLost.number())
                {
                    return Ok::<_, Problem>(answer);
                }
            }
        };
        let read = timeout(within, read).await.map_err(|_| match self.is_catching_up() {
            true => Problem::not_ready_at(self.faces, &self.faces.board.read()),
            false => Problem::unanswered(within).with_cause(self.faces),
        })??;
        let needs_log = [ReachReason::SeveralHomes, ReachReason::NoQuery].map(ReachReason::number);
        match read {
            Some((answer, slot)) if !needs_log.contains(&answer.reason) => self
                .check(answer.status, answer.reason, &answer.response)
                .map(|()| (After::Slot(slot), answer.response)),
            _ => self.log(query).await.map(|answer| (After::Outcome(answer.position), answer.response)),
        }
    }

    /// A rule that hangs stops one replica outside the log, and all of them in it (D8).
    async fn try_outside_log(&self, query: &Payload) -> Result<(), Problem> {
        if self.consistency != ReadConsistency::Verified {
            return Ok(());
        }
        let within = self.faces.limits.request_timeout;
        let query = NewEvent::new(self.domain, query.version, query.bytes.clone());
        let tried = timeout(within, self.faces.gateway.query(query)).await;
        let read = tried
            .map_err(|_| Problem::unanswered(within).with_cause(self.faces))?
            .map_err(Problem::of_gateway)?;
        match read.state.as_deref().and_then(QueryAnswer::parse) {
            Some(lost) if lost.reason == ReachReason::QueryLost.number() => {
                self.check(lost.status, lost.reason, &[])
            }
            _ => Ok(()),
        }
    }

    fn is_catching_up(&self) -> bool {
        let readings = self.faces.board.read();
        !readings.is_readable() && !readings.is_quarantined()
    }

    /// Without the log, if that may be.
    async fn read(&self, query: &NewEvent) -> Result<Option<EntityRead>, Problem> {
        let (faces, mut bytes) = (self.faces, Vec::new());
        while self.consistency != ReadConsistency::Verified && self.is_catching_up() {
            sleep(LOOKED_AGAIN_AFTER).await;
        }
        match self.consistency {
            ReadConsistency::Verified => Ok(None),
            ReadConsistency::Linearizable => {
                faces.gateway.query(query.clone()).await.map(Some).map_err(Problem::of_gateway)
            }
            ReadConsistency::Local => {
                encode_event(
                    &mut bytes,
                    EventKey(0),
                    StreamTime(0),
                    query.domain,
                    query.version,
                    &query.payload,
                )
                .map_err(|error| Problem::malformed(error.to_string()))?;
                let (event, _) = Event::parse(&bytes).expect("it was just encoded");
                faces
                    .local
                    .query(faces.gateway.by(), event)
                    .await
                    .map(Some)
                    .map_err(|error| Problem::no_local_read(&error))
            }
        }
    }

    /// As an ordinary event.
    async fn log(&self, query: NewEvent) -> Result<AnswerOwned, Problem> {
        let within = self.faces.limits.request_timeout;
        let submitted =
            timeout(within, self.faces.gateway.reading().submit(vec![query].into(), Order::Any)).await;
        let one = submitted
            .map_err(|_| Problem::unanswered(within).with_cause(self.faces))?
            .map_err(Problem::of_gateway)?
            .remove(0);
        match one.answer {
            Some(answer) if answer.first_status.is_recorded() || answer.first_status == Status::Invalid => {
                self.check(answer.first_status, answer.reason, &answer.response).map(|()| answer)
            }
            _ => Err(Problem::of(&one, None).unwrap_or_else(|| Problem::unanswered(within))),
        }
    }

    fn check(&self, status: Status, reason: u16, response: &[u8]) -> Result<(), Problem> {
        let (domains, domain) = (&self.faces.domains(), self.domain);
        Err(Problem::query_failed(
            match (status, domains.reason_name(domain, reason), domains.explain(domain, reason, response)) {
                (Status::Applied, ..) => return Ok(()),
                // This replica has encoded the scan, so only its index can be unknown.
                (_, Some(name), _) if self.is_scan && name == "malformed" => INDEX_NOT_IN_FORCE.to_owned(),
                // Only `entities` makes a transaction, and its caller knows of none.
                _ if reason == TransactionReason::TooLarge.number() => TOO_MANY_NAMES.to_owned(),
                (_, Some(name), Some(words)) if name != words => format!("{name}: {words}"),
                (_, Some(name), _) => name,
                _ => format!("{status}: the replica's log says why"),
            },
        ))
    }
}

const LOOKED_AGAIN_AFTER: Duration = Duration::from_millis(10);

const INDEX_NOT_IN_FORCE: &str = "malformed: this index is not in force yet. `assizectl status` shows the backfill \
    that fills it. After that a publish or `[logic]` must bring in the version that reads it";

const TOO_MANY_NAMES: &str = "too_large: ask for fewer entities at once. Each name counts with the largest response of its domain, \
    also if the entity is small or absent";
