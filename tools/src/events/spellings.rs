//! Which entities the events of a file name, and whether a table has two names for one of them.
//!
//! `item:1:4200` and `item:1:04200` are one item. In a table they come from two cells, whose author meant two items.

use std::collections::HashMap;

use assize_domain::{DomainId, DomainRegistry, EntityId, Mention};
use serde_json::Value;

use super::given::{GivenEvent, What};
use super::{EventFile, FileError};
use crate::shown::shown;

/// Finds the texts of an event that its domain knows as entities.
pub struct Mentions<'a> {
    domains: &'a DomainRegistry,
    /// What the latest texts of this domain are: a shop's rows repeat a few thousand of them.
    known: (DomainId, HashMap<String, Option<EntityId>, ahash::RandomState>),
}

impl<'a> Mentions<'a> {
    /// For events of these domains. Those of others name nothing.
    #[must_use]
    pub fn new(domains: &'a DomainRegistry) -> Mentions<'a> {
        Mentions { domains, known: (DomainId(0), HashMap::default()) }
    }

    /// What an event names, each once.
    pub fn of(&mut self, event: &GivenEvent) -> Vec<String> {
        let mut named: Vec<String> = Vec::new();
        self.each(event, |text, _, _| {
            if !named.iter().any(|known| known == text) {
                named.push(text.to_owned());
            }
        });
        named
    }

    /// The same in one text, with a NUL after each. No name has one.
    pub fn joined(&mut self, event: &GivenEvent) -> String {
        self.of(event).iter().flat_map(|name| [name, "\0"]).collect()
    }

    /// Calls `found` with each such text, its entity, and whether the text has not come up lately.
    fn each(&mut self, event: &GivenEvent, mut found: impl FnMut(&str, (DomainId, EntityId), bool)) {
        let (Ok(domain), What::Event(json)) = (event.domain.find(self.domains), &event.what) else { return };
        if self.known.0 != domain || self.known.1.len() > KNOWN_MAX {
            self.known.0 = domain;
            self.known.1.clear();
        }
        self.walk(json, &mut found);
    }

    fn walk(&mut self, json: &Value, found: &mut impl FnMut(&str, (DomainId, EntityId), bool)) {
        match json {
            Value::String(text) => {
                let (domain, known) = (self.known.0, self.known.1.get(text).copied());
                let entity = known.unwrap_or_else(|| {
                    let entity = self
                        .domains
                        .notation(domain)
                        .and_then(|notation| notation.entity_from_text(text).ok());
                    self.known.1.insert(text.clone(), entity);
                    entity
                });
                entity.into_iter().for_each(|entity| found(text, (domain, entity), known.is_none()));
            }
            Value::Array(list) => list.iter().for_each(|json| self.walk(json, found)),
            Value::Object(members) => members.values().for_each(|json| self.walk(json, found)),
            _ => {}
        }
    }
}

/// Refuses a table with two names for one entity. It keeps only names that differ from the domain's own spelling, and
/// looks for their twins in a second pass, so an ordinary table costs neither memory nor that pass.
pub struct Spellings<'a> {
    file: &'a EventFile,
    mentions: Mentions<'a>,
    /// With the first line of each.
    unusual: HashMap<(DomainId, EntityId), (String, u64)>,
}

impl<'a> Spellings<'a> {
    /// Of this file.
    #[must_use]
    pub fn of(file: &'a EventFile, domains: &'a DomainRegistry) -> Spellings<'a> {
        Spellings { file, mentions: Mentions::new(domains), unusual: HashMap::new() }
    }

    /// The next event of the file. One that repeats an earlier one may be left out.
    pub fn note(&mut self, event: &GivenEvent) {
        if self.file.table.each_row.is_none() {
            return;
        }
        let (domains, unusual) = (self.mentions.domains, &mut self.unusual);
        self.mentions.each(event, |text, (domain, id), is_new| {
            let usual = is_new.then(|| domains.entity_name(domain, id, [Mention::Text(text)])).flatten();
            if usual.is_some_and(|usual| !is_same(&usual, text)) {
                unusual.entry((domain, id)).or_insert_with(|| (text.to_owned(), event.line));
            }
        });
    }

    /// All events were noted.
    ///
    /// # Errors
    /// [`FileError`] names both lines.
    pub fn finish(self) -> Result<(), FileError> {
        let (mut bad, file) = (super::BadLines::default(), self.file);
        self.add_twins(&mut bad)?;
        bad.first(&file.name).map_or(Ok(()), Err)
    }

    /// The same for all such lines.
    ///
    /// # Errors
    /// [`FileError`] when the file cannot be read again.
    pub fn add_twins(mut self, bad: &mut super::BadLines) -> Result<(), FileError> {
        self.file.add_lookalikes(bad);
        if self.unusual.is_empty() {
            return Ok(());
        }
        let mut reader = self.file.rows()?;
        loop {
            let event = match reader.read() {
                Ok(Some(event)) => event,
                Ok(None) => break,
                Err(_) => {
                    if reader.goes_on() {
                        continue;
                    } else {
                        break;
                    }
                }
            };
            let mut twins = None;
            self.mentions.each(event, |text, entity, _| {
                if let Some((other, line)) =
                    self.unusual.get(&entity).filter(|(other, _)| !is_same(other, text))
                {
                    let advice = match text.starts_with("item:") {
                        true => "write sku: in place of item: to keep them apart",
                        false => "spell them alike if they are one",
                    };
                    twins = Some(format!(
                        "{} and {} in line {line} are the same entity: {advice}",
                        shown(text),
                        shown(other)
                    ));
                }
            });
            if let Some(why) = twins {
                bad.add(event.line, &why);
            }
        }
        Ok(())
    }
}

/// Whether two names differ at most in their prefix, which says the kind of entity and comes from no cell.
fn is_same(one: &str, other: &str) -> bool {
    one.split_once(':').map_or(one, |(_, rest)| rest) == other.split_once(':').map_or(other, |(_, rest)| rest)
}

const KNOWN_MAX: usize = 1 << 15;

#[cfg(test)]
mod tests {
    use assize_client::bundled_domains;

    use super::super::{RowEvent, TableFlags};
    use super::*;

    fn check(items: &[&str]) -> Result<(), String> {
        let each_row = Some(RowEvent { domain: "inventory".to_owned(), event: "create".to_owned() });
        let flags = TableFlags { each_row, ..TableFlags::default() };
        let (file, domains) =
            (EventFile::of("f", format!("item\n{}", items.join("\n")).into(), &flags), bundled_domains());
        let file = file.unwrap();
        let mut spellings = Spellings::of(&file, &domains);
        file.events().for_each(|event| spellings.note(&event.unwrap()));
        spellings.finish().map_err(|error| error.to_string())
    }

    #[test]
    fn two_cells_that_name_one_item_are_refused_with_both_lines() {
        let said = check(&["item:1:4200", "item:1:7", "item:1:04200"]).unwrap_err();
        assert!(
            said.starts_with("f, line 2: \"item:1:4200\" and \"item:1:04200\" in line 4 are the same"),
            "{said}"
        );
        assert!(
            check(&["item:01:7", "item:001:7"]).is_err() && check(&["item:1:0x10", "item:1:16"]).is_err()
        );
        assert_eq!(check(&["item:1:04200", "item:1:04200", "item:1:7", "sku:1:7", "sku:1:07"]), Ok(()));
    }

    #[test]
    fn what_an_event_touches_is_said_in_its_words() {
        let domains = bundled_domains();
        let entities = |text: &str| {
            let file = EventFile::of("f", text.into(), &TableFlags::default()).expect("text");
            Mentions::new(&domains).of(&file.events().next().expect("one").expect("an event"))
        };
        let moved = r#"{"domain": "inventory", "event": {"transfer_lines": {"lines": [
            {"source": "item:1:7", "destination": "item:2:7", "quantity": "5"},
            {"source": "item:1:7", "destination": "sku:2:8a", "quantity": 5}]}}}"#;
        let mut named = entities(moved);
        named.sort();
        assert_eq!(named, ["item:1:7", "item:2:7", "sku:2:8a"]);
        assert!(entities(r#"{"domain": "devices", "event": {"deliver": "item:1:7"}}"#).is_empty());
    }
}
