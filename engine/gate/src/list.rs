//! The access list: which proofs stand for which identity, and what it may do (S1).

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use assize_domain::DomainRegistry;
use assize_node::access::{EventName, ModuleName, Right};
use assize_tls::{Certificate, is_uri, read_text, sha256};
use assize_wire::submitters::{ENGINE_NAME, Submitter};
use rustls::pki_types::DnsName;
use serde::Deserialize;

#[derive(Debug, Default)]
pub(crate) struct AccessList {
    pub(crate) rights: BTreeMap<Submitter, Vec<Right>>,
    pub(crate) names: BTreeMap<String, Submitter>,
    /// By their hashes, so the time of a look-up tells nothing about a token.
    pub(crate) tokens: BTreeMap<String, Submitter>,
    pub(crate) revoked: BTreeSet<String>,
    /// Equal for two files that mean the same.
    pub(crate) hash: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a section with `may`, and `certificates` or `tokens`")]
struct Section {
    #[serde(default)]
    certificates: Vec<String>,
    #[serde(default)]
    tokens: Vec<String>,
    #[serde(default)]
    revoked: Vec<String>,
    may: Vec<String>,
}

impl AccessList {
    pub(crate) fn read(path: &Path, domains: &DomainRegistry) -> Result<AccessList, String> {
        let text = read_text(path).map_err(|error| error.to_string());
        text.and_then(|text| AccessList::parse(&text, domains))
            .map_err(|why| format!("{}: {why}", path.display()))
    }

    fn parse(text: &str, domains: &DomainRegistry) -> Result<AccessList, String> {
        let sections: BTreeMap<String, Section> = toml::from_str(text).map_err(|error| {
            let line = text
                .bytes()
                .take(error.span().unwrap_or_default().start)
                .filter(|byte| *byte == b'\n')
                .count()
                + 1;
            // A value is not repeated: somebody may have pasted a token.
            let words: String = error.message().split('"').step_by(2).collect();
            format!("line {line}: {}", words.replace(" ,", ","))
        })?;
        let mut list = AccessList::default();
        for (name, section) in sections {
            list.add(&name, section, domains).map_err(|why| format!("[{}]: {why}", name.escape_debug()))?;
        }
        Ok(list.with_hash())
    }

    pub(crate) fn with_hash(mut self) -> AccessList {
        self.hash = sha256(format!("{self:?}").as_bytes())[..16].to_owned();
        self
    }

    /// An alarm for each right whose event its domain lacks, or whose domain is missing and nobody may publish it.
    pub(crate) fn misspelt(&self, domains: &DomainRegistry) -> Vec<String> {
        let all = || self.rights.iter().flat_map(|(by, rights)| rights.iter().map(move |right| (by, *right)));
        let may_come = |name: ModuleName| {
            all().any(|(_, right)| right == Right::PublishAll || right == Right::Publish(name))
        };
        let is_known =
            |name: ModuleName| domains.iter().any(|domain| ModuleName::of(domain.name()) == Some(name));
        let words = |(by, right): (&Submitter, Right)| {
            let is_missing = |domain: ModuleName| !is_known(domain) && !may_come(domain);
            let lacking = match right {
                Right::SubmitTo(name) | Right::ReadOf(name) | Right::FollowOf(name) if is_missing(name) => {
                    NO_DOMAIN
                }
                Right::SubmitEvent(name) if is_missing(name.domain()) => NO_DOMAIN,
                Right::SubmitEvent(name) if is_known(name.domain()) && !name.is_known(domains) => "event",
                _ => return None,
            };
            Some(format!(
                "the access list gives {by} `{}`, but there is no such {lacking}",
                right.name(domains)
            ))
        };
        all().filter_map(words).collect()
    }

    fn add(&mut self, name: &str, section: Section, domains: &DomainRegistry) -> Result<(), String> {
        let by = identity_named(name)?;
        let rights: BTreeSet<Right> =
            section.may.iter().map(|text| right(text, domains)).collect::<Result<_, _>>()?;
        self.rights.insert(by, rights.into_iter().collect());
        for name in section.certificates {
            if !is_uri(&name) && DnsName::try_from(name.as_str()).is_err() || name.contains('*') {
                return Err(format!("{name:?} is no DNS name and no URI; wildcards do not count"));
            }
            if let Some(other) = self.names.insert(normal_name(&name), by) {
                return Err(format!("{name} is listed for {other} already"));
            }
        }
        for token in section.tokens {
            let hash = token.strip_prefix("sha256:").and_then(digest);
            let hash = hash.ok_or(
                "`tokens` takes the hash that `assize token` prints (\"sha256:...\"), not the token",
            )?;
            if let Some(other) = self.tokens.insert(hash, by) {
                return Err(format!("a token is listed for {other} already"));
            }
        }
        for line in section.revoked {
            let hashes: Vec<String> = digests_in(&line).collect();
            if hashes.is_empty() {
                return Err("`revoked` takes SHA-256 fingerprints of public keys or of certificates".into());
            }
            self.revoked.extend(hashes);
        }
        Ok(())
    }

    pub(crate) fn has_revoked(&self, certificate: &Certificate) -> bool {
        certificate.hashes().any(|hash| self.revoked.contains(hash))
    }

    /// The one identity that lists a name of this certificate.
    pub(crate) fn holder(&self, certificate: &Certificate) -> Result<Submitter, String> {
        let mut holders = certificate.names.iter().filter_map(|name| self.names.get(name));
        let Some(first) = holders.next() else {
            return Err(match certificate.names.first() {
                Some(name) => format!(
                    "no identity lists the certificate {name}: add it to the access list of every replica"
                ),
                None => {
                    "the certificate has no DNS name and no URI in subjectAltName, and the common name does not count"
                        .into()
                }
            });
        };
        match holders.find(|other| *other != first) {
            Some(other) => {
                Err(format!("the certificate fits both {first} and {other}: list its names for one of them"))
            }
            None => Ok(*first),
        }
    }
}

/// A name as [`Certificate::names`] has it.
pub(crate) fn normal_name(name: &str) -> String {
    if is_uri(name) { name.to_owned() } else { name.to_ascii_lowercase() }
}

/// An identity that a list may have.
pub(crate) fn identity_named(name: &str) -> Result<Submitter, String> {
    let is_replica = name.strip_prefix("replica-").is_some_and(|number| number.parse::<u8>().is_ok());
    if is_replica || [ENGINE_NAME, "nobody"].contains(&name) {
        return Err(format!("the name {name} is the engine's own"));
    }
    let by = Submitter::named(name).filter(|by| !by.is_nobody());
    by.ok_or_else(|| "a name has 1 to 32 ASCII letters, digits and `-_.@`".to_owned())
}

/// A right that names a domain or an event, which need not exist yet.
fn right_by_name(text: &str) -> Option<Right> {
    match text.split_once(' ')? {
        ("submit", name) => {
            ModuleName::of(name).map(Right::SubmitTo).or(EventName::of(name).map(Right::SubmitEvent))
        }
        ("read", name) => ModuleName::of(name).map(Right::ReadOf),
        ("follow", name) => ModuleName::of(name).map(Right::FollowOf),
        ("publish", "*") => Some(Right::PublishAll),
        ("publish", name) => ModuleName::of(name).map(Right::Publish),
        _ => None,
    }
}

/// `domains` are those of the program. Any other name is a module's: a start reads the list before it knows those.
pub(crate) fn right(text: &str, domains: &DomainRegistry) -> Result<Right, String> {
    let of_domains = domains.iter().map(|domain| Right::Submit(domain.id()));
    let all: BTreeMap<String, Right> =
        of_domains.chain(Right::OF_CLIENTS).map(|right| (right.name(domains), right)).collect();
    all.get(text).copied().or(right_by_name(text)).ok_or_else(|| {
        format!(
            "{text:?} is no right; there are {:?}, \"submit DOMAIN\", \"read DOMAIN\", \"follow DOMAIN\", \"publish DOMAIN\", and \
             \"submit DOMAIN.EVENT\" with a name of up to 64 bytes",
            all.keys()
        )
    })
}

/// A hash may come with the words that `openssl`, `sha256sum` or the audit log put around it.
pub(crate) fn digests_in(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != ':');
    words.filter_map(|word| digest(word.trim_start_matches("sha256:")))
}

/// As `sha256sum` or `openssl x509 -fingerprint` prints it.
fn digest(text: &str) -> Option<String> {
    let digits = text.replace(':', "").to_ascii_lowercase();
    (digits.len() == 64 && digits.bytes().all(|digit| digit.is_ascii_hexdigit())).then_some(digits)
}

const NO_DOMAIN: &str = "domain, and nobody may publish it";

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<AccessList, String> {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).unwrap();
        AccessList::parse(text, &domains)
    }

    #[test]
    fn s1_mistakes_are_named_and_tokens_are_not_repeated() {
        for (text, words) in [
            ("[a]\nmay = ['write']", "\"submit inventory\""),
            ("[a]\nmay = ['submit Bank']", "no right"),
            ("[a]\nmay = ['submit bank.']", "no right"),
            ("[a]\nmay = ['submit bank.*']", "no right"),
            ("[a]\nmay = ['read bank.account']", "no right"),
            ("[a]\nmay = ['replicate']", "no right"),
            ("[a]\nmay = []\ntokens = ['SECRET']", "not the token"),
            ("[a]\nmay = []\ntokens = 'SECRET'", "line 3"),
            ("[a]\nmay = []\ncertificates = ['*.example']", "wildcards"),
            ("[a]\nmay = []\ncertificates = ['x']\n[b]\nmay = []\ncertificates = ['X']", "for a already"),
            ("[replica-1]\nmay = []", "the engine's own"),
            ("['']\nmay = []", "1 to 32"),
            ("[a]\nmay = []\nrevoked = ['a.example']", "fingerprints"),
        ] {
            let said = parse(text).unwrap_err();
            assert!(said.contains(words) && !said.contains("SECRET"), "{text}: {said}");
        }
    }

    #[test]
    fn s30_a_right_for_what_nobody_can_bring_is_an_alarm() {
        let mut domains = DomainRegistry::new();
        domains.register(assize_inventory::InventoryDomain).unwrap();
        let alarms = |may: &str| parse(&format!("a.may = [{may}]")).unwrap().misspelt(&domains).concat();
        assert_eq!(alarms("'submit inventory.adjust', 'read inventory', 'follow bank', 'publish bank'"), "");
        assert!(
            alarms("'submit inventory.ajust', 'publish *'")
                .contains("`submit inventory.ajust`, but there is no such event")
        );
        for right in ["submit bank", "submit bank.open", "read bank", "follow bank"] {
            assert!(
                alarms(&format!("'{right}'")).contains(&format!("`{right}`, but there is no such domain"))
            );
        }
    }

    #[test]
    fn s19_the_hash_is_of_the_meaning() {
        let hash = |text| parse(text).unwrap().hash;
        assert_eq!(hash("[a]\nmay = ['read', 'watch']"), hash("# both\na.may = ['watch', 'read']"));
        assert_ne!(hash("[a]\nmay = ['read', 'watch']"), hash("[a]\nmay = ['read']"));
    }
}
