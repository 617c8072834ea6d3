//! Whether a source reaches the point that was asked for. One that falls short is refused, unless the command allows
//! the loss (Y12).

use assize_tools::aside;
use assize_wire::published_stripe::PublishedStripe;
use assize_wire::{Hash, ShardId, Slot};

use super::BackupError;
use super::point::{OutOfReach, Point};
use super::source::Source;
use crate::exit::Ended;

impl Source {
    /// Refuses a point that it does not have. Returns what `allow_loss` has let pass, in words.
    pub(super) fn check_reach(&self, to: Option<Point>, allow_loss: bool) -> Result<Option<String>, Ended> {
        let last = self.tip;
        let short: Option<OutOfReach> = match to {
            Some(to @ Point::Time(_)) if self.is_cut && self.has_no_own_slot()? => {
                return Err(OutOfReach::BeforeTheCluster(to).into());
            }
            // The second is the time that a refusal names.
            _ if self.is_cut || to == Some(Point::Time(last.time.0)) => None,
            Some(Point::Slot(asked)) if asked == last.slot.0 => None,
            _ if let Some(cause) = self.lost.clone() => {
                Some(OutOfReach::Lost { cause, last, later: self.later })
            }
            Some(asked) => Some(OutOfReach::PastTheEnd { asked, last }),
            None => None,
        };
        match short {
            None => Ok(None),
            Some(short) if allow_loss => {
                let lack = short.lack();
                aside::say(format_args!(
                    "assizectl: warning: {lack}. --allow-loss gives up all after slot {}",
                    last.slot
                ));
                Ok(Some(lack))
            }
            Some(OutOfReach::PastTheEnd { asked: Point::Slot(asked), .. }) => Err(self.lacks_slot(asked)),
            Some(short) => Err(short.into()),
        }
    }

    /// Whether its last slot lies at or after a point.
    pub(super) fn reaches(&self, point: Point) -> bool {
        match point {
            Point::Slot(slot) => slot <= self.tip.slot.0,
            Point::Time(time_ns) => time_ns <= self.tip.time.0,
        }
    }

    pub(super) fn lacks_slot(&self, asked: u64) -> Ended {
        let kept = vec![(self.catalog.first_slot, self.tip.slot.0.max(self.catalog.slot))];
        BackupError::NoneHasSlot { asked, kept }.into()
    }

    /// Whether it ends before slot 1, or at the checkpoint that a restore has begun its cluster with. That one has the
    /// time of the old cluster's slot, so a time that was meant for the old cluster fits it, too.
    fn has_no_own_slot(&self) -> Result<bool, Ended> {
        let slot: Slot = self.tip.slot;
        if slot.0 != self.catalog.first_slot || slot == Slot::ZERO {
            return Ok(slot == Slot::ZERO);
        }
        // A restore ends its outcomes with a stripe that has no events. No replica publishes such a one.
        let Some(chunk) = self.recovered.outcomes.of_shard(ShardId(0)).find(|chunk| chunk.first == slot)
        else {
            return Ok(false);
        };
        let Ok(record) = self.backup.read_outcomes(&chunk)? else { return Ok(false) };
        let stripe = PublishedStripe::parse(record.buffer.payload());
        Ok(stripe.is_ok_and(|(stripe, _)| stripe.events == 0 && stripe.digest == Hash::ZERO))
    }
}
