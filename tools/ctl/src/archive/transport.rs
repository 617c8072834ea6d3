//! Carries the requests of `object_store` by the HTTP client that the tools have anyway.
//!
//! It blocks, which does no harm: each call of a bucket has a runtime of its own.

use std::io::{self, Cursor, Read};
use std::time::Duration;

use http_body_util::BodyExt;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use ureq::http::{Method, Request, header};
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::{Agent, SendBody};

#[derive(Clone, Debug)]
pub(super) struct Transport(Agent);

impl Transport {
    /// It trusts the system's authorities, or those of `SSL_CERT_FILE`.
    pub(super) fn new() -> Transport {
        let roots = rustls_native_certs::load_native_certs().certs;
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::from(roots.iter().map(|root| Certificate::from_der(root).to_owned())))
            .unversioned_rustls_crypto_provider(assize_tls::provider());
        let config =
            Agent::config_builder().tls_config(tls.build()).http_status_as_error(false).max_redirects(0);
        let config = config
            .timeout_connect(Some(Duration::from_secs(5)))
            .timeout_global(Some(Duration::from_secs(60)));
        Transport(config.build().new_agent())
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (mut head, mut body) = request.into_parts();
        let (length, mut frames) = (body.content_length(), Vec::new());
        while let Some(frame) = body.frame().await {
            frames.extend(frame?.into_data());
        }
        let reader = frames.into_iter().fold(Box::new(io::empty()) as Box<dyn Read>, |before, next| {
            Box::new(before.chain(Cursor::new(next)))
        });
        let body: SendBody<'_> = if matches!(head.method, Method::PUT | Method::POST) {
            head.headers.insert(header::CONTENT_LENGTH, length.into());
            SendBody::from_owned_reader(reader)
        } else {
            SendBody::none()
        };
        let is_direct: bool =
            head.uri.authority().is_some_and(|at| assize_tools::web::is_this_machine(at.as_str()));
        let request = self.0.configure_request(Request::from_parts(head, body));
        // Every request of an archive may be repeated.
        let failed = |error: ureq::Error| HttpError::new(HttpErrorKind::Request, error);
        let (head, body) = self
            .0
            .run(if is_direct { request.proxy(None) } else { request }.build())
            .map_err(failed)?
            .into_parts();
        Ok(HttpResponse::from_parts(
            head,
            body.into_with_config().limit(1 << 30).read_to_vec().map_err(failed)?.into(),
        ))
    }
}
