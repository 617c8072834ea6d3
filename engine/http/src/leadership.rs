//! `POST /v1/leadership`: has the replica that leads hand over to another one.

use assize_api::LeadershipAnswer;
use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::time::timeout;

use crate::asking::Asking;
use crate::whole::{Named, Whole, perhaps_number, read};
use crate::{Faces, Problem};

/// What comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeadershipBody {
    /// Which replica is to lead; the first that could and has everything if none is named.
    #[serde(default, deserialize_with = "perhaps_number")]
    to: Option<u8>,
}

impl Named for LeadershipBody {
    const NAME: &'static str = "an object, such as {\"to\": 1}";
}

/// Where the control core is asked to hand over, to one replica or to any that could, and says who leads.
pub type Leadership = Asking<Option<u8>, u8>;

pub(crate) async fn hand_over(
    State(faces): State<Faces>,
    body: Result<Json<Whole<LeadershipBody>>, JsonRejection>,
) -> Response {
    let to = match read(body) {
        Ok(LeadershipBody { to }) => to,
        Err(problem) => return problem.into_response(),
    };
    let Some(answer) = faces.leadership.ask(to) else {
        let detail = "leadership is being handed over already: see how that ends";
        return Problem::leadership(LeadershipProblem::UnderWay, detail.to_owned()).into_response();
    };
    match timeout(faces.limits.request_timeout, answer).await {
        Ok(Ok(Ok(leader))) => {
            Json(LeadershipAnswer { led_before: faces.about.replica, leader }).into_response()
        }
        Ok(Ok(Err(problem))) => problem.into_response(),
        Ok(Err(_)) | Err(_) => {
            let detail = "the replica does not say how it ended: /v1/status says who leads";
            Problem::leadership(LeadershipProblem::NobodyLeads, detail.to_owned()).into_response()
        }
    }
}

/// What kind of problem it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeadershipProblem {
    /// There is no such replica.
    NoSuchReplica,
    /// Another replica leads, or none.
    NotLeading {
        /// Who does.
        leader: Option<u8>,
    },
    /// The one that is to lead does.
    LeadsAlready {
        /// Which one.
        leader: u8,
    },
    /// There is no connection to the one that is to lead.
    NotConnected,
    /// It does not answer the leader.
    NotAnswering,
    /// It lacks too much.
    TooFarBehind,
    /// It says that it could not lead.
    NotAble,
    /// None was named, and none could.
    NobodyAble,
    /// It is being handed over already.
    UnderWay,
    /// This replica stops.
    Stopping,
    /// The one that was to lead was not ready in time.
    Kept {
        /// This replica.
        leader: u8,
    },
    /// This replica lost leadership before.
    Lost,
    /// Another one leads than was told to.
    AnotherLeads {
        /// Which one.
        leader: u8,
    },
    /// Nobody is heard to lead yet.
    NobodyLeads,
}

impl LeadershipProblem {
    /// Its status, its title, and who leads.
    pub(crate) fn parts(self) -> (u16, &'static str, Option<u8>) {
        match self {
            LeadershipProblem::NoSuchReplica => (400, "No such replica", None),
            LeadershipProblem::NotLeading { leader } => (409, "Not leading", leader),
            LeadershipProblem::LeadsAlready { leader } => (409, "Leads already", Some(leader)),
            LeadershipProblem::NotConnected => (409, "Not connected", None),
            LeadershipProblem::NotAnswering => (409, "Not answering", None),
            LeadershipProblem::TooFarBehind => (409, "Too far behind", None),
            LeadershipProblem::NotAble => (409, "Not able to lead", None),
            LeadershipProblem::NobodyAble => (409, "Nobody able to lead", None),
            LeadershipProblem::UnderWay => (409, "Under way already", None),
            LeadershipProblem::Stopping => (409, "Stopping", None),
            LeadershipProblem::Kept { leader } => (503, "Leadership kept", Some(leader)),
            LeadershipProblem::Lost => (503, "Leadership lost", None),
            LeadershipProblem::AnotherLeads { leader } => (503, "Another one leads", Some(leader)),
            LeadershipProblem::NobodyLeads => (504, "Nobody leads yet", None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_names_a_replica_or_none_and_nothing_else() {
        let read =
            |text: &str| serde_json::from_str::<Whole<LeadershipBody>>(text).map(|Whole(body)| body.to);
        assert_eq!(read("{}").expect("an object"), None);
        assert_eq!(read("{\"to\": 2}").expect("an object"), Some(2));
        for wrong in ["[2]", "2", "{\"to\": 256}", "{\"to\": -1}", "{\"whom\": 2}"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
