//! One file for all replicas: `replica = "auto"` finds the id by the host's name, and `{replica}` in a path is that id.

use std::path::PathBuf;

use serde::de::Error;
use serde::{Deserialize, Deserializer};

use super::{Config, ConfigError, Source};

/// No member has this id.
const AUTO: u8 = u8::MAX;

pub(super) fn id_or_auto<'de, D: Deserializer<'de>>(from: D) -> Result<u8, D::Error> {
    match toml::Value::deserialize(from)? {
        toml::Value::Integer(id @ 0..255) => Ok(id as u8),
        toml::Value::String(word) if word == "auto" => Ok(AUTO),
        other => {
            Err(D::Error::custom(format!("{other}, expected a whole number from 0 to 254, or \"auto\"")))
        }
    }
}

pub(super) fn fill_in(config: &mut Config, source: &Source, host: &str) -> Result<(), ConfigError> {
    if config.replica == AUTO {
        let begins = |long: &str, short: &str| {
            format!("{long}.").to_lowercase().starts_with(&format!("{short}.").to_lowercase())
        };
        let own = config
            .federation
            .peers()
            .filter(|(_, peer)| begins(&peer.address.host, host) || begins(host, &peer.address.host));
        let ids: Vec<u8> = own.map(|(id, _)| id.0).collect();
        let [id] = ids[..] else {
            let found: String =
                format!("\"auto\", and {} entries of federation.replicas name this host, {host}", ids.len());
            return Err(source.refuse(
                "replica",
                found,
                "the id as a number, or exactly one such entry".to_owned(),
            ));
        };
        config.replica = id;
    }
    let Config { replica, data_directory, tls, federation, log, logging, .. } = config;
    let with_id = |text: &str| text.replace("{replica}", &replica.to_string());
    for path in [
        data_directory,
        &mut tls.access,
        &mut federation.secret_file,
        &mut log.journal_directory,
        &mut logging.audit,
    ] {
        *path = PathBuf::from(with_id(&path.to_string_lossy()));
    }
    (tls.identity, tls.public) = (with_id(&tls.identity), with_id(&tls.public));
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::config::ConfigFile;

    #[test]
    fn a_host_finds_its_entry_by_its_short_or_full_name() {
        let text = "replica = 'auto'\ntls.identity = '{replica}.pem'\nfederation.replicas = ['s-1.s:1', 's-10.s:1', '7=c:1']";
        let identity =
            |host| ConfigFile::parse_on(text, "file", &[].into(), host).map(|file| file.config.tls.identity);
        assert_eq!(
            ["s-1", "S-10.s", "c.example"].map(|host| identity(host).unwrap()),
            ["0.pem", "1.pem", "7.pem"]
        );
        assert!(identity("s").unwrap_err().found.contains("0 entries"));
    }
}
