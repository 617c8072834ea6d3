//! How calls end.

use assize_kit::Status;
use assize_test_modules::Tally;

use crate::Event::{Add, Count, Custom, Hoard, Recur, Spin};
use crate::{run, with_custom};

#[test]
fn z2_a_loop_a_recursion_and_endless_allocation_are_faults() {
    for tally in [Tally::times(1), Tally::times(1).indexed()] {
        let ran = run(&tally, &[(Add, 5), (Spin, 0), (Recur, 0), (Hoard, 0), (Add, 0), (Add, 2)]);
        assert!(ran[1..4].iter().all(|ran| ran.status == Status::Fault), "{ran:?}");
        assert_eq!((ran[4].status, ran[5].answer), (Status::Rejected, Some(7)));
    }
}

/// Stored code has its own prices, but those of the imports lie in the engine. Logs depend on them.
#[test]
fn z2_the_prices_are_frozen_and_the_last_unit_may_be_spent() {
    let fuel = |tally| run(&tally, &[(Add, 1), (Add, 1)]).iter().map(|ran| ran.fuel).collect::<Vec<_>>();
    // Five calls, one loop, two imports, and 8 bytes.
    assert_eq!(fuel(Tally::times(1)), [5 + 1 + 2 * 8 + 1; 2]);
    assert_eq!(fuel(Tally::times(1).indexed()), [23 + 32; 2]);
    let ran = run(&Tally::times(1), &[(Spin, 999_996), (Spin, 999_997)]);
    assert_eq!((ran[0].status, ran[0].fuel, ran[1].status), (Status::Applied, 1_000_000, Status::Fault));
}

#[test]
fn z2_long_code_and_long_copies_cost_fuel_without_any_loop() {
    let long = "(local.set $a (i32.add (local.get $a) (i32.const 1)))".repeat(1600);
    let custom = format!("(if (i32.wrap_i64 (local.get $amount)) (then {long})) i64.const 0");
    let ran = run(&with_custom(&custom), &[(Custom, 0), (Custom, 1)]);
    assert_eq!(ran[1].fuel - ran[0].fuel, 100);
    let fill = "(memory.fill (i32.const 333) (i32.const 9) (i32.wrap_i64 (local.get $amount))) i64.const 0";
    let ran = run(&with_custom(fill), &[(Custom, 0), (Custom, 64_000)]);
    assert_eq!(ran[1].fuel - ran[0].fuel, 1000);
}

#[test]
fn z3_every_call_starts_from_the_same_globals_memory_and_size() {
    let grow = with_custom("(i64.extend_i32_s (memory.grow (i32.wrap_i64 (local.get $amount))))");
    let ran = run(&grow, &[(Count, 0), (Count, 0), (Custom, 255), (Custom, 3), (Count, 0), (Custom, 256)]);
    assert_eq!(ran.iter().map(|ran| ran.answer.unwrap()).collect::<Vec<_>>(), [1, 1, 1, 1, 1, u64::MAX]);
}

#[test]
fn z4_a_nan_has_the_same_bits_everywhere() {
    let double = "(i64.reinterpret_f64 (f64.sqrt (f64.reinterpret_i64 (local.get $amount))))";
    let ran = run(
        &with_custom(double),
        &[(Custom, (-1.0_f64).to_bits()), (Custom, u64::MAX), (Custom, 4.0_f64.to_bits())],
    );
    assert_eq!(
        ran.iter().map(|ran| ran.answer.unwrap()).collect::<Vec<_>>(),
        [0x7ff8 << 48, 0x7ff8 << 48, 2.0_f64.to_bits()]
    );
    let float =
        "(i64.extend_i32_u (i32.reinterpret_f32 (f32.demote_f64 (f64.reinterpret_i64 (local.get $amount)))))";
    assert_eq!(run(&with_custom(float), &[(Custom, u64::MAX)])[0].answer, Some(0x7fc0_0000));
}

#[test]
fn z1_what_does_not_fit_the_description_is_a_fault_and_changes_nothing() {
    let call = |name: &str, arguments: [i32; 4]| {
        format!("(drop (call ${name} {}))", arguments.map(|it| format!("(i32.const {it})")).concat())
    };
    for wrong in [
        call("put", [64, 7, 0, 0]),
        call("put", [65_533, 8, 0, 0]),
        call("get", [2, 1025, 64, 0]),
        call("get", [1, 1026, 64, 0]),
        call("get", [1, 1025, -4, 0]),
        call("remove", [0; 4]).repeat(2),
        format!("(i32.store8 (i32.const 1040) (i32.const 129)) {}", call("create", [1, 1025, 64, 8])),
        "(return (i64.const 2))".into(),
        "(return (i64.const 0))".into(),
        "(return (call $output (i64.const 64) (i64.const 9)))".into(),
        "(return (call $output (i64.const 65535) (i64.const 8)))".into(),
    ] {
        let tally = with_custom(&format!("(drop (call $add (i64.const 100))) {wrong} i64.const 0"));
        for tally in [tally.clone(), tally.indexed()] {
            let candidate =
                assize_module::Candidate::of(&tally.file(), assize_module::Runtime::Interpreter).unwrap();
            let ran = crate::run_under(
                &candidate,
                assize_module::Runtime::Interpreter,
                &[(Add, 1), (Custom, 0), (Add, 1)],
            );
            assert_eq!((ran[1].status, ran[2].answer), (Status::Fault, Some(2)), "{wrong}");
        }
    }
}
