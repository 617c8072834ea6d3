//! What a transfer costs in the typed bank, and in the same bank written by hand. `bench/run typed` counts it.
//!
//! Usage: `transfers typed|by-hand ID_BYTES TIMES`

#[path = "../../kit/tests/typed/bank.rs"]
mod bank;

use std::hint::black_box;

use assize_domain::{
    Cell, Domain, DomainId, Entities, EntityId, Event, InvalidEvent, Notation, Response, States, StreamTime,
    Verdict,
};
use assize_typed::Typed;
use assize_wire::EventKey;
use assize_wire::event::encode_event;
use serde_json::json;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [which, id_bytes, times] = &arguments[..] else {
        panic!("usage: transfers typed|by-hand ID_BYTES TIMES")
    };
    let [id_bytes, times]: [usize; 2] = [id_bytes, times].map(|number| number.parse().expect("a number"));
    let typed: Typed<bank::Bank> = Typed::of_version(1).expect("the bank");
    let [from, to]: [String; 2] = ["a", "b"].map(|letter| letter.repeat(id_bytes));
    let transfer = json!({"transfer": {"from": from, "to": to, "amount": 1}});
    let (payload, mut bytes) = (typed.event_from_json(&transfer).expect("an event"), Vec::new());
    encode_event(&mut bytes, EventKey(1), StreamTime(1), typed.id(), payload.version, &payload.bytes)
        .expect("it fits");
    let state = |id: &str, balance: usize| -> Vec<u8> {
        let head: &[u8] = if id.len() > 15 { &[&[id.len() as u8], id.as_bytes()].concat() } else { &[] };
        [head, &(balance as u64).to_le_bytes()].concat()
    };
    let mut cells: [Cell; 2] = [Cell::absent(), Cell::absent()];
    cells[0].load(Some(&state(&from, times)));
    cells[1].load(Some(&state(&to, 0)));
    let domain: &dyn Domain = if which == "typed" { &typed } else { &ByHand };
    metered(black_box(domain), &Event::parse(&bytes).expect("it was encoded here").0, &mut cells, times);
    assert_eq!([cells[0].get(), cells[1].get()], [Some(&state(&from, 0)[..]), Some(&state(&to, times)[..])]);
}

/// The calls that a replica makes for an event: its entities at admission and again at evaluation.
#[inline(never)]
fn metered(domain: &dyn Domain, event: &Event<'_>, cells: &mut [Cell; 2], times: usize) {
    let (mut entities, mut response) = (Entities::new(), Response::new());
    for _ in 0..times {
        for _ in 0..2 {
            entities.clear();
            assert!(domain.entities(event, &mut entities).is_ok());
        }
        response.clear();
        assert!(
            domain.evaluate(event, StreamTime(0), &mut States::new(cells), &mut response) == Verdict::Applied
        );
    }
}

/// Only transfers, and only with short ids, in the same bytes.
struct ByHand;

impl Domain for ByHand {
    fn id(&self) -> DomainId {
        DomainId(16)
    }

    fn name(&self) -> &'static str {
        "by-hand"
    }

    fn version(&self) -> u16 {
        1
    }

    fn state_bytes_max(&self) -> usize {
        size_of::<u64>()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        let (from, to, _) = parse(event.payload()).ok_or(InvalidEvent { reason: 256 })?;
        entities.push(from);
        if to != from {
            entities.push(to);
        }
        Ok(())
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        _: StreamTime,
        states: &mut States<'_>,
        response: &mut Response,
    ) -> Verdict {
        let (from, to, amount) = parse(event.payload()).expect("its entities were read from these bytes");
        let balance =
            |at: usize| states.get(at).map(|state| u64::from_le_bytes(state.try_into().expect("a balance")));
        let (Some(mut left), Some(right)) = (balance(0), balance(usize::from(to != from))) else {
            return Verdict::Rejected(2);
        };
        if left < amount {
            return Verdict::Rejected(1);
        }
        if to != from {
            let Some(right) = right.checked_add(amount) else { return Verdict::Rejected(3) };
            left -= amount;
            states.set(0, &left.to_le_bytes());
            states.set(1, &right.to_le_bytes());
        }
        response.extend_from_slice(&left.to_le_bytes());
        Verdict::Applied
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        ["insufficient funds", "no such account", "overflow"]
            .get(usize::from(reason).checked_sub(1)?)
            .copied()
    }
}

#[inline]
fn parse(payload: &[u8]) -> Option<(EntityId, EntityId, u64)> {
    let [2, rest @ ..] = payload else { return None };
    let ([from, to], amount) = rest.as_chunks::<16>() else { return None };
    let id = |bytes: &[u8; 16]| (bytes[15] == 1).then(|| EntityId(u128::from_le_bytes(*bytes)));
    Some((id(from)?, id(to)?, u64::from_le_bytes(amount.try_into().ok()?)))
}
