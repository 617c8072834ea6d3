//! A directory of certificates, and gates that use it.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Arc;
use std::thread;

use assize_gate::issue::Order;
use assize_gate::{Admitted, Gate, Port};
use assize_setup::config::ConfigFile;
use assize_tls::{Identity, Protocol, Stream};
use tempfile::TempDir;

pub(crate) struct Place(TempDir);

impl Place {
    pub(crate) fn new() -> Place {
        let place = Place(tempfile::tempdir().unwrap());
        place.issue(Order::for_days(400));
        place
    }

    pub(crate) fn issue(&self, order: Order) {
        order.issue(self.0.path()).unwrap();
    }

    pub(crate) fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.0.path().display())
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    pub(crate) fn write(&self, file: &str, bytes: impl AsRef<[u8]>) -> String {
        let mut new =
            fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(self.path("new")).unwrap();
        new.write_all(bytes.as_ref()).unwrap();
        fs::rename(self.path("new"), self.path(file)).unwrap();
        self.path(file)
    }

    pub(crate) fn identity(&self, name: &str) -> Identity {
        Identity::read(&self.path(&format!("{name}.pem"))).unwrap()
    }

    pub(crate) fn gate(&self, replica: u8) -> Arc<Gate> {
        self.gate_with(replica, |text| text).unwrap()
    }

    pub(crate) fn gate_with(
        &self,
        replica: u8,
        change: impl Fn(String) -> String,
    ) -> Result<Arc<Gate>, String> {
        let at = self.0.path().display();
        let text = format!(
            "replica = {replica}\ntls.identity = '{at}/replica-{replica}.pem'\ntls.access = '{at}/access.toml'\n\
             federation.secret_file = '{at}/assize-secret'\nlogging.audit = '{at}/audit'\n"
        );
        Gate::open(
            &ConfigFile::parse(&change(text), "replica.toml").unwrap(),
            assize_wire::Members::first(3, 2),
            Arc::default(),
        )
        .map_err(|error| error.to_string())
    }
}

/// What a gate makes of the one connection of `caller`. It gives `then` whom it lets in.
pub(crate) fn meet<T: Send, U>(
    gate: &Gate,
    port: Port,
    caller: impl FnOnce(SocketAddr) -> T + Send,
    then: impl FnOnce(Admitted) -> U,
) -> (T, Option<U>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::scope(|scope| {
        let called = scope.spawn(move || caller(address));
        let (socket, from) = listener.accept().unwrap();
        socket.set_nonblocking(true).unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let admitted = runtime
            .block_on(async {
                gate.accept(port, socket.try_into().unwrap(), from.ip(), Arc::default()).await
            })
            .map(then);
        (called.join().unwrap(), admitted)
    })
}

pub(crate) fn connect(
    address: SocketAddr,
    identity: &Identity,
    host: &str,
    protocol: Protocol,
) -> Stream<TcpStream> {
    Stream::tls(TcpStream::connect(address).unwrap(), identity, (0, host), protocol).unwrap()
}

/// As whom a caller is let in, or what it is told.
pub(crate) fn call(
    gate: &Gate,
    port: Port,
    identity: &Identity,
    host: &str,
    protocol: Protocol,
) -> Result<String, String> {
    let caller = |address| {
        let (mut stream, mut said) = (connect(address, identity, host, protocol), Vec::new());
        let ended = stream.flush().and_then(|()| stream.read_to_end(&mut said));
        ended.map_or_else(|error| error.to_string(), |_| String::from_utf8_lossy(&said).into_owned())
    };
    let (said, by) = meet(gate, port, caller, |admitted| admitted.caller.by.to_string());
    by.ok_or(said)
}

pub(crate) fn as_client(gate: &Gate, identity: &Identity) -> Result<String, String> {
    call(gate, Port::Client, identity, "localhost", Protocol::Client)
}

#[track_caller]
pub(crate) fn refused<T: std::fmt::Debug>(ended: Result<T, impl ToString>, words: &str) {
    let said = ended.unwrap_err().to_string();
    assert!(said.contains(words), "{said}");
}
