//! What the HTTP interface reads without a replica: bodies of events, `Idempotency-Key`, and positions in the outcomes.

use assize_client::NewEvent;
use assize_http::{After, probe_body};
use assize_wire::EventKey;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::input;
use crate::notation::{DOMAINS, NAMES, events};

pub(crate) fn http(parser: u8, data: &[u8]) -> Option<()> {
    match parser % 3 {
        0 => body(data),
        1 => key(str::from_utf8(data).ok()?),
        _ => {
            let after: After = str::from_utf8(data).ok()?.parse().ok()?;
            assert_eq!(after.to_string().parse(), Ok(after));
            Some(())
        }
    }
}

/// What is taken can be sent, and keeps the limit. `errors=each` takes the same events from a body without a mistake.
fn body(data: &[u8]) -> Option<()> {
    let [all, each] =
        [false, true].map(|is_each| probe_body(&DOMAINS, (None, data), EVENTS_MAX, is_each).ok());
    assert!(all.is_none() || all == each);
    let (events, refused) = each?;
    assert!(all.is_some() || refused > 0, "only `errors=each` takes this body");
    assert!(
        events.len() + refused == 1
            || events.iter().map(NewEvent::weight).sum::<usize>() + refused <= EVENTS_MAX
    );
    for event in events {
        event.check().unwrap();
        if !event.is_transaction() {
            let (domain, payload) = (event.domain.0, STANDARD.encode(&event.payload));
            let deadline = event.deadline.map(|deadline| deadline.0);
            let again = json!({"domain": domain, "version": event.version, "payload": payload, "deadline_ns": deadline});
            assert_eq!(alone(None, &again.to_string()), Some(NewEvent { key: None, ..event }));
        }
    }
    Some(())
}

/// Any text but the empty one is a key, and the header can say it in quotes.
fn key(text: &str) -> Option<()> {
    let quoted = format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    let key = alone(Some(&quoted), RAW).and_then(|event| event.key);
    assert_eq!(key, (!text.is_empty()).then(|| EventKey::of_text(text)));
    alone(Some(text), RAW).map(drop)
}

fn alone(key: Option<&str>, body: &str) -> Option<NewEvent> {
    probe_body(&DOMAINS, (key, body.as_bytes()), EVENTS_MAX, false).ok()?.0.pop()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let time = "2026-11-27T13:34:46.5Z";
    let mut seeds = vec![input(1, &[br#""a\"b""#]), input(2, &[b"7.1.3"]), input(0, &[RAW.as_bytes()])];
    for (domain, event, _) in events().into_iter().step_by(4) {
        let event = json!({"domain": NAMES[usize::from(domain)], "event": event});
        let all = json!({"key": "a", "deadline": time, "since": time, "all": [event, event]});
        seeds.extend([event.to_string(), format!("[{all},{RAW}]")].map(|body| input(0, &[body.as_bytes()])));
    }
    seeds
}

const EVENTS_MAX: usize = 6;
const RAW: &str = r#"{"domain":1,"version":1,"payload":"AA==","deadline_ns":5}"#;
