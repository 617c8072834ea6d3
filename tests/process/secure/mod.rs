//! Replicas with TLS.
//!
//! | file | asks |
//! |---|---|
//! | `rights.rs` | may each identity do what the list says and no more, at every door; whose are its events and keys |
//! | `callers.rs` | do rights for one event or one domain hold on each way in; whom do the rules see |
//! | `rotation.rs` | does a cluster under load survive that TLS is switched on, and that all its secrets are replaced |
//! | `doors.rs` | do valid callers get in, many at once and late; does a leader that nobody accepts give way |
//! | `failover.rs` | what does a new leader cost many clients |
//! | `members.rs` | does a cluster under load grow, shrink and replace every machine, whenever its leader dies |
//! | `strangers.rs` | what can somebody without a certificate do; where does a fresh configuration listen |
//! | `users.rs` | which users of the host get in without TLS |
//! | `requests.rs` | what can a web page do; does any body end a replica |

mod callers;
mod doors;
mod failover;
#[cfg(feature = "long")]
mod members;
mod requests;
mod rights;
#[cfg(feature = "long")]
mod rotation;
mod strangers;
mod users;

use std::fs;
use std::io::Write;
use std::net::TcpStream;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use assize_client::{Client, Identity, Options, Stream};
use assize_tls::Protocol;
use serde_json::Value;
use tempfile::TempDir;

use crate::engine::{DEADLINE, Engine};
use crate::faces::{Answer, read_answer};
use crate::site::{LOOPBACK, Site, assize, text};

/// What `assize certificates` makes.
struct Authority(TempDir);

impl Authority {
    fn new() -> Authority {
        let authority = Authority(tempfile::tempdir().unwrap());
        authority.issue(&[]);
        authority
    }

    fn issue(&self, options: &[&str]) {
        let made = assize().arg("certificates").arg(self.0.path()).args(options).output().unwrap();
        assert!(made.status.success(), "{}", text(&made));
    }

    /// Adds an identity with a certificate and a token, and returns the token.
    fn grant(&self, name: &str, may: &[&str]) -> String {
        self.issue(&["--client", name]);
        let made = String::from_utf8(assize().arg("token").output().unwrap().stdout).unwrap();
        let (token, line) = made.split_once('\n').unwrap();
        let section = format!("[{name}]\ncertificates = ['{name}.client.assize']\n{line}may = {may:?}\n");
        replace(self.path("access.toml"), &(self.read("access.toml") + &section));
        token.to_owned()
    }

    fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.0.path().display())
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    fn identity(&self, name: &str) -> Identity {
        Identity::read(&self.path(&format!("{name}.pem"))).unwrap()
    }

    /// From its next start on the replica has TLS.
    fn secure(&self, site: &Site) {
        let replica = site.settings.peers.as_ref().map_or(0, |peers| peers.replica);
        let (identity, access) = (self.path(&format!("replica-{replica}.pem")), self.path("access.toml"));
        site.more.replace(format!("[tls]\nidentity = {identity:?}\naccess = {access:?}\n"));
    }

    fn client(&self, name: &str, addresses: &[impl AsRef<str>]) -> Client {
        let options = Options { connect_timeout: DEADLINE, call_timeout: DEADLINE, ..Options::default() };
        Client::connect_as(addresses, options, Some(self.identity(name))).unwrap()
    }

    /// Sends an HTTP request as the identity of this name, or with this token.
    fn send(&self, engine: &Engine, who: &str, request: &str, body: impl AsRef<[u8]>) -> Stream<TcpStream> {
        let body = body.as_ref();
        let (name, token) = if who.starts_with("assize_") {
            ("authority", format!("authorization: Bearer {who}\r\n"))
        } else {
            (who, String::new())
        };
        let mut stream =
            Stream::tls(socket(&engine.http()), &self.identity(name), (0, LOOPBACK), Protocol::Http).unwrap();
        let head = "host: assize\r\nconnection: close\r\ncontent-type: application/json";
        let request =
            format!("{request} HTTP/1.1\r\n{token}{head}\r\ncontent-length: {}\r\n\r\n", body.len());
        stream.write_all(&[request.as_bytes(), body].concat()).unwrap();
        stream
    }

    fn ask(&self, engine: &Engine, who: &str, request: &str, body: &str) -> Answer {
        read_answer(&mut self.send(engine, who, request, body))
    }
}

fn socket(address: &str) -> TcpStream {
    let socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    socket
}

fn replace(path: impl AsRef<Path>, text: &str) {
    let new = path.as_ref().with_extension("new");
    fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&new)
        .unwrap()
        .write_all(text.as_bytes())
        .unwrap();
    fs::rename(new, path).unwrap();
}

/// Whether the audit log on standard error has such a line.
fn is_audited(said: &str, [event, by, port]: [&str; 3], detail: &str) -> bool {
    let mut lines = said
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.any(|line| {
        line["event"] == event
            && line["by"] == by
            && line["port"] == port
            && line["detail"].to_string().contains(detail)
    })
}
