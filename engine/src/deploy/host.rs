//! One host, asked by `ssh`. The operator's machine needs no other port of it.

use std::io::{self, Read, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

use assize_tools::aside::say;

use super::order::State;
use super::others::from_own_host;
use super::{ETC, Failure, NEEDS_RESTART};
use crate::config::Address;
use crate::exit::Exit;

pub(super) struct Host {
    pub(super) name: String,
    /// The name of its file.
    pub(super) program: String,
    /// `[listen] http` of its bundle.
    pub(super) planned_http: Address,
}

/// What is on a host now. A bundle may be about to change it.
pub(super) struct Installed {
    has_process: bool,
    /// Empty if there is none.
    configuration: toml::Table,
}

/// How a command ended on the host.
pub(super) struct Answer {
    pub(super) code: Option<i32>,
    pub(super) output: String,
    pub(super) errors: String,
}

impl Host {
    /// A first connection may ask the operator about the host's key.
    pub(super) fn greet(&self) -> Result<Installed, Failure> {
        self.installed(GREETED_WITHIN)
    }

    pub(super) fn state(&self) -> State {
        let state = self.installed(ANSWERED_WITHIN).and_then(|installed| self.state_of(&installed));
        state.unwrap_or_else(|Failure(_, why)| State::Unknown(why))
    }

    /// False if the bundle needs a restart that is not allowed. Nothing has changed then.
    pub(super) fn install(&self, bundle: &str, may_restart: bool) -> Result<bool, Failure> {
        let restart = if may_restart { "now" } else { "never" };
        let line = format!("{} install - --restart {restart}", self.as_root());
        let answer = self.run(&line, bundle, INSTALLED_WITHIN)?;
        if answer.code != Some(0) && answer.errors.contains(NEEDS_RESTART) {
            return Ok(false);
        }
        say(format_args!("== {}", self.name));
        if answer.errors.contains(super::FOLLOWER_FAILED) {
            say(answer.errors.trim_end());
            return Ok(true);
        }
        let answer: Answer = answer.or_failure(&format!("`{} install` on {}", self.program, self.name))?;
        say(format!("{}{}", answer.output, answer.errors).trim_end());
        Ok(true)
    }

    /// Runs `ctl` against the host's replica. The identity comes through a pipe, so its key reaches no disk there.
    pub(super) fn ctl(&self, words: &str, identity: &str) -> Result<Answer, Failure> {
        let http: Address = self.http(&self.installed(ANSWERED_WITHIN)?);
        let line = format!(
            "cat | {} ctl {words} --http {} --identity /dev/stdin",
            self.as_root(),
            quoted(&http.to_string())
        );
        self.run(&line, identity, ORDERED_WITHIN)
    }

    fn installed(&self, within: Duration) -> Result<Installed, Failure> {
        // Without systemd `install` stops nothing.
        let line = format!(
            "{} install --help && echo '{BETWEEN}' && \
             {{ systemctl show --value --property=MainPID assize || {{ test ! -d /run/systemd/system && echo 0; }}; }} && \
             echo '{BETWEEN}' && {{ {ROOT} cat {ETC}/replica.toml || true; }}",
            self.as_root()
        );
        let answer: Answer = self.run(&line, "", within)?.or_failure(&format!("ssh to {}", self.name))?;
        let unclear =
            || Failure(Exit::Internal, format!("{} does not say whether its replica runs", self.name));
        let [_help, process, configuration] = answer.output.splitn(3, BETWEEN).collect::<Vec<&str>>()[..]
        else {
            return Err(unclear());
        };
        Ok(Installed {
            has_process: process.trim().parse::<u32>().map_err(|_| unclear())? != 0,
            configuration: configuration.parse().unwrap_or_default(),
        })
    }

    fn state_of(&self, installed: &Installed) -> Result<State, Failure> {
        let http: String = quoted(&self.http(installed).to_string());
        let answer = self.run(&format!("{} ctl ready --http {http}", self.as_root()), "", ANSWERED_WITHIN)?;
        Ok(match answer.code {
            Some(0) if answer.output.lines().last() == Some("ready") => State::Ready,
            Some(UNANSWERED) if !installed.has_process => State::Down,
            Some(UNANSWERED | NO) if self.has_empty_disk(installed)? => State::Down,
            Some(UNANSWERED | NO) => State::Unready(answer.complaint()),
            _ => State::Unknown(answer.complaint()),
        })
    }

    fn has_empty_disk(&self, installed: &Installed) -> Result<bool, Failure> {
        let data = installed.configuration.get("data_directory").and_then(toml::Value::as_str);
        let Some(data) = data.filter(|data| data.starts_with('/')) else { return Ok(false) };
        let answer = self.run(&format!("{ROOT} ls -a {}", quoted(data)), "", ANSWERED_WITHIN)?;
        let is_listed: bool = answer.code == Some(0) && answer.output.lines().any(|name| name == ".");
        Ok(is_listed && !answer.output.contains("superblock."))
    }

    /// Until its restart a replica listens where its former configuration says.
    fn http(&self, installed: &Installed) -> Address {
        from_own_host(installed.listens("http").as_ref().unwrap_or(&self.planned_http))
    }

    /// The words that run the program as root. The path of sudo lacks Cargo's folder, and on some systems
    /// `/usr/local/bin`. So the user's own path comes second.
    fn as_root(&self) -> String {
        let program = quoted(&self.program);
        format!(
            "{ROOT} \"$({ROOT} {program} install --help < /dev/null > /dev/null 2>&1 && echo {program} || \
             {{ PATH=$PATH:$HOME/.cargo/bin; command -v {program}; }} || echo {program})\""
        )
    }

    fn run(&self, line: &str, input: &str, within: Duration) -> Result<Answer, Failure> {
        let cannot_run = |error: io::Error| Failure(Exit::Host, format!("cannot run ssh: {error}"));
        let mut ssh = Command::new("ssh")
            .args(["--", &self.name, line])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(cannot_run)?;
        let pipe = ssh.stdin.take();
        let input: String = input.to_owned();
        thread::spawn(move || pipe.map(|mut pipe| pipe.write_all(input.as_bytes())));
        let output: Receiver<String> = collect(ssh.stdout.take());
        let errors: Receiver<String> = collect(ssh.stderr.take());
        let began = Instant::now();
        let status = loop {
            if let Some(status) = ssh.try_wait().map_err(cannot_run)? {
                break status;
            }
            if began.elapsed() > within {
                ssh.kill().and_then(|()| ssh.wait()).map_err(cannot_run)?;
                let why = format!("ssh to {} has not ended within {} s", self.name, within.as_secs());
                return Err(Failure(Exit::Internal, why));
            }
            thread::sleep(Duration::from_millis(10));
        };
        // A shared connection of ssh may keep a pipe open.
        let text = |pipe: Receiver<String>| pipe.recv_timeout(Duration::from_secs(2)).unwrap_or_default();
        Ok(Answer { code: status.code(), output: text(output), errors: text(errors) })
    }
}

impl Installed {
    /// A key of `[listen]`.
    pub(super) fn listens(&self, key: &str) -> Option<Address> {
        self.configuration.get("listen")?.get(key)?.as_str()?.parse().ok()
    }
}

impl Answer {
    pub(super) fn or_failure(self, what: &str) -> Result<Answer, Failure> {
        match self.code {
            Some(0) => Ok(self),
            _ => Err(Failure(Exit::Internal, format!("{what} has failed: {}", self.complaint()))),
        }
    }

    pub(super) fn complaint(&self) -> String {
        match (self.errors.trim().trim_start_matches("assizectl: "), self.code) {
            ("", Some(code)) => format!("exit code {code}, without a message"),
            ("", None) => "a signal has ended ssh".to_owned(),
            (said, _) => said.to_owned(),
        }
    }
}

/// As one word of a shell.
pub(super) fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

fn collect(pipe: Option<impl Read + Send + 'static>) -> Receiver<String> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || {
        let mut bytes: Vec<u8> = Vec::new();
        pipe?.read_to_end(&mut bytes).ok()?;
        sender.send(String::from_utf8_lossy(&bytes).into_owned()).ok()
    });
    receiver
}

const ROOT: &str = "$(test $(id -u) = 0 || echo sudo -n)";
/// Separates the parts of one answer.
const BETWEEN: &str = "=== next ===";

/// Exit codes of `ctl`.
const UNANSWERED: i32 = 10;
const NO: i32 = 11;

/// All hosts are asked side by side, so this also bounds the age of an answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(15);
const GREETED_WITHIN: Duration = Duration::from_mins(1);
const ORDERED_WITHIN: Duration = Duration::from_mins(3);
/// A start reads the logs.
const INSTALLED_WITHIN: Duration = Duration::from_mins(30);
