//! Whether peers on other hosts can reach the addresses that a replica listens on (H6).

use std::net::IpAddr;

use assize_wire::List;

use super::judge::{Finding, good};
use crate::config::{Address, Config};

/// One finding for each key of `[listen]` that means loopback, although a peer is elsewhere.
pub(crate) fn address_findings(config: &Config, list: Option<&List>) -> Vec<Finding> {
    judge(config, list, |address| Some(crate::boot::resolve(address).ok()?.ip().to_canonical()))
}

fn judge(config: &Config, list: Option<&List>, resolve: impl Fn(&Address) -> Option<IpAddr>) -> Vec<Finding> {
    let loopback = |address: &Address| resolve(address).filter(IpAddr::is_loopback);
    let mut peers = config.federation.addresses(list);
    peers.remove(&config.replica_id());
    let finding = |(key, address): (&str, &Address)| {
        let ip = loopback(address)?;
        let (peer, at) = peers.iter().rev().find(|(_, at)| loopback(&at[0]).is_none())?;
        let finding = good("listen", format!("[listen] {key} = \"{address}\" means {ip} on this host"));
        let wrong = format!("remote peers cannot reach that address, such as replica {peer} at {}", at[0]);
        let mend = format!(
            "set [listen] {key} = \"0.0.0.0:{}\", or this host's address in their network",
            address.port
        );
        // Debian gives a host's own name to 127.0.1.1. Whoever names loopback outright may have a tunnel in front.
        let is_meant = address.host == "localhost" || address.host.parse::<IpAddr>().is_ok();
        Some(if is_meant { finding.warn(wrong, mend) } else { finding.fatal(wrong, mend) })
    };
    [("federation", &config.listen.federation), ("client", &config.listen.client)]
        .into_iter()
        .filter_map(finding)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::ConfigFile;
    use crate::doctor::Verdict;

    fn verdicts(own: &str, peer: &str) -> Vec<Verdict> {
        let text = format!(
            "listen = {{ client = '0.0.0.0:1', federation = '{own}:2' }}\nfederation.replicas = ['a:2', '{peer}:3', '{peer}:4']"
        );
        let resolve = |address: &Address| match address.host.as_str() {
            "a" => "127.0.1.1".parse().ok(),
            "b" => "192.0.2.2".parse().ok(),
            other => other.parse().ok(),
        };
        let config = ConfigFile::parse(&text, "a.toml").unwrap().config;
        judge(&config, None, resolve).into_iter().map(|finding| finding.verdict).collect()
    }

    #[test]
    fn h6_a_name_for_loopback_is_wrong_only_beside_remote_peers() {
        assert_eq!(verdicts("a", "b"), [Verdict::Fatal]);
        assert_eq!(verdicts("a", "not-yet-known"), [Verdict::Fatal]);
        assert_eq!(verdicts("127.0.0.1", "b"), [Verdict::Warning]);
        assert_eq!(verdicts("0.0.0.0", "b"), []);
        assert_eq!(verdicts("a", "a"), []);
    }
}
