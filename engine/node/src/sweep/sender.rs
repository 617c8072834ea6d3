//! Numbers the events of one of a job's sources. It repeats nothing: after any doubt the job opens the source anew.

use alloc::format;
use alloc::vec::Vec;

use assize_domain::{Payload, SourceReason};
use assize_wire::event::{EVENT_HEADER_BYTES, EventError, encode_numbered};
use assize_wire::outcome::Status;
use assize_wire::source::{COMMAND_VERSION, Command, Progress, SWEEP_CARRIER_VERSION, SweepNote};
use assize_wire::version::ENGINE;
use assize_wire::{EventKey, LogicVersion};
use zerocopy::IntoBytes;

use super::{Answer, Cluster, Halt, Place};

pub(super) struct Sender {
    key: EventKey,
    /// The last number that was given out or taken.
    numbered: u64,
}

impl Sender {
    /// Creates the source, or takes it over from the sender that the first answer names (K4).
    pub(super) async fn open(
        cluster: &mut impl Cluster,
        name: &str,
        origin: u64,
        key: EventKey,
    ) -> Result<Sender, Halt> {
        let mut replaces = 0;
        loop {
            let answer = command(cluster, key, 0, Command::Open { replaces, origin, name }).await?;
            match (answer.status, Progress::parse(&answer.response)) {
                (Status::Applied, Some(found)) => return Ok(Sender { key, numbered: found.taken }),
                (Status::Rejected, Some(found)) if replaces == 0 && found.sender != 0 => {
                    replaces = found.sender
                }
                _ => return Err(refused(&answer)),
            }
        }
    }

    /// An event under the next number. With a place it goes in a carrier, which moves the bookmark there (A21).
    pub(super) fn encode(
        &mut self,
        logic: LogicVersion,
        payload: &Payload,
        place: Option<Place>,
    ) -> Result<Vec<u8>, EventError> {
        self.numbered += 1;
        let room = 2 * (EVENT_HEADER_BYTES + size_of::<SweepNote>()) + payload.bytes.len();
        let mut event = Vec::with_capacity(room);
        encode_numbered(&mut event, self.key, self.numbered, logic.domain, payload.version, &payload.bytes)?;
        let Some(place) = place else { return Ok(event) };
        event.extend(SweepNote { place: place.encode(), version: logic.version.into() }.as_bytes());
        let mut carrier = Vec::with_capacity(room);
        encode_numbered(&mut carrier, self.key, self.numbered, ENGINE, SWEEP_CARRIER_VERSION, &event)?;
        Ok(carrier)
    }

    /// Has the log take the numbers through this one, unless it has.
    pub(super) async fn skip_through(
        &mut self,
        cluster: &mut impl Cluster,
        through: u64,
    ) -> Result<(), Halt> {
        if through > self.numbered {
            let answer = command(cluster, self.key, self.numbered + 1, Command::Skip { through }).await?;
            if answer.status != Status::Applied {
                return Err(refused(&answer));
            }
            self.numbered = through;
        }
        Ok(())
    }
}

async fn command(
    cluster: &mut impl Cluster,
    key: EventKey,
    number: u64,
    command: Command<'_>,
) -> Result<Answer, Halt> {
    let mut event = Vec::new();
    encode_numbered(&mut event, key, number, ENGINE, COMMAND_VERSION, &command.encode())
        .expect("it is short");
    Ok(cluster.submit(&[event]).await?.pop().expect("each event has an answer"))
}

fn refused(answer: &Answer) -> Halt {
    Halt::Failed(match SourceReason::from_number(answer.reason) {
        Some(reason) => format!("its source is refused: {reason}"),
        None => format!("its events are {}", answer.status),
    })
}
