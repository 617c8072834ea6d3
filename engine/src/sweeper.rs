//! Removes the entities that an earlier version of a domain's logic left behind. The leader looks for them and submits
//! ordinary events, so every replica removes the same entities at the same positions.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_client::{Client, Identity, NewEvent, Options, Outcome};
use assize_domain::{Domain, Payload, Sweep};
use assize_gate::crew;
use assize_wire::{EntityId, ShardId};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};

use crate::boot::Replica;
use crate::config::{Agreed, Config};
use crate::faces::reachable;
use crate::scanner::Scanner;

struct Sweeper {
    scanner: Arc<Scanner>,
    agreed: Agreed,
    address: SocketAddr,
    identity: Option<Identity>,
    /// Closes when the replica ends.
    wanted: Receiver<Infallible>,
}

/// Starts a thread for each version in `[logic]` that sweeps. It ends when nothing is left, or when the result is
/// dropped.
pub(crate) fn start(config: &Config, replica: &Replica) -> io::Result<Sender<Infallible>> {
    let (sweeping, wanted) = bounded(0);
    for logic in replica.domains.versions() {
        let is_wanted = |domain: &dyn Domain| config.logic.get(domain.name()) == Some(&logic.version);
        if !replica.domains.get(logic).is_some_and(is_wanted) {
            continue;
        }
        let (domains, board) = (Arc::clone(&replica.domains), Arc::clone(&replica.board));
        let sweeper = Sweeper {
            scanner: Arc::clone(&replica.scanner),
            agreed: replica.agreed.clone(),
            identity: replica.gate.engine_identity(),
            address: reachable(replica.addresses[0]),
            wanted: wanted.clone(),
        };
        crew::spawn("sweeper", move || {
            let Some((domain, sweep)) = domains.get(logic).and_then(|of| Some((of, of.sweep()?))) else {
                return;
            };
            // One clean pass is not enough: slots from before the switch may have been under way during it.
            let mut clean_passes = 0;
            while clean_passes < 2 && sweeper.is_wanted_after(BETWEEN_PASSES) {
                match (board.read().control.leads == 1).then(|| sweeper.pass(domain, sweep)).flatten() {
                    Some(0) => clean_passes += 1,
                    Some(entities) => {
                        tracing::info!(domain = domain.name(), entities, "removed what older logic left")
                    }
                    None => {}
                }
            }
        })?;
    }
    Ok(sweeping)
}

impl Sweeper {
    /// Walks over all shards and says how many entities it removed. None if it could not finish.
    fn pass(&self, domain: &dyn Domain, sweep: &dyn Sweep) -> Option<usize> {
        let (mut client, mut removed) = (None, 0);
        for shard in (0..self.agreed.shard_count).map(ShardId) {
            let mut next = Some(0);
            while let Some(from) = next {
                let step = self.scanner.step(shard, domain.id(), from)?;
                step.logic.filter(|in_force| *in_force >= domain.version())?;
                next = step.next;
                let at_rest = step.entities.iter().filter_map(|(id, state)| Some((*id, state.as_ref()?)));
                let left: Vec<EntityId> =
                    at_rest.filter(|(id, state)| sweep.is_left_over(*id, state)).map(|(id, _)| id).collect();
                if left.is_empty() {
                    continue;
                }
                let events = left.chunks(self.agreed.event_entities_max as usize).map(|ids| {
                    let Payload { version, bytes } = sweep.removal(ids);
                    NewEvent::new(domain.id(), version, bytes)
                });
                client = client.or_else(|| self.connect());
                self.submit(client.as_mut()?, events)?;
                removed += left.len();
            }
        }
        Some(removed)
    }

    /// Waits until all events took effect. A blocking call of the client would hold up the end of the replica.
    fn submit(&self, client: &mut Client, events: impl Iterator<Item = NewEvent>) -> Option<()> {
        let mut open = events.map(|event| client.enqueue(&event).ok()).collect::<Option<Vec<_>>>()?.len();
        let until = Instant::now() + Options::default().call_timeout;
        while open > 0 && Instant::now() < until && self.is_wanted_after(Duration::ZERO) {
            for completion in client.poll(TURN).ok()? {
                open -= matches!(completion.outcome, Outcome::Answered(answer) if answer.took_effect())
                    .then_some(1)?;
            }
        }
        (open == 0).then_some(())
    }

    fn is_wanted_after(&self, pause: Duration) -> bool {
        self.wanted.recv_timeout(pause) == Err(RecvTimeoutError::Timeout)
    }

    fn connect(&self) -> Option<Client> {
        let options =
            Options { cluster: self.agreed.cluster, connect_timeout: BETWEEN_PASSES, ..Options::default() };
        Client::connect_as(&[self.address.to_string()], options, self.identity.clone()).ok()
    }
}

/// Nothing wakes the sweeper when its replica begins to lead, so it looks this often.
const BETWEEN_PASSES: Duration = Duration::from_secs(1);

/// How soon a sweeper that waits for answers notices the end of its replica.
const TURN: Duration = Duration::from_millis(100);
