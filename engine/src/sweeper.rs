//! Removes the entities that an earlier version of a domain's logic left behind, or sweeps them for a new one. The
//! leader looks for them and submits ordinary events, so every replica changes the same at the same positions.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_client::{Client, Identity, NewEvent, Options, Outcome};
use assize_domain::reach::Reach;
use assize_domain::{Domain, Payload, Sweep};
use assize_gate::crew;
use assize_metrics::Board;
use assize_wire::{EntityId, ShardId};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};

use crate::boot::Replica;
use crate::config::{Agreed, Config};
use crate::faces::reachable;
use crate::scanner::Scanner;

type Found = (EntityId, Option<Vec<u8>>);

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
        let is_wanted = |domain: &dyn Domain| {
            let fills: bool = domain.reach().is_some_and(Reach::fills);
            config
                .logic
                .get(domain.name())
                .is_some_and(|wanted| *wanted == logic.version || fills && *wanted > logic.version)
        };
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
        let filled = replica.filled();
        crew::spawn("sweeper", move || {
            if let Some((domain, reach)) =
                domains.get(logic).and_then(|of| Some((of, of.reach().filter(|it| it.fills())?)))
            {
                return sweeper.fill(domain, reach, &board).map_or((), |()| filled(logic));
            }
            let Some((domain, sweep)) = domains.get(logic).and_then(|of| Some((of, of.sweep()?))) else {
                return;
            };
            // One clean pass is not enough: slots from before the switch may have been under way during it.
            let mut clean_passes = 0;
            while clean_passes < 2 && sweeper.is_wanted_after(BETWEEN_PASSES) {
                match (board.read().control.leads == 1).then(|| sweeper.remove(domain, sweep)).flatten() {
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
    /// Says how many entities it removed. None if it could not finish.
    fn remove(&self, domain: &dyn Domain, sweep: &dyn Sweep) -> Option<usize> {
        self.pass(domain, |entities| {
            let left = entities
                .iter()
                .filter(|(id, state)| state.as_ref().is_some_and(|state| sweep.is_left_over(*id, state)));
            let ids: Vec<EntityId> = left.map(|(id, _)| *id).collect();
            Some((
                ids.len(),
                ids.chunks(self.agreed.event_entities_max as usize).map(|ids| sweep.removal(ids)).collect(),
            ))
        })
    }

    /// Ends once this replica has swept every entity for a version. None if nobody needs that any more.
    fn fill(&self, domain: &dyn Domain, reach: &dyn Reach, board: &Board) -> Option<()> {
        // The slots through this one include all that ran without the indexes.
        let mut switched: Option<u64> = None;
        loop {
            self.is_wanted_after(BETWEEN_PASSES).then_some(())?;
            let Some(step) = self.scanner.step(ShardId(0), domain.id(), u32::MAX) else { continue };
            (step.logic <= Some(domain.version())).then_some(())?;
            let control = board.read().control;
            if step.logic == Some(domain.version())
                && control.published >= *switched.get_or_insert(step.examined.0)
                && control.leads == 1
            {
                tracing::info!(
                    domain = domain.name(),
                    version = domain.version(),
                    "sweeping for a new version"
                );
                let events = |entities: &[Found]| {
                    let each: Vec<Vec<Payload>> = entities
                        .iter()
                        .map(|(id, state)| reach.fill(*id, state.as_deref()))
                        .collect::<Option<_>>()?;
                    Some((each.iter().filter(|events| !events.is_empty()).count(), each.concat()))
                };
                if let Some(entities) = self.pass(domain, events) {
                    tracing::info!(domain = domain.name(), entities, "the sweep is complete");
                    return Some(());
                }
            }
        }
    }

    /// Walks over all shards, submits events for the entities that are wanted, and says how many those were. An entity
    /// that an event has just now comes without its state.
    fn pass(
        &self,
        domain: &dyn Domain,
        events: impl Fn(&[Found]) -> Option<(usize, Vec<Payload>)>,
    ) -> Option<usize> {
        let (mut client, mut count) = (None, 0);
        for shard in (0..self.agreed.shard_count).map(ShardId) {
            let mut next = Some(0);
            while let Some(from) = next {
                let step = self.scanner.step(shard, domain.id(), from)?;
                step.logic.filter(|in_force| *in_force >= domain.version())?;
                next = step.next;
                let (entities, events) = events(&step.entities)?;
                if events.is_empty() {
                    continue;
                }
                client = client.or_else(|| self.connect());
                self.submit(
                    client.as_mut()?,
                    events
                        .into_iter()
                        .map(|Payload { version, bytes }| NewEvent::new(domain.id(), version, bytes)),
                )?;
                count += entities;
            }
        }
        Some(count)
    }

    /// Waits until all events took effect. A blocking call of the client would hold up the end of the replica.
    fn submit(&self, client: &mut Client, events: impl Iterator<Item = NewEvent>) -> Option<()> {
        let mut open = events.map(|event| client.enqueue(&event).ok()).collect::<Option<Vec<_>>>()?.len();
        let until = Instant::now() + Options::default().call_timeout;
        while open > 0 && Instant::now() < until && self.is_wanted_after(Duration::ZERO) {
            for completion in client.poll(TURN).ok()? {
                let Outcome::Answered(answer) = completion.outcome else { return None };
                if !answer.took_effect() {
                    tracing::warn!(
                        code = %"sweep-repeated", status = %answer.status, reason = answer.reason,
                        "an event of a sweep was not applied, so the sweep begins again"
                    );
                    return None;
                }
                open -= 1;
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
