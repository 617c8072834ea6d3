//! Reads a command line, with the checks that all programs share.

use std::any::TypeId;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Command, FromArgMatches};

/// Reads `arguments` as `command` describes them. No path may be a URL, unless its name in the help says so (H2).
///
/// # Errors
/// What to print: a refusal, the help or the version.
pub fn parse<Cli: FromArgMatches>(
    command: Command,
    arguments: impl IntoIterator<Item = OsString>,
) -> Result<Cli, clap::Error> {
    let mut command = without_urls(command);
    let matches = command.try_get_matches_from_mut(arguments)?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

fn without_urls(command: Command) -> Command {
    let parser = PathBufValueParser::new().try_map(|path| refuse_url(&path).map(|()| path));
    command.mut_subcommands(without_urls).mut_args(|arg| {
        let is_path = arg.get_value_parser().type_id() == TypeId::of::<PathBuf>();
        let takes_url: bool =
            arg.get_value_names().is_some_and(|names| names.iter().any(|name| name.ends_with("|URL")));
        if is_path && !takes_url { arg.value_parser(parser.clone()) } else { arg }
    })
}

/// The kernel would take `s3://bucket` for a folder `s3:` in the working directory.
pub(crate) fn refuse_url(path: &Path) -> Result<(), &'static str> {
    match path.to_string_lossy().split_once("://") {
        Some((scheme, _)) if !scheme.contains('/') => {
            Err("this is a URL, and only a path on this machine works here")
        }
        _ => Ok(()),
    }
}
