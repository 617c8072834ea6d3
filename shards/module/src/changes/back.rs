//! What earlier code runs under when it comes back (Z12).

use assize_typed::modules::{Description, EventType, Field, KindType, Type};

use super::compare::{keeps_bytes, keeps_index};
use super::events::formers_of;
use super::following::awaits_walk;

/// Today's description, with the earlier code's own timers, fuel, migrations, responses and internal events. It goes on
/// with an unfinished sweep that it has, too. The error says what stands against that.
pub(crate) fn going_back(mut today: Description, earlier: &Description) -> Result<Description, String> {
    let awaits_walk = awaits_walk(&today);
    today.fuel = earlier.fuel;
    for kind in &mut today.kinds {
        let known = earlier.kind(kind.number);
        if let Some(known) = known {
            check_kind(known, kind)?;
            kind.call.clone_from(&known.call);
        }
        for former in &mut kind.formers {
            former.migrates =
                known.is_some_and(|known| known.former(former.number).is_some_and(|it| it.migrates));
            if former.stored && (awaits_walk || !former.migrates) {
                return Err(format!("the migration of `{}` has not ended", kind.name));
            }
        }
        kind.timer = known.is_some_and(|known| known.timer);
        kind.sweeping =
            known.and_then(|known| known.sweeps.iter().copied().find(|number| !kind.sweeps.contains(number)));
        kind.sweeps.extend(kind.sweeping);
    }
    for (event, known) in today.events.iter_mut().zip(&earlier.events) {
        event.internal = known.internal;
        event.retired = known.retired;
        if !known.retired {
            take_event_back(event, known)?;
        }
    }
    if !reads(&earlier.response, &today.response) {
        today.former_responses.push(std::mem::replace(&mut today.response, earlier.response.clone()));
    }
    Ok(today)
}

fn check_kind(known: &KindType, kind: &KindType) -> Result<(), String> {
    let name = &kind.name;
    if known.layout != kind.layout
        || fields_without_names(&known.fields) != fields_without_names(&kind.fields)
    {
        return Err(format!("the kind `{name}` has changed, so the earlier code cannot read its states"));
    }
    match known.indexes.iter().find(|index| !keeps_index(known, kind, &index.name)) {
        Some(index) => {
            Err(format!("the earlier code needs the index `{}` of `{name}` as it was", index.name))
        }
        None => Ok(()),
    }
}

fn take_event_back(event: &mut EventType, known: &EventType) -> Result<(), String> {
    // Clients may leave a retired field out.
    if known.layout != event.layout || retired_in(&known.holds) != retired_in(&event.holds) {
        return Err(format!("the event `{}` has changed, so the earlier code cannot read it", event.name));
    }
    let functions = known.formers.iter().filter(|former| former.migrates).cloned().collect();
    event.formers = formers_of(Some(event), &EventType { formers: functions, ..event.clone() });
    if !known.response.as_ref().zip(event.response.as_ref()).is_some_and(|(known, today)| reads(known, today))
    {
        let today = std::mem::replace(&mut event.response, known.response.clone());
        event.former_responses.extend(today);
    }
    Ok(())
}

/// Whether today's type reads what the earlier code writes.
fn reads(earlier: &Type, today: &Type) -> bool {
    keeps_bytes(&without_names(earlier), &without_names(today))
}

fn without_names(holds: &Type) -> Type {
    match holds {
        Type::Option(value) => Type::Option(without_names(value).into()),
        Type::List(item, most) => Type::List(without_names(item).into(), *most),
        Type::Array(item, count) => Type::Array(without_names(item).into(), *count),
        Type::Tuple(items) => Type::Tuple(items.iter().map(without_names).collect()),
        Type::Struct(fields) => Type::Struct(fields_without_names(fields)),
        Type::Enum(variants) => Type::Enum(fields_without_names(variants)),
        plain => plain.clone(),
    }
}

fn fields_without_names(fields: &[Field]) -> Vec<Field> {
    let numbered = |(at, field): (usize, &Field)| Field {
        name: at.to_string(),
        holds: without_names(&field.holds),
        was: None,
        ..*field
    };
    fields.iter().enumerate().map(numbered).collect()
}

fn retired_in(holds: &Type) -> usize {
    match holds {
        Type::Option(inner) | Type::List(inner, _) | Type::Array(inner, _) => retired_in(inner),
        Type::Tuple(items) => items.iter().map(retired_in).sum(),
        Type::Struct(fields) | Type::Enum(fields) => {
            fields.iter().map(|field| usize::from(field.retired) + retired_in(&field.holds)).sum()
        }
        _ => 0,
    }
}
