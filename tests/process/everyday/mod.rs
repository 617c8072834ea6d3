//! What a new user does on the first days, with the newest bundled domains.
//!
//! | file | asks |
//! |---|---|
//! | `tables.rs` | exports with faults, repeats, workbooks, lists as CSV |
//! | `domains.rs` | true counts, removals, telemetry, and what the stream says of them |
//! | `purge.rs` | that a name can be erased |

mod domains;
mod purge;
mod tables;

use serde_json::{Value, json};

use crate::engine::Engine;
use crate::faces::{ask, ask_until, post};
use crate::site::{Settings, Site, assizectl, text};

const SETTINGS: &str = "[outcomes]\nchanges = true\n[logic]\ninventory = 4\ntelemetry = 3\n";

struct Shop {
    engine: Engine,
    folder: tempfile::TempDir,
    site: Site,
}

impl Shop {
    fn open() -> Shop {
        let site = Site::formatted(Settings {
            segment_bytes: "16MiB",
            checkpoint_bytes: "64MiB",
            ..Settings::small()
        });
        site.more.replace(SETTINGS.to_owned());
        let engine = site.start();
        await_logic(&engine);
        Shop { engine, folder: tempfile::tempdir().unwrap(), site }
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        std::fs::write(self.folder.path().join(name), bytes).unwrap();
    }

    /// All that it prints. Its exit code must be this one.
    #[track_caller]
    fn ctl(&self, words: &str, code: i32) -> String {
        let mut command = assizectl();
        command.current_dir(&self.folder).env("XDG_STATE_HOME", self.folder.path());
        let output =
            command.args(words.split_whitespace()).args(["--http", &self.engine.http()]).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{words}: {}", text(&output));
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    fn send(&self, domain: &str, event: Value) -> Value {
        post(&self.engine, None, &json!({"domain": domain, "event": event})).json()
    }

    fn state(&self, entity: &str) -> Value {
        ask(&self.engine, "GET", &format!("/v1/entities/{entity}")).json()["state"].take()
    }

    fn stock<const N: usize>(&self, skus: [&str; N]) -> Value {
        skus.map(|sku| self.state(&format!("inventory/sku:1:{sku}"))["quantity"].clone()).into()
    }
}

fn await_logic(engine: &Engine) {
    ask_until(engine, "/v1/status", |status| {
        let domains = status.json()["domains"].take();
        domains[0]["version"] == 4 && domains[1]["version"] == 3
    });
}

#[track_caller]
fn says(said: &str, all: &[&str]) {
    for words in all {
        assert!(said.contains(words), "{words:?} is not in:\n{said}");
    }
}
