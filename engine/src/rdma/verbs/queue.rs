//! A core's completion queue, and the channel that wakes the core for it (Q6).

use std::io;
use std::os::fd::RawFd;
use std::ptr::null_mut;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::device::Device;
use super::layouts::{Channel, Cq, WC_WITH_IMM, Wc};
use super::library::{done, made, text};
use crate::rdma::stream::{Completion, RECEIVES, SENDS};

/// The low byte of a send's id. That of a receive is its buffer, and the rest of either is the mark of its queue pair.
pub(super) const SEND: u8 = u8::MAX;

/// The most entries that software RoCE gives a queue. Real devices give more.
const ENTRIES_MAX: usize = 32_767;

/// Has room for all that its queue pairs can report: a queue that overflows is lost.
pub(crate) struct CompletionQueue {
    pub(super) device: Arc<Device>,
    channel: *mut Channel,
    pub(super) queue: *mut Cq,
    /// Queue pairs that may still be made.
    seats: AtomicUsize,
}

// SAFETY: libibverbs locks a completion queue, so one thread may poll it while another makes or destroys a queue pair.
unsafe impl Send for CompletionQueue {}
// SAFETY: as above.
unsafe impl Sync for CompletionQueue {}

impl CompletionQueue {
    pub(crate) fn new(device: &Arc<Device>, pairs: usize, core: i32) -> Result<CompletionQueue, String> {
        let (library, pairs) = (device.library, pairs.min(ENTRIES_MAX / (SENDS + RECEIVES)));
        // SAFETY: the context is open.
        let channel = made("making a channel", unsafe { (library.ibv_create_comp_channel)(device.context) })?;
        let mut it =
            CompletionQueue { device: Arc::clone(device), channel, queue: null_mut(), seats: pairs.into() };
        // SAFETY: the descriptor is the channel's own.
        done("making a channel", unsafe { libc::fcntl(it.descriptor(), libc::F_SETFL, libc::O_NONBLOCK) })?;
        let entries = (pairs * (SENDS + RECEIVES)) as i32;
        // SAFETY: the context is open, and the channel is its own.
        let queue = unsafe {
            let vector = core % (*device.context).num_comp_vectors.max(1);
            (library.ibv_create_cq)(device.context, entries, null_mut(), channel, vector)
        };
        it.queue = made("making a completion queue (see ulimit -l)", queue)?;
        Ok(it)
    }

    /// It is readable once a notification has come.
    pub(crate) fn descriptor(&self) -> RawFd {
        // SAFETY: the channel lives as long as this value.
        unsafe { (*self.channel).fd }
    }

    /// Asks for one notification, of the next completion that is added. One that is there already gives none.
    pub(crate) fn ask_to_notify(&self) {
        // SAFETY: the context and the queue live as long as this value. After a failure the links run out of time.
        unsafe { ((*self.device.context).req_notify_cq)(self.queue, 0) };
    }

    /// Takes a notification, if there is one. False if the device is gone, and its descriptor stays readable.
    pub(crate) fn take_notification(&self) -> bool {
        let (library, mut queue, mut context) = (self.device.library, null_mut(), null_mut());
        // SAFETY: it writes two pointers. The first is this queue, since the channel serves no other.
        unsafe {
            if (library.ibv_get_cq_event)(self.channel, &raw mut queue, &raw mut context) == 0 {
                (library.ibv_ack_cq_events)(queue, 1);
                return true;
            }
        }
        matches!(io::Error::last_os_error().kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted)
    }

    /// Gives all completions that there are, each with the mark of its queue pair.
    pub(crate) fn poll(&self, mut each: impl FnMut(u64, Completion)) {
        let mut entries = [Wc::default(); 16];
        loop {
            // SAFETY: the queue lives, and it writes no more entries than there is room for.
            let count = unsafe {
                ((*self.device.context).poll_cq)(self.queue, entries.len() as i32, entries.as_mut_ptr())
            };
            // After a failure the links run out of time.
            let count = usize::try_from(count).unwrap_or(0);
            entries[..count].iter().for_each(|entry| each(entry.wr_id >> 8, self.completion(entry)));
            if count < entries.len() {
                return;
            }
        }
    }

    /// False if there is no room for the completions of one more queue pair.
    pub(super) fn take_seat(&self) -> bool {
        // Only one thread takes seats.
        self.seats.load(Ordering::Relaxed) > 0 && self.seats.fetch_sub(1, Ordering::Relaxed) > 0
    }

    pub(super) fn leave_seat(&self) {
        self.seats.fetch_add(1, Ordering::Relaxed);
    }

    fn completion(&self, entry: &Wc) -> Completion {
        match entry.wr_id as u8 {
            _ if entry.status != 0 => {
                // SAFETY: it returns a static text for any number.
                let status = unsafe { text((self.device.library.ibv_wc_status_str)(entry.status)) };
                Completion::Failed(format!("the device reports: {status}"))
            }
            SEND => Completion::Sent,
            _ if entry.wc_flags & WC_WITH_IMM == 0 => {
                Completion::Failed("the peer sent a message without credits".to_owned())
            }
            buffer => Completion::Received {
                buffer: buffer.into(),
                bytes: entry.byte_len as usize,
                credits: u32::from_be(entry.imm_data),
            },
        }
    }
}

impl Drop for CompletionQueue {
    fn drop(&mut self) {
        // SAFETY: each queue pair keeps this value alive, so none is left. Each notification was acknowledged.
        unsafe {
            if !self.queue.is_null() {
                (self.device.library.ibv_destroy_cq)(self.queue);
            }
            (self.device.library.ibv_destroy_comp_channel)(self.channel);
        }
    }
}
