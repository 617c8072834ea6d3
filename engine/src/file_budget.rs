//! Divides the open files of a replica (H1). The logs and the peers get theirs first, and callers get the rest.

use assize_gate::Port;

use crate::config::{Config, HttpSection};

/// What one replica wants of the files that its process may open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileBudget {
    cores: u64,
    /// For logs, rings, listeners, peers and TLS handshakes.
    reserved: u64,
    /// Segments that each core may keep open beside the usual few: loads read all over a log of runs.
    pub(crate) more_segments: usize,
    clients_per_core: u64,
    http: u64,
}

impl FileBudget {
    /// In a process that may open `limit` files, if it has a limit.
    pub(crate) fn of(config: &Config, limit: Option<u64>) -> FileBudget {
        let (cores, limit) = (config.cores.thread_count() as u64, limit.unwrap_or(u64::MAX));
        // A cluster may grow while it runs, so there is room for four peers at least.
        let peers = config.federation.replicas.len().saturating_sub(1).max(4);
        // One for each lane, and as many again while they are replaced.
        let links = 2 * peers * (config.cores.shard_count() + 1);
        let handshakes =
            config.tls().map_or(0, |_| Port::Client.seats() + Port::Federation.seats() + Port::Http.seats());
        let more_segments = ((limit / 64).min(4096) / cores.max(1)).saturating_sub(16);
        let http = u64::from(config.http.connections_max);
        let is_default = config.http.connections_max == HttpSection::default().connections_max;
        let more_http = config.http.cpus.len().saturating_sub(1) as u64 * (OF_HTTP_THREAD + cores);
        FileBudget {
            cores,
            reserved: OF_PROCESS
                + more_http
                + cores * (OF_CORE + more_segments)
                + (links + handshakes) as u64,
            more_segments: more_segments as usize,
            clients_per_core: config.limits.connections_max.into(),
            http: match config.listen.http {
                None => 0,
                Some(_) if is_default => (limit / 16).clamp(256, http),
                Some(_) => http,
            },
        }
    }

    /// With fewer files the replica is of no use, and does not start.
    pub(crate) fn least(self) -> u64 {
        self.reserved + self.least_clients() + self.http.min(HTTP_MIN)
    }

    /// With so many it takes all the connections that are configured.
    pub(crate) fn wanted(self) -> u64 {
        self.reserved + self.cores * self.clients_per_core + self.http
    }

    /// Lowers the configured connections until they fit `files`, which are no fewer than [`FileBudget::least`].
    pub(crate) fn fit(self, config: &mut Config, files: Option<u64>) {
        let rest = files.unwrap_or(u64::MAX).max(self.least()) - self.reserved;
        // Each kind gets half, and what the other one does not want.
        let offered = (rest / 2).max(rest.saturating_sub(self.cores * self.clients_per_core));
        let http = self.http.min(offered.max(HTTP_MIN)).min(rest - self.least_clients());
        let allowed = self.clients_per_core.min((rest - http) / self.cores);
        if allowed < self.clients_per_core || http < self.http {
            tracing::warn!(
                code = %"few-open-files", wanted = self.clients_per_core,
                allowed,
                http,
                "fewer clients a core than configured: raise ulimit -n (LimitNOFILE)"
            );
        }
        (config.limits.connections_max, config.http.connections_max) = (allowed as u32, http.max(1) as u32);
    }

    fn least_clients(self) -> u64 {
        self.cores
            * self.clients_per_core.min(CLIENTS_MIN.div_ceil(self.cores.max(1)).max(CLIENTS_OF_CORE_MIN))
    }
}

/// The standard streams, the lock, the threads that poll sockets, and the gateway's connections.
const OF_PROCESS: u64 = 64;

/// A further runtime and its gateway, without the connections to the leader's cores.
const OF_HTTP_THREAD: u64 = 12;

/// A ring, listeners, open segments, and those that are being prepared.
const OF_CORE: u64 = 32;

/// The 64 connections of `assize-load`, and the gateways of all replicas.
const CLIENTS_MIN: u64 = 80;
const CLIENTS_OF_CORE_MIN: u64 = 16;
const HTTP_MIN: u64 = 32;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{ConfigFile, EXAMPLE};

    fn example(cores: u16, tls: bool) -> Config {
        let assignments: String =
            (0..cores).map(|at| format!("{{ cpu = {at}, shards = [{at}] }},")).collect();
        let text = EXAMPLE.replace("{ cpu = 0, shards = [0] },", &assignments);
        let text = if tls { text.replace("identity = \"\"", "identity = \"own.pem\"") } else { text };
        ConfigFile::parse(&text, "example").unwrap().config
    }

    fn connections(mut config: Config, limit: u64) -> (u64, u64) {
        FileBudget::of(&config, Some(limit)).fit(&mut config, Some(limit));
        (config.limits.connections_max.into(), config.http.connections_max.into())
    }

    #[test]
    fn h1_a_login_has_files_for_hundreds_of_callers() {
        assert_eq!(connections(example(1, false), 1024), (656, 256));
        assert_eq!(connections(example(1, true), 1024), (232, 232));
        assert_eq!(connections(example(4, true), 524_288), (4096, 4096));
    }

    #[test]
    fn h1_callers_never_get_the_files_of_the_logs_and_never_too_few() {
        for (cores, tls) in [(1, false), (1, true), (3, false), (16, true)] {
            let config = example(cores, tls);
            for limit in (FileBudget::of(&config, Some(0)).least()..9000).step_by(7) {
                let (clients, http) = connections(config.clone(), limit);
                let clients = clients * u64::from(cores);
                assert!(FileBudget::of(&config, Some(limit)).reserved + clients + http <= limit, "{limit}");
                assert!(clients >= CLIENTS_MIN && http >= HTTP_MIN, "{limit}: {clients}, {http}");
            }
        }
    }
}
