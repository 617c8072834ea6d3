//! A program to rehearse `assize declare-fault` with (rule D4): its inventory overflows the stack on an adjustment of
//! 13 units, which no engine can catch.

use std::hint::black_box;

use assize_domain::{
    Domain, DomainId, DomainRegistry, Entities, Event, InvalidEvent, Response, States, StreamTime, Verdict,
};
use assize_inventory::{INVENTORY, InventoryDomain, InventoryEvent, VERSION};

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
            _ => InventoryDomain.evaluate(event, now, states, out),
        }
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        InventoryDomain.entities(event, entities)
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        InventoryDomain.reason(reason)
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

fn main() -> std::process::ExitCode {
    let mut domains = DomainRegistry::new();
    domains.register(Deadly).expect("it is the first");
    domains.register(assize_telemetry::TelemetryDomain).expect("it has another id");
    assize::run(domains)
}
