//! Whether this host has what `transport = "rdma"` needs: the library, the device and locked memory.

use std::net::Ipv6Addr;

use super::facts::Limit;
use super::judge::{Finding, good};
use crate::config::{Config, show_bytes};
use crate::rdma::{Device, Missing, PAIR_BYTES, Port};

/// None where RDMA is off: then the library is not even loaded.
pub(crate) fn rdma_findings(config: &Config, memlock: Limit) -> Vec<Finding> {
    let Some(name) = config.federation.rdma() else { return Vec::new() };
    let port = Device::open(&config.federation).and_then(|device| device.port());
    // A cluster may grow while it runs, so there is room for four peers at least.
    let links = config.federation.replicas.len().saturating_sub(1).max(4) * (config.cores.shard_count() + 1);
    vec![device(name, port), memory(links as u64, memlock)]
}

/// Nothing here is fatal, because TCP serves instead (H7).
fn device(name: &str, port: Result<Port, Missing>) -> Finding {
    const GIDS: &str = "set [federation] rdma_gid_index to an entry that `ibv_devinfo -v` lists";
    const SERVICE: &str = "a service needs the drop-in rdma.conf, a container --device /dev/infiniband";
    let port = match port {
        Ok(port) => port,
        Err(missing) => {
            let (wrong, mend) = match missing {
                Missing::Library(_) => {
                    ("libibverbs is missing", "sudo apt-get install libibverbs1 ibverbs-providers".to_owned())
                }
                Missing::Device { .. } => (
                    "the RDMA device is missing",
                    format!("name one that `ibv_devices` lists, and install ibverbs-providers; {SERVICE}"),
                ),
                Missing::Access(_) => (
                    "the RDMA device cannot be used",
                    format!("check its port and /dev/infiniband; {SERVICE}"),
                ),
                Missing::Gid { .. } => ("the GID is missing", GIDS.to_owned()),
            };
            return good("rdma", missing.to_string()).warn(
                format!("{wrong}, so links stay on TCP"),
                format!("{mend}; or set transport = \"tcp\""),
            );
        }
    };
    let kind = if port.is_ethernet { "RoCE" } else { "InfiniBand" };
    let (gid, mtu) = (Ipv6Addr::from(port.gid), 128_u32 << port.mtu.min(5));
    let finding = good("rdma", format!("{name}, {kind}, MTU {mtu}, GID {} is {gid}", port.gid_index));
    if !port.is_active {
        finding.warn("the port is down, so links stay on TCP", "check the cable and `rdma link`")
    } else if gid.is_unspecified() {
        finding.warn("that entry is empty, so links stay on TCP", GIDS)
    } else {
        finding
    }
}

fn memory(links: u64, memlock: Limit) -> Finding {
    // A link that is replaced has two queue pairs for a moment.
    let needed = 2 * links * PAIR_BYTES as u64;
    let finding = good("rdma memory", format!("{links} links may lock {}", show_bytes(needed)));
    if memlock.allows(needed) {
        return finding;
    }
    let wrong = "the limit of locked memory is lower, and links beyond it stay on TCP";
    finding.warn(wrong, "ulimit -l unlimited (systemd: LimitMEMLOCK=infinity)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::Verdict;

    #[test]
    fn h7_what_is_missing_is_named_and_keeps_no_replica_down() {
        let judged = |missing| device("mlx5_0", Err(missing));
        let library = judged(Missing::Library("libibverbs.so.1: cannot open".to_owned()));
        assert_eq!((library.verdict, library.mend.contains("libibverbs1")), (Verdict::Warning, true));
        let other = judged(Missing::Device { name: "mlx5_0".to_owned(), others: vec!["rxe0".to_owned()] });
        assert_eq!(
            (other.verdict, &*other.found),
            (Verdict::Warning, "no device mlx5_0: this host has rxe0")
        );
    }

    #[test]
    fn what_may_come_later_is_a_warning() {
        let port = Port { is_active: true, is_ethernet: true, gid: [1; 16], gid_index: 1, lid: 0, mtu: 3 };
        let ports = [port, Port { is_active: false, ..port }, Port { gid: [0; 16], ..port }];
        let verdicts = ports.map(|port| device("rxe0", Ok(port)).verdict);
        assert_eq!(verdicts, [Verdict::Good, Verdict::Warning, Verdict::Warning]);
        let under = |bytes| memory(8, Limit { soft: bytes, hard: None }).verdict;
        assert_eq!([None, Some(8 << 20)].map(under), [Verdict::Good, Verdict::Warning]);
    }
}
