//! A domain derived from TPC-C, and the loads for it and for the ledger. `engine/examples/applications.rs` serves both,
//! and `bench/run tpcc` and `bench/run ledger` drive them. They use only what any user has.
#![forbid(unsafe_code)]

// Its crate builds a whole program, so only its rules come here. They begin with `#![no_std]`.
#[allow(unused_attributes, unreachable_pub)]
#[path = "../../../engine/template/src/lib.rs"]
mod bank;
pub mod company;
mod flood;
mod payments;
pub mod payouts;
pub mod terminals;
pub mod tickets;
mod times;
pub mod tpcc;
mod transfers;

use std::time::{Duration, Instant};

use assize_client::{Client, IndexScan, NewEvent, Options};
use assize_domain::{Domain, DomainRegistry};
use assize_typed::{Logic, Typed, TypedError, Uuid};
use clap::{Parser, ValueEnum};
use ledger::Ledger;

use company::Company;
use terminals::run;
pub use times::Times;
use transfers::{Accounts, IdOrder, Load, Pace, Transfers};

/// Adds TPC-C, or else the ledger. The compiler keeps a domain's overflow checks only if the crate that registers it
/// has them too, and the engine's examples have none in a release build.
///
/// # Errors
/// The registry has the domain already.
#[inline(never)]
pub fn register(domains: &mut DomainRegistry, tpcc: bool) -> Result<(), TypedError> {
    if tpcc { register_checked::<tpcc::Tpcc>(domains) } else { register_checked::<Ledger>(domains) }
}

/// The same for the domain `tickets`.
///
/// # Errors
/// The registry has the domain already.
#[inline(never)]
pub fn register_tickets(domains: &mut DomainRegistry) -> Result<(), TypedError> {
    register_checked::<tickets::Tickets>(domains)
}

/// Adds the domain `payouts`.
///
/// # Errors
/// As [`register`].
pub fn register_payouts(domains: &mut DomainRegistry) -> Result<(), TypedError> {
    register_checked::<payouts::Payouts>(domains)
}

/// Adds the bank of `assize new`.
///
/// # Errors
/// As [`register`].
pub fn register_bank(domains: &mut DomainRegistry) -> Result<(), TypedError> {
    register_checked::<bank::Bank>(domains)
}

fn register_checked<L: Logic>(domains: &mut DomainRegistry) -> Result<(), TypedError> {
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    let added = Typed::<L>::register(domains, |probe| std::panic::catch_unwind(probe).is_err());
    std::panic::set_hook(hook);
    added
}

/// Runs one step of a benchmark, and prints its figures as JSON.
#[derive(Parser)]
pub struct Drive {
    step: Step,
    /// The replicas' ports for clients
    #[arg(long, value_delimiter = ',')]
    to: Vec<String>,
    /// Warehouses, or accounts
    #[arg(long)]
    size: u32,
    /// Sets of books that the accounts are dealt to
    #[arg(long, default_value_t = 1)]
    books: u16,
    /// The order of the transfers' ids
    #[arg(long, default_value = "rising")]
    ids: IdOrder,
    /// Prints a line before the first transfer, and after each tenth of them
    #[arg(long)]
    tenths: bool,
    /// Calls under way
    #[arg(long, default_value_t = 1000)]
    terminals: usize,
    /// Calls a second
    #[arg(long)]
    rate: Option<u32>,
    /// Seconds of the mix or the flood, or the number of transfers or statements
    #[arg(long, default_value_t = 0)]
    count: u32,
    /// The transfers that earlier runs have made
    #[arg(long, default_value_t = 0)]
    after: u32,
}

#[derive(Clone, Copy, ValueEnum)]
enum Step {
    /// Fills the warehouses of TPC-C.
    Populate,
    /// Sends the transactions of TPC-C.
    Mix,
    /// Checks the consistency conditions of TPC-C.
    Audit,
    /// Sends transfers to the ledger, and checks its statements.
    Transfers,
    /// The same for the bank.
    Payments,
    /// Reads statements of the ledger.
    Statements,
    /// Scans of the first account's statement at the first address, on as many connections as there are terminals
    Flood,
}

impl Drive {
    /// Does what these words of a command line say.
    pub fn main(words: impl Iterator<Item = String>) {
        let Drive { step, to, size, books, ids, tenths, terminals, rate, count, after } =
            Drive::parse_from(words);
        if let Step::Flood = step {
            return flood_with_statements(&to[0], terminals, count);
        }
        let client: &mut Client = &mut Client::connect(&to, Options::default()).expect("the cluster answers");
        let accounts = Accounts { count: size, books };
        if matches!(step, Step::Transfers) && after == 0 {
            accounts.open(client);
        }
        let company = || Company::new(size.try_into().expect("fewer warehouses"), 100, fastrand::u64(..));
        let mut payments = matches!(step, Step::Payments).then(|| payments::Payments::open(client, size));
        let mut times = Times::new();
        let began = Instant::now();
        match step {
            Step::Populate => company().populate(client),
            Step::Audit => _ = company().audit(client),
            Step::Flood => unreachable!("it needs no client"),
            Step::Mix => {
                let mut company = company();
                let calls =
                    std::iter::from_fn(|| (began.elapsed().as_secs() < count.into()).then(|| company.draw()));
                times = run(client, (terminals, rate), calls);
            }
            Step::Transfers | Step::Payments => {
                let tell = || {
                    if tenths {
                        println!("{}", began.elapsed().as_secs_f64());
                    }
                };
                tell();
                let pace = Pace { under_way: terminals, rate };
                times = match &mut payments {
                    Some(payments) => payments.run(client, 0..count, pace, tell),
                    None => Transfers::new(accounts, ids).run(client, after..after + count, pace, tell),
                };
            }
            Step::Statements => {
                (0..count).for_each(|at| times.add(statement(client, Uuid((at % size).into()))));
            }
        }
        let rate: f64 = times.count() as f64 / began.elapsed().as_secs_f64();
        if let Step::Transfers = step {
            accounts.audit(client, after + count);
        }
        let [p50, p99, longest] = [0.5, 0.99, 1.0].map(|share| times.ms_at(share));
        println!(
            "{}",
            serde_json::json!({"events/s": rate, "p50 ms": p50, "p99 ms": p99, "max ms": longest})
        );
    }
}

fn scan_of(account: Uuid, limit: u16) -> IndexScan {
    IndexScan {
        index: "statement".into(),
        equal: vec![account.to_string().into()],
        limit,
        ..IndexScan::default()
    }
}

/// Asks for the largest page of the first account's statement, and prints what came back.
fn flood_with_statements(address: &str, connections: usize, seconds: u32) {
    let domain = Typed::<Ledger>::of_version(1).expect("it has that");
    let scan =
        domain.reach().expect("it has an index").scan(&scan_of(Uuid(0), 0)).expect("it is well formed");
    let query = NewEvent::new(domain.id(), scan.version, scan.bytes);
    let heard = flood::flood(address, connections, &query, Duration::from_secs(seconds.into()));
    let rate = heard.answers.into_inner() / u64::from(seconds);
    println!("{}", serde_json::json!({"queries/s": rate, "refused": heard.refusals.into_inner()}));
}

/// The time for an account's first 100 lines.
fn statement(client: &mut Client, account: Uuid) -> Duration {
    let mut scan = scan_of(account, 100);
    let (domain, mut lines, began) =
        (Typed::<Ledger>::of_version(1).expect("it has that"), 0, Instant::now());
    client.scan(&domain, &mut scan, |_, _| lines += 1).expect("the cluster answers").expect("a page");
    if lines < 100 {
        eprintln!(
            "account {account} has {lines} lines, and a statement needs 100: make more transfers first"
        );
        std::process::exit(1);
    }
    began.elapsed()
}
