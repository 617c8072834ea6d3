//! The folder in which a command unpacks a base.

use std::fs;
use std::os::unix::process::ExitStatusExt;

use assize_test_support::wait::wait_until;
use rustix::fs::{CWD, Mode, mkfifoat};
use rustix::process::{Pid, Signal, kill_process};

use crate::engine::DEADLINE;
use crate::site::assizectl;

#[test]
fn a_second_signal_leaves_no_work_folder() {
    let backup = tempfile::tempdir().unwrap();
    let above = tempfile::tempdir().unwrap();
    // Nobody writes to this pipe, so the command keeps its folder until the signals come.
    mkfifoat(CWD, backup.path().join("backup.json"), Mode::RUSR).unwrap();
    let mut verify = assizectl()
        .args(["backup", "verify"])
        .arg(backup.path())
        .env("TMPDIR", above.path())
        .spawn()
        .unwrap();
    let folders = || fs::read_dir(&above).unwrap().count();
    let appeared = wait_until(DEADLINE, || (folders() > 0).then_some(()));

    // Two equal signals could arrive as one.
    for signal in [Signal::STOP, Signal::INT, Signal::TERM, Signal::CONT] {
        kill_process(Pid::from_child(&verify), signal).unwrap();
    }
    assert!(verify.wait().unwrap().signal().is_some());
    appeared.expect("a work folder");
    assert_eq!(folders(), 0);
}
