//! Asks a replica whether it can read every event of a file.
//!
//! This program has encoded all of them already. If a replica makes the same bytes of the samples, it has the same
//! domains, and need not read the rest. Otherwise it gets the whole file to check.

use std::net::IpAddr;
use std::thread;
use std::time::{Duration, Instant};

use assize_api::{CheckAnswer, CheckDetails, ClientPort};
use assize_tools::events::{EventFile, FileError};
use assize_wire::ClusterId;
use assize_wire::routing::Routing;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::Value;

use super::malformed;
use super::pieces::{Piece, Pieces};
use super::survey::Survey;
use crate::exit::Ended;
use crate::remote::Cluster;

/// What the check found out about the cluster.
#[derive(Default)]
pub(super) struct Checked {
    pub(super) routing: Option<Routing>,
    /// Set if this program encodes the events as the cluster does.
    pub(super) wire: Option<Wire>,
}

/// Where a cluster speaks the wire protocol.
pub(super) struct Wire {
    pub(super) cluster: ClusterId,
    pub(super) addresses: Vec<String>,
}

/// Ends with an error if the cluster cannot take one of the events.
pub(super) fn check(file: &EventFile, survey: &Survey, cluster: &Cluster) -> Result<Checked, Ended> {
    let began = Instant::now();
    let details = loop {
        let details = details_of_samples(file, survey, cluster)?;
        let encoded = details.iter().flat_map(|details| &details.encoded);
        let mut plain = survey.samples.iter().zip(encoded).filter(|((event, _), _)| event.expect.is_none());
        match plain.find_map(|((event, _), encoded)| Some((event.line, encoded.needs_logic.as_ref()?))) {
            // A cluster that has just started may be about to switch.
            Some(_) if began.elapsed() < SWITCH_WITHIN => thread::sleep(SWITCH_WITHIN / 20),
            Some((line, logic)) if survey.read > 1 => {
                let why = format!(
                    "the cluster's logic is too old for this event: set `[logic] {logic}` on each replica, and restart them"
                );
                return Err(malformed(&FileError::new(&file.name, line, why)));
            }
            _ => break details,
        }
    };
    let is_alike = details.as_ref().is_some_and(|details| is_encoded_alike(survey, details));
    if !is_alike && survey.unencoded < survey.read && survey.read > survey.samples.len() as u64 {
        let (mut pieces, mut nothing) =
            (Pieces::new("/v1/events/check", file, false), |_: &Piece, _: Vec<Value>| Ok(()));
        let mut reader = file.rows().map_err(|error| malformed(&error))?;
        while let Some(event) = reader.read().map_err(|error| malformed(&error))? {
            pieces
                .add(event, ANY_KEY.to_owned(), String::new(), cluster, &mut nothing)
                .map_err(nothing_was_sent)?;
        }
        pieces.finish(cluster, &mut nothing).map_err(nothing_was_sent)?;
    }
    let Some(details) = details else { return Ok(Checked::default()) };
    let routing = u64::from_str_radix(&details.routing_seed, 16)
        .ok()
        .map(|seed| Routing { seed, shards: details.shards });
    let wire = u128::from_str_radix(&details.cluster, 16).ok().filter(|_| is_alike).map(|id| Wire {
        cluster: ClusterId(id),
        addresses: details.replicas.iter().map(|replica| address_of(replica, cluster.answered())).collect(),
    });
    Ok(Checked { routing, wire })
}

fn details_of_samples(
    file: &EventFile,
    survey: &Survey,
    cluster: &Cluster,
) -> Result<Option<CheckDetails>, Ended> {
    let mut all: Option<CheckDetails> = None;
    let mut gather = |_: &Piece, answers: Vec<Value>| {
        for details in answers.iter().filter_map(|answer| CheckAnswer::deserialize(answer).ok()?.details) {
            match &mut all {
                Some(all) => all.encoded.extend(details.encoded),
                None => all = Some(details),
            }
        }
        Ok(())
    };
    let mut pieces = Pieces::new("/v1/events/check?details=true", file, false);
    let mut samples = survey.samples.iter();
    let asked = samples.try_for_each(|(event, _)| {
        pieces.add(event, ANY_KEY.to_owned(), String::new(), cluster, &mut gather)
    });
    asked.and_then(|()| pieces.finish(cluster, &mut gather)).map_err(nothing_was_sent)?;
    Ok(all)
}

fn is_encoded_alike(survey: &Survey, details: &CheckDetails) -> bool {
    survey.samples.len() == details.encoded.len()
        && survey.samples.iter().zip(&details.encoded).all(|((_, ours), theirs)| {
            ours.as_ref().is_some_and(|(domain, payload)| {
                (domain.0, payload.version, &STANDARD.encode(&payload.bytes))
                    == (theirs.domain, theirs.version, &theirs.payload)
            })
        })
}

/// A replica that names its own machine, or all addresses of it, is at the host that answered.
fn address_of(ClientPort { host, port }: &ClientPort, answered: &str) -> String {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(IpAddr::V6(address)) if !address.is_unspecified() && !address.is_loopback() => {
            format!("[{address}]:{port}")
        }
        Ok(address) if !address.is_unspecified() && !address.is_loopback() => format!("{address}:{port}"),
        Err(_) if host != "localhost" => format!("{host}:{port}"),
        // Several replicas of one machine may each have a loopback address of their own.
        Ok(IpAddr::V4(address)) if address.is_loopback() && answered.starts_with("127.") => {
            format!("{address}:{port}")
        }
        _ => format!("{}:{port}", answered.rsplit_once(':').map_or(answered, |(host, _)| host)),
    }
}

pub(super) fn nothing_was_sent(ended: Ended) -> Ended {
    match ended {
        Ended::Problem { status, text, document } => {
            Ended::Problem { status, text: format!("{text}. Nothing was sent"), document }
        }
        other => other,
    }
}

/// A check looks no key up.
pub(super) const ANY_KEY: &str = "-";

const SWITCH_WITHIN: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_names_its_own_machine_is_at_the_host_that_answered() {
        for (host, answered, is) in [
            ("0.0.0.0", "a:7600", "a:7400"),
            ("localhost", "[fd00::1]:7600", "[fd00::1]:7400"),
            ("::1", "a:7600", "a:7400"),
            ("127.0.0.2", "127.0.0.1:7600", "127.0.0.2:7400"),
            ("fd00::2", "a:7600", "[fd00::2]:7400"),
            ("b", "a:7600", "b:7400"),
        ] {
            assert_eq!(address_of(&ClientPort { host: host.to_owned(), port: 7400 }, answered), is);
        }
    }
}
