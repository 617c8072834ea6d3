//! The threads of the server. Each has a runtime of its own, so no task moves between them.

use std::io;
use std::sync::Arc;

use assize_gate::{Gate, crew};
use rustix::thread::{CpuSet, sched_setaffinity};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::oneshot;

pub(crate) fn new_runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build()
}

/// Pins the calling thread to that CPU. Without one, it only keeps away from the cores.
pub(crate) fn place(gate: &Gate, cpu: Option<u32>) {
    let Some(cpu) = cpu else { return gate.leave_pinned_cpus() };
    let mut cpus = CpuSet::new();
    cpus.set(cpu as usize);
    // The start has checked the CPU. If it has gone since, the thread runs where it did.
    let _ = sched_setaffinity(None, &cpus);
}

/// A thread that runs the tasks which others give to its handle.
pub(crate) struct TaskThread {
    pub(crate) handle: Handle,
    wanted: oneshot::Sender<()>,
    thread: crew::Worker,
}

impl TaskThread {
    pub(crate) fn start(name: &str, gate: Arc<Gate>, cpu: Option<u32>) -> io::Result<TaskThread> {
        let runtime = new_runtime()?;
        let handle = runtime.handle().clone();
        let (wanted, unwanted) = oneshot::channel();
        let thread = crew::spawn(name, move || {
            place(&gate, cpu);
            let _ = runtime.block_on(unwanted);
        })?;
        Ok(TaskThread { handle, wanted, thread })
    }

    /// Returns when its tasks are gone.
    pub(crate) fn end(self) {
        drop(self.wanted);
        self.thread.wait();
    }
}
