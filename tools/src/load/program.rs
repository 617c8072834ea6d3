//! The command line of `assize-load`, carried out.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::SystemTime;

use assize_domain::DomainRegistry;
use assize_inventory::INVENTORY;
use clap::CommandFactory;
use serde::Serialize;
use signal_hook::consts::SIGINT;
use signal_hook::flag;

use super::cli::{Cli, Command, CompareCommand, LoadCommand, OutputFlags, ReplayCommand};
use super::domains::{advice, with_described};
use super::replay::{self, Script, print_replay};
use super::{
    Drawn, LiveLine, Progress, Reserved, RunReport, SavedReport, Workload, print_comparison, print_report,
    run, write_comparison_svg, write_day, write_hgrm, write_interval_log, write_svg,
};
use crate::aside;
use crate::events::{EventFile, Run};

/// Runs `assize-load` with these domains and this command line, and returns its exit code.
#[must_use]
pub fn main(domains: &Arc<DomainRegistry>, arguments: Vec<OsString>) -> ExitCode {
    crate::host::raise_limits();
    let cli = match crate::command_line::parse::<Cli>(Cli::command(), arguments) {
        Ok(cli) => cli,
        Err(error) => {
            aside::say_of_command_line(&error);
            return if error.use_stderr() { ExitCode::from(2) } else { ExitCode::SUCCESS };
        }
    };
    let ended = match cli.command {
        None => load(&cli.load, domains),
        Some(Command::Compare(command)) => compare(&command),
        Some(Command::Replay(command)) => replay(&command, domains),
        Some(Command::SampleDay(command)) => {
            write_file(Some(Path::new("-")), |out| write_day(command.events, command.seed, out))
                .map(|()| ExitCode::SUCCESS)
        }
    };
    ended.unwrap_or_else(|Failed(words, code)| {
        aside::say(format_args!("assize-load: {words}"));
        ExitCode::from(code)
    })
}

/// In words, and the exit code.
struct Failed(String, u8);

impl Failed {
    fn usage(error: impl std::fmt::Display) -> Failed {
        Failed(error.to_string(), 2)
    }

    fn internal(error: impl std::fmt::Display) -> Failed {
        Failed(error.to_string(), 1)
    }
}

fn load(command: &LoadCommand, domains: &Arc<DomainRegistry>) -> Result<ExitCode, Failed> {
    let mut plan = command.load.plan(command.cluster.addresses.clone()).map_err(Failed::usage)?;
    plan.identity =
        assize_client::Identity::chosen(command.cluster.identity.as_deref()).map_err(Failed::usage)?;
    let own: Option<&str> =
        domains.iter().next().filter(|_| domains.newest_of(INVENTORY).is_none()).map(|it| it.name());
    let names = Vec::from_iter(command.domain.as_deref().or(own).map(str::to_owned));
    let domains =
        &Arc::new(with_described(domains, &names, &command.cluster, &command.http).map_err(Failed::usage)?);
    if !command.http.is_empty() {
        plan.http = Some(super::HttpTargets::new(&command.http, Arc::clone(domains)).map_err(Failed::usage)?);
        plan.check().map_err(Failed::usage)?;
    }
    if let Some(domain) = names.first() {
        let drawn = Drawn::new(domains, domain, &command.events, &plan)
            .map_err(|why| Failed::usage(why + advice(domains, &names)))?;
        (plan.workload, plan.drawn) = (Workload::Drawn, Some(Arc::new(drawn)));
    } else if !command.events.is_empty() {
        return Err(Failed::usage("--events needs --domain"));
    }
    let _reserved = reserve(&command.output)?;
    plan.stop = Some(ends_by_ctrl_c().map_err(Failed::internal)?);
    let report = below_the_live_line(|live| run(&plan, live)).map_err(Failed::internal)?;
    print_and_write(&command.output, &report, &report.run, || print_report(&report))?;
    match (report.books.ok, report.failure()) {
        (false, _) => Ok(ExitCode::from(5)),
        (true, Some(failure)) => Err(Failed(failure, 11)),
        (true, None) => Ok(ExitCode::SUCCESS),
    }
}

/// What the first Ctrl-C sets: the load ends, its books are closed and its report is written. The second one ends the
/// process where it is.
fn ends_by_ctrl_c() -> io::Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    flag::register_conditional_default(SIGINT, Arc::clone(&stop))?;
    flag::register(SIGINT, Arc::clone(&stop))?;
    Ok(stop)
}

fn replay(command: &ReplayCommand, domains: &DomainRegistry) -> Result<ExitCode, Failed> {
    let plan = command.plan().map_err(Failed::usage)?;
    let mut file = EventFile::read(&command.file, &command.table).map_err(Failed::usage)?;
    let names = if command.cluster.domains_from.is_some() { file.domains(usize::MAX) } else { Vec::new() };
    let domains = &with_described(domains, &names, &command.cluster, &[]).map_err(Failed::usage)?;
    file.use_schema_in(domains);
    let run = match &command.run {
        Some(run) => run.clone(),
        None => Run::begun(SystemTime::now()).map_err(Failed::internal)?,
    };
    let script = Script::of(&file, &run, domains)
        .map_err(|error| Failed::usage(format!("{error}{}", advice(domains, &file.domains(usize::MAX)))))?;
    let _reserved = reserve(&command.output)?;
    if script.lines().iter().any(|line| line.key_text.is_none()) {
        aside::say(format_args!(
            "events without a key have one of {}; to send the same events again: --run {0}",
            run.name()
        ));
    }
    let report = below_the_live_line(|live| replay::replay(script, &plan, domains, live));
    let report = report.map_err(Failed::internal)?;
    print_and_write(&command.output, &report, &report.run, || print_replay(&report))?;
    if let Some(lack) = report.run.lack_of_keys() {
        return Err(Failed(lack, 11));
    }
    if report.failed > 0 {
        let why = format!(
            "{} events were neither applied nor rejected, and their lines expect nothing else",
            report.failed
        );
        return Err(Failed(why, 11));
    }
    Ok(if report.unexpected == 0 { ExitCode::SUCCESS } else { ExitCode::from(11) })
}

fn compare(command: &CompareCommand) -> Result<ExitCode, Failed> {
    let a = SavedReport::read(&command.a).map_err(Failed::usage)?;
    let b = SavedReport::read(&command.b).map_err(Failed::usage)?;
    if !is_standard_output(&command.svg) {
        print(&print_comparison(&a, &b))?;
    }
    write_file(command.svg.as_deref(), |out| write_comparison_svg(&a, &b, out))?;
    Ok(ExitCode::SUCCESS)
}

/// Runs something that tells of its progress; what is said next stands on a line of its own.
fn below_the_live_line<T>(run: impl FnOnce(&mut dyn Progress) -> T) -> T {
    let ran = run(&mut LiveLine::new(io::stderr(), io::stderr().is_terminal()));
    aside::say("");
    ran
}

/// Nobody wants to learn only after the load that its report cannot be written.
fn reserve(output: &OutputFlags) -> Result<Reserved, Failed> {
    let paths = files(output).into_iter().flatten().map(PathBuf::as_path);
    Reserved::new(paths.filter(|path| *path != Path::new("-"))).map_err(Failed::internal)
}

fn files(output: &OutputFlags) -> [Option<&PathBuf>; 4] {
    [&output.json, &output.hgrm, &output.interval_log, &output.svg].map(Option::as_ref)
}

/// The report for people, unless the standard output is for programs, and the files that were asked for.
fn print_and_write(
    output: &OutputFlags,
    report: &impl Serialize,
    run: &RunReport,
    text: impl FnOnce() -> String,
) -> Result<(), Failed> {
    if !files(output).iter().any(is_standard_output) {
        print(&text())?;
    }
    let latency_ns = &run.measured.latency_ns;
    write_file(output.json.as_deref(), |out| {
        serde_json::to_writer_pretty(&mut *out, report)?;
        writeln!(out)
    })?;
    write_file(output.hgrm.as_deref(), |out| write_hgrm(latency_ns, out))?;
    write_file(output.interval_log.as_deref(), |out| write_interval_log(&run.measured, out))?;
    let title = format!(
        "Assize: {} connections, batch {}, {:.0} events/s",
        run.connections, run.batch, run.rate_per_s
    );
    write_file(output.svg.as_deref(), |out| write_svg(run, &title, out))
}

fn print(text: &str) -> Result<(), Failed> {
    write_file(Some(Path::new("-")), |out| out.write_all(text.as_bytes()))
}

fn is_standard_output(path: &Option<impl AsRef<Path>>) -> bool {
    path.as_ref().is_some_and(|path| path.as_ref() == Path::new("-"))
}

fn write_file(
    path: Option<&Path>,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), Failed> {
    let Some(path) = path else { return Ok(()) };
    let written = if path == Path::new("-") {
        let mut out = BufWriter::new(io::stdout().lock());
        write(&mut out).and_then(|()| out.flush())
    } else {
        File::create(path).and_then(|file| {
            let mut out = BufWriter::new(file);
            write(&mut out)?;
            out.flush()
        })
    };
    match written {
        // Whoever reads has seen enough.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(Failed::internal(format!("{} cannot be written: {error}", path.display()))),
        Ok(()) => Ok(()),
    }
}
