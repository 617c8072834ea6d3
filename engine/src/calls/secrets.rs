//! The headers and the signatures of a destination's requests. No message quotes its files.

use std::path::Path;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::hmac;
use ureq::http::{HeaderMap, HeaderName, HeaderValue};

use crate::config::Destination;

pub(super) struct Secrets {
    pub(super) headers: HeaderMap,
    keys: Vec<hmac::Key>,
}

/// What is wrong with one of the files.
pub(super) struct Unusable {
    /// The key of the configuration that names it.
    pub(super) key: &'static str,
    pub(super) found: String,
    pub(super) accepted: &'static str,
}

impl Secrets {
    pub(super) fn read(destination: &Destination) -> Result<Secrets, Unusable> {
        let headers = read_lines(destination.headers_file.as_deref(), header).map_err(|found| Unusable {
            key: "headers_file",
            found,
            accepted: HEADERS,
        })?;
        let keys = read_lines(destination.signing_key_file.as_deref(), signing_key)
            .map_err(|found| Unusable { key: "signing_key_file", found, accepted: KEYS })?;
        Ok(Secrets { headers: headers.into_iter().collect(), keys })
    }

    /// The value of `webhook-signature`, unless there is no key.
    pub(super) fn signature(&self, id: &str, unix_seconds: u64, body: &str) -> Option<String> {
        let sign = |key: &hmac::Key| {
            let signed = hmac::sign(key, format!("{id}.{unix_seconds}.{body}").as_bytes());
            format!("v1,{}", BASE64_STANDARD.encode(signed))
        };
        self.keys.iter().map(sign).reduce(|all, next| format!("{all} {next}"))
    }
}

/// A file must have a line, so that one which is being replaced sends no request without its secret.
fn read_lines<T>(path: Option<&Path>, parse: fn(&str) -> Option<T>) -> Result<Vec<T>, String> {
    let Some(path) = path else { return Ok(Vec::new()) };
    let text = std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));
    let parsed =
        lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')).map(|(number, line)| {
            parse(line).ok_or_else(|| format!("something else in line {number} of {}", path.display()))
        });
    let all: Vec<T> = parsed.collect::<Result<_, _>>()?;
    if all.is_empty() { Err(format!("{} is empty", path.display())) } else { Ok(all) }
}

fn header(line: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = line.split_once(':')?;
    let name = HeaderName::try_from(name).ok().filter(|name| !OWN_HEADERS.contains(&name.as_str()))?;
    let mut value = HeaderValue::try_from(value.trim()).ok()?;
    value.set_sensitive(true);
    Some((name, value))
}

fn signing_key(line: &str) -> Option<hmac::Key> {
    let secret = BASE64_STANDARD.decode(line.strip_prefix("whsec_").unwrap_or(line)).ok()?;
    (secret.len() >= 24).then(|| hmac::Key::new(hmac::HMAC_SHA256, &secret))
}

const OWN_HEADERS: [&str; 7] = [
    "content-length",
    "content-type",
    "transfer-encoding",
    "idempotency-key",
    "webhook-id",
    "webhook-timestamp",
    "webhook-signature",
];

const HEADERS: &str = "a file with lines such as `Authorization: Bearer SECRET`. The engine itself sets the type and \
    the length of the content, Idempotency-Key, and the headers of Standard Webhooks";
const KEYS: &str = "a file with one secret on each line: `whsec_` and at least 24 bytes in base64, \
    as from `echo whsec_$(openssl rand -base64 32)`";

#[cfg(test)]
mod tests {
    use super::*;

    /// The values are those that the libraries of Standard Webhooks test with.
    #[test]
    fn i7_a_signature_is_that_of_standard_webhooks() {
        let key = signing_key("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let secrets = Secrets { headers: HeaderMap::new(), keys: vec![key.clone(), key] };
        let signature =
            secrets.signature("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, r#"{"test": 2432232314}"#);
        assert_eq!(signature, Some(["v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="; 2].join(" ")));
    }
}
