//! Where a reader goes on: the cursor of a listing, and the record in Kafka's topic `positions`.

// The connector's crate needs librdkafka, and this file of it does not.
#[path = "../../../tools/kafka/connector/src/output/position.rs"]
mod connector;

use assize_http::Cursor;

use crate::input;
use connector::{Place, Position, place_after, position_of};

pub(crate) fn bookmark(parser: u8, data: &[u8]) -> Option<()> {
    if parser.is_multiple_of(2) { cursor(str::from_utf8(data).ok()?) } else { position(data) }
}

fn cursor(text: &str) -> Option<()> {
    let next: Cursor = Cursor::default().continued_at(text).ok()?;
    assert_eq!(next.continued_at(&next.to_text()), Ok(next));
    Some(())
}

/// The next writer reads what this one has read, and goes on in the same slot and shard.
fn position(data: &[u8]) -> Option<()> {
    let position: Position = serde_json::from_slice(data).ok()?;
    let written: Vec<u8> = serde_json::to_vec(&position).unwrap();
    assert_eq!(serde_json::from_slice::<Position>(&written).unwrap(), position);
    let place: Place = place_after(&position.after);
    let again: Place = place_after(&position_of(place));
    // Behind a whole slot the index says nothing.
    assert!(again == place || again == [place[0], place[1], 0, 0] && place[1] == u64::from(u16::MAX));
    Some(())
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let newer: &[u8] =
        br#","topics":{"t":{"id":"x","partitions":3}},"states":"filling","restored_from":"b"}"#;
    vec![
        input(0, &[Cursor::default().to_text().as_bytes()]),
        input(1, &[br#"{"cluster":"a","run":0,"after":"7","time_ns":0}"#]),
        input(1, &[br#"{"cluster":"a","run":2,"after":"7.1.3","time_ns":9"#, newer]),
    ]
}
