//! Who calls, and whether it may (S4). This comes before a request's body is read.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use assize_domain::notation::DomainName;
use assize_gate::{Entry, Gate, Happened, Port, Proof, Seat};
use assize_node::access::{Caller, Denied, Right};
use assize_wire::DomainId;
use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::{FromRequestParts, MatchedPath, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_body_util::BodyExt;
use serde_json::Value;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::{sleep, timeout};

use crate::failed::ids::{IDS_MAX, id_of};
use crate::hosts::Reached;
use crate::needs::{Needs, ROUTES};
use crate::notation::{domain_name, domain_of, public_domains};
use crate::shares::Shares;
use crate::status::leader_of;
use crate::{Faces, Problem};

/// One connection.
pub(crate) struct Visit {
    from: IpAddr,
    pub(crate) reached: Option<Reached>,
    pub(crate) proof: Proof,
    /// Its place among the strangers, and then among the `connections_max` of `shares`.
    seat: Arc<Seat>,
    pub(crate) shares: Arc<Shares>,
    place: OnceLock<OwnedSemaphorePermit>,
    /// Ends the connection.
    pub(crate) closer: Arc<Notify>,
    /// Who made the last request.
    last: Mutex<Option<(Proof, Caller)>>,
    /// Makes it count among the connections without a proof.
    anonymous: OnceLock<Arc<()>>,
}

impl Visit {
    pub(crate) fn new(
        from: IpAddr,
        reached: Option<Reached>,
        proof: Proof,
        seat: Arc<Seat>,
        shares: Arc<Shares>,
    ) -> Visit {
        Visit {
            from,
            reached,
            proof,
            seat,
            shares,
            place: OnceLock::new(),
            closer: Arc::default(),
            last: Mutex::default(),
            anonymous: OnceLock::new(),
        }
    }

    /// A listed certificate ends the bounds on strangers: a pool opens its connections long before it asks.
    pub(crate) async fn welcome(&self, gate: &Gate) {
        if matches!(self.proof, Proof::Certificate(_)) && gate.identify(&self.proof, self.from).is_ok() {
            self.find_place().await;
        }
    }

    /// Moves it from the strangers to the connections that count, unless those are too many.
    pub(crate) async fn find_place(&self) {
        self.settle(self.shares.find_place().await);
    }

    pub(crate) fn has_place(&self) -> bool {
        self.place.get().is_some()
    }

    fn settle(&self, place: Option<OwnedSemaphorePermit>) {
        if let Some(place) = place {
            self.place.get_or_init(|| place);
            self.seat.leave();
        }
    }

    /// Ends when its caller has lost a right, since a stream of outcomes would go on for ever (S18).
    pub(crate) async fn cut_off(&self, gate: &Gate) {
        loop {
            // The gate reads its files no more often than this.
            sleep(Duration::from_secs(1)).await;
            let Some((proof, was)) = self.last.lock().unwrap_or_else(PoisonError::into_inner).clone() else {
                continue;
            };
            let why = match gate.identify(&proof, self.from) {
                Ok(now) if was.may.iter().all(|right| now.check(*right).is_ok()) => continue,
                Ok(_) => "it has lost a right".to_owned(),
                Err(why) => why,
            };
            return gate.note(Entry::of(Happened::Cut, Port::Http, &was, why));
        }
    }

    /// The caller of a request; none for a stranger on a route that needs none.
    pub(crate) fn admit(
        &self,
        faces: &Faces,
        request: &Parts,
        needs: Needs,
    ) -> Result<Option<Caller>, Problem> {
        let gate: &Gate = &faces.gate;
        let proof = self
            .proof
            .with_authorization(request.headers.get(header::AUTHORIZATION).map(HeaderValue::as_bytes));
        let caller = match gate.identify(&proof, self.from) {
            Ok(caller) => caller,
            Err(_) if needs == Needs::Nothing || needs == Needs::Tls && !proof.is_plain() => {
                return Ok(None);
            }
            Err(why) => {
                gate.refuse(Port::Http, self.from, &why, &proof);
                return Err(Problem::unidentified(why));
            }
        };
        if !self.has_place() {
            self.settle(self.shares.free_place());
        }
        // A supervisor would end a replica that is only full (B32).
        if !self.has_place() && needs == Needs::Nothing {
            return Ok(None);
        }
        if !self.has_place() {
            return Err(Problem::too_many_connections(faces.limits.connections_max));
        }
        if matches!(needs, Needs::Nothing | Needs::Tls) {
            return Ok(Some(caller));
        }
        let before =
            self.last.lock().unwrap_or_else(PoisonError::into_inner).replace((proof.clone(), caller.clone()));
        if before.is_none_or(|(_, before)| before.by != caller.by) {
            gate.login(Port::Http, &caller, &proof);
        }
        if caller.by.is_nobody() {
            gate.count_anonymous_request();
            self.anonymous.get_or_init(|| gate.count_anonymous_connection());
        }
        match needs {
            Needs::Right(right) => require(gate, &caller, right)?,
            Needs::ForDomain(right) => {
                caller.check_for_some_domain(right).map_err(|denied| deny(gate, &denied))?
            }
            _ => {}
        }
        Ok(Some(caller))
    }

    pub(crate) async fn refuse(
        &self,
        faces: &Faces,
        head: &Parts,
        mut body: Body,
        problem: Problem,
    ) -> Response {
        // A connection that is closed with bytes unread takes the answer with it. A stranger's seat bounds this.
        if !head.headers.contains_key(header::EXPECT) {
            self.seat.allow(2 * faces.limits.body_bytes_max);
            let _ = timeout(DRAINED_WITHIN, async { while let Some(Ok(_)) = body.frame().await {} }).await;
        }
        ((problem.status == 401).then_some([(header::WWW_AUTHENTICATE, "Bearer")]), problem).into_response()
    }
}

pub(crate) fn needs(request: &Parts) -> Needs {
    let Some(matched) = request.extensions.get::<MatchedPath>() else { return Needs::Identity };
    let of_path = || ROUTES.iter().filter(|(path, ..)| *path == matched.as_str());
    let route = of_path().find(|(_, method, _)| *method == request.method).or_else(|| of_path().next());
    // A route that somebody forgot to list is for nobody.
    route.map_or(Needs::Right(Right::Replicate), |(.., needs)| *needs)
}

pub(crate) fn require(gate: &Gate, caller: &Caller, right: Right) -> Result<(), Problem> {
    caller.check(right).map_err(|denied| deny(gate, &denied))
}

/// The domain of this name, if the caller may read it.
pub(crate) fn readable(faces: &Faces, caller: &Caller, name: &DomainName) -> Result<DomainId, Problem> {
    let domains = faces.domains();
    let domain = domain_of(&domains, name)?;
    caller.check_read(domain, &domains).map_err(|denied| deny(&faces.gate, &denied))?;
    Ok(domain)
}

pub(crate) fn deny(gate: &Gate, denied: &Denied) -> Problem {
    Problem::denied(gate.deny(Port::Http, denied))
}

/// Notes an operator's order before it is carried out, and how it ended (S24).
pub(crate) async fn audited(Acting(faces, caller): Acting, request: Request, next: Next) -> Response {
    // Both bodies are in memory already.
    let (head, body) = request.into_parts();
    let (path, order) = (head.uri.path().to_owned(), to_bytes(body, usize::MAX).await.unwrap_or_default());
    let what = match (serde_json::from_slice::<Value>(&order).unwrap_or_default(), path.as_str()) {
        // What is no order may be somebody's event, which the log must not show (S25).
        (order, "/v1/members") if crate::members::is_order(&order) => {
            format!("POST {path} {:.400}", order.to_string())
        }
        (order, "/v1/failed/rerun" | "/v1/failed/drop") => {
            let ids = order["ids"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let ids = ids.filter(|id| id_of(id).is_ok()).take(IDS_MAX);
            ids.fold(format!("POST {path}"), |what, id| what + " " + id)
        }
        (order, _) => {
            format!("POST {path}{}", order["to"].as_u64().map(|to| format!(" to {to}")).unwrap_or_default())
        }
    };
    faces.gate.note(Entry::of(Happened::Command, Port::Http, &caller, what.clone()));
    // A task of its own notes the end, also if the caller hangs up.
    let carried_out = tokio::spawn(async move {
        let response = next.run(Request::from_parts(head, order.into())).await;
        faces.gate.note(Entry::of(
            Happened::Result,
            Port::Http,
            &caller,
            format!("{what}: {}", response.status()),
        ));
        response
    });
    carried_out.await.expect("a panic ends the process")
}

/// A request's caller, and the faces with a gateway that acts for it.
pub(crate) struct Acting(pub(crate) Faces, pub(crate) Caller);

impl FromRequestParts<Faces> for Acting {
    type Rejection = Infallible;

    async fn from_request_parts(request: &mut Parts, faces: &Faces) -> Result<Acting, Infallible> {
        let caller: &Caller = request.extensions.get().expect("the route needs an identity");
        Ok(Acting(Faces { gateway: faces.gateway.acting_for(caller.by), ..faces.clone() }, caller.clone()))
    }
}

/// `GET /v1/whoami`: the caller, and the little that every tool must know of the replica.
pub(crate) async fn whoami(Acting(faces, caller): Acting) -> Json<assize_api::Caller> {
    // Without a leader the answer still comes, with this replica's own time.
    if faces.board.read().control.leader > 0 {
        let _ = timeout(CLOCK_WITHIN, faces.gateway.hear_clock()).await;
    }
    let (about, readings) = (faces.about_now(), faces.board.read());
    let domains = faces.domains();
    let may: Vec<String> = caller.may.iter().map(|right| right.name(&domains)).collect();
    let places = faces.bulletin.read().places;
    Json(assize_api::Caller {
        addresses: places
            .values()
            .filter_map(crate::Place::http)
            .map(|(host, port)| crate::cluster::shown(&host, port))
            .collect(),
        domain_names: public_domains(&domains).into_iter().map(|id| domain_name(&domains, id)).collect(),
        identity: caller.by.name().map(str::to_owned),
        may,
        cluster: Some(about.cluster),
        replica: about.replica,
        keys_live_ms: Some(about.keys_live.as_millis() as u64),
        ready: Some(readings.is_ready()),
        leader: leader_of(&readings.control),
    })
}

const CLOCK_WITHIN: Duration = Duration::from_millis(500);

/// Less than a stranger's seat lasts.
const DRAINED_WITHIN: Duration = Duration::from_secs(4);
