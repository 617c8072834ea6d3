//! What a dry run has found, by kind of event.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

use assize_module::Plan;
use assize_tools::shown::harmless;
use assize_wire::manifest::Manifest;
use assize_wire::outcome::Status;

use super::migrations::Migrations;
use super::new_rules::Tried;
use crate::print::utc;

/// The result of a dry run. Its text is safe for a terminal.
#[derive(Default)]
pub struct Report {
    pub(super) domain: String,
    /// What one event may use.
    pub(super) fuel: u32,
    pub(super) stretches: Vec<Stretch>,
    pub(super) kinds: BTreeMap<&'static str, OfKind>,
    /// Those that kept events from being tried.
    pub(super) new_indexes: BTreeSet<String>,
    /// Why some slots of the period could not be read.
    pub(super) lacks: Vec<String>,
    /// What new indexes and sweeps would change, or where they would fail.
    pub(super) of_last_states: Vec<String>,
    pub(super) migrations: Migrations,
    /// What a publish would do to the last types.
    pub(super) plan: Option<Plan>,
}

/// Slots that follow each other.
pub(super) struct Stretch {
    slots: RangeInclusive<u64>,
    times_ms: RangeInclusive<u64>,
}

/// An event counts for the first of these that holds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    /// The new rules scan an index that the old states lack.
    NotTried,
    /// Another status, or another reason.
    OtherEnd,
    OtherResponse,
    /// Or the same states with other timers.
    OtherStates,
    Same,
}

#[derive(Default)]
pub(super) struct OfKind {
    /// By [`Finding`].
    counts: [u64; 5],
    faults: u64,
    most_fuel: u64,
    /// By finding, and by the new status and reason. So a rare fault shows beside a million rejections.
    examples: BTreeMap<(Finding, u8, u16), Vec<String>>,
}

impl Report {
    /// Whether every event was tried, and came out as before (Z22).
    #[must_use]
    pub fn is_same(&self) -> bool {
        self.lacks.is_empty()
            && !self.migrations.has_failed()
            && self.of_last_states.is_empty()
            && self.sum(Finding::Same) == self.events()
    }

    /// The next slot belongs to the period.
    pub(super) fn cover(&mut self, manifest: &Manifest) {
        let slot = manifest.slot.0;
        let time_ms = manifest.time.0 / 1_000_000;
        let stretch = match self.stretches.pop_if(|last| last.slots.end() + 1 == slot) {
            Some(last) => {
                Stretch { slots: *last.slots.start()..=slot, times_ms: *last.times_ms.start()..=time_ms }
            }
            None => Stretch { slots: slot..=slot, times_ms: time_ms..=time_ms },
        };
        self.stretches.push(stretch);
    }

    pub(super) fn count(
        &mut self,
        kind: &'static str,
        new: &Tried<'_>,
        finding: Finding,
        example: impl FnOnce() -> String,
    ) {
        let of_kind = self.kinds.entry(kind).or_default();
        of_kind.counts[finding as usize] += 1;
        if let Some(index) = new.lacking_index() {
            self.new_indexes.insert(harmless(index).to_string());
            return;
        }
        let (status, reason) = new.run.ended;
        of_kind.faults += u64::from(status == Status::Fault);
        of_kind.most_fuel = of_kind.most_fuel.max(new.fuel);
        if finding != Finding::Same || status == Status::Fault {
            let examples = of_kind.examples.entry((finding, status as u8, reason)).or_default();
            if examples.len() < EXAMPLES_MAX {
                examples.push(example());
            }
        }
    }

    fn sum(&self, finding: Finding) -> u64 {
        self.kinds.values().map(|kind| kind.counts[finding as usize]).sum()
    }

    fn events(&self) -> u64 {
        self.kinds.values().flat_map(|kind| kind.counts).sum()
    }

    fn write_table(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let heads =
            ["same", "other end", "other response", "other states", "not tried", "faults", "most fuel"];
        let width = self.kinds.keys().map(|name| name.chars().count()).fold("event".len(), usize::max);
        let mut row = |name: &str, cells: [String; 7]| {
            write!(f, "{:width$}", harmless(name))?;
            for (cell, head) in cells.iter().zip(heads) {
                write!(f, "  {cell:>0$}", head.len().max(FIGURE_WIDTH))?;
            }
            writeln!(f)
        };
        row("event", heads.map(str::to_owned))?;
        for (name, OfKind { counts, faults, most_fuel, .. }) in &self.kinds {
            let [not_tried, end, response, states, same] = counts;
            row(name, [same, end, response, states, not_tried, faults, most_fuel].map(u64::to_string))?;
        }
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for example in self.kinds.values().flat_map(|kind| kind.examples.values().flatten()) {
            writeln!(f, "{}\n", harmless(example))?;
        }
        write!(f, "{}", self.migrations)?;
        self.write_table(f)?;
        writeln!(f, "\nAn event may use {} fuel.", self.fuel)?;
        for Stretch { slots, times_ms } in &self.stretches {
            let [from, to] = [times_ms.start(), times_ms.end()].map(|ms| utc(*ms));
            writeln!(f, "Slots {} to {} were replayed, from {from} to {to}.", slots.start(), slots.end())?;
        }
        for lack in &self.lacks {
            writeln!(f, "Some slots could not be replayed: {}.", harmless(lack))?;
        }
        for finding in &self.of_last_states {
            writeln!(f, "{}", harmless(finding))?;
        }
        self.migrations.write_summary(f)?;
        if let Some(plan) = self.plan.as_ref().filter(|plan| plan.changes_types) {
            writeln!(f, "{plan}")?;
        }
        let not_tried = self.sum(Finding::NotTried);
        let tried = self.events() - not_tried;
        write!(f, "{} of {tried} events of {} would differ", tried - self.sum(Finding::Same), self.domain)?;
        if not_tried > 0 {
            let names: Vec<&str> = self.new_indexes.iter().map(String::as_str).collect();
            write!(
                f,
                ", and {not_tried} more could not be tried without the new index {}",
                names.join(" or ")
            )?;
        }
        writeln!(f, ". Nothing was published.")
    }
}

const EXAMPLES_MAX: usize = 2;
const FIGURE_WIDTH: usize = 9;
