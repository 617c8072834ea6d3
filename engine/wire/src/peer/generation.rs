//! Which disk of a replica somebody speaks of: a disk that was lost took promises and accepts with it, and what was
//! answered from it must not be counted together with what is answered from the next one (R3).

use core::fmt;

use crate::limits::{MEMBERS_MAX, REPLICAS_MAX};
use crate::{ReplicaId, ReplicaSet};

/// One disk of a replica: when it was formatted, by the wall clock there, and whether that was said to be in place of
/// another one.
///
/// What is known of a replica's disks only rises, in this order: nothing; the first disk that was met; that two were
/// met of which neither was said to replace the other; a disk in place of others; a later one of those.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Generation(u64);

impl Generation {
    /// No disk was met.
    pub const NONE: Generation = Generation(0);
    /// Two were met, and none says that it replaces the other: nobody knows which of them forgot what.
    pub const CONTRADICTED: Generation = Generation(1 << 62);

    /// A disk that was formatted then, in nanoseconds since the Unix epoch, for a replica that is new.
    #[must_use]
    pub fn first(formatted_ns: u64) -> Generation {
        Generation(formatted_ns.clamp(1, FORMATTED_NS_MAX))
    }

    /// A disk that was formatted then in place of one that was lost.
    #[must_use]
    pub fn rejoined(formatted_ns: u64) -> Generation {
        Generation(REJOINED | formatted_ns.clamp(1, FORMATTED_NS_MAX))
    }

    /// Whether it is in place of one that was lost.
    #[must_use]
    pub fn is_rejoined(self) -> bool {
        self.0 & REJOINED != 0
    }

    /// When it was formatted.
    #[must_use]
    pub fn formatted_ns(self) -> u64 {
        self.0 & FORMATTED_NS_MAX
    }

    /// What is known of a replica's disks when this is, and the other, too. The order in which it was learned does not
    /// matter.
    #[must_use]
    pub fn with(self, other: Generation) -> Generation {
        let higher = self.max(other);
        let both_first = |one: Generation| one != Generation::NONE && one < Generation::CONTRADICTED;
        if self != other && both_first(self) && both_first(other) { Generation::CONTRADICTED } else { higher }
    }

    /// As it is stored.
    #[must_use]
    pub fn to_raw(self) -> u64 {
        self.0
    }

    /// As it was stored.
    #[must_use]
    pub const fn from_raw(raw: u64) -> Generation {
        Generation(raw)
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Generation::NONE => f.write_str("none"),
            Generation::CONTRADICTED => f.write_str("contradicted"),
            Generation(_) => {
                let how = if self.is_rejoined() { " to rejoin" } else { "" };
                write!(f, "formatted at {} ns{how}", self.formatted_ns())
            }
        }
    }
}

/// What is known of the disks of the members.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Generations {
    /// Ascending by id, then unused places, which are all zero.
    ids: [ReplicaId; Generations::MAX],
    disks: [Generation; Generations::MAX],
}

impl Generations {
    /// Of so many replicas at most: the members, and one that was dropped and still knows its own disk.
    pub const MAX: usize = MEMBERS_MAX + 1;

    /// Bytes of those of the first five ids.
    pub const BYTES: usize = 8 * REPLICAS_MAX;

    /// What is known of one replica's disks.
    #[must_use]
    pub fn of(&self, replica: ReplicaId) -> Generation {
        self.iter().find(|(id, _)| *id == replica).map_or(Generation::NONE, |(_, disk)| disk)
    }

    /// The replicas of which a disk is known, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (ReplicaId, Generation)> + use<> {
        self.ids.into_iter().zip(self.disks).take_while(|(_, disk)| *disk != Generation::NONE)
    }

    /// A disk of a replica was met. Says whether that is new. Whoever learns of members only never runs out of room.
    pub fn learn(&mut self, replica: ReplicaId, generation: Generation) -> bool {
        let (before, at) = (self.of(replica), self.iter().take_while(|(id, _)| *id < replica).count());
        let known = before.with(generation);
        if known == before || (before == Generation::NONE && self.iter().count() == Generations::MAX) {
            return false;
        }
        if before == Generation::NONE {
            self.ids[at..].rotate_right(1);
            self.disks[at..].rotate_right(1);
        }
        (self.ids[at], self.disks[at]) = (replica, known);
        true
    }

    /// Forgets the disks of all others.
    pub fn keep(&mut self, replicas: ReplicaSet) {
        *self = self.iter().filter(|(id, _)| replicas.has(*id)).collect();
    }

    /// Those of the first five ids, which have fixed places in a message.
    pub(super) fn to_raw(self) -> [u64; REPLICAS_MAX] {
        core::array::from_fn(|id| self.of(ReplicaId(id as u8)).0)
    }

    /// From those fixed places.
    pub(super) fn from_raw(raw: [u64; REPLICAS_MAX]) -> Generations {
        (0..).map(ReplicaId).zip(raw.map(Generation)).collect()
    }

    /// Those of the first five ids, as they are stored.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; Generations::BYTES] {
        self.to_raw().map(u64::to_le_bytes).as_flattened().try_into().expect("eight bytes each")
    }

    /// As they were stored.
    #[must_use]
    pub fn from_bytes(bytes: &[u8; Generations::BYTES]) -> Generations {
        Generations::from_raw(core::array::from_fn(|id| u64::from_le_bytes(bytes.as_chunks().0[id])))
    }
}

impl Extend<(ReplicaId, Generation)> for Generations {
    fn extend<I: IntoIterator<Item = (ReplicaId, Generation)>>(&mut self, disks: I) {
        for (replica, generation) in disks {
            self.learn(replica, generation);
        }
    }
}

impl FromIterator<(ReplicaId, Generation)> for Generations {
    fn from_iter<I: IntoIterator<Item = (ReplicaId, Generation)>>(disks: I) -> Generations {
        let mut known = Generations::default();
        known.extend(disks);
        known
    }
}

impl fmt::Debug for Generations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter().map(|(id, disk)| (id.0, disk.0))).finish()
    }
}

const REJOINED: u64 = 1 << 63;
/// The year 2116.
const FORMATTED_NS_MAX: u64 = (1 << 62) - 1;

#[cfg(test)]
mod tests {
    use super::*;

    /// What is known rises only, whatever comes first.
    #[test]
    fn what_is_known_of_disks_does_not_depend_on_the_order() {
        let all = [
            Generation::NONE,
            Generation::first(5),
            Generation::first(7),
            Generation::CONTRADICTED,
            Generation::rejoined(3),
            Generation::rejoined(9),
        ];
        for one in all {
            assert_eq!(one.with(one), one);
            assert_eq!(one.with(Generation::NONE), one);
            for other in all {
                let both = one.with(other);
                assert_eq!(both, other.with(one));
                assert!(both >= one && both >= other, "{one}, {other}: {both}");
                for third in all {
                    assert_eq!(both.with(third), one.with(other.with(third)));
                }
            }
        }
        assert_eq!(Generation::first(5).with(Generation::first(7)), Generation::CONTRADICTED);
        assert_eq!(Generation::first(9).with(Generation::rejoined(3)), Generation::rejoined(3));
    }

    #[test]
    fn generations_read_back_as_they_were_stored() {
        let mut generations = Generations::default();
        assert!(generations.learn(ReplicaId(4), Generation::rejoined(6)));
        assert!(generations.learn(ReplicaId(0), Generation::first(5)));
        assert!(!generations.learn(ReplicaId(0), Generation::first(5)));
        assert_eq!(Generations::from_bytes(&generations.to_bytes()), generations);
        assert_eq!(Generations::from_raw(generations.to_raw()), generations);
        let learnt = (100..200).filter(|id| generations.learn(ReplicaId(*id), Generation::first(5))).count();
        assert_eq!(learnt, Generations::MAX - 2, "no list has more members");
    }
}
