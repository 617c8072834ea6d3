//! One program for an application: the engine, `assizectl`, `assize-load` and perhaps the Kafka connector.

use std::ffi::OsString;
use std::io::{self, Write};
use std::panic;
use std::process::ExitCode;

use assize_domain::DomainRegistry;
use assize_typed::{Logic, Typed, TypedError};

use crate::cli::VERSION;
use crate::exit::{Exit, complain};
use crate::run::{called, run_as};

/// Writes `fn main` for a program with these typed domains: `assize::main!(bank::Bank);`.
///
/// The program has all commands of `assize`, `ctl` and `load` among them. If its crate has the feature `kafka` and the
/// dependency `assize-kafka`, the command `kafka` is the connector itself.
#[macro_export]
macro_rules! main {
    ($($logic:ty),+ $(,)?) => {
        #[allow(unexpected_cfgs, reason = "the crate need not have the feature")]
        fn main() -> ::std::process::ExitCode {
            #[cfg(feature = "kafka")]
            let kafka: ::std::option::Option<$crate::program::Tool> = Some(::assize_kafka::run_with);
            #[cfg(not(feature = "kafka"))]
            let kafka: ::std::option::Option<$crate::program::Tool> = None;
            let version = ::std::env!("CARGO_PKG_VERSION");
            $crate::program::main_of(::std::env!("CARGO_BIN_NAME"), version, &[$($crate::register::<$logic>),+], kafka)
        }
    };
}

/// Adds every version of a typed domain, for a program with a `main` of its own. Call it before any thread starts: it
/// replaces the panic hook for a moment.
///
/// # Errors
/// [`TypedError`] says what to change, such as a profile without overflow checks.
pub fn register<L: Logic>(domains: &mut DomainRegistry) -> Result<(), TypedError> {
    Typed::<L>::register(domains, |probe| {
        let hook = panic::take_hook();
        panic::set_hook(Box::new(|_| {}));
        let panicked: bool = panic::catch_unwind(probe).is_err();
        panic::set_hook(hook);
        panicked
    })
}

/// A program that takes its domains and its command line.
pub type Tool = fn(DomainRegistry, Vec<OsString>) -> ExitCode;

/// [`register`] for one domain.
pub type Register = fn(&mut DomainRegistry) -> Result<(), TypedError>;

/// [`main_of`], for a program that is released with the engine.
#[must_use]
pub fn main(name: &'static str, registers: &[Register], kafka: Option<Tool>) -> ExitCode {
    main_of(name, env!("CARGO_PKG_VERSION"), registers, kafka)
}

/// The body of [`main!`](crate::main). `version` is that of the program's crate.
#[must_use]
pub fn main_of(name: &'static str, version: &str, registers: &[Register], kafka: Option<Tool>) -> ExitCode {
    let mut domains = DomainRegistry::new();
    if let Err(error) = registers.iter().try_for_each(|register| register(&mut domains)) {
        return complain(&error, Exit::Usage).into();
    }
    match (called(name), kafka) {
        ((word, arguments), Some(kafka)) if word == "kafka" => kafka(domains, arguments),
        ((word, _), None) if word == "kafka" => {
            complain(&"this program has no Kafka connector; build it with `--features kafka`", Exit::Usage)
                .into()
        }
        ((word, _), _) if word == "--version" || word == "-V" => {
            // A reader such as `head` may have left.
            let _ = io::stdout().write_all(versions(name, version, &domains).as_bytes());
            Exit::Success.into()
        }
        _ => run_as(name, domains),
    }
}

/// Those of the author's crate, of the engine, and of each domain.
fn versions(name: &str, version: &str, domains: &DomainRegistry) -> String {
    let logic: Vec<String> =
        domains.iter().map(|domain| format!("{} v{}", domain.name(), domain.version())).collect();
    format!("{name} {version}, on assize {VERSION}\ndomains: {}\n", logic.join(", "))
}
