//! A position far ahead of the log is of another cluster, or a typing error. Its reader would hear nothing for long,
//! and then miss all outcomes before it.
//!
//! A replica cannot tell that by itself, because it may lag by any amount without knowing. So it asks the leader:
//! 1. A true position was published somewhere before the request came. So its slot was chosen.
//! 2. A linearizable read is answered only by a leader that a majority confirms. That leader has every chosen slot.
//! 3. It forms at most one window of slots beyond those that it has published.
//! 4. A read tells at least the last published slot in which its shard had a part. So each shard is read.

use std::time::Duration;

use assize_wire::DomainId;
use tokio::time::timeout;

use super::After;
use crate::{Faces, Problem, listing};

/// Refuses the position, or leaves it to the subscription.
pub(super) async fn check(faces: &Faces, position: After) -> Result<(), Problem> {
    let readings = faces.board.read();
    if !readings.is_readable() {
        return Ok(());
    }
    judge(position, readings.control.published, reached_by_leader(faces)).await
}

/// `leader` is awaited only for a position far ahead of this replica, so others need no leader.
async fn judge(
    position: After,
    published: u64,
    leader: impl Future<Output = Option<u64>>,
) -> Result<(), Problem> {
    let is_far_ahead_of = |slot: u64| position.whole_slot().0.saturating_sub(slot) > AHEAD_SLOTS_MAX;
    if !is_far_ahead_of(published) {
        return Ok(());
    }
    match leader.await {
        Some(reached) if is_far_ahead_of(reached) => {
            Err(Problem::position_ahead(position, reached.max(published)))
        }
        Some(_) => Ok(()),
        None => Err(Problem::position_unconfirmed(position, published)),
    }
}

async fn reached_by_leader(faces: &Faces) -> Option<u64> {
    let domain: DomainId = faces.domains().iter().next()?.id();
    // It tells nobody of the states.
    let reached = timeout(LEADER_WITHIN, listing::reached_by_leader(faces, domain)).await.ok()?.ok()?;
    Some(reached.0)
}

/// The largest window has 256 slots. The rest is for the last slots of the log, if no shard had a part in them.
const AHEAD_SLOTS_MAX: u64 = 1024;

/// An election is shorter, and a client waits longer before it asks another replica.
const LEADER_WITHIN: Duration = Duration::from_millis(1500);

#[cfg(test)]
mod tests {
    use assize_wire::Slot;
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn only_the_leader_says_that_a_position_is_ahead() {
        let refusal = |slot: u64, leader: Option<u64>| {
            let judged =
                judge(After::Slot(Slot(slot)), 10, async { leader }).now_or_never().expect("nothing waits");
            judged.err().map(|problem| (problem.status, problem.slot))
        };
        assert_eq!(refusal(1034, None), None, "it is near");
        assert_eq!(refusal(1035, Some(10)), Some((409, None)));
        assert_eq!(refusal(90_000, Some(89_900)), None, "only this replica lags");
        assert_eq!(refusal(90_000, None), Some((503, None)), "nobody knows");
    }
}
