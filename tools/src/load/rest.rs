//! A connection to `POST /v1/events` that takes and gives the frames of the wire protocol. So a load by HTTP has the
//! same schedule, retries and books as any other.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use assize_client::Stream;
use assize_domain::DomainRegistry;
use assize_domain::notation::moment;
use assize_wire::event::Event;
use assize_wire::frame::{Frame, FrameKind, FrameWriter, Parsed};
use assize_wire::message::{Answer, Answers, Submit, Welcome};
use assize_wire::outcome::Status;
use assize_wire::{Position, Slot, StreamTime};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mio::net::TcpStream;
use serde::Deserialize;

/// Where a load by HTTP goes.
#[derive(Clone)]
pub struct HttpTargets {
    /// As they were given, and each address that they mean.
    pub(super) places: Vec<(String, SocketAddr)>,
    /// They write the events as JSON.
    domains: Arc<DomainRegistry>,
}

impl HttpTargets {
    /// From names such as `a:7600` or `http://a:7600`.
    ///
    /// # Errors
    /// One of them means no address.
    pub fn new(names: &[String], domains: Arc<DomainRegistry>) -> Result<HttpTargets, String> {
        let mut places: Vec<(String, SocketAddr)> = Vec::new();
        for name in names
            .iter()
            .map(|name| name.split_once("://").map_or(&**name, |(_, rest)| rest).trim_end_matches('/'))
        {
            let found = name
                .to_socket_addrs()
                .map_err(|error| format!("--http {name}: {error}; expected host:port"))?;
            places.extend(found.map(|address| (name.to_owned(), address)));
        }
        Ok(HttpTargets { places, domains })
    }
}

impl std::fmt::Debug for HttpTargets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.places.fmt(f)
    }
}

/// What carries a connection's frames.
pub(super) trait Carrier: Read + Write + Send {
    /// Whether a short read has emptied it.
    fn is_drained(&self) -> bool;
}

impl Carrier for Stream<TcpStream> {
    fn is_drained(&self) -> bool {
        Stream::is_drained(self)
    }
}

pub(super) struct Rest {
    stream: Stream<TcpStream>,
    host: String,
    domains: Arc<DomainRegistry>,
    welcome: Welcome,
    /// The requests that await their responses.
    asked: VecDeque<(FrameKind, u64)>,
    /// Bytes of HTTP.
    output: Vec<u8>,
    input: Vec<u8>,
    frames: Vec<u8>,
}

/// What the books need of an event's answer.
#[derive(Deserialize)]
struct Told<'a> {
    status: &'a str,
    duplicate: bool,
    reason: Option<u16>,
    slot: Option<u64>,
    #[serde(borrow)]
    response_bytes: Cow<'a, str>,
}

impl Rest {
    /// `welcome` is the leader's.
    pub(super) fn new(
        stream: Stream<TcpStream>,
        host: &str,
        targets: &HttpTargets,
        welcome: &Welcome,
    ) -> Rest {
        let (asked, output, input, frames) = Default::default();
        Rest {
            stream,
            host: host.to_owned(),
            domains: Arc::clone(&targets.domains),
            welcome: welcome.clone(),
            asked,
            output,
            input,
            frames,
        }
    }

    /// An empty array stands for the greeting, and for a ping.
    fn ask(&mut self, frame: &Frame<'_>) -> io::Result<()> {
        let mut rest: &[u8] = if frame.kind == FrameKind::Submit {
            Submit::parse(frame.payload).map_err(io::Error::other)?.events
        } else {
            &[]
        };
        let mut body: Vec<u8> = Vec::with_capacity(3 * rest.len() + 2);
        body.push(b'[');
        while let Ok((event, after)) = Event::parse(rest) {
            let (domain, version, payload) = (event.domain(), event.version(), event.payload());
            write!(
                body,
                r#"{{"key":"{:032x}","deadline_ns":{},"domain":{},"#,
                event.key().0,
                event.deadline().0,
                domain.0
            )?;
            match self.domains.notations(domain).find_map(|notation| notation.event_to_json(version, payload))
            {
                Some(json) => {
                    body.extend_from_slice(br#""event":"#);
                    serde_json::to_writer(&mut body, &json)?;
                }
                None => write!(body, r#""version":{version},"payload":"{}""#, STANDARD.encode(payload))?,
            }
            body.extend_from_slice(if after.is_empty() { b"}" } else { b"}," });
            rest = after;
        }
        body.push(b']');
        write!(
            self.output,
            "POST /v1/events?order=any HTTP/1.1\r\nHost: {}\r\nAssize-Cluster: {}\r\n",
            self.host, self.welcome.cluster
        )?;
        write!(self.output, "Content-Type: application/json\r\nContent-Length: {}\r\n\r\n", body.len())?;
        self.output.append(&mut body);
        self.asked.push_back((frame.kind, frame.request));
        Ok(())
    }

    /// Turns the next response into a frame. False if it has not come whole.
    fn take_response(&mut self) -> io::Result<bool> {
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut response = httparse::Response::new(&mut headers);
        let httparse::Status::Complete(head) = response.parse(&self.input).map_err(io::Error::other)? else {
            return Ok(false);
        };
        let header = |name: &str| {
            str::from_utf8(
                response.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?.value,
            )
            .ok()
        };
        let length: usize = header("content-length")
            .and_then(|length| length.parse().ok())
            .ok_or_else(|| io::Error::other("an answer has no Content-Length"))?;
        let Some(body) = self.input[head..].get(..length) else { return Ok(false) };
        let time = header("assize-time").and_then(moment::from_text).map(StreamTime);
        let (Some(200), Some(time), Some((kind, request))) = (response.code, time, self.asked.pop_front())
        else {
            return Err(io::Error::other(format!(
                "{} answers {}: {:.300}",
                self.host,
                response.code.unwrap_or(0),
                String::from_utf8_lossy(body)
            )));
        };
        let out: &mut Vec<u8> = &mut self.frames;
        let kind = match kind {
            FrameKind::Hello => FrameKind::Welcome,
            FrameKind::Submit => FrameKind::Answers,
            _ => FrameKind::Pong,
        };
        let writer = FrameWriter::begin(out, kind, request);
        match kind {
            FrameKind::Welcome => Welcome { stream_time: time, ..self.welcome.clone() }.encode(out),
            FrameKind::Answers => encode_answers(&serde_json::from_slice::<Vec<Told<'_>>>(body)?, time, out)?,
            _ => {}
        }
        writer.finish(out);
        self.input.drain(..head + length);
        Ok(true)
    }
}

fn encode_answers(all: &[Told<'_>], time: StreamTime, out: &mut Vec<u8>) -> io::Result<()> {
    out.extend_from_slice(&Answers::header(all.len() as u32, time));
    for (index, told) in (0..).zip(all) {
        // After "unknown" the same key goes again.
        let first_status =
            Status::ALL.into_iter().find(|status| status.to_string() == told.status).unwrap_or(Status::Busy);
        let answer = Answer {
            index,
            status: if told.duplicate { Status::Duplicate } else { first_status },
            first_status,
            reason: told.reason.unwrap_or(0),
            position: Position { slot: Slot(told.slot.unwrap_or(0)), ..Position::default() },
            retry_after_us: 0,
            is_another_caller: false,
            response: &STANDARD.decode(&*told.response_bytes).map_err(io::Error::other)?,
        };
        answer.encode(out);
    }
    Ok(())
}

impl Write for Rest {
    /// Takes one whole frame.
    fn write(&mut self, frames: &[u8]) -> io::Result<usize> {
        let Ok(Parsed::Whole { frame, bytes }) = Frame::parse(frames) else {
            panic!("a session writes whole frames")
        };
        self.ask(&frame)?;
        self.flush().map(|()| bytes)
    }

    /// What the socket does not take goes with the next read.
    fn flush(&mut self) -> io::Result<()> {
        while !self.output.is_empty() {
            match self.stream.write(&self.output) {
                Ok(bytes) => drop(self.output.drain(..bytes)),
                Err(error)
                    if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::NotConnected) =>
                {
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl Read for Rest {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        self.flush()?;
        while self.frames.is_empty() && !self.take_response()? {
            match self.stream.read(to)? {
                0 => return Ok(0),
                bytes => self.input.extend_from_slice(&to[..bytes]),
            }
        }
        let bytes: usize = (&self.frames[..]).read(to)?;
        self.frames.drain(..bytes);
        Ok(bytes)
    }
}

impl Carrier for Rest {
    fn is_drained(&self) -> bool {
        self.asked.is_empty()
    }
}
