//! A wrong `[kafka]` is refused before any connection. The tests with a broker are in `tests/kafka/`.

use std::process::Command;

#[test]
fn a_wrong_section_is_refused_with_its_cause() {
    let good = "[kafka]\nbrokers = ['127.0.0.1:1']\nbad_records = 'bad'\n[[kafka.in]]\ntopic = 'in'\ndomain = 'inventory'";
    let file = tempfile::NamedTempFile::new().unwrap();
    for (right, wrong, cause) in [
        (good, "", "has no [kafka]"),
        ("'bad'", "'in'", "named only here"),
        ("bad_records = 'bad'", "", "kafka.bad_records"),
        ("'inventory'", "'stock'", "stock"),
        ("'inventory'", "'inventory'\nkey = 'value'", "header:NAME"),
        ("'inventory'", "'inventory'\nformat = 'binary'\nversion = 1\nkey = 'member'", "binary records"),
        ("'bad'", "'bad'\nlibrary.'isolation.level' = 'read_uncommitted'", "exactly-once depends on it"),
        ("'bad'", "'bad'\nlibrary.'linger.mss' = 5", "linger.mss"),
        ("'bad'", "'bad'\nlibrary.linger.ms = 5", "in quotes"),
    ] {
        std::fs::write(&file, format!("listen.http = '127.0.0.1:2'\n{}", good.replace(right, wrong)))
            .unwrap();
        let mut program = Command::new(env!("CARGO_BIN_EXE_assize-kafka"));
        let ended = program.args(["check", "--config"]).arg(file.path()).output().unwrap();
        let said = String::from_utf8_lossy(&ended.stderr);
        assert!(ended.status.code() == Some(2) && said.contains(cause), "{said}");
    }
}
