//! The last lines that the rules of modules have printed, and the causes of their faults (Z19).

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, PoisonError};

/// Each domain has its own, so that a talkative one pushes out no line of another. A core takes the lock only for an
/// event that has printed something.
#[derive(Debug, Default)]
pub struct Printed(Mutex<BTreeMap<u16, OfDomain>>);

#[derive(Debug, Default)]
struct OfDomain {
    /// The number of the first one. Lines count from 0, at each start.
    first: u64,
    lines: VecDeque<PrintedLine>,
}

/// One line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PrintedLine {
    /// The number of its domain.
    pub domain: u16,
    /// That of its event, or the one after which its query has run.
    pub slot: u64,
    /// A query outside the log has none.
    pub key: Option<u128>,
    /// The text is the cause of a fault.
    pub is_fault: bool,
    /// The author's.
    pub text: String,
}

/// Some lines of one domain that follow each other.
#[derive(Debug, Default)]
pub struct PrintedPage {
    /// The number of the first one.
    pub first: u64,
    /// The oldest comes first.
    pub lines: Vec<PrintedLine>,
}

impl Printed {
    /// Those of one event.
    pub fn add(&self, lines: impl Iterator<Item = PrintedLine>) {
        let mut domains = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for line in lines {
            let kept = domains.entry(line.domain).or_default();
            if kept.lines.len() == KEPT_LINES {
                kept.lines.pop_front();
                kept.first += 1;
            }
            kept.lines.push_back(line);
        }
    }

    /// Forgets all lines. The numbers of new ones go on.
    pub fn clear(&self) {
        for kept in self.0.lock().unwrap_or_else(PoisonError::into_inner).values_mut() {
            kept.first += std::mem::take(&mut kept.lines).len() as u64;
        }
    }

    /// From the line with this number on. It begins with the oldest if that is gone, or lies beyond the next one.
    #[must_use]
    pub fn page(&self, domain: u16, from: u64) -> PrintedPage {
        let domains = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(OfDomain { first, lines }) = domains.get(&domain) else { return PrintedPage::default() };
        let skipped = from.checked_sub(*first).filter(|skipped| *skipped <= lines.len() as u64).unwrap_or(0);
        PrintedPage {
            first: first + skipped,
            lines: lines.range(skipped as usize..).take(PAGE_LINES).cloned().collect(),
        }
    }
}

const KEPT_LINES: usize = 2000;

/// A core may wait while so many are copied.
const PAGE_LINES: usize = 200;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn z19_each_domain_keeps_its_last_lines() {
        let printed = Printed::default();
        let lines = |domain, count| {
            (0..count).map(move |slot| PrintedLine { domain, slot, ..PrintedLine::default() })
        };
        printed.add(lines(7, 1).chain(lines(8, 2500)));
        assert_eq!(printed.page(7, 0).lines.len(), 1);
        for (from, first, count) in [(0, 500, 200), (2450, 2450, 50), (2500, 2500, 0), (2501, 500, 200)] {
            let page = printed.page(8, from);
            assert_eq!(page.first, first);
            assert!(page.lines.iter().map(|line| line.slot).eq(first..first + count), "{from}");
        }
    }
}
