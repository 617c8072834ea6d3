//! An author's folder and shell.

use std::env;
use std::path::PathBuf;

use tempfile::TempDir;

use crate::terminal::{Demo, run};

pub(crate) struct Desk(TempDir);

impl Desk {
    /// On a disk, and outside this workspace.
    pub(crate) fn new() -> Desk {
        assert!(env::var_os("ASSIZE_MODULES").is_some(), "start this test with tests/authors/run");
        Desk(tempfile::tempdir_in("/var/tmp").unwrap())
    }

    pub(crate) fn path(&self, below: &str) -> PathBuf {
        self.0.path().join(below)
    }

    /// Runs commands in a folder, and returns what they print.
    pub(crate) fn run(&self, folder: &str, script: &str) -> String {
        run(&format!("{SHELL}{script}"), &self.path(folder))
    }

    pub(crate) fn demo(&self, script: &str) -> Demo {
        Demo::start(&format!("{SHELL}exec {script}"), self.0.path())
    }

    /// Checks a command's exit code, and that it says these words.
    #[track_caller]
    pub(crate) fn expect(&self, folder: &str, command: &str, code: u8, words: &str) {
        let said = self.run(folder, &format!("set +e; {command} 2>&1; echo \"exit $?\""));
        assert!(said.contains(words) && said.ends_with(&format!("exit {code}\n")), "{command}: {said}");
    }
}

/// All crates share one build. A page's loop that waits in vain fails.
const SHELL: &str = r#"export PATH=$ASSIZE_BIN:${ASSIZE_WASM_RUST:+$ASSIZE_WASM_RUST:}$PATH CARGO_TARGET_DIR=$ASSIZE_MODULES/target
sleep() { ((++naps < 300)); command sleep 0.2; }; naps=0
"#;
