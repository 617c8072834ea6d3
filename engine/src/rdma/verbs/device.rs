//! An open device with its protection domain, and what its port says.

use std::fmt;
use std::ptr::null_mut;

use super::layouts::{Context, Gid, LINK_LAYER_ETHERNET, PORT_ACTIVE, Pd, PortAttr};
use super::library::{Library, done, library, made, text};

/// What keeps a host from opening a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Missing {
    /// libibverbs, in the loader's words.
    Library(String),
    /// The device; the host has `others`.
    Device { name: String, others: Vec<String> },
    /// The right to use it, or its port, in the system's words.
    Access(String),
    /// The entry of the port's table of addresses, which has so many.
    Gid { index: u8, entries: i32 },
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Missing::Library(why) | Missing::Access(why) => f.write_str(why),
            Missing::Device { name, others } if others.is_empty() => {
                write!(f, "no device {name}: this host shows no RDMA device")
            }
            Missing::Device { name, others } => {
                write!(f, "no device {name}: this host has {}", others.join(", "))
            }
            Missing::Gid { index, entries } => write!(f, "no GID {index}: the port's table has {entries}"),
        }
    }
}

/// A port as it is now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Port {
    pub(crate) is_active: bool,
    pub(crate) is_ethernet: bool,
    /// All zeros if the entry is empty.
    pub(crate) gid: [u8; 16],
    pub(crate) lid: u16,
    /// From 1 for 256 bytes to 5 for 4096.
    pub(crate) mtu: u8,
}

/// One port of one device.
pub(crate) struct Device {
    pub(super) library: &'static Library,
    pub(super) context: *mut Context,
    pub(super) domain: *mut Pd,
    pub(super) port_number: u8,
    pub(super) gid_index: u8,
}

// SAFETY: libibverbs lets any thread use a context and a protection domain, also at the same time.
unsafe impl Send for Device {}
// SAFETY: as above.
unsafe impl Sync for Device {}

impl Device {
    /// `named` is `NAME` for its first port, or `NAME:PORT`.
    pub(crate) fn open(named: &str, gid_index: u8) -> Result<Device, Missing> {
        let with_port = named.split_once(':').and_then(|(name, port)| Some((name, port.parse().ok()?)));
        let (name, port_number) = with_port.unwrap_or((named, 1));
        let library = library().map_err(Missing::Library)?;
        let context = open_context(library, name)?;
        let mut device = Device { library, context, domain: null_mut(), port_number, gid_index };
        // SAFETY: the context is open.
        let domain = unsafe { (library.ibv_alloc_pd)(context) };
        device.domain = made("making a protection domain", domain).map_err(Missing::Access)?;
        device.port().map(|_| device)
    }

    /// Asks anew: a cable or an address may come and go.
    pub(crate) fn port(&self) -> Result<Port, Missing> {
        let (mut port, mut gid, number) = (PortAttr::default(), Gid::default(), self.port_number);
        // SAFETY: the context is open, and `port` is at least as large as what is written.
        let result = unsafe { (self.library.ibv_query_port)(self.context, number, &raw mut port) };
        done(&format!("asking for port {number}"), result).map_err(Missing::Access)?;
        let index = i32::from(self.gid_index);
        if index >= port.gid_tbl_len {
            return Err(Missing::Gid { index: self.gid_index, entries: port.gid_tbl_len });
        }
        // SAFETY: likewise. Some releases fail for an empty entry, and leave the zeros that others write.
        unsafe { (self.library.ibv_query_gid)(self.context, number, index, &raw mut gid) };
        Ok(Port {
            is_active: port.state == PORT_ACTIVE,
            is_ethernet: port.link_layer == LINK_LAYER_ETHERNET,
            gid: gid.0,
            lid: port.lid,
            mtu: port.active_mtu as u8,
        })
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        // SAFETY: whatever was made from them keeps this value alive, so it is gone.
        unsafe {
            if !self.domain.is_null() {
                (self.library.ibv_dealloc_pd)(self.domain);
            }
            (self.library.ibv_close_device)(self.context);
        }
    }
}

fn open_context(library: &Library, name: &str) -> Result<*mut Context, Missing> {
    let mut count = 0;
    // SAFETY: it writes one number. A kernel without RDMA gives null.
    let list = unsafe { (library.ibv_get_device_list)(&raw mut count) };
    if list.is_null() {
        return Err(Missing::Device { name: name.to_owned(), others: Vec::new() });
    }
    // SAFETY: the list has `count` devices, which last until it is freed. An open context outlasts that.
    unsafe {
        let devices = std::slice::from_raw_parts(list, count as usize);
        let others: Vec<String> = devices.iter().map(|it| text((library.ibv_get_device_name)(*it))).collect();
        let doing = format!("opening {name}");
        let opened = match others.iter().position(|other| other == name) {
            Some(at) => made(&doing, (library.ibv_open_device)(devices[at])).map_err(Missing::Access),
            None => Err(Missing::Device { name: name.to_owned(), others }),
        };
        (library.ibv_free_device_list)(list);
        opened
    }
}
