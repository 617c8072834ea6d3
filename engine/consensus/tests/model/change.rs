//! The change of the voters that a leader of the model may order, in any slot (M2 to M7).

use std::sync::Arc;

use assize_wire::manifest::{ChosenList, Manifest};
use assize_wire::members::{Address, Member, Parameters, Wish};
use assize_wire::peer::Generation;
use assize_wire::{Control, Hash, List, ReplicaId, Slot, StreamTime};

/// Slot 1 holds list 1, which has all replicas already. A leader may form list 2, which has other voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Change {
    /// Three replicas stay as they began, without any list.
    None,
    /// A learner and one of three voters exchange their roles.
    Exchange,
    /// Two learners join the only voter.
    OneToThree,
    /// Two of three voters become learners.
    ThreeToOne,
}

impl Change {
    pub(crate) const ALL: [Change; 4] =
        [Change::None, Change::Exchange, Change::OneToThree, Change::ThreeToOne];

    /// Ascending. Where there is a list, no id is a place in an array.
    pub(crate) fn ids(self) -> &'static [u8] {
        match self {
            Change::None => &[0, 1, 2],
            Change::Exchange => &[3, 9, 64, 200],
            Change::OneToThree | Change::ThreeToOne => &[3, 9, 200],
        }
    }

    /// The ids that vote under a list.
    pub(crate) fn voters(self, list: u32) -> &'static [u8] {
        match (self, list) {
            (Change::Exchange, 1) => &[3, 9, 64],
            (Change::Exchange, _) => &[9, 64, 200],
            (Change::OneToThree, 1) | (Change::ThreeToOne, 2) => &[3],
            _ => self.ids(),
        }
    }

    /// Whether an id's first election stands for that of others, whom nothing tells from it.
    pub(crate) fn may_be_first(self, id: u8) -> bool {
        matches!(
            (self, id),
            (Change::None, 0) | (Change::Exchange | Change::ThreeToOne, 3 | 9) | (Change::OneToThree, 3)
        )
    }

    /// The last slot that all have before anything happens.
    pub(crate) fn base(self) -> u64 {
        (self != Change::None).into()
    }

    pub(crate) fn list(self, number: u32) -> Control {
        let member = |id: &u8| Member {
            id: ReplicaId(*id),
            votes: self.voters(number).contains(id),
            wish: Wish::Vote,
            address: Address { host: "h".into(), port: (*id).into() },
            joined: StreamTime(0),
            disk: Generation::NONE,
        };
        Control::List(Arc::new(List {
            number,
            next_id: 201,
            parameters: Parameters { copies: None, ttl_ns: 1, warden_capacity: 1, entity_capacity: 1 },
            keys_known_from: StreamTime(0),
            members: self.ids().iter().map(member).collect(),
        }))
    }

    /// List 1, in its slot.
    pub(crate) fn first_list(self) -> Option<ChosenList> {
        let (slot, time, previous, stripes) = (Slot(1), StreamTime(1), Hash::ZERO, Vec::new());
        let controls = (self != Change::None).then(|| vec![self.list(1)])?;
        ChosenList::parse(&Manifest { slot, time, previous, checkpoint: false, stripes, controls }.encode())
    }
}
