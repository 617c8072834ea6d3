//! How far a job is. Two ordered sources keep that in the log and in checkpoints, for every later leader (A21).
//!
//! One source numbers the job's events, which therefore need no keys (A20). It also keeps the place of the last applied
//! event of an author's sweep. The other source has no events: it skips to a place of the walk once all events before
//! that place are applied. The origin of both is the number of shards in the walk's order.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use assize_wire::LogicVersion;
use assize_wire::canary::{self, Canary};
use assize_wire::source::{SWEEP_SOURCES, SourceId, SourceState, fingerprint};
use assize_wire::version::ENGINE;

use super::{Cluster, Halt, Job, Place};
use crate::agreed::Agreed;

/// How far a job is.
#[derive(Clone, Copy, Debug)]
pub struct Bookmark {
    /// All entities behind this place are swept.
    pub place: Place,
    /// The shards of the walk's order.
    pub(super) shards: u16,
    /// The events that all leaders have had taken.
    pub events: u64,
    /// Whether the log knows of the job.
    pub is_stored: bool,
}

impl Bookmark {
    pub(super) fn first(shards: u16) -> Bookmark {
        Bookmark { place: Place::default(), shards, events: 0, is_stored: false }
    }

    /// How much of the walk lies behind it.
    #[must_use]
    pub fn percent(&self) -> u8 {
        let end = Place::end(self.shards).walked;
        (100 * self.place.walked.min(end) / end) as u8
    }

    pub(super) fn catch_up(&mut self, stored: Bookmark) {
        if stored.is_stored && stored.shards != self.shards {
            *self = stored;
        } else {
            self.place = self.place.max(stored.place);
            self.events = self.events.max(stored.events);
            self.is_stored |= stored.is_stored;
        }
    }
}

/// The names of one job's sources.
#[derive(Clone, Debug)]
pub(super) struct SourceNames {
    pub(super) events: String,
    pub(super) place: String,
    /// Where 0.4.0 has kept one place for all jobs of the version.
    pub(super) released_place: String,
}

impl SourceNames {
    /// An author's sweep keeps its names in the version that mends it, and every job keeps them in a restored cluster.
    pub(super) fn of(agreed: &Agreed, logic: LogicVersion, job: Job) -> SourceNames {
        let which: [u16; 4] = match job {
            Job::Fill => [logic.domain.0, 1, 0, logic.version],
            Job::Remove => [logic.domain.0, 2, 0, logic.version],
            Job::Send(sweep) => [logic.domain.0, 3, sweep.kind.into(), sweep.number],
        };
        let even = fingerprint(which.map(u16::to_le_bytes).as_flattened()) as u32 & !1;
        let released = [agreed.shard_count, logic.domain.0, logic.version].map(u16::to_le_bytes);
        let released = [&agreed.cluster.0.to_le_bytes()[..], released.as_flattened()].concat();
        SourceNames {
            events: format!("{SWEEP_SOURCES}/{even}"),
            place: format!("{SWEEP_SOURCES}/{}", even + 1),
            released_place: format!("{SWEEP_SOURCES}/{}", fingerprint(&released) as u32 | 1),
        }
    }

    /// The bookmark as the `shards` of this replica have it.
    pub(super) async fn read(&self, cluster: &mut impl Cluster, shards: u16) -> Result<Bookmark, Halt> {
        let mut bookmark = Bookmark::first(shards);
        if let Some(released) = SourceState::parse(&state(cluster, &self.released_place, shards).await?) {
            bookmark.place = Place::before(released.progress.taken);
            bookmark.is_stored = true;
        }
        if let Some(events) = SourceState::parse(&state(cluster, &self.events, shards).await?) {
            let last = events.place.filter(|_| !canary::armed(Canary::SweepPlaceForgotten));
            let place = Place::before(self.stored_place(cluster, shards).await?);
            bookmark.catch_up(Bookmark {
                place: last.map_or(place, |last| place.max(Place::decode(last))),
                // An operator who moves a source takes its origin away.
                shards: u16::try_from(events.origin).ok().filter(|origin| *origin > 0).unwrap_or(shards),
                events: events.progress.taken,
                is_stored: true,
            });
        }
        Ok(bookmark)
    }

    /// The number that the source of places has skipped to.
    pub(super) async fn stored_place(&self, cluster: &mut impl Cluster, shards: u16) -> Result<u64, Halt> {
        let state = state(cluster, &self.place, shards).await?;
        Ok(SourceState::parse(&state).map_or(0, |source| source.progress.taken))
    }
}

/// Empty if there is no such source.
pub(super) async fn state(cluster: &mut impl Cluster, name: &str, shards: u16) -> Result<Vec<u8>, Halt> {
    let id = SourceId::of(name);
    let sources = cluster.scan(id.shard(shards), ENGINE, 0).await?.entities;
    let source = sources.into_iter().find(|(source, _)| source.0 == u128::from(id.0));
    Ok(source.and_then(|(_, state)| state).unwrap_or_default())
}
