//! The versions of a domain that is compiled in. A module's crate has `../module/versions.rs` in place of this file.

use assize_domain::DomainRegistry;
use assize_typed::{Logic, Typed};

use crate::guard::quietly;

/// Every version of `L`.
pub(crate) fn domains<L: Logic>() -> DomainRegistry {
    let mut domains = DomainRegistry::new();
    Typed::<L>::register(&mut domains, |probe| quietly(probe).is_err())
        .unwrap_or_else(|error| panic!("{error}"));
    domains
}
