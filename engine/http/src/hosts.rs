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
    /// What the configuration names besides. With any of them, callers on other machines are held to a name, too.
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

    /// Whether a request for this host, which came to this address of the machine, is for the replica.
    fn is_meant(&self, host: &str, reached: IpAddr, is_certified: impl Fn(&str) -> bool) -> bool {
        let name = host.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
        let name = name.map_or(host, |(name, _)| name).trim_end_matches('.').to_lowercase();
        // No page elsewhere has an address for its name, nor a name without a dot, such as `localhost`.
        let address = name.trim_start_matches('[').trim_end_matches(']');
        address.parse::<IpAddr>().is_ok()
            || !name.contains('.')
            || name.ends_with(".localhost")
            || self.known.contains(&name)
            || self.named.contains(&name)
            || is_certified(&name)
            || self.named.is_empty() && !reached.to_canonical().is_loopback()
    }
}

/// Refuses what is for somebody else. A program that names nobody is no page.
pub(crate) fn check(
    faces: &Faces,
    request: &axum::http::request::Parts,
    reached: Option<Reached>,
) -> Result<(), Problem> {
    let mut hosts = request.headers.get_all(header::HOST).iter();
    let (named, another) = (hosts.next(), hosts.next());
    if another.is_some() {
        return Err(Problem::malformed("the header Host is there twice".to_owned()));
    }
    let host = request.uri.authority().map(|authority| authority.as_str().into());
    let is_certified = |name: &str| faces.gate.is_certified_as(name);
    match (host.or_else(|| named.map(|host| String::from_utf8_lossy(host.as_bytes()))), reached) {
        (Some(host), Some(Reached(reached)))
            if !host.is_empty() && !faces.hosts.is_meant(&host, reached.ip(), is_certified) =>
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
        let (here, elsewhere) = ("127.0.0.1".parse().unwrap(), "10.0.0.7".parse().unwrap());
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
            assert_eq!(hosts.is_meant(host, here, |_| false), is, "{host}");
            assert!(hosts.is_meant(host, elsewhere, |_| false), "{host}");
        }
        let hosts = Hosts::new(known.into_iter(), Vec::from(["Assize.Example".to_owned()]));
        for address in [here, elsewhere, "::ffff:127.0.0.1".parse().unwrap()] {
            assert!(hosts.is_meant("assize.example:443", address, |_| false));
            assert!(!hosts.is_meant("page.example", address, |_| false));
        }
    }
}
