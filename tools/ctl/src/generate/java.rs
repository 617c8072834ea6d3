//! Java: one class that holds a record for each record, an enum for words, and a sealed interface for each choice.

use serde_json::Value;

use super::model::{Body, Definition, Domain, Field, Form, Record, Type};
use super::text::{Scope, block_comment, camel, head, html, joined, literal_utf16 as literal, pascal, snake};
use super::{Generated, schema};

pub(super) const KEYWORDS: &str = "abstract assert boolean break byte case catch char class const continue default \
    do double else enum extends false final finally float for goto if implements import instanceof int interface long \
    native new null package private protected public return short static strictfp super switch synchronized this \
    throw throws transient true try void volatile while yield";
const OF_EVERY_OBJECT: &str = "clone equals finalize getClass hashCode notify notifyAll toString wait";
const OF_RECORDS: &str = "domain json fromJson withKey";
const TYPES_RESERVED: &str = "BigInteger Boolean Collections Event IllegalArgumentException Integer Json JsonNode Kind \
    LinkedHashMap List Long Name Object Override String";
const IMPORTS: &str = "import assize.Event;\nimport assize.Json;\nimport assize.Kind;\nimport assize.Name;\n\
    import com.fasterxml.jackson.databind.JsonNode;\nimport java.math.BigInteger;\nimport java.util.Collections;\n\
    import java.util.LinkedHashMap;\nimport java.util.List;\n";

pub(super) fn write(document: &Value, package: Option<&str>) -> Result<Generated, String> {
    let name: &str = document["name"].as_str().unwrap_or_default();
    let class: String =
        Scope::of_types(&format!("{TYPES_RESERVED} Response Inspected")).claim_or(&pascal(name), "Domain");
    let package: String =
        package.map_or_else(|| Scope::new(&[KEYWORDS, "assize java"]).claim(&snake(name)), str::to_owned);
    let domain: Domain = schema::read(document, &format!("{TYPES_RESERVED} {class}"))?;
    let file = File(&domain);
    let mut scope = Scope::new(&[KEYWORDS, OF_EVERY_OBJECT, "readResponse readInspected"]);
    let mut parts = vec![format!("    private {class}() {{\n    }}\n")];
    for kind in &domain.kinds {
        let (id, state, read) =
            (file.parameter(&kind.id), file.name(&kind.state, true), file.read(&kind.state, "json", 0));
        let constant: String = scope.claim(&format!("{}_KIND", snake(&kind.name).to_ascii_uppercase()));
        let (method, prefix) = (scope.claim(&camel(&kind.name)), literal(&kind.prefix));
        let (own, name) = (literal(&domain.name), literal(&kind.name));
        parts.push(format!(
            "    public static final Kind<{state}> {constant} = new Kind<>({own}, {name}, json -> {read});\n"
        ));
        let exact: String = file.name(&kind.id, false);
        for id in if id == exact { vec![id] } else { vec![id, exact] } {
            parts.push(format!(
                "    public static Name<{state}> {method}({id} id) {{\n        return new Name<>({constant}, {prefix} + id);\n    }}\n"
            ));
        }
    }
    parts.extend(domain.definitions.iter().filter_map(|definition| file.factory(definition, &mut scope)));
    for response in &domain.responses {
        let (name, of, value) =
            (&response.name, file.name(&response.of, true), file.read(&response.of, "json", 0));
        parts.push(format!(
            "    /** Reads the response of an answer or of an outcome. It is null if there is none. */\n    \
             public static {of} read{name}(JsonNode json) {{\n        return {value};\n    }}\n"
        ));
    }
    parts.extend((0..domain.definitions.len()).map(|at| file.definition(at)));
    let source: String = format!(
        "{}\npackage {package};\n\n{IMPORTS}\n/** A domain's events, states and responses. What is optional may be null. */\n\
         public final class {class} {{\n{}}}\n",
        head(&domain.about, html),
        parts.join("\n")
    );
    Ok(Generated { file: format!("{class}.java"), source })
}

struct File<'a>(&'a Domain);

impl File<'_> {
    /// It takes the required fields, and a `long` for a wide number. The record's constructor takes everything.
    fn factory(&self, definition: &Definition, scope: &mut Scope) -> Option<String> {
        let Form::Record(record @ Record { tag: Some(tag), response: Some(_), .. }) = &definition.form else {
            return None;
        };
        let (name, method, fields) =
            (&definition.name, scope.claim_or(&camel(tag), "Event"), fields_of(record));
        let required = fields.iter().filter(|(_, field)| !field.is_optional);
        let parameters: String =
            joined(required.map(|(own, field)| format!("{} {own}", self.parameter(&field.of))), ", ");
        let arguments = fields.iter().map(|(own, field)| match field {
            Field { is_optional: true, .. } => "null".to_owned(),
            Field { of, .. } if is_big(of) => format!("BigInteger.valueOf({own})"),
            _ => own.clone(),
        });
        Some(format!(
            "{}    public static {name} {method}({parameters}) {{\n        return new {name}({});\n    }}\n",
            block_comment("    ", &definition.about),
            joined(arguments, ", ")
        ))
    }

    fn definition(&self, at: usize) -> String {
        let definition: &Definition = &self.0.definitions[at];
        let (name, about) = (&definition.name, block_comment("    ", &definition.about));
        let holds = |other: &&Definition| matches!(&other.form, Form::Choice(choice) if choice.contains(&at));
        let mut parents: Vec<String> =
            self.0.definitions.iter().filter(holds).map(|other| other.name.clone()).collect();
        let unknown = format!(
            "            throw new IllegalArgumentException(\"this is no {name} that the file knows: generate it again\");\n"
        );
        let (declared, members, reading) = match &definition.form {
            Form::Record(record) => {
                parents.extend(record.response.map(|_| "Event".to_owned()));
                self.record(name, record)
            }
            Form::Words(words) => {
                let mut scope = Scope::new(&[]);
                let constants = words.iter().map(|word| {
                    format!("{}({})", scope.claim(&snake(word).to_ascii_uppercase()), literal(word))
                });
                let members: String = format!(
                    "        {};\n\n        private final String word;\n\n        {name}(String word) {{\n            \
                     this.word = word;\n        }}\n\n        public Object json() {{\n            return word;\n        }}\n",
                    joined(constants, ", ")
                );
                let reading = "            for (var each : values()) {\n                if (each.word.equals(json.textValue())) {\n";
                (
                    format!("enum {name}"),
                    members,
                    format!(
                        "{reading}                    return each;\n                }}\n            }}\n{unknown}"
                    ),
                )
            }
            Form::Choice(choice) => {
                let reading: String = choice.iter().map(|at| alternative(&self.0.definitions[*at])).collect();
                (
                    format!("sealed interface {name}"),
                    "        Object json();\n".to_owned(),
                    reading + &unknown,
                )
            }
        };
        let parents: String =
            if parents.is_empty() { String::new() } else { format!(" implements {}", parents.join(", ")) };
        let reader: String =
            format!("\n        public static {name} fromJson(JsonNode json) {{\n{reading}        }}\n");
        format!(
            "{about}    public {declared}{parents} {{\n{members}{}    }}\n",
            if definition.is_read { &reader } else { "" }
        )
    }

    /// Its declaration, its methods, and the body of its reader.
    fn record(&self, name: &str, record: &Record) -> (String, String, String) {
        let fields: Vec<(String, &Field)> = fields_of(record);
        let components = fields.iter().map(|(own, field)| {
            format!(
                "\n{}        {} {own}",
                block_comment("        ", &field.about).replacen("/**", "/*", 1),
                self.name(&field.of, false)
            )
        });
        let value =
            |(own, field): &(String, &Field)| self.written(field.written(), &format!("this.{own}"), 0);
        let put = |each: &(String, &Field)| {
            let put: String = format!("members.put({}, {});", literal(&each.1.name), value(each));
            match each.1.is_optional {
                true => format!(
                    "            if (this.{} != null) {{\n                {put}\n            }}\n",
                    each.0
                ),
                false => format!("            {put}\n"),
            }
        };
        let (steps, body) = match record.body {
            Body::Members => {
                let puts: String = fields.iter().map(put).collect();
                (
                    format!("            var members = new LinkedHashMap<String, Object>();\n{puts}"),
                    "members".to_owned(),
                )
            }
            Body::Value => (String::new(), value(&fields[0])),
            Body::Nothing => (String::new(), "null".to_owned()),
        };
        let (whole, json) = match record.tag.as_deref().map(literal) {
            Some(tag) => {
                (format!("Collections.singletonMap({tag}, {body})"), format!("json.required({tag})"))
            }
            None => (body, "json".to_owned()),
        };
        let mut methods: String =
            format!("        public Object json() {{\n{steps}            return {whole};\n        }}\n");
        // A member that a later version adds must not break the callers of the constructor.
        let required: usize = fields.iter().filter(|(_, field)| !field.is_optional).count();
        if (1..fields.len()).contains(&required) {
            let taken = fields[..required]
                .iter()
                .map(|(own, field)| format!("{} {own}", self.name(&field.of, false)));
            let passed = fields
                .iter()
                .map(|(own, field)| if field.is_optional { "null".to_owned() } else { own.clone() });
            methods += &format!(
                "\n        public {name}({}) {{\n            this({});\n        }}\n",
                joined(taken, ", "),
                joined(passed, ", ")
            );
        }
        if record.response.is_some() {
            methods += &format!(
                "\n        public String domain() {{\n            return {};\n        }}\n",
                literal(&self.0.name)
            );
        }
        let arguments = record.fields.iter().map(|field| {
            let member: String = match (record.body, field.is_optional) {
                (Body::Members, true) => format!("{json}.path({})", literal(&field.name)),
                (Body::Members, false) => format!("{json}.required({})", literal(&field.name)),
                _ => json.clone(),
            };
            format!("\n                {}", self.read(&field.of, &member, 0))
        });
        let reading: String = format!("            return new {name}({});\n", joined(arguments, ","));
        (format!("record {name}({})", joined(components, ",")), methods, reading)
    }

    fn parameter(&self, of: &Type) -> String {
        if is_big(of) { "long".to_owned() } else { self.name(of, false) }
    }

    fn name(&self, of: &Type, boxed: bool) -> String {
        let either = |primitive: &str, object: &str| (if boxed { object } else { primitive }).to_owned();
        match of {
            Type::Any => "JsonNode".to_owned(),
            Type::Bool => either("boolean", "Boolean"),
            Type::Integer { .. } if is_big(of) => "BigInteger".to_owned(),
            Type::Integer { .. } if is_int(of) => either("int", "Integer"),
            Type::Integer { .. } => either("long", "Long"),
            Type::Text => "String".to_owned(),
            Type::List(item) => format!("List<{}>", self.name(item, true)),
            Type::Nullable(inner) => self.name(inner, true),
            Type::Defined(at) => self.0.definitions[*at].name.clone(),
        }
    }

    /// An expression that makes the type of the node `json`. Nested lambdas need a name for each `depth`.
    fn read(&self, of: &Type, json: &str, depth: usize) -> String {
        match of {
            Type::Any => json.to_owned(),
            Type::Bool => format!("{json}.booleanValue()"),
            Type::Integer { .. } if is_big(of) => format!("Json.bigInteger({json})"),
            Type::Integer { .. } if is_int(of) => format!("Json.bigInteger({json}).intValueExact()"),
            Type::Integer { .. } => format!("Json.bigInteger({json}).longValueExact()"),
            Type::Text => format!("{json}.asText()"),
            Type::List(item) => {
                let read: String = self.read(item, &format!("item{depth}"), depth + 1);
                format!("assize.Json.stream({json}).map(item{depth} -> {read}).toList()")
            }
            Type::Nullable(inner) => format!(
                "{json}.isNull() || {json}.isMissingNode() ? null : {}",
                self.read(inner, json, depth)
            ),
            Type::Defined(at) => format!("{}.fromJson({json})", self.0.definitions[*at].name),
        }
    }

    /// An expression that makes a value of `value` that Jackson writes as the domain reads it.
    fn written(&self, of: &Type, value: &str, depth: usize) -> String {
        let item: String = format!("item{depth}");
        match of {
            Type::Integer { bits: 128, .. } => format!("{value}.toString()"),
            Type::Any | Type::Bool | Type::Text | Type::Integer { .. } => value.to_owned(),
            Type::List(of) => match self.written(of, &item, depth + 1) {
                same if same == item => value.to_owned(),
                written => format!("{value}.stream().map({item} -> {written}).toList()"),
            },
            Type::Nullable(inner) => match self.written(inner, value, depth) {
                same if same == value => same,
                written => format!("{value} == null ? null : {written}"),
            },
            Type::Defined(_) => format!("{value}.json()"),
        }
    }
}

fn alternative(definition: &Definition) -> String {
    let test: String = match &definition.form {
        Form::Record(record) => {
            let marks = record.marks().into_iter().map(|mark| format!(" && json.has({})", literal(mark)));
            format!("json.isObject(){}", marks.collect::<String>())
        }
        _ => "json.isTextual()".to_owned(),
    };
    format!(
        "            if ({test}) {{\n                return {}.fromJson(json);\n            }}\n",
        definition.name
    )
}

fn fields_of(record: &Record) -> Vec<(String, &Field)> {
    let mut scope = Scope::new(&[KEYWORDS, OF_EVERY_OBJECT, OF_RECORDS]);
    record.fields.iter().map(|field| (scope.claim(&camel(&field.name)), field)).collect()
}

fn is_big(of: &Type) -> bool {
    matches!(of, Type::Integer { bits: 128, .. } | Type::Integer { bits: 64, signed: false })
}

fn is_int(of: &Type) -> bool {
    matches!(of, Type::Integer { bits: ..=16, .. } | Type::Integer { bits: 32, signed: true })
}
