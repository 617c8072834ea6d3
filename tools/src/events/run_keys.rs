//! Keys for events that have none. They follow from the name of a run and from the event's line: whoever sends a file
//! again under the same name sends the same events again, and each takes effect once.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::given::GivenEvent;

/// A run: once through a file, however often that takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    name: String,
    /// Nobody else knows the name yet.
    drawn: bool,
}

impl Run {
    /// The run of this name, which is any text but the empty one.
    ///
    /// # Errors
    /// What is accepted.
    pub fn named(name: &str) -> Result<Run, String> {
        match name.trim().is_empty() {
            true => Err("accepted is any text but an empty one".to_owned()),
            false => Ok(Run { name: name.to_owned(), drawn: false }),
        }
    }

    /// A run that nobody else has. Its name ends with when it began, which [`Run::age`] reads.
    ///
    /// # Errors
    /// The system's random numbers are not to be had.
    pub fn begun(now: SystemTime) -> Result<Run, getrandom::Error> {
        let seconds = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        Ok(Run { name: format!("run-{:016x}-{seconds}", getrandom::u64()?), drawn: true })
    }

    /// Whether its name was drawn, so that nothing was sent under it before.
    #[must_use]
    pub fn is_drawn(&self) -> bool {
        self.drawn
    }

    /// The command that goes on with it, after this one, which did not name it.
    pub fn goes_on_with(&self, command: impl Iterator<Item = String>) -> String {
        command.chain(["--run".to_owned(), self.name.clone()]).map(quoted).collect::<Vec<_>>().join(" ")
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// How long ago it began, if its name says so.
    #[must_use]
    pub fn age(&self, now: SystemTime) -> Option<Duration> {
        let (drawn, seconds) = self.name.strip_prefix("run-")?.split_once('-')?;
        let began = UNIX_EPOCH.checked_add(Duration::from_secs(seconds.parse().ok()?))?;
        (drawn.len() == 16).then(|| now.duration_since(began).unwrap_or_default())
    }

    /// The key of an event: its own, or the one of its place.
    #[must_use]
    pub fn key_of(&self, event: &GivenEvent) -> String {
        match (&event.key, event.before_on_line) {
            (Some(key), _) => key.clone(),
            (None, 0) => format!("{}/{}", self.name, event.line),
            (None, before) => format!("{}/{}.{before}", self.name, event.line),
        }
    }
}

/// A word as a shell takes it.
fn quoted(word: String) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=@%+".contains(c);
    match !word.is_empty() && word.chars().all(plain) {
        true => word,
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{EventFile, TableFlags};
    use super::*;

    /// KeysFollow.
    #[test]
    fn an_event_without_a_key_has_the_same_one_whenever_its_run_is_sent() {
        let text = "[{\"domain\": 1, \"event\": 1}, {\"domain\": 1, \"event\": 1}]\n\
            {\"domain\": 1, \"event\": 1, \"key\": \"mine\"}\n{\"domain\": 1, \"event\": 1}";
        let file = EventFile::of("f", text.into(), &TableFlags::default()).expect("text");
        let keys = |run: &Run| -> Vec<String> {
            file.events().map(|event| run.key_of(&event.expect("an event"))).collect()
        };
        assert_eq!(
            keys(&Run::named("monday").expect("a name")),
            ["monday/1", "monday/1.1", "mine", "monday/3"]
        );
        let now = UNIX_EPOCH + Duration::from_secs(1_795_786_486);
        let begun = Run::begun(now).expect("random numbers");
        assert_eq!(keys(&begun), keys(&Run::named(begun.name()).expect("a name")));
        assert_ne!(keys(&begun), keys(&Run::begun(now).expect("random numbers")));
    }

    #[test]
    fn a_drawn_name_says_when_the_run_began() {
        let now = UNIX_EPOCH + Duration::from_secs(1_795_786_486);
        let run = Run::begun(now).expect("random numbers");
        assert_eq!(run.age(now + Duration::from_secs(90)), Some(Duration::from_secs(90)));
        for other in ["monday", "run-5", "run-7-5", "run-0123456789abcdef-x"] {
            assert_eq!(Run::named(other).expect("a name").age(now), None, "{other}");
        }
        assert!(Run::named(" ").is_err());
    }

    #[test]
    fn the_command_that_goes_on_is_one_that_a_shell_takes() {
        let command = ["assizectl", "submit", "John's list.csv"].map(str::to_owned);
        let said = Run::named("monday").expect("a name").goes_on_with(command.into_iter());
        assert_eq!(said, "assizectl submit 'John'\\''s list.csv' --run monday");
    }
}
