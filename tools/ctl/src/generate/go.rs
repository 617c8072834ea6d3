//! Go: a struct with tags for each record. A choice is a struct of which one field is set. `gofmt` changes nothing.

use serde_json::Value;

use super::model::{Body, Definition, Domain, Form, Record, Type};
use super::text::{Scope, head, joined, literal, one_line, pascal, snake};
use super::{Generated, schema};

pub(super) const KEYWORDS: &str = "break case chan const continue default defer else fallthrough for func go goto if \
    import interface map package range return select struct switch type var";
const TYPES_RESERVED: &str = "ReadResponse ReadInspected";
const IMPORTS: &str = "import (\n\t\"assize.example/assize\"\n\t\"assize.example/assize/typed\"\n)\n";

pub(super) fn write(document: &Value, package: Option<&str>) -> Result<Generated, String> {
    let domain: Domain = schema::read(document, TYPES_RESERVED)?;
    let file = File(&domain);
    let plain: String = snake(&domain.name).replace('_', "");
    let package: String =
        package.map_or_else(|| Scope::new(&[KEYWORDS, "init main"]).claim(&plain), str::to_owned);
    let types: String = joined(domain.definitions.iter().map(|definition| definition.name.clone()), " ");
    let mut scope = Scope::new(&[TYPES_RESERVED, &types]);
    let mut parts = vec![format!("{}\npackage {package}\n\n{IMPORTS}", head(&domain.about, one_line))];
    for kind in &domain.kinds {
        let (name, id, state) = (
            scope.claim(&format!("{}Kind", pascal(&kind.name))),
            file.name(&kind.id),
            file.name(&kind.state),
        );
        let [own, kind, prefix] = [&domain.name, &kind.name, &kind.prefix].map(|text| literal(text));
        parts.push(format!(
            "var {name} = typed.Kind[{id}, {state}]{{Domain: {own}, Kind: {kind}, Prefix: {prefix}}}\n"
        ));
    }
    for response in &domain.responses {
        let (name, of) = (&response.name, file.name(&response.of));
        parts.push(format!(
            "// Read{name} reads the response of an answer or of an outcome. It is nil if there is none.\n\
             func Read{name}(value assize.Value) (response {of}, err error) {{\n\
             \terr = value.Decode(&response)\n\treturn response, err\n}}\n"
        ));
    }
    for definition in &domain.definitions {
        let (name, about) = (&definition.name, comment("", &definition.name, &definition.about));
        parts.push(
            about
                + &match &definition.form {
                    Form::Record(record) => file.record(definition, record)?,
                    Form::Choice(choice) => file.choice(definition, choice),
                    Form::Words(words) => {
                        let row = |word: &String| {
                            (
                                String::new(),
                                vec![
                                    scope.claim(&format!("{name}{}", pascal(word))),
                                    format!("{name} = {}", literal(word)),
                                ],
                            )
                        };
                        format!(
                            "type {name} string\n\nconst (\n{})\n",
                            aligned(&words.iter().map(row).collect::<Vec<Row>>())
                        )
                    }
                },
        );
    }
    Ok(Generated { file: format!("{plain}.go"), source: parts.join("\n") })
}

struct File<'a>(&'a Domain);

/// The comment above a line, and the line's cells.
type Row = (String, Vec<String>);

impl File<'_> {
    fn record(&self, definition: &Definition, record: &Record) -> Result<String, String> {
        let name: &str = &definition.name;
        let mut scope = Scope::new(&["AssizeDomain"]);
        let mut rows: Vec<Row> = Vec::new();
        for field in &record.fields {
            let fits = |each: char| each.is_alphanumeric() || "!#$%&()*+-./:;<=>?@[]^_{|}~".contains(each);
            if ["", "-"].contains(&field.name.as_str()) || !field.name.chars().all(fits) {
                return Err(format!(
                    "a struct tag of Go cannot hold the member {}; rename it",
                    literal(&field.name)
                ));
            }
            let own: String = pascal(&field.name);
            let own: String =
                scope.claim(&own.strip_suffix("Id").map_or(own.clone(), |start| format!("{start}ID")));
            let tag: String =
                format!("`json:\"{}{}\"`", field.name, if field.is_optional { ",omitempty" } else { "" });
            rows.push((comment("\t", &own, &field.about), vec![own, self.name(&field.of), tag]));
        }
        let mut text: String = structure(name, &rows);
        let Some(tag) = record.tag.as_deref().map(literal) else {
            // After a migration a member may be gone, and must not pass for a zero.
            if definition.is_read && !record.marks().is_empty() {
                text += &format!(
                    "\nfunc (r *{name}) UnmarshalJSON(text []byte) error {{\n\tif !typed.MembersOf(text).Has({}) {{\n\
                     \t\treturn typed.ErrUnknownChoice\n\t}}\n\ttype members {name}\n\
                     \treturn assize.Value(text).Decode((*members)(r))\n}}\n",
                    joined(record.marks().into_iter().map(literal), ", ")
                );
            }
            return Ok(text);
        };
        // The type `members` has none of these methods, so they do not call themselves.
        let (alias, written, read) = match record.body {
            Body::Members => (format!("\ttype members {name}\n"), "members(r)", "(*members)(r)"),
            Body::Value => (String::new(), "r.Value", "&r.Value"),
            Body::Nothing => (String::new(), "nil", "new(any)"),
        };
        if record.response.is_some() {
            text += &format!(
                "\nfunc ({name}) AssizeDomain() string {{\n\treturn {}\n}}\n",
                literal(&self.0.name)
            );
        }
        text += &format!(
            "\nfunc (r {name}) MarshalJSON() ([]byte, error) {{\n{alias}\treturn typed.Tagged({tag}, {written})\n}}\n"
        );
        if definition.is_read {
            text += &format!(
                "\nfunc (r *{name}) UnmarshalJSON(text []byte) error {{\n{alias}\treturn typed.MembersOf(text)[{tag}].Decode({read})\n}}\n"
            );
        }
        Ok(text)
    }

    fn choice(&self, definition: &Definition, choice: &[usize]) -> String {
        let name: &str = &definition.name;
        let (mut scope, mut rows, mut cases) = (Scope::new(&[]), Vec::<Row>::new(), String::new());
        for each in choice.iter().map(|at| &self.0.definitions[*at]) {
            let own: String = scope.claim(&pascal(
                each.name.strip_prefix(name).filter(|rest| !rest.is_empty()).unwrap_or(&each.name),
            ));
            let (of, test) = match &each.form {
                Form::Record(record) => (
                    format!("*{}", each.name),
                    format!("members.Has({})", joined(record.marks().into_iter().map(literal), ", ")),
                ),
                _ => (each.name.clone(), "members == nil".to_owned()),
            };
            cases += &format!("\tcase {test}:\n\t\treturn assize.Value(text).Decode(&c.{own})\n");
            rows.push((String::new(), vec![own, of]));
        }
        let fields: String = joined(rows.iter().map(|(_, cells)| format!("c.{}", cells[0])), ", ");
        let mut text: String = format!(
            "// {name} is a choice: exactly one field is set.\n{}\n\
             func (c {name}) MarshalJSON() ([]byte, error) {{\n\treturn typed.OneOf({fields})\n}}\n",
            structure(name, &rows)
        );
        if definition.is_read {
            text += &format!(
                "\nfunc (c *{name}) UnmarshalJSON(text []byte) error {{\n\t*c = {name}{{}}\n\
                 \tswitch members := typed.MembersOf(text); {{\n{cases}\t}}\n\treturn typed.ErrUnknownChoice\n}}\n"
            );
        }
        text
    }

    fn name(&self, of: &Type) -> String {
        match of {
            Type::Any => "assize.Value".to_owned(),
            Type::Bool => "bool".to_owned(),
            Type::Integer { bits: 128, .. } => "typed.BigInt".to_owned(),
            Type::Integer { bits, signed } => format!("{}int{bits}", if *signed { "" } else { "u" }),
            Type::Text => "string".to_owned(),
            Type::List(item) => format!("typed.List[{}]", self.name(item)),
            Type::Nullable(inner) if **inner == Type::Any => self.name(inner),
            Type::Nullable(inner) => format!("*{}", self.name(inner)),
            Type::Defined(at) => self.0.definitions[*at].name.clone(),
        }
    }
}

/// It begins with the name, so that no description reads as a directive, a list or a heading.
fn comment(indent: &str, name: &str, about: &str) -> String {
    if one_line(about).is_empty() {
        String::new()
    } else {
        format!("{indent}// {name}: {}\n", one_line(about))
    }
}

fn structure(name: &str, rows: &[Row]) -> String {
    if rows.is_empty() {
        format!("type {name} struct{{}}\n")
    } else {
        format!("type {name} struct {{\n{}}}\n", aligned(rows))
    }
}

/// For `gofmt`, each comment begins new columns.
fn aligned(rows: &[Row]) -> String {
    rows.chunk_by(|_, (about, _)| about.is_empty()).map(in_columns).collect()
}

fn in_columns(rows: &[Row]) -> String {
    let width = |column: usize| rows.iter().map(|(_, cells)| cells[column].len()).max().unwrap_or(0);
    let line = |(about, cells): &Row| {
        let padded = cells.iter().enumerate().map(|(column, cell)| format!("{cell:<0$}", width(column)));
        format!("{about}\t{}\n", joined(padded, " ").trim_end())
    };
    rows.iter().map(line).collect()
}
