//! The users of this host who need no proof: the replica's own, those of its group, and root (S29).

use std::collections::BTreeMap;
use std::ffi::CString;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use nix::unistd::{self, Gid, Group, Uid};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;

use crate::locked;
use crate::sockets::{Diagnostics, Ends, owner_in_tables};

/// The owner of a caller's socket.
#[derive(Debug)]
pub struct User {
    id: u32,
    /// As of the last look at the host's groups.
    is_allowed: AtomicBool,
}

/// Finds the users behind connections.
#[derive(Debug)]
pub(crate) struct Users {
    own: Uid,
    group: Gid,
    /// For refusals.
    group_name: String,
    /// The id that stands for everybody whom this user namespace does not map.
    unmapped: Option<u32>,
    /// It stays open, so that a shortage of files refuses nobody.
    diagnostics: Option<Mutex<Diagnostics>>,
    /// Those who are connected, or have called since the last look.
    known: Mutex<BTreeMap<u32, Arc<User>>>,
}

impl Users {
    pub(crate) fn new() -> Users {
        let group = Gid::effective();
        let named = Group::from_gid(group).ok().flatten();
        Users {
            own: Uid::effective(),
            group,
            group_name: named.map_or_else(|| group.to_string(), |named| named.name),
            unmapped: unmapped_id(),
            diagnostics: Diagnostics::open().map(Mutex::new),
            known: Mutex::default(),
        }
    }

    /// None if no process of this host holds the other end.
    pub(crate) async fn behind(self: &Arc<Users>, socket: &TcpStream) -> Option<Arc<User>> {
        let ends = Ends::new(socket.peer_addr().ok()?, socket.local_addr().ok()?);
        let id = match self.diagnostics.as_ref().map(|kernel| locked(kernel).owner(ends)) {
            Some(Ok(owner)) => owner,
            _ => spawn_blocking(move || owner_in_tables(ends)).await.ok()?,
        };
        let id = id.filter(|id| Some(*id) != self.unmapped)?;
        // After a reset, the addresses may belong to somebody else's new connection.
        socket.peer_addr().ok()?;
        if let Some(user) = locked(&self.known).get(&id) {
            return Some(Arc::clone(user));
        }
        let users = Arc::clone(self);
        let is_allowed =
            self.is_own_or_root(id) || spawn_blocking(move || users.is_in_group(id)).await.ok()?;
        let user = Arc::new(User { id, is_allowed: is_allowed.into() });
        Some(Arc::clone(locked(&self.known).entry(id).or_insert(user)))
    }

    /// Why a caller is not let in.
    pub(crate) fn check(&self, user: Option<&User>) -> Result<(), String> {
        let who = match user {
            Some(user) if user.is_allowed.load(Ordering::Relaxed) => return Ok(()),
            Some(user) => format!("add user {} to that group", user.id),
            None => "it finds no open socket of this caller on its host".to_owned(),
        };
        Err(format!(
            "without [tls] this replica lets in only its own user, root and the group {}: {who}. \
             [listen] without_certificate = \"loopback\" lets every user in",
            self.group_name
        ))
    }

    /// Asks the host again about those who are connected, and forgets the others.
    pub(crate) fn look(&self) {
        locked(&self.known).retain(|_, user| Arc::strong_count(user) > 1);
        let connected: Vec<Arc<User>> = locked(&self.known).values().cloned().collect();
        for user in connected.iter().filter(|user| !self.is_own_or_root(user.id)) {
            user.is_allowed.store(self.is_in_group(user.id), Ordering::Relaxed);
        }
    }

    fn is_own_or_root(&self, id: u32) -> bool {
        id == 0 || id == self.own.as_raw()
    }

    /// By the host's database of users, since a socket tells no group. It may block.
    fn is_in_group(&self, id: u32) -> bool {
        let Ok(Some(user)) = unistd::User::from_uid(Uid::from_raw(id)) else { return false };
        let groups = CString::new(user.name).ok().and_then(|name| unistd::getgrouplist(&name, user.gid).ok());
        groups.is_some_and(|groups| groups.contains(&self.group))
    }
}

/// None outside a user namespace, where that id is an ordinary user's.
fn unmapped_id() -> Option<u32> {
    let map = std::fs::read_to_string("/proc/self/uid_map").ok()?;
    let id = std::fs::read_to_string("/proc/sys/kernel/overflowuid").ok()?;
    id.trim().parse().ok().filter(|_| !map.contains(&u32::MAX.to_string()))
}
