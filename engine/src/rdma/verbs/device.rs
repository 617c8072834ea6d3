//! An open device with its protection domain, and what its port says.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::ptr::null_mut;

use super::layouts::{
    AsyncEvent, Context, FATAL_EVENTS, Gid, LINK_LAYER_ETHERNET, PORT_ACTIVE, Pd, PortAttr,
};
use super::library::{Library, done, library, made, text};
use crate::config::FederationSection;

/// What keeps a host from opening a device.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Missing {
    /// libibverbs, in the loader's words.
    #[error("{0}")]
    Library(String),
    /// The device; the host has `others`.
    #[error(fmt = no_device)]
    Device { name: String, others: Vec<String> },
    /// The right to use it, or its port, in the system's words.
    #[error("{0}")]
    Access(String),
    /// The entry of the port's table of addresses, which has so many.
    #[error("no GID {index}: the port's table has {entries}")]
    Gid { index: u8, entries: i32 },
}

fn no_device(name: &str, others: &[String], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match others {
        [] => write!(f, "no device {name}: this host shows no RDMA device"),
        _ => write!(f, "no device {name}: this host has {}", others.join(", ")),
    }
}

/// A port as it is now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Port {
    pub(crate) is_active: bool,
    pub(crate) is_ethernet: bool,
    /// All zeros if the entry is empty.
    pub(crate) gid: [u8; 16],
    pub(crate) gid_index: u8,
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
    pub(super) settings: FederationSection,
    /// Where the kernel names the types of the port's GIDs.
    gid_types: PathBuf,
    /// The kernel removes this first, and then waits for all who have the device open.
    node: Option<PathBuf>,
}

// SAFETY: libibverbs lets any thread use a context and a protection domain, also at the same time.
unsafe impl Send for Device {}
// SAFETY: as above.
unsafe impl Sync for Device {}

impl Device {
    /// `rdma_device` is `NAME` for its first port, or `NAME:PORT`.
    pub(crate) fn open(settings: &FederationSection) -> Result<Device, Missing> {
        let named: &str = &settings.rdma_device;
        let with_port = named.split_once(':').and_then(|(name, port)| Some((name, port.parse().ok()?)));
        let (name, port_number) = with_port.unwrap_or((named, 1));
        let library = library().map_err(Missing::Library)?;
        let context = open_context(library, name)?;
        // SAFETY: the context is open, and keeps its device and its descriptor.
        let (node, unblocked) = unsafe {
            (
                text((*(*context).device).dev_name.as_ptr()),
                libc::fcntl((*context).async_fd, libc::F_SETFL, libc::O_NONBLOCK),
            )
        };
        let node = Some(Path::new("/sys/class/infiniband_verbs").join(node)).filter(|node| node.exists());
        let gid_types = format!("/sys/class/infiniband/{name}/ports/{port_number}/gid_attrs/types").into();
        let mut device = Device {
            library,
            context,
            domain: null_mut(),
            port_number,
            settings: settings.clone(),
            gid_types,
            node,
        };
        done("watching the device", unblocked).map_err(Missing::Access)?;
        // SAFETY: the context is open.
        let domain = unsafe { (library.ibv_alloc_pd)(context) };
        device.domain = made("making a protection domain", domain).map_err(Missing::Access)?;
        device.port().map(|_| device)
    }

    /// Asks anew: a cable or an address may come and go.
    pub(crate) fn port(&self) -> Result<Port, Missing> {
        let (mut port, number) = (PortAttr::default(), self.port_number);
        // SAFETY: the context is open, and `port` is at least as large as what is written.
        let result = unsafe { (self.library.ibv_query_port)(self.context, number, &raw mut port) };
        done(&format!("asking for port {number}"), result).map_err(Missing::Access)?;
        let gid_index: u8 = u8::try_from(self.settings.rdma_gid_index)
            .unwrap_or_else(|_| self.choose_gid(port.gid_tbl_len as usize));
        if i32::from(gid_index) >= port.gid_tbl_len {
            return Err(Missing::Gid { index: gid_index, entries: port.gid_tbl_len });
        }
        Ok(Port {
            is_active: port.state == PORT_ACTIVE,
            is_ethernet: port.link_layer == LINK_LAYER_ETHERNET,
            gid: self.gid(gid_index).octets(),
            gid_index,
            lid: port.lid,
            mtu: port.active_mtu as u8,
        })
    }

    /// Takes the device's events. True if it was reset or removed, and must be opened anew.
    pub(crate) fn has_failed(&self) -> bool {
        let mut event = AsyncEvent::default();
        // SAFETY: the context is open, and it writes one event.
        while unsafe { (self.library.ibv_get_async_event)(self.context, &raw mut event) } == 0 {
            // SAFETY: each event is acknowledged once.
            unsafe { (self.library.ibv_ack_async_event)(&raw mut event) };
            if FATAL_EVENTS.contains(&event.event_type) {
                return true;
            }
        }
        self.node.as_ref().is_some_and(|node| matches!(node.try_exists(), Ok(false)))
    }

    fn gid(&self, index: u8) -> Ipv6Addr {
        let mut gid = Gid::default();
        // SAFETY: the context is open. Some releases fail for an empty entry, and leave the zeros that others write.
        unsafe { (self.library.ibv_query_gid)(self.context, self.port_number, index.into(), &raw mut gid) };
        gid.0.into()
    }

    fn choose_gid(&self, entries: usize) -> u8 {
        let is_v2 = |index: u8| {
            std::fs::read_to_string(self.gid_types.join(index.to_string()))
                .is_ok_and(|kind| kind.contains("v2"))
        };
        let table = (0..=u8::MAX)
            .take(entries)
            .map(|index| (index, self.gid(index)))
            .filter(|(_, gid)| !gid.is_unspecified());
        let replicas: Vec<IpAddr> =
            self.settings.replicas.iter().filter_map(|peer| peer.address.host.parse().ok()).collect();
        best_gid(table.map(|(index, gid)| (index, gid, is_v2(index))), &replicas)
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

/// Only RoCE v2 passes routers, and only with an address that is not link-local.
fn best_gid(table: impl Iterator<Item = (u8, Ipv6Addr, bool)>, replicas: &[IpAddr]) -> u8 {
    let drawbacks = |&(_, gid, is_v2): &(u8, Ipv6Addr, bool)| {
        [
            !is_v2,
            !replicas.contains(&gid.to_canonical()),
            gid.is_unicast_link_local(),
            gid.to_ipv4_mapped().is_none(),
        ]
    };
    table.min_by_key(drawbacks).map_or(0, |(index, ..)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gid_is_of_roce_v2_and_of_the_replicas_own_address() {
        let addresses = ["fe80::1", "::ffff:10.0.0.1", "::ffff:10.1.0.1"];
        let table =
            (0..6).map(|index| (index, addresses[usize::from(index / 2)].parse().unwrap(), index % 2 == 1));
        assert_eq!([best_gid(table.clone(), &[]), best_gid(table, &["10.1.0.1".parse().unwrap()])], [3, 5]);
    }
}
