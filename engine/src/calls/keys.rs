//! The keys of the steps of calls. They are those of timers, so a call goes on while the table of keys is full (T6).

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};

use assize_wire::EventKey;
use assize_wire::routing::Routing;

pub(super) struct Keys {
    routing: Routing,
    next: AtomicU64,
}

impl Keys {
    pub(super) fn draw(routing: Routing) -> io::Result<Keys> {
        Ok(Keys { routing, next: getrandom::u64().map_err(io::Error::other)?.into() })
    }

    pub(super) fn next(&self) -> EventKey {
        self.routing.timer_key(self.next.fetch_add(1, Ordering::Relaxed))
    }
}
