//! Writes two versions of a module into a folder, for `ModuleCases.java`. Only the second has the event `drop`.
//! The `add` of `wide.wasm` can be too large for a carrier.

use std::path::PathBuf;

use assize_test_modules::Tally;
use serde_json::json;

fn main() -> std::io::Result<()> {
    let folder = PathBuf::from(std::env::args_os().nth(1).expect("name a folder"));
    let mut first = Tally::times(1);
    first.description["events"].as_array_mut().expect("a list").truncate(1);
    let mut wide = first.clone();
    let fields = wide.description["events"][0]["holds"]["struct"].as_array_mut().expect("a list");
    fields.push(json!({"name": "filler", "holds": {"list": [{"unsigned": 64}, 506]}}));
    std::fs::create_dir_all(&folder)?;
    std::fs::write(folder.join("wide.wasm"), wide.file())?;
    std::fs::write(folder.join("callers.wasm"), Tally::times(1).with_callers().file())?;
    std::fs::write(folder.join("1.wasm"), first.file())?;
    std::fs::write(folder.join("2.wasm"), Tally::times(10).file())
}
