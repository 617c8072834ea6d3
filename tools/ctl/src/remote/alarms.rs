//! What an operator was told by a replica, on lines that a terminal takes.

use assize_api::Alarm;

use crate::print::utc;

/// An alarm: when, and what, in lines.
pub(super) fn shown(alarm: &Alarm) -> String {
    let ended = alarm.ended_at_ms.map(|ended| format!(" (over since {})", utc(ended)));
    format!("{}  {}", utc(alarm.at_ms), wrapped(&(with_difference(&alarm.text) + &ended.unwrap_or_default())))
}

/// `found` and what was `expected`, with only those members that differ.
fn with_difference(text: &str) -> String {
    let split = || {
        let (head, rest) = text.split_once(": expected ")?;
        let (expected, found) = rest.split_once(", found ")?;
        let (expected, found) = (members(expected)?, members(found)?);
        (expected.len() == found.len() && expected != found).then_some((head, expected, found))
    };
    let Some((head, expected, found)) = split() else { return text.to_owned() };
    let differing = expected.iter().zip(&found).filter(|(expected, found)| expected != found);
    let of = |side: Vec<&str>| side.join(", ");
    let (expected, found) = differing.map(|(expected, found)| (*expected, *found)).unzip();
    format!("{head}: expected {}, found {}", of(expected), of(found))
}

/// The members of `status (first status, reason 0, first at slot 0 index 0, response 0x)`, nothing of another text.
fn members(outcome: &str) -> Option<Vec<&str>> {
    let (status, rest) = outcome.split_once(" (")?;
    let rest = rest.strip_suffix(')')?;
    Some([status].into_iter().chain(rest.split(", ")).collect())
}

/// On lines of which the later ones are set in.
fn wrapped(text: &str) -> String {
    let (mut out, mut width) = (String::new(), 0);
    for word in text.split(' ') {
        let length = word.chars().count();
        if width > 0 && width + 1 + length > LINE_CHARS {
            out.push_str("\n    ");
            width = 0;
        } else if width > 0 {
            out.push(' ');
            width += 1;
        }
        out.push_str(word);
        width += length;
    }
    out
}

const LINE_CHARS: usize = 100;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_difference_the_members_that_differ_are_told() {
        let text = "replica 2 differs from replica 0 first in slot 7, shard 0 (core 0 here), event 3: key 9, its outcome: expected \
            applied (applied, reason 0, first at slot 7 index 3, response 0x64), found applied (applied, reason 1, first at slot 7 \
            index 3, response 0x64)";
        let shown = shown(&Alarm { text: text.to_owned(), ..Alarm::default() });
        let expected = "1970-01-01T00:00:00Z  replica 2 differs from replica 0 first in slot 7, shard 0 (core 0 here), event 3: key \
            9, its outcome:\n    expected reason 0, found reason 1";
        assert_eq!(shown.replace("\n    ", " "), expected.replace("\n    ", " "));
        let over = super::shown(&Alarm {
            text: "it differs".to_owned(),
            ended_at_ms: Some(1000),
            ..Alarm::default()
        });
        assert_eq!(over, "1970-01-01T00:00:00Z  it differs (over since 1970-01-01T00:00:01Z)");
        assert!(shown.lines().all(|line| line.len() <= LINE_CHARS + 24), "{shown}");
        for other in ["a: expected 0x01, found absent", "expected", "x: expected a (b), found a (b, c)"] {
            assert_eq!(with_difference(other), other);
        }
    }
}
