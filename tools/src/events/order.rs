//! `--order-by COLUMN`: the rows of a table from the oldest to the newest (U20).

use std::cmp::{Ordering, Reverse};

use jiff::civil::DateTime;

use super::rows::Span;
use super::table_flags::OrderBy;

/// Where to find a row again. Its cells stay on the disk.
pub(super) struct Stop {
    /// None if the cell is no date. Such a row comes first, and is refused then.
    pub(super) time: Option<DateTime>,
    pub(super) span: Span,
    pub(super) ids: Vec<u128>,
}

/// Sorts stops that are in the file's order. False if it has several rows, and nothing shows which way they run.
pub(super) fn sort(stops: &mut [Stop], by: &OrderBy) -> bool {
    let times = || stops.iter().filter_map(|stop| stop.time);
    let steps =
        |way: Ordering| times().zip(times().skip(1)).filter(|(one, next)| next.cmp(one) == way).count();
    let back = steps(Ordering::Less);
    let forth = steps(Ordering::Greater);
    let is_clear = by.is_newest_first.is_some() || back != forth || steps(Ordering::Equal) == 0;
    // An export that begins with the newest day also begins each day with its last row.
    match by.is_newest_first.unwrap_or(back > forth) {
        true => stops.sort_unstable_by_key(|stop| (stop.time, Reverse(stop.span.line))),
        false => stops.sort_unstable_by_key(|stop| (stop.time, stop.span.line)),
    }
    is_clear
}
