//! The domain `tickets` shows how entities that exist get an index, and how a version sweeps them. `bench/run sweep`
//! sends its load.

use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use assize_client::{Client, Options};
use assize_typed::*;
use clap::Parser;

use crate::terminals::{self, Call};

/// Version 2 adds its index.
#[derive(Entity)]
#[entity(kind = 1, id = u64, sweep(2, close_if_disbanded))]
#[index(queue, equal(team), order(urgency), since = 2)]
pub struct Ticket {
    team: u8,
    urgency: i32,
}

/// The events.
#[derive(Data)]
#[allow(missing_docs, reason = "their names say it")]
pub enum Tickets {
    Put { ticket: Id<Ticket>, team: u8, urgency: i32 },
    Close { ticket: Id<Ticket> },
}

fn close_if_disbanded(ticket: Id<Ticket>, it: &Ticket) -> Option<Tickets> {
    match it.team {
        99 => Some(Tickets::Close { ticket }),
        // The rules reject this, so the sweep waits until somebody gives the ticket to another team.
        98 => Some(Tickets::Put { ticket, team: 0, urgency: 0 }),
        _ => None,
    }
}

/// Why an event is rejected.
#[derive(Reason)]
pub enum Refusal {
    /// No team has the number 0.
    NoTeam,
}

impl Logic for Tickets {
    const NAME: &str = "tickets";
    const VERSIONS: Versions = 1..=3;
    type Response = Ticket;
    type Reason = Refusal;

    fn tells_effect(_: &Ticket) -> bool {
        false
    }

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

/// Creates tickets, or raises their urgency by 1.
#[derive(Parser)]
pub struct TicketLoad {
    /// The replicas' ports for clients
    #[arg(long, value_delimiter = ',')]
    to: Vec<String>,
    /// Tickets
    #[arg(long)]
    size: u64,
    /// Raise urgencies until this file exists, and print a line of JSON each second. Without it, create the tickets
    #[arg(long)]
    until: Option<PathBuf>,
    /// Calls under way
    #[arg(long, default_value_t = 1000)]
    terminals: usize,
}

impl TicketLoad {
    /// Does what these words of a command line say.
    pub fn main(words: impl Iterator<Item = String>) {
        TicketLoad::parse_from(words).run();
    }

    fn run(self) {
        let client = &mut Client::connect(&self.to, Options::default()).expect("the cluster answers");
        let put = |number: u64, urgency| Tickets::Put {
            ticket: Id::new(number),
            team: 1 + (number % 2) as u8,
            urgency,
        };
        let Some(until) = self.until else {
            return terminals::submit(client, (0..self.size).map(|number| put(number, 0)));
        };
        let unix_s = || SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_secs_f64();
        let mut numbers = (0_u64..).map(|at| (at.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 20) % self.size);
        while !until.exists() {
            let from = unix_s();
            let end = Instant::now() + Duration::from_secs(1);
            let calls = numbers.by_ref().take_while(|_| Instant::now() < end);
            let times =
                terminals::run(client, (self.terminals, None), calls.map(|at| Call::Applied(put(at, 1))));
            println!("{}", serde_json::json!({"from": from, "to": unix_s(), "events": times.count()}));
        }
    }
}
