//! A table that counts one item in several rows, as on two shelves. The last count would win in silence (U13).

use std::collections::HashMap;

use assize_domain::Entities;
use assize_inventory::{Action, INVENTORY, ThirdEvent};
use clap::ValueEnum;

use super::EncodedEvent;

/// What such rows mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Repeated {
    /// The last row is a recount
    Last,
    /// The rows add up
    Sum,
    /// They are bad lines
    Refuse,
}

impl super::EventFile {
    /// Whether its rows are counts, and nobody has said that the last one wins.
    pub fn may_recount(&self) -> bool {
        self.table.each_row.as_ref().is_some_and(|row| row.event == "count")
            && self.table.repeated != Some(Repeated::Last)
    }
}

/// The counts of one pass.
#[derive(Default)]
pub struct Recounts {
    /// The halves of an item's id, the line and the quantity.
    counts: Vec<[u64; 4]>,
}

impl Recounts {
    /// The next row.
    pub fn note(&mut self, row: &EncodedEvent<'_>) {
        if let Some((INVENTORY, version, bytes)) = row.payload
            && let Ok(ThirdEvent { action: Action::Count { item, quantity }, .. }) =
                ThirdEvent::parse(version, bytes, &mut Entities::new())
        {
            self.counts.push([(item.0 >> 64) as u64, item.0 as u64, row.place.line, quantity]);
        }
    }

    /// For the line of each item that has several: its first line, and the sum.
    pub fn sums(mut self) -> HashMap<u64, (u64, u128)> {
        self.counts.sort_unstable();
        let items = self.counts.chunk_by(|one, other| one[..2] == other[..2]).filter(|rows| rows.len() > 1);
        items
            .flat_map(|rows| {
                let sum: u128 = rows.iter().map(|row| u128::from(row[3])).sum();
                rows.iter().map(move |row| (row[2], (rows[0][2], sum)))
            })
            .collect()
    }
}
