//! Every target of the fuzzer by name. Where one has several parsers, the first byte of an input selects the parser.
//!
//! This crate never starts a replica. It stands apart from `tests/support`, so that the tests of a low crate do not
//! wait for the high ones to build.

mod archive;
mod bookmark;
mod checkpoint;
mod configuration;
mod envelope;
mod files;
mod http;
mod identity;
mod journal;
mod module;
mod notation;
mod peer;
mod reach;
mod superblock;
mod transaction;
mod workbook;

use assize_test_support::fuzz::{inventory, telemetry, tls, wire, wire_seeds};

/// What is put through one run of the fuzzer.
pub struct Target {
    /// As `tests/fuzz/run` takes it.
    pub name: &'static str,
    /// Panics if a promise is broken. False if it knows that the parser refused the input.
    pub run: Run,
    /// Valid inputs.
    pub seeds: Seeds,
}

/// Takes one input.
pub type Run = Box<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// Makes valid inputs.
pub type Seeds = fn() -> Vec<Vec<u8>>;

/// All of them.
pub fn targets() -> impl Iterator<Item = Target> {
    let layouts = wire::TARGETS.map(|(name, run)| single(name, run, wire_seeds::seeds));
    let others = [
        single("inventory", inventory::inventory, notation::payloads),
        single("telemetry", telemetry::telemetry, notation::payloads),
        single("handshake", tls::handshake, Vec::new),
        single("proof", tls::proof, Vec::new),
    ];
    groups().into_iter().chain(layouts).chain(others)
}

/// The targets with several parsers.
pub fn groups() -> [Target; 17] {
    [
        group("journal", journal::journal, journal::seeds),
        group("superblock", superblock::superblock, superblock::seeds),
        group("checkpoint", checkpoint::checkpoint, checkpoint::seeds),
        group("peer", peer::peer, peer::seeds),
        group("transaction", transaction::transaction, transaction::seeds),
        group("notation", notation::notation, notation::seeds),
        group("files", files::files, files::seeds),
        group("http", http::http, http::seeds),
        group("identity", identity::identity, identity::seeds),
        group("configuration", configuration::configuration, configuration::seeds),
        group("envelope", envelope::envelope, envelope::seeds),
        group("bookmark", bookmark::bookmark, bookmark::seeds),
        group("archive", archive::archive, archive::seeds),
        group("reach", reach::reach, reach::seeds),
        group("workbook", workbook::workbook, workbook::seeds),
        group("module", module::module, module::modules),
        group("description", module::description, module::descriptions),
    ]
}

fn single(name: &'static str, run: wire::Target, seeds: Seeds) -> Target {
    let run = move |data: &[u8]| {
        run(data);
        true
    };
    Target { name, run: Box::new(run), seeds }
}

fn group(name: &'static str, run: fn(u8, &[u8]) -> Option<()>, seeds: Seeds) -> Target {
    let run = move |data: &[u8]| data.split_first().and_then(|(parser, data)| run(*parser, data)).is_some();
    Target { name, run: Box::new(run), seeds }
}

/// An input for this parser of a group.
pub fn input(parser: u8, parts: &[&[u8]]) -> Vec<u8> {
    [&[parser][..], &parts.concat()].concat()
}

/// What `encode` appends.
fn written(encode: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(&mut bytes);
    bytes
}

/// Little-endian.
pub fn bytes_of(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}
