//! L6: what a start begins from. The active checkpoint is the state after its slot, whatever slots above it did while
//! it was taken (X5), and the outcome stream has what a duplicate of a key that is live after it may ask for (W2).

use super::hold;
use crate::left::LeftCheckpoint;
use crate::model::Model;
use crate::recorder::Recorder;

/// What a start found, or would find.
pub(super) fn left(left: &LeftCheckpoint, recorder: &Recorder, model: &Model) {
    let LeftCheckpoint { slot, balances, outcomes, .. } = left;
    let expected = model.balances_after(*slot);
    hold!(
        "checkpoint",
        *balances == *expected,
        "after slot {slot} it has {balances:?}, and the log comes to {expected:?}"
    );
    let has_modules = left.modules == *model.modules.states_after(*slot);
    hold!("checkpoint", has_modules, "Z6: after slot {slot} it has other modules or counters than the log");
    hold!(
        "checkpoint",
        left.payouts == model.payouts.states_after(*slot),
        "after slot {slot} it has other calls"
    );
    let failed = model.failed.kept_after(*slot).into_iter().map(|(id, event)| (id, event.encode()));
    hold!("checkpoint", failed.eq(left.failed.clone()), "I10: after slot {slot} it has other failed events");
    let below = &recorder.slots()[..slot.0 as usize];
    let live =
        below.iter().rev().take_while(|logged| logged.ordered.manifest.time.0 > model.expired_through(*slot));
    for logged in live {
        let of = logged.ordered.manifest.slot;
        let missing = logged.stripes.iter().find(|(shard, _)| outcomes.locate(*shard, of).is_none());
        let missing = missing.map(|(shard, _)| shard);
        hold!(
            "checkpoint",
            missing.is_none(),
            "it is after slot {slot}, and the outcomes of slot {of} of shard {missing:?} are not stored"
        );
    }
}
