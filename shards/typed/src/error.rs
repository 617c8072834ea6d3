//! An author's mistakes that only registration finds.

use core::fmt;

use assize_domain::RegistryError;

/// Why a typed domain cannot be registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TypedError {
    /// Its crate was built without overflow checks.
    Wraps {
        /// Its name.
        domain: &'static str,
    },
    /// `VERSIONS` lacks a version that is asked for, or that a `since` names.
    NoSuchVersion {
        /// Its name.
        domain: &'static str,
        /// That version.
        version: u16,
    },
    /// Two of its entities have the same kind or the same name.
    SameKind {
        /// The type of one.
        one: &'static str,
        /// That of the other.
        other: &'static str,
    },
    /// A timer gives events of another domain.
    ForeignTimer {
        /// Its name.
        domain: &'static str,
        /// The type that has the timer.
        entity: &'static str,
    },
    /// What would stop any domain.
    Registry(RegistryError),
}

impl fmt::Display for TypedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TypedError::Wraps { domain } => write!(
                f,
                "domain '{domain}' was built without overflow checks, so its sums could wrap around. In Cargo.toml, \
                 set `overflow-checks = true` under [profile.release.package.CRATE] for the domain's crate, \
                 and for the crate that registers it"
            ),
            TypedError::NoSuchVersion { domain, version } => {
                write!(
                    f,
                    "domain '{domain}' has no version {version}: set `const VERSIONS: Versions = 1..={version};`"
                )
            }
            TypedError::SameKind { one, other } => {
                write!(f, "{one} and {other} have the same kind or the same name: give each entity its own")
            }
            TypedError::ForeignTimer { domain, entity } => {
                write!(f, "the timer of {entity} must give events of domain '{domain}'")
            }
            TypedError::Registry(error) => error.fmt(f),
        }
    }
}

impl core::error::Error for TypedError {}
