//! `assizectl purge`: has every member delete the files that hold the events so far, and waits for that (U14).

use std::time::{Duration, Instant};

use assize_api::{ClusterStatus, PurgeAnswer};
use assize_tools::aside;
use serde_json::json;

use super::{Cluster, Failure};
use crate::cli::Where;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

pub(crate) fn purge(at: &Where, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let cluster = Cluster::at(at)?;
    let seen: ClusterStatus = cluster.read("/v1/cluster")?;
    let mut left: Vec<(u8, &str)> = Vec::new();
    for of in &seen.replicas {
        let address = if of.replica == seen.seen_by { Some(cluster.answered()) } else { of.http.as_deref() };
        left.push((of.replica, address.ok_or_else(|| unreached(of.replica))?));
    }
    let (slot, ttl_ms) = newest_slot(&cluster, &left)?;
    let dropped = super::failed::drop_through(&cluster, slot)?;
    if dropped > 0 {
        aside::say(format_args!("failed events that were dropped: {dropped}"));
    }
    // Checkpoints up to the last drop still have those events.
    let (behind_drops, _) = newest_slot(&cluster, &left)?;
    aside::say(format_args!(
        "purging through slot {slot}. Retries need its outcomes for one TTL, which is {} s. If the TTL was \
         shortened lately, the old one counts",
        ttl_ms.div_ceil(1000)
    ));
    let (order, began): (String, Instant) =
        (json!({"slot": behind_drops.max(slot)}).to_string(), Instant::now());
    loop {
        for (replica, address) in std::mem::take(&mut left) {
            match cluster.post_to(address, "/v1/purge", order.as_bytes()) {
                Ok(answer) if cluster.typed::<PurgeAnswer>(&answer)?.done => {
                    let text = || format!("replica {replica} has purged through slot {slot}");
                    printer.answer(&json!({"replica": replica, "purged": slot}), text)?;
                    printer.finish()?;
                    continue;
                }
                Ok(_) | Err(Failure::Ailing | Failure::NotNow(_)) => {}
                Err(Failure::Ended(ended)) if matches!(*ended, Ended::Problem { status: 503, .. }) => {}
                Err(Failure::Ended(ended)) if matches!(*ended, Ended::Problem { status: 404 | 409, .. }) => {
                    return Err(Ended::No(format!("replica {replica}: {ended}")));
                }
                Err(Failure::Ended(ended)) => return Err(*ended),
                Err(Failure::PassedOver(why) | Failure::Final(why)) => {
                    aside::say(format_args!("waiting for replica {replica}: {why}"))
                }
            }
            left.push((replica, address));
        }
        if left.is_empty() {
            return Ok(Exit::Success);
        }
        // A replica tells of the end only when asked. Each question is a line in the audit log, so the pauses grow.
        std::thread::sleep((began.elapsed() / 10).clamp(Duration::from_millis(250), Duration::from_secs(60)));
    }
}

/// The highest slot that a member knows to be chosen, and the TTL in milliseconds. It asks each member, because what a
/// peer has heard of it may be older than the caller's last event.
fn newest_slot(cluster: &Cluster, members: &[(u8, &str)]) -> Result<(u64, u64), Ended> {
    members.iter().try_fold((0, 0), |(slot, _), (replica, address)| {
        let status =
            cluster.document_of(address, "/v1/status", cluster.within).map_err(|_| unreached(*replica))?;
        let status: assize_api::Status = cluster.typed(&status)?;
        Ok((status.slots.chosen.max(slot), status.keys_live_ms))
    })
}

fn unreached(replica: u8) -> Ended {
    Ended::No(format!("replica {replica} is not reached by HTTP: start it, or remove it from the members"))
}
