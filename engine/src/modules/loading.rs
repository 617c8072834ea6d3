//! The thread that loads modules for the cores, and for all other threads of the replica.

use std::path::PathBuf;
use std::sync::Arc;

use assize_gate::LiveDomains;
use assize_metrics::{Board, DomainName};
use assize_module::{CompilerLimits, LoadError, Loader, Runtime, at_once};
use assize_wire::{LogicVersion, LogicVersions};
use crossbeam_channel::{Receiver, Sender};

use super::line::Line;
use crate::sweeper::Sweeps;

pub(super) enum Job {
    /// The cores wait for these versions.
    Load(LogicVersions),
    /// They will probably want this one soon.
    Prepare(LogicVersion),
}

pub(super) struct Loading {
    pub(super) line: Arc<Line>,
    pub(super) runtime: Runtime,
    pub(super) machine_code: PathBuf,
    pub(super) domains: LiveDomains,
    pub(super) board: Arc<Board>,
    pub(super) sweeps: Sweeps,
    pub(super) failed: Sender<String>,
}

/// One whose compiler has the limits of this host.
pub(super) fn new_loader(runtime: Runtime, machine_code: PathBuf) -> Loader {
    // In a container the kernel may end all processes for the memory of one.
    let share = assize_setup::memory().map_or(u64::MAX, |bytes| bytes / 4);
    let most = CompilerLimits::MOST;
    let limits = CompilerLimits { memory_bytes: most.memory_bytes.min(share), ..most };
    Loader::new(runtime).storing_in(machine_code).within(limits, |logic, why| {
        tracing::warn!(code = %"module-interpreted", %logic, why, "a module stays interpreted");
    })
}

impl Loading {
    pub(super) fn run(&self, jobs: &Receiver<Job>) {
        let mut loader = new_loader(self.runtime, self.machine_code.clone());
        for job in jobs {
            match job {
                // A failure counts only once the version is wanted. It may have been removed already.
                Job::Prepare(logic) => drop(at_once(loader.prepare(&mut &*self.line, logic))),
                Job::Load(versions) => {
                    if let Err(error @ LoadError::Failed(..)) = self.load(&mut loader, &versions) {
                        drop(self.failed.send(error.to_string()));
                    }
                }
            }
        }
    }

    fn load(&self, loader: &mut Loader, versions: &LogicVersions) -> Result<(), LoadError> {
        let before = self.domains.get();
        let domains = at_once(loader.load(&mut &*self.line, Arc::clone(&before), versions))?;
        self.domains.set(Arc::clone(&domains));
        for logic in
            versions.iter().filter(|logic| before.get(*logic).is_none_or(|known| known.module().is_none()))
        {
            let Some((domain, facts)) = domains.get(logic).and_then(|it| Some((it, it.module()?))) else {
                continue;
            };
            tracing::info!(domain = domain.name(), version = logic.version, hash = %facts.hash, "a module is in force");
            self.board.add_domain(&DomainName { id: logic.domain.0, name: domain.name().to_owned() });
            // The sweep of the version before may pause for seconds until it sees that it is over.
            if let Some(earlier) = before.newest().get(logic.domain) {
                self.board.clear_sweep(domain.name(), earlier);
            }
            self.sweeps.start(logic).map_err(|error| LoadError::Failed(logic, error.to_string()))?;
        }
        self.line.tell_loaded(domains);
        Ok(())
    }
}
