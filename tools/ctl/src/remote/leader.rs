//! What only the replica that leads does, whichever replica is asked.

use std::thread;
use std::time::Duration;

use assize_api::ClusterStatus;
use serde_json::Value;

use super::{Cluster, Failure, problem_in};
use crate::exit::Ended;

/// What a replica that was asked said.
pub(super) enum Said {
    /// What became of it.
    Answer(Value),
    /// It does not lead, in its words.
    NotLeading(String),
    /// It leads, and refuses for a reason that often passes within a moment.
    NotYet(String),
    /// It was not reached, or hangs, or is no replica: it was told nothing.
    Nothing(String),
}

/// Has the leader do it, and waits while there is an election. `judge` is given what a replica refuses with otherwise
/// than by not leading.
pub(super) fn have_leader_do(
    cluster: &Cluster,
    path: &str,
    body: &Value,
    judge: impl Fn(Ended) -> Result<Value, Ended>,
) -> Result<Value, Ended> {
    let mut asked = 1;
    loop {
        match ask_leader(cluster, |address| ask(cluster, address, (path, body), &judge))? {
            Ok(answer) => return Ok(answer),
            Err(said) if asked == ASKED_MAX => return Err(Ended::No(said)),
            // There is an election, or those who do not lead have not heard yet who does.
            Err(_) => {
                asked += 1;
                thread::sleep(ASKED_AGAIN_AFTER);
            }
        }
    }
}

/// Asks those that were named, and if none of them leads the one that does by what they say. In words, if that does
/// not, either.
fn ask_leader(
    cluster: &Cluster,
    ask_one: impl Fn(&str) -> Result<Said, Ended>,
) -> Result<Result<Value, String>, Ended> {
    let (mut not_leading, mut nothing) = (None, Vec::new());
    for address in &cluster.addresses {
        match ask_one(address)? {
            Said::Answer(answer) => return Ok(Ok(answer)),
            Said::NotYet(words) => return Ok(Err(words)),
            Said::NotLeading(words) => not_leading = Some(words),
            Said::Nothing(words) => nothing.push((address.clone(), words)),
        }
    }
    if let Ok(seen) = cluster.read("/v1/cluster")
        && let Some(address) = address_of_leader(&seen)
        && !cluster.addresses.iter().any(|asked| asked == address)
    {
        match ask_one(address)? {
            Said::Answer(answer) => return Ok(Ok(answer)),
            Said::NotLeading(words) | Said::NotYet(words) => not_leading = Some(words),
            Said::Nothing(words) => {
                not_leading = Some(format!(
                    "the replica that leads is at {address}, says {}, and cannot be asked there: {words}. Give where it \
                     is reached from here with --http",
                    cluster.answered()
                ));
            }
        }
    }
    match not_leading {
        Some(words) => Ok(Err(words)),
        None => Err(Ended::Unanswered(nothing)),
    }
}

/// One question to one replica.
fn ask(
    cluster: &Cluster,
    address: &str,
    (path, body): (&str, &Value),
    judge: impl Fn(Ended) -> Result<Value, Ended>,
) -> Result<Said, Ended> {
    let ended = match cluster.post_to(address, path, body.to_string().as_bytes()) {
        Ok(answer) => return Ok(Said::Answer(answer)),
        Err(Failure::PassedOver(words)) => return Ok(Said::Nothing(words)),
        Err(Failure::Ailing) => return Ok(Said::Nothing("it is not ready".to_owned())),
        // It may be doing it: somebody else who leads then is not to do it once more.
        Err(Failure::Final(words)) => return Err(Ended::Unanswered(vec![(address.to_owned(), words)])),
        // It is starting.
        Err(Failure::NotNow(ended)) => return Ok(Said::Nothing(ended.to_string())),
        Err(Failure::Ended(ended)) => *ended,
    };
    match problem_in(&ended) {
        None => Err(ended),
        Some(problem) if problem.title == "Not leading" => Ok(Said::NotLeading(ended.to_string())),
        Some(problem) if PASSING.contains(&&*problem.title) => Ok(Said::NotYet(ended.to_string())),
        Some(_) => judge(ended).map(Said::Answer),
    }
}

/// Where the leader is asked, as the replica that answers sees it.
pub(super) fn address_of_leader(seen: &ClusterStatus) -> Option<&str> {
    let leader: u8 = seen.replica(seen.seen_by)?.status.as_ref()?.leader?;
    seen.replica(leader)?.http.as_deref()
}

/// A successor that has just started is ready before the leader has heard so.
const PASSING: [&str; 4] = ["Not answering", "Too far behind", "Not able to lead", "Nobody able to lead"];

/// So often somebody is looked for who leads.
const ASKED_MAX: u32 = 10;

/// An election takes about as long.
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(400);

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_leader_is_asked_where_the_one_that_answers_sees_it() {
        let replica = |number: u8, leader: Value| json!({"replica": number, "http": format!("{number}:1"), "status": {"leader": leader}});
        let seen = |by: u8, leader: Value| -> ClusterStatus {
            let seen = json!({"seen_by": by, "replicas": [replica(0, json!(0)), replica(1, leader)]});
            serde_json::from_value(seen).expect("a cluster")
        };
        assert_eq!(address_of_leader(&seen(1, json!(0))), Some("0:1"));
        assert_eq!(address_of_leader(&seen(1, Value::Null)), None, "it hears nobody");
        assert_eq!(address_of_leader(&ClusterStatus::default()), None);
    }
}
