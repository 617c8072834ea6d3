//! Which shard owns a key, and which is the home of an entity: fixed hashes, keyed per cluster (D3).

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::event::Event;
use crate::{DomainId, EntityId, EventKey, ShardId};

/// The agreed part of routing: equal on every replica and told to every client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Routing {
    /// Keys the hash, so that two clusters spread the same keys differently.
    pub seed: u64,
    /// How many shards there are, at least 1.
    pub shards: u16,
}

impl Routing {
    /// The shard whose Warden slice owns `key`.
    #[must_use]
    #[inline]
    pub fn shard_of_key(&self, key: EventKey) -> ShardId {
        if self.shards == 1 {
            return ShardId(0);
        }
        self.reduce(xxh3_64_with_seed(&key.0.to_le_bytes(), self.seed))
    }

    /// The home shard of an entity.
    #[must_use]
    #[inline]
    pub fn home_of(&self, domain: DomainId, entity: EntityId) -> ShardId {
        self.reduce(hash_of_name(domain, entity, self.seed))
    }

    /// A number below `shards`, by the high bits of the product (Lemire's reduction), so no modulus on the hot path.
    fn reduce(&self, hash: u64) -> ShardId {
        ShardId(((u128::from(hash) * u128::from(self.shards)) >> 64) as u16)
    }
}

/// XXH3-64 of the id's 16 bytes and then the domain's 2, as its specification defines it for that length. The library
/// would read words across both from memory, and a processor stalls on a word that two stores have just written.
#[must_use]
#[inline]
pub fn hash_of_name(domain: DomainId, entity: EntityId, seed: u64) -> u64 {
    let mix = |words: u128, [low, high]: [u64; 2]| {
        let (first, second) =
            (words as u64 ^ low.wrapping_add(seed), (words >> 64) as u64 ^ high.wrapping_sub(seed));
        let product = u128::from(first) * u128::from(second);
        product as u64 ^ (product >> 64) as u64
    };
    let first = mix(entity.0, [0xbe4b_a423_396c_feb8, 0x1cad_21f7_2c81_017c]);
    let last =
        mix(entity.0 >> 16 | u128::from(domain.0) << 112, [0xdb97_9083_e96d_d4de, 0x1f67_b3b7_a4a4_4072]);
    let sum = 0x9e37_79b1_85eb_ca87_u64.wrapping_mul(18).wrapping_add(first).wrapping_add(last);
    let spread = (sum ^ sum >> 37).wrapping_mul(0x1656_6791_9e37_79f9);
    spread ^ spread >> 32
}

/// The hash by which the Warden tells another body under a live key (W2), keyed by the agreed `seed`, so that a
/// client cannot prepare two bodies that look alike.
#[must_use]
#[inline]
pub fn body_hash(event: &Event<'_>, seed: u64) -> u64 {
    hash_of_body(event.body(), seed)
}

/// The same of the body of an event or of a transaction.
#[must_use]
#[inline]
pub fn hash_of_body(body: &[u8], seed: u64) -> u64 {
    xxh3_64_with_seed(body, seed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d3_the_hash_of_a_name_is_the_librarys() {
        let mut words = (0_u64..).map(|number| xxh3_64_with_seed(&number.to_le_bytes(), 1));
        let mut word = || words.next().unwrap();
        for round in 0..10_000_u32 {
            let id = (u128::from(word()) << 64 | u128::from(word())) >> (round % 128);
            let (domain, seed) = (word() as u16, word() >> (round % 64));
            let bytes = [&id.to_le_bytes()[..], &domain.to_le_bytes()].concat();
            assert_eq!(hash_of_name(DomainId(domain), EntityId(id), seed), xxh3_64_with_seed(&bytes, seed));
        }
    }

    #[test]
    fn keys_and_entities_reach_every_shard_about_equally() {
        for shards in [1u16, 2, 3, 8, 64] {
            let routing = Routing { seed: 42, shards };
            let mut keys = [0u32; 64];
            let mut homes = [0u32; 64];
            for n in 0..6400u128 {
                keys[routing.shard_of_key(EventKey(n)).0 as usize] += 1;
                homes[routing.home_of(DomainId(1), EntityId(n)).0 as usize] += 1;
            }
            let fair = 6400 / u32::from(shards);
            for counts in [keys, homes] {
                assert!(counts[..shards as usize].iter().all(|n| (fair / 2..=fair * 2).contains(n)));
                assert!(counts[shards as usize..].iter().all(|n| *n == 0));
            }
        }
    }

    #[test]
    fn the_hash_is_pinned() {
        let routing = Routing { seed: 1, shards: 64 };
        let spread = [0u128, 1, 1 << 127].map(|key| routing.shard_of_key(EventKey(key)).0);
        assert_eq!(spread, PINNED, "another hash would route the keys of existing clusters elsewhere");
    }

    const PINNED: [u16; 3] = [16, 36, 24];
}
