//! `PUT /v1/domains/{domain}/module` and `POST /v1/domains/{domain}/back`: an author changes a domain's rules.

use std::net::IpAddr;
use std::sync::{Arc, Weak};

use assize_api::PublishAnswer;
use assize_gate::{Entry, Happened, Port};
use assize_node::access::{Caller, ModuleName, Right};
use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{JsonRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode};
use serde::Deserialize;
use tokio::sync::oneshot;

use crate::guard::{Acting, require};
use crate::order_problems::UpgradeProblem;
use crate::whole::{Named, Whole, number, read};
use crate::{Bulletin, Faces, Problem};

/// Hands an order to the replica's publisher. False if too many wait there.
pub type Publish = Arc<dyn Fn(PublishOrder) -> bool + Send + Sync>;

/// One request of a caller who has the right.
pub struct PublishOrder {
    /// The name of the domain.
    pub domain: String,
    /// What it is to run.
    pub wish: PublishWish,
    /// It lives while the caller waits for the answer.
    pub caller: Weak<()>,
    /// The replica's alarms, which say why its log does not get on.
    pub bulletin: Arc<Bulletin>,
    /// Hears how it has ended.
    pub ended: Box<dyn FnOnce(Result<PublishAnswer, NotPublished>) + Send>,
}

/// See [`PublishOrder::wish`].
pub enum PublishWish {
    /// This `.wasm` file.
    Module(Vec<u8>),
    /// The code before this version.
    Back(u16),
    /// The same, unless that version has gone back itself.
    BackOnce(u16),
}

/// Why the wanted rules are not in force, in words for their author.
pub enum NotPublished {
    /// The file is no module that any cluster takes.
    BadModule(String),
    /// This cluster does not take it as things stand.
    Refused(String),
    /// The caller should ask the leader.
    NotLeading(String),
    /// They may be in force. The caller should ask again.
    Unconfirmed(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackBody {
    #[serde(deserialize_with = "number")]
    from: u16,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackQuery {
    #[serde(default)]
    once: bool,
}

impl Named for BackBody {
    const NAME: &'static str = "an object with the version in force, such as {\"from\": 3}";
}

type Answer = Result<(StatusCode, Json<PublishAnswer>), Problem>;

pub(crate) async fn module(
    Acting(faces, caller): Acting,
    headers: HeaderMap,
    path: Result<Path<String>, PathRejection>,
    file: Bytes,
) -> Answer {
    let domain = permitted(&faces, &caller, &headers, path)?;
    order(&faces, caller, domain, PublishWish::Module(file.into())).await
}

pub(crate) async fn back(
    Acting(faces, caller): Acting,
    headers: HeaderMap,
    path: Result<Path<String>, PathRejection>,
    query: Result<Query<BackQuery>, QueryRejection>,
    body: Result<Json<Whole<BackBody>>, JsonRejection>,
) -> Answer {
    let domain = permitted(&faces, &caller, &headers, path)?;
    let Query(query) = query.map_err(|error| Problem::malformed(error.body_text()))?;
    let wish = if query.once { PublishWish::BackOnce } else { PublishWish::Back };
    order(&faces, caller, domain, wish(read(body)?.from)).await
}

/// The domain in the path, if the caller may publish it (Z13).
fn permitted(
    faces: &Faces,
    caller: &Caller,
    headers: &HeaderMap,
    path: Result<Path<String>, PathRejection>,
) -> Result<String, Problem> {
    let Path(domain) = path.map_err(|error| Problem::malformed(error.body_text()))?;
    let name = ModuleName::of(&domain).ok_or_else(|| {
        Problem::malformed(
            "a domain's name has at most 64 lower-case letters, digits, - and _, and begins with a letter"
                .into(),
        )
    })?;
    if faces.gate.has_tls() && !(faces.gate.publish_on_loopback && caller.by.is_nobody()) {
        require(&faces.gate, caller, Right::Publish(name))?;
    } else if let Some(why) = why_not_local(caller.from, headers) {
        faces.gate.note(Entry::refusal(Port::Http, caller.from, why));
        return Err(Problem::denied(why.into()));
    }
    Ok(domain)
}

/// Why a caller without a certificate is no program on this host. A proxy and a browser call from loopback, too, but
/// for somebody else.
fn why_not_local(from: IpAddr, headers: &HeaderMap) -> Option<&'static str> {
    if !from.to_canonical().is_loopback() {
        Some("without certificates only loopback may publish: do it on the leader's host, or set up `[tls]`")
    } else if FOR_OTHERS.iter().any(|name| headers.contains_key(*name)) {
        Some(
            "without certificates no proxy and no web page may publish: ask the leader directly on its host, or set up `[tls]`",
        )
    } else {
        None
    }
}

async fn order(faces: &Faces, caller: Caller, domain: String, wish: PublishWish) -> Answer {
    let what = match &wish {
        PublishWish::Module(file) => format!("publish {domain}, {} bytes", file.len()),
        PublishWish::Back(from) | PublishWish::BackOnce(from) => {
            format!("publish {domain}, back from version {from}")
        }
    };
    let gate = Arc::clone(&faces.gate);
    gate.note_now_and_then(Entry::of(Happened::Command, Port::Http, &caller, what.clone()));
    let (answer, answered) = oneshot::channel();
    // The publisher notes the end, so it is in the audit log also if the caller hangs up.
    let ended = move |end: Result<PublishAnswer, NotPublished>| {
        if let Some(words) = audited(&end) {
            gate.note(Entry::of(Happened::Result, Port::Http, &caller, format!("{what}: {words}")));
        }
        drop(answer.send(end));
    };
    // The server drops this future when the caller hangs up.
    let waiting = Arc::new(());
    let caller = Arc::downgrade(&waiting);
    let bulletin = Arc::clone(&faces.bulletin);
    if !(faces.publish)(PublishOrder { domain, wish, caller, bulletin, ended: Box::new(ended) }) {
        return Err(Problem::new(503, "Publishes wait", "other publishes are under way: try again".into()));
    }
    match answered.await.unwrap_or_else(|_| Err(NotPublished::NotLeading("this replica is stopping".into())))
    {
        Ok(answer) => Ok((if answer.done { StatusCode::OK } else { StatusCode::ACCEPTED }, Json(answer))),
        Err(NotPublished::BadModule(why)) => Err(Problem::new(422, "Bad module", why)),
        Err(NotPublished::Refused(why)) => Err(Problem::new(409, "Not published", why)),
        Err(NotPublished::Unconfirmed(why)) => Err(Problem::new(503, "Not admitted", why)),
        Err(NotPublished::NotLeading(why)) => {
            let leader = crate::status::leader_of(&faces.board.read().control);
            Err(Problem::upgrade(UpgradeProblem::NotLeading { leader }, why))
        }
    }
}

/// Nothing for a request that has found nothing to do.
fn audited(end: &Result<PublishAnswer, NotPublished>) -> Option<String> {
    match end {
        Ok(PublishAnswer { version, slot, hash, .. }) => {
            Some(format!("version {version} after slot {}, hash {}", slot.as_ref()?, hash.as_ref()?))
        }
        Err(NotPublished::NotLeading(why) | NotPublished::Unconfirmed(why)) => Some(why.clone()),
        Err(_) => Some("refused".into()),
    }
}

/// Headers that a browser or a proxy adds.
const FOR_OTHERS: [&str; 7] =
    ["origin", "via", "forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn z13_without_certificates_only_loopback_publishes() {
        for (from, may) in
            [("127.0.0.1", true), ("::1", true), ("::ffff:127.0.0.1", true), ("10.0.0.7", false)]
        {
            assert_eq!(why_not_local(from.parse().unwrap(), &HeaderMap::new()).is_none(), may, "{from}");
        }
    }
}
