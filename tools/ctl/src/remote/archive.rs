//! What `assizectl status` says of the archive. It compares what the replicas have published with what their followers
//! have read back, so a follower that has just died cannot make the archive look complete (Y13).

use assize_api::{BackupStatus, ClusterStatus};

use crate::print::utc;

/// Nothing if no replica has an archive.
pub(super) fn notes(seen: &ClusterStatus) -> Vec<String> {
    let Some(published) = reports(seen).map(|report| report.published_slot).max() else {
        return Vec::new();
    };
    let best = reports(seen).max_by_key(|report| (report.restorable_slot, report.proven_at_ms));
    let proof = best.and_then(|report| report.restorable_slot.zip(report.proven_at_ms));
    let mut notes = vec![match (damage(seen), proof) {
        (Some(damage), _) => format!("the archive is DAMAGED, and waits for a new base: {damage}"),
        (None, None) if published == 0 => "the archive waits for the first event".to_owned(),
        (None, None) => format!(
            "no restore from the archive is proven yet; the published events end with slot {published}"
        ),
        (None, Some((slot, at_ms))) => {
            let has = match slot >= published {
                true => "has all published slots".to_owned(),
                false => format!("lacks slots {} to {published}", slot + 1),
            };
            format!(
                "the archive {has}: it can be restored through slot {slot}, last proven at {}",
                utc(at_ms)
            )
        }
    }];
    let prune_error = reports(seen).find_map(|report| report.prune_error.as_ref());
    notes.extend(prune_error.map(|error| format!("the archive keeps its old objects: {error}")));
    notes
}

/// What a follower that runs has found.
pub(super) fn damage(seen: &ClusterStatus) -> Option<&String> {
    reports(seen).filter(|report| !report.silent).find_map(|report| report.damage.as_ref())
}

fn reports(seen: &ClusterStatus) -> impl Iterator<Item = &BackupStatus> {
    seen.replicas.iter().filter_map(|replica| replica.current()?.backup.as_ref())
}
