//! Simulated queue pairs. They panic where a real one would lose or mix bytes, and move only when they are told to.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use crate::rdma::stream::{BUFFER_BYTES, CREDITS, Completion, Queues, RECEIVES, SENDS};

#[derive(Default)]
pub(super) struct State {
    pub(super) peer: Option<usize>,
    pub(super) is_destroyed: bool,
    /// A switch drops its longer messages.
    pub(super) mtu: Option<usize>,
    pub(super) completions: VecDeque<Completion>,
    /// Sends that were posted and whose completions were not taken.
    pub(super) unfinished: usize,
    posted: VecDeque<usize>,
    receive_buffers: [Vec<u8>; RECEIVES],
    send_buffers: [Vec<u8>; CREDITS],
    /// Buffer, length and credits. The bytes are read only when they arrive, as a device may.
    flying: VecDeque<(usize, usize, u32)>,
    acknowledgements: usize,
}

/// All queue pairs that were ever made, by number.
#[derive(Clone, Default)]
pub(super) struct Fabric(pub(super) Rc<RefCell<Vec<State>>>);

impl Fabric {
    pub(super) fn make(&self) -> Simulated {
        let mut pairs = self.0.borrow_mut();
        pairs.push(State { posted: (0..RECEIVES).collect(), ..State::default() });
        Simulated { fabric: self.clone(), number: pairs.len() - 1 }
    }

    /// The oldest message of a queue pair arrives, if its peer is still there.
    pub(super) fn deliver(&self, from: usize) {
        let mut pairs = self.0.borrow_mut();
        let Some(to) = pairs[from].peer.filter(|to| !pairs[*to].is_destroyed) else { return };
        if pairs[from].flying.front().zip(pairs[from].mtu).is_some_and(|(first, mtu)| first.1 > mtu) {
            return;
        }
        let Some((buffer, bytes, credits)) = pairs[from].flying.pop_front() else { return };
        assert_eq!(pairs[to].peer, Some(from), "a message for a queue pair that is not connected");
        let message = pairs[from].send_buffers[buffer][..bytes].to_vec();
        let buffer = pairs[to].posted.pop_front().expect("every message finds a receive");
        pairs[to].receive_buffers[buffer] = message;
        pairs[to].completions.push_back(Completion::Received { buffer, bytes, credits });
        pairs[from].acknowledgements += 1;
    }

    pub(super) fn acknowledge(&self, to: usize) {
        let pair = &mut self.0.borrow_mut()[to];
        if pair.acknowledgements > 0 {
            pair.acknowledgements -= 1;
            pair.completions.push_back(Completion::Sent);
        }
    }

    pub(super) fn poll(&self, of: usize) -> Option<Completion> {
        let pair = &mut self.0.borrow_mut()[of];
        let completion = pair.completions.pop_front()?;
        pair.unfinished -= usize::from(completion == Completion::Sent);
        Some(completion)
    }
}

pub(super) struct Simulated {
    fabric: Fabric,
    pub(super) number: usize,
}

impl Queues for Simulated {
    fn send(&mut self, buffer: usize, bytes: &[u8], credits: u32) -> Result<(), String> {
        let pair = &mut self.fabric.0.borrow_mut()[self.number];
        pair.unfinished += 1;
        assert!(pair.peer.is_some() && pair.unfinished <= SENDS && bytes.len() <= BUFFER_BYTES);
        if !bytes.is_empty() {
            assert!(!pair.flying.iter().any(|it| it.0 == buffer && it.1 > 0), "buffer {buffer} is in use");
            pair.send_buffers[buffer] = bytes.to_vec();
        }
        pair.flying.push_back((buffer, bytes.len(), credits));
        Ok(())
    }

    fn receive(&mut self, buffer: usize) -> Result<(), String> {
        let pair = &mut self.fabric.0.borrow_mut()[self.number];
        assert!(!pair.posted.contains(&buffer), "buffer {buffer} is posted twice");
        pair.receive_buffers[buffer].clear();
        pair.posted.push_back(buffer);
        Ok(())
    }

    fn copy(&self, buffer: usize, from: usize, to: &mut [u8]) {
        to.copy_from_slice(
            &self.fabric.0.borrow()[self.number].receive_buffers[buffer][from..from + to.len()],
        );
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        // A failed assertion may hold the borrow.
        if let Ok(mut pairs) = self.fabric.0.try_borrow_mut() {
            pairs[self.number].is_destroyed = true;
        }
    }
}
