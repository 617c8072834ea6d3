//! The request for a page of an index, and the `next` that keeps it (U32).
//!
//! A cursor is the last entry of its page, a dot, and the request; both are in base64.

use std::num::NonZeroU32;

use assize_client::IndexScan;
use assize_domain::notation::ExactJson;
use assize_domain::reach::Reach;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Problem;

/// What a caller says. Beside a cursor it may leave out anything, and an empty list is one that is left out.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ScanRequest {
    index: Option<String>,
    kind: Option<String>,
    equal: Vec<ExactJson>,
    after: Vec<ExactJson>,
    until: Vec<ExactJson>,
    reverse: Option<bool>,
    limit: Option<NonZeroU32>,
    from: Option<String>,
}

/// Where a cursor holds.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub(crate) cluster: String,
    pub(crate) domain: u16,
}

/// What a cursor keeps behind its dot.
#[derive(Serialize, Deserialize)]
struct Kept {
    origin: Origin,
    index: String,
    kind: Option<String>,
    equal: Vec<Value>,
    after: Vec<Value>,
    until: Vec<Value>,
    reverse: bool,
    limit: u16,
}

impl ScanRequest {
    /// From the parameters of a URL.
    pub(crate) fn of_parameters(parameters: Vec<(String, String)>) -> Result<ScanRequest, Problem> {
        let mut scan = ScanRequest::default();
        for (name, text) in parameters {
            let refused = |accepted: &str| Problem::malformed(format!("`{name}`: expected {accepted}"));
            match name.as_str() {
                "index" => scan.index = Some(text),
                "kind" => scan.kind = Some(text),
                "equal" => scan.equal.push(ExactJson(text.into())),
                "after" => scan.after.push(ExactJson(text.into())),
                "until" => scan.until.push(ExactJson(text.into())),
                "reverse" => scan.reverse = Some(text.parse().map_err(|_| refused("true or false"))?),
                "limit" => scan.limit = Some(text.parse().map_err(|_| refused("a number from 1"))?),
                "from" => scan.from = Some(text),
                _ => {
                    return Err(refused(
                        "only kind, equal, after, until, reverse, limit and from beside `index`",
                    ));
                }
            }
        }
        Ok(scan)
    }

    /// The whole request: what the caller says, and what its cursor keeps.
    pub(crate) fn resolve(mut self, origin: &Origin, reach: &dyn Reach) -> Result<IndexScan, Problem> {
        let Some(cursor) = self.from.take().filter(|cursor| !cursor.is_empty()) else {
            return Ok(self.over(IndexScan::default()));
        };
        let kept = read_cursor(&cursor, origin).ok_or_else(|| {
            let why = "`from` is no `next` that this cluster gave for this domain: begin the list again";
            Problem::malformed(why.to_owned())
        })?;
        let asked = self.over(kept.clone());
        // Clients lower the limit from page to page.
        let kept = IndexScan { limit: asked.limit, ..kept };
        // By their bytes, because one value has several spellings: 7 and "7", or a date and its last nanosecond.
        let bytes = |scan: &IndexScan| reach.scan(scan).ok().map(|query| query.bytes);
        if bytes(&asked) == bytes(&kept) {
            return Ok(asked);
        }
        Err(Problem::malformed(
            "`from` continues a list with another `index`, `kind`, `equal`, `after`, `until` or `reverse`: \
             leave these out, or repeat them"
                .to_owned(),
        ))
    }

    /// What the caller says, and else what `kept` does.
    fn over(self, kept: IndexScan) -> IndexScan {
        let values = |asked: Vec<ExactJson>, kept: Vec<Value>| match asked.is_empty() {
            true => kept,
            false => asked.into_iter().map(|value| value.0).collect(),
        };
        IndexScan {
            index: self.index.unwrap_or(kept.index),
            kind: self.kind.or(kept.kind),
            equal: values(self.equal, kept.equal),
            after: values(self.after, kept.after),
            until: values(self.until, kept.until),
            reverse: self.reverse.unwrap_or(kept.reverse),
            limit: self.limit.map_or(kept.limit, |limit| limit.get().try_into().unwrap_or(u16::MAX)),
            from: kept.from,
        }
    }
}

/// The `next` of a page of this scan that ends at `entry`. It needs no escape in a URL.
pub(crate) fn cursor_of(origin: Origin, scan: IndexScan, entry: &[u8]) -> String {
    let IndexScan { index, kind, equal, after, until, reverse, limit, from: _ } = scan;
    let kept = Kept { origin, index, kind, equal, after, until, reverse, limit };
    let kept = serde_json::to_vec(&kept).expect("texts and numbers");
    format!("{}{DOT}{}", URL_SAFE_NO_PAD.encode(entry), URL_SAFE_NO_PAD.encode(kept))
}

/// Whether these parameters of a list ask for a page of an index.
pub(crate) fn is_by_index(parameters: &[(String, String)]) -> bool {
    parameters.iter().any(|(name, text)| name == "index" || name == "from" && holds_request(text))
}

/// Whether a `from` brings its own index. No other cursor has a dot.
fn holds_request(cursor: &str) -> bool {
    cursor.contains(DOT)
}

fn read_cursor(cursor: &str, origin: &Origin) -> Option<IndexScan> {
    let (entry, kept) = cursor.split_once(DOT)?;
    let from = URL_SAFE_NO_PAD.decode(entry).ok().filter(|entry| !entry.is_empty())?;
    let kept: Kept = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(kept).ok()?).ok()?;
    let Kept { origin: given_by, index, kind, equal, after, until, reverse, limit } = kept;
    (given_by == *origin).then_some(IndexScan { index, kind, equal, after, until, reverse, limit, from })
}

/// Base64 for URLs has no such letter.
const DOT: char = '.';
