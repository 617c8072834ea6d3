//! The bank with timers: one balance in seven is due at a time that follows from it, and then gains 1.

use assize_domain::{
    Domain, DomainId, Entities, EntityId, Event, InvalidEvent, Payload, Response, States, StreamTime, Timers,
    Verdict,
};

use crate::bank::{Bank, Op, VERSION, due_at};

/// A [`Bank`] whose accounts the leader looks after.
pub(crate) struct TimedBank(pub(crate) Bank);

/// An account that is always due, as by a mistake of the domain. No drawn event names it.
pub(crate) const STUCK: u128 = 1 << 100;

impl Timers for TimedBank {
    fn due(&self, entity: EntityId, state: &[u8]) -> Option<StreamTime> {
        if entity.0 == STUCK {
            return Some(StreamTime(0));
        }
        due_at(u64::from_le_bytes(*state.first_chunk()?))
            .filter(|_| !crate::reaching_bank::is_page(entity.0))
            .map(StreamTime)
    }

    fn event(&self, entity: EntityId, _: &[u8]) -> Option<Payload> {
        Some(Payload { version: VERSION, bytes: Op::Mature { account: entity.0 }.encode() })
    }
}

impl Domain for TimedBank {
    fn id(&self) -> DomainId {
        self.0.id()
    }

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn version(&self) -> u16 {
        self.0.version()
    }

    fn reads(&self, version: u16) -> bool {
        self.0.reads(version)
    }

    fn state_bytes_max(&self) -> usize {
        self.0.state_bytes_max()
    }

    fn entities(&self, event: &Event<'_>, entities: &mut Entities) -> Result<(), InvalidEvent> {
        self.0.entities(event, entities)
    }

    fn evaluate(
        &self,
        event: &Event<'_>,
        now: StreamTime,
        states: &mut States<'_>,
        out: &mut Response,
    ) -> Verdict {
        self.0.evaluate(event, now, states, out)
    }

    fn reason(&self, reason: u16) -> Option<&'static str> {
        self.0.reason(reason)
    }

    fn timers(&self) -> Option<&dyn Timers> {
        Some(self)
    }
}
