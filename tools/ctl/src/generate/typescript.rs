//! TypeScript: types in the shape of the JSON, a function for each event, and readers that make the numbers exact.

use serde_json::Value;

use super::model::{Body, Definition, Domain, Field, Form, Record, Type};
use super::text::{
    Scope, block_comment, camel, head, html, is_identifier, joined, literal_utf16 as literal, snake,
};
use super::{Generated, schema};

const KEYWORDS: &str = "arguments await break case catch class const continue debugger default delete do else enum \
    eval export extends false finally for function if implements import in instanceof interface let new null package \
    private protected public return static super switch this throw true try typeof undefined var void while with yield";
/// A module that exports `then` passes for a promise.
const USED: &str = "assize exports require then readResponse readInspected";
const TYPES_RESERVED: &str = "BigInt Number Object Record TypeError";

pub(super) fn write(document: &Value) -> Result<Generated, String> {
    let domain: Domain = schema::read(document, TYPES_RESERVED)?;
    let (file, own) = (File(&domain), literal(&domain.name));
    let mut parts = vec![format!(
        "{}\n/* eslint-disable */\nimport * as assize from \"@assize/client\";\n",
        head(&domain.about, html)
    )];
    parts.extend(domain.definitions.iter().map(|definition| file.definition(definition)));
    for response in &domain.responses {
        let (name, of, value) = (&response.name, file.name(&response.of), file.read(&response.of, "json"));
        parts.push(format!(
            "/** Reads the plain response of an outcome or of a prepared event. */\n\
             export function read{name}(json: any): {of} {{\n    return {value};\n}}\n"
        ));
    }
    let mut scope = Scope::new(&[KEYWORDS, USED]);
    for kind in &domain.kinds {
        let (id, state, read) = (file.name(&kind.id), file.name(&kind.state), file.read(&kind.state, "json"));
        let (name, texts) = (
            scope.claim(&camel(&kind.name)),
            format!("{own}, {}, {}", literal(&kind.name), literal(&kind.prefix)),
        );
        parts.push(format!(
            "export const {name}: assize.Kind<{id}, {state}> = assize.kind({texts}, (json: any) => {read});\n"
        ));
    }
    for definition in &domain.definitions {
        let Form::Record(record @ Record { tag: Some(tag), response: Some(at), .. }) = &definition.form
        else {
            continue;
        };
        let (name, response) = (scope.claim_or(&camel(tag), "Event"), &domain.responses[*at]);
        let (parameter, body) = match record.body {
            Body::Nothing => (String::new(), "null"),
            _ => (format!("body: {}", file.body(definition, record)), "body"),
        };
        parts.push(format!(
            "{}export function {name}({parameter}): assize.TypedEvent<{}> {{\n    \
             return {{ domain: {own}, event: {{ {}: {body} }}, read: read{} }};\n}}\n",
            block_comment("", &definition.about),
            joined(std::iter::once(&response.of).chain(&response.applied).map(|of| file.name(of)), ", "),
            key(tag),
            response.name
        ));
    }
    parts.retain(|part| !part.is_empty());
    Ok(Generated { file: format!("{}.ts", snake(&domain.name)), source: parts.join("\n") })
}

struct File<'a>(&'a Domain);

impl File<'_> {
    fn definition(&self, definition: &Definition) -> String {
        let (name, about) = (&definition.name, block_comment("", &definition.about));
        let (declared, reading) = match &definition.form {
            Form::Words(words) => {
                return format!(
                    "{about}export type {name} = {};\n",
                    joined(words.iter().map(|word| literal(word)), " | ")
                );
            }
            // Whoever holds it writes out its tag and its body.
            Form::Record(Record { body: Body::Value | Body::Nothing, .. }) => return String::new(),
            Form::Record(record) if record.fields.is_empty() => (
                format!("type {name} = Record<string, never>;"),
                "    void json;\n    return {};\n".to_owned(),
            ),
            Form::Record(record) => {
                let declared: String = record.fields.iter().map(|field| self.declared(field)).collect();
                let read: String = record.fields.iter().map(|field| self.read_member(field)).collect();
                // After a migration a member may be gone, and must not pass for NaN or undefined.
                let required = record.fields.iter().filter(|field| !field.is_optional);
                let lacks = joined(
                    required.map(|field| format!("!Object.hasOwn(json, {})", literal(&field.name))),
                    " || ",
                );
                let check = match lacks.is_empty() {
                    true => String::new(),
                    false => format!("    if ({lacks}) {{\n    {}    }}\n", throw_unknown(name)),
                };
                (
                    format!("interface {name} {{\n{declared}}}"),
                    format!("{check}    return {{\n{read}    }};\n"),
                )
            }
            Form::Choice(choice) => {
                let (types, lines): (Vec<String>, String) =
                    choice.iter().map(|at| self.alternative(*at)).unzip();
                (format!("type {name} = {};", types.join(" | ")), lines + &throw_unknown(name))
            }
        };
        let reader: String = format!("\nfunction _read{name}(json: any): {name} {{\n{reading}}}\n");
        format!("{about}export {declared}\n{}", if definition.is_read { &reader } else { "" })
    }

    fn declared(&self, field: &Field) -> String {
        let (mark, absent) = if field.is_optional { ("?", " | undefined") } else { ("", "") };
        let about: String = block_comment("    ", &field.about);
        format!("{about}    readonly {}{mark}: {}{absent};\n", key(&field.name), self.name(field.written()))
    }

    fn read_member(&self, field: &Field) -> String {
        let (name, json) = (literal(&field.name), format!("json[{}]", literal(&field.name)));
        let member: String = format!("{}: {}", key(&field.name), self.read(field.written(), &json));
        match field.is_optional {
            true => format!(
                "        ...(Object.hasOwn(json, {name}) && {json} !== null ? {{ {member} }} : {{}}),\n"
            ),
            false => format!("        {member},\n"),
        }
    }

    /// Its type, and the line that reads it.
    fn alternative(&self, at: usize) -> (String, String) {
        let definition: &Definition = &self.0.definitions[at];
        let name: &String = &definition.name;
        let Form::Record(record) = &definition.form else {
            return (name.clone(), format!("    if (typeof json === \"string\") return json as {name};\n"));
        };
        let marks =
            record.marks().into_iter().map(|mark| format!(" && Object.hasOwn(json, {})", literal(mark)));
        let (of, value) = match &record.tag {
            None => (name.clone(), format!("_read{name}(json)")),
            Some(tag) => {
                let json: String = format!("json[{}]", literal(tag));
                let body: String = match record.body {
                    Body::Members => format!("_read{name}({json})"),
                    Body::Value => self.read(&record.fields[0].of, &json),
                    Body::Nothing => "null".to_owned(),
                };
                (
                    format!("{{ readonly {}: {} }}", key(tag), self.body(definition, record)),
                    format!("{{ {}: {body} }}", key(tag)),
                )
            }
        };
        (of, format!("    if (typeof json === \"object\"{}) return {value};\n", marks.collect::<String>()))
    }

    fn body(&self, definition: &Definition, record: &Record) -> String {
        match record.body {
            Body::Members => definition.name.clone(),
            Body::Value => self.name(&record.fields[0].of),
            Body::Nothing => "null".to_owned(),
        }
    }

    fn name(&self, of: &Type) -> String {
        match of {
            Type::Any => "assize.Value".to_owned(),
            Type::Bool => "boolean".to_owned(),
            Type::Integer { bits: ..=32, .. } => "number".to_owned(),
            Type::Integer { .. } => "bigint".to_owned(),
            Type::Text => "string".to_owned(),
            Type::List(item) if matches!(**item, Type::List(_) | Type::Nullable(_)) => {
                format!("readonly ({})[]", self.name(item))
            }
            Type::List(item) => format!("readonly {}[]", self.name(item)),
            Type::Nullable(inner) => format!("{} | null", self.name(inner)),
            Type::Defined(at) => self.0.definitions[*at].name.clone(),
        }
    }

    /// An expression that makes the type of the plain value `json`.
    fn read(&self, of: &Type, json: &str) -> String {
        match of {
            Type::Any | Type::Bool | Type::Text => json.to_owned(),
            Type::Integer { bits: ..=32, .. } => format!("Number({json})"),
            Type::Integer { .. } => format!("BigInt({json})"),
            Type::List(item) => format!("{json}.map((item: any) => {})", self.read(item, "item")),
            Type::Nullable(inner) => format!("{json} === null ? null : {}", self.read(inner, json)),
            Type::Defined(at) => match &self.0.definitions[*at] {
                Definition { form: Form::Words(_), .. } => json.to_owned(),
                Definition { name, .. } => format!("_read{name}({json})"),
            },
        }
    }
}

fn throw_unknown(name: &str) -> String {
    format!("    throw new TypeError(\"this is no {name} that the file knows: generate it again\");\n")
}

/// A member's name in a type or in an object. Without brackets, `__proto__` would set the object's prototype.
fn key(name: &str) -> String {
    match name {
        "__proto__" => format!("[{}]", literal(name)),
        _ if is_identifier(name, "") => name.to_owned(),
        _ => literal(name),
    }
}
