//! The fuel that events have used on this core, for the newest version of each module.

use std::cell::{Cell, RefCell};

use assize_wire::LogicVersion;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Used {
    pub(crate) events: u64,
    pub(crate) sum: u64,
    pub(crate) most: u64,
}

thread_local! {
    /// The thread's gauge before the last run.
    static BEFORE: Cell<u64> = const { Cell::new(0) };
    static USED: RefCell<Vec<(LogicVersion, Used)>> = const { RefCell::new(Vec::new()) };
}

/// A module is about to run.
pub(crate) fn begin_run() {
    BEFORE.set(assize_module::fuel_spent());
}

/// That run counts.
pub(crate) fn count_run(logic: LogicVersion) {
    let fuel = assize_module::fuel_spent() - BEFORE.get();
    USED.with_borrow_mut(|all| {
        if let Some((_, used)) = all.iter_mut().find(|(known, _)| *known == logic) {
            *used = Used { events: used.events + 1, sum: used.sum + fuel, most: used.most.max(fuel) };
        } else {
            all.retain(|(known, _)| known.domain != logic.domain || known.version > logic.version);
            all.push((logic, Used { events: 1, sum: fuel, most: fuel }));
        }
    });
}

pub(crate) fn used(logic: LogicVersion) -> Used {
    USED.with_borrow(|all| {
        all.iter().find(|(known, _)| *known == logic).map(|(_, used)| *used).unwrap_or_default()
    })
}
