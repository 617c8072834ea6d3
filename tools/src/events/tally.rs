//! The rows of a table that its author may not expect to be sent, or to be left (U16).

use std::sync::PoisonError;

use super::EventFile;

/// What one pass has counted.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tally {
    pub(super) hidden: usize,
    pub(super) hidden_skipped: usize,
    pub(super) skipped: usize,
    pub(super) repeats: usize,
    /// Of a table whose columns go by their letters, so that no title shows where the header ends.
    pub(super) above_data: usize,
    /// Nothing shows which way the rows of one date run.
    pub(super) is_order_open: bool,
}

impl EventFile {
    pub(super) fn note_tally(&self, tally: Tally) {
        *self.tally.lock().unwrap_or_else(PoisonError::into_inner) = tally;
    }

    /// What the last line of an import says of these rows, once a pass has come to the end.
    #[must_use]
    pub fn remarks(&self) -> Vec<String> {
        let tally = *self.tally.lock().unwrap_or_else(PoisonError::into_inner);
        let counts = [
            ("hidden rows included", tally.hidden),
            ("hidden rows passed over", tally.hidden_skipped),
            ("rows passed over as a header", tally.above_data),
            ("rows passed over by --skip", tally.skipped),
            ("rows passed over by --distinct", tally.repeats),
        ];
        let counts = counts
            .into_iter()
            .filter(|(_, count)| *count > 0)
            .map(|(what, count)| format!("{what}: {count}"));
        counts.chain(tally.is_order_open.then(|| ORDER_IS_OPEN.to_owned())).collect()
    }
}

const ORDER_IS_OPEN: &str =
    "rows of one date went in the file's order, which --order-by COLUMN:newest-first reverses";
