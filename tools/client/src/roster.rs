//! The members of a cluster, as its replicas have told them. Each keeps its place for as long as it is a member.

use assize_wire::ReplicaId;
use assize_wire::limits::MEMBERS_MAX;
use assize_wire::members::Address;
use assize_wire::message::MemberAddresses;

/// Where clients reach the members of the newest list that this client has seen. It is empty until the first change.
#[derive(Clone, Debug, Default)]
pub struct Roster {
    list: u32,
    places: [Option<(ReplicaId, Address)>; Roster::PLACES],
    changes: u64,
}

impl Roster {
    /// How many members it can hold.
    pub const PLACES: usize = MEMBERS_MAX;

    /// The member at a place.
    #[must_use]
    pub fn at(&self, place: usize) -> Option<&(ReplicaId, Address)> {
        self.places.get(place)?.as_ref()
    }

    /// The number of the newest list that any replica has shown.
    #[must_use]
    pub fn list(&self) -> u32 {
        self.list
    }

    /// As a replica would tell it.
    pub(crate) fn as_told(&self) -> MemberAddresses {
        MemberAddresses { list: self.list, members: self.places.iter().flatten().cloned().collect() }
    }

    /// A number that is raised whenever a place changes.
    pub(crate) fn changes(&self) -> u64 {
        self.changes
    }

    /// A replica knows the list with this number.
    pub(crate) fn handle_list(&mut self, number: u32) {
        self.list = self.list.max(number);
    }

    /// Takes in what a replica has told, unless its list is old. A port that it does not know stays what it was.
    pub(crate) fn handle_members(&mut self, told: MemberAddresses) {
        if told.list < self.list {
            return;
        }
        self.list = told.list;
        let before: [Option<(ReplicaId, Address)>; Roster::PLACES] = self.places.clone();
        for place in &mut self.places {
            place.take_if(|(id, _)| told.members.iter().all(|(member, _)| member != id));
        }
        for (id, address) in told.members.into_iter().filter(|(_, address)| address.port != 0) {
            let own =
                self.places.iter().position(|place| place.as_ref().is_some_and(|(known, _)| *known == id));
            if let Some(place) = own.or_else(|| self.places.iter().position(Option::is_none)) {
                self.places[place] = Some((id, address));
            }
        }
        self.changes += u64::from(self.places != before);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(list: u32, members: &[(u8, u16)]) -> MemberAddresses {
        let at = |(id, port): &(u8, u16)| (ReplicaId(*id), Address { host: "a".into(), port: *port });
        MemberAddresses { list, members: members.iter().map(at).collect() }
    }

    fn places(roster: &Roster) -> Vec<Option<(u8, u16)>> {
        (0..4).map(|place| roster.at(place).map(|(id, address)| (id.0, address.port))).collect()
    }

    #[test]
    fn a_member_keeps_its_place_and_its_last_known_port_and_an_old_list_changes_nothing() {
        let mut roster = Roster::default();
        roster.handle_members(told(1, &[(0, 10), (1, 11), (2, 12), (3, 0)]));
        assert_eq!(places(&roster), [Some((0, 10)), Some((1, 11)), Some((2, 12)), None]);
        roster.handle_members(told(3, &[(1, 0), (2, 22), (200, 13)]));
        let after = [Some((200, 13)), Some((1, 11)), Some((2, 22)), None];
        assert_eq!((places(&roster), roster.changes()), (after.to_vec(), 2));
        roster.handle_members(told(2, &[(0, 10)]));
        roster.handle_members(told(3, &[(1, 11), (2, 22), (200, 0)]));
        assert_eq!((places(&roster), roster.changes()), (after.to_vec(), 2));
    }
}
