//! A server on loopback that remembers its requests.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use serde_json::Value;

#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) line: String,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Value,
}

/// The status and the body for a request that has come so often before. None closes the connection.
type Respond = fn(&Request, usize) -> Option<(u16, String)>;

pub(super) struct Receiver {
    pub(super) url: String,
    /// By their idempotency keys.
    requests: Arc<Mutex<BTreeMap<String, Vec<Request>>>>,
}

impl Receiver {
    pub(super) fn start(respond: Respond) -> Receiver {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let receiver =
            Receiver { url: format!("http://{}", listener.local_addr().unwrap()), requests: Arc::default() };
        let requests = Arc::clone(&receiver.requests);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let requests = Arc::clone(&requests);
                thread::spawn(move || serve(&stream, &requests, respond));
            }
        });
        receiver
    }

    /// The requests under each key.
    pub(super) fn calls(&self) -> Vec<Vec<Request>> {
        self.requests.lock().unwrap().values().cloned().collect()
    }
}

fn serve(
    mut stream: &TcpStream,
    requests: &Mutex<BTreeMap<String, Vec<Request>>>,
    respond: Respond,
) -> Option<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut head = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let line = head.next()?;
        let header =
            |line: String| line.split_once(": ").map(|(name, value)| (name.to_lowercase(), value.to_owned()));
        let headers: BTreeMap<String, String> = head.filter_map(header).collect();
        let mut body = vec![0; headers.get("content-length")?.parse().ok()?];
        reader.read_exact(&mut body).ok()?;
        let request = Request { line, headers, body: serde_json::from_slice(&body).unwrap() };
        let mut requests = requests.lock().unwrap();
        let earlier = requests.entry(request.headers["idempotency-key"].clone()).or_default();
        let response = respond(&request, earlier.len());
        earlier.push(request);
        drop(requests);
        let (status, body) = response?;
        let head =
            format!("HTTP/1.1 {status} X\r\nlocation: /elsewhere\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all((head + &body).as_bytes()).ok()?;
    }
}
