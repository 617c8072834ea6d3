//! The addresses of a cluster: names as they were given, and the socket addresses that they mean now.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use assize_tls::{Identity, Protocol, Stream};

use crate::error::ClientError;
use crate::finder::SiteId;
use crate::roster::Roster;

/// The addresses that a [`crate::Finder`] asks, for a program that connects to them with sockets of its own. Every
/// address of every name is a site. The number of sites never changes, so a site keeps its id.
#[derive(Clone, Debug)]
pub struct Sites {
    sites: Vec<Site>,
    /// The members at the last sites, which are the places of a roster.
    members: Vec<Option<usize>>,
    /// [`Roster::changes`] when it was last followed.
    followed: u64,
    resolved: Instant,
    identity: Option<Identity>,
}

#[derive(Clone, Debug)]
struct Site {
    /// Its name, and which of the name's addresses it is; none if it has no name, but is told.
    name: Option<(String, usize)>,
    /// None if there is none now.
    address: Option<SocketAddr>,
}

impl Sites {
    /// Resolves the names.
    ///
    /// # Errors
    /// [`ClientError::Address`] when none of them means an address.
    pub fn new(names: &[String]) -> Result<Sites, ClientError> {
        let (mut sites, mut failure) = (Vec::new(), None);
        for name in names {
            match name.to_socket_addrs() {
                Ok(found) => {
                    let site =
                        |(nth, address)| Site { name: Some((name.clone(), nth)), address: Some(address) };
                    sites.extend(found.enumerate().map(site));
                }
                Err(source) => {
                    failure = Some(ClientError::Address { address: name.clone(), source });
                    // It may mean something later.
                    sites.push(Site { name: Some((name.clone(), 0)), address: None });
                }
            }
        }
        if sites.iter().all(|site| site.address.is_none()) {
            return Err(failure.unwrap_or_else(|| ClientError::Address {
                address: names.join(", "),
                source: io::Error::new(io::ErrorKind::InvalidInput, "no address"),
            }));
        }
        Ok(Sites { sites, ..Sites::told(&[]) })
    }

    /// The other site of the same name, where both are this machine: `localhost` means `::1` and `127.0.0.1`, and a
    /// replica listens on one of them as a rule.
    pub(crate) fn twin(&self, site: usize) -> Option<usize> {
        let local_name = |at: usize| -> Option<&str> {
            let Site { name, address } = self.sites.get(at)?;
            address
                .filter(|address| address.ip().is_loopback())
                .and(name.as_ref())
                .map(|(name, _)| name.as_str())
        };
        let name: &str = local_name(site)?;
        (0..self.given()).find(|other| *other != site && local_name(*other) == Some(name))
    }

    /// One for each address; those that are not known yet are told later.
    pub(crate) fn told(addresses: &[Option<SocketAddr>]) -> Sites {
        let sites = addresses.iter().map(|address| Site { name: None, address: *address }).collect();
        Sites { sites, members: Vec::new(), followed: 0, resolved: Instant::now(), identity: None }
    }

    /// The same sites, reached over TLS as this identity, or without TLS.
    #[must_use]
    pub fn with_identity(self, identity: Option<Identity>) -> Sites {
        Sites { identity, ..self }
    }

    /// The same with a further site for each place of a [`Roster`], for a [`crate::Finder::with_roster`].
    #[must_use]
    pub fn with_roster(mut self) -> Sites {
        self.sites.resize(self.given() + Roster::PLACES, Site { name: None, address: None });
        self.members.resize(Roster::PLACES, None);
        self
    }

    /// Takes the members' addresses from the roster. It resolves only those that are new.
    pub fn follow(&mut self, roster: &Roster) {
        if std::mem::replace(&mut self.followed, roster.changes()) == roster.changes() {
            return;
        }
        let given: usize = self.given();
        for (place, site) in self.sites[given..].iter_mut().enumerate() {
            self.members[place] = roster.at(place).map(|(id, _)| id.0.into());
            let name: Option<String> = roster.at(place).map(|(_, address)| address.to_string());
            if name.as_ref() != site.name.as_ref().map(|(name, _)| name) {
                let found = name.iter().flat_map(|name| name.to_socket_addrs().unwrap_or_default());
                // `localhost` means `::1` first, and a replica listens on `127.0.0.1` as a rule.
                let found = found.enumerate().min_by_key(|(_, address)| address.is_ipv6());
                site.address = found.map(|(_, address)| address);
                site.name = name.map(|name| (name, found.map_or(0, |(nth, _)| nth)));
            }
        }
    }

    /// How many sites are no place of a roster.
    pub(crate) fn given(&self) -> usize {
        self.sites.len() - self.members.len()
    }

    /// The next site after this one that is given or has a member.
    pub(crate) fn after(&self, site: usize) -> usize {
        (site + 1..self.count())
            .find(|next| *next < self.given() || self.sites[*next].name.is_some())
            .unwrap_or(0)
    }

    /// What to read and write on a socket to a site. With TLS the replica must prove the host as it was given.
    ///
    /// # Errors
    /// No certificate can name that host.
    pub fn stream<S: io::Read + io::Write>(&self, site: SiteId, socket: S) -> io::Result<Stream<S>> {
        let Some(identity) = &self.identity else { return Ok(Stream::plain(socket)) };
        let name = self.name(site);
        let member = site.0.checked_sub(self.given()).and_then(|place| self.members[place]);
        Stream::tls(
            socket,
            identity,
            (member.unwrap_or(site.0), name.rsplit_once(':').unwrap_or_default().0),
            Protocol::Client,
        )
    }

    /// A site's `host:port`, as it was given.
    pub(crate) fn name(&self, site: SiteId) -> String {
        let Site { name, address } = &self.sites[site.0];
        name.as_ref()
            .map(|(name, _)| name.clone())
            .or(address.map(|address| address.to_string()))
            .unwrap_or_default()
    }

    /// A site is there from now on.
    pub(crate) fn set_address(&mut self, site: SiteId, address: Option<SocketAddr>) {
        let given: usize = self.given();
        self.sites[..given][site.0].address = address;
    }

    /// How many there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.sites.len()
    }

    /// A site's address, at this port or as given.
    ///
    /// # Errors
    /// The name means no address now.
    pub fn address(&self, site: SiteId, port: Option<u16>) -> io::Result<SocketAddr> {
        let Site { name, address } = &self.sites[site.0];
        let mut address = address.ok_or_else(|| {
            let why = match name {
                Some((name, _)) => format!("{name} means no address"),
                None => format!("the address of replica {} is not known yet", site.0),
            };
            io::Error::new(io::ErrorKind::NotFound, why)
        })?;
        if let Some(port) = port {
            address.set_port(port);
        }
        Ok(address)
    }

    /// A site cannot be reached: its name may mean something else by now. Asks the resolver again, unless it was asked
    /// a short while ago; what cannot be resolved stays what it was.
    pub fn handle_unreachable(&mut self) {
        if self.resolved.elapsed() < RESOLVE_AGAIN {
            return;
        }
        let mut known: Option<(String, Vec<SocketAddr>)> = None;
        for Site { name, address } in &mut self.sites {
            let Some((name, nth)) = name else { continue };
            if known.as_ref().is_none_or(|(known, _)| known != name) {
                let found = name.to_socket_addrs().map(Iterator::collect).unwrap_or_default();
                known = Some((name.clone(), found));
            }
            if let Some(found) = known.as_ref().and_then(|(_, found)| found.get(*nth)) {
                *address = Some(*found);
            }
        }
        self.resolved = Instant::now();
    }
}

/// The resolver may take seconds while nothing else is done: it is not asked at every lost connection.
const RESOLVE_AGAIN: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_local_addresses_of_one_name_are_twins() {
        let site = |name: &str, address: &str| Site {
            name: Some((name.to_owned(), 0)),
            address: address.parse().ok(),
        };
        let sites = vec![
            site("l:1", "[::1]:1"),
            site("l:1", "127.0.0.1:1"),
            site("l:2", "127.0.0.1:2"),
            site("d:1", "192.0.2.1:1"),
            site("d:1", "192.0.2.2:1"),
        ];
        let sites = Sites { sites, ..Sites::told(&[]) };
        assert_eq!(
            [0, 1, 2, 3, 4, 5].map(|site| sites.twin(site)),
            [Some(1), Some(0), None, None, None, None]
        );
    }

    #[test]
    fn a_site_without_a_name_is_where_it_is_told_to_be() {
        let mut sites = Sites::told(&[None, Some("127.0.0.1:7400".parse().unwrap())]);
        assert!(sites.address(SiteId(0), None).unwrap_err().to_string().contains("replica 0"));
        sites.set_address(SiteId(0), "127.0.0.1:7500".parse().ok());
        sites.handle_unreachable();
        assert_eq!(sites.address(SiteId(0), None).unwrap().port(), 7500);
        assert_eq!(sites.address(SiteId(1), Some(7)).unwrap().port(), 7);
    }

    #[test]
    fn every_address_of_every_name_is_a_site_whether_it_can_be_resolved_now_or_not() {
        let names = ["127.0.0.1:7400", "no port", "127.0.0.1:7500"].map(str::to_owned);
        let mut sites = Sites::new(&names).unwrap();
        assert_eq!(sites.count(), 3);
        assert_eq!(sites.address(SiteId(0), None).unwrap().to_string(), "127.0.0.1:7400");
        assert_eq!(sites.address(SiteId(2), Some(9)).unwrap().to_string(), "127.0.0.1:9");
        assert!(sites.address(SiteId(1), None).unwrap_err().to_string().contains("no port"));
        sites.handle_unreachable();
        assert_eq!(sites.count(), 3);
        assert!(matches!(Sites::new(&names[1..2]), Err(ClientError::Address { .. })));
    }
}
