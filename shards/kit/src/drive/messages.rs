//! What the messages between shards must keep to, whatever the schedule (X1, X8, X9).

use std::collections::{BTreeMap, BTreeSet};

use assize_shards::exchange::Columns;
use assize_shards::{Exchange, Name};
use assize_wire::{ShardId, Slot};

/// Watches every message as it is sent.
#[derive(Default)]
pub struct Messages {
    /// How many there were.
    pub seen: u64,
    /// Grants that carried less than their claim asked for.
    pub partial_grants: u64,
    /// Claims under way or open, by (slot, claimant, home).
    claims: BTreeMap<(Slot, ShardId, ShardId), Claimed>,
    /// Entities that are lent, with their holder.
    lent: BTreeMap<Name, (Slot, ShardId)>,
    /// Parcels and asks that have not ended, by (slot, sender, receiver, whether it is an ask).
    away: BTreeSet<(Slot, ShardId, ShardId, bool)>,
    /// Who had each entity last.
    last: BTreeMap<Name, (Slot, ShardId)>,
}

#[derive(Default)]
struct Claimed {
    names: Vec<Name>,
    /// From the first grant on: the entity of each row.
    rows: BTreeMap<u32, Name>,
    granted: BTreeSet<u32>,
    returned: BTreeSet<u32>,
}

impl Claimed {
    /// X8: each use has a row, and each entity has exactly one.
    fn number(&mut self, grant: &Columns<'_>) {
        assert_eq!(grant.uses().len(), self.names.len(), "X8: a row for each use");
        for (row, name) in grant.uses().zip(&self.names) {
            assert_eq!(self.rows.entry(row).or_insert(*name), name, "X8: row {row} is of two entities");
        }
        let entities: BTreeSet<_> = self.names.iter().collect();
        assert!(self.rows.keys().copied().eq(0..grant.claimed), "X8: rows are numbered from 0");
        assert_eq!(entities.len(), self.rows.len(), "X8: an entity has two rows");
    }
}

impl Messages {
    /// What one shard sent after one input.
    ///
    /// # Panics
    /// When a message breaks a promise.
    pub fn round(&mut self, from: ShardId, sent: &[(ShardId, Exchange)]) {
        let mut coalesced = BTreeSet::new();
        for (to, message) in sent {
            self.seen += 1;
            let slot = message.slot();
            match message {
                Exchange::Claim(claim) => {
                    let claimed = Claimed { names: claim.names().to_vec(), ..Claimed::default() };
                    let before = self.claims.insert((slot, from, *to), claimed);
                    assert!(before.is_none(), "X1: shard {from} claims twice of {to} for slot {slot}");
                }
                Exchange::Parcel(_) | Exchange::Ask(_) => {
                    let is_ask = matches!(message, Exchange::Ask(_));
                    assert!(
                        self.away.insert((slot, from, *to, is_ask)),
                        "shard {from} sends {message:?} to {to} twice"
                    );
                }
                Exchange::Share(_) => {}
                Exchange::Pieces(_) => {
                    assert!(self.away.remove(&(slot, *to, from, false)), "X15: pieces of no parcel")
                }
                Exchange::Verdict(_) => {
                    assert!(self.away.contains(&(slot, *to, from, true)), "W10: a verdict without an ask")
                }
                Exchange::Endings(_) => {
                    assert!(self.away.remove(&(slot, from, *to, true)), "W11: endings without an ask")
                }
                Exchange::Grant(grant) => {
                    assert!(coalesced.insert((0, *to, slot)), "X9: two grants in one round");
                    let (grant, claimed) =
                        (grant.open(), self.claims.get_mut(&(slot, *to, from)).expect("X1: a claim"));
                    if claimed.rows.is_empty() {
                        claimed.number(&grant);
                    } else {
                        assert!(grant.rows().next().is_some(), "a late grant of nothing");
                    }
                    self.partial_grants += u64::from(grant.rows().count() < claimed.rows.len());
                    for (row, _) in grant.rows() {
                        assert!(claimed.granted.insert(row), "X1: granted twice for one claim");
                        let name = claimed.rows[&row];
                        let holder = (slot, *to);
                        let other = self.lent.insert(name, holder);
                        assert!(other.is_none(), "X1: {name:?} is with {other:?} and lent to {holder:?}");
                        let before = self.last.insert(name, holder);
                        assert!(before < Some(holder), "X1: {name:?} goes to {holder:?} after {before:?}");
                    }
                }
                Exchange::Return(returned) => {
                    assert!(coalesced.insert((1, *to, slot)), "X9: two returns in one round");
                    assert!(returned.open().rows().next().is_some(), "a return of nothing");
                    let claimed = self.claims.get_mut(&(slot, from, *to)).expect("X1: a claim");
                    for (row, _) in returned.open().rows() {
                        assert!(claimed.granted.contains(&row), "X1: returned and never granted");
                        assert!(claimed.returned.insert(row), "X1: returned twice");
                        let name = claimed.rows[&row];
                        assert_eq!(
                            self.lent.remove(&name),
                            Some((slot, from)),
                            "X1: {name:?} is not with it"
                        );
                    }
                    if claimed.returned.len() == claimed.rows.len() {
                        self.claims.remove(&(slot, from, *to));
                    }
                }
            }
        }
    }

    /// Nothing is under way any more.
    ///
    /// # Panics
    /// When something is.
    pub fn end(&self) {
        assert!(self.away.is_empty(), "{:?} never ended", self.away);
        assert!(self.lent.is_empty(), "X1: {:?} never came back", self.lent);
        let open = self.claims.values().find(|claimed| !claimed.names.is_empty());
        assert!(open.is_none(), "X1: a claim was never served");
    }
}
