//! Drawn code and spoiled files. `ASSIZE_MODULE_SEEDS=1000` makes a long run of each.

use assize_domain::{Domain, EntityId};
use assize_kit::{Dice, Status};
use assize_module::{Candidate, Runtime};
use assize_test_modules::Tally;
use serde_json::{Value, json};

use crate::Event::{Add, Count, Custom, Hoard};
use crate::{run, run_under, with_custom};

fn seeds() -> impl Iterator<Item = Dice> {
    (0..std::env::var("ASSIZE_MODULE_SEEDS").map_or(8, |count| count.parse().unwrap())).map(Dice::new)
}

/// Stores through locals that change in branches, in loops and between the operands of a store.
fn statements(dice: &mut Dice, depth: u32) -> String {
    let statement = |_| {
        let local = *dice.one_of(&["$a", "$b"]);
        let moved = format!(
            "(i32.rem_u (i32.add (local.get {local}) (i32.const {})) (i32.const 64000))",
            dice.below(9000)
        );
        let address = dice
            .one_of(&[format!("(local.get {local})"), format!("(local.get {local})"), moved.clone()])
            .clone();
        let offset = *dice.one_of(&[0, 0, 8, 255, 256, 700]);
        // It takes one bit of the amount, so every loop ends.
        let coin = "(i32.and (i32.wrap_i64 (local.tee $amount (i64.shr_u (local.get $amount) (i64.const 1)))) (i32.const 1))";
        let choice = dice.below(if depth == 0 { 7 } else { 11 });
        let mut inner = || statements(dice, depth - 1);
        match choice {
            0 | 1 => format!("(i64.store offset={offset} {address} (i64.const -1))"),
            2 => format!("(i32.store16 offset={offset} {address} (local.tee {local} {moved}))"),
            3 => format!("(f32.store offset={offset} (local.tee {local} {moved}) (f32.const 1.1))"),
            4 => format!("(local.set {local} {moved})"),
            5 => format!("(memory.fill {address} (i32.const 7) (i32.const {offset}))"),
            6 => format!("(memory.copy {address} (i32.const 16384) (i32.rem_u {moved} (i32.const 2000)))"),
            7 => format!("(if {coin} (then {}))", inner()),
            8 => format!("(if {coin} (then {}) (else {}))", inner(), inner()),
            9 => format!("(block {} (br_if 0 {coin}) {})", inner(), inner()),
            _ => format!("(loop {} (br_if 0 {coin}))", inner()),
        }
    };
    (0..3).map(statement).collect()
}

#[test]
fn z3_drawn_code_leaves_nothing_behind_and_costs_the_same_in_both_runtimes() {
    for mut dice in seeds() {
        let code: String = (0..5).map(|_| statements(&mut dice, 2)).collect();
        let tally =
            with_custom(&format!("(local.set $b (i32.const 30000)) {code} (i64.load (local.get $a))"));
        let events: Vec<_> = (0..60).map(|_| (Custom, dice.below(1 << 60))).collect();
        assert!(run(&tally, &events).iter().any(|ran| ran.status == Status::Applied));
    }
}

#[test]
fn z5_a_spoiled_file_is_refused_or_runs_within_its_limits() {
    let tally = Tally::times(1).indexed();
    let whole = tally.file();
    let code_bytes = whole.windows(2).position(|bytes| bytes == b"{\"").unwrap() as u64;
    let mut taken = 0;
    for mut dice in seeds() {
        for _ in 0..40 {
            let mut file = whole.clone();
            file[dice.below(code_bytes) as usize] ^= 1 << dice.below(8);
            if let Ok(candidate) = Candidate::of(&file, Runtime::Interpreter) {
                taken += 1;
                run_under(
                    &candidate,
                    Runtime::Interpreter,
                    &[(Add, 1), (Add, 2), (Count, 0), (Hoard, 0)][..3 + taken % 8 / 7],
                );
            }
        }
    }
    assert!(taken > 0);
}

fn any_type(dice: &mut Dice, depth: u32) -> Value {
    let size = *dice.one_of(&[0, 1, 3, 16, 20, 300]);
    let choice = dice.below(if depth == 0 { 6 } else { 11 });
    let mut inner = || any_type(dice, depth - 1);
    match choice {
        0 => json!(dice.one_of(&["unit", "bool", "time", "uuid"])),
        1 | 2 => json!({*dice.one_of(&["unsigned", "signed"]): 8 << dice.below(5)}),
        3 | 4 => json!({*dice.one_of(&["text", "label", "decimal"]): size}),
        5 => json!({"id": 1}),
        6 => json!({"option": inner()}),
        7 => json!({(if size % 2 == 0 { "list" } else { "array" }): [inner(), size]}),
        8 => json!({"tuple": [inner(), inner()]}),
        9 => json!({"enum": [{"name": "one", "holds": "unit"}, {"name": "two", "holds": inner()}]}),
        _ => json!({"struct": [{"name": "one", "holds": inner(), "added": size == 1}]}),
    }
}

/// No guard surrounds these calls in a replica.
fn use_as_http_does(domain: &dyn Domain, dice: &mut Dice) {
    let notation = domain.notation().unwrap();
    assert!(notation.schema().unwrap().to_json(domain).is_object());
    for _ in 0..30 {
        let mut bytes =
            |count: u64| (0..count).map(|_| *dice.one_of(&[0, 0, 0, 1, 1, 2, 65, 255])).collect::<Vec<u8>>();
        let id = u128::from_le_bytes(bytes(16).try_into().unwrap()) >> 8;
        let bytes = &bytes(60)[..dice.below(60) as usize];
        let entity = EntityId(id | dice.one_of(&[1, 129]) << 120);
        assert_eq!(notation.entity_from_text(&notation.entity_to_text(entity)), Ok(entity));
        let _ = notation.entity_from_text(dice.one_of::<&str>(&[
            "counter:",
            "counter:1",
            "counter:1:1",
            "counter:a:b",
        ]));
        notation.state_to_json(entity, bytes);
        notation.owner(entity, bytes);
        notation.event_to_json(1, bytes);
    }
}

#[test]
fn z5_a_drawn_description_is_refused_or_safe_to_use() {
    let mut taken = 0;
    for mut dice in seeds() {
        for _ in 0..150 {
            let mut description = Tally::times(1).description;
            let ids =
                [json!("number"), json!({"text": dice.below(40)}), json!({"key": any_type(&mut dice, 1)})];
            let column = json!({"name": "it", "of_key": dice.once_in(3), "at": dice.below(2), "needed": dice.once_in(3)});
            description["kinds"][0] = json!({
                "number": 1, "name": "counter", "id": dice.one_of(&ids), "has_default": dice.once_in(9),
                "partitioned": dice.once_in(2), "compact": dice.once_in(2), "owner": dice.once_in(9).then_some(0),
                "fields": [{"name": "one", "holds": any_type(&mut dice, 2)}, {"name": "two", "holds": any_type(&mut dice, 1)}],
                "indexes": vec![json!({"name": "by", "equal": [column]}); dice.below(2) as usize],
            });
            if let Ok(domain) = assize_module::described(description.to_string().as_bytes(), 1) {
                taken += 1;
                use_as_http_does(&*domain, &mut dice);
            }
        }
    }
    assert!(taken > 100, "{taken}");
}
