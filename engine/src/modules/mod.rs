//! The threads that load and publish modules. Both are slow, so no core does that. `shards/module/` has their steps.
//!
//! Each thread starts with its first work, so a cluster without modules has neither.

mod line;
mod loading;
mod publishing;

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use assize_gate::crew;
use assize_http::{Publish, PublishOrder};
use assize_module::{EventLimits, Runtime, STACK_BYTES};
use assize_node::ModuleOutput;
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use crate::boot::Replica;
use crate::config::Config;
use crate::sweeper::Sweeps;
use line::Line;
use loading::{Job, Loading};
use publishing::Publishing;

/// Those of one start of a replica. They end when this is dropped.
pub(crate) struct Modules {
    line: Arc<Line>,
    loader: LazyThread<Job>,
    publisher: Arc<LazyThread<PublishOrder>>,
    /// Why a module that is in force cannot be loaded. The replica must stop then.
    pub(crate) failures: Receiver<String>,
}

impl Modules {
    pub(crate) fn new(config: &Config, replica: &Replica, sweeps: Sweeps) -> Modules {
        let line = Arc::new(Line::new(replica));
        let runtime = if config.modules.interpret { Runtime::Interpreter } else { Runtime::Compiler };
        let domains = replica.gate.live_domains.clone();
        let (failed, failures) = unbounded();
        let machine_code = config.data_directory.join("machine-code");
        let loading = Loading {
            line: Arc::clone(&line),
            runtime,
            machine_code: machine_code.clone(),
            domains: domains.clone(),
            board: Arc::clone(&replica.board),
            sweeps: sweeps.clone(),
            failed,
        };
        let limits = EventLimits {
            bytes: replica.agreed.event_payload_bytes_max as usize,
            entities: replica.agreed.event_entities_max as usize,
        };
        let publishing = Publishing {
            line: Arc::clone(&line),
            runtime,
            machine_code,
            domains,
            limits,
            sweeps,
            board: Arc::clone(&replica.board),
        };
        Modules {
            line,
            loader: LazyThread::new("loader", unbounded(), move |jobs| loading.run(&jobs)),
            publisher: Arc::new(LazyThread::new("publisher", bounded(WAITING_MAX), move |orders| {
                publishing.run(&orders)
            })),
            failures,
        }
    }

    /// Where HTTP hands its orders in.
    pub(crate) fn publish(&self) -> Publish {
        let publisher = Arc::downgrade(&self.publisher);
        Arc::new(move |order| publisher.upgrade().is_some_and(|publisher| publisher.give(order).is_ok()))
    }

    /// A core has something for one of the threads.
    pub(crate) fn handle_output(&self, output: ModuleOutput) -> io::Result<()> {
        match output {
            ModuleOutput::Reply { ask, reply } => self.line.answer(ask, reply),
            ModuleOutput::Wanted(versions) => self.loader.give(Job::Load(versions))?,
            ModuleOutput::Sealed(logic) => self.loader.give(Job::Prepare(logic))?,
        }
        Ok(())
    }
}

impl Drop for Modules {
    fn drop(&mut self) {
        self.line.close();
    }
}

/// A thread that works through a queue.
struct LazyThread<T> {
    name: &'static str,
    queue: Sender<T>,
    unstarted: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

impl<T: Send + 'static> LazyThread<T> {
    fn new(
        name: &'static str,
        (queue, given): (Sender<T>, Receiver<T>),
        run: impl FnOnce(Receiver<T>) + Send + 'static,
    ) -> LazyThread<T> {
        let run = move || {
            let _stack = crate::last_event::SignalStack::widen();
            run(given);
        };
        LazyThread { name, queue, unstarted: Mutex::new(Some(Box::new(run))) }
    }

    fn give(&self, work: T) -> io::Result<()> {
        if let Some(run) = self.unstarted.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // With a smaller stack the publisher would interpret the migrations that it tries.
            crew::spawn_as(std::thread::Builder::new().name(self.name.into()).stack_size(STACK_BYTES), run)?;
        }
        self.queue.try_send(work).map_err(|_| io::ErrorKind::WouldBlock.into())
    }
}

/// Each holds a file of up to 4 MiB.
const WAITING_MAX: usize = 4;
