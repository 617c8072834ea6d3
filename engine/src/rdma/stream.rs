//! A stream of bytes over a reliable queue pair: only SEND and RECV, with credits (Q4, Q5). Pure.
//!
//! Invariant: every message finds a receive. A message with bytes takes a credit, which comes back once its receive is
//! posted again. At most three others are on their way: the probe, and two empty ones that return half of
//! the credits each.

use std::collections::VecDeque;
use std::ops::Range;

/// Bytes of one message at most.
pub(super) const BUFFER_BYTES: usize = 16 << 10;
/// Buffers for sending, and the credits with which a sender begins.
pub(super) const CREDITS: usize = 16;
/// Buffers for receiving.
pub(super) const RECEIVES: usize = CREDITS + 3;
/// Sends that may be unfinished.
pub(super) const SENDS: usize = CREDITS + 3;
/// In place of credits, it marks a probe whose bytes mean nothing.
const PROBE: u32 = u32::MAX;
/// For so long the oldest send may be unfinished. A device may never report a cut cable (Q8).
pub(super) const PATIENCE_NS: u64 = 1_000_000_000;

/// A queue pair with its buffers. All its receives are posted at the beginning. Errors are words for an operator.
pub(crate) trait Queues {
    /// Copies `bytes` into a buffer that no unfinished send uses, and sends them. An empty message uses no buffer.
    fn send(&mut self, buffer: usize, bytes: &[u8], credits: u32) -> Result<(), String>;
    /// Posts a receive again.
    fn receive(&mut self, buffer: usize) -> Result<(), String>;
    /// Copies from a buffer whose receive has completed, from byte `from` on.
    fn copy(&self, buffer: usize, from: usize, to: &mut [u8]);
}

/// What a queue pair reports. Sends finish in their order, and so do receives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Completion {
    Sent,
    Received { buffer: usize, bytes: usize, credits: u32 },
    Failed(String),
}

/// One end.
pub(super) struct Stream<Q> {
    queues: Q,
    credits: usize,
    /// Credits that the other side has yet to hear of.
    owed: usize,
    /// Of each unfinished send, whether it uses a buffer.
    unfinished: VecDeque<bool>,
    buffers_used: usize,
    next_buffer: usize,
    /// Received and not read: buffers, and their bytes.
    arrived: VecDeque<(usize, Range<usize>)>,
    /// When the oldest unfinished send was first seen. The time of its posting may be stale after a long turn.
    waits_since: Option<u64>,
}

impl<Q: Queues> Stream<Q> {
    pub(super) fn new(queues: Q) -> Stream<Q> {
        Stream {
            queues,
            credits: CREDITS,
            owed: 0,
            unfinished: VecDeque::with_capacity(SENDS),
            buffers_used: 0,
            next_buffer: 0,
            arrived: VecDeque::with_capacity(CREDITS),
            waits_since: None,
        }
    }

    /// Sends a message whose completion shows that packets pass both ways. A full one finds a switch with a smaller
    /// MTU.
    pub(super) fn probe(&mut self, is_full: bool) -> Result<(), String> {
        if is_full { self.post(&[0; BUFFER_BYTES], PROBE) } else { self.send(&[]) }
    }

    /// Sends as much as credits and buffers allow, and says how much.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<usize, String> {
        let mut written = 0;
        for message in bytes.chunks(BUFFER_BYTES) {
            if self.credits == 0 || self.buffers_used == CREDITS || self.unfinished.len() == SENDS {
                break;
            }
            self.send(message)?;
            written += message.len();
        }
        Ok(written)
    }

    /// Returns credits by themselves, if so many are owed that the other side may run short.
    pub(super) fn return_credits(&mut self) -> Result<(), String> {
        if self.owed >= CREDITS / 2 && self.unfinished.len() < SENDS { self.send(&[]) } else { Ok(()) }
    }

    /// Fills `to` from what has arrived, and says how much.
    pub(super) fn read(&mut self, to: &mut [u8]) -> Result<usize, String> {
        let mut filled = 0;
        while filled < to.len()
            && let Some((buffer, rest)) = self.arrived.front_mut()
        {
            let bytes = rest.len().min(to.len() - filled);
            self.queues.copy(*buffer, rest.start, &mut to[filled..filled + bytes]);
            rest.start += bytes;
            filled += bytes;
            if rest.start == rest.end {
                self.queues.receive(*buffer)?;
                self.arrived.pop_front();
                self.owed += 1;
            }
        }
        Ok(filled)
    }

    pub(super) fn has_arrived(&self) -> bool {
        !self.arrived.is_empty()
    }

    pub(super) fn is_sending(&self) -> bool {
        !self.unfinished.is_empty()
    }

    pub(super) fn handle_completion(&mut self, completion: Completion) -> Result<(), String> {
        match completion {
            Completion::Sent => {
                let used =
                    self.unfinished.pop_front().ok_or("the device finished a send that nobody began")?;
                self.buffers_used -= usize::from(used);
                self.waits_since = None;
                Ok(())
            }
            Completion::Received { buffer, credits: PROBE, .. } => self.queues.receive(buffer),
            Completion::Received { buffer, bytes, credits } => {
                self.credits = self.credits.saturating_add(credits as usize);
                if self.credits > CREDITS {
                    return Err("the peer returned credits that it did not owe".to_owned());
                }
                if bytes == 0 {
                    return self.queues.receive(buffer);
                }
                if self.arrived.len() + self.owed == CREDITS {
                    return Err("the peer sent without a credit".to_owned());
                }
                self.arrived.push_back((buffer, 0..bytes));
                Ok(())
            }
            Completion::Failed(why) => Err(why),
        }
    }

    /// Comes after all completions that there are.
    pub(super) fn handle_time(&mut self, now_ns: u64) -> Result<(), String> {
        if self.is_sending() && now_ns >= *self.waits_since.get_or_insert(now_ns) + PATIENCE_NS {
            return Err("the peer's device acknowledged nothing for a second".to_owned());
        }
        Ok(())
    }

    fn send(&mut self, message: &[u8]) -> Result<(), String> {
        self.credits -= usize::from(!message.is_empty());
        let credits = std::mem::take(&mut self.owed) as u32;
        self.post(message, credits)
    }

    fn post(&mut self, message: &[u8], credits: u32) -> Result<(), String> {
        self.queues.send(self.next_buffer, message, credits)?;
        self.unfinished.push_back(!message.is_empty());
        if !message.is_empty() {
            self.buffers_used += 1;
            self.next_buffer = (self.next_buffer + 1) % CREDITS;
        }
        Ok(())
    }
}
