//! Answers callers by HTTP while the process cannot open a file (H10). The server cannot accept a connection then.
//!
//! One descriptor is kept for that. A limit bounds the numbers of descriptors and not their count, so it is number 0.

use std::fs::File;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

static SPARE: Mutex<Option<OwnedFd>> = Mutex::new(None);

/// Only for a process in which nobody reads standard input. Call it once.
pub(crate) fn take_stdin() {
    // SAFETY: it is open in every Rust program, and nothing else uses or closes it.
    *SPARE.lock().unwrap_or_else(PoisonError::into_inner) = Some(unsafe { OwnedFd::from_raw_fd(0) });
}

/// Gives 503 with this reason to some of the callers that the server cannot accept.
pub(crate) fn tell_waiting(listener: &TcpListener, why: &str) {
    let mut spare = SPARE.lock().unwrap_or_else(PoisonError::into_inner);
    for _ in 0..TOLD_AT_ONCE {
        if spare.is_none() || !has_caller(listener) || File::open("/dev/null").is_ok() {
            return;
        }
        // Another thread may take the number first. Then only the log tells.
        *spare = None;
        let Ok((mut stream, _)) = listener.accept() else {
            *spare = File::open("/dev/null").ok().map(OwnedFd::from);
            return;
        };
        let problem = serde_json::json!({
            "type": "urn:problem-type:assize:not-ready", "title": "Not ready", "status": 503, "detail": why
        });
        let body = problem.to_string();
        let head =
            "HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/problem+json\r\nretry-after: 1";
        let answer = format!("{head}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        // A connection that closes with unread bytes may lose its answer.
        let _perhaps_silent =
            stream.set_read_timeout(Some(HEARD_WITHIN)).and_then(|()| stream.read(&mut [0; 4096]));
        let _perhaps_gone =
            stream.write_all(answer.as_bytes()).and_then(|()| stream.shutdown(Shutdown::Both));
        *spare = Some(stream.into());
    }
}

fn has_caller(listener: &TcpListener) -> bool {
    let mut asked = libc::pollfd { fd: listener.as_raw_fd(), events: libc::POLLIN, revents: 0 };
    // SAFETY: the one entry outlives the call.
    unsafe { libc::poll(&raw mut asked, 1, 0) == 1 }
}

const TOLD_AT_ONCE: usize = 16;
const HEARD_WITHIN: Duration = Duration::from_millis(50);
