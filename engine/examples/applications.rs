//! The ledger and TPC-C in one program, for tests and benchmarks. `applications drive` sends their loads.
//!
//! The domain `tickets` shows how entities that exist get an index, and how a version sweeps them.

use std::process::ExitCode;

use assize_applications::{Drive, register};
use assize_typed::*;

#[derive(Entity)]
#[entity(kind = 1, id = u64, sweep(2, close_if_disbanded))]
#[index(queue, equal(team), order(urgency), since = 2)]
struct Ticket {
    team: u8,
    urgency: i32,
}

#[derive(Data)]
enum Tickets {
    Put { ticket: Id<Ticket>, team: u8, urgency: i32 },
    Close { ticket: Id<Ticket> },
}

fn close_if_disbanded(ticket: Id<Ticket>, it: &Ticket) -> Option<Tickets> {
    (it.team == 99).then_some(Tickets::Close { ticket })
}

#[derive(Reason)]
enum Refusal {
    NoTeam,
}

impl Logic for Tickets {
    const NAME: &str = "tickets";
    const VERSIONS: Versions = 1..=3;
    type Response = Ticket;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Ticket, Refusal> {
        match self {
            Tickets::Put { team: 0, .. } => reject(Refusal::NoTeam),
            Tickets::Put { ticket, team, urgency } if tx.find(ticket).is_none() => {
                tx.create(ticket, Ticket { team, urgency })
            }
            Tickets::Put { ticket, team, urgency } => {
                tx.update(ticket, |it| (it.team, it.urgency) = (team, it.urgency + urgency))
            }
            Tickets::Close { ticket } => tx.remove(ticket),
        }
    }
}

fn main() -> ExitCode {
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
        Ok("tpcc") => assize::program::main("applications", &[tpcc], None),
        _ => assize::program::main("applications", &[ledger, tpcc, assize::register::<Tickets>], None),
    }
}
