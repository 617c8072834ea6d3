//! The sweeps of an undo (Y28). Their events in the log name the entities of another state, so the undo drops them.
//! Where the log shows that a sweep had reached a place, it runs anew up to that place.

use std::collections::{BTreeMap, BTreeSet};

use assize_domain::{Domain, DomainRegistry, Event};
use assize_node::sweep::{Job, Place, Sweep};
use assize_typed::modules::Description;
use assize_wire::manifest::Manifest;
use assize_wire::outcome::Status;
use assize_wire::source::{Command, SourceId, SweepNote};
use assize_wire::version::ENGINE;
use assize_wire::{LogicVersion, Position, Slot, StreamTime};

use crate::backup::logged::Logged;
use crate::backup::sweeps::{Offline, Stretch, bookmark_of, in_words, sweeps_of};
use crate::exit::Ended;

/// Call order: [`Sweeps::note`] and [`Sweeps::note_versions`] along the log as it was, then [`Sweeps::begin`], and the
/// rest along the new slots.
#[derive(Default)]
pub(super) struct Sweeps {
    marks: BTreeMap<Position, Mark>,
    /// By the source of a bookmark: the last applied event that the bookmark has not followed yet.
    unmarked: BTreeMap<SourceId, (Position, StreamTime)>,
    /// The sources that have any event in the log.
    heard: BTreeSet<SourceId>,
    /// Those of the modules that come into force. A version without one is compiled in.
    descriptions: BTreeMap<LogicVersion, Description>,
    running: Vec<Running>,
}

/// A point of the log at which a sweep has reached a place.
struct Mark {
    time: StreamTime,
    /// The event that has the place.
    event: Vec<u8>,
}

/// A sweep of a version that is in force.
struct Running {
    logic: LogicVersion,
    /// The old slot that has switched to that version, if the undo covers it.
    since: Option<Slot>,
    sweep: Sweep,
}

impl Sweeps {
    /// Takes the next event of a sweep.
    pub(super) fn note(&mut self, logged: &Logged) {
        let head: Event<'_> = logged.head();
        let (source, _) = SourceId::in_key(head.key());
        self.heard.insert(source);
        if logged.outcomes().any(|outcome| outcome.status != Status::Applied) {
            return;
        }
        let mut point = (logged.position, logged.time);
        if head.domain() != ENGINE {
            self.unmarked.insert(bookmark_of(source), point);
            return;
        }
        if SweepNote::of(&head).is_some() {
            // One mark is enough for events that follow each other.
            let before = Position { index: logged.position.index.wrapping_sub(1), ..logged.position };
            if self.marks.get(&before).is_some_and(|mark| mark.event().key() == head.key()) {
                self.marks.remove(&before);
            }
        } else if matches!(Command::parse(head.payload()), Some(Command::Skip { .. })) {
            // Clients have seen the batch from its events on.
            point = self.unmarked.remove(&source).unwrap_or(point);
        } else {
            return;
        }
        self.marks.insert(point.0, Mark { time: point.1, event: logged.events.clone() });
    }

    /// A registry keeps only the last two modules of a domain, so this must see it after each publish.
    pub(super) fn note_versions(&mut self, domains: &DomainRegistry) {
        for logic in domains.versions() {
            if !self.descriptions.contains_key(&logic)
                && let Some(module) = domains.get(logic).filter(|domain| domain.module().is_some())
            {
                self.descriptions.extend(description_of(module).map(|description| (logic, description)));
            }
        }
    }

    /// Takes up the sweeps of the versions with which the undo begins.
    pub(super) fn begin(&mut self, offline: &mut Offline<'_>) -> Result<(), Ended> {
        let in_force = offline.states.logic();
        in_force.iter().try_for_each(|logic| self.take_up(offline, logic, None))
    }

    fn take_up(
        &mut self,
        offline: &mut Offline<'_>,
        logic: LogicVersion,
        since: Option<Slot>,
    ) -> Result<(), Ended> {
        self.running.retain(|running| running.logic.domain != logic.domain);
        for mut sweep in sweeps_of(offline.states, offline.agreed, logic) {
            offline.catch_up(&mut sweep)?;
            self.running.push(Running { logic, since, sweep });
        }
        Ok(())
    }

    /// Where the log has the next mark.
    pub(super) fn next_mark(&self) -> Option<Position> {
        self.marks.keys().next().copied()
    }

    /// Runs the sweep of that mark up to its place.
    pub(super) fn pass_mark(&mut self, offline: &mut Offline<'_>) -> Result<(), Ended> {
        let (_, mark) = self.marks.pop_first().expect("there is a next mark");
        for running in &mut self.running {
            if let Some(until) = running.sweep.place_in(&mark.event()) {
                running.advance(offline, until, mark.time)?;
            }
        }
        Ok(())
    }

    /// Ends each sweep that the versions of this slot take for complete. One that needed no event has left no mark.
    pub(super) fn before_switch(&mut self, offline: &mut Offline<'_>, slot: &Manifest) -> Result<(), Ended> {
        for next in slot.switches() {
            for running in self.running.iter_mut().filter(|running| running.logic.domain == next.domain) {
                // Without a bookmark, an author's sweep has either run just after its switch, or ended before the undo.
                let has_begun = running.sweep.job().may_repeat() || running.sweep.bookmark().is_stored;
                if has_begun && running.is_awaited(offline, self.descriptions.get(&next)) {
                    running.advance(offline, Place::MAX, slot.time)?;
                }
            }
        }
        Ok(())
    }

    /// Takes up the sweeps of this slot's versions. `later` are the slots behind it that switch.
    pub(super) fn after_switch(
        &mut self,
        offline: &mut Offline<'_>,
        slot: &Manifest,
        later: &[Manifest],
    ) -> Result<(), Ended> {
        for logic in slot.switches() {
            self.take_up(offline, logic, Some(slot.slot))?;
            let next = later.iter().flat_map(Manifest::switches).find(|next| next.domain == logic.domain);
            for running in self.running.iter_mut().filter(|running| running.logic == logic) {
                let Running { sweep, .. } = &*running;
                // 0.4.0 wrote nothing of an author's sweep that needed no event. That ran just after its switch.
                if !offline.states.logic().engine().carries_sweeps()
                    && !sweep.job().may_repeat()
                    && !self.heard.contains(&sweep.released_place())
                    && self.marks.values().all(|mark| sweep.place_in(&mark.event()).is_none())
                    && next.is_none_or(|next| running.is_awaited(offline, self.descriptions.get(&next)))
                {
                    running.advance(offline, Place::MAX, slot.time)?;
                }
            }
        }
        Ok(())
    }
}

impl Mark {
    fn event(&self) -> Event<'_> {
        Event::parse(&self.event).expect("it was an event before").0
    }
}

impl Running {
    fn advance(&mut self, offline: &mut Offline<'_>, until: Place, time: StreamTime) -> Result<(), Ended> {
        let stretch = Stretch { until, time, met: BTreeSet::new() };
        let Some(why) = offline.advance(self.logic, &mut self.sweep, stretch)? else { return Ok(()) };
        let version = in_words(offline.states, self.logic);
        let (since, or_end) = match self.since {
            Some(Slot(slot)) => (
                format!(", which came into force in slot {slot},"),
                format!(", or end with --to {}", slot - 1),
            ),
            None => Default::default(),
        };
        Err(Ended::No(format!(
            "after this undo the backfill of {version}{since} is stuck: {why}. Nothing was restored. Keep or correct \
             the events that have changed that entity{or_end}"
        )))
    }

    /// Whether the version that follows takes this sweep for complete. A module may also go on with it, or give it up.
    fn is_awaited(&self, offline: &Offline<'_>, next: Option<&Description>) -> bool {
        match (self.sweep.job(), next) {
            (Job::Remove, _) => false,
            (_, None) => true,
            (Job::Send(sweep), Some(next)) => next.kind(sweep.kind).is_some_and(|kind| {
                kind.sweeps.contains(&sweep.number) && kind.sweeping != Some(sweep.number)
            }),
            (Job::Fill, Some(next)) => {
                let own = offline.states.domains().get(self.logic).and_then(description_of);
                own.is_some_and(|own| next.relies_on_walk_of(&own))
            }
        }
    }
}

fn description_of(domain: &dyn Domain) -> Option<Description> {
    Description::from_json(domain.description()?.as_bytes()).ok()
}
