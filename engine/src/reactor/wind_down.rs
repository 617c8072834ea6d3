//! The end of a reactor: it takes back all that the kernel holds of it.
//!
//! The process may live on. A buffer that is in flight cannot be freed, and a segment that is in flight keeps the lock
//! that the next start waits for.

use super::ring::{TAG_DISK, TAG_RDMA, TAG_RECEIVE, TAG_SEND, TAG_WAKE};
use super::{MAX_SLEEP, Reactor};

impl Reactor {
    /// Waits for every completion, and starts nothing new. The core hears of none, so it promises nothing more.
    pub(super) fn wind_down(mut self) {
        self.network.peers.iter().chain([&self.network.clients]).for_each(|(_, port)| port.stop());
        self.sockets.shut_down();
        self.parker.end_read();
        self.device.close_journal();
        while self.parker.reading || self.device.in_flight() > 0 || self.sockets.is_busy() {
            if self.ring.submit(Some(MAX_SLEEP)).is_err() {
                // No completion will come, so the owners leak what is in flight.
                return;
            }
            while let Some((user_data, _)) = self.ring.next_completion() {
                match (user_data >> 56) as u8 {
                    TAG_DISK => self.device.discard(user_data),
                    TAG_WAKE => self.parker.reading = false,
                    TAG_RECEIVE => self.sockets.discard_received(user_data as u32),
                    TAG_SEND => self.sockets.discard_sent(user_data as u32),
                    // It names no memory, so nothing waits for it.
                    TAG_RDMA => {}
                    tag => panic!("a completion with tag {tag}, which nothing here uses"),
                }
            }
        }
    }
}
