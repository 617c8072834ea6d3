//! What an author publishes: WebAssembly, and the description of its types.

use assize_domain::{Domain, Entities, EntityId, StreamTime};
use assize_module::{Candidate, Runtime};
use assize_test_modules::Tally;
use assize_wire::EventKey;
use assize_wire::event::{Event, encode_event};
use serde_json::json;

use crate::{input, written};

/// The check rewrites the code and calls it. Those calls must end, and leave nothing behind (Z3, Z5).
pub(crate) fn module(_: u8, file: &[u8]) -> Option<()> {
    Candidate::of(file, Runtime::Interpreter).ok()?.check_invariants();
    Some(())
}

/// So many bytes, and a description. No guard stands between its domain and a caller's bytes.
pub(crate) fn description(length: u8, data: &[u8]) -> Option<()> {
    let (bytes, json) = data.split_at_checked(length.into())?;
    let domain = assize_module::described(json, 1).ok()?;
    assert!(
        assize_module::described(domain.description()?.as_bytes(), 1).is_ok(),
        "it cannot read what it serves"
    );
    read_as_event(&*domain, bytes);
    let notation = domain.notation()?;
    notation.schema()?.to_json(&*domain).as_object()?;
    if let Some((id, state)) = bytes.get(1..).and_then(<[u8]>::split_first_chunk) {
        let entity = EntityId(u128::from_le_bytes(*id));
        assert_eq!(notation.entity_from_text(&notation.entity_to_text(entity)), Ok(entity));
        notation.state_to_json(entity, state);
        notation.owner(entity, state);
    }
    Some(())
}

fn read_as_event(domain: &dyn Domain, payload: &[u8]) -> Option<()> {
    let event = written(|out| {
        encode_event(out, EventKey(0), StreamTime(0), domain.id(), 1, payload).expect("it is short")
    });
    domain.entities(&Event::parse(&event).ok()?.0, &mut Entities::new()).ok()?;
    domain.notation()?.event_to_json(1, payload).map(drop)
}

pub(crate) fn modules() -> Vec<Vec<u8>> {
    [Tally::times(1), Tally::times(2).indexed()].iter().map(|tally| input(0, &[&tally.file()])).collect()
}

pub(crate) fn descriptions() -> Vec<Vec<u8>> {
    let mut rich = Tally::times(1).indexed().description;
    rich["events"].as_array_mut().expect("a list").truncate(1);
    rich["kinds"][0]["id"] = json!({"key": {"tuple": [{"unsigned": 16}, {"label": 20}]}});
    rich["kinds"][0]["partitioned"] = true.into();
    rich["kinds"][0]["indexes"][0]["equal"] = json!([{"name": "shop", "of_key": true, "at": 0}]);
    rich["kinds"][0]["compact"] = true.into();
    rich["kinds"][0]["fields"] = json!([
        {"name": "total", "holds": {"signed": 128}},
        {"name": "mood", "holds": {"enum": [{"name": "calm", "holds": "unit"}, {"name": "fed", "holds": {"array": ["time", 2]}}]}},
        {"name": "lines", "holds": {"list": [{"tuple": [{"text": 9}, {"decimal": 2}, "uuid", "bool"]}, 3]}},
        {"name": "next", "holds": {"option": {"id": 1}}, "added": true},
    ]);
    let add = [&[0][..], &(1_u128 << 120 | 7).to_le_bytes(), &5_u64.to_le_bytes()].concat();
    [Tally::times(1).description, rich]
        .iter()
        .map(|json| input(add.len() as u8, &[&add, json.to_string().as_bytes()]))
        .collect()
}
