//! Modules outside a cluster: what is refused, how calls end, and that the runtimes agree.

mod calls;
mod costs;
mod drawn;
mod refusals;

use assize_domain::{DomainId, DomainRegistry, StreamTime};
use assize_kit::{Books, Draft, Status};
use assize_module::{Candidate, HAS_COMPILER, Runtime, STACK_BYTES, fuel_spent};
use assize_test_modules::{DOMAIN, Tally};

#[derive(Clone, Copy, Debug)]
enum Event {
    Add = 0,
    Count = 2,
    Spin,
    Recur,
    Hoard,
    Custom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Ran {
    status: Status,
    answer: Option<u64>,
    fuel: u64,
}

/// Runs events under each runtime. They must agree, and no call may leave anything behind.
fn run(tally: &Tally, events: &[(Event, u64)]) -> Vec<Ran> {
    let [interpreted, compiled] = [Runtime::Interpreter, Runtime::Compiler].map(|runtime| {
        let candidate = Candidate::of(&tally.file(), runtime).unwrap();
        let events = events.to_vec();
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
        thread.spawn(move || run_under(&candidate, runtime, &events)).unwrap().join().expect(&tally.custom)
    });
    assert_eq!(interpreted, compiled, "{}", tally.custom);
    compiled
}

fn run_under(candidate: &Candidate, runtime: Runtime, events: &[(Event, u64)]) -> Vec<Ran> {
    let mut domains = DomainRegistry::new();
    domains.register(candidate.domain(1)).unwrap();
    let facts = domains.iter().next().unwrap().module().unwrap();
    assert_eq!(facts.is_compiled, HAS_COMPILER && runtime == Runtime::Compiler);
    let mut books = Books::new(domains);
    let run = |(event, amount): &(Event, u64)| {
        let payload =
            [&[*event as u8][..], &(1_u128 << 120 | 7).to_le_bytes(), &amount.to_le_bytes()].concat();
        let before = fuel_spent();
        let ending = books.submit(&Draft { domain: DomainId(DOMAIN), version: 1, payload }, StreamTime(1));
        candidate.check_invariants();
        let answer = ending.response.last_chunk().copied().map(u64::from_le_bytes);
        Ran { status: ending.status, answer, fuel: fuel_spent() - before }
    };
    events.iter().map(run).collect()
}

fn with_custom(instructions: &str) -> Tally {
    Tally { custom: instructions.into(), ..Tally::times(1) }
}
