//! `tally_module FACTOR FILE` writes that version of the module, for tests that are scripts.

use assize_test_modules::Tally;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, factor, path] = &std::env::args().collect::<Vec<_>>()[..] else {
        return Err("usage: tally_module FACTOR FILE".into());
    };
    Ok(std::fs::write(path, Tally::times(factor.parse()?).file())?)
}
