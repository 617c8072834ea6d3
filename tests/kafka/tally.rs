//! Writes two versions of a module into a folder, for `ModuleCases.java`. Only the second has the event `drop`.

use std::path::PathBuf;

use assize_test_modules::Tally;

fn main() -> std::io::Result<()> {
    let folder = PathBuf::from(std::env::args_os().nth(1).expect("name a folder"));
    let mut first = Tally::times(1);
    first.description["events"].as_array_mut().expect("a list").truncate(1);
    std::fs::create_dir_all(&folder)?;
    std::fs::write(folder.join("1.wasm"), first.file())?;
    std::fs::write(folder.join("2.wasm"), Tally::times(10).file())
}
