//! Whether this host's clock may stand still, which leases do not survive (P11).

use super::facts::field;
use super::judge::{Finding, good};
use crate::config::Config;

/// None unless the file has turned leases on, and the host is a virtual machine.
pub(super) fn leases_finding(config: &Config) -> Option<Finding> {
    let cpus: String = std::fs::read_to_string("/proc/cpuinfo").ok()?.replace('\t', "");
    let is_virtual: bool = field(&cpus, "flags")?.split(' ').any(|flag| flag == "hypervisor");
    (config.federation.leases && is_virtual).then(|| {
        good("leases", "on, in a virtual machine")
            .warn("after a pause or a move, a leader may answer a stale read", "remove [federation] leases")
    })
}
