//! Which user of this host has the other end of a TCP connection (S29).
//!
//! Only a socket that a process still holds counts. One that is closed has no inode, and the kernel may show it as
//! root's.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

/// The two addresses of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    pub(crate) caller: SocketAddr,
    pub(crate) replica: SocketAddr,
}

/// Asks the kernel about one socket (see `man sock_diag`). That takes the same time however many there are.
#[derive(Debug)]
pub(crate) struct Diagnostics(OwnedFd);

impl Ends {
    pub(crate) fn new(caller: SocketAddr, replica: SocketAddr) -> Ends {
        Ends { caller: canonical(caller), replica: canonical(replica) }
    }
}

impl Diagnostics {
    /// None where netlink is forbidden, or the kernel has no such module.
    pub(crate) fn open() -> Option<Diagnostics> {
        let socket = rustix::net::socket_with(
            AddressFamily::NETLINK,
            SocketType::DGRAM,
            SocketFlags::CLOEXEC,
            Some(netlink::SOCK_DIAG),
        );
        socket.ok().map(Diagnostics)
    }

    /// An error also if the kernel finds nothing: it says the same where it lacks the module for TCP.
    pub(crate) fn owner(&mut self, ends: Ends) -> io::Result<Option<u32>> {
        rustix::net::send(&self.0, &question(ends), SendFlags::empty())?;
        // The kernel has answered when `send` returns.
        let mut answer = [0; 512];
        rustix::net::recv(&self.0, &mut answer[..], RecvFlags::DONTWAIT)?;
        let word = |at: usize| u32::from_ne_bytes(answer.as_chunks().0[at / 4]);
        if answer[TYPE_AT..][..2] != SOCK_DIAG_BY_FAMILY.to_ne_bytes() {
            return Err(Errno::NOENT.into());
        }
        // Without a connection the kernel answers with a socket that listens at the caller's port.
        let is_open = word(INODE_AT) != 0 && answer[STATE_AT] != TCP_LISTEN;
        Ok(is_open.then(|| word(USER_AT)))
    }
}

/// A `nlmsghdr` and an `inet_diag_req_v2`.
fn question(Ends { caller, replica }: Ends) -> Vec<u8> {
    let family = if caller.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let address = |of: SocketAddr| match of.ip() {
        IpAddr::V4(ip) => [&ip.octets()[..], &[0; 12]].concat(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let sequence_and_sender = [0; 8];
    let all_states = [0xff; 4];
    let no_cookie = [0xff; 8];
    [
        &QUESTION_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &sequence_and_sender,
        &[family.as_raw() as u8, IPPROTO_TCP, 0, 0],
        &all_states,
        &caller.port().to_be_bytes(),
        &replica.port().to_be_bytes(),
        &address(caller),
        &address(replica),
        &LOOPBACK_INTERFACE.to_ne_bytes(),
        &no_cookie,
    ]
    .concat()
}

/// The same from the kernel's tables of all sockets, which takes milliseconds. It blocks.
pub(crate) fn owner_in_tables(ends: Ends) -> Option<u32> {
    // A table is read in pieces, and skips a line if sockets close meanwhile. An IPv6 socket may call by IPv4.
    ["tcp", "tcp6"].repeat(TABLE_PASSES).into_iter().find_map(|name| {
        let table = BufReader::new(File::open(format!("/proc/thread-self/net/{name}")).ok()?);
        table.lines().map_while(Result::ok).find_map(|line| owner_in_line(&line, ends))
    })?
}

/// None if the line is of another connection.
fn owner_in_line(line: &str, ends: Ends) -> Option<Option<u32>> {
    let columns: Vec<&str> = line.split_whitespace().collect();
    let [_, local, remote, _, _, _, _, user, _, inode, ..] = columns[..] else { return None };
    let is_wanted = address_in_table(local)? == ends.caller && address_in_table(remote)? == ends.replica;
    is_wanted.then(|| user.parse().ok().filter(|_| inode != "0"))
}

/// The table prints an address as words of 32 bits, in the host's byte order.
fn address_in_table(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for at in (0..words.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(words.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(short) => IpAddr::from(short),
        Err(long) => IpAddr::from(<[u8; 16]>::try_from(long).ok()?),
    };
    Some(canonical(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?)))
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

const TABLE_PASSES: usize = 3;

const QUESTION_BYTES: u32 = 72;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u8 = 10;
const LOOPBACK_INTERFACE: u32 = 1;

/// Offsets in a `nlmsghdr` and the `inet_diag_msg` behind it.
const TYPE_AT: usize = 4;
const STATE_AT: usize = 17;
const USER_AT: usize = 80;
const INODE_AT: usize = 84;

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn s29_an_open_socket_has_an_owner_and_a_closed_one_has_none() {
        let own = rustix::process::geteuid().as_raw();
        for (listens, dials) in
            [("127.0.0.1", "127.0.0.1"), ("127.0.0.1", "::ffff:127.0.0.1"), ("::1", "::1")]
        {
            let listener = TcpListener::bind((listens, 0));
            let caller =
                listener.and_then(|at| Ok((TcpStream::connect((dials, at.local_addr()?.port()))?, at)));
            let (caller, listener) = match caller {
                Ok(both) => both,
                // This host has no IPv6.
                Err(_) if dials.contains(':') => continue,
                Err(error) => panic!("{error}"),
            };
            let (accepted, from) = listener.accept().unwrap();
            let ends = Ends::new(from, accepted.local_addr().unwrap());
            let owners = || [Diagnostics::open().unwrap().owner(ends).unwrap(), owner_in_tables(ends)];
            assert_eq!(owners(), [Some(own); 2], "{dials}");
            drop(caller);
            assert_eq!(owners(), [None; 2], "{dials}");
        }
    }
}
