//! Ctrl-C while events are submitted: how to go on is the last thing that is said.

use std::io::{IsTerminal, Read};
use std::os::unix::net::UnixStream;
use std::thread;

use assize_tools::aside;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::low_level::{emulate_default_handler, pipe};

use super::report::Progress;
use crate::exit::Ended;

/// From here on whoever interrupts the process is told this, and it dies of the signal as it would have.
pub(super) fn tell_when_interrupted(words: String, progress: Progress) -> Result<(), Ended> {
    let watch = || {
        for signal in [SIGINT, SIGTERM] {
            let (mut came, wake) = UnixStream::pair()?;
            pipe::register(signal, wake)?;
            let (words, progress) = (words.clone(), progress.clone());
            thread::Builder::new().name("signals".to_owned()).spawn(move || {
                if came.read_exact(&mut [0]).is_ok() {
                    // On a terminal the line of progress has no end yet.
                    let begin = if std::io::stderr().is_terminal() { "\n" } else { "" };
                    aside::say(format_args!("{begin}assizectl: interrupted. {progress}; {words}"));
                    let _ = emulate_default_handler(signal);
                }
            })?;
        }
        Ok(())
    };
    watch().map_err(|error| Ended::Io("watching for signals".to_owned(), error))
}
