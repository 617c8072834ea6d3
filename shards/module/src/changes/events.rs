//! The layouts of an event, and which JSON each takes (Z41).
//!
//! JSON names no layout, and a retry must keep its bytes. So the oldest layout that takes some JSON gets it. That is
//! right if the later layout means the same by it, or takes none of its JSON.

use assize_typed::modules::{EventType, Field, LayoutType, Type};

use super::compare::are_pairs;

/// The earlier layouts of the new event: those that the cluster has had, and those that the source has functions for.
pub(super) fn formers_of(old: Option<&EventType>, new: &EventType) -> Vec<LayoutType> {
    let last = old.filter(|old| old.layout < new.layout && old.holds != Type::Unit);
    let last =
        last.map(|old| LayoutType { number: old.layout, holds: old.holds.clone(), ..LayoutType::default() });
    let known = old.iter().flat_map(|old| &old.formers).cloned().chain(last);
    let mut formers: Vec<LayoutType> = known.chain(new.formers.iter().cloned()).collect();
    // Of two with one number, that of the cluster stays.
    formers.sort_by_key(|former| former.number);
    formers.dedup_by_key(|former| former.number);
    let mut targets = vec![(new.layout, new.holds.clone())];
    for former in formers.iter_mut().rev() {
        former.migrates = new.formers.iter().any(|declared| declared.number == former.number);
        let wider = targets.iter().rfind(|(_, holds)| widens(&former.holds, holds));
        former.widens_to = wider.filter(|_| !former.migrates).map(|(number, _)| *number);
        if former.migrates {
            targets.push((former.number, former.holds.clone()));
        }
    }
    formers
}

/// Whether events of this layout still reach the rules.
pub(super) fn is_taken(former: &LayoutType) -> bool {
    former.migrates || former.widens_to.is_some()
}

/// Whether the new type takes all JSON of the old one, and means the same by it.
fn widens(old: &Type, new: &Type) -> bool {
    match (old, new) {
        (Type::Option(old), Type::Option(new)) => widens(old, new),
        (_, Type::Option(new)) => widens(old, new),
        (Type::Unsigned(was), Type::Unsigned(is))
        | (Type::Signed(was), Type::Signed(is))
        | (Type::Label(was), Type::Label(is))
        | (Type::Verbatim(was), Type::Verbatim(is)) => was <= is,
        (Type::Unsigned(was), Type::Signed(is)) => was < is,
        (Type::Decimal(was), Type::Decimal(is)) => was <= is,
        (Type::Text(was), Type::Text(is)) => was <= is,
        (Type::List(old, was), Type::List(new, is)) => was <= is && widens(old, new),
        (Type::Array(old, was), Type::Array(new, is)) => was == is && widens(old, new),
        (Type::Tuple(old), Type::Tuple(new)) => are_pairs(old, new, widens),
        (Type::Enum(old), Type::Enum(new)) => widens_parts(old, new),
        (Type::Struct(old), Type::Struct(new)) => {
            let is_given = |field: &Field| old.iter().any(|old| field.is_named(&old.name));
            widens_parts(old, new) && new.iter().all(|field| is_given(field) || !is_required(field))
        }
        _ => old == new,
    }
}

fn widens_parts(old: &[Field], new: &[Field]) -> bool {
    let has_place = |old: &Field| match new.iter().find(|new| new.is_named(&old.name)) {
        Some(new) => widens(&old.holds, &new.holds) && (new.retired || !old.retired),
        None => old.retired,
    };
    old.iter().all(has_place)
        && new.iter().all(|new| old.iter().filter(|old| new.is_named(&old.name)).count() <= 1)
}

/// True only if no JSON fits both.
pub(super) fn are_disjoint(one: &Type, other: &Type) -> bool {
    let tells_apart = |one: &[Field], other: &[Field]| {
        one.iter().filter(|field| is_required(field)).any(|field| {
            let shares_name =
                |it: &&Field| it.is_named(&field.name) || field.was.iter().any(|was| it.is_named(was));
            other.iter().filter(shares_name).all(|other| are_disjoint(&field.holds, &other.holds))
        })
    };
    match (one, other) {
        (Type::Struct(one), Type::Struct(other)) => tells_apart(one, other) || tells_apart(other, one),
        (Type::Option(_) | Type::Unit, Type::Option(_) | Type::Unit) => false,
        (Type::Option(value), other) | (other, Type::Option(value)) => are_disjoint(value, other),
        _ => form_of(one).zip(form_of(other)).is_some_and(|(one, other)| one != other),
    }
}

fn is_required(field: &Field) -> bool {
    !field.retired && !matches!(field.holds, Type::Option(_))
}

#[derive(PartialEq)]
enum Form {
    Object,
    List,
    /// Numbers and `true` may come as texts, too.
    Text,
}

fn form_of(holds: &Type) -> Option<Form> {
    match holds {
        Type::Struct(_) => Some(Form::Object),
        Type::List(..) | Type::Array(..) | Type::Tuple(_) => Some(Form::List),
        Type::Enum(_) | Type::Id(_) | Type::Option(_) => None,
        _ => Some(Form::Text),
    }
}
