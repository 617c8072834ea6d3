//! Commands that ask a running cluster, by the HTTP interface of `engine/http`: whatever a replica answers there,
//! `curl` gets, too.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | which replica is asked, and what became of it |
//! | `one_cluster.rs` | that all of them belong to one cluster |
//! | `status.rs` | `status` |
//! | `submit/` | `submit` |
//! | `entity.rs` | `get`, `list` |
//! | `outcomes.rs` | `tail` |
//! | `leader.rs` | what only the leader does |
//! | `leadership.rs` | `transfer-leadership` |
//! | `upgrade.rs` | `upgrade` |
//! | `purge.rs` | `purge` |
//! | `calls.rs` | `calls` |
//! | `failed.rs` | `failed` |
//! | `members/` | `members` |
//! | `latency.rs` | `latency` |
//! | `divergence.rs` | `divergence show` |
//! | `alarms.rs` | what an operator was told, on lines |

mod alarms;
mod archive;
pub(crate) mod calls;
mod divergence;
mod entity;
pub(crate) mod failed;
mod latency;
mod leader;
mod leadership;
pub(crate) mod members;
mod one_cluster;
mod outcomes;
mod purge;
mod ready;
mod status;
mod submit;
mod upgrade;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use assize_api::{Caller, Problem};
use assize_tools::shown::shortened;
use assize_tools::web::{Web, in_words};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::Body;
use ureq::http::{Response, StatusCode};

pub(crate) use divergence::divergence;
pub(crate) use entity::{get, list, query};
pub(crate) use latency::latency;
pub(crate) use leadership::transfer_leadership;
pub(crate) use outcomes::tail;
pub(crate) use purge::purge;
pub(crate) use ready::ready;
pub(crate) use status::status;
pub(crate) use submit::submit;
pub(crate) use upgrade::upgrade;

use crate::cli::Where;
use crate::exit::Ended;

/// Replicas, in the order in which they are asked.
pub(crate) struct Cluster {
    web: Arc<Web>,
    addresses: Vec<String>,
    /// Asking begins with the one that answered last: whoever hangs is waited for once.
    first: Cell<usize>,
    /// Whether a replica that is not ready, or hears no leader, is passed over.
    choosy: Cell<bool>,
    /// How long a replica may leave unanswered what it knows by itself.
    within: Duration,
    /// The cluster that the command works on, once a replica has named it.
    known: RefCell<Option<String>>,
}

/// Why a replica that was asked gave no answer that is of use.
enum Failure {
    /// In words. It has taken nothing in, so another one may be asked.
    PassedOver(String),
    /// It is not ready, or hears no leader, and others have not been asked yet. It was given nothing.
    Ailing,
    /// In words. It may have taken in what it was given.
    Final(String),
    /// It cannot answer now (503), and took nothing in. If nobody can, this is what the command ends with.
    NotNow(Box<Ended>),
    /// Its answer ends the command.
    Ended(Box<Ended>),
}

impl Cluster {
    /// Any of those that the command line names, unless they answer for different clusters.
    pub(crate) fn at(at: &Where) -> Result<Cluster, Ended> {
        let cluster = Cluster::unasked(at)?;
        cluster.find_the_one(OTHERS_WITHIN)?;
        Ok(cluster)
    }

    /// The same before any of them was asked.
    fn unasked(at: &Where) -> Result<Cluster, Ended> {
        let addresses: Vec<String> = at
            .http
            .iter()
            .map(|text| without_scheme(text, at.identity.is_some()))
            .collect::<Result<_, _>>()?;
        if let Some(address) = addresses.iter().find(|address| !is_address(address)) {
            return Err(Ended::Usage(format!(
                "--http {address}: expected HOST:PORT, such as localhost:7600"
            )));
        }
        Ok(Cluster {
            web: Arc::new(Web::new(at.timeout, at.identity.as_deref()).map_err(Ended::Usage)?),
            addresses,
            choosy: Cell::new(false),
            first: Cell::new(0),
            within: at.timeout,
            known: RefCell::new(None),
        })
    }

    /// The first answer that is of use, or what each of them said. Replicas that ail are asked last.
    fn ask<T>(&self, ask: impl Fn(&str) -> Result<T, Failure>) -> Result<T, Ended> {
        let (mut said, mut not_now, first, count) =
            (Vec::new(), None, self.first.get(), self.addresses.len());
        let mut turns: VecDeque<(usize, bool)> =
            (0..count).map(|step| ((first + step) % count, count > 1)).collect();
        while let Some((at, choosy)) = turns.pop_front() {
            let address = &self.addresses[at];
            self.choosy.set(choosy);
            let asked = ask(address);
            self.choosy.set(false);
            match asked {
                Err(Failure::Ailing) => turns.push_back((at, false)),
                Ok(answer) => {
                    self.first.set(at);
                    return Ok(answer);
                }
                Err(Failure::PassedOver(words)) => {
                    said.push((
                        address.clone(),
                        words + &assize_tools::web::proxy_advice(address).unwrap_or_default(),
                    ));
                }
                Err(Failure::NotNow(ended)) => not_now = Some(*ended),
                Err(Failure::Final(words)) => {
                    said.push((address.clone(), words));
                    break;
                }
                Err(Failure::Ended(ended)) => return Err(*ended),
            }
        }
        Err(not_now.unwrap_or(Ended::Unanswered(said)))
    }

    /// Where a replica says who it is. With TLS the status needs a right.
    fn about(&self) -> &'static str {
        if self.web.identity().is_some() { "/v1/whoami" } else { "/v1/status" }
    }

    /// Where the last answer came from.
    fn answered(&self) -> &str {
        &self.addresses[self.first.get()]
    }

    /// Whoever answered last is asked last.
    fn turn(&self) {
        self.first.set((self.first.get() + 1) % self.addresses.len());
    }

    /// The JSON document at a path, of what a replica knows by itself.
    pub(crate) fn document(&self, path: &str) -> Result<Value, Ended> {
        self.ask(|address| {
            if self.addresses.len() > 1 {
                self.check_its_cluster(address)?;
            }
            self.document_of(address, path, self.within)
        })
    }

    /// The same as its type.
    pub(crate) fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T, Ended> {
        self.typed(&self.document(path)?)
    }

    /// A domain's description. It waits for a while until some replica has caught up (Z14).
    pub(crate) fn describe(&self, domain: &str) -> Result<Value, Ended> {
        let began = std::time::Instant::now();
        loop {
            match self.document(&format!("/v1/domains/{}", in_path(domain))) {
                // One that still reads its logs answers at once, so asking again needs a pause.
                Err(Ended::Problem { status: 503, .. }) if began.elapsed() < self.within => {
                    std::thread::sleep(Duration::from_millis(200));
                }
                answer => return answer,
            }
        }
    }

    /// The same, which asks this replica first.
    fn beginning_with(self, address: &str) -> Cluster {
        self.first.set(self.addresses.iter().position(|known| known == address).unwrap_or(0));
        self
    }

    /// What the last answer says.
    fn typed<'a, T: Deserialize<'a>>(&self, answer: &'a Value) -> Result<T, Ended> {
        T::deserialize(answer).map_err(|error| unreadable(self.answered(), &error))
    }

    /// The JSON document at a path, of what others may have to be asked for first. Only who shows that it answers is
    /// given so much time.
    fn document_in_time<T: DeserializeOwned>(&self, path: &str) -> Result<T, Ended> {
        self.ask(|address| {
            self.check_that_it_answers(address)?;
            fetch(&self.web, address, path, ANSWERED_WITHIN)
        })
    }

    /// The JSON document that a POST of JSON is answered with.
    fn post(&self, path: &str, body: &[u8]) -> Result<Value, Ended> {
        self.ask(|address| self.post_to(address, path, body))
    }

    /// Whether a replica is there, and of the same cluster as those before it: behind a published port another one may
    /// listen where a replica says that its leader is.
    fn check_that_it_answers(&self, address: &str) -> Result<(), Failure> {
        let Ok(about) = Caller::deserialize(self.document_of(address, self.about(), self.within)?) else {
            return Err(Failure::PassedOver("it answers HTTP, but is no Assize replica".to_owned()));
        };
        if self.choosy.get() && about.ails() {
            return Err(Failure::Ailing);
        }
        self.keep_to(about.cluster.as_deref())
    }

    fn document_of(&self, address: &str, path: &str, within: Duration) -> Result<Value, Failure> {
        let document: Value = fetch(&self.web, address, path, within)?;
        if path == "/v1/cluster" {
            self.keep_to(one_cluster::cluster_of_viewer(&document))?;
        }
        Ok(document)
    }

    /// The head of what a GET of a stream is answered with. Its body may take for ever, but something has to come all
    /// the time.
    fn stream(&self, path: &str) -> Result<Response<Body>, Ended> {
        self.ask(|address| {
            self.check_its_cluster(address)?;
            let asked = self.web.get(address, path).header("accept", EVENTS).config();
            let asked = asked.timeout_recv_response(Some(self.within)).timeout_per_read(Some(HEARD_WITHIN));
            let response =
                asked.build().call().map_err(|error| Failure::PassedOver(in_words(&error, self.within)))?;
            match response.status().is_success() && media_type(&response) == EVENTS {
                true => Ok(response),
                // A problem, or whatever else is no stream.
                false => match read_document::<Value>(response) {
                    Ok(_) => Err(Failure::PassedOver("it answers no stream of outcomes".to_owned())),
                    Err(failure) => Err(failure),
                },
            }
        })
    }

    /// The same of one replica. What may have been taken in is not given to another, so whoever hangs, or is no
    /// replica, is to be found out before.
    fn post_to(&self, address: &str, path: &str, body: &[u8]) -> Result<Value, Failure> {
        self.check_that_it_answers(address)?;
        let asked = self.web.post(address, path);
        let answer = asked.config().timeout_global(Some(ANSWERED_WITHIN)).build().send(body);
        let answer = answer.map_err(|error| match is_reached(&error) {
            true => Failure::Final(in_words(&error, ANSWERED_WITHIN)),
            false => Failure::PassedOver(in_words(&error, self.within)),
        });
        read_document(answer?).map_err(|failure| match failure {
            Failure::PassedOver(words) => Failure::Final(words),
            Failure::NotNow(ended) => Failure::Ended(ended),
            other => other,
        })
    }
}

fn unreadable(address: &str, error: &serde_json::Error) -> Ended {
    Ended::Unanswered(vec![(address.to_owned(), format!("its answer cannot be read: {error}"))])
}

/// The JSON document that a GET is answered with.
fn fetch<T: DeserializeOwned>(web: &Web, address: &str, path: &str, within: Duration) -> Result<T, Failure> {
    let asked = web.get(address, path).config();
    let asked = asked.timeout_recv_response(Some(within)).timeout_recv_body(Some(within)).build();
    read_document(asked.call().map_err(|error| Failure::PassedOver(in_words(&error, within)))?)
}

/// The JSON document of an answer; a problem document is the error that it tells of. Whoever answers something else is
/// no replica.
fn read_document<T: DeserializeOwned>(mut response: Response<Body>) -> Result<T, Failure> {
    let status = response.status();
    let expected = if status.is_success() { "application/json" } else { "application/problem+json" };
    if media_type(&response) != expected {
        let words = format!("it answers HTTP, but is no Assize replica (status {})", status.as_u16());
        return Err(Failure::PassedOver(words));
    }
    let body = response.body_mut().with_config().limit(DOCUMENT_BYTES_MAX).read_to_vec();
    let body =
        body.map_err(|error| Failure::PassedOver(format!("its answer did not come whole: {error}")))?;
    let no_json = |error| Failure::PassedOver(format!("what it answers is no JSON: {error}"));
    if status.is_success() {
        return serde_json::from_slice(&body).map_err(no_json);
    }
    let ended = Box::new(problem_of(status.as_u16(), serde_json::from_slice(&body).map_err(no_json)?));
    Err(if status == StatusCode::SERVICE_UNAVAILABLE {
        Failure::NotNow(ended)
    } else {
        Failure::Ended(ended)
    })
}

fn media_type(response: &Response<Body>) -> &str {
    let kind = response.headers().get("content-type").and_then(|kind| kind.to_str().ok());
    kind.unwrap_or_default().split(';').next().unwrap_or_default().trim()
}

/// RFC 9457: what it is, and what to do.
fn problem_of(status: u16, problem: Value) -> Ended {
    let Problem { title, detail, oldest, .. } = Problem::deserialize(&problem).unwrap_or_default();
    let oldest: String = oldest.map(|oldest| format!(" (oldest {oldest})")).unwrap_or_default();
    let text = format!("{title}: {detail}{oldest}");
    Ended::Problem { status, text: shortened(&text), document: problem }
}

/// The problem that a replica answered with, if that is what ends the command.
fn problem_in(ended: &Ended) -> Option<Problem> {
    let Ended::Problem { document, .. } = ended else { return None };
    Problem::deserialize(document).ok()
}

/// A cell of a table, or `-`.
fn or_dash(value: Option<impl Display>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// A value as people read it: a text without quotes.
pub(crate) fn shown(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// A text as part of a path.
pub(crate) fn in_path(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b':' | b'~');
    text.bytes()
        .map(|byte| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

/// `HOST:PORT` of an address that may be written as a URL. The identity decides whether TLS is spoken, so a scheme that
/// says otherwise is a mistake.
pub(crate) fn without_scheme(text: &str, has_identity: bool) -> Result<String, Ended> {
    let (rest, wrong) = match text.split_once("://") {
        Some(("https", rest)) => {
            (rest, (!has_identity).then_some("give --identity, which names the authority to trust"))
        }
        Some(("http", rest)) => {
            (rest, has_identity.then_some("with --identity the address begins with https://"))
        }
        _ => return Ok(text.to_owned()),
    };
    match wrong {
        Some(advice) => Err(Ended::Usage(format!("--http {text}: {advice}"))),
        None => Ok(rest.trim_end_matches('/').to_owned()),
    }
}

fn is_address(text: &str) -> bool {
    let port = text.rsplit_once(':').filter(|(host, _)| !host.is_empty());
    port.is_some_and(|(_, port)| port.parse::<u16>().is_ok()) && !text.contains('/')
}

/// Whether the replica may have taken something in.
fn is_reached(error: &ureq::Error) -> bool {
    !matches!(error, ureq::Error::ConnectionFailed | ureq::Error::HostNotFound) && !is_refused(error)
}

fn is_refused(error: &ureq::Error) -> bool {
    matches!(error, ureq::Error::Io(error) if error.kind() == std::io::ErrorKind::ConnectionRefused)
        || matches!(error, ureq::Error::Timeout(ureq::Timeout::Connect | ureq::Timeout::Resolve))
}

/// Whoever takes something in answers within its `[http] request_timeout`, or says that it could not.
const ANSWERED_WITHIN: Duration = Duration::from_secs(120);

/// Once one address has named its cluster, the others have so long to name another. A dead host costs that much.
const OTHERS_WITHIN: Duration = Duration::from_secs(1);

/// A replica that has nothing new to tell says so every 15 seconds.
const HEARD_WITHIN: Duration = Duration::from_secs(45);

/// A stream in this form tells where it stands, and that it lives.
const EVENTS: &str = "text/event-stream";

/// A status of 64 shards with all their buckets has less than a megabyte.
const DOCUMENT_BYTES_MAX: u64 = 64 << 20;

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;
    use std::sync::mpsc;

    use assize_tools::events::{EventFile, TableFlags};

    use super::submit::pieces::{Piece, Pieces};
    use super::*;

    #[test]
    fn an_address_has_a_host_and_a_port() {
        for (text, is) in
            [("a:1", true), ("[::1]:7600", true), (":1", false), ("a", false), ("http://a:1", false)]
        {
            assert_eq!(is_address(text), is, "{text}");
        }
    }

    #[test]
    fn an_address_may_be_written_as_a_url() {
        assert_eq!(without_scheme("https://a:1/", true).expect("with TLS"), "a:1");
        assert_eq!(without_scheme("http://a:1", false).expect("without"), "a:1");
        assert!(without_scheme("https://a:1", false).is_err() && without_scheme("http://a:1", true).is_err());
    }

    #[test]
    fn r6_a_replica_that_hears_no_leader_is_asked_last() {
        let cut_off = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n\
            {\"replica\":1,\"ready\":true,\"leader\":null}";
        let ((ails, asked), (well, _asked)) = (stub(vec![("/", cut_off)]), stub(vec![("/", STATUS)]));
        assert_eq!(at(&[&ails, &well], LONG).post("/v1/events", b"{}").expect("an answer")["replica"], 0);
        assert!(asked.try_iter().all(|line| line.starts_with("GET")));
        assert_eq!(
            at(&[&ails, "127.0.0.1:1"], LONG).post("/v1/events", b"{}").expect("an answer")["replica"],
            1
        );
    }

    #[test]
    fn a_name_stays_one_part_of_a_path() {
        assert_eq!(in_path("item:1:7"), "item:1:7");
        assert_eq!(in_path("a/b?c=ü"), "a%2Fb%3Fc%3D%C3%BC");
    }

    /// Serves what the path of a request is answered with; nothing is left unanswered, and for nothing at all the
    /// connection is closed. Returns where, and what was asked.
    fn stub(answers: Vec<(&'static str, &'static str)>) -> (String, mpsc::Receiver<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("its address").to_string();
        let (sender, asked) = mpsc::channel();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.expect("a connection");
                let mut line = String::new();
                let mut head = BufReader::new(stream.try_clone().expect("the same"));
                head.read_line(&mut line).expect("a request");
                // What is left unread of it would take the answer with it.
                let rest = (&mut head).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
                let length =
                    rest.filter_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).last();
                head.read_exact(&mut vec![0; length.unwrap_or(0)]).expect("the body");
                let answer = answers.iter().find(|(path, _)| line.contains(path)).map(|(_, answer)| *answer);
                let _ = sender.send(line);
                let _ = stream.write_all(answer.unwrap_or_default().as_bytes());
            }
        });
        (address, asked)
    }

    /// Takes connections and never answers.
    fn silent() -> (TcpListener, String) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("its address").to_string();
        (listener, address)
    }

    fn at(http: &[&str], timeout: Duration) -> Cluster {
        let at = Where { http: http.iter().map(ToString::to_string).collect(), timeout, identity: None };
        Cluster::unasked(&at).expect("addresses")
    }

    fn said<T: std::fmt::Debug>(ended: Result<T, Ended>) -> Vec<(String, String)> {
        let Err(Ended::Unanswered(said)) = ended else { panic!("{ended:?}") };
        said
    }

    const STATUS: &str = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\n\
        content-length: 13\r\n\r\n{\"replica\":0}";
    const LONG: Duration = Duration::from_secs(30);
    const SHORT: Duration = Duration::from_millis(100);

    // UnreachedPassedOver, SilenceIsNoAnswer.
    #[test]
    fn an_event_that_was_sent_is_given_to_nobody_else() {
        // It answers whether it is there, takes the event in and goes away without a word.
        let (taken_in, asked) = stub(vec![("/v1/status", STATUS)]);
        let nobody = "127.0.0.1:1";
        let ended = at(&[nobody, &taken_in, nobody], LONG).post("/v1/events", b"{}");
        let said = said(ended);
        let of: Vec<&str> = said.iter().map(|(address, _)| address.as_str()).collect();
        assert_eq!(of, [nobody, &taken_in], "{said:?}");
        assert!(asked.iter().take(2).last().is_some_and(|line| line.starts_with("POST /v1/events")));
    }

    // SilentPassedOver.
    #[test]
    fn whoever_hangs_is_passed_over_before_it_is_given_anything() {
        let (_listener, hangs) = silent();
        for ended in [
            at(&[&hangs], SHORT).document("/v1/cluster"),
            at(&[&hangs], SHORT).document_in_time::<Value>("/v1/entities/inventory/item:1:1"),
            at(&[&hangs], SHORT).post("/v1/events", b"{}"),
            at(&[&hangs], SHORT).stream("/v1/outcomes").map(|_| Value::Null),
        ] {
            assert_eq!(said(ended), [(hangs.clone(), "connected, and no answer within 0.1 s".to_owned())]);
        }
        // Who answers is asked first from then on.
        let (answers, asked) = stub(vec![("/v1/status", STATUS)]);
        let cluster = at(&[&hangs, &answers], Duration::from_secs(2));
        for _ in 0..2 {
            assert_eq!(cluster.document("/v1/status").expect("a status")["replica"], 0);
        }
        assert_eq!((asked.iter().take(2).count(), cluster.first.get()), (2, 1));
    }

    // StrangerPassedOver.
    #[test]
    fn whoever_is_no_replica_is_passed_over() {
        let not_found =
            "HTTP/1.1 404 File not found\r\ncontent-type: text/html\r\nconnection: close\r\n\r\n<html>";
        let (pages, _asked) = stub(vec![("/", not_found)]);
        let (binary, _asked_too) = stub(vec![("/", "\x07\x00\x00\x00ASSZ")]);
        let (replica, asked) = stub(vec![("/v1/status", STATUS)]);
        let nobody = [pages.as_str(), &binary];
        let said = said(at(&nobody, LONG).document("/v1/status"));
        assert_eq!(said[0].1, "it answers HTTP, but is no Assize replica (status 404)");
        assert!(said[1].1.contains("`[listen] http`"), "{said:?}");
        let both = at(&[&pages, &binary, &replica], LONG).document("/v1/status");
        assert_eq!(both.expect("a status")["replica"], 0);
        assert!(asked.recv().is_ok());
    }

    // StrangerPassedOver.
    #[test]
    fn a_replica_of_another_cluster_is_given_nothing() {
        let status = |cluster: &str| -> &'static str {
            let document = format!("{{\"replica\":0,\"cluster\":\"{cluster}\"}}");
            let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close";
            Box::leak(
                format!("{head}\r\ncontent-length: {}\r\n\r\n{document}", document.len()).into_boxed_str(),
            )
        };
        let (ours, _asked) = stub(vec![("/", status("c1"))]);
        let (theirs, asked) = stub(vec![("/", status("c2"))]);
        let cluster = at(&[&ours], LONG);
        assert!(cluster.post_to(&ours, "/v1/leadership", b"{}").is_ok());
        let Err(Failure::PassedOver(words)) = cluster.post_to(&theirs, "/v1/leadership", b"{}") else {
            panic!("it was asked")
        };
        assert_eq!(words, "it is a replica of another cluster: c2, and not c1");
        assert!(asked.try_iter().all(|line| line.starts_with("GET /v1/status")));
    }

    #[test]
    fn f12_a_cluster_that_comes_up_later_is_not_read() {
        let head = "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n";
        let (theirs, asked) = stub(vec![("/", format!("{head}{{\"replica\":0,\"cluster\":\"c2\"}}").leak())]);
        let cluster = at(&[&theirs, &theirs], LONG);
        assert!(cluster.keep_to(Some("c1")).is_ok());
        for ended in [cluster.document("/v1/members"), cluster.stream("/v1/outcomes").map(|_| Value::Null)] {
            assert_eq!(said(ended)[0].1, "it is a replica of another cluster: c2, and not c1");
        }
        assert!(asked.try_iter().all(|line| line.starts_with("GET /v1/status")));
    }

    // UnreadyPassedOver.
    #[test]
    fn whoever_cannot_answer_now_is_passed_over_and_heard_if_nobody_can() {
        let not_ready = "HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/problem+json\r\n\
            connection: close\r\n\r\n{\"title\":\"Not ready\",\"detail\":\"it starts\"}";
        let (starts, asked) = stub(vec![("/v1/status", STATUS), ("/", not_ready)]);
        let entity = "/v1/entities/inventory/item:1:1";
        let (ready, _asked_too) = stub(vec![("/v1/status", STATUS), (entity, STATUS)]);
        let document = at(&[&starts, &ready], LONG).document_in_time::<Value>(entity);
        assert_eq!(document.expect("the second one's")["replica"], 0);
        let nobody = "127.0.0.1:1";
        let ended = at(&[&starts, nobody], LONG).document_in_time::<Value>(entity).expect_err("nobody can");
        assert_eq!(ended.to_string(), "Not ready: it starts");
        let ended = at(&[&starts, &ready], LONG).post("/v1/events", b"{}").expect_err("it had the event");
        assert_eq!(ended.to_string(), "Not ready: it starts");
        assert!(asked.try_iter().any(|line| line.starts_with("POST /v1/events")));

        let (reads_logs, _asked) = stub(vec![("/", not_ready)]);
        let (leads, _asked) = stub(vec![("/", STATUS)]);
        let done =
            leader::have_leader_do(&at(&[&reads_logs, &leads], LONG), "/v1/members", &Value::Null, Err);
        assert_eq!(done.expect("the leader's")["replica"], 0);
    }

    /// PieceRefused: nothing is sent behind a piece without answers.
    #[test]
    fn a_piece_that_is_refused_is_the_last() {
        let refused = "HTTP/1.1 500 Internal Server Error\r\ncontent-type: application/problem+json\r\n\
            connection: close\r\n\r\n{\"title\":\"Domain fault\",\"detail\":\"it failed\"}";
        let (replica, asked) = stub(vec![("/v1/status", STATUS), ("/v1/events", refused)]);
        let text = "{\"domain\": 1, \"event\": {}}\n".repeat(9000);
        let file = EventFile::of("f", text.into_bytes(), &TableFlags::default()).expect("text");
        let (cluster, mut pieces) = (at(&[&replica], LONG), Pieces::new("/v1/events", &file, false));
        let mut tell = |_: &Piece, _: Vec<Value>| panic!("there are no answers");
        let ended = file.events().try_for_each(|event| {
            pieces.add(&event.expect("an event"), String::new(), String::new(), &cluster, &mut tell)
        });
        assert_eq!(ended.expect_err("refused").to_string(), "Domain fault: it failed");
        assert_eq!(asked.try_iter().filter(|line| line.starts_with("POST")).count(), 1);
    }

    #[test]
    fn a_problem_is_told_in_its_words() {
        let problem = serde_json::json!({"status": 410, "title": "Outcomes gone", "detail": "later", "oldest": "7.0.0"});
        let ended = problem_of(410, problem.clone());
        assert_eq!(ended.to_string(), "Outcomes gone: later (oldest 7.0.0)");
        assert_eq!(ended.exit(), crate::exit::Exit::No);
        assert_eq!(ended.document()["problem"], problem);
    }
}
