//! Readers that offer far more scans than a replica can answer, and never wait for an answer before they send.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use assize_client::NewEvent;
use assize_wire::event::{Event, encode_event};
use assize_wire::frame::{Frame, FrameKind, FrameWriter, Parsed};
use assize_wire::message::{Consistency, Hello, Query};
use assize_wire::{ClusterId, EventKey, StreamTime};

/// What came back, of all connections.
#[derive(Default)]
pub(crate) struct Heard {
    pub(crate) answers: AtomicU64,
    pub(crate) refusals: AtomicU64,
}

/// Sends this query on each connection as fast as its socket takes it, for so long.
pub(crate) fn flood(address: &str, connections: usize, query: &NewEvent, duration: Duration) -> Heard {
    let mut event = Vec::new();
    encode_event(&mut event, EventKey(0), StreamTime(0), query.domain, query.version, &query.payload)
        .expect("it fits");
    let query = Query {
        consistency: Consistency::Linearizable,
        event: Event::parse(&event).expect("it was made here").0,
    };
    let frames = frame(FrameKind::Read, |out| query.encode(out)).repeat(FRAMES_OF_A_WRITE);
    let hello = frame(FrameKind::Hello, |out| Hello { cluster: ClusterId(0) }.encode(out));
    let until = Instant::now() + duration;
    let heard = Heard::default();
    thread::scope(|scope| {
        for _ in 0..connections {
            let mut sending = TcpStream::connect(address).expect("the replica listens");
            sending.write_all(&hello).expect("it is open");
            let receiving = sending.try_clone().expect("there is a descriptor");
            scope.spawn(|| listen(receiving, until, &heard));
            let frames = &frames;
            scope.spawn(move || while sending.write_all(frames).is_ok() {});
        }
    });
    heard
}

fn frame(kind: FrameKind, payload: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    let writer = FrameWriter::begin(&mut bytes, kind, 0);
    payload(&mut bytes);
    writer.finish(&mut bytes);
    bytes
}

/// Counts what comes until then, and ends the connection, which also ends its sender.
fn listen(mut stream: TcpStream, until: Instant, heard: &Heard) {
    stream.set_read_timeout(Some(Duration::from_millis(100))).expect("it is not zero");
    let mut buffer = vec![0; 1 << 20];
    let mut filled = 0;
    while Instant::now() < until {
        match stream.read(&mut buffer[filled..]) {
            Ok(0) => panic!("the replica has closed a connection that was read"),
            Ok(bytes) => filled += bytes,
            Err(error) => assert!(error.kind() == ErrorKind::WouldBlock, "{error}"),
        }
        let mut used = 0;
        while let Parsed::Whole { frame, bytes } =
            Frame::parse(&buffer[used..filled]).expect("a replica sends frames")
        {
            used += bytes;
            heard.answers.fetch_add((frame.kind == FrameKind::States).into(), Relaxed);
            heard.refusals.fetch_add((frame.kind == FrameKind::Refused).into(), Relaxed);
        }
        buffer.copy_within(used..filled, 0);
        filled -= used;
    }
    stream.shutdown(std::net::Shutdown::Both).expect("it is connected");
}

const FRAMES_OF_A_WRITE: usize = 1000;
