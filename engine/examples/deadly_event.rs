//! A program to rehearse deadly events with (rules D4, D7 to D10). No engine can catch what its rules do:
//!
//! | input | what happens |
//! |---|---|
//! | `inventory`: an adjustment of 13 units | the stack overflows |
//! | of 14 units | the rule never returns |
//! | of 15 units | it is rejected, as by a rule that was edited without a new version |
//! | `loans`: the query `months` with the rate 0 | it never returns |
//! | with the rate 13 | the stack overflows |

use std::hint::black_box;
use std::thread;

use assize_domain::{
    Domain, DomainId, DomainRegistry, Entities, Event, InvalidEvent, Notation, Response, States, StreamTime,
    Verdict,
};
use assize_inventory::{INVENTORY, InventoryDomain, InventoryEvent, VERSION};
use assize_typed::{Data, Entity, Id, Logic, Reason, Tx, Typed};

struct Deadly;

impl Domain for Deadly {
    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        match InventoryEvent::parse(event.payload()) {
            Ok(InventoryEvent::Adjust { delta: 13, .. }) => black_box(self.evaluate(event, now, states, out)),
            Ok(InventoryEvent::Adjust { delta: 14, .. }) => hang(),
            Ok(InventoryEvent::Adjust { delta: 15, .. }) => Verdict::Rejected(1),
            _ => InventoryDomain.evaluate(event, now, states, out),
        }
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        InventoryDomain.entities(event, entities)
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        InventoryDomain.reason(reason)
    }

    fn notation(&self) -> Option<&dyn Notation> {
        InventoryDomain.notation()
    }

    fn id(&self) -> DomainId {
        INVENTORY
    }

    fn version(&self) -> u16 {
        VERSION
    }

    fn name(&self) -> &'static str {
        InventoryDomain.name()
    }

    fn state_bytes_max(&self) -> usize {
        InventoryDomain.state_bytes_max()
    }
}

#[derive(Entity)]
#[entity(kind = 1, id = (bank: u16, number: u32), partition = bank)]
struct Loan {
    debt: u64,
}

#[derive(Data)]
enum Loans {
    #[query]
    Months { loan: Id<Loan>, rate: u64 },
}

#[derive(Reason)]
enum Never {}

impl Logic for Loans {
    const NAME: &str = "loans";
    type Response = u64;
    type Reason = Never;

    fn apply(self, tx: &mut Tx<'_>) -> assize_typed::Result<u64, Never> {
        let Loans::Months { loan, rate } = self;
        match rate {
            0 => hang(),
            13 => black_box(Loans::Months { loan, rate }.apply(tx)),
            _ => Ok(tx.find(loan).map_or(0, |loan| loan.debt.div_ceil(rate))),
        }
    }
}

/// The engine cannot tell this from a loop, and it takes no CPU.
fn hang() -> ! {
    loop {
        thread::park();
    }
}

fn main() -> std::process::ExitCode {
    let mut domains = DomainRegistry::new();
    domains.register(Deadly).expect("it is the first");
    domains.register(assize_telemetry::TelemetryDomain).expect("it has another id");
    domains.register(Typed::<Loans>::of_version(1).expect("it has that version")).expect("so has this");
    assize::run(domains)
}
