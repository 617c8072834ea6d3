//! `assizectl`: what an operator asks a running cluster and a stopped replica's directory, and how a replica whose disk
//! was lost is brought back. [`run`] is all that a
//! domain author's own `main` has to call.
//!
//! | module | is |
//! |---|---|
//! | [`cli`] | the command line |
//! | [`exit`] | how it ends: errors and exit codes |
//! | `difference` | how an event that is evaluated again differs from its first outcome |
//! | `generate` | a domain's types for the clients of other languages |
//! | `ids` | entities by their ids |
//! | `agreed` | what a cluster agreed on, from any replica's directory |
//! | `print` | the same answer for people and for programs |
//! | `rejoin` | an empty disk for a new member, or for a replica whose disk was lost |
//! | `remote` | commands that ask a running cluster, by HTTP |
//! | `backup` | copies of a replica's directory, and the cluster that one of them becomes |
//! | [`archive`] | continuous backups, in a bucket or a folder |
//! | `superblock` | what a directory's superblock says while a replica may be writing it |
//! | `stopped` | commands that look into a stopped replica's directory, which they never write to |
//!
//! It never links the engine: what runs there is the composition that the engine and the simulator run, too.
//!
//! Only `run` is stable. The rest is internal, and may change in any commit.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod agreed;
pub mod archive;
mod backup;
pub mod cli;
mod difference;
pub mod exit;
mod generate;
mod ids;
mod print;
mod rejoin;
mod remote;
mod stopped;
mod superblock;

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;
use std::sync::Arc;

use assize_domain::DomainRegistry;
use assize_tools::aside;
use clap::CommandFactory;

pub use backup::{Point, dry_run};
use cli::{Cli, Command};
use exit::{Ended, Exit};
pub use generate::generate_for;
use print::Printer;

/// Runs `assizectl` with these domains: reads the command line, does what it says, returns the exit code.
#[must_use]
pub fn run(domains: DomainRegistry) -> ExitCode {
    run_with(domains, std::env::args_os().collect())
}

/// The same with this command line, for a program that has `assizectl` as one of its commands.
#[must_use]
pub fn run_with(domains: DomainRegistry, arguments: Vec<OsString>) -> ExitCode {
    assize_tools::host::raise_limits();
    let cli = match assize_tools::command_line::parse::<Cli>(Cli::command(), arguments.clone()) {
        Ok(cli) => cli,
        Err(error) => {
            // What cannot be read cannot say that programs ask; whoever wrote the word is one.
            if error.use_stderr() && arguments.iter().any(|argument| argument == "--json") {
                let told = error.to_string();
                tell_programs(
                    &Ended::Usage(told.trim_end().to_owned()),
                    &mut Printer::new(io::stdout(), true),
                );
            }
            // Help and version are not errors.
            aside::say_of_command_line(&error);
            return if error.use_stderr() { Exit::Usage.into() } else { Exit::Success.into() };
        }
    };
    let mut printer = Printer::new(io::stdout().lock(), cli.json);
    if !only_lists(&cli.command) {
        printer.go_on_unread();
    }
    let ended = carry_out(cli.command, Arc::new(domains), &mut printer);
    match ended.and_then(|exit| printer.finish().map(|()| exit)) {
        Ok(exit) => exit.into(),
        // Whoever reads has seen enough.
        Err(Ended::NobodyReads) => Exit::Success.into(),
        Err(error) => {
            if cli.json {
                tell_programs(&error, &mut printer);
            }
            aside::say(format_args!("assizectl: {error}"));
            error.exit().into()
        }
    }
}

/// Whether a command's whole job is to print, perhaps without end. Only such a one stops when nobody reads.
fn only_lists(command: &Command) -> bool {
    match command {
        Command::Status(command) => command.watch.is_some(),
        Command::Wal(command) => matches!(command.what, cli::Wal::Dump { .. }),
        other => matches!(other, Command::List(_) | Command::Tail(_) | Command::History(_)),
    }
}

/// The last document of a command that failed. Whoever closed the output knows by the exit code alone.
fn tell_programs(error: &Ended, printer: &mut Printer<'_>) {
    let _ = printer.answer(&error.document(), String::new).and_then(|()| printer.finish());
}

fn carry_out(
    command: Command,
    domains: Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    match command {
        Command::Status(command) => remote::status(&command, printer),
        Command::Ready(at) => remote::ready(&at, printer),
        Command::Submit(command) => remote::submit(&command, &domains, printer),
        Command::Get(command) => remote::get(&command, &domains, printer),
        Command::List(command) => remote::list(&command, &domains, printer),
        Command::Query(command) => remote::query(&command, printer),
        Command::Tail(command) => remote::tail(&command, &domains, printer),
        Command::TransferLeadership(command) => remote::transfer_leadership(&command, printer),
        Command::Upgrade(command) => remote::upgrade(&command, printer),
        Command::Purge(at) => remote::purge(&at, printer),
        Command::Calls(command) => remote::calls::calls(&command, printer),
        Command::Failed(command) => remote::failed::failed(&command, printer),
        Command::Members(command) => remote::members::members(&command, printer),
        Command::Join(command) => rejoin::join(&command, &domains, printer),
        Command::Latency(command) => remote::latency(&command, printer),
        Command::Wal(command) => stopped::wal(&command, printer),
        Command::Checkpoint(command) => stopped::checkpoint(&command, domains, printer),
        Command::Replay(command) => stopped::replay(&command, domains, printer),
        Command::History(command) => stopped::history(&command, domains, printer),
        Command::Digest(command) => stopped::digest(&command, domains, printer),
        Command::Agreed(command) => agreed::agreed(&command, printer),
        Command::Rejoin(command) => rejoin::rejoin(&command, &domains, printer),
        Command::Divergence(command) => {
            let cli::Divergence::Show { at, data } = &command.what;
            match data {
                Some(data) => stopped::divergence(data, printer),
                None => remote::divergence(at, printer),
            }
        }
        Command::Backup(command) => match command.what {
            cli::Backup::Take(command) => backup::take(&command, domains, printer),
            cli::Backup::Follow { config } => archive::follow(&config, &domains),
            cli::Backup::Events(command) => backup::events(&command, &domains, printer),
            cli::Backup::List(command) => match archive::list(&command, printer)? {
                Some(exit) => Ok(exit),
                None => backup::list(&command, printer),
            },
            cli::Backup::Verify(command) => backup::verify(&command, &domains, printer),
            cli::Backup::Remove(command) => archive::remove(&command, printer),
        },
        Command::Restore(command) => {
            assize_setup::check_durable(&command.data, assize_setup::filesystem::is_memory_allowed())?;
            backup::restore(&command, domains, printer)
        }
        Command::Generate(command) => generate::generate(&command, printer),
        Command::Completions(command) => {
            clap_complete::generate(command.shell, &mut Cli::command(), "assizectl", &mut io::stdout());
            Ok(Exit::Success)
        }
    }
}
