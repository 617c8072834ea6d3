//! Says in the log why an event ended as `fault` (D4). Its outcome cannot: a panic's text may differ between builds.

use std::cell::{Cell, RefCell};
use std::fmt::{Display, Write};
use std::panic::PanicHookInfo;
use std::time::{Duration, Instant};

use assize_wire::{EventKey, Slot};

thread_local! {
    /// The last panic of a domain on this thread.
    static LAST: RefCell<String> = const { RefCell::new(String::new()) };
    /// The same for the log, without a text that was put together: that may hold a user's values (S33).
    static FOR_LOG: RefCell<String> = const { RefCell::new(String::new()) };
    /// Until when lines count against the limit, how many did, and the faults that got none.
    static TOLD: Cell<(Option<Instant>, u32, u64)> = const { Cell::new((None, 0, 0)) };
}

/// A domain panics.
pub(crate) fn note(panic: &PanicHookInfo<'_>) {
    LAST.with_borrow_mut(|last| {
        last.clear();
        last.extend(panic.payload_as_str().unwrap_or("a panic without text").chars().take(TEXT_CHARS_MAX));
        // A module's text names its author's line. The place where the engine has passed that on would only mislead.
        let place = panic.location().filter(|place| !place.file().contains("typed/src/described/"));
        let _always = place.map(|place| write!(last, ", at {place}"));
        let at = place.map(|place| format!(", at {place}")).unwrap_or_default();
        FOR_LOG.set(format!("{}{at}", panic.payload().downcast_ref::<&str>().unwrap_or(&WITHHELD)));
    });
}

/// The engine itself has a cause, which holds no user's values.
pub(crate) fn note_own(why: &dyn Display) {
    LAST.set(why.to_string());
    FOR_LOG.set(why.to_string());
}

/// The cause of the fault that [`tell`] logs next.
pub(crate) fn last() -> String {
    LAST.with_borrow(|why| if why.is_empty() { WITHOUT_PANIC.into() } else { why.clone() })
}

/// Logs the last panic, unless this thread has logged too many lately.
pub(crate) fn tell(slot: Slot, key: EventKey) {
    let now = Instant::now();
    let text = LAST.take();
    let why = FOR_LOG.take();
    let (until, lines, untold) = TOLD.get();
    let (until, lines) = if until > Some(now) { (until, lines) } else { (Some(now + PERIOD), 0) };
    if lines == LINES_MAX {
        return TOLD.set((until, lines, untold + 1));
    }
    TOLD.set((until, lines + 1, 0));
    let why: &str = if why.is_empty() { WITHOUT_PANIC } else { &why };
    tracing::warn!(code = %"domain-fault", %slot, %key, untold, why, "a domain's logic failed, and the event changed nothing");
    tracing::debug!(%slot, %key, text, "the whole text of that fault");
}

const WITHOUT_PANIC: &str = "a state is too long, or a reason is out of range";
const WITHHELD: &str =
    "its text may hold values: see `assize logs`, or for compiled-in rules the level debug";
const PERIOD: Duration = Duration::from_secs(10);
const LINES_MAX: u32 = 10;
const TEXT_CHARS_MAX: usize = 500;
