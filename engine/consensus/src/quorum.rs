//! Majorities.

use assize_wire::{ReplicaId, ReplicaSet};

use crate::limits::REPLICAS_MAX;

/// The highest mark that a majority of the voters has reached.
pub(crate) fn reached_by_majority(voters: ReplicaSet, mark_of: impl Fn(ReplicaId) -> u64) -> u64 {
    let mut marks = [0; REPLICAS_MAX];
    marks.iter_mut().zip(voters.iter()).for_each(|(mark, voter)| *mark = mark_of(voter));
    marks.sort_unstable_by(|a, b| b.cmp(a));
    marks[voters.count() / 2]
}

#[test]
fn a_majority_is_more_than_half_of_the_voters() {
    let reached =
        |ids: &[u8]| reached_by_majority(ids.iter().copied().map(ReplicaId).collect(), |id| id.0.into());
    assert_eq!([reached(&[7, 3, 200]), reached(&[4]), reached(&[1, 2, 3, 4, 5])], [7, 4, 3]);
}
