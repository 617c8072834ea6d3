//! The serial model of a transfer that reaches. It keeps the index as a set of bits. Only the bytes of the pages come
//! from the tree itself, in a run that misses nothing.

use assize_domain::reach::{Call, Draft, Loaded, Source};
use assize_domain::{EntityId, Event, Homes, RESPONSE_BYTES_MAX, StreamTime};
use assize_wire::EngineVersion;
use assize_wire::outcome::Status;

use crate::bank::{INSUFFICIENT, NEXT_VERSION, Op};
use crate::model::{Changes, Model};
use crate::reaching_bank::{ReachingBank, entries, heir, is_page, number_of, state_of};

impl Model {
    pub(crate) fn reaches(&self) -> bool {
        self.agreed.reaches && self.logic == NEXT_VERSION
    }

    /// What the note of an event changes that has ended so. The accounts are those from before its transaction.
    pub(crate) fn note(&self, op: &Op, status: Status, reason: u16) -> Changes {
        let mut changes = Changes::new();
        if let (Op::Transfer { from, .. }, Status::Rejected, INSUFFICIENT, true) =
            (op, status, reason, self.reaches())
        {
            self.tip(self.balances.get(from).copied().unwrap_or(0), &mut changes);
        }
        changes
    }

    /// Adds the tip that this balance leads to.
    fn tip(&self, balance: u64, changes: &mut Changes) {
        let place =
            |changes: &Changes, account: u128| changes.iter().position(|(changed, _)| *changed == account);
        let get = |account: u128| {
            place(changes, account).map_or(self.balances.get(&account).copied(), |at| changes[at].1)
        };
        let tip = get(heir(balance)).filter(|has| *has > 0 && heir(*has) != heir(balance));
        let tip = tip.and_then(|has| Some([(heir(balance), has - 1), (heir(has), get(heir(has))? + 1)]));
        for (account, balance) in tip.into_iter().flatten() {
            match place(changes, account) {
                Some(at) => changes[at].1 = Some(balance),
                None => changes.push((account, Some(balance))),
            }
        }
    }

    /// Adds to what an event has come to, before that is stored.
    pub(crate) fn follow(&mut self, op: &Op, changes: &mut Changes, response: &mut Vec<u8>) {
        let (Op::Transfer { from, amount, .. }, Some(&(_, Some(left))), true) =
            (op, changes.first(), self.reaches())
        else {
            return;
        };
        self.tip(left, changes);
        let [added, taken] = entries(*amount, left);
        self.amounts = (self.amounts | 1 << added) & !(1 << taken);
        response.extend((added + 1..64).find(|higher| self.amounts >> higher & 1 == 1));

        let (bytes, mut draft) = (crate::frames::event(0, 0, op), Draft::default());
        let (reach, event, named) =
            (&ReachingBank { has_timers: false }, Event::parse(&bytes).unwrap().0, &[EntityId(*from)]);
        let call = Call {
            reach,
            homes: Homes::NONE,
            event,
            key: event.key(),
            named,
            now: StreamTime(0),
            caller: Default::default(),
            engine: EngineVersion(self.engine),
            source: self,
            response_bytes_max: RESPONSE_BYTES_MAX,
        };
        draft.run(&call, |body| {
            body();
            true
        });
        let pages = draft.result().1.filter(|change| is_page(change.entity.0));
        changes.extend(
            pages.map(|page| (page.entity.0, page.state.map(|state| number_of(page.entity.0, state)))),
        );
    }
}

impl Source for Model {
    fn load(&self, EntityId(entity): EntityId, out: &mut Vec<u8>) -> Option<Loaded> {
        let is_present: bool =
            self.balances.get(&entity).map(|number| out.extend(state_of(entity, *number))).is_some();
        Some(Loaded { is_present, has_room: true, token: 0 })
    }
}
