//! The ledger, TPC-C and the domain `tickets` in one program, for tests and benchmarks. `applications drive` and
//! `applications tickets` send their loads.

use std::process::ExitCode;

use assize_applications::tickets::{TicketLoad, Tickets};
use assize_applications::{Drive, register, register_tickets};
use assize_typed::{Typed, TypedError};

fn main() -> ExitCode {
    if std::env::args().nth(1).is_some_and(|word| word == "tickets") {
        TicketLoad::main(std::env::args().skip(1));
        return ExitCode::SUCCESS;
    }
    if std::env::args().nth(1).is_some_and(|word| word == "drive") {
        Drive::main(std::env::args().skip(1));
        return ExitCode::SUCCESS;
    }
    let (ledger, tpcc) = (|all: &mut _| register(all, false), |all: &mut _| register(all, true));
    match std::env::var("APPLICATION").as_deref() {
        // The widest domain of a program sizes its records and stripes, so a benchmark takes only its own.
        Ok("ledger") => assize::program::main("applications", &[ledger], None),
        Ok("first-tickets") => assize::program::main(
            "applications",
            &[|all| all.register(Typed::<Tickets>::of_version(1)?).map_err(TypedError::Registry)],
            None,
        ),
        Ok("tickets") => assize::program::main("applications", &[register_tickets], None),
        Ok("bank") => assize::program::main("applications", &[assize_applications::register_bank], None),
        Ok("payouts") => {
            assize::program::main("applications", &[assize_applications::register_payouts], None)
        }
        Ok("tpcc") => assize::program::main("applications", &[tpcc], None),
        _ => assize::program::main("applications", &[ledger, tpcc, register_tickets], None),
    }
}
