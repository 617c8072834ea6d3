//! Types and remedies as an author writes them.

use assize_typed::modules::{IdType, KindType, LayoutNumber, Type};

/// What a module was written in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Language {
    Rust,
    TypeScript,
}

impl Language {
    /// That of a `.wasm` file. Only the interpreter for TypeScript exports these two functions.
    pub(crate) fn of(file: &[u8]) -> Language {
        let is_interpreter = wasmparser::Parser::new(0).parse_all(file).any(|payload| match payload {
            Ok(wasmparser::Payload::ExportSection(all)) => ["reserve", "load"]
                .iter()
                .all(|name| all.clone().into_iter().flatten().any(|it| it.name == *name)),
            _ => false,
        });
        if is_interpreter { Language::TypeScript } else { Language::Rust }
    }

    pub(super) fn either<T>(self, rust: T, typescript: T) -> T {
        match self {
            Language::Rust => rust,
            Language::TypeScript => typescript,
        }
    }

    /// How a field, a variant or an event gives its former name.
    pub(super) fn was(self, name: &str) -> String {
        self.either(format!("`#[was(\"{name}\")]`"), format!("`t.was(\"{name}\", …)`"))
    }

    pub(super) fn added(self) -> &'static str {
        self.either("`#[added]`", "`t.added`")
    }

    /// A layout without a function.
    pub(super) fn layout(self, number: LayoutNumber) -> String {
        self.either(format!("`#[layout({number})]`"), format!("`layout({number}, {{ … }})`"))
    }

    /// A layout with a function from an earlier one.
    pub(super) fn migration(self, from: LayoutNumber, to: LayoutNumber) -> String {
        self.either(
            format!("`#[layout({to}, from({from}, function))]`"),
            format!("`layout({to}, {{ … }}).from({from}, {{ … }}, (old) => …)`"),
        )
    }

    /// The same for a kind, which may be a call.
    pub(super) fn migration_of(self, kind: &KindType, from: LayoutNumber, to: LayoutNumber) -> String {
        match (self, &kind.call) {
            (Language::TypeScript, Some(_)) => {
                format!("`call({{ …, layout: {to} }}).from({from}, {{ body, keep, reply }}, (old) => …)`")
            }
            _ => self.migration(from, to),
        }
    }

    pub(super) fn id(self, id: &IdType, kinds: &[KindType]) -> String {
        match id {
            IdType::Number => self.holds(&Type::Unsigned(64), kinds),
            IdType::Text(most) => self.holds(&Type::Text((*most).into()), kinds),
            IdType::Key(key) => format!("the key {}", self.holds(key, kinds)),
        }
    }

    pub(super) fn holds(self, holds: &Type, kinds: &[KindType]) -> String {
        let inner = |holds: &Type| self.holds(holds, kinds);
        let plain = |rust: &str| self.either(rust.to_owned(), format!("t.{}", rust.to_lowercase()));
        let with = |rust: &str, arguments: String| {
            self.either(format!("{rust}<{arguments}>"), format!("t.{}({arguments})", rust.to_lowercase()))
        };
        match holds {
            Type::Unit => self.either("()", "t.unit").into(),
            Type::Bool => plain("bool"),
            Type::Unsigned(bits) => plain(&format!("u{bits}")),
            Type::Signed(bits) => plain(&format!("i{bits}")),
            Type::Time => plain("Time"),
            Type::Uuid => plain("Uuid"),
            Type::Decimal(scale) => with("Decimal", scale.to_string()),
            Type::Text(most) => with("Text", most.to_string()),
            Type::Label(most) => with("Label", most.to_string()),
            Type::Verbatim(most) => with("Verbatim", most.to_string()),
            Type::Id(number) => {
                let name = kinds.iter().find(|kind| kind.number == *number).map_or("", |kind| &kind.name);
                self.either(
                    format!("Id<{name}> of kind {number}"),
                    format!("t.id(\"{name}\") of kind {number}"),
                )
            }
            Type::Option(value) => with("Option", inner(value)),
            Type::List(item, most) => with("List", format!("{}, {most}", inner(item))),
            Type::Array(item, count) => self
                .either(format!("[{}; {count}]", inner(item)), format!("t.array({}, {count})", inner(item))),
            Type::Tuple(items) => {
                let items: Vec<String> = items.iter().map(inner).collect();
                format!("{}({})", self.either("", "t.tuple"), items.join(", "))
            }
            Type::Struct(_) => self.either("a struct", "an object").into(),
            Type::Enum(_) => "an enum".into(),
        }
    }
}
