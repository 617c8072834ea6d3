//! `POST /v1/leadership`: has the replica that leads hand over to another one.

use assize_api::LeadershipAnswer;
use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::time::timeout;

use crate::asking::Asking;
use crate::order_problems::LeadershipProblem;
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
