//! `assizectl members match`: the one change after which the members are those of a list.

use assize_api::{Member, Members, Role, Wish};
use assize_setup::config::Peer;
use assize_wire::manifest::ChosenList;

use super::Change;
use crate::exit::Ended;

/// None if they are those already. Learners that the list does not name stay.
pub(super) fn change(now: &Members, wanted: &[Peer]) -> Result<Option<Change>, Ended> {
    let mut wanted: Vec<(u8, String)> = (0..u8::MAX)
        .zip(wanted)
        .map(|(place, peer)| (peer.id.unwrap_or(place), peer.address.to_string()))
        .collect();
    wanted.sort_unstable();
    let voting = now.members.iter().filter(|member| member.role == Role::Voter || member.wish != Wish::Learn);
    let going = voting.filter(|member| wanted.iter().all(|(id, _)| *id != member.id));
    // One that is being replaced goes when its successor has caught up.
    let is_replacing: bool =
        now.members.iter().any(|member| member.role != Role::Voter && member.wish == Wish::Vote);
    let going: Vec<u8> =
        going.filter(|member| member.wish != Wish::Go || !is_replacing).map(|member| member.id).collect();
    let mut leaving: Option<&Member> = None;
    for (id, address) in &wanted {
        let Some(member) = now.members.iter().find(|member| member.id == *id) else { continue };
        if !member.address.eq_ignore_ascii_case(address) {
            return Err(Ended::No(format!(
                "member {id} is at {}, and not at {address}. Correct the list, or run `assizectl members move {id} {address}`",
                member.address
            )));
        }
        leaving = leaving.or(Some(member).filter(|member| member.wish == Wish::Go));
    }
    wanted.retain(|(id, _)| now.members.iter().all(|member| member.id != *id));
    let next_id: u8 = now
        .manifest
        .as_deref()
        .and_then(ChosenList::from_hex)
        .map_or(now.members.len() as u8, |list| list.next_id);
    if let Some((due, (id, address))) = (next_id..u8::MAX).zip(&wanted).find(|(due, (id, _))| id != due) {
        return Err(Ended::No(format!(
            "{address} would get the id {due} and not {id}, because no id is given out twice"
        )));
    }
    let addresses: Vec<String> = wanted.into_iter().map(|(_, address)| address).collect();
    match (&going[..], &addresses[..]) {
        ([], []) => leaving.map_or(Ok(None), |Member { id, address, .. }| {
            Err(Ended::No(format!(
                "member {id} is being removed. `assizectl members add {address}` takes that back"
            )))
        }),
        ([], _) => Ok(Some(Change::Add { addresses, learner: false })),
        (_, []) => Ok(Some(Change::Remove { members: going })),
        (&[member], [address]) => Ok(Some(Change::Replace { member, address: address.clone() })),
        _ => Err(Ended::No(
            "one step can add members, remove members, or replace one member: take several steps".to_owned(),
        )),
    }
}
