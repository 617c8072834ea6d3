//! Sets of replicas, and values by replica. Ids have gaps once members have come and gone (M1).

use alloc::vec::Vec;
use core::fmt;
use core::ops::{BitAnd, Index, IndexMut};

use crate::ReplicaId;

/// A set of replicas.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct ReplicaSet([u64; 4]);

impl ReplicaSet {
    /// The replicas 0 to `count - 1`.
    #[must_use]
    pub fn first(count: u8) -> ReplicaSet {
        (0..count).map(ReplicaId).collect()
    }

    /// Adds one.
    pub fn insert(&mut self, replica: ReplicaId) {
        self.0[usize::from(replica.0 >> 6)] |= 1 << (replica.0 & 63);
    }

    /// Takes one out.
    pub fn remove(&mut self, replica: ReplicaId) {
        self.0[usize::from(replica.0 >> 6)] &= !(1 << (replica.0 & 63));
    }

    /// The same set without one.
    #[must_use]
    pub fn without(mut self, replica: ReplicaId) -> ReplicaSet {
        self.remove(replica);
        self
    }

    /// Whether it has this one.
    #[must_use]
    #[inline]
    pub fn has(self, replica: ReplicaId) -> bool {
        self.0[usize::from(replica.0 >> 6)] & 1 << (replica.0 & 63) != 0
    }

    /// How many it has.
    #[must_use]
    pub fn count(self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Whether it has none.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == [0; 4]
    }

    /// Its replicas, ascending.
    pub fn iter(mut self) -> impl Iterator<Item = ReplicaId> + Clone {
        core::iter::from_fn(move || {
            let (at, word) = self.0.iter_mut().enumerate().find(|(_, word)| **word != 0)?;
            let bit = word.trailing_zeros();
            *word &= *word - 1;
            Some(ReplicaId(at as u8 * 64 + bit as u8))
        })
    }

    /// The next one above this id, or else the lowest.
    #[must_use]
    pub fn after(self, replica: ReplicaId) -> Option<ReplicaId> {
        self.iter().find(|next| *next > replica).or_else(|| self.iter().next())
    }

    /// Bit n of word w is replica 64 w + n.
    #[must_use]
    pub fn to_words(self) -> [u64; 4] {
        self.0
    }

    /// The reverse of [`ReplicaSet::to_words`].
    #[must_use]
    pub fn from_words(words: [u64; 4]) -> ReplicaSet {
        ReplicaSet(words)
    }
}

impl FromIterator<ReplicaId> for ReplicaSet {
    fn from_iter<I: IntoIterator<Item = ReplicaId>>(replicas: I) -> ReplicaSet {
        let mut set = ReplicaSet::default();
        replicas.into_iter().for_each(|replica| set.insert(replica));
        set
    }
}

impl BitAnd for ReplicaSet {
    type Output = ReplicaSet;

    fn bitand(self, other: ReplicaSet) -> ReplicaSet {
        ReplicaSet(core::array::from_fn(|at| self.0[at] & other.0[at]))
    }
}

impl fmt::Debug for ReplicaSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter().map(|replica| replica.0)).finish()
    }
}

/// As people write it: `0, 1 and 4`.
impl fmt::Display for ReplicaSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.count();
        self.iter().enumerate().try_for_each(|(at, replica)| match at {
            0 => write!(f, "{replica}"),
            _ if at + 1 == count => write!(f, " and {replica}"),
            _ => write!(f, ", {replica}"),
        })
    }
}

/// A value for each replica. It is the default until somebody sets it.
#[derive(Clone, Debug, Default)]
pub struct ByReplica<T> {
    values: Vec<T>,
    unset: T,
}

impl<T> ByReplica<T> {
    /// The replicas through the highest one that was set, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (ReplicaId, &T)> {
        (0..=u8::MAX).map(ReplicaId).zip(&self.values)
    }
}

impl<T: Default + PartialEq> ByReplica<T> {
    /// The values that are not the default, ascending.
    pub fn set(&self) -> impl Iterator<Item = (ReplicaId, &T)> {
        self.iter().filter(|(_, value)| **value != self.unset)
    }
}

impl<T: Default + PartialEq> PartialEq for ByReplica<T> {
    fn eq(&self, other: &ByReplica<T>) -> bool {
        self.set().eq(other.set())
    }
}

impl<T: Default + Eq> Eq for ByReplica<T> {}

impl<T: Default + PartialEq + core::hash::Hash> core::hash::Hash for ByReplica<T> {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        state.write_usize(self.set().count());
        self.set().for_each(|entry| entry.hash(state));
    }
}

impl<T: Default> FromIterator<(ReplicaId, T)> for ByReplica<T> {
    fn from_iter<I: IntoIterator<Item = (ReplicaId, T)>>(values: I) -> ByReplica<T> {
        let mut all = ByReplica::default();
        values.into_iter().for_each(|(replica, value)| all[replica] = value);
        all
    }
}

impl<T> Index<ReplicaId> for ByReplica<T> {
    type Output = T;

    fn index(&self, replica: ReplicaId) -> &T {
        self.values.get(usize::from(replica.0)).unwrap_or(&self.unset)
    }
}

impl<T: Default> IndexMut<ReplicaId> for ByReplica<T> {
    fn index_mut(&mut self, replica: ReplicaId) -> &mut T {
        let at = usize::from(replica.0);
        if at >= self.values.len() {
            self.values.resize_with(at + 1, T::default);
        }
        &mut self.values[at]
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn a_set_has_ids_of_every_word() {
        let ids = [3, 9, 64, 200, 254].map(ReplicaId);
        let set: ReplicaSet = ids.into_iter().collect();
        assert!(set.iter().eq(ids));
        assert_eq!((set.count(), set.has(ReplicaId(8)), set.has(ReplicaId(200))), (5, false, true));
        assert_eq!([9, 254].map(|id| set.after(ReplicaId(id))), [Some(ids[2]), Some(ids[0])]);
        assert_eq!((set.without(ids[3]) & set).to_string(), "3, 9, 64 and 254");
    }

    #[test]
    fn a_value_that_was_set_back_is_as_if_never_set() {
        let mut values = ByReplica::<u32>::default();
        values[ReplicaId(200)] = 7;
        assert_eq!((values[ReplicaId(200)], values[ReplicaId(201)]), (7, 0));
        assert_ne!(values, ByReplica::default());
        values[ReplicaId(200)] = 0;
        assert_eq!(values, ByReplica::default());
    }
}
