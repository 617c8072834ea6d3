//! The threads of one start of a replica. A process may run several replicas, its *rings*. So each thread knows its
//! ring, and a ring can wait for all its threads.
//!
//! A thread inherits the crew of the thread that starts it. The crew stops nobody: each thread ends when its owner
//! drops the way to it.

use std::cell::RefCell;
use std::convert::Infallible;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use crate::locked;

/// All threads that one piece of work has started, directly or through others.
#[derive(Debug)]
pub struct Crew {
    /// Closes when the last badge is gone.
    present: Receiver<Infallible>,
    threads: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl Crew {
    /// Runs `work` on this thread, and returns the threads that it started. `ring` is their name in messages; the
    /// only ring of a process needs none.
    pub fn gather<T>(ring: Option<Arc<str>>, work: impl FnOnce() -> T) -> (Crew, T) {
        let ((_present, present), threads) = (channel(), Arc::default());
        let before = BADGE.replace(Some(Badge { ring, threads: Arc::clone(&threads), _present }));
        let result = work();
        BADGE.set(before);
        (Crew { present, threads }, result)
    }

    /// Waits until all of them have ended, and the gate is gone.
    pub fn join(self) {
        let Err(_closed) = self.present.recv();
        let threads = std::mem::take(&mut *locked(&self.threads));
        // A panic there has ended the process already.
        threads.into_iter().for_each(|thread| drop(thread.join()));
    }
}

/// One thread of a crew.
#[derive(Debug)]
pub struct Worker(Receiver<Infallible>);

impl Worker {
    /// Waits until it has done its work and has dropped what it owned.
    pub fn wait(self) {
        let Err(_closed) = self.0.recv();
    }
}

/// Starts a thread in the crew of this thread, if that has one.
///
/// # Errors
/// The host has no thread left.
pub fn spawn(name: impl Into<String>, work: impl FnOnce() + Send + 'static) -> io::Result<Worker> {
    spawn_as(thread::Builder::new().name(name.into()), work)
}

/// The same for a thread with further settings.
///
/// # Errors
/// As [`spawn`].
pub fn spawn_as(thread: thread::Builder, work: impl FnOnce() + Send + 'static) -> io::Result<Worker> {
    let (badge, (working, worker)) = (Badge::of_this_thread(), channel());
    let inherited = badge.clone();
    let thread = thread.spawn(move || {
        BADGE.set(inherited);
        work();
        drop(working);
    })?;
    if let Some(badge) = badge {
        let mut threads = locked(&badge.threads);
        // The gateway's threads come and go for as long as a replica runs.
        threads.extract_if(.., |thread| thread.is_finished()).for_each(|thread| drop(thread.join()));
        threads.push(thread);
    }
    Ok(Worker(worker))
}

/// The name of this thread's ring, if it has one. It neither locks nor allocates on a thread of a crew.
#[must_use]
pub fn ring() -> Option<Arc<str>> {
    BADGE.try_with(|badge| badge.try_borrow().ok()?.as_ref()?.ring.clone()).ok().flatten()
}

/// Membership of a crew, which waits for whoever holds one.
#[derive(Clone, Debug)]
pub(crate) struct Badge {
    ring: Option<Arc<str>>,
    threads: Arc<Mutex<Vec<JoinHandle<()>>>>,
    _present: Sender<Infallible>,
}

impl Badge {
    pub(crate) fn of_this_thread() -> Option<Badge> {
        BADGE.with_borrow(Clone::clone)
    }
}

thread_local! {
    static BADGE: RefCell<Option<Badge>> = const { RefCell::new(None) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_of_a_thread_has_the_name_and_is_waited_for() {
        let ((go, wait), (tell, told)) = (channel(), channel());
        let inner = move || tell.send(wait.recv().ok().and_then(|()| ring())).unwrap();
        let outer = || drop(spawn("inner", inner).unwrap());
        let (crew, ()) = Crew::gather(Some("a".into()), || spawn("outer", outer).unwrap().wait());
        assert_eq!(ring(), None);
        assert_eq!(crew.present.try_recv(), Err(std::sync::mpsc::TryRecvError::Empty));
        go.send(()).unwrap();
        crew.join();
        assert_eq!(told.try_recv(), Ok(Some("a".into())));
    }
}
