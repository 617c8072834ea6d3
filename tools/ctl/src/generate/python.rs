//! Python: a frozen dataclass for each record, and a union for each choice.

use serde_json::Value;

use super::model::{Body, Definition, Domain, Field, Form, Record, Type};
use super::text::{NOTICE, Scope, joined, literal, one_line, snake};
use super::{Generated, schema};

const KEYWORDS: &str = "and as assert async await break class continue def del elif else except finally for from \
    global if import in is lambda nonlocal not or pass raise return try while with yield";
/// What the file's own code and annotations use. A field or a kind of that name would hide it.
const USED: &str = "assize dataclasses typing bool dict int isinstance list object staticmethod str self \
    to_json from_json to_event read_response read_inspected";
const TYPES_RESERVED: &str = "None True False ValueError";

pub(super) fn write(document: &Value) -> Result<Generated, String> {
    let domain: Domain = schema::read(document, TYPES_RESERVED)?;
    let file = File(&domain);
    let about: String = joined(domain.about.iter().map(|line| docstring(line)), "\n");
    let mut parts = vec![format!(
        "# {NOTICE}\n\"\"\"{about}\n\"\"\"\n\nimport dataclasses\nimport typing\n\nimport assize\n"
    )];
    let (read, written): (Vec<&Definition>, Vec<&Definition>) =
        domain.definitions.iter().partition(|each| each.is_read);
    parts.extend(read.into_iter().map(|definition| file.definition(definition)));
    for response in &domain.responses {
        let (name, of, value) =
            (snake(&response.name), file.name(&response.of), file.read(&response.of, "json"));
        parts.push(format!(
            "def read_{name}(json: typing.Any) -> {of}:\n    \
             \"\"\"Reads the plain response of an outcome or of a prepared event.\"\"\"\n    \
             value: {of} = {value}\n    return value\n"
        ));
    }
    parts.extend(written.into_iter().map(|definition| file.definition(definition)));
    let mut scope = Scope::new(&[KEYWORDS, USED]);
    let kinds = domain.kinds.iter().map(|kind| {
        let texts: String = joined([&domain.name, &kind.name, &kind.prefix].map(|text| literal(text)), ", ");
        let (id, state, read) = (file.name(&kind.id), file.name(&kind.state), file.read(&kind.state, "json"));
        format!(
            "{}: assize.Kind[{id}, {state}] = assize.Kind({texts}, lambda json: {read})\n",
            scope.claim(&snake(&kind.name))
        )
    });
    parts.push(kinds.collect());
    let module: String = Scope::new(&[KEYWORDS, USED]).claim(&snake(&domain.name));
    Ok(Generated { file: format!("{module}.py"), source: parts.join("\n\n") })
}

struct File<'a>(&'a Domain);

impl File<'_> {
    fn definition(&self, definition: &Definition) -> String {
        let name: &str = &definition.name;
        match &definition.form {
            Form::Record(record) => self.record(definition, record),
            Form::Words(words) => {
                format!(
                    "{name}: typing.TypeAlias = typing.Literal[{}]\n",
                    joined(words.iter().map(|word| literal(word)), ", ")
                )
            }
            Form::Choice(choice) => self.choice(definition, choice),
        }
    }

    fn choice(&self, definition: &Definition, choice: &[usize]) -> String {
        let (name, all) = (&definition.name, choice.iter().map(|at| &self.0.definitions[*at]));
        let mut text = format!(
            "{name}: typing.TypeAlias = {}\n",
            joined(all.clone().map(|each| each.name.clone()), " | ")
        );
        if definition.is_read {
            text += &format!("\n\ndef _read_{name}(json: typing.Any) -> {name}:\n");
            for each in all {
                let (test, value) = match &each.form {
                    Form::Record(record) => {
                        let marks =
                            record.marks().into_iter().map(|mark| format!(" and {} in json", literal(mark)));
                        (
                            format!("isinstance(json, dict){}", marks.collect::<String>()),
                            format!("{}.from_json(json)", each.name),
                        )
                    }
                    _ => ("isinstance(json, str)".to_owned(), format!("typing.cast({}, json)", each.name)),
                };
                text += &format!("    if {test}:\n        return {value}\n");
            }
            text += &format!(
                "    raise ValueError(\"this is no {name} that the file knows: generate it again\")\n"
            );
        }
        text
    }

    fn record(&self, definition: &Definition, record: &Record) -> String {
        let name: &str = &definition.name;
        let mut scope = Scope::new(&[KEYWORDS, USED]);
        let fields: Vec<(String, &Field)> =
            record.fields.iter().map(|field| (scope.claim(&snake(&field.name)), field)).collect();
        let declared = fields.iter().map(|(own, field)| {
            let default: &str = if matches!(field.of, Type::Nullable(_)) { " = None" } else { "" };
            format!("    {own}: {}{default}\n{}", self.name(&field.of), documented(&field.about))
        });
        let mut parts: Vec<String> = vec![documented(&definition.about), declared.collect()];
        parts.push(format!(
            "    def to_json(self) -> object:\n        return {}\n",
            self.json(record, &fields)
        ));
        if definition.is_read {
            let body: String =
                record.tag.as_ref().map_or("json".to_owned(), |tag| format!("json[{}]", literal(tag)));
            let read = fields.iter().map(|(own, field)| {
                let member: String = match (record.body, field.is_optional) {
                    (Body::Members, true) => format!("{body}.get({})", literal(&field.name)),
                    (Body::Members, false) => format!("{body}[{}]", literal(&field.name)),
                    _ => body.clone(),
                };
                format!("            {own}={},\n", self.read(&field.of, &member))
            });
            parts.push(format!(
                "    @staticmethod\n    def from_json(json: typing.Any) -> \"{name}\":\n        return {name}(\n{}        )\n",
                read.collect::<String>()
            ));
        }
        if let Some(response) = record.response.map(|at| &self.0.responses[at]) {
            let (of, domain, reader) =
                (self.name(&response.of), literal(&self.0.name), snake(&response.name));
            parts.push(format!(
                "    def to_event(self, *, key: str | None = None) -> assize.Event[{of}]:\n        \
                 return assize.Event({domain}, self.to_json(), key=key, read=read_{reader})\n"
            ));
        }
        parts.retain(|part| !part.is_empty());
        format!(
            "@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)\nclass {name}:\n{}",
            parts.join("\n")
        )
    }

    fn json(&self, record: &Record, fields: &[(String, &Field)]) -> String {
        let value = |(own, field): &(String, &Field)| self.written(field.written(), &format!("self.{own}"));
        let member = |each: &(String, &Field)| {
            let member: String = format!("{}: {}", literal(&each.1.name), value(each));
            match each.1.is_optional {
                true => format!("            **({{}} if self.{} is None else {{{member}}}),\n", each.0),
                false => format!("            {member},\n"),
            }
        };
        let body: String = match record.body {
            Body::Members => format!("{{\n{}        }}", fields.iter().map(member).collect::<String>()),
            Body::Value => value(&fields[0]),
            Body::Nothing => "None".to_owned(),
        };
        record.tag.as_ref().map_or(body.clone(), |tag| format!("{{{}: {body}}}", literal(tag)))
    }

    fn name(&self, of: &Type) -> String {
        match of {
            Type::Any => "typing.Any".to_owned(),
            Type::Bool => "bool".to_owned(),
            Type::Integer { .. } => "int".to_owned(),
            Type::Text => "str".to_owned(),
            Type::List(item) => format!("list[{}]", self.name(item)),
            Type::Nullable(inner) => format!("{} | None", self.name(inner)),
            Type::Defined(at) => self.0.definitions[*at].name.clone(),
        }
    }

    /// An expression that makes the type of the plain value `json`.
    fn read(&self, of: &Type, json: &str) -> String {
        match of {
            Type::Any | Type::Bool | Type::Text => json.to_owned(),
            Type::Integer { .. } => format!("int({json})"),
            Type::List(item) => each(json, &self.read(item, "item")),
            Type::Nullable(inner) => unless_none(json, &self.read(inner, json)),
            Type::Defined(at) => match &self.0.definitions[*at] {
                Definition { name, form: Form::Record(_), .. } => format!("{name}.from_json({json})"),
                Definition { name, form: Form::Choice(_), .. } => format!("_read_{name}({json})"),
                Definition { form: Form::Words(_), .. } => json.to_owned(),
            },
        }
    }

    /// An expression that makes a plain value of `value`.
    fn written(&self, of: &Type, value: &str) -> String {
        let is_words = |at: &usize| matches!(self.0.definitions[*at].form, Form::Words(_));
        match of {
            Type::Integer { bits: 128, .. } => format!("str({value})"),
            Type::Any | Type::Bool | Type::Text | Type::Integer { .. } => value.to_owned(),
            Type::List(item) => each(value, &self.written(item, "item")),
            Type::Nullable(inner) => unless_none(value, &self.written(inner, value)),
            Type::Defined(at) => match &self.0.definitions[*at].form {
                Form::Words(_) => value.to_owned(),
                Form::Choice(choice) if choice.iter().any(is_words) => {
                    format!("{value} if isinstance({value}, str) else {value}.to_json()")
                }
                _ => format!("{value}.to_json()"),
            },
        }
    }
}

fn each(list: &str, of_item: &str) -> String {
    if of_item == "item" { list.to_owned() } else { format!("[{of_item} for item in {list}]") }
}

fn unless_none(value: &str, converted: &str) -> String {
    if converted == value { value.to_owned() } else { format!("None if {value} is None else {converted}") }
}

fn docstring(text: &str) -> String {
    one_line(text).replace('\\', "\\\\").replace('"', "\\\"")
}

fn documented(about: &str) -> String {
    if one_line(about).is_empty() { String::new() } else { format!("    \"\"\"{}\"\"\"\n", docstring(about)) }
}
