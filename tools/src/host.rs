//! What each program settles with its host: the limits of the process, and the service manager.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limits on open files and locked memory to the hard ones (H1). A login has 1,024 files only for the
/// sake of select(2), which nothing here uses.
pub fn raise_limits() {
    for resource in [Resource::Nofile, Resource::Memlock] {
        let limit: Rlimit = getrlimit(resource);
        // If a sandbox forbids this, the program goes by the limit that it has.
        let _ = setrlimit(resource, Rlimit { current: limit.maximum, ..limit });
    }
}

/// Lets the main thread's stack grow to so many bytes, if the hard limit allows that.
pub fn allow_stack(bytes: usize) {
    let limit: Rlimit = getrlimit(Resource::Stack);
    // The arguments and the environment count towards the limit.
    let wanted = bytes as u64 + (4 << 20);
    if limit.current.is_some_and(|current| current < wanted) {
        let _ = setrlimit(Resource::Stack, Rlimit { current: Some(wanted), ..limit });
    }
}

/// Sends systemd a state of sd_notify(3), such as `READY=1`. It does nothing outside a service.
pub fn notify_service_manager(state: &str) {
    let Ok(socket) = std::env::var("NOTIFY_SOCKET") else { return };
    let send = || -> io::Result<usize> {
        let address = match socket.strip_prefix('@') {
            Some(name) => SocketAddr::from_abstract_name(name)?,
            None => SocketAddr::from_pathname(&socket)?,
        };
        UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)
    };
    if let Err(error) = send() {
        crate::aside::say(format_args!("the service manager cannot be told {state} at {socket}: {error}"));
    }
}
