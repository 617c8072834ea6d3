//! Takes a base when the last one is old, when the scrub has found damage (Y10), and after a new key (Y19). Then it
//! prunes.
//!
//! Invariants:
//! * there is no pause before the first healing. After it the pause lies between 2 seconds and 5 minutes;
//! * those of its claims.

use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_domain::DomainRegistry;
use assize_tools::aside;

use super::claim::{Claims, RENEWED_EVERY};
use super::scrub::Finding;
use super::{Follower, LOOKED_EVERY, Task, prune};
use crate::archive::bases::{self, Draft, Healing, Name};
use crate::archive::slots::Head;
use crate::archive::{founding, keys};
use crate::backup::{self, BackupError, remove_folder};
use crate::exit::Ended;

pub(super) struct BaseTaker {
    domains: Arc<DomainRegistry>,
    claims: Claims,
    /// Since when no restore of the newest slot has been possible, or only one with a former key.
    in_need_since: Option<Instant>,
    /// The last base that was taken in need.
    last_healing: Option<Instant>,
    /// The least time between that one and the next. It grows while bases do not help for long.
    healing_pause: Duration,
}

impl Task for BaseTaker {
    fn name(&self) -> &'static str {
        "bases"
    }

    fn step(&mut self, follower: &Follower) -> Result<Duration, Ended> {
        let news = follower.news();
        let (Some(head), Some(finding)) = (news.head, news.finding.clone()) else { return Ok(LOOKED_EVERY) };
        let is_stopping = news.stops_at.is_some();
        if head == Head::NONE && finding.damage.is_none() || news.is_foreign {
            return Ok(LOOKED_EVERY);
        }
        // Only a base that has all slots makes the former key needless.
        let replaces_key = finding.needs_former_key && !is_stopping && news.published >= finding.last_tip();
        drop(news);
        let is_due = match self.is_needed_now(follower, head, &finding, replaces_key) {
            Some(is_due) => is_due,
            None => !is_stopping && head.writer == follower.replica && is_old(follower, head, &finding),
        };
        if !is_due {
            return Ok(LOOKED_EVERY);
        }
        if bases::of(&follower.archive)?.pop() != finding.base {
            follower.news().wants_check = true;
            return Ok(Duration::from_secs(1));
        }
        let Some(claim) = self.claims.take(finding.base.map_or(0, |base| base.taken_ns), follower.now())?
        else {
            return Ok(Duration::from_secs(2));
        };
        let sent = self.claims.hold(claim, RENEWED_EVERY, || self.send(follower, &finding));
        remove_folder(&follower.base_folder())?;
        let sent: Name = sent?;
        aside::say(format_args!("{}/{} is whole", follower.archive.place(), sent.path()));
        follower.news().wants_check = true;
        if finding.damage.is_some() || replaces_key {
            self.note_healing(follower.now());
        }
        // One wrong clock must not end the history, so the cluster's time has to agree.
        let before_ns = follower.wall_ns().min(head.tip.time.0).saturating_sub(follower.section.keep);
        note_pruning(follower, prune::prune(&follower.archive, sent, before_ns).err());
        Ok(Duration::from_secs(1))
    }

    fn check_invariants(&self, follower: &Follower) {
        let pause = self.healing_pause;
        match self.last_healing {
            Some(_) => assert!(
                (HEALING_PAUSE_MIN..=HEALING_PAUSE_MAX).contains(&pause),
                "Y10: healing pauses for {pause:?}"
            ),
            None => assert!(pause.is_zero(), "Y10: the first healing has a pause of {pause:?}"),
        }
        self.claims.check_invariants(follower.now());
    }
}

impl BaseTaker {
    pub(super) fn new(follower: &Follower, domains: Arc<DomainRegistry>) -> BaseTaker {
        BaseTaker {
            domains,
            claims: Claims::new(follower.archive.bucket.clone(), follower.replica),
            in_need_since: None,
            last_healing: None,
            healing_pause: Duration::ZERO,
        }
    }

    /// None if the newest slot can be restored as it should. Else whether this follower takes the base now.
    fn is_needed_now(
        &mut self,
        follower: &Follower,
        head: Head,
        finding: &Finding,
        replaces_key: bool,
    ) -> Option<bool> {
        if finding.base.is_some() && finding.damage.is_none() && !replaces_key {
            self.in_need_since = None;
            return None;
        }
        let now = follower.now();
        let since: Instant = *self.in_need_since.get_or_insert(now);
        // The writer's replica may be gone, and no slot may come that makes another one the writer.
        let is_own_turn = head.writer == follower.replica || now >= since + OTHERS_STEP_IN_AFTER;
        let has_lasted = finding.damage.as_ref().is_none_or(|damage| now >= damage.since + DAMAGE_LASTS);
        let has_paused = self.last_healing.is_none_or(|last| now >= last + self.healing_pause);
        Some(is_own_turn && has_lasted && has_paused)
    }

    fn note_healing(&mut self, now: Instant) {
        let is_soon = self.last_healing.is_some_and(|last| now < last + 2 * HEALING_PAUSE_MAX);
        self.healing_pause = match is_soon {
            true => HEALING_PAUSE_MAX.min(self.healing_pause * 3 / 2),
            false => HEALING_PAUSE_MIN,
        };
        self.last_healing = Some(now);
    }

    fn send(&self, follower: &Follower, finding: &Finding) -> Result<Name, Ended> {
        // Throttling in the middle of a large base must not make it begin again.
        let archive = follower.archive.patient();
        keys::record(&archive)?;
        let folder = follower.base_folder();
        let mut catalog =
            backup::take_by_links(&follower.data, &folder, Arc::clone(&self.domains), &follower.end)?;
        // Among the bases of one slot the last one counts, whatever the hosts' clocks say.
        let same_slot: Option<Name> = finding.base.filter(|base| base.slot.0 == catalog.chosen());
        catalog.taken_at_ns =
            follower.wall_ns().max(same_slot.map_or(0, |base| base.taken_ns.saturating_add(1)));
        let heals = finding
            .damage
            .as_ref()
            .map(|damage| Healing { damage: damage.what.clone(), last_object: finding.last_object.0 });
        let has_all_slots = catalog.chosen() >= finding.last_tip().0;
        let draft = Draft {
            replaces: (finding.needs_former_key && has_all_slots).then_some(finding.last_object.0),
            folder: &folder,
            catalog,
            parent: founding::parent(&follower.data, archive.cluster),
            heals,
        };
        let go_on = || {
            if follower.is_same_disk() { follower.end.check() } else { Err(BackupError::Interrupted.into()) }
        };
        bases::upload(&archive, draft, &go_on)
    }
}

/// A base from far in the future counts, too: one wrong clock must not stop all later bases.
fn is_old(follower: &Follower, head: Head, finding: &Finding) -> bool {
    finding.base.is_some_and(|base| {
        base.slot < head.tip.slot && base.taken_ns.abs_diff(follower.wall_ns()) >= follower.section.base_every
    })
}

/// A bucket may forbid deleting on purpose, so this is no error of the follower (Y15).
fn note_pruning(follower: &Follower, error: Option<Ended>) {
    let error: Option<String> = error.map(|error| error.to_string());
    let before = std::mem::replace(&mut follower.news().prune_error, error.clone());
    if let (None, Some(error)) = (before, error) {
        aside::say(format_args!("assizectl: warning: old objects stay, and backups go on: {error}"));
    }
}

/// A mount that is back at once costs no base, and the replica sees the damage before it is healed.
const DAMAGE_LASTS: Duration = Duration::from_secs(3);
const OTHERS_STEP_IN_AFTER: Duration = Duration::from_secs(10);
const HEALING_PAUSE_MIN: Duration = Duration::from_secs(2);
const HEALING_PAUSE_MAX: Duration = Duration::from_secs(300);
