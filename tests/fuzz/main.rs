//! libFuzzer on the target that `ASSIZE_FUZZ` names. `run` builds and starts it.
#![no_main]

use std::sync::LazyLock;
use std::{env, fs, process};

use assize_parsers::{Target, targets};

libfuzzer_sys::fuzz_target!(init: seed(), |data: &[u8]| {
    (TARGET.run)(data);
});

/// Without a name, the program lists the names.
static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let Ok(name) = env::var("ASSIZE_FUZZ") else {
        targets().for_each(|target| println!("{}", target.name));
        process::exit(0);
    };
    targets().find(|target| target.name == name).expect("ASSIZE_FUZZ names a target")
});

fn seed() {
    let folder = format!("target/corpus/{}", TARGET.name);
    fs::create_dir_all(&folder).expect("a folder for the corpus");
    for (number, seed) in (TARGET.seeds)().into_iter().enumerate() {
        fs::write(format!("{folder}/seed-{number}"), seed).expect("room for a seed");
    }
}
