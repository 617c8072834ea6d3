//! The JSON Schemas of the answers.

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema};
use serde_json::{Map, Value};

use crate::{
    AcceptedAnswer, Caller, CheckAnswer, ClusterStatus, DomainAnswer, EntityAnswer, EntityPage, EventAnswer,
    LeadershipAnswer, Members, Outcome, Problem, PurgeAnswer, Refusal, Sources, Status, UpgradeAnswer,
};

/// By name, as the components of an OpenAPI document. They describe what this release writes.
#[must_use]
pub fn schemas() -> Map<String, Value> {
    let mut settings =
        SchemaSettings::draft2020_12().for_serialize().with_transform(RecursiveTransform(tidy));
    settings.definitions_path = "/components/schemas".into();
    let mut generator = settings.into_generator();
    generator.subschema_for::<AcceptedAnswer>();
    generator.subschema_for::<Caller>();
    generator.subschema_for::<CheckAnswer>();
    generator.subschema_for::<ClusterStatus<Status>>();
    generator.subschema_for::<DomainAnswer>();
    generator.subschema_for::<EntityPage<EntityAnswer>>();
    generator.subschema_for::<EventAnswer<'_>>();
    generator.subschema_for::<LeadershipAnswer>();
    generator.subschema_for::<crate::LogsAnswer>();
    generator.subschema_for::<Members>();
    generator.subschema_for::<Outcome<'_>>();
    generator.subschema_for::<Problem>();
    generator.subschema_for::<Refusal<'_>>();
    generator.subschema_for::<Sources>();
    generator.subschema_for::<UpgradeAnswer>();
    generator.subschema_for::<PurgeAnswer>();
    generator.subschema_for::<crate::QueryResult>();
    generator.subschema_for::<crate::PublishAnswer>();
    generator.subschema_for::<crate::FailedPage>();
    generator.subschema_for::<crate::Settled>();
    generator.take_definitions(true)
}

/// Removes what holds only for our own readers: their defaults, and `null` for a member that the server leaves out.
fn tidy(schema: &mut Schema) {
    schema.remove("default");
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
    let required: Vec<Value> = schema.get("required").and_then(Value::as_array).cloned().unwrap_or_default();
    let members = schema.get_mut("properties").and_then(Value::as_object_mut).into_iter().flatten();
    for (_, member) in members.filter(|(name, _)| !required.iter().any(|required| required == *name)) {
        let Some(member) = member.as_object_mut() else { continue };
        if let Some(Value::Array(types)) = member.get("type") {
            member["type"] = types[0].clone();
        } else if let Some(Value::Array(choices)) = member.remove("anyOf") {
            member.extend(choices[0].as_object().cloned().unwrap_or_default());
        }
    }
}

/// An idempotency key as the engine has it, in hexadecimal.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct Key(#[schemars(pattern("^[0-9a-f]{32}$"))] String);

/// A point in time, to the nanosecond, for programs that read every number as a double.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct Moment(#[schemars(pattern(MOMENT))] String);

const MOMENT: &str = r"^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\.[0-9]{9}Z$";
pub(crate) const BASE64: &str = "^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$";
