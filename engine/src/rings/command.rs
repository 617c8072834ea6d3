//! `assize serve`: runs replicas until it is told to stop. It owns what a process has only once: signals, standard
//! input, the log and the panic hook.

use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use assize_domain::DomainRegistry;
use crossbeam_channel::{Sender, unbounded};

use super::supervisor::Supervisor;
use super::{Claim, RingError, claims, held};
use crate::boot::BootError;
use crate::cli::ServeCommand;
use crate::config::{ConfigError, ConfigFile};
use crate::exit::{Exit, complain, end_hung};
use crate::serve::{Life, Request, Setting};
use crate::{logging, relaunch, signals};

/// Runs each configured replica in this process until SIGTERM or SIGINT.
pub(crate) fn serve(command: &ServeCommand, domains: DomainRegistry) -> Exit {
    // systemd takes death by SIGHUP for a clean end. Nothing needs a reload: changed certificates are read anyway.
    if let Err(error) = signals::block_hangup() {
        return complain(&error, Exit::Host);
    }
    let files: Result<Vec<ConfigFile>, _> =
        command.config.iter().map(|path| ConfigFile::load(path)).collect();
    let mut files = match files {
        Ok(files) => files,
        Err(error) => return complain(&error, Exit::Usage),
    };
    if let Err(error) = logging::start(&files[0].config.logging) {
        return complain(&error, Exit::Usage);
    }
    // Whatever ends the process from within says why.
    logging::abort_on_panic(assize_gate::is_in_handshake);
    crate::last_event::tell_at_abort();
    crate::huge_pages::keep_freed_buffers();
    let end = match &command.config[..] {
        [path] => alone(command, path, files.remove(0), Arc::new(domains)),
        _ if command.fault.is_some() || command.stages.is_some() || command.hold => {
            return complain(&"--hold, --fault and --stages need a process with one --config", Exit::Usage);
        }
        _ => several(command, &files, Arc::new(domains)),
    };
    end.unwrap_or_else(|error| complain(&error, error.exit()))
}

fn alone(
    command: &ServeCommand,
    path: &Path,
    file: ConfigFile,
    domains: Arc<DomainRegistry>,
) -> Result<Exit, BootError> {
    let (asked, requests) = unbounded();
    let setting = Setting::Alone { fault: command.fault, stages: command.stages.clone() };
    let life = Life { path: path.to_owned(), domains, requests, setting };
    // Before signals are taken: whoever does not want to wait for an address ends this as any process.
    if let Err(error) = life.prepare(&file) {
        return Ok(error.exit);
    }
    watch(command, signals::block(), asked)?;
    if let Some(failure) = command.hold.then(held::enable).flatten() {
        held::wait(&failure, &file, &life.domains, &life.requests);
        return Ok(failure.exit);
    }
    let end: Result<(), RingError> = life.live(Some(file));
    if let Err(error) = &end {
        relaunch::after(&error.to_string(), error.exit);
    }
    Ok(RingError::exit_of(&end))
}

fn several(
    command: &ServeCommand,
    files: &[ConfigFile],
    domains: Arc<DomainRegistry>,
) -> Result<Exit, BootError> {
    for file in files {
        claims::validate(file)?;
        check_same_log(file, &files[0])?;
    }
    let (claims, (asked, requests)) = (Claim::all(files)?, unbounded());
    watch(command, signals::block_with_hangup(), asked)?;
    Ok(Supervisor::new(command.config.iter().cloned().zip(claims), domains).run(&requests))
}

/// A process has one log.
fn check_same_log(file: &ConfigFile, first: &ConfigFile) -> Result<(), ConfigError> {
    let (own, wanted) = (&file.config.logging, &first.config.logging);
    let words = |value: &dyn std::fmt::Debug| format!("\"{value:?}\"").to_lowercase();
    let keys = [
        ("logging.level", words(&own.level), words(&wanted.level)),
        ("logging.format", words(&own.format), words(&wanted.format)),
    ];
    keys.into_iter().find(|(_, own, wanted)| own != wanted).map_or(Ok(()), |(key, own, wanted)| {
        let accepted =
            format!("{wanted}, as in {}: all replicas of a process write one log", first.source.file);
        Err(file.source.refuse(key, own, accepted))
    })
}

/// Turns the blocked signals into requests. Called before any other thread is started, so that all inherit the mask.
fn watch(
    command: &ServeCommand,
    blocked: std::io::Result<signals::StopSignals>,
    requests: Sender<Request>,
) -> Result<(), BootError> {
    let (set, of_signals) =
        (blocked.map_err(|error| BootError::Io("blocking signals", error))?, requests.clone());
    let wait = move || {
        while let Ok(name) = set.wait() {
            match name {
                signals::HANGUP => drop(of_signals.send(Request::Stop(name))),
                _ => stop(&of_signals, name),
            }
        }
    };
    let thread = thread::Builder::new().name("signals".to_owned()).spawn(wait);
    thread.map_err(|error| BootError::Io("starting the signal thread", error))?;
    if command.until_stdin_closes {
        return watch_stdin(requests);
    }
    crate::spare::take_stdin();
    Ok(())
}

/// Asks the replicas to stop, and ends the process if they have not done so in time (H9). That is as safe as a crash.
fn stop(requests: &Sender<Request>, reason: &'static str) {
    relaunch::disable();
    // The replicas may have ended already.
    let _ = requests.send(Request::Stop(reason));
    // This is the deadline itself. A stop that finishes in time ends the process, and this thread with it.
    thread::sleep(STOPPED_WITHIN);
    end_hung(&format_args!(
        "the stop has not finished {STOPPED_WITHIN:?} after {reason}, so the process ends now. Nothing that was answered \
         is lost. The lines above may say what it waited for"
    ))
}

/// Makes the end of standard input a reason to stop, and a line `measure` the begin of the latencies.
fn watch_stdin(requests: Sender<Request>) -> Result<(), BootError> {
    let wait = move || {
        // An error is an end, too.
        for line in std::io::stdin().lines().map_while(Result::ok) {
            if line == "measure" {
                let _ = requests.send(Request::Measure);
            }
        }
        stop(&requests, "end of standard input");
    };
    let thread = thread::Builder::new().name("stdin".to_owned()).spawn(wait);
    thread.map(drop).map_err(|error| BootError::Io("starting the thread that reads standard input", error))
}

/// A stop takes a few seconds. systemd and the chart kill after 60, and Kubernetes by default after 30.
const STOPPED_WITHIN: Duration = Duration::from_secs(15);
