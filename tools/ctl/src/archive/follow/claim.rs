//! The objects `claims/AFTER-NUMBER`: a lease on the next base (Y8). A base slows its follower, so another one may
//! become the writer meanwhile, and would take a second. A lease that lapses too early only costs that work.
//!
//! Invariant: the claim of another follower was first seen in the past of this follower's own clock, so it lapses.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use crate::archive::{Bucket, number_in};
use crate::exit::Ended;

/// The claims of one follower.
pub(super) struct Claims {
    bucket: Bucket,
    replica: u8,
    /// The last claim of another follower, and when it was first seen. So no two clocks are compared.
    seen: Option<(Claim, Instant)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    /// When the newest base was taken, or 0.
    after_ns: u64,
    number: u64,
}

impl Claim {
    fn parse(name: &str) -> Option<Claim> {
        let (after_ns, number) = name.split_once('-')?;
        Some(Claim { after_ns: number_in(after_ns)?, number: number_in(number)? })
    }

    fn path(self) -> String {
        format!("claims/{:020}-{:020}", self.after_ns, self.number)
    }

    fn next(self) -> Claim {
        Claim { number: self.number.wrapping_add(1), ..self }
    }
}

impl Claims {
    pub(super) fn new(bucket: Bucket, replica: u8) -> Claims {
        Claims { bucket, replica, seen: None }
    }

    /// None while another follower takes the base that follows the one of this time.
    pub(super) fn take(&mut self, after_ns: u64, now: Instant) -> Result<Option<Claim>, Ended> {
        let listed: Vec<String> = self.bucket.names("claims", &format!("{after_ns:020}"))?;
        let mut all = listed.iter().filter_map(|name| Claim::parse(name));
        let last: Option<Claim> = all.rfind(|claim| claim.after_ns == after_ns);
        if let Some(last) = last
            && self.bucket.get(&last.path(), None)?.is_none_or(|claimed| claimed.bytes != [self.replica])
        {
            let since: Instant = self.seen.filter(|(seen, _)| *seen == last).map_or(now, |(_, since)| since);
            self.seen = Some((last, since));
            if now < since + LAPSES_AFTER {
                return Ok(None);
            }
        }
        let claim: Claim = last.map_or(Claim { after_ns, number: 0 }, Claim::next);
        Ok(self.create(claim)?.then_some(claim))
    }

    /// Renews a claim for as long as some work takes.
    pub(super) fn hold<T>(&self, mut claim: Claim, every: Duration, work: impl FnOnce() -> T) -> T {
        assert!(
            2 * every < LAPSES_AFTER,
            "Y8: a claim that is renewed every {every:?} lapses after one failure"
        );
        thread::scope(|scope| {
            let (_working, ended) = mpsc::channel::<()>();
            scope.spawn(move || {
                while ended.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
                    // The work itself reports a bucket that fails.
                    if self.create(claim.next()).is_ok() {
                        claim = claim.next();
                    }
                }
            });
            work()
        })
    }

    fn create(&self, claim: Claim) -> Result<bool, Ended> {
        let path = claim.path();
        let read = path.strip_prefix("claims/").and_then(Claim::parse);
        assert_eq!(read, Some(claim), "Y8: other followers would not see the claim {path}");
        self.bucket.create(&path, [vec![self.replica]])
    }

    pub(super) fn check_invariants(&self, now: Instant) {
        if let Some((claim, since)) = self.seen {
            assert!(since <= now, "Y8: {claim:?} was first seen {:?} from now", since - now);
        }
    }
}

/// The paths of the claims on bases that followed an older one than that of this time.
pub(super) fn paths_before(bucket: &Bucket, after_ns: u64) -> Result<Vec<String>, Ended> {
    let listed: Vec<String> = bucket.names("claims", "")?;
    let all = listed.iter().filter_map(|name| Claim::parse(name));
    Ok(all.filter(|claim| claim.after_ns < after_ns).map(Claim::path).collect())
}

pub(super) const RENEWED_EVERY: Duration = Duration::from_secs(10);
const LAPSES_AFTER: Duration = Duration::from_secs(30);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn y8_one_follower_takes_a_base_until_its_claim_lapses() {
        let folder = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(folder.path().to_str().unwrap()).unwrap();
        let [mut first, mut second] = [0, 1].map(|replica| Claims::new(bucket.clone(), replica));
        let began = Instant::now();
        let takes = |claims: &mut Claims, after_ns, lapses| {
            claims.take(after_ns, began + LAPSES_AFTER * lapses).unwrap()
        };
        let count = || bucket.list("claims", "").unwrap().len();

        assert!(takes(&mut first, 0, 0).is_some());
        let again = takes(&mut first, 0, 0).expect("a follower does not wait for itself");
        assert_eq!(takes(&mut second, 0, 0), None);
        first.hold(again, Duration::from_millis(1), || {
            while count() < 4 {
                thread::yield_now();
            }
        });
        assert_eq!(takes(&mut second, 0, 1), None, "it was renewed");
        assert!(takes(&mut second, 0, 2).is_some(), "it has lapsed");
        assert_eq!(takes(&mut first, 0, 2), None);

        assert!(takes(&mut first, 7, 2).is_some(), "the next base is free");
        assert_eq!(paths_before(&bucket, 7).unwrap().len(), count() - 1);
    }
}
