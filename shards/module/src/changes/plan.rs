//! What an author is told before a publish.

use std::fmt;

use assize_typed::modules::{Description, EventType, KindType};

use super::back::going_back;
use super::compare::is_same_event;
use super::events::is_taken;
use super::following::{at_rest, empties};

/// What a publish does to the types in force. Its text has a line for each change that takes time or that clients notice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// Whether any type changes.
    pub changes_types: bool,
    /// Whether the pages of an index are to be freed.
    pub empties_index: bool,
    changes: Vec<String>,
    /// Why `--back` will be refused.
    no_way_back: Option<String>,
}

impl Plan {
    /// `old` is at rest, and `new` follows it.
    pub(crate) fn of(old: &Description, new: &Description) -> Plan {
        let mut changes = Vec::new();
        for kind in &new.kinds {
            changes.extend(old.kind(kind.number).into_iter().flat_map(|before| of_kind(before, kind)));
        }
        for event in &new.events {
            let before = old.events.iter().find(|old| is_same_event(old, event));
            changes.extend(before.into_iter().flat_map(|before| of_event(before, event)));
        }
        let is_common = |event: &EventType| event.response.is_none() && !event.retired;
        if new.former_responses != old.former_responses && new.events.iter().any(is_common) {
            changes.push(format!("The domain's response {OTHER_TYPE}"));
        }
        Plan {
            changes_types: Description { fuel: old.fuel, ..at_rest(new.clone()) } != *old,
            empties_index: empties(new),
            changes,
            no_way_back: going_back(new.clone(), old).err(),
        }
    }

    /// The same where the rules in force are no module.
    #[must_use]
    pub fn after_compiled_in(self) -> Plan {
        Plan { no_way_back: Some("the rules in force are compiled in".into()), ..self }
    }
}

fn of_kind(before: &KindType, kind: &KindType) -> Vec<String> {
    let name = &kind.name;
    let mut changes = Vec::new();
    if kind.layout > before.layout {
        changes.push(format!("Each `{name}` migrates from layout {} to {}.", before.layout, kind.layout));
    }
    for index in kind.emptying.iter().flat_map(|emptying| &emptying.indexes) {
        let fate = if kind.indexes.iter().any(|it| it.name == index.name) { "built anew" } else { "dropped" };
        changes.push(format!("The index `{}` of `{name}` is {fate}.", index.name));
    }
    changes.dedup();
    changes
}

fn of_event(before: &EventType, event: &EventType) -> Vec<String> {
    let name = &event.name;
    let mut changes = Vec::new();
    if event.retired && !before.retired {
        changes.push(format!("The event `{name}` is retired."));
    }
    if event.layout > before.layout {
        changes.push(format!(
            "The event `{name}` gets layout {}, and still takes layout {}.",
            event.layout, before.layout
        ));
    }
    for former in before.formers.iter().filter(|former| is_taken(former)) {
        if event.formers.iter().any(|it| it.number == former.number && !is_taken(it)) {
            changes.push(format!(
                "Layout {} of the event `{name}` is retired, since it has no function.",
                former.number
            ));
        }
    }
    if event.former_responses != before.former_responses {
        changes.push(format!("The response of `{name}` {OTHER_TYPE}"));
    }
    changes
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.changes.iter().try_for_each(|change| writeln!(f, "{change}"))?;
        match &self.no_way_back {
            Some(why) => write!(f, "`--back` will not be possible: {why}."),
            None => write!(f, "`--back` will be possible."),
        }
    }
}

const OTHER_TYPE: &str = "gets another type, so its clients may need new types.";
