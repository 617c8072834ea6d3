//! Carries the requests of `object_store` by the HTTP client that the tools have anyway.
//!
//! It blocks, which does no harm: each call of a bucket has a runtime of its own.

mod failures;

use std::io::{self, Cursor, Read};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_body_util::BodyExt;
use md5::{Digest, Md5};
use object_store::ClientOptions;
use object_store::azure::{AzureAuthorizer, AzureCredentialProvider};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use ureq::http::{HeaderValue, Method, Request, header};
use ureq::{Agent, SendBody};

#[derive(Clone, Debug)]
pub(super) struct Transport {
    agent: Agent,
    /// The library cannot send this checksum by itself (Y25).
    adds_md5: bool,
    azure: Option<AzureCredentialProvider>,
}

impl Transport {
    pub(super) fn new() -> Transport {
        let config = Agent::config_builder()
            .tls_config(assize_tools::web::system_tls())
            .http_status_as_error(false)
            .max_redirects(0);
        let config = config
            .timeout_connect(Some(Duration::from_secs(5)))
            .timeout_global(Some(Duration::from_secs(60)));
        Transport { agent: config.build().new_agent(), adds_md5: false, azure: None }
    }

    /// Each PUT gets a `Content-MD5`.
    pub(super) fn with_md5(self) -> Transport {
        Transport { adds_md5: true, ..self }
    }

    /// A signature by Azure's account key covers that header, so the transport signs each PUT again.
    pub(super) fn with_md5_for_azure(self, credentials: AzureCredentialProvider) -> Transport {
        Transport { azure: Some(credentials), ..self.with_md5() }
    }

    async fn add_md5(&self, request: &mut HttpRequest) -> Result<(), HttpError> {
        let mut md5 = Md5::new();
        // The clone shares the bytes.
        let mut body = request.body().clone();
        while let Some(frame) = body.frame().await {
            md5.update(frame?.into_data().unwrap_or_default());
        }
        let digest = HeaderValue::try_from(BASE64_STANDARD.encode(md5.finalize())).map_err(invalid)?;
        request.headers_mut().insert("content-md5", digest);

        if let Some(credentials) = &self.azure
            && let Some(account) = signing_account(request)
        {
            let credential = credentials.get_credential().await.map_err(invalid)?;
            request.headers_mut().remove(header::AUTHORIZATION);
            AzureAuthorizer::new(&credential, &account).try_authorize(request).map_err(invalid)?;
        }
        Ok(())
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if self.adds_md5 && request.method() == Method::PUT {
            self.add_md5(&mut request).await?;
        }
        let (mut head, mut body) = request.into_parts();
        let length = body.content_length();
        let mut frames = Vec::new();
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
        let mut query = head.uri.query().unwrap_or_default().split('&');
        let is_listing: bool = query.any(|pair| pair == "list-type=2" || pair == "comp=list");

        let request = self.agent.configure_request(Request::from_parts(head, body));
        let request = if is_direct { request.proxy(None) } else { request };
        let (head, body) = self.agent.run(request.build()).map_err(failures::unanswered)?.into_parts();
        let body = body.into_with_config().limit(1 << 30).read_to_vec().map_err(failures::unanswered)?;
        let body = failures::judge(head.status, body, is_listing)?;
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

/// None unless Azure's account key has signed the request.
fn signing_account(request: &HttpRequest) -> Option<String> {
    let authorization = request.headers().get(header::AUTHORIZATION)?.to_str().ok()?;
    let (account, _) = authorization.strip_prefix("SharedKey ")?.split_once(':')?;
    Some(account.to_owned())
}

fn invalid(error: impl std::error::Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::InvalidRequest, error)
}
