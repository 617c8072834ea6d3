//! When certificates end, and when an operator hears of it (S19).

use std::collections::BTreeMap;

use assize_tls::{Certificate, date};
use assize_wire::submitters::Submitter;

use crate::trust::Trust;

/// The end of one certificate.
pub(crate) struct Expiry {
    of: &'static str,
    name: String,
    pub(crate) ends: u64,
    /// How long before its end each alarm comes, in seconds, the first one first.
    ahead: [u64; 3],
}

/// Of the replica, of each authority, and of each identity the earliest. Clients come last.
pub(crate) fn expiries<'a>(
    replica: u8,
    trust: &Trust,
    clients: impl Iterator<Item = (&'a Submitter, &'a Certificate)>,
) -> Vec<Expiry> {
    let Some(keys) = trust.own.as_ref().map(|own| &own.keys) else { return Vec::new() };
    let own = keys.own.iter().map(|own| Expiry::new("replica", replica.to_string(), own));
    let public = trust.public.iter().map(|of| Expiry::new("public", replica.to_string(), &of.certificate));
    let authorities = keys.authorities.iter().map(|of| {
        let name = match keys.authorities.iter().filter(|other| other.subject == of.subject).count() {
            1 => of.subject.clone(),
            _ => format!("{} ({})", of.subject, &of.fingerprint[..8]),
        };
        Expiry::new("issuer", name, of)
    });
    let mut earliest: BTreeMap<String, &Certificate> = BTreeMap::new();
    for (by, certificate) in clients {
        let known = earliest.entry(by.to_string()).or_insert(certificate);
        *known = std::cmp::min_by_key(*known, certificate, |of| of.expires);
    }
    let clients = earliest.into_iter().map(|(name, of)| Expiry::new("client", name, of));
    own.chain(public).chain(authorities).chain(clients).collect()
}

impl Expiry {
    /// Programs renew a certificate when a third or half of its life is left, so the alarms come later than that.
    /// People replace a root, and need their weeks.
    fn new(of: &'static str, name: String, certificate: &Certificate) -> Expiry {
        let is_root = certificate.is_authority && certificate.is_root();
        let life = if is_root { u64::MAX } else { certificate.expires.saturating_sub(certificate.begins) };
        let ahead = [(30 * DAY).min(life / 4), (7 * DAY).min(life / 8), DAY.min(life / 16)];
        Expiry { of, name, ends: certificate.expires, ahead }
    }

    pub(crate) fn labels(&self) -> Vec<(&'static str, String)> {
        vec![("of", self.of.to_owned()), ("name", self.name.clone())]
    }

    pub(crate) fn alarm_begins(&self) -> u64 {
        self.ends.saturating_sub(self.ahead[0])
    }

    /// The words change at each step, so the alarm is raised again.
    pub(crate) fn alarm(&self, now: u64) -> Option<String> {
        let nearness = match self.ends.checked_sub(now) {
            None => "has expired".to_owned(),
            Some(left) => {
                format!("expires within {}", span(self.ahead.into_iter().rfind(|ahead| left < *ahead)?))
            }
        };
        Some(format!(
            "the certificate of {} {} {nearness}, on {}: replace it",
            self.of,
            self.name,
            date(self.ends)
        ))
    }
}

/// Rounded up.
fn span(seconds: u64) -> String {
    match seconds {
        DAY => "a day".to_owned(),
        WEEK => "a week".to_owned(),
        ..=60 => "a minute".to_owned(),
        61..=7_200 => format!("{} minutes", seconds.div_ceil(60)),
        7_201..=172_800 => format!("{} hours", seconds.div_ceil(3_600)),
        _ => format!("{} days", seconds.div_ceil(DAY)),
    }
}

const DAY: u64 = 86_400;
const WEEK: u64 = 7 * DAY;
