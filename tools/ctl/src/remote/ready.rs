//! `assizectl ready`: asks `/readyz`, for an image that has no other HTTP client.

use assize_tools::web::Web;
use serde_json::json;

use super::without_scheme;
use crate::cli::Where;
use crate::exit::{Ended, Exit};
use crate::print::Printer;

/// A replica that is not ready ends it with [`Exit::No`], and says why.
pub(crate) fn ready(at: &Where, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let web = Web::plain(at.timeout);
    for address in &at.http {
        let address: String = without_scheme(address, address.starts_with("https"))?;
        let answer = web.get(&address, "/readyz").config().timeout_global(Some(at.timeout)).build().call();
        let text = answer.and_then(|answer| answer.into_body().read_to_string());
        let text: String =
            text.map_err(|error| Ended::Unanswered(vec![(address.clone(), web.in_words(&error))]))?;
        if text != "ready\n" {
            let problem: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            return Err(Ended::No(format!(
                "{address}: {}",
                problem["detail"].as_str().unwrap_or("it is no Assize replica")
            )));
        }
    }
    printer.answer(&json!({"ready": true}), || "ready".to_owned()).map(|()| Exit::Success)
}
