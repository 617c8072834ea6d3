//! `assizectl backup list` of an archive.

use assize_domain::notation::moment;
use serde_json::{Value, json};

use super::bases::{self, Base, Name};
use super::{Archive, slots};
use crate::cli::BackupList;
use crate::exit::Ended;
use crate::print::{Printer, Table, utc};

/// Tells the bases of each cluster, and where its slots end. False if the place is no archive.
pub(crate) fn list(command: &BackupList, printer: &mut Printer<'_>) -> Result<bool, Ended> {
    let archives: Vec<Archive> = Archive::all(&command.backups, &command.key.key_file)?;
    for archive in &archives {
        let (names, mut table): (Vec<Name>, Table) = (
            bases::of(archive)?,
            Table::new(&["base of", "from slot", "to slot", "replica", "entities", "MiB"]),
        );
        let mut listed: Vec<Value> = Vec::new();
        for name in &names {
            let Base { catalog, .. } = Base::read(archive, *name)?;
            let numbers: [u64; 5] = [
                catalog.first_slot.max(1),
                name.slot.0,
                catalog.replica.into(),
                catalog.entities,
                catalog.bytes >> 20,
            ];
            table.row(
                [utc(catalog.time_ns / 1_000_000)]
                    .into_iter()
                    .chain(numbers.map(|number| number.to_string()))
                    .collect(),
            );
            listed.push(json!(catalog));
        }
        let slots::Head { tip, whole_after, .. } =
            slots::last(archive, names.last().map(|name| name.slot).unwrap_or_default())?;
        let (place, time) = (archive.place(), moment::to_text(tip.time.0));
        let value: Value = json!({"archive": place, "bases": listed, "slot": tip.slot.0, "time": time, "whole_after": whole_after.0});
        printer.answer(&value, || {
            format!(
                "{place}\n{}\nthe slots end with {}, at {time}; no gap lies after slot {whole_after}",
                table.text(),
                tip.slot
            )
        })?;
    }
    Ok(!archives.is_empty())
}
