//! A program with a further version of one domain's logic: what a running cluster is upgraded with (rule R5).
//!
//! The next version of the inventory turns down adjustments of more than a million units, which are typing errors,
//! and does everything else as before. The program has the cluster's other domain as well. To bring a cluster to it:
//!
//! 1. Stop and start one replica after the other with this program and `[logic] inventory = 5` in its configuration.
//! 2. When the last of them has it, the leader orders the switch, in one slot of the log: what comes before that slot
//!    is evaluated by the old version on every replica, what comes after it by version 5.
//! 3. A later program may leave older versions out, once every replica has a checkpoint above that slot.

use assize_domain::{
    Domain, DomainId, Entities, Event, InvalidEvent, Notation, Response, States, StreamTime, Verdict,
};
use assize_inventory::{Action, FourthInventory, InventoryEvent, ThirdEvent};

/// Version 5, by way of version 4.
struct NextInventory;

/// Why an adjustment of more than [`UNITS_MAX`] units is rejected.
const TOO_MANY_UNITS: u16 = 900;

const UNITS_MAX: u64 = 1_000_000;

impl Domain for NextInventory {
    fn id(&self) -> DomainId {
        FourthInventory.id()
    }

    fn name(&self) -> &'static str {
        FourthInventory.name()
    }

    fn version(&self) -> u16 {
        FourthInventory.version() + 1
    }

    /// Clients need not know of it: events keep their form.
    fn reads(&self, version: u16) -> bool {
        FourthInventory.reads(version)
    }

    fn state_bytes_max(&self) -> usize {
        FourthInventory.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        FourthInventory.entities(event, entities)
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        response: &mut Response,
    ) -> Verdict {
        let read = ThirdEvent::parse(event.version(), event.payload(), &mut Entities::new());
        match read.map(|read| read.action) {
            Ok(Action::First(InventoryEvent::Adjust { delta, .. })) if delta.unsigned_abs() > UNITS_MAX => {
                Verdict::Rejected(TOO_MANY_UNITS)
            }
            _ => FourthInventory.evaluate(event, now, states, response),
        }
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        match reason {
            TOO_MANY_UNITS => Some("more than a million units at once"),
            _ => FourthInventory.reason(reason),
        }
    }

    /// In JSON they keep it as well.
    fn notation(&self) -> Option<&dyn Notation> {
        FourthInventory.notation()
    }
}

fn main() -> std::process::ExitCode {
    let mut domains = assize_client::bundled_domains();
    domains.register(NextInventory).expect("no bundled domain has this version");
    assize::run(domains)
}
