//! What the page of the load generator says of its reports.

use std::collections::BTreeSet;

/// The members of a report of this kind, as `bench/README.md` has them.
pub(crate) fn documented_members(kind: &str) -> BTreeSet<String> {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../bench/README.md")).unwrap();
    let (_, reports) = page.split_once("\n### Reports").expect("a section about reports");
    let rows = reports.lines().filter(|line| line.starts_with("| `"));
    let cells = rows.map(|row| row.trim_matches('|').split(" | ").map(str::trim).collect::<Vec<_>>());
    let of_kind = cells.filter(|cells| cells[1] == "both" || cells[1] == kind);
    of_kind
        .flat_map(|cells| cells[0].split('`').skip(1).step_by(2).map(str::to_owned).collect::<Vec<_>>())
        .collect()
}
