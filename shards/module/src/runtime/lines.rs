//! What rules have printed on this thread. Only their caller knows whether that run counts (Z19).

use std::cell::RefCell;

thread_local! {
    static LINES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// The lines since the last call.
#[must_use]
pub fn take_lines() -> Vec<String> {
    LINES.take()
}

pub(super) fn add(line: impl FnOnce() -> String) {
    LINES.with_borrow_mut(|lines| match lines.len() {
        ..LINES_MAX => lines.push(line()),
        LINES_MAX => lines.push(format!("(only the first {LINES_MAX} lines are kept)")),
        _ => {}
    });
}

const LINES_MAX: usize = 32;
