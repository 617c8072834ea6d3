//! The alarms of calls. Only the leader has them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use assize_http::{Bulletin, Passing};
use assize_wire::source::fingerprint;

pub(super) struct Troubles {
    bulletin: Arc<Bulletin>,
    /// When each standing alarm last had a cause, by its subject.
    raised: BTreeMap<String, Instant>,
    /// The destinations to which all requests fail, by their URLs.
    failing: BTreeMap<String, Failing>,
}

struct Failing {
    /// Since when, or when that was last told.
    since: Instant,
    told: String,
}

impl Troubles {
    pub(super) fn new(bulletin: Arc<Bulletin>) -> Troubles {
        Troubles { bulletin, raised: BTreeMap::new(), failing: BTreeMap::new() }
    }

    pub(super) fn raise(&mut self, subject: &str, text: impl FnOnce() -> String) {
        if self.raised.insert(subject.to_owned(), Instant::now()).is_none() {
            let text = text();
            tracing::warn!(code = %"calls-wait", "{text}");
            self.bulletin.alarm(text, Some(about(subject)));
        }
    }

    pub(super) fn end(&mut self, subject: &str) {
        if self.raised.remove(subject).is_some() {
            self.bulletin.over(about(subject));
        }
    }

    /// A request has ended, perhaps in a way that has it repeated.
    pub(super) fn note_request(&mut self, url: &str, failure: Option<String>) {
        let Some(failure) = failure else {
            self.failing.remove(url);
            return self.end(url);
        };
        let untold = || Failing { since: Instant::now(), told: String::new() };
        let failing = self.failing.entry(url.to_owned()).or_insert_with(untold);
        if failing.since.elapsed() < FAILING_TOLD_AFTER {
            return;
        }
        if failing.told != failure {
            *failing = Failing { since: Instant::now(), told: failure.clone() };
            self.raised.remove(url);
        }
        self.raise(url, || format!("calls to {url} fail, and are repeated: {failure}"));
    }

    /// Ends the alarms whose calls are gone, or are another leader's.
    pub(super) fn look(&mut self, leads: impl Fn() -> bool) {
        let is_over = |_: &String, last: &mut Instant| !leads() || last.elapsed() > CALLS_RETURN_WITHIN;
        for (subject, _) in self.raised.extract_if(.., is_over) {
            self.failing.remove(&subject);
            self.bulletin.over(about(&subject));
        }
    }
}

fn about(subject: &str) -> Passing {
    Passing::Calls(fingerprint(subject.as_bytes()))
}

const FAILING_TOLD_AFTER: Duration = Duration::from_secs(5);

/// The longest pause of a call, and the longest timeout.
const CALLS_RETURN_WITHIN: Duration = Duration::from_secs(600);
