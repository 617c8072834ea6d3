//! `GET /v1/openapi.json`: what is served here, for programs (OpenAPI 3.1). The paths and the requests are
//! written by hand. The schemas of the answers, at the document's end, are derived from `assize-api`:
//! `ASSIZE_REWRITE=1 cargo test --workspace --lib openapi` writes them anew. `tests/openapi/run` holds the document
//! against what a replica answers.

use axum::Json;
use axum::extract::State;
use serde_json::Value;

use crate::Faces;
use crate::domains::schema;
use crate::notation::{domain_name, public_domains};

/// The document.
const DOCUMENT: &str = include_str!("../openapi.json");

/// The document, with each domain's schemas among its components: `bank.event`, `bank.state.account` and so on.
pub(crate) async fn document(State(faces): State<Faces>) -> Json<Value> {
    let mut document: Value = serde_json::from_str(DOCUMENT).expect("a test reads it");
    let schemas: &mut Value = &mut document["components"]["schemas"];
    let domains = faces.domains();
    for id in public_domains(&domains) {
        let Some(mut schema) = schema(&domains, id) else { continue };
        let name: String = domain_name(&domains, id);
        for part in ["event", "response", "reason"] {
            schemas[format!("{name}.{part}")] = schema[part].take();
        }
        for (kind, state) in schema["states"].as_object_mut().into_iter().flatten() {
            schemas[format!("{name}.state.{kind}")] = state.take();
        }
    }
    Json(document)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use assize_metrics::{CONTENT_TYPE, PLAIN_CONTENT_TYPE, STAGES};

    use super::*;
    use crate::ROUTES;

    fn read() -> Value {
        serde_json::from_str(DOCUMENT).expect("the document is JSON")
    }

    fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
        value.as_object().unwrap_or_else(|| panic!("{value} is no object")).iter()
    }

    /// One line for each member of an object, so that a change shows as such.
    fn schema_text(name: &str, mut schema: Value) -> String {
        let properties: Option<Value> = schema.as_object_mut().and_then(|schema| schema.remove("properties"));
        let lines = |object: &Value, indent: usize| -> Vec<String> {
            members(object).map(|(name, value)| format!("{:indent$}\"{name}\": {value}", "")).collect()
        };
        let mut all: Vec<String> = lines(&schema, 8);
        all.extend(
            properties
                .map(|of| format!("        \"properties\": {{\n{}\n        }}", lines(&of, 10).join(",\n"))),
        );
        format!("      \"{name}\": {{\n{}\n      }}", all.join(",\n"))
    }

    #[test]
    fn its_answers_are_derived_from_their_types() {
        let (by_hand, _) =
            DOCUMENT.split_once("      \"AcceptedAnswer\": ").expect("the first derived schema");
        let derived: Vec<String> =
            assize_api::schemas().into_iter().map(|(name, schema)| schema_text(&name, schema)).collect();
        let document = format!("{by_hand}{}\n    }}\n  }}\n}}\n", derived.join(",\n"));
        if std::env::var_os("ASSIZE_REWRITE").is_some() {
            return std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json"), document)
                .expect("writing");
        }
        assert!(
            document == DOCUMENT,
            "the types have changed: ASSIZE_REWRITE=1 cargo test --workspace --lib openapi"
        );
    }

    #[test]
    fn every_operation_names_the_cluster_and_the_time() {
        let document = read();
        for (path, operations) in members(&document["paths"]) {
            for (method, operation) in members(operations) {
                let (answers, mut parameters) =
                    (&operation["responses"], operation["parameters"].as_array().into_iter().flatten());
                let has_headers =
                    ["Assize-Time", "Assize-Cluster"].map(|name| answers["200"]["headers"][name].is_object());
                assert!(has_headers == [true; 2] && answers["409"].is_object(), "{method} {path}");
                assert!(
                    parameters.any(|it| it["$ref"] == "#/components/parameters/Cluster"),
                    "{method} {path}"
                );
            }
        }
    }

    #[test]
    fn it_has_what_is_served_and_nothing_else() {
        let document = read();
        let mut described = BTreeSet::new();
        for (path, operations) in members(&document["paths"]) {
            described.extend(members(operations).map(|(method, _)| (path.clone(), method.to_uppercase())));
        }
        let served = ROUTES.iter().map(|(path, method, _)| ((*path).to_owned(), (*method).to_owned()));
        assert_eq!(described, served.collect());
    }

    /// Whatever is referred to is there, and whatever is there is referred to.
    #[test]
    fn its_parts_fit() {
        let document = read();
        let mut referred = BTreeSet::new();
        let schemes = document["security"].as_array().unwrap().iter().flat_map(members);
        referred.extend(schemes.map(|(name, _)| format!("/components/securitySchemes/{name}")));
        let mut unseen = Vec::from([&document]);
        while let Some(value) = unseen.pop() {
            if let Some(reference) = value.get("$ref").and_then(Value::as_str) {
                let pointer = reference.strip_prefix('#').expect("a reference into the document");
                assert!(document.pointer(pointer).is_some(), "{reference} is nowhere");
                referred.insert(pointer.to_owned());
            }
            match value {
                Value::Array(list) => unseen.extend(list),
                Value::Object(members) => unseen.extend(members.values()),
                _ => {}
            }
        }
        for (kind, parts) in members(&document["components"]) {
            for (name, _) in members(parts) {
                let pointer = format!("/components/{kind}/{name}");
                assert!(referred.contains(&pointer), "nothing refers to {pointer}");
            }
        }
    }

    /// A path's parameters are those in its name, and whoever is told of a member is told whether it is always there.
    #[test]
    fn it_names_what_it_describes() {
        let document = read();
        for (path, operations) in members(&document["paths"]) {
            let named: BTreeSet<&str> =
                path.split(['{', '}']).skip(1).step_by(2).filter(|name| !name.is_empty()).collect();
            for (method, operation) in members(operations) {
                let parameters = operation["parameters"].as_array().into_iter().flatten();
                let in_path = parameters.filter(|parameter| parameter["in"] == "path");
                let described = in_path.filter_map(|parameter| parameter["name"].as_str()).collect();
                assert_eq!(named, described, "{method} {path}");
            }
        }
        for (name, schema) in members(&document["components"]["schemas"]) {
            for required in schema["required"].as_array().into_iter().flatten() {
                let described = required.as_str().and_then(|required| schema["properties"].get(required));
                assert!(described.is_some(), "{name} requires {required}, and does not describe it");
            }
        }
    }

    #[test]
    fn it_has_the_words_of_the_metrics() {
        let document = read();
        let stages = &document["components"]["schemas"]["StageStatus"]["properties"]["stage"]["enum"];
        assert_eq!(*stages, serde_json::json!(STAGES));
        let states = &document["components"]["schemas"]["Status"]["properties"]["state"]["enum"];
        let is_described = |state: assize_metrics::State| {
            states.as_array().is_some_and(|states| states.contains(&state.name().into()))
        };
        assert!(assize_metrics::State::ALL.into_iter().all(is_described), "{states}");
        let metrics = &document["paths"]["/metrics"]["get"]["responses"]["200"]["content"];
        assert!(members(metrics).map(|(kind, _)| kind).eq([CONTENT_TYPE, PLAIN_CONTENT_TYPE]), "{metrics}");
    }
}
