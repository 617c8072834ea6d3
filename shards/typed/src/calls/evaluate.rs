//! How the steps of calls run, and what rules may do to a call (I1, I5, I6).

use alloc::vec::Vec;

use assize_domain::calls::PARKED;
use assize_domain::reach::{CHANGE_BYTES, Scope, View};
use assize_domain::{EntityId, Payload, StreamTime, Verdict};
use assize_wire::Hash;
use assize_wire::canary::{self, Canary};

use super::progress::{Phase, Record};
use super::step::{CallEvent, Step, call_kind};
use super::stored::{Shapes, StoredCall, write_progress};
use crate::described::record::id_bytes;
use crate::described::stored_state::add_mark;
use crate::domain::Rules;
use crate::entity::{Kind, MISFIT, split_state};
use crate::envelope::{TIMER, Wrapped, inspect, own_event};
use crate::reason::OwnReason;
use crate::{List, Time, Typed, Uuid};

/// The calls of one version.
pub(crate) struct CallsOf<'a, L>(pub(crate) &'a Typed<L>);

impl<L: Rules> CallsOf<'_, L> {
    /// When a call should go out, or have its hook run.
    pub(crate) fn due_of_call(&self, entity: EntityId, state: &[u8]) -> Option<StreamTime> {
        let kind = call_kind(&self.0.called, entity)?;
        let record =
            StoredCall::of(kind, entity, &self.0.stored(kind, entity, state).current().ok()?)?.record?;
        Some(if record.phase == Phase::Parked { PARKED } else { StreamTime(record.due.0) })
    }

    /// The event that runs its hook. Until it is answered, only the start of a step, which the leader completes.
    pub(crate) fn event_of_call(&self, entity: EntityId, state: &[u8]) -> Option<Payload> {
        let kind = call_kind(&self.0.called, entity)?;
        let state = self.0.stored(kind, entity, state).current().ok()?;
        let call = StoredCall::of(kind, entity, &state)?;
        if call.record?.phase != Phase::Answered {
            return Some(own_event(assize_domain::calls::CALL_TAG, entity));
        }
        let mut payload = own_event(TIMER, entity);
        payload.bytes.extend(finish(&call).payload(entity, &[]).bytes);
        Some(payload)
    }

    /// What a step may do. None for any other event.
    pub(crate) fn scope_of_step(&self, bytes: &[u8]) -> Option<Scope> {
        let event = CallEvent::parse(&self.0.called, bytes)?;
        Some(match event.step {
            Step::Finish { .. } => self.scope_of_hook(event.kind),
            _ => Scope {
                changed_bytes: CHANGE_BYTES + event.kind.state_bytes(self.0.version),
                ..Scope::default()
            },
        })
    }

    /// A hook may change the call and all that `keep` names, like an event with those ids.
    pub(crate) fn scope_of_hook(&self, kind: &Kind) -> Scope {
        let reaches = kind.stored().call.is_some_and(|call| call.reaches);
        let keep = Shapes::of(kind).expect("it was checked").keep;
        let mut follows = reaches;
        let mut state_bytes = kind.state_bytes(self.0.version);
        keep.each_kind(self.0.version, &mut |named| {
            for kept in self.0.kinds_in_use.iter().filter(|kept| kept.number == named.number) {
                follows |= kept.all_indexes().any(|index| index.since <= self.0.version);
                state_bytes = state_bytes.max(kept.state_bytes(self.0.version));
            }
        });
        let named = (1 + keep.extent().ids) * (CHANGE_BYTES + state_bytes);
        let changed_bytes = (named + if reaches { REACH_BYTES } else { 0 }).min(60 << 10);
        Scope { follows, changed_bytes, ..Scope::default() }
    }

    /// Evaluates a step, or one of the author's events in a version that has calls.
    #[inline(never)]
    pub(crate) fn run_with_calls(&self, payload: &[u8], now: Time, view: View<'_>) -> Verdict {
        let Wrapped::Event(timer, bytes) = Wrapped::of(payload) else {
            unreachable!("a read runs elsewhere")
        };
        if let Some(event) = CallEvent::parse(&self.0.called, bytes) {
            return self.advance(&event, now, view).unwrap_or(Verdict::Rejected(OwnReason::NotDue.number()));
        }
        match L::run_reaching(self.0, timer, bytes, now, view) {
            Verdict::Applied => self.settle_calls(payload, now, view),
            rejected => rejected,
        }
    }

    /// None if the step does not fit the call, or that is gone.
    fn advance(&self, event: &CallEvent<'_>, now: Time, view: View<'_>) -> Option<Verdict> {
        let CallEvent { kind, entity, step, answer } = *event;
        let state = self.current(entity, &view.get(entity)?);
        let call = StoredCall::of(kind, entity, &state).expect(MISFIT);
        let before = call.record?;
        if let Step::Finish { .. } = step {
            let is_due = before.phase == Phase::Answered && step == finish(&call);
            return is_due.then(|| self.run_hook(event, &state, before.key, now, view));
        }
        let record = before.after(step, now)?;
        let is_answered = record.phase == Phase::Answered;
        if is_answered && !has_hook(kind) {
            view.remove(entity);
            return Some(Verdict::Applied);
        }
        set_progress(
            view,
            kind,
            entity,
            &state[..call.progress_at],
            &record,
            if is_answered { answer } else { &[] },
        );
        if matches!(step, Step::Attempt { .. }) {
            let state = view.get(entity).map(|state| state.to_vec());
            inspect(entity, state.as_deref(), |piece| view.respond(|out| out.extend_from_slice(piece)));
        }
        Some(Verdict::Applied)
    }

    /// A state in the layout in force, without its mark.
    fn current(&self, entity: EntityId, state: &[u8]) -> Vec<u8> {
        let Some(kind) = self.0.kinds.iter().find(|kind| kind.has(entity)) else { return state.to_vec() };
        self.0.stored(kind, entity, state).current_or_fault().into_owned()
    }

    /// The call goes first, so the hook may create the next one under the same id.
    fn run_hook(&self, event: &CallEvent<'_>, state: &[u8], key: Uuid, now: Time, view: View<'_>) -> Verdict {
        let CallEvent { kind, entity, .. } = *event;
        if !canary::armed(Canary::HookRunsAgain) {
            view.remove(entity);
        }
        if !has_hook(kind) {
            return Verdict::Applied;
        }
        let (_, fields) = split_state(entity, state).expect(MISFIT);
        let call = [&id_bytes(kind, entity, state)[..], fields].concat();
        match L::run_answer(self.0, kind, &call, now, view) {
            Verdict::Applied => self.open_calls(&key.0.to_le_bytes(), Some(entity), now, view),
            rejected => rejected,
        }
    }

    /// Runs after the author's rules for an event or for its note, if their changes are to stay.
    #[inline(never)]
    pub(crate) fn settle_calls(&self, payload: &[u8], now: Time, view: View<'_>) -> Verdict {
        // A restored cluster gives a timer's event another key, and finds the same state.
        let timed = match Wrapped::of(payload) {
            Wrapped::Event(Some(timer), _) => {
                view.before(timer).map(|state| [payload, &self.current(timer, &state)].concat())
            }
            _ => None,
        };
        self.open_calls(timed.as_deref().unwrap_or(&view.origin().0.to_le_bytes()), None, now, view)
    }

    /// Gives each call that the rules have written its key. It rejects the event if they touched a sent one.
    fn open_calls(&self, origin: &[u8], finished: Option<EntityId>, now: Time, view: View<'_>) -> Verdict {
        for entity in view.changed(|entity| call_kind(&self.0.called, entity).is_some()) {
            let kind = call_kind(&self.0.called, entity).expect("it was found so");
            let before = view.before(entity).filter(|_| finished != Some(entity));
            let before = before.map(|state| self.current(entity, &state));
            let after = view.get(entity).map(|state| self.current(entity, &state));
            if before == after {
                continue;
            }
            let record = |state: &[u8]| StoredCall::of(kind, entity, state).expect(MISFIT).record;
            if before.and_then(|state| record(&state)).is_some_and(|record| record.is_sent()) {
                view.respond(Vec::clear);
                return Verdict::Rejected(OwnReason::CallSent.number());
            }
            let Some(state) = after else { continue };
            let call = StoredCall::of(kind, entity, &state).expect(MISFIT);
            let head = [&self.0.signature.id.to_le_bytes()[..], &entity.0.to_le_bytes(), &Hash::of(origin).0];
            let hash = Hash::of(&[&head.concat()[..], call.body].concat());
            let key = Uuid(u128::from_le_bytes(hash.0.as_chunks().0[0]));
            set_progress(view, kind, entity, &state[..call.progress_at], &Record::new(key, now), &[]);
        }
        Verdict::Applied
    }
}

/// `front` is all of the call's state that stands before its progress.
fn set_progress(view: View<'_>, kind: &Kind, entity: EntityId, front: &[u8], record: &Record, answer: &[u8]) {
    let mut state = front.to_vec();
    write_progress(record, answer, &mut state);
    add_mark(kind, entity, &mut state);
    view.set(entity, 0, |out| out.extend_from_slice(&state));
}

fn has_hook(kind: &Kind) -> bool {
    kind.stored().call.is_some_and(|call| call.answers)
}

fn finish(call: &StoredCall<'_>) -> Step {
    let mut kept = List::new();
    for id in call.kept_ids() {
        assert!(kept.push::<()>(id.0).is_ok(), "`keep` was checked for its number of ids");
    }
    Step::Finish { kept }
}

/// What a hook that reaches may change beside that, as much as `#[reach]` gives an event.
const REACH_BYTES: usize = 8 << 10;
