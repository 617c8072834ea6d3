//! `[faults] declared` (D9). Each start copies it into the superblock, where replays and backups find it. So an entry
//! that leaves the configuration changes no replay.

use std::collections::BTreeMap;

use assize_domain::DomainRegistry;
use assize_node::agreed::lock_of;
use assize_shards::Variant;
use assize_wal::Superblock;
use assize_wal::limits::DECLARED_MAX;
use assize_wire::{EventKey, Slot};

use super::BootError;
use super::rebuild::change;
use crate::config::ConfigFile;

/// Stores what the configuration declares, before the replica starts.
pub(crate) fn declare_configured(file: &ConfigFile, domains: &DomainRegistry) -> Result<(), BootError> {
    let entries = file.config.faults.as_ref().map_or(&[][..], |faults| &faults.declared);
    if entries.is_empty() {
        return Ok(());
    }
    // The start says why there is none.
    let Some(superblock) = super::superblock_in(&file.config.data_directory) else { return Ok(()) };
    let checkpoint = superblock.checkpoint.map_or(Slot::ZERO, |checkpoint| checkpoint.slot);
    let mut wanted = Wanted { checkpoint, ..Wanted::default() };
    for entry in entries {
        wanted.add(entry, domains, file.config.cores.shard_count()).map_err(|accepted| {
            BootError::Config(file.source.refuse("faults.declared", entry.clone(), accepted))
        })?;
        tracing::warn!(code = %"faults-declared", entry, "these events end as `fault` without being evaluated");
    }
    if !wanted.variants.is_empty() && !lock_of(&superblock.parameters).declares_variants() {
        tracing::warn!(code = %"faults-declared", "a variant is declared only under engine version 9: until then name each event");
    }
    let declared = wanted.beside(&superblock);
    if declared.len() > DECLARED_MAX {
        return Err(BootError::TooManyDeclared);
    }
    if declared != superblock.declared {
        change(file, domains.speaks(), |superblock, _| {
            Ok(std::mem::replace(&mut superblock.declared, declared))
        })?;
    }
    Ok(())
}

#[derive(Default)]
struct Wanted {
    /// No slot through this one is evaluated again.
    checkpoint: Slot,
    events: Vec<(Slot, EventKey)>,
    /// The first slot, by shard.
    variants: BTreeMap<Variant, Vec<Slot>>,
}

impl Wanted {
    /// The error says what is accepted.
    fn add(&mut self, entry: &str, domains: &DomainRegistry, shards: usize) -> Result<(), String> {
        let form = || {
            format!("DOMAIN.vVERSION.VARIANT@SLOTS with a slot for each shard (here {shards}), or KEY@SLOT")
        };
        let (what, slots) = entry.split_once('@').ok_or_else(form)?;
        let slots: Vec<Slot> = slots
            .split('/')
            .map(|slot| slot.parse().map(Slot))
            .collect::<Result<_, _>>()
            .map_err(|_| form())?;
        match (&what.split('.').collect::<Vec<_>>()[..], &slots[..]) {
            ([key], [slot]) if key.len() == 32 => {
                self.events.push((*slot, EventKey(u128::from_str_radix(key, 16).map_err(|_| form())?)));
            }
            // After a restore to another number of shards, an entry has the slots of the former ones.
            ([domain, version, name], _)
                if slots.len() == shards || slots.iter().all(|slot| *slot <= self.checkpoint) =>
            {
                let slots = if slots.len() == shards { slots } else { vec![self.checkpoint; shards] };
                let version =
                    version.strip_prefix('v').and_then(|number| number.parse().ok()).ok_or_else(form)?;
                let from =
                    self.variants.entry(variant(domains, domain, version, name)?).or_insert(slots.clone());
                // One replica may have published a stripe that another has not evaluated.
                from.iter_mut().zip(slots).for_each(|(from, slot)| *from = slot.max(*from));
            }
            _ => return Err(form()),
        }
        Ok(())
    }

    /// Together with what is stored. A variant that is configured takes its slots from there.
    fn beside(&self, superblock: &Superblock) -> Vec<(Slot, EventKey)> {
        let is_needed = |(slot, key): &(Slot, EventKey)| match Variant::of_key(*key) {
            Some(variant) => !self.variants.contains_key(&variant),
            None => *slot > self.checkpoint,
        };
        let mut all: Vec<_> =
            superblock.declared.iter().chain(&self.events).copied().filter(is_needed).collect();
        all.extend(self.variants.iter().flat_map(|(variant, from)| variant.entries(from)));
        all.sort_unstable();
        all.dedup();
        all
    }
}

/// A domain that does not name its variants has their first byte as a number.
fn variant(domains: &DomainRegistry, domain: &str, version: u16, name: &str) -> Result<Variant, String> {
    let id = domains.named(domain).ok_or("a domain of this program. A module needs no entry here")?;
    let is_named =
        |number: &u8| domains.notations(id).any(|notation| notation.event_kind(*number) == Some(name));
    let number = name.parse().ok().or_else(|| (0..=u8::MAX).find(is_named));
    Ok(Variant { domain: id, version, number: number.ok_or_else(|| format!("a variant of {domain}"))? })
}
