//! `assizectl generate`: one file of types for a client, from a domain's schema.
//!
//! | file | is |
//! |---|---|
//! | `model.rs` | a domain's types, in no language |
//! | `schema.rs` | from JSON Schema to that model |
//! | `text.rs` | identifiers, literals and comments from somebody else's words |
//! | `python.rs`, `typescript.rs`, `java.rs`, `go.rs` | from the model to one language |
//!
//! `tests/clients` checks each language's file with its type checker, and runs it against replicas.

mod go;
mod java;
mod model;
mod python;
mod schema;
mod text;
mod typescript;

use assize_domain::Domain;
use serde_json::{Value, json};

use crate::cli::{GenerateCommand, Language};
use crate::exit::{Ended, Exit};
use crate::print::Printer;
use crate::remote::Cluster;

/// A file for one language.
struct Generated {
    /// Java insists on this name, and the others take any.
    file: String,
    source: String,
}

pub(crate) fn generate(command: &GenerateCommand, printer: &mut Printer<'_>) -> Result<Exit, Ended> {
    let package: Option<&str> = command.package.as_deref();
    check_package(command.language, package).map_err(Ended::Usage)?;
    let domain: Value = Cluster::at(&command.at)?.describe(&command.domain)?;
    let Generated { file, source } = write(command.language, &domain, package)
        .map_err(|why| Ended::No(format!("cannot generate types for {}: {why}", command.domain)))?;
    printer.answer(&json!({"file": file, "source": source}), || source.trim_end().to_owned())?;
    Ok(Exit::Success)
}

/// The same file for a domain that no cluster need have.
///
/// # Errors
/// The package is no name of that language, or the language cannot hold a type.
pub fn generate_for(domain: &dyn Domain, language: Language, package: Option<&str>) -> Result<String, Ended> {
    check_package(language, package).map_err(Ended::Usage)?;
    let schema = domain.notation().and_then(|notation| notation.schema());
    let document =
        json!({"name": domain.name(), "schema": schema.map(|it| it.for_callers().to_json(domain))});
    let generated = write(language, &document, package);
    generated
        .map(|it| it.source)
        .map_err(|why| Ended::No(format!("cannot generate types for {}: {why}", domain.name())))
}

fn write(language: Language, domain: &Value, package: Option<&str>) -> Result<Generated, String> {
    match language {
        Language::Python => python::write(domain),
        Language::Typescript => typescript::write(domain),
        Language::Java => java::write(domain, package),
        Language::Go => go::write(domain, package),
    }
}

fn check_package(language: Language, package: Option<&str>) -> Result<(), String> {
    let Some(package) = package else { return Ok(()) };
    let (fits, example) = match language {
        Language::Java => {
            (package.split('.').all(|part| text::is_identifier(part, java::KEYWORDS)), "com.example.shop")
        }
        Language::Go => (text::is_identifier(package, go::KEYWORDS), "shop"),
        Language::Python | Language::Typescript => {
            return Err(
                "--package is for Java and Go; in this language the file's name is the module's".to_owned()
            );
        }
    };
    fits.then_some(()).ok_or_else(|| format!("--package {package}: expected a name such as {example}"))
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::*;

    #[test]
    fn a_package_must_be_a_name_of_its_language() {
        assert_eq!(check_package(Language::Java, Some("com.example.shop")), Ok(()));
        for (language, package) in [
            (Language::Java, "com..shop"),
            (Language::Java, "com.class"),
            (Language::Go, "a.b"),
            (Language::Go, "1st"),
            (Language::Python, "shop"),
        ] {
            assert!(check_package(language, Some(package)).is_err(), "{language:?} {package}");
        }
    }

    #[test]
    fn a_domain_without_a_schema_has_no_types() {
        for language in Language::value_variants() {
            let why = write(*language, &json!({"name": "raw", "schema": null}), None).err();
            assert!(why.is_some_and(|why| why.contains("no schema")), "{language:?}");
        }
    }
}
