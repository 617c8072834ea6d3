//! `GET /v1/cluster`: all replicas, as this one sees them. It asks the others for their status, at most once in a while
//! and only while somebody wants to know, so that a page in a browser needs to reach one replica only.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_api::{ClusterStatus, ReplicaSeen, Role};
use assize_gate::Gate;
use assize_node::access::Caller;
use assize_wire::ReplicaId;
use axum::Json;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::{Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::Faces;
use crate::guard::Acting;
use crate::status::{status_for, withhold};

/// What is known of the others.
#[derive(Clone, Debug, Default)]
pub struct Neighbours(Arc<Mutex<Seen>>);

#[derive(Debug, Default)]
struct Seen {
    asked_at: Option<Instant>,
    /// By replica.
    last: BTreeMap<u8, LastSeen>,
}

#[derive(Clone, Debug, Default)]
struct LastSeen {
    client: Option<String>,
    http: Option<String>,
    problem: Option<String>,
    status: Option<(Instant, Value)>,
}

/// The status of another replica stays JSON: it may be of another release, with other members.
pub(crate) async fn cluster(Acting(faces, caller): Acting) -> Json<ClusterStatus<Value>> {
    let (own, list) = (faces.about.replica, faces.bulletin.read().list);
    let mut seen = faces.neighbours.0.lock().await;
    let has_changed: bool = !seen.last.keys().eq(faces.bulletin.read().places.keys());
    if has_changed || seen.asked_at.is_none_or(|asked| asked.elapsed() >= ClusterStatus::ASKED_EVERY) {
        seen.ask(&faces).await;
    }
    let replicas = seen.last.iter().map(|(&replica, last)| {
        let is_learner = list.as_ref().is_some_and(|list| !list.summary().voters.has(ReplicaId(replica)));
        let role = if is_learner { Role::Learner } else { Role::Voter };
        if replica == own {
            let status = serde_json::to_value(status_for(&faces, &caller)).expect("a status is JSON");
            return ReplicaSeen {
                replica,
                role,
                http: last.http.clone(),
                client: last.client.clone(),
                reached: true,
                age_ms: Some(0),
                problem: None,
                status: Some(status),
            };
        }
        ReplicaSeen {
            replica,
            role,
            http: last.http.clone(),
            client: last.client.clone(),
            reached: last.problem.is_none(),
            age_ms: last.status.as_ref().map(|(at, _)| at.elapsed().as_millis() as u64),
            problem: last.problem.clone(),
            status: last.status.as_ref().map(|(_, status)| shown_to(&caller, status.clone())),
        }
    });
    Json(ClusterStatus { seen_by: own, replicas: replicas.collect() })
}

fn shown_to(caller: &Caller, mut status: Value) -> Value {
    for alarm in status.get_mut("alarms").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(Value::String(text)) = alarm.get_mut("text") {
            withhold(text, caller);
        }
    }
    status
}

impl Seen {
    /// Asks all others side by side.
    async fn ask(&mut self, faces: &Faces) {
        let places = faces.bulletin.read().places;
        self.last.retain(|replica, _| places.contains_key(replica));
        let mut asked = JoinSet::new();
        for (&replica, place) in &places {
            let last = self.last.entry(replica).or_default();
            let http = place.http();
            last.client = place.ports.map(|ports| shown(&place.host, ports.client));
            last.http = http.as_ref().map(|(host, port)| shown(host, *port));
            if replica == faces.about.replica {
                continue;
            }
            let gate = Arc::clone(&faces.gate);
            match (http, place.ports) {
                (Some((host, port)), _) => drop(asked.spawn(async move {
                    let answer = timeout(ANSWERED_WITHIN, ask(&gate, replica.into(), &host, port)).await;
                    (replica, answer.unwrap_or_else(|_| Err(format!("no answer within {ANSWERED_WITHIN:?}"))))
                })),
                (None, Some(_)) => last.problem = Some("it is not asked by HTTP ([listen] http)".to_owned()),
                (None, None) => {
                    last.problem = Some("not connected since this replica was started".to_owned())
                }
            }
        }
        while let Some(answer) = asked.join_next().await {
            let Ok((replica, answer)) = answer else { continue };
            let last = self.last.entry(replica).or_default();
            match answer.map(|status| check_sender(status, &faces.about.cluster, replica)) {
                Ok(Ok(status)) => (last.problem, last.status) = (None, Some((Instant::now(), status))),
                // Its addresses go, too, so that no tool sends a request there.
                Ok(Err(stranger)) => *last = LastSeen { problem: Some(stranger), ..LastSeen::default() },
                Err(problem) => last.problem = Some(problem),
            }
        }
        self.asked_at = Some(Instant::now());
    }
}

/// The address of a replica that has ended may be another one's by now. Without TLS only the status shows that.
fn check_sender(status: Value, cluster: &str, replica: u8) -> Result<Value, String> {
    match (status["cluster"].as_str(), status["replica"].as_u64()) {
        (Some(other), _) if other != cluster => {
            Err(format!("it is a replica of another cluster: {other:.32}, and not {cluster}"))
        }
        (Some(_), Some(number)) if number == u64::from(replica) => Ok(status),
        (Some(_), Some(number)) => Err(format!("replica {number} answers at its address")),
        _ => Err("its answer is not the status of a replica".to_owned()),
    }
}

/// One question on a connection of its own.
async fn ask(gate: &Gate, replica: usize, host: &str, port: u16) -> Result<Value, String> {
    let failed = |error: io::Error| error.to_string();
    let stream = gate.dial_http(replica, (host, port)).await.map_err(failed)?;
    let broken = |error: hyper::Error| error.to_string();
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
    let connection = tokio::spawn(connection);
    let request = Request::get("/v1/status").header(header::HOST, shown(host, port));
    let request = request.body(Empty::<Bytes>::new()).map_err(|error| error.to_string())?;
    let answer = sender.send_request(request).await.map_err(broken)?;
    let status = answer.status();
    let body = Limited::new(answer.into_body(), STATUS_BYTES_MAX).collect().await;
    connection.abort();
    let body = body.map_err(|error| error.to_string())?.to_bytes();
    if status != StatusCode::OK {
        return Err(format!("it answers {status}"));
    }
    serde_json::from_slice(&body).map_err(|error| format!("it answers what is no JSON: {error}"))
}

/// As it stands in a URL.
pub(crate) fn shown(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// On a network that serves a cluster, a status that takes longer is news by itself.
const ANSWERED_WITHIN: Duration = Duration::from_millis(700);

/// A status is some kilobytes; many shards make it more.
const STATUS_BYTES_MAX: usize = 8 << 20;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_replica_that_was_asked_counts_as_reached() {
        let own = json!({"cluster": "c1", "replica": 1, "ready": true});
        assert_eq!(check_sender(own.clone(), "c1", 1), Ok(own.clone()));
        assert!(check_sender(own.clone(), "c1", 2).unwrap_err().contains("replica 1 answers"));
        assert!(check_sender(own, "c2", 1).unwrap_err().contains("another cluster: c1, and not c2"));
        assert!(check_sender(json!([]), "c1", 1).is_err());
    }
}
