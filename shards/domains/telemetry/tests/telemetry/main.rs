//! The telemetry domain from outside: its rules, its bytes, and random histories against a model.

mod answers;
mod asks;
mod books;
mod commands;
mod determinism;
use assize_test_support::fuzz::telemetry as fuzzed;
mod layout;
mod model;
mod notation;
mod properties;
mod rules;
mod third;
