//! `assizectl upgrade`: has the cluster switch to another version of the engine, once every replica has a program with
//! it; and what `status` says of that.

use assize_api::{ClusterStatus, EngineStatus, Received, ReplicaSeen, UpgradeAnswer};
use serde_json::json;

use super::Cluster;
use super::leader::have_leader_do;
use crate::cli::UpgradeCommand;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// A version that is not in force afterwards ends it with [`Exit::No`].
pub(crate) fn upgrade(command: &UpgradeCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let cluster = Cluster::at(&command.at)?;
    let to = match command.to {
        Some(to) => u64::from(to),
        None => {
            let versions = Versions::of(&cluster.read("/v1/cluster")?);
            match versions.newest_of_any() {
                Some(newest) => newest,
                None => return Err(Ended::No("no replica says which versions it has".to_owned())),
            }
        }
    };
    let answer = have_leader_do(&cluster, "/v1/engine", &json!({"to": to}), |ended| match &ended {
        Ended::Problem { status: 409 | 503 | 504, .. } => Err(Ended::No(ended.to_string())),
        _ => Err(ended),
    })?;
    let answer: Received<UpgradeAnswer> = cluster.typed(&answer)?;
    if command.to.is_some() && u64::from(answer.in_force) > to {
        return Err(Ended::No(format!(
            "version {} is in force, and no cluster goes back to {to}",
            answer.in_force
        )));
    }
    printer.answer(&answer, || format!("version {} is in force", answer.in_force))?;
    Ok(Exit::Success)
}

/// The versions that a replica's program has.
pub(super) fn versions_of(EngineStatus { lowest, highest, .. }: EngineStatus) -> String {
    if lowest == highest { lowest.to_string() } else { format!("{lowest}-{highest}") }
}

/// What the replicas say of the versions of the engine.
pub(super) struct Versions {
    in_force: Option<u64>,
    /// Of each replica the highest that its program has; none if it is not reached.
    highest: Vec<(u8, Option<u64>)>,
}

impl Versions {
    /// As a replica sees the cluster.
    pub(super) fn of(seen: &ClusterStatus) -> Versions {
        let in_force = |replica: &ReplicaSeen| Some(replica.status.as_ref()?.engine?.in_force);
        let highest = |replica: &ReplicaSeen| Some(u64::from(replica.current()?.engine?.highest));
        Versions {
            in_force: seen.replicas.iter().filter_map(in_force).max(),
            highest: seen.replicas.iter().map(|replica| (replica.replica, highest(replica))).collect(),
        }
    }

    /// The newest version that some replica has.
    fn newest_of_any(&self) -> Option<u64> {
        self.highest.iter().filter_map(|(_, highest)| *highest).max()
    }

    /// The one in force, for the heading.
    pub(super) fn in_force(&self) -> Option<u64> {
        self.in_force
    }

    /// Whether a newer one can be ordered, and what is in the way.
    pub(super) fn note(&self) -> Option<String> {
        let newest = self.newest_of_any().filter(|newest| Some(*newest) > self.in_force)?;
        let lacking = self.highest.iter().filter(|(_, highest)| *highest != Some(newest));
        let lacking: Vec<String> = lacking
            .map(|(replica, highest)| match highest {
                Some(highest) => format!("replica {replica} has version {highest}"),
                None => format!("replica {replica} is not reached"),
            })
            .collect();
        Some(match lacking.is_empty() {
            true => format!(
                "every replica has version {newest}: `assizectl upgrade` switches to it. Until then each may go back to the \
                 program before"
            ),
            false => format!("in the way of version {newest}: {}", lacking.join(", ")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(highest: [Option<u64>; 3]) -> ClusterStatus {
        let replica = |(number, highest): (usize, Option<u64>)| {
            json!({"replica": number, "reached": highest.is_some(),
                "status": {"engine": {"in_force": 6, "lowest": 6, "highest": highest.unwrap_or(6)}}})
        };
        let replicas: Vec<_> = highest.into_iter().enumerate().map(replica).collect();
        serde_json::from_value(json!({"seen_by": 0, "replicas": replicas})).expect("a cluster")
    }

    #[test]
    fn what_is_in_the_way_of_a_newer_version_is_named() {
        let note = |highest| Versions::of(&seen(highest)).note();
        assert_eq!(note([Some(6); 3]), None);
        let said = note([Some(7), Some(6), None]).expect("one has it");
        assert_eq!(said, "in the way of version 7: replica 1 has version 6, replica 2 is not reached");
        assert!(note([Some(7); 3]).is_some_and(|said| said.starts_with("every replica has version 7")));
        assert_eq!(Versions::of(&ClusterStatus::default()).note(), None);
        assert_eq!(versions_of(EngineStatus { in_force: 6, lowest: 6, highest: 7 }), "6-7");
    }
}
