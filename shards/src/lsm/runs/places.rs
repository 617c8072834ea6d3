//! Where the records of a run lie. Most are equally long and follow each other, so few entries tell of all (G48).

use alloc::vec::Vec;

use crate::lsm::disk::Place;

/// The places of a run's records, in their order.
#[derive(Clone, Debug, Default)]
pub struct Places {
    /// The first of each row of such records, with its number.
    firsts: Vec<(usize, Place)>,
    count: usize,
}

impl Places {
    /// So many records come next. They follow each other from this one on.
    pub fn push(&mut self, first: Place, records: usize) {
        if self.firsts.is_empty() || self.reckon(self.count) != first {
            self.firsts.push((self.count, first));
        }
        self.count += records;
    }

    /// Where the record with this number lies, if there is one.
    #[must_use]
    pub fn get(&self, number: usize) -> Option<Place> {
        (number < self.count).then(|| self.reckon(number))
    }

    /// The same where the run must have it.
    pub(super) fn of(&self, number: usize) -> Place {
        self.get(number).unwrap_or_else(|| panic!("a run of {} records lacks record {number}", self.count))
    }

    /// Where the last one lies.
    #[must_use]
    pub fn last(&self) -> Option<Place> {
        self.get(self.count.checked_sub(1)?)
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Of memory.
    pub(super) fn bytes(&self) -> usize {
        size_of_val(&self.firsts[..])
    }

    fn reckon(&self, number: usize) -> Place {
        let (from, first) = self.firsts[self.firsts.partition_point(|(from, _)| *from <= number) - 1];
        Place { offset: first.offset + (number - from) as u64 * u64::from(first.bytes), ..first }
    }
}

impl FromIterator<Place> for Places {
    fn from_iter<Each: IntoIterator<Item = Place>>(each: Each) -> Places {
        let mut places = Places::default();
        for place in each {
            places.push(place, 1);
        }
        places
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g48_each_record_has_its_place_and_like_neighbours_share_an_entry() {
        let all = [(0, 8), (8, 8), (16, 8), (32, 8), (40, 4), (44, 4), (48, 8)];
        let all = all.map(|(offset, bytes)| Place { log: 3, offset, bytes });
        let mut places = Places::from_iter(all);
        assert!((0..).map_while(|number| places.get(number)).eq(all));
        assert_eq!(places.firsts.len(), 4);
        places.push(Place { log: 3, offset: 56, bytes: 8 }, 1000);
        assert_eq!((places.firsts.len(), places.last().unwrap().offset), (4, 56 + 999 * 8));
    }
}
