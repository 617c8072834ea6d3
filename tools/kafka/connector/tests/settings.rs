//! What needs no broker: a wrong `[kafka]`, and how the program ends. The tests with a broker are in `tests/kafka/`.

use std::net::TcpListener;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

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

/// With `LD_DEBUG` the loader names each library whose clean-up it runs.
#[test]
fn k37_a_stop_runs_no_clean_up_under_the_threads_of_kafka() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    let config = format!(
        "listen.http = '{address}'\n[kafka]\nbrokers = ['{address}']\nbad_records = 'bad'\n\
         [[kafka.in]]\ntopic = 'in'\ndomain = 'inventory'"
    );
    std::fs::write(&file, config).unwrap();
    let mut program = Command::new(env!("CARGO_BIN_EXE_assize-kafka"));
    program.args(["serve", "--config"]).arg(file.path()).env("LD_DEBUG", "files").stderr(Stdio::piped());
    let serving = program.spawn().unwrap();
    drop((silent.accept().unwrap(), silent));
    kill_process(Pid::from_child(&serving), Signal::TERM).unwrap();
    let ended = serving.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success() && said.contains("calling init"), "{said}");
    assert!(!said.contains("calling fini"));
}
