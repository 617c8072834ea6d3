//! Keys, UUIDs, decimals, arrays, tuples and large values.

use assize_kit::{Kit, Sandbox};
use assize_typed::*;
use serde_json::json;

use crate::{LONG, newest, submit};
use assize_domain::{Domain, Notation};

#[derive(Entity)]
#[entity(kind = 1, id = (tenant: Text<8>, number: Uuid), partition = tenant, large)]
struct Letter {
    body: Text<3000>,
    price: Decimal<2>,
    sent: Time,
    stamps: [(u8, bool); 2],
    reply_to: Option<Id<Letter>>,
}

#[derive(Data)]
enum Mail {
    Send { id: Id<Letter>, letter: Letter },
}

#[derive(Reason)]
enum Refusal {
    Free,
}

impl Logic for Mail {
    const NAME: &str = "mail";
    type Response = Letter;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Letter, Refusal> {
        let Mail::Send { id, letter } = self;
        require(letter.price != Decimal::ZERO, Refusal::Free)?;
        tx.create(id, letter)
    }
}

#[test]
fn a10_a_key_has_one_spelling_and_shows_in_other_states() {
    let (id, mut mail) = (format!("a%3Ab:{LONG}"), Sandbox::<Mail>::new());
    let mut letter = json!({"body": "ü".repeat(1500), "price": "-0.5", "sent": "2027-01-15T09:00:00+01:00",
        "stamps": [[1, true], [2, false]], "reply_to": id});
    let sent = submit(&mut mail, json!({"send": {"id": id, "letter": letter}}));
    (letter["price"], letter["sent"]) = ("-0.50".into(), "2027-01-15T08:00:00.000000000Z".into());
    assert_eq!(sent.as_ref(), Ok(&letter));
    for same in [LONG.to_uppercase(), LONG.replace('-', "")] {
        assert_eq!(
            submit(&mut mail, json!({"send": {"id": ["a:b", same], "letter": letter}})),
            Err("exists")
        );
    }
    assert_eq!(mail.get(&format!("letter:{id}"))["id"], id);
    assert_eq!(Id::<Letter>::parse(&id).unwrap().key(), (Text::truncated("a:b"), Uuid::parse(LONG).unwrap()));
    for (member, wrong) in
        [("price", "0.001"), ("sent", "2027-01-15T09:00:00"), ("reply_to", LONG), ("stamps", "")]
    {
        let mut event = json!({"send": {"id": id, "letter": letter}});
        event["send"]["letter"][member] = wrong.into();
        assert!(newest::<Mail>().event_from_json(&event).unwrap_err().to_string().contains(member));
    }
}

#[test]
fn a8_large_states_widen_no_record_and_survive_checkpoints() {
    assert_eq!(newest::<Mail>().state_bytes_max(), 0);
    crate::reach::agree::<Mail>(Kit::new(crate::reach::domains::<Mail>));
}

#[test]
fn decimals_are_exact_and_round_half_away_from_zero() {
    for text in ["0.00", "-0.01", "92233720368547758.07", "-92233720368547758.08"] {
        assert_eq!(Decimal::<2>::parse(text).unwrap().to_string(), text);
    }
    for text in ["", "-", ".5", "1e3", "1.005", "--1", "1.-5", "92233720368547758.08"] {
        assert_eq!(Decimal::<2>::parse(text), None, "{text}");
    }
    assert_eq!([15, -15, 14].map(|units| Decimal::<2>(units).times(Decimal::<1>(1)).0), [2, -2, 1]);
    assert_eq!(Text::<3>::truncated(format_args!("{}x", "üü".repeat(2))), "ü");
}
