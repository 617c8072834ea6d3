//! The structures and numbers of `infiniband/verbs.h`. A structure that the library allocates is declared only up to
//! the last field that is read here.
//!
//! The sizes and offsets at the end are what a C compiler prints for the header of rdma-core 44 on a 64-bit host.

use std::ffi::{c_char, c_int, c_void};
use std::mem::offset_of;

/// `ibv_context`. The functions of the fast path are inline in C, and call through these pointers.
#[repr(C)]
pub(super) struct Context {
    pub(super) device: *mut Listed,
    _before: [usize; 11],
    // SAFETY: each has the signature of its field in `ibv_context_ops`.
    pub(super) poll_cq: unsafe extern "C" fn(*mut Cq, c_int, *mut Wc) -> c_int,
    pub(super) req_notify_cq: unsafe extern "C" fn(*mut Cq, c_int) -> c_int,
    _between: [usize; 12],
    pub(super) post_send: unsafe extern "C" fn(*mut Qp, *mut SendWr, *mut *mut SendWr) -> c_int,
    pub(super) post_recv: unsafe extern "C" fn(*mut Qp, *mut RecvWr, *mut *mut RecvWr) -> c_int,
    _further: [usize; 5],
    _cmd_fd: c_int,
    pub(super) async_fd: c_int,
    pub(super) num_comp_vectors: c_int,
}

/// `ibv_device`
#[repr(C)]
pub(super) struct Listed {
    _before: [usize; 2],
    _types_and_name: [u8; 72],
    pub(super) dev_name: [c_char; 64],
}

/// `ibv_async_event`
#[derive(Default)]
#[repr(C)]
pub(super) struct AsyncEvent {
    _element: usize,
    pub(super) event_type: u32,
}

/// `ibv_pd` and `ibv_cq`, of which nothing is read.
pub(super) type Pd = c_void;
pub(super) type Cq = c_void;

/// `ibv_comp_channel`
#[repr(C)]
pub(super) struct Channel {
    _context: usize,
    pub(super) fd: c_int,
}

/// `ibv_mr`
#[repr(C)]
pub(super) struct Mr {
    _before: [usize; 4],
    _handle: u32,
    pub(super) lkey: u32,
}

/// `ibv_qp`
#[repr(C)]
pub(super) struct Qp {
    _before: [usize; 6],
    _handle: u32,
    pub(super) qp_num: u32,
}

/// `ibv_port_attr`, with room for what later releases add.
#[derive(Default)]
#[repr(C)]
pub(super) struct PortAttr {
    pub(super) state: u32,
    _max_mtu: u32,
    pub(super) active_mtu: u32,
    pub(super) gid_tbl_len: c_int,
    _counters: [u16; 9],
    pub(super) lid: u16,
    _between: [u8; 10],
    pub(super) link_layer: u8,
    _later: [u64; 8],
}

/// `ibv_gid`
#[derive(Clone, Copy, Default)]
#[repr(C, align(8))]
pub(super) struct Gid(pub(super) [u8; 16]);

/// `ibv_wc`
#[derive(Clone, Copy, Default)]
#[repr(C)]
pub(super) struct Wc {
    pub(super) wr_id: u64,
    pub(super) status: u32,
    _opcode_and_vendor_err: [u32; 2],
    pub(super) byte_len: u32,
    /// Big-endian.
    pub(super) imm_data: u32,
    _pairs: [u32; 2],
    pub(super) wc_flags: u32,
    _path: [u16; 3],
}

/// `ibv_qp_init_attr`
#[repr(C)]
pub(super) struct QpInitAttr {
    pub(super) qp_context: usize,
    pub(super) send_cq: *mut Cq,
    pub(super) recv_cq: *mut Cq,
    pub(super) srq: usize,
    /// Sends, receives, pieces of a send, pieces of a receive, inline bytes.
    pub(super) cap: [u32; 5],
    pub(super) qp_type: u32,
    pub(super) sq_sig_all: c_int,
}

/// `ibv_ah_attr`, with its `ibv_global_route`.
#[derive(Default)]
#[repr(C)]
pub(super) struct AhAttr {
    pub(super) dgid: Gid,
    pub(super) flow_label: u32,
    pub(super) sgid_index: u8,
    pub(super) hop_limit: u8,
    pub(super) traffic_class_and_padding: [u8; 2],
    pub(super) dlid: u16,
    pub(super) level_path_and_rate: [u8; 3],
    pub(super) is_global: u8,
    pub(super) port_num: u8,
}

/// `ibv_qp_attr`
#[derive(Default)]
#[repr(C)]
pub(super) struct QpAttr {
    pub(super) qp_state: u32,
    pub(super) cur_qp_state: u32,
    pub(super) path_mtu: u32,
    pub(super) migration_and_qkey: [u32; 2],
    pub(super) rq_psn: u32,
    pub(super) sq_psn: u32,
    pub(super) dest_qp_num: u32,
    pub(super) qp_access_flags: u32,
    pub(super) cap: [u32; 5],
    pub(super) ah_attr: AhAttr,
    pub(super) alt_ah_attr: AhAttr,
    pub(super) pkeys_and_draining: [u16; 3],
    pub(super) max_rd_atomic: u8,
    pub(super) max_dest_rd_atomic: u8,
    pub(super) min_rnr_timer: u8,
    pub(super) port_num: u8,
    pub(super) timeout: u8,
    pub(super) retry_cnt: u8,
    pub(super) rnr_retry: u8,
    pub(super) alt_port_and_timeout: [u8; 2],
    pub(super) rate_limit: u32,
}

/// `ibv_sge`
#[repr(C)]
pub(super) struct Sge {
    pub(super) addr: u64,
    pub(super) length: u32,
    pub(super) lkey: u32,
}

/// `ibv_send_wr`
#[repr(C)]
pub(super) struct SendWr {
    pub(super) wr_id: u64,
    pub(super) next: usize,
    pub(super) sg_list: *mut Sge,
    pub(super) num_sge: c_int,
    pub(super) opcode: u32,
    pub(super) send_flags: u32,
    /// Big-endian.
    pub(super) imm_data: u32,
    pub(super) of_other_opcodes: [u64; 11],
}

/// `ibv_recv_wr`
#[repr(C)]
pub(super) struct RecvWr {
    pub(super) wr_id: u64,
    pub(super) next: usize,
    pub(super) sg_list: *mut Sge,
    pub(super) num_sge: c_int,
}

pub(super) const PORT_ACTIVE: u32 = 4;
pub(super) const LINK_LAYER_ETHERNET: u8 = 2;
pub(super) const ACCESS_LOCAL_WRITE: c_int = 1;
pub(super) const QPT_RC: u32 = 2;
pub(super) const QPS_INIT: u32 = 1;
pub(super) const QPS_RTR: u32 = 2;
pub(super) const QPS_RTS: u32 = 3;
pub(super) const WR_SEND_WITH_IMM: u32 = 3;
pub(super) const SEND_INLINE: u32 = 1 << 3;
/// `CQ_ERR` and `DEVICE_FATAL`.
pub(super) const FATAL_EVENTS: [u32; 2] = [0, 8];
pub(super) const WC_WITH_IMM: u32 = 2;
/// `STATE`, `ACCESS_FLAGS`, `PKEY_INDEX` and `PORT`.
pub(super) const TO_INIT: c_int = 1 | 1 << 3 | 1 << 4 | 1 << 5;
/// `STATE`, `AV`, `PATH_MTU`, `RQ_PSN`, `MIN_RNR_TIMER`, `MAX_DEST_RD_ATOMIC` and `DEST_QPN`.
pub(super) const TO_RTR: c_int = 1 | 1 << 7 | 1 << 8 | 1 << 12 | 1 << 15 | 1 << 17 | 1 << 20;
/// `STATE`, `TIMEOUT`, `RETRY_CNT`, `RNR_RETRY`, `MAX_QP_RD_ATOMIC` and `SQ_PSN`.
pub(super) const TO_RTS: c_int = 1 | 1 << 9 | 1 << 10 | 1 << 11 | 1 << 13 | 1 << 16;

#[cfg(target_pointer_width = "64")]
const _: () = {
    assert!(offset_of!(Context, poll_cq) == 96 && offset_of!(Context, req_notify_cq) == 104);
    assert!(offset_of!(Context, post_send) == 208 && offset_of!(Context, post_recv) == 216);
    assert!(
        offset_of!(Context, async_fd) == 268
            && offset_of!(Listed, dev_name) == 88
            && size_of::<AsyncEvent>() == 16
    );
    assert!(offset_of!(Channel, fd) == 8 && offset_of!(Mr, lkey) == 36 && offset_of!(Qp, qp_num) == 52);
    assert!(offset_of!(PortAttr, lid) == 34 && offset_of!(PortAttr, link_layer) == 46);
    assert!(size_of::<Wc>() == 48 && offset_of!(Wc, byte_len) == 20 && offset_of!(Wc, wc_flags) == 36);
    assert!(size_of::<QpInitAttr>() == 64 && offset_of!(QpInitAttr, qp_type) == 52);
    assert!(
        size_of::<AhAttr>() == 32 && offset_of!(AhAttr, dlid) == 24 && offset_of!(AhAttr, port_num) == 30
    );
    assert!(size_of::<QpAttr>() == 144 && offset_of!(QpAttr, rq_psn) == 20);
    assert!(offset_of!(QpAttr, ah_attr) == 56 && offset_of!(QpAttr, min_rnr_timer) == 128);
    assert!(size_of::<SendWr>() == 128 && offset_of!(SendWr, imm_data) == 36 && size_of::<RecvWr>() == 32);
};
