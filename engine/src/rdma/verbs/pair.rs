//! A reliable queue pair with its registered buffers. The peer gets no right to any memory (Q4).
//!
//! Invariant: the buffers live until the queue pair is destroyed. The device writes to them, so no reference to them
//! is ever made.

use std::alloc::{self, Layout};
use std::ptr::null_mut;
use std::sync::Arc;

use super::device::Port;
use super::layouts::{
    ACCESS_LOCAL_WRITE, AhAttr, Gid, Mr, QPS_INIT, QPS_RTR, QPS_RTS, QPT_RC, Qp, QpAttr, QpInitAttr, RecvWr,
    SEND_INLINE, SendWr, Sge, TO_INIT, TO_RTR, TO_RTS, WR_SEND_WITH_IMM,
};
use super::library::{done, made};
use super::queue::{CompletionQueue, SEND};
use crate::rdma::note::Endpoint;
use crate::rdma::stream::{BUFFER_BYTES, CREDITS, Queues, RECEIVES, SENDS};

/// The memory that one link locks: the buffers for receiving, then those for sending.
pub(crate) const PAIR_BYTES: usize = (RECEIVES + CREDITS) * BUFFER_BYTES;

/// Whole pages, since the kernel locks no less.
const BUFFERS: Layout = match Layout::from_size_align(PAIR_BYTES, 4096) {
    Ok(layout) => layout,
    Err(_) => panic!("a page is a power of two"),
};

/// One end. Making, connecting and dropping it block.
pub(crate) struct Pair {
    queue: Arc<CompletionQueue>,
    buffers: *mut u8,
    region: *mut Mr,
    pair: *mut Qp,
    /// What its completions are known by: 56 bits.
    mark: u64,
    own: Endpoint,
    port: Port,
    /// A message of at most so many bytes goes with its request, which spares the device a read of memory.
    inline_bytes: usize,
}

// SAFETY: it owns what it points to, and libibverbs ties none of that to a thread.
unsafe impl Send for Pair {}

impl Pair {
    /// With all its receives posted.
    pub(crate) fn new(queue: &Arc<CompletionQueue>, mark: u64) -> Result<Pair, String> {
        let (device, library) = (&queue.device, queue.device.library);
        let port = device.port().map_err(|missing| missing.to_string())?;
        if !port.is_active || port.gid == [0; 16] {
            return Err("the port is down, or rdma_gid_index names an empty entry".to_owned());
        }
        // Packets of an earlier queue pair with the same number may still be on their way.
        let sequence = getrandom::u32().map_err(|error| format!("drawing a number: {error}"))? >> 8;
        if !queue.take_seat() {
            return Err("the core has too many queue pairs".to_owned());
        }
        // SAFETY: the layout is not empty.
        let buffers = unsafe { alloc::alloc_zeroed(BUFFERS) };
        if buffers.is_null() {
            alloc::handle_alloc_error(BUFFERS);
        }
        let own = Endpoint { gid: port.gid, lid: port.lid, pair: 0, sequence, mtu: port.mtu };
        let (region, pair) = (null_mut(), null_mut());
        let mut it =
            Pair { queue: Arc::clone(queue), buffers, region, pair, mark, own, port, inline_bytes: 0 };
        // SAFETY: the domain lives, and the buffers outlive the region.
        let region =
            unsafe { (library.ibv_reg_mr)(device.domain, buffers.cast(), PAIR_BYTES, ACCESS_LOCAL_WRITE) };
        it.region = made("locking memory (see ulimit -l)", region)?;
        let mut wanted = QpInitAttr {
            qp_context: 0,
            send_cq: queue.queue,
            recv_cq: queue.queue,
            srq: 0,
            cap: [SENDS as u32, RECEIVES as u32, 1, 1, 0],
            qp_type: QPT_RC,
            sq_sig_all: 1,
        };
        // No call tells how much a device takes inline.
        for inline_bytes in [220, 0] {
            wanted.cap[4] = inline_bytes;
            // SAFETY: the domain and the completion queue outlive the queue pair.
            it.pair = unsafe { (library.ibv_create_qp)(device.domain, &raw mut wanted) };
            if !it.pair.is_null() {
                it.inline_bytes = inline_bytes as usize;
                break;
            }
        }
        made("making a queue pair", it.pair)?;
        // SAFETY: it was just made.
        it.own.pair = unsafe { (*it.pair).qp_num };
        it.modify(
            QpAttr {
                qp_state: QPS_INIT,
                port_num: device.port_number,
                pkeys_and_draining: [device.settings.rdma_pkey_index, 0, 0],
                ..QpAttr::default()
            },
            TO_INIT,
        )?;
        (0..RECEIVES).try_for_each(|buffer| it.receive(buffer))?;
        Ok(it)
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        self.own
    }

    pub(crate) fn connect(&mut self, theirs: &Endpoint) -> Result<(), String> {
        let settings = &self.queue.device.settings;
        let timeout: u8 =
            settings.rdma_ack_timeout.div_ceil(4096).next_power_of_two().ilog2().clamp(1, 31) as u8;
        let ah_attr = AhAttr {
            dgid: Gid(theirs.gid),
            sgid_index: self.port.gid_index,
            traffic_class_and_padding: [settings.rdma_traffic_class, 0],
            level_path_and_rate: [settings.rdma_service_level, 0, 0],
            // On Ethernet it is the TTL of IP. On InfiniBand more than 1 asks for a router.
            hop_limit: if self.port.is_ethernet { 64 } else { 1 },
            dlid: theirs.lid,
            is_global: 1,
            port_num: self.queue.device.port_number,
            ..AhAttr::default()
        };
        let receiving = QpAttr {
            qp_state: QPS_RTR,
            path_mtu: self.own.mtu.min(theirs.mtu).into(),
            rq_psn: theirs.sequence,
            dest_qp_num: theirs.pair,
            ah_attr,
            min_rnr_timer: 12,
            ..QpAttr::default()
        };
        self.modify(receiving, TO_RTR)?;
        // A lost packet is sent again seven times. Credits leave no message without a receive, so that
        // is not retried: it would hide a fault.
        let sending = QpAttr {
            qp_state: QPS_RTS,
            sq_psn: self.own.sequence,
            timeout,
            retry_cnt: 7,
            rnr_retry: 0,
            ..QpAttr::default()
        };
        self.modify(sending, TO_RTS)
    }

    fn modify(&mut self, mut to: QpAttr, fields: i32) -> Result<(), String> {
        // SAFETY: the queue pair lives, and `to` is whole.
        let result = unsafe { (self.queue.device.library.ibv_modify_qp)(self.pair, &raw mut to, fields) };
        done("connecting a queue pair", result)
    }

    /// The address of `bytes` bytes of a buffer, from byte `from` on.
    fn at(&self, buffer: usize, from: usize, bytes: usize) -> *mut u8 {
        assert!(buffer < RECEIVES + CREDITS && from + bytes <= BUFFER_BYTES, "outside of buffer {buffer}");
        self.buffers.wrapping_add(buffer * BUFFER_BYTES + from)
    }

    fn piece(&self, at: *mut u8, bytes: usize) -> Sge {
        // SAFETY: the region lives as long as this value.
        let lkey = unsafe { (*self.region).lkey };
        Sge { addr: at.expose_provenance() as u64, length: bytes as u32, lkey }
    }
}

impl Queues for Pair {
    fn send(&mut self, buffer: usize, bytes: &[u8], credits: u32) -> Result<(), String> {
        let at = self.at(RECEIVES + buffer, 0, bytes.len());
        let (mut piece, mut refused) = (self.piece(at, bytes.len()), null_mut());
        let mut request = SendWr {
            wr_id: self.mark << 8 | u64::from(SEND),
            next: 0,
            sg_list: &raw mut piece,
            // To some devices a piece of no bytes means 2 GiB.
            num_sge: i32::from(!bytes.is_empty()),
            opcode: WR_SEND_WITH_IMM,
            send_flags: if (1..=self.inline_bytes).contains(&bytes.len()) { SEND_INLINE } else { 0 },
            imm_data: credits.to_be(),
            of_other_opcodes: [0; 11],
        };
        // SAFETY: `at` has checked the bounds, and the stream names no buffer that the device reads. The library
        // copies the request.
        let result = unsafe {
            at.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
            ((*self.queue.device.context).post_send)(self.pair, &raw mut request, &raw mut refused)
        };
        done("posting a send", result)
    }

    fn receive(&mut self, buffer: usize) -> Result<(), String> {
        let (mut piece, mut refused) =
            (self.piece(self.at(buffer, 0, BUFFER_BYTES), BUFFER_BYTES), null_mut());
        let wr_id = self.mark << 8 | buffer as u64;
        let mut request = RecvWr { wr_id, next: 0, sg_list: &raw mut piece, num_sge: 1 };
        // SAFETY: the buffer outlives the queue pair. The library copies the request.
        let result = unsafe {
            ((*self.queue.device.context).post_recv)(self.pair, &raw mut request, &raw mut refused)
        };
        done("posting a receive", result)
    }

    fn copy(&self, buffer: usize, from: usize, to: &mut [u8]) {
        // SAFETY: `at` checks the bounds, and the device has finished with this buffer.
        unsafe { self.at(buffer, from, to.len()).copy_to_nonoverlapping(to.as_mut_ptr(), to.len()) };
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        let library = self.queue.device.library;
        // SAFETY: each is given up once, after what uses it. If the device keeps one, the buffers are leaked.
        unsafe {
            if (self.pair.is_null() || (library.ibv_destroy_qp)(self.pair) == 0)
                && (self.region.is_null() || (library.ibv_dereg_mr)(self.region) == 0)
            {
                alloc::dealloc(self.buffers, BUFFERS);
            }
        }
        self.queue.leave_seat();
    }
}
