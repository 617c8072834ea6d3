//! The functions of libibverbs, loaded when they are first needed and never unloaded.

use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::io;
use std::sync::OnceLock;

use super::layouts::{
    AsyncEvent, Channel, Context, Cq, Gid, Listed, Mr, Pd, PortAttr, Qp, QpAttr, QpInitAttr,
};

/// Declares the table, and how it is filled.
macro_rules! functions {
    ($($name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        pub(super) struct Library {
            // SAFETY: each has the signature that `verbs.h` gives its name.
            $(pub(super) $name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
        }

        fn load() -> Result<Library, String> {
            // SAFETY: the name ends with a zero, and the library's initialisers ask nothing of the caller.
            let handle = unsafe { libc::dlopen(c"libibverbs.so.1".as_ptr(), libc::RTLD_NOW) };
            if handle.is_null() {
                // SAFETY: after a failure it returns a text that lasts until this thread's next call.
                return Err(unsafe { text(libc::dlerror()) });
            }
            Ok(Library {
                $($name: {
                    // SAFETY: the handle is open, and the name ends with a zero.
                    let found = unsafe { libc::dlsym(handle, concat!(stringify!($name), "\0").as_ptr().cast()) };
                    if found.is_null() {
                        return Err(concat!("libibverbs.so.1 lacks ", stringify!($name)).to_owned());
                    }
                    type Function = unsafe extern "C" fn($($argument),*) $(-> $result)?;
                    // SAFETY: it is the address of a function with this signature, in a library that stays loaded.
                    unsafe { std::mem::transmute::<*mut c_void, Function>(found) }
                },)*
            })
        }
    };
}

functions! {
    ibv_get_device_list(*mut c_int) -> *mut *mut Listed;
    ibv_free_device_list(*mut *mut Listed);
    ibv_get_device_name(*mut Listed) -> *const c_char;
    ibv_open_device(*mut Listed) -> *mut Context;
    ibv_close_device(*mut Context) -> c_int;
    ibv_get_async_event(*mut Context, *mut AsyncEvent) -> c_int;
    ibv_ack_async_event(*mut AsyncEvent);
    ibv_query_port(*mut Context, u8, *mut PortAttr) -> c_int;
    ibv_query_gid(*mut Context, u8, c_int, *mut Gid) -> c_int;
    ibv_alloc_pd(*mut Context) -> *mut Pd;
    ibv_dealloc_pd(*mut Pd) -> c_int;
    ibv_reg_mr(*mut Pd, *mut c_void, usize, c_int) -> *mut Mr;
    ibv_dereg_mr(*mut Mr) -> c_int;
    ibv_create_comp_channel(*mut Context) -> *mut Channel;
    ibv_destroy_comp_channel(*mut Channel) -> c_int;
    ibv_create_cq(*mut Context, c_int, *mut c_void, *mut Channel, c_int) -> *mut Cq;
    ibv_destroy_cq(*mut Cq) -> c_int;
    ibv_get_cq_event(*mut Channel, *mut *mut Cq, *mut *mut c_void) -> c_int;
    ibv_ack_cq_events(*mut Cq, c_uint);
    ibv_create_qp(*mut Pd, *mut QpInitAttr) -> *mut Qp;
    ibv_modify_qp(*mut Qp, *mut QpAttr, c_int) -> c_int;
    ibv_destroy_qp(*mut Qp) -> c_int;
    ibv_wc_status_str(u32) -> *const c_char;
}

/// The library, or why it cannot be loaded.
pub(super) fn library() -> Result<&'static Library, String> {
    static LOADED: OnceLock<Result<Library, String>> = OnceLock::new();
    LOADED.get_or_init(load).as_ref().map_err(Clone::clone)
}

/// A copy of a text of C.
///
/// # Safety
/// `at` is null, or the address of bytes that end with a zero.
pub(super) unsafe fn text(at: *const c_char) -> String {
    // SAFETY: the caller's promise.
    if at.is_null() { String::new() } else { unsafe { CStr::from_ptr(at) }.to_string_lossy().into_owned() }
}

/// The result of a function that returns null and sets `errno` when it fails.
pub(super) fn made<T>(doing: &str, result: *mut T) -> Result<*mut T, String> {
    if result.is_null() { Err(format!("{doing}: {}", io::Error::last_os_error())) } else { Ok(result) }
}

/// The result of a function that returns the number of its error. Some providers return -1 and set `errno`.
pub(super) fn done(doing: &str, result: c_int) -> Result<(), String> {
    match result {
        0 => Ok(()),
        -1 => Err(format!("{doing}: {}", io::Error::last_os_error())),
        number => Err(format!("{doing}: {}", io::Error::from_raw_os_error(number.saturating_abs()))),
    }
}
