//! How the tools speak HTTP to a replica.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;

use assize_tls::Identity;
use serde_json::Value;
use ureq::http::{HeaderValue, Uri};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::typestate::{WithBody, WithoutBody};
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector, TcpConnector};
use ureq::{Agent, Proxy, RequestBuilder};

use crate::web_tls::WithIdentity;

/// A client for any replica.
#[derive(Debug)]
pub struct Web {
    agent: Agent,
    within: Duration,
    identity: Option<Identity>,
    bearer: Option<HeaderValue>,
}

impl Web {
    /// One that waits so long for a connection. It speaks TLS with the identity in these files or in `ASSIZE_IDENTITY`,
    /// and shows the token in `ASSIZE_TOKEN`.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn new(within: Duration, identity: Option<&str>) -> Result<Web, String> {
        let identity = Identity::chosen(identity).map_err(|error| error.to_string())?;
        let token = std::env::var("ASSIZE_TOKEN").ok().filter(|token| !token.is_empty());
        if token.is_some() && identity.is_none() {
            return Err(
                "ASSIZE_TOKEN is sent over TLS only: name the authority with --identity authority.pem".into(),
            );
        }
        let bearer = token.map(|token| HeaderValue::try_from(format!("Bearer {}", token.trim()))).transpose();
        let mut bearer =
            bearer.map_err(|_| "ASSIZE_TOKEN must be the first line that `assize token` printed")?;
        bearer.iter_mut().for_each(|bearer| bearer.set_sensitive(true));
        Ok(Web::of(within, identity, bearer))
    }

    /// One without TLS or a token, whatever the environment says.
    #[must_use]
    pub fn plain(within: Duration) -> Web {
        Web::of(within, None, None)
    }

    fn of(within: Duration, identity: Option<Identity>, bearer: Option<HeaderValue>) -> Web {
        let config = Agent::config_builder()
            // A replica explains its errors in the body.
            .http_status_as_error(false)
            .max_redirects(0)
            .timeout_resolve(Some(within))
            .timeout_connect(Some(within))
            .user_agent(concat!("assize/", env!("CARGO_PKG_VERSION")));
        let below = ConnectProxyConnector::default();
        let agent = match identity.clone().map(WithIdentity) {
            Some(tls) => Agent::with_parts(
                config.build(),
                ().chain(below).chain(TcpConnector::default()).chain(tls),
                DefaultResolver::default(),
            ),
            None => config.build().new_agent(),
        };
        Web { agent, within, identity, bearer }
    }

    /// Who it is, if it speaks TLS.
    #[must_use]
    pub fn identity(&self) -> Option<&Identity> {
        self.identity.as_ref()
    }

    /// Whether it shows a token.
    #[must_use]
    pub fn has_token(&self) -> bool {
        self.bearer.is_some()
    }

    fn begin<B>(
        &self,
        address: &str,
        path: &str,
        method: impl Fn(&Agent, String) -> RequestBuilder<B>,
    ) -> RequestBuilder<B> {
        let scheme = if self.identity.is_some() { "https" } else { "http" };
        let request = method(&self.agent, format!("{scheme}://{address}{path}"));
        // H8: a proxy would take this address for one of its own machine.
        let request = if is_this_machine(address) { request.config().proxy(None).build() } else { request };
        match &self.bearer {
            Some(bearer) => request.header("authorization", bearer),
            None => request,
        }
    }

    /// Begins a `GET`.
    pub fn get(&self, address: &str, path: &str) -> RequestBuilder<WithoutBody> {
        self.begin(address, path, Agent::get)
    }

    /// Begins a `POST` of JSON.
    pub fn post(&self, address: &str, path: &str) -> RequestBuilder<WithBody> {
        self.begin(address, path, Agent::post).content_type("application/json")
    }

    /// Begins a `PUT`.
    pub fn put(&self, address: &str, path: &str) -> RequestBuilder<WithBody> {
        self.begin(address, path, Agent::put)
    }

    /// The JSON at a path, or the answer to posting `body` there.
    ///
    /// # Errors
    /// Why there is none, in words.
    pub fn document(&self, address: &str, path: &str, body: Option<&Value>) -> Result<Value, String> {
        let within = Some(self.within);
        let answer = match body {
            None => self.get(address, path).config().timeout_global(within).build().call(),
            Some(body) => {
                self.post(address, path).config().timeout_global(within).build().send(body.to_string())
            }
        };
        let (head, mut body) = answer
            .map_err(|error| self.in_words(&error) + &proxy_advice(address).unwrap_or_default())?
            .into_parts();
        let body = body.read_to_vec().map_err(|error| self.in_words(&error))?;
        let document: Value = serde_json::from_slice(&body).map_err(|_| "it is no Assize replica")?;
        if head.status.is_success() {
            Ok(document)
        } else {
            Err(document["detail"].as_str().unwrap_or("it is no Assize replica").to_owned())
        }
    }

    /// Why there is no answer.
    #[must_use]
    pub fn in_words(&self, error: &ureq::Error) -> String {
        in_words(error, self.within)
    }
}

/// Whether `HOST:PORT` must not go through a proxy.
#[must_use]
pub fn is_this_machine(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    host.eq_ignore_ascii_case("localhost")
        || host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback() || ip.is_unspecified())
}

/// For servers other than replicas. It trusts the system's authorities, or those of `SSL_CERT_FILE`.
#[must_use]
pub fn system_tls() -> TlsConfig {
    let roots = rustls_native_certs::load_native_certs().certs;
    TlsConfig::builder()
        .root_certs(RootCerts::from(roots.iter().map(|root| Certificate::from_der(root).to_owned())))
        .unversioned_rustls_crypto_provider(assize_tls::provider())
        .build()
}

/// What to add to a failure, if the environment has sent the request through a proxy.
#[must_use]
pub fn proxy_advice(address: &str) -> Option<String> {
    let uri: Uri = format!("http://{address}").parse().ok()?;
    let proxy =
        Proxy::try_from_env().filter(|proxy| !is_this_machine(address) && !proxy.is_no_proxy(&uri))?;
    Some(format!(
        " (through the proxy {}:{}; to go there directly: export no_proxy={})",
        proxy.host(),
        proxy.port(),
        uri.host()?
    ))
}

/// Why there is no answer, so that an operator knows where to look.
#[must_use]
pub fn in_words(error: &ureq::Error, within: Duration) -> String {
    let within = within.as_secs_f64();
    match error {
        ureq::Error::Timeout(ureq::Timeout::Resolve) => {
            format!("its name was not resolved within {within} s")
        }
        ureq::Error::Timeout(ureq::Timeout::Connect) => format!("no connection within {within} s"),
        ureq::Error::Timeout(_) => format!("connected, and no answer within {within} s"),
        ureq::Error::HostNotFound => "no such host".to_owned(),
        ureq::Error::ConnectionFailed => "no connection".to_owned(),
        ureq::Error::Protocol(_) => {
            "it answers, but not in HTTP: give the port of its `[listen] http`".to_owned()
        }
        ureq::Error::Io(error) => match error.kind() {
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
                format!(
                    "connected, and closed without an answer ({error}); is it the port of its `[listen] http`?"
                )
            }
            _ => error.to_string(),
        },
        other => other.to_string(),
    }
}
