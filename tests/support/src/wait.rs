//! Waiting for something that sends no signal. A loop without a pause would take a CPU from what it waits for.

use std::time::{Duration, Instant};

/// Asks until the answer is `Some`, and returns it. `None` if that takes longer than `patience`.
#[must_use]
pub fn wait_until<T>(patience: Duration, mut ask: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline: Instant = Instant::now() + patience;
    loop {
        let answer: Option<T> = ask();
        if answer.is_some() || Instant::now() >= deadline {
            return answer;
        }
        pause();
    }
}

/// The pause between two questions, for a loop that checks more than one thing and has its own deadline.
pub fn pause() {
    std::thread::sleep(Duration::from_millis(5));
}
