//! The domains of a load. The client port describes none, and does not tell where the HTTP port is.

use std::time::Duration;

use assize_api::DomainAnswer;
use assize_domain::DomainRegistry;
use assize_domain::notation::DomainName;

use super::cli::ClusterArguments;
use crate::described;
use crate::web::Web;

/// The program's domains, with those of these names as the cluster describes them. `http` is where the load goes.
pub(super) fn with_described(
    own: &DomainRegistry,
    names: &[String],
    cluster: &ClusterArguments,
    http: &[String],
) -> Result<DomainRegistry, String> {
    let mut domains = own.clone();
    let Some(address) = cluster.domains_from.as_ref().or(http.first()) else { return Ok(domains) };
    let address = address.split_once("://").map_or(&**address, |(_, rest)| rest).trim_end_matches('/');
    for name in names.iter().filter(|name| described::may_differ(own, name)) {
        match ask(address, name, cluster) {
            Ok(answer) if described::replaces(&answer, own) => described::adopt(&mut domains, &answer)?,
            Ok(_) if lacks(own, name) => {
                return Err(format!(
                    "{address} has no description of {name}: use the `load` of the program that has it"
                ));
            }
            // A proxy in `--http` need not pass this route on.
            Err(why) if lacks(own, name) || cluster.domains_from.is_some() => {
                return Err(format!("{address}: {why}"));
            }
            _ => {}
        }
    }
    Ok(domains)
}

/// What to add to an error if one of these domains is unknown.
pub(super) fn advice(domains: &DomainRegistry, names: &[String]) -> &'static str {
    match names.iter().any(|name| lacks(domains, name)) {
        true => ". For a domain of the cluster, name a replica's HTTP port: --domains-from HOST:7600",
        false => "",
    }
}

fn ask(address: &str, name: &str, cluster: &ClusterArguments) -> Result<DomainAnswer, String> {
    let web = Web::new(WITHIN, cluster.identity.as_deref())?;
    let answer = web.document(address, &format!("/v1/domains/{name}"), None)?;
    serde_json::from_value(answer).map_err(|_| "it is no Assize replica".to_owned())
}

fn lacks(domains: &DomainRegistry, name: &str) -> bool {
    DomainName::Name(name.to_owned()).find(domains).is_err()
}

const WITHIN: Duration = Duration::from_secs(10);
