//! Items that `ce10057` had in public and that the page does not offer: a program of that time may name them.

use std::path::Path;

use assize::doctor::{Needs, Verdict, collect, judge};
use assize::exit::Exit;
use assize::logging::RateLimited;
use assize_tools::load::replay::{BadScript, Script, ScriptError};
use assize_wire::published::{PublishedError, PublishedStripe};

#[test]
fn what_the_first_release_had_in_public_can_still_be_used() {
    let folder = tempfile::tempdir().unwrap();
    let findings = judge(&collect(folder.path(), false), &Needs::of(&assize::config::Config::default()));
    assert!(findings.iter().any(|finding| finding.verdict == Verdict::Good));
    assert_eq!((Exit::Host.code(), RateLimited::per_second(1).admit(1)), (3, Some(0)));
    assert_eq!(PublishedStripe::parse(&[]).err(), Some(PublishedError::Truncated));

    let domains = assize_tools::client::bundled_domains();
    let line = br#"{"at_ms": 0, "domain": "inventory", "event": {"adjust": {"item": "item:1:7", "delta": 1, "reason": 0}}}"#;
    assert_eq!(Script::parse("f".into(), line, &domains).unwrap().lines().len(), 1);
    let missing = Script::read(Path::new("/no/such/file"), &domains);
    assert!(matches!(missing, Err(ScriptError { what: BadScript::Unreadable(_), .. })));

    let (mut latency_ns, mut svg) = (hdrhistogram::Histogram::<u64>::new(3).unwrap(), Vec::new());
    latency_ns.record(1_000).unwrap();
    assize_tools::load::write_svg(&latency_ns, "a title", &mut svg).unwrap();
    assert!(String::from_utf8(svg).unwrap().contains("a title"));
}
