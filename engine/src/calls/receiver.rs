//! HTTP to one destination (I7).

use std::io::{ErrorKind, Read};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use assize_domain::calls::{Heard, Request};
use assize_tools::web::{is_this_machine, system_tls};
use assize_typed::Uuid;
use ureq::http::Uri;
use ureq::{Agent, Error, Timeout};

use super::secrets::Secrets;
use crate::config::Destination;

pub(super) struct Receiver {
    destination: Destination,
    agent: Agent,
    /// With the time at which they were read.
    secrets: Mutex<Option<(Instant, Arc<Secrets>)>>,
}

/// How a request has ended. A failure is in words.
pub(super) enum Ended {
    Unsent(String),
    Silence(String),
    Response { status: u16, body: Vec<u8> },
}

impl Receiver {
    pub(super) fn new(destination: Destination) -> Receiver {
        let timeout = Duration::from_nanos(destination.timeout);
        let connections = destination.at_once.into();
        let mut config = Agent::config_builder()
            .tls_config(system_tls())
            .http_status_as_error(false)
            .max_redirects(0)
            .max_idle_connections(connections)
            .max_idle_connections_per_host(connections)
            // Less than that of common servers. A request on a connection that is being closed has an unknown result.
            .max_idle_age(Duration::from_secs(1))
            .timeout_connect(Some(timeout / 2))
            .timeout_global(Some(timeout))
            .user_agent(concat!("assize/", env!("CARGO_PKG_VERSION")));
        let uri: Option<Uri> = destination.url.parse().ok();
        if uri.as_ref().and_then(Uri::authority).is_some_and(|at| is_this_machine(at.as_str())) {
            config = config.proxy(None);
        }
        Receiver { destination, agent: config.build().new_agent(), secrets: Mutex::default() }
    }

    pub(super) fn url(&self) -> &str {
        self.destination.url.trim_end_matches('/')
    }

    pub(super) fn timeout(&self) -> Duration {
        Duration::from_nanos(self.destination.timeout)
    }

    pub(super) fn serves(&self, domain: &str) -> bool {
        self.destination.domains.iter().any(|served| served == domain)
    }

    /// Blocks for the timeout at most.
    pub(super) fn send(&self, request: &Request) -> Ended {
        let secrets = match self.secrets() {
            Ok(secrets) => secrets,
            Err(why) => return Ended::Unsent(why),
        };
        let key = Uuid(request.key).to_string();
        let seconds = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let url = if request.path.is_empty() { &self.destination.url } else { self.url() };
        let mut post = (self.agent.post(format!("{url}{}", request.path)))
            .content_type("application/json")
            .header("idempotency-key", &key)
            .header("webhook-id", &key)
            .header("webhook-timestamp", seconds);
        if let Some(signature) = secrets.signature(&key, seconds, &request.body) {
            post = post.header("webhook-signature", signature);
        }
        for (name, value) in &secrets.headers {
            post = post.header(name, value);
        }
        let mut response = match post.send(&request.body) {
            Ok(response) => response,
            Err(error) if is_unsent(&error) => return Ended::Unsent(error.to_string()),
            Err(error) => return Ended::Silence(error.to_string()),
        };
        let mut body = Vec::new();
        match response.body_mut().as_reader().take(RESPONSE_BYTES_MAX).read_to_end(&mut body) {
            Ok(_) => Ended::Response { status: response.status().as_u16(), body },
            Err(error) => Ended::Silence(error.to_string()),
        }
    }

    /// A changed file counts within a second.
    fn secrets(&self) -> Result<Arc<Secrets>, String> {
        let mut known = self.secrets.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, secrets)) = known.as_ref().filter(|(at, _)| at.elapsed() < Duration::from_secs(1)) {
            return Ok(Arc::clone(secrets));
        }
        let secrets = Secrets::read(&self.destination).map_err(|it| format!("{}: {}", it.key, it.found))?;
        Ok(Arc::clone(&known.insert((Instant::now(), Arc::new(secrets))).1))
    }
}

/// Whether the failure is known to come before the request. In doubt it is not.
fn is_unsent(error: &Error) -> bool {
    match error {
        Error::Io(error) => error.kind() == ErrorKind::ConnectionRefused,
        Error::Timeout(during) => matches!(during, Timeout::Resolve | Timeout::Connect),
        other => {
            matches!(other, Error::HostNotFound | Error::ConnectionFailed | Error::BadUri(_) | Error::Http(_))
        }
    }
}

impl Ended {
    pub(super) fn heard(&self) -> Heard<'_> {
        match self {
            Ended::Unsent(_) => Heard::Unsent,
            Ended::Silence(_) => Heard::Silence,
            Ended::Response { status, body } => Heard::Response { status: *status, body },
        }
    }

    /// What an operator should hear if all requests end so.
    pub(super) fn failure(&self) -> Option<String> {
        match self {
            Ended::Unsent(why) | Ended::Silence(why) => Some(why.clone()),
            Ended::Response { status: status @ (401 | 403 | 407 | 429 | 500..), .. } => {
                Some(format!("the status is {status}"))
            }
            Ended::Response { .. } => None,
        }
    }
}

/// The rest of a response is not read, so a longer reply does not fit.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;
