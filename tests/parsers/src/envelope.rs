//! What other programs wrap the value of a Kafka record in.

// The connector's crate needs librdkafka, and this file of it does not.
#[path = "../../../tools/kafka/connector/src/input/envelope.rs"]
mod connector;

use assize_setup::config::Envelope;

use crate::input;

const ALL: [Envelope; 3] = [Envelope::SchemaRegistry, Envelope::Connect, Envelope::Cloudevents];

/// The low bits of `parser` select the accepted envelopes. Accepting more of them never changes what a record means.
pub(crate) fn envelope(parser: u8, data: &[u8]) -> Option<()> {
    let accepted: Vec<Envelope> =
        (0..ALL.len()).filter(|at| parser >> at & 1 == 1).map(|at| ALL[at]).collect();
    let event = connector::unwrap(data, &accepted).ok()?;
    assert_eq!(connector::unwrap(data, &ALL), Ok(event));
    Some(())
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let event = br#"{"adjust":{"item":"sku:1:a","delta":-5,"reason":0}}"#;
    vec![
        input(0, &[b"\xef\xbb\xbf", event]),
        input(1, &[&[0, 0, 0, 0, 7], event]),
        input(2, &[br#"{"schema":null,"payload":"{\"a\":1}"}"#]),
        input(4, &[br#"{"specversion":"1.0","id":"a","data_base64":"e30="}"#]),
        input(7, &[br#"{"specversion":"1.0","id":"a","data":{"schema":{},"payload":"#, event, b"}}"]),
    ]
}
