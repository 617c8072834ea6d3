//! The thread that makes the calls of rules while this replica leads (I1 to I9). It keeps nothing that must survive it:
//! whatever it drops, the call's timer brings again.
//!
//! | file | is |
//! |---|---|
//! | `caller.rs` | the way of one call: its attempt, its request and its report |
//! | `keys.rs` | the keys of its steps |
//! | `receiver.rs` | HTTP to one destination |
//! | `secrets.rs` | its headers and signatures |
//! | `backlog.rs` | by how long calls are postponed |
//! | `troubles.rs` | alarms |

mod backlog;
mod caller;
mod keys;
mod receiver;
mod secrets;
mod troubles;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use assize_gate::crew;
use assize_http::{Bulletin, Gateway};
use assize_node::DueCall;
use crossbeam_channel::{Receiver, bounded};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::boot::Replica;
use crate::config::{Config, ConfigError, ConfigFile, Destination};
use crate::sweeper::Sweeps;
use caller::Caller;
use keys::Keys;
use secrets::Secrets;

/// Takes the calls that are due. Dropping it ends the thread.
pub(crate) struct Calls {
    destinations: BTreeMap<String, Destination>,
    sweeps: Sweeps,
    /// Most replicas never have a call, so the thread starts with the first one.
    thread: Option<Thread>,
    is_finished: bool,
}

struct Thread {
    due: UnboundedSender<Vec<DueCall>>,
    /// Its sender goes with the thread.
    ended: Receiver<()>,
}

impl Calls {
    pub(crate) fn new(config: &Config, sweeps: Sweeps) -> Calls {
        Calls { destinations: config.calls.clone(), sweeps, thread: None, is_finished: false }
    }

    pub(crate) fn handle_due(&mut self, due: Vec<DueCall>, replica: &Replica, bulletin: &Arc<Bulletin>) {
        if self.thread.is_none() && !self.is_finished {
            let failed =
                |error: &io::Error| tracing::error!(code = %"calls-wait", "calls wait for a thread: {error}");
            self.thread = self.start(replica, bulletin).inspect_err(failed).ok();
        }
        if let Some(thread) = &self.thread {
            drop(thread.due.send(due));
        }
    }

    /// Begins no more calls, and waits a few seconds at most for the reports of those under way (I17).
    pub(crate) fn finish(&mut self) {
        self.is_finished = true;
        let Some(Thread { due, ended }) = self.thread.take() else { return };
        tracing::info!("stopping: the calls under way may end first");
        drop(due);
        let _ = ended.recv();
    }

    fn start(&self, replica: &Replica, bulletin: &Arc<Bulletin>) -> io::Result<Thread> {
        let requests: usize = self.destinations.values().map(|it| usize::from(it.at_once)).sum();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().thread_name("call").max_blocking_threads(requests + 1).build()?;
        let gate = Arc::clone(&replica.gate);
        let gateway =
            Gateway::new(replica.agreed.cluster, Arc::clone(bulletin), Arc::clone(&gate), STEPS_MAX);
        let keys = Keys::draw(replica.agreed.routing())?;
        let caller = Caller::new(
            &self.destinations,
            gate,
            gateway.clone(),
            keys,
            self.sweeps.clone(),
            Arc::clone(bulletin),
        );
        let (sender, due) = unbounded_channel();
        let (running, ended) = bounded(0);
        crew::spawn("caller", move || {
            runtime.block_on(Arc::new(caller).run(due));
            drop(running);
            // A request that is still under way ends by its timeout. The next leader repeats it.
            runtime.shutdown_background();
            gateway.close();
        })?;
        Ok(Thread { due: sender, ended })
    }
}

/// Reads the files of each destination once, so that a mistake in them stops the start, and not the first call.
pub(crate) fn check_secrets(file: &ConfigFile) -> Result<(), ConfigError> {
    file.config.calls.iter().try_for_each(|(name, destination)| {
        Secrets::read(destination).map(drop).map_err(|unusable| {
            file.source.refuse(
                &format!("calls.{name}.{}", unusable.key),
                unusable.found,
                unusable.accepted.to_owned(),
            )
        })
    })
}

/// Steps that wait for the log. A call whose step finds no room comes again.
const STEPS_MAX: usize = 1 << 18;
