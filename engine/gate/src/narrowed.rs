//! What stays of an access list when its file changes and cannot be used: only what that file still says (S30).

use std::collections::BTreeMap;

use assize_domain::DomainRegistry;
use assize_node::access::{Caller, Right};
use assize_wire::submitters::Submitter;
use toml::de::{DeTable, DeValue};

use crate::list::{AccessList, digests_in, identity_named, normal_name, right};

/// What can be read of one section.
#[derive(Default)]
struct Stated {
    names: Vec<String>,
    tokens: Vec<String>,
    rights: Vec<Right>,
}

/// The old list without all that the text does not clearly repeat. It gives nobody anything new.
pub(crate) fn narrowed(old: &AccessList, text: &str, domains: &DomainRegistry) -> AccessList {
    let stated = sections_in(text, domains);
    let mut list = AccessList { revoked: old.revoked.clone(), ..AccessList::default() };
    for (by, section) in &stated {
        let Some(may) = old.rights.get(by) else { continue };
        let caller = |may: &[Right]| Caller { may: may.to_vec(), ..Caller::trusted([0; 4].into()) };
        let in_both =
            |right: &Right| caller(may).check(*right).and(caller(&section.rights).check(*right)).is_ok();
        let mut rights: Vec<Right> = may.iter().chain(&section.rights).copied().filter(in_both).collect();
        rights.sort();
        rights.dedup();
        list.rights.insert(*by, rights);
        let kept = |old: &BTreeMap<String, Submitter>, stated: &[String]| -> Vec<(String, Submitter)> {
            stated
                .iter()
                .filter(|proof| old.get(*proof) == Some(by))
                .map(|proof| (proof.clone(), *by))
                .collect()
        };
        list.names.extend(kept(&old.names, &section.names));
        list.tokens.extend(kept(&old.tokens, &section.tokens));
    }
    // A revocation counts also under a misspelt key, or on a broken line. No certificate has the hash of a token.
    let lines = text.lines().filter_map(|line| line.split('#').next());
    list.revoked.extend(lines.flat_map(digests_in).filter(|hash| !old.tokens.contains_key(hash)));
    list.with_hash()
}

/// Each section is read by itself, so that a mistake in one does not spoil those behind it.
fn sections_in(text: &str, domains: &DomainRegistry) -> BTreeMap<Submitter, Stated> {
    let mut pieces = vec![String::new()];
    for line in text.split_inclusive('\n') {
        if line.trim_start().starts_with('[') {
            pieces.push(String::new());
        }
        pieces.last_mut().expect("it began with one").push_str(line);
    }
    let mut sections = BTreeMap::new();
    for piece in &pieces {
        let (table, errors) = DeTable::parse_recoverable(piece);
        // Of two keys or two sections with one name, nobody knows which is meant.
        let has_key_twice = errors.iter().any(|error| error.message().contains("duplicate key"));
        for (name, section) in table.get_ref() {
            let Ok(by) = identity_named(name.get_ref()) else { continue };
            let is_clear = !has_key_twice && !sections.contains_key(&by);
            sections
                .insert(by, if is_clear { stated(section.get_ref(), domains) } else { Stated::default() });
        }
    }
    sections
}

fn stated(section: &DeValue<'_>, domains: &DomainRegistry) -> Stated {
    let texts = |key: &str| -> Vec<&str> {
        let Some(value) = section.get(key).map(toml::Spanned::get_ref) else { return Vec::new() };
        let entries = value.as_array().into_iter().flatten().map(toml::Spanned::get_ref);
        entries.chain([value]).filter_map(DeValue::as_str).collect()
    };
    // A revocation that names no certificate is most likely meant for one of its own section.
    let is_suspect = texts("revoked").into_iter().any(|line| digests_in(line).next().is_none());
    Stated {
        names: texts("certificates").into_iter().filter(|_| !is_suspect).map(normal_name).collect(),
        tokens: texts("tokens").into_iter().flat_map(digests_in).collect(),
        rights: texts("may").into_iter().filter_map(|text| right(text, domains).ok()).collect(),
    }
}
