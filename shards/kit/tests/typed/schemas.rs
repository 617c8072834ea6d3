//! Each schema says what its notation reads and writes. Those of the bundled domains are written by hand.

use assize_domain::notation::Draw;
use assize_domain::notation::schema::fits;
use assize_domain::{Domain, DomainRegistry, StreamTime, Verdict};
use assize_inventory::FourthInventory;
use assize_kit::{Books, Dice, Draft, Status};
use assize_telemetry::{SecondTelemetry, ThirdTelemetry};
use serde_json::json;

use crate::{Bank, newest};

#[test]
fn schemas_fit_their_notations() {
    fits_its_schema(|| FourthInventory);
    fits_its_schema(|| SecondTelemetry);
    fits_its_schema(|| ThirdTelemetry);
    fits_its_schema(newest::<Bank>);
}

fn fits_its_schema<D: Domain>(make: impl Fn() -> D) {
    let (domain, mut domains) = (make(), DomainRegistry::new());
    domains.register(make()).unwrap();
    let (mut books, notation) = (Books::new(domains), domain.notation().unwrap());
    let (mut values, mut entities, schema) = (Dice::new(1), Dice::new(2), notation.schema().unwrap());
    let (json, mut unseen) = (schema.to_json(&domain), schema.events.clone());
    let known = notation.event_from_json(&json!({"?": {}})).unwrap_err().to_string();
    for name in known.split_once("expected one of ").unwrap().1.split(", ") {
        assert!(schema.events.iter().any(|(described, _)| *described == name), "the schema lacks {name}");
    }
    for now in (0..5000).map(|at| StreamTime(at * 10)) {
        let mut draw = Draw {
            below: &mut |bound| values.below(bound),
            entity: &mut || entities.below(now.0 / 1000 + 4),
            now,
        };
        let event = draw.event(&schema.events);
        let Ok(draft) = Draft::from_json(&domain, &event) else { continue };
        let (ending, bytes) = (books.submit(&draft, now), (draft.version, &draft.payload[..]));
        if ending.status == Status::Invalid {
            continue;
        }
        unseen.retain(|(name, _)| event.get(name).is_none());
        let shown = notation.event_to_json(bytes.0, bytes.1).unwrap();
        assert!(fits(&json["event"], &shown), "{shown}");
        let verdict = if ending.status == Status::Applied {
            Verdict::Applied
        } else {
            Verdict::Rejected(ending.reason)
        };
        for event in [Some(bytes), None] {
            let response = notation.response_to_json(verdict, event, &ending.response).unwrap();
            assert!(fits(&json["response"], &response), "{response}");
        }
        let reasons = json["reason"]["anyOf"].as_array().unwrap();
        assert!(ending.reason == 0 || reasons.iter().any(|reason| reason["const"] == ending.reason));
        for (entity, state) in ending.changes.iter().filter_map(|it| Some((it.entity, it.state.as_ref()?))) {
            let state = notation.state_to_json(entity, state).unwrap();
            assert!(fits(&json["states"][notation.kind_of(entity).unwrap()], &state), "{state}");
        }
    }
    assert!(unseen.is_empty(), "never accepted: {unseen:?}");
}
