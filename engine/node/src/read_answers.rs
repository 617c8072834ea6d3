//! How a part of a read ends. Each ends exactly once, because that frees what it has reserved (B26).

use alloc::vec::Vec;

use assize_shards::ReadAnswer;
use assize_wire::Slot;
use assize_wire::frame::{FrameKind, FrameWriter};
use assize_wire::large::LARGE_STATE_BYTES_MAX;
use assize_wire::limits::{FRAME_PAYLOAD_BYTES_MAX, WIDE_STATE_BYTES_MAX};
use assize_wire::message::{EntityState, QueryAnswer, Refused, States};
use assize_wire::outcome::Status;

use crate::messages::{Asker, CoreMessage};
use crate::outbox::Outbox;

impl Asker {
    pub(crate) fn tell(self, answer: ReadAnswer, out: &mut Outbox) {
        let ReadAnswer { slot, states, .. } = answer;
        let is_large =
            states.iter().flat_map(|(_, state)| state).any(|state| state.len() > WIDE_STATE_BYTES_MAX);
        let mut frames = Vec::new();
        for states in states.chunks(if is_large { LARGE_STATES_OF_A_FRAME } else { usize::MAX }) {
            let writer = FrameWriter::begin(&mut frames, FrameKind::States, self.request);
            frames.extend_from_slice(&States::header(states.len() as u32, slot));
            for (index, state) in states {
                EntityState { index: *index, state: state.as_deref() }.encode(&mut frames);
            }
            writer.finish(&mut frames);
        }
        self.end(frames, out);
    }

    /// Its query is invalid for this reason.
    pub(crate) fn tell_invalid(self, reason: u16, out: &mut Outbox) {
        let states = Vec::from([(0, Some(QueryAnswer::encode((Status::Invalid, reason), &[])))]);
        self.tell(ReadAnswer { token: 0, slot: Slot::ZERO, states }, out);
    }

    pub(crate) fn refuse(self, refused: &Refused, out: &mut Outbox) {
        let mut frames = Vec::new();
        let writer = FrameWriter::begin(&mut frames, FrameKind::Refused, self.request);
        refused.encode(&mut frames);
        writer.finish(&mut frames);
        self.end(frames, out);
    }

    /// Its connection is gone, so nothing is said.
    pub(crate) fn abandon(self, out: &mut Outbox) {
        self.end(Vec::new(), out);
    }

    fn end(self, frames: Vec<u8>, out: &mut Outbox) {
        out.send(self.connection.core, CoreMessage::ReadEnded { asker: self, frames });
    }
}

const LARGE_STATES_OF_A_FRAME: usize = FRAME_PAYLOAD_BYTES_MAX / (32 + LARGE_STATE_BYTES_MAX);
