//! Memory for large bodies and answers (B31). A caller that is slow to send or to take them holds that memory, so it
//! loses its connection when others wait.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::body::Bytes;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// So many bytes, given out in the order of asking.
#[derive(Debug)]
pub(crate) struct Room {
    free: Arc<Semaphore>,
    bytes_max: usize,
    holders: Awaited,
}

/// A part of a room, until it is dropped.
#[derive(Debug)]
pub(crate) struct Part {
    _bytes: OwnedSemaphorePermit,
    /// While it is the caller's turn to send or to take the bytes.
    _awaiting: Option<Awaiting>,
}

impl Room {
    pub(crate) fn new(bytes_max: usize) -> Room {
        Room { free: Arc::new(Semaphore::new(bytes_max)), bytes_max, holders: Awaited::default() }
    }

    /// Waits for so many bytes, or for the whole room if that is smaller. `closer` ends the caller's connection.
    pub(crate) async fn take(&self, bytes: usize, closer: &Arc<Notify>) -> Part {
        let mut taken = pin!(Arc::clone(&self.free).acquire_many_owned(bytes.min(self.bytes_max) as u32));
        loop {
            match timeout(LOOKED_EVERY, taken.as_mut()).await {
                Ok(bytes) => {
                    let _bytes = bytes.expect("nobody closes a room");
                    return Part { _bytes, _awaiting: Some(self.holders.enter(closer)) };
                }
                Err(_) => while self.holders.close_oldest(SLOW_AFTER) {},
            }
        }
    }
}

impl Part {
    /// The caller has sent all of it.
    pub(crate) fn arrived(self) -> Part {
        Part { _awaiting: None, ..self }
    }

    /// The same bytes, which keep this part until nobody has any of them.
    pub(crate) fn holding(self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(Held { bytes, _part: self })
    }
}

struct Held {
    bytes: Bytes,
    _part: Part,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Connections whose callers the replica waits for, the oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Awaited(Arc<Mutex<Callers>>);

#[derive(Debug, Default)]
struct Callers {
    entered: u64,
    by_number: BTreeMap<u64, (Instant, Arc<Notify>)>,
}

/// One of them, until this is dropped.
#[derive(Debug)]
pub(crate) struct Awaiting {
    among: Awaited,
    number: u64,
}

impl Awaited {
    pub(crate) fn enter(&self, closer: &Arc<Notify>) -> Awaiting {
        let mut callers = self.callers();
        callers.entered += 1;
        let number = callers.entered;
        callers.by_number.insert(number, (Instant::now(), Arc::clone(closer)));
        Awaiting { among: self.clone(), number }
    }

    /// Closes the connection that was awaited longest, if that is for so long. False if there is none.
    pub(crate) fn close_oldest(&self, at_least: Duration) -> bool {
        let mut callers = self.callers();
        let oldest = callers.by_number.first_entry().filter(|oldest| oldest.get().0.elapsed() >= at_least);
        oldest.map(|oldest| oldest.remove().1.notify_one()).is_some()
    }

    fn callers(&self) -> MutexGuard<'_, Callers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Awaiting {
    fn drop(&mut self) {
        self.among.callers().by_number.remove(&self.number);
    }
}

/// A body or an answer up to this size needs no room: `connections_max` bounds those.
pub(crate) const SMALL_BYTES: usize = 8 << 10;

const SLOW_AFTER: Duration = Duration::from_secs(5);
const LOOKED_EVERY: Duration = Duration::from_millis(500);
