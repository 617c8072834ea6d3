//! The inventory domain from outside: its rules, its bytes, and random histories against a model.

mod books;
mod determinism;
use assize_test_support::fuzz::inventory as fuzzed;
mod layout;
mod model;
mod notation;
mod properties;
mod protocol;
mod rules;
mod second;
mod third;
