//! Every type of field: its bytes, its JSON, and that it has no second encoding.

use assize_domain::notation::schema::fits;
use assize_domain::{Domain, Notation, Payload};
use assize_kit::{Sandbox, Status, check_lock};
use assize_typed::*;
use serde_json::{Value, json};

use crate::{newest, payload, submit};

#[derive(Entity)]
#[entity(kind = 3, id = u64)]
struct Node {
    #[owner]
    parent: Option<Id<Node>>,
    marks: List<u8, 3>,
}

#[derive(Entity)]
#[entity(kind = 4, id = Text<4>)]
struct Flag {}

#[derive(Data)]
struct Cents(i16);

#[derive(Data)]
enum Paint {
    Clear,
    Named(Text<3>),
    Mixed { r#type: u8 },
}

#[derive(Data)]
struct All {
    flag: bool,
    price: Cents,
    wide: u128,
    at: Time,
    paints: List<Paint, 3>,
    maybe: Option<u8>,
}

#[derive(Data)]
#[allow(clippy::large_enum_variant, reason = "a domain has no `Box`")]
enum Tree {
    Echo { node: Id<Node>, all: All },
    Plant { node: Id<Node>, parent: Option<Id<Node>> },
    Mark { nodes: List<Id<Node>, 5>, mark: u8 },
    Raise(Id<Flag>),
}

#[derive(Reason)]
enum Never {}

impl Logic for Tree {
    const NAME: &str = "tree";
    type Response = Option<All>;
    type Reason = Never;

    fn apply(self, tx: &mut Tx) -> Result<Option<All>, Never> {
        match self {
            Tree::Echo { all, .. } => return Ok(Some(all)),
            Tree::Plant { node, parent } => _ = tx.create(node, Node { parent, marks: List::new() })?,
            Tree::Mark { nodes, mark } => {
                for node in nodes {
                    tx.try_update(node, |node| node.marks.push(mark))?;
                }
            }
            Tree::Raise(flag) => _ = tx.create(flag, Flag {})?,
        }
        Ok(None)
    }
}

fn all() -> Value {
    json!({
        "flag": true, "price": -2, "wide": u128::MAX.to_string(), "at": "1970-01-01T00:00:00.000000258Z",
        "paints": ["clear", {"named": "ä"}, {"mixed": {"type": 9}}], "maybe": null,
    })
}

/// Logs hold these bytes and this number.
#[test]
fn the_bytes_are_pinned() {
    let id = [&[7][..], &[0; 14], &[3]].concat();
    let fields =
        [&[1, 0xfe, 0xff][..], &[0xff; 16], &[2, 1, 0, 0, 0, 0, 0, 0], &[3, 0, 1, 2, 0xc3, 0xa4, 2, 9], &[0]]
            .concat();
    let echo = json!({"echo": {"node": 7, "all": all()}});
    assert_eq!(
        payload::<Tree>(echo.clone()),
        Payload { version: 1, bytes: [&[0][..], &id, &fields].concat() }
    );
    assert_eq!(submit(&mut Sandbox::<Tree>::new(), echo), Ok(all()));
    assert_eq!((newest::<Tree>().id().0, newest::<Tree>().state_bytes_max()), (11_989, 21));
}

/// The rules read with derived code, and JSON by the shape. Both must take the same bytes, and write them back.
#[test]
fn each_value_has_one_encoding() {
    let (notation, mut sandbox) = (newest::<Tree>(), Sandbox::<Tree>::new());
    let whole = payload::<Tree>(json!({"echo": {"node": 7, "all": all()}})).bytes;
    let cut = (0..whole.len()).map(|length| whole[..length].to_vec());
    let changed = (1..whole.len()).flat_map(|at| (0..=u8::MAX).map(move |byte| (at, byte)));
    let changed = changed.map(|(at, byte)| [&whole[..at], &[byte], &whole[at + 1..]].concat());
    let (mut valid, mut invalid) = (0, 0);
    for bytes in cut.chain(changed).chain([[&whole[..], &[0]].concat()]) {
        let event = Payload { version: 1, bytes };
        let (ending, json) = (sandbox.submit_bytes(&event), notation.event_to_json(1, &event.bytes));
        assert_eq!(
            ending.status,
            if json.is_some() { Status::Applied } else { Status::Invalid },
            "{event:?}"
        );
        let Some(json) = json else {
            invalid += 1;
            continue;
        };
        assert_eq!(notation.event_from_json(&json).as_ref(), Ok(&event), "{json}");
        assert_eq!(ending.response[2..], event.bytes[17..]);
        valid += 1;
    }
    assert!(valid > 1000 && invalid > 1000, "{valid} and {invalid}");
}

#[test]
fn wrong_json_is_told_where_and_why() {
    for (member, value, words) in [
        ("flag", json!(1), "echo.all.flag: must be true or false"),
        ("price", json!(1.5), "echo.all.price: 1.5 is not a whole number from -32768 to 32767"),
        ("at", json!("today"), "echo.all.at: must be a time in UTC"),
        ("paints", json!(["clear", "red"]), "echo.all.paints[1]: expected one of clear, named, mixed"),
        ("paints", json!([{"named": "ääa"}]), "echo.all.paints[0].named: expected at most 3 bytes"),
        (
            "paints",
            json!(["clear", "clear", "clear", "clear"]),
            "echo.all.paints: must be a list of at most 3",
        ),
        (
            "mabye",
            json!(1),
            "echo.all: the member 'mabye' is not known here; expected flag, price, wide, at, paints, maybe",
        ),
    ] {
        let mut event = json!({"echo": {"node": 7, "all": all()}});
        event["echo"]["all"][member] = value;
        let error = newest::<Tree>().event_from_json(&event).unwrap_err().to_string();
        assert!(error.starts_with(words), "{error}");
    }
}

#[test]
fn states_have_lists_owners_and_perhaps_no_fields() {
    let (notation, mut tree) = (newest::<Tree>(), Sandbox::<Tree>::new());
    submit(&mut tree, json!({"plant": {"node": "1"}})).unwrap();
    let child =
        tree.submit_bytes(&payload::<Tree>(json!({"plant": {"node": 2, "parent": 1}}))).changes.remove(0);
    assert_eq!(notation.owner(child.entity, &child.state.unwrap()), Some(Id::<Node>::new(1).entity()));
    submit(&mut tree, json!({"mark": {"nodes": [2, 1, 2], "mark": 5}})).unwrap();
    assert_eq!(submit(&mut tree, json!({"mark": {"nodes": [2, 2], "mark": 6}})), Err("list_full"));
    let state = json!({"id": 2, "parent": 1, "marks": [5, 5]});
    assert!(fits(&notation.schema().unwrap().states[0].1, &state));
    assert_eq!(submit(&mut tree, json!({"inspect": {"entity": "node:2"}})), Ok(json!({"state": state})));
    submit(&mut tree, json!({"raise": "up"})).unwrap();
    assert_eq!(tree.get("flag:up"), json!({"id": "up"}));
    assert!(notation.timers().is_none());
    let folder = tempfile::tempdir().unwrap();
    check_lock::<Tree>(&folder.path().join("tree.lock"), None).unwrap();
}

#[test]
fn a_list_keeps_its_order() {
    let mut list = List::<u8, 5>::new();
    (1..=5).for_each(|number| list.push::<Never>(number).unwrap());
    assert_eq!((list.remove(1), list.remove(4)), (Some(2), None));
    list.retain(|number| *number != 3);
    list.push::<Never>(6).unwrap();
    assert_eq!((list.len(), list.into_iter().collect::<Vec<_>>()), (4, vec![1, 4, 5, 6]));
}
