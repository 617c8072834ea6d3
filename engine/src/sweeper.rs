//! Removes the entities that an earlier version of a domain's logic left behind. The leader looks for them and submits
//! ordinary events, so every replica removes the same entities at the same positions.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use assize_client::{AnswerOwned, Client, Identity, NewEvent, Options};
use assize_domain::{Domain, Payload, Sweep};
use assize_wire::{EntityId, ShardId};

use crate::boot::Replica;
use crate::config::{Agreed, Config};
use crate::faces::reachable;
use crate::scanner::Scanner;

struct Sweeper {
    scanner: Arc<Scanner>,
    agreed: Agreed,
    address: SocketAddr,
    identity: Option<Identity>,
}

/// Starts a thread for each version in `[logic]` that sweeps. It ends when nothing is left.
pub(crate) fn start(config: &Config, replica: &Replica) -> io::Result<()> {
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
        };
        thread::Builder::new().name("sweeper".to_owned()).spawn(move || {
            let Some((domain, sweep)) = domains.get(logic).and_then(|of| Some((of, of.sweep()?))) else {
                return;
            };
            // One clean pass is not enough: slots from before the switch may have been under way during it.
            let mut clean_passes = 0;
            while clean_passes < 2 {
                thread::sleep(BETWEEN_PASSES);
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
    Ok(())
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
                let answers = client.as_mut()?.submit_in_any_order(&events.collect::<Vec<_>>()).ok()?;
                removed += answers.iter().all(AnswerOwned::took_effect).then_some(left.len())?;
            }
        }
        Some(removed)
    }

    fn connect(&self) -> Option<Client> {
        let options = Options { cluster: self.agreed.cluster, ..Options::default() };
        Client::connect_as(&[self.address.to_string()], options, self.identity.clone()).ok()
    }
}

/// Nothing wakes the sweeper when its replica begins to lead, so it looks this often.
const BETWEEN_PASSES: Duration = Duration::from_secs(1);
