//! What the replicas say of themselves by HTTP, in `/v1/status`: how far each is, and whether it was found out.

use std::thread;
use std::time::{Duration, Instant};

use assize_api::{Slots, Status};

use ureq::Agent;

use crate::config::Address;

/// Asks all replicas over HTTP until the slowest has published what any of them knows to be chosen, or `within` is
/// over: whoever wants their states compared sees then how far each came.
pub(super) fn wait_until_caught_up(replicas: &[Address], within: Duration) {
    let until = Instant::now() + within;
    while !caught_up(replicas) && Instant::now() < until {
        // Nobody tells when they are: whoever waits asks.
        thread::sleep(ASKED_EVERY);
    }
}

/// What each replica says, where it does.
pub(super) fn ask_all(replicas: &[Address]) -> Vec<Option<Status>> {
    let agent = Agent::config_builder().proxy(None).timeout_global(Some(ANSWERED_WITHIN)).build().new_agent();
    replicas.iter().map(|replica| ask(&agent, replica)).collect()
}

/// The page of metrics of a replica, if it answers.
pub(super) fn metrics(replica: &Address) -> Option<String> {
    // It is asked once, and the page is long.
    let agent =
        Agent::config_builder().proxy(None).timeout_global(Some(10 * ANSWERED_WITHIN)).build().new_agent();
    agent.get(format!("http://{replica}/metrics")).call().ok()?.body_mut().read_to_string().ok()
}

fn caught_up(replicas: &[Address]) -> bool {
    // One that does not answer yet is not there yet.
    let all: Option<Vec<Slots>> =
        ask_all(replicas).into_iter().map(|status| status.map(|status| status.slots)).collect();
    all.is_some_and(|all| is_level(&all))
}

fn ask(agent: &Agent, replica: &Address) -> Option<Status> {
    let mut answer = agent.get(format!("http://{replica}/v1/status")).call().ok()?;
    serde_json::from_reader(answer.body_mut().as_reader()).ok()
}

/// Whether each has published what any of them knows to be chosen.
fn is_level(all: &[Slots]) -> bool {
    let chosen = all.iter().map(|slots| slots.chosen).max();
    all.iter().all(|slots| Some(slots.published) >= chosen)
}

/// Often enough that nobody waits for it.
const ASKED_EVERY: Duration = Duration::from_millis(20);
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn they_are_level_once_the_slowest_has_published_what_any_knows_chosen() {
        let slots = |chosen, published| Slots { chosen, published, ..Slots::default() };
        assert!(is_level(&[slots(7, 7), slots(5, 7)]));
        assert!(!is_level(&[slots(7, 7), slots(5, 5)]), "it does not know of it yet");
        assert!(!is_level(&[slots(7, 6)]));
    }
}
