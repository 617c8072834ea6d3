//! `assize sandbox`: runs a module for the tests of a project in TypeScript, with the kit's [`Sandbox`].
//!
//! Each line of its input is a request in JSON, and gets one line of output. `tools/typescript/node/` is the other end.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;

use assize_domain::notation::ExactJson;
use assize_domain::reach::IndexScan;
use assize_domain::{Domain, DomainRegistry};
use assize_kit::{Sandbox, quietly};
use assize_module::{Candidate, Runtime};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
struct Line {
    /// A new number begins without entities.
    sandbox: u64,
    /// The identity that submits.
    caller: Option<String>,
    request: Request,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Describe,
    /// The JSON of each event.
    Submit(Vec<String>),
    Failed,
    Rerun(usize),
    Get(String),
    Scan {
        index: String,
        equal: Vec<ExactJson>,
    },
    PassSeconds(u32),
    Sweep,
    Calls,
    Answer {
        call: String,
        status: u16,
        body: String,
    },
}

/// Returns at the end of its input.
pub(crate) fn serve(module: &Path) -> Result<(), String> {
    let file = std::fs::read(module).map_err(|error| format!("{}: {error}", module.display()))?;
    let candidate =
        Candidate::of(&file, Runtime::Interpreter).map_err(|why| format!("the rules are refused: {why}"))?;
    let mut domains = DomainRegistry::new();
    domains.register(candidate.sweeping()?.domain(1)).map_err(|error| error.to_string())?;
    let description = domains.iter().find_map(Domain::description);
    let mut sandboxes = BTreeMap::new();
    for line in io::stdin().lines().map_while(Result::ok) {
        let ended = serde_json::from_str(&line).map_err(|error| error.to_string()).and_then(
            |Line { sandbox, caller, request }| {
                let sandbox = sandboxes.entry(sandbox).or_insert_with(|| Sandbox::of(domains.clone()));
                quietly(|| {
                    sandbox.act_as(caller.as_deref());
                    answer(sandbox, request, description.as_deref())
                })
            },
        );
        let mut reply = ended.map_or_else(|error| json!({"error": error}), |value| json!({"value": value}));
        reply["lines"] = assize_module::take_lines().into();
        writeln!(io::stdout(), "{reply}").map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// It panics as the sandbox does, with words for the author.
fn answer(sandbox: &mut Sandbox<()>, request: Request, description: Option<&str>) -> Value {
    match request {
        Request::Describe => description.into(),
        Request::Submit(events) => ended(sandbox.submit_all(&events), sandbox),
        Request::Failed => sandbox.failed().into(),
        Request::Rerun(place) => ended(sandbox.rerun(place), sandbox),
        Request::Get(entity) => sandbox.get(&entity),
        Request::Scan { index, equal } => {
            let equal = equal.into_iter().map(|ExactJson(value)| value).collect();
            sandbox.scan_range(IndexScan { index, equal, ..IndexScan::default() }).into()
        }
        Request::PassSeconds(seconds) => {
            sandbox.pass_seconds(seconds.into());
            Value::Null
        }
        Request::Calls => sandbox.calls().into(),
        Request::Answer { call, status, body } => {
            sandbox.answer(&call, status, &body);
            Value::Null
        }
        Request::Sweep => {
            sandbox.sweep();
            Value::Null
        }
    }
}

fn ended(result: Result<Vec<Value>, (usize, &str)>, sandbox: &Sandbox<()>) -> Value {
    match result {
        Ok(responses) => json!({"responses": responses}),
        Err((at, reason)) => json!({"at": at, "reason": reason, "response": sandbox.last_response()}),
    }
}
