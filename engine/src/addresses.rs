//! Addresses that this machine gets a little later than the process starts: after a boot, from DHCP, by DNS. They are
//! waited for, since nobody starts a process again that refused its configuration.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, ToSocketAddrs};
use std::time::{Duration, Instant};

use crate::config::Config;

/// Waits until every host that is to be listened on is an address of this machine, for as long as it takes, and says
/// so. `pause` waits for the time that it is given, and returns false to give up. Then this returns false, too.
pub(crate) fn wait(
    config: &Config,
    list: Option<&assize_wire::List>,
    pause: impl Fn(Duration) -> bool,
) -> bool {
    let listen = &config.listen;
    let peers = config.has_peers(list).then_some(("[listen] federation", &listen.federation));
    let http = listen.http.as_ref().map(|http| ("[listen] http", http));
    [Some(("[listen] client", &listen.client)), peers, http].into_iter().flatten().all(|(key, address)| {
        wait_until_there(
            || missing(&address.host),
            |why| tracing::warn!(code = %"name-unresolved", "{why}: waiting for it. If it is wrong, correct {key} in the configuration"),
            || pause(LOOKED_EVERY),
        )
    })
}

/// Says why it is waited, at once, whenever that changes, and now and then.
fn wait_until_there(
    mut missing: impl FnMut() -> Option<String>,
    mut say: impl FnMut(&str),
    mut pause: impl FnMut() -> bool,
) -> bool {
    let mut said: Option<(String, Instant)> = None;
    while let Some(why) = missing() {
        if said.as_ref().is_none_or(|(before, at)| *before != why || at.elapsed() >= SAID_EVERY) {
            say(&why);
            said = Some((why, Instant::now()));
        }
        // Nobody tells when an address comes.
        if !pause() {
            return false;
        }
    }
    true
}

/// Why this host cannot be listened on yet; nothing if it can, or for a reason that does not pass.
fn missing(host: &str) -> Option<String> {
    let resolved = match (host, 0).to_socket_addrs() {
        Ok(resolved) => resolved,
        Err(error) => return Some(format!("the name {host} has no address ({error})")),
    };
    // The one that will be listened on: of both kinds the older.
    let bound = resolved.min_by_key(SocketAddr::is_ipv6).map(TcpListener::bind);
    let is_missing = matches!(bound, Some(Err(error)) if error.kind() == ErrorKind::AddrNotAvailable);
    is_missing.then(|| format!("this machine does not have the address {host}"))
}

const LOOKED_EVERY: Duration = Duration::from_millis(250);

const SAID_EVERY: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_there_yet_is_said_once_and_waited_for() {
        let mut seen = vec![None, Some("no address"), Some("no address"), Some("no name"), Some("no name")];
        let (mut said, mut pauses) = (Vec::new(), 0);
        wait_until_there(
            || seen.pop().flatten().map(str::to_owned),
            |why| said.push(why.to_owned()),
            || {
                pauses += 1;
                true
            },
        );
        assert_eq!((said, pauses), (vec!["no name".to_owned(), "no address".to_owned()], 4));
    }

    #[test]
    fn an_address_of_another_machine_is_missing() {
        // Of the block for documentation (RFC 5737): nobody has it.
        assert!(missing("192.0.2.7").is_some_and(|why| why.contains("does not have the address 192.0.2.7")));
        // Too long for a name, so that nobody is asked for it.
        assert!(missing(&"a".repeat(70)).is_some_and(|why| why.contains("has no address")));
        for host in ["localhost", "127.0.0.1", "0.0.0.0"] {
            assert_eq!(missing(host), None, "{host}");
        }
    }
}
