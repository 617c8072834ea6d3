//! Code whose shape could make a runtime take far more than its fuel says.

use assize_kit::Status;
use assize_module::{Candidate, Runtime, STACK_BYTES};
use assize_test_modules::Tally;
use rustix::time::{ClockId, clock_gettime};

use crate::Event::Custom;
use crate::{run_under, with_custom};

/// The CPU time of one event that uses up its fuel.
fn nanoseconds(tally: &Tally, runtime: Runtime) -> i64 {
    let candidate = Candidate::of(&tally.file(), runtime).unwrap();
    candidate.compile();
    let measure = move || {
        let before = clock_gettime(ClockId::ThreadCPUTime);
        assert_eq!(run_under(&candidate, runtime, &[(Custom, 0)])[0].status, Status::Fault);
        let taken = clock_gettime(ClockId::ThreadCPUTime) - before;
        taken.tv_sec * 1_000_000_000 + taken.tv_nsec
    };
    std::thread::Builder::new().stack_size(STACK_BYTES).spawn(measure).unwrap().join().unwrap()
}

/// Machine code is many times faster. With the roots in the wrong place it is a hundred times slower.
#[test]
fn z24_no_instruction_moves_away_from_its_charge() {
    let roots = format!("(f64.convert_i32_u (local.get $a)) {}", "f64.sqrt ".repeat(2000));
    let count = "(local.set $a (i32.add (local.get $a) (i32.const 1)))";
    let never = "(i32.wrap_i64 (local.get $amount))";
    let out_of_a_branch = format!(
        "(loop {count} (loop (if {never} (then (i32.const 64) {roots} f64.store)) (br_if 0 {never})) (br 0))"
    );
    let into_a_loop = format!(
        "(local.set $a {never}) {roots} i64.reinterpret_f64 (local.set $amount)
         (loop (i64.store (i32.const 64) (local.get $amount)) (br 0))"
    );
    for (shape, code) in [("out of a branch", out_of_a_branch), ("into a loop", into_a_loop)] {
        let tally = with_custom(&format!("{code} i64.const 0"));
        let interpreted = nanoseconds(&tally, Runtime::Interpreter);
        let compiled = nanoseconds(&tally, Runtime::Compiler);
        assert!(compiled < 10 * interpreted, "{shape}: {compiled} ns, and {interpreted} ns interpreted");
    }
}

#[test]
fn z25_what_is_short_in_the_file_and_large_in_a_runtime_is_refused() {
    let wide = format!("(result {})", "i64 ".repeat(64));
    let values = "i64.const 0 ".repeat(64);
    for (items, cause) in [
        (format!("(func {wide} {values} (br_table {} (i32.const 0)))", "0 ".repeat(130_000)), "operands"),
        (format!("(func {wide} unreachable {})", "return ".repeat(140_000)), "operands"),
        (format!("(elem func {})", "$add ".repeat(70_000)), "elements"),
        ("(elem func)".repeat(70_000), "elements"),
    ] {
        let file = Tally { items, ..Tally::times(1) }.file();
        // The rewrite refuses it, before any runtime has it.
        let why = Candidate::of(&file, Runtime::Compiler).err().expect(cause);
        assert!(why.contains(cause) && why.contains("the limit is"), "{why}");
    }
}
