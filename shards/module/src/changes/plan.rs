//! What an author is told before a publish.

use std::fmt;

use assize_typed::modules::{Description, EventType, KindType, Type};

use super::back::going_back;
use super::compare::{is_same_event, keeps_bytes};
use super::events::is_taken;
use super::following::{at_rest, empties};

/// What a publish does to the types in force. Its text has each change that takes time or that clients notice.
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
            let Some(before) = before else { continue };
            changes.extend(of_event(before, event));
            let was = before.response.as_ref().unwrap_or(&old.response);
            let is = event.response.as_ref().unwrap_or(&new.response);
            if before.response.as_ref().or(event.response.as_ref()).is_some() && !keeps_bytes(was, is) {
                changes.push(format!("The response of `{}` {OTHER_TYPE}", event.name));
            }
        }
        for (was, is) in old.reasons.iter().zip(&new.reasons).filter(|(was, is)| was != is) {
            changes.push(format!("The reason `{was}` is called `{is}` from now on."));
        }
        let is_common = |event: &EventType| event.response.is_none() && !event.retired;
        if new.former_responses != old.former_responses && new.events.iter().any(is_common) {
            changes.push(format!("The domain's response {OTHER_TYPE}"));
        }
        // An interrupted publish may have left indexes for other types.
        let mut in_force = old.clone();
        in_force.kinds.iter_mut().for_each(|kind| kind.filling = None);
        Plan {
            changes_types: Description { fuel: old.fuel, ..at_rest(new.clone()) } != in_force,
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
    if before.name != *name {
        changes.push(format!("The kind `{}` is called `{name}` from now on.", before.name));
    }
    if kind.layout > before.layout {
        changes.push(format!("Each `{name}` migrates from layout {} to {}.", before.layout, kind.layout));
    }
    let [known, marked] = [before, kind].map(|kind| marks_in(&Type::Struct(kind.fields.clone())));
    changes.extend(marked.iter().filter(|it| !known.contains(it)).map(|it| format!("In `{name}`, {it}.")));
    let [was, is] = [before, kind].map(|kind| kind.fields.first().map(|body| &body.holds));
    if kind.call.is_some() && (was != is || kind.layout > before.layout) {
        changes.push(format!("A `{name}` that is open keeps its key, and is sent with its new body."));
    }
    for index in kind.emptying.iter().flat_map(|emptying| &emptying.indexes) {
        let fate = if kind.indexes.iter().any(|it| it.name == index.name) { "built anew" } else { "dropped" };
        changes.push(format!("The index `{}` of `{name}` is {fate}.", index.name));
    }
    changes.dedup();
    changes
}

/// The marks that change what readers get, in words.
fn marks_in(holds: &Type) -> Vec<String> {
    match holds {
        Type::Option(inner) | Type::List(inner, _) | Type::Array(inner, _) => marks_in(inner),
        Type::Tuple(items) => items.iter().flat_map(marks_in).collect(),
        Type::Struct(parts) | Type::Enum(parts) => {
            let mut marks = Vec::new();
            for part in parts {
                if part.retired {
                    marks.push(format!("the field `{}` is retired, so clients no longer get it", part.name));
                } else if let (Some(was), Type::Enum(_)) = (&part.was, holds) {
                    marks.push(format!("the variant `{was}` is called `{}` from now on", part.name));
                }
                marks.extend(marks_in(&part.holds));
            }
            marks
        }
        _ => Vec::new(),
    }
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
