//! Whom a request is for. A web page may have a name of its own resolved to a replica that its reader can reach (DNS
//! rebinding), and then read what is answered there: only the name in the request tells.

use std::net::{IpAddr, SocketAddr};

use axum::http::header;

use crate::{Faces, Problem};

/// Names that requests may be for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosts {
    /// What the machine and the other replicas are known by.
    known: Vec<String>,
    /// What the configuration names besides. With any of them, callers with TLS are held to a name, too.
    named: Vec<String>,
}

/// The address of this machine that a connection came to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reached(pub(crate) SocketAddr);

impl Hosts {
    /// These.
    #[must_use]
    pub fn new(known: impl Iterator<Item = String>, named: Vec<String>) -> Hosts {
        let lower = |name: String| name.to_lowercase();
        Hosts { known: known.map(lower).collect(), named: named.into_iter().map(lower).collect() }
    }

    /// Whether a request for this host is for the replica. `has` knows further names of it.
    fn is_meant(&self, host: &str, needs_name: bool, has: impl Fn(&str) -> bool) -> bool {
        let name = host.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
        let name = name.map_or(host, |(name, _)| name).trim_end_matches('.').to_lowercase();
        // No page elsewhere has an address for its name, nor a name without a dot, such as `localhost`.
        let address = name.trim_start_matches('[').trim_end_matches(']');
        address.parse::<IpAddr>().is_ok()
            || !name.contains('.')
            || name.ends_with(".localhost")
            || self.known.contains(&name)
            || self.named.contains(&name)
            || self.named.is_empty() && !needs_name
            || has(&name)
    }
}

/// Refuses what is for somebody else. A program that names nobody is no page. On loopback every request
/// needs a name of the replica.
pub(crate) fn check(
    faces: &Faces,
    request: &axum::http::request::Parts,
    reached: Option<Reached>,
    needs_name: bool,
) -> Result<(), Problem> {
    let mut hosts = request.headers.get_all(header::HOST).iter();
    let (named, another) = (hosts.next(), hosts.next());
    if another.is_some() {
        return Err(Problem::malformed("the header Host is there twice".to_owned()));
    }
    let host = request.uri.authority().map(|authority| authority.as_str().into());
    // Clients learn the names of members that this replica's file may lack.
    let has = |name: &str| {
        faces.gate.is_certified_as(name)
            || faces.bulletin.news().places.values().any(|place| place.host.eq_ignore_ascii_case(name))
    };
    let is_loopback = |reached: SocketAddr| reached.ip().to_canonical().is_loopback();
    match (host.or_else(|| named.map(|host| String::from_utf8_lossy(host.as_bytes()))), reached) {
        (Some(host), Some(Reached(reached)))
            if !host.is_empty() && !faces.hosts.is_meant(&host, needs_name || is_loopback(reached), has) =>
        {
            Err(Problem::another_host(&host))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_nobody_here_has_is_refused_where_a_page_could_use_it() {
        let known = ["Box7.example", "replica-1.example"].map(str::to_owned);
        let hosts = Hosts::new(known.clone().into_iter(), Vec::new());
        for (host, is) in [
            ("localhost:7600", true),
            ("127.0.0.1:7600", true),
            ("[::1]:7600", true),
            ("[::1]", true),
            ("box7.example", true),
            ("replica-0", true),
            ("replica-1.example.:7600", true),
            ("app.localhost", true),
            ("page.example:7600", false),
            ("localhost.page.example", false),
            ("10.0.0.7.page.example", false),
        ] {
            assert_eq!(hosts.is_meant(host, true, |_| false), is, "{host}");
            assert!(hosts.is_meant(host, false, |_| false), "{host}");
        }
        let hosts = Hosts::new(known.into_iter(), Vec::from(["Assize.Example".to_owned()]));
        for needs_name in [true, false] {
            assert!(hosts.is_meant("assize.example:443", needs_name, |_| false));
            assert!(!hosts.is_meant("page.example", needs_name, |_| false));
        }
    }
}
