//! `POST /v1/engine`: has the cluster switch to another version of the engine.

use assize_api::UpgradeAnswer;
use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::time::timeout;

use crate::asking::Asking;
use crate::order_problems::UpgradeProblem;
use crate::whole::{Named, Whole, number, read};
use crate::{Faces, Problem};

/// What comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpgradeBody {
    /// The version that is to be in force.
    #[serde(deserialize_with = "number")]
    to: u16,
}

impl Named for UpgradeBody {
    const NAME: &'static str = "an object, such as {\"to\": 6}";
}

/// Where the control core is asked: for a version, and answers with the one that is in force.
pub type Upgrade = Asking<u16, u16>;

pub(crate) async fn switch(
    State(faces): State<Faces>,
    body: Result<Json<Whole<UpgradeBody>>, JsonRejection>,
) -> Response {
    let to = match read(body) {
        Ok(UpgradeBody { to }) => to,
        Err(problem) => return problem.into_response(),
    };
    let Some(answer) = faces.upgrade.ask(to) else {
        let detail = "somebody else has ordered a version: see how that ends";
        return Problem::upgrade(UpgradeProblem::UnderWay, detail.to_owned()).into_response();
    };
    match timeout(faces.limits.request_timeout, answer).await {
        Ok(Ok(Ok(in_force))) => Json(UpgradeAnswer { in_force }).into_response(),
        Ok(Ok(Err(problem))) => problem.into_response(),
        Ok(Err(_)) | Err(_) => {
            let detail = "the replica does not say how it ended: /v1/status says which version is in force";
            Problem::upgrade(UpgradeProblem::Undecided, detail.to_owned()).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_names_a_version_and_nothing_else() {
        let read = |text: &str| serde_json::from_str::<Whole<UpgradeBody>>(text).map(|Whole(body)| body.to);
        for right in ["{\"to\": 7}", "{\"to\": 7.0}", "{\"to\": 0.7e1}"] {
            assert_eq!(read(right).expect("an object"), 7);
        }
        for wrong in [
            "{}",
            "[7]",
            "7",
            "{\"to\": 65536}",
            "{\"to\": -1}",
            "{\"to\": 7.5}",
            "{\"to\": \"7\"}",
            "{\"to\": 7, \"at\": 1}",
        ] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
