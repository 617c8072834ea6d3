//! The demo with `--rdma`: its settings, and what the devices carried. Links fall back to TCP in silence there, so
//! only the count shows that RDMA worked.

use crate::cli::DemoCommand;
use crate::config::{Address, Config, Transport};
use crate::exit::Exit;
use crate::rdma::Device;

pub(super) fn switch_on(configs: &mut [Config], command: &DemoCommand) -> Result<(), super::Ended> {
    for (config, device) in configs.iter_mut().zip(command.rdma.iter().cycle()) {
        config.federation.transport = Transport::Rdma;
        config.federation.rdma_device.clone_from(device);
        config.federation.rdma_gid_index = command.rdma_gid_index.map_or(-1, i16::from);
        // A replica would go on with TCP, but the demo is there to show RDMA.
        Device::open(&config.federation).map_err(|missing| (format!("--rdma: {missing}"), Exit::Host))?;
    }
    Ok(())
}

/// A line from the metrics of those replicas that answer.
pub(super) fn tell(http: &[Address]) -> String {
    let pages: Vec<String> = http.iter().filter_map(super::status::metrics).collect();
    let sum = |name: &str| -> u64 {
        let lines = pages.iter().flat_map(|page| page.lines()).filter(|line| line.starts_with(name));
        lines.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
    };
    let (links, bytes) = (sum("assize_rdma_links") / 2, sum("assize_rdma_sent_bytes_total"));
    let failures = sum("assize_rdma_failures_total");
    let of = pages.len();
    format!(
        "RDMA, as {of} replicas count: {links} links at the end, {bytes} bytes sent, {failures} failures\n"
    )
}
