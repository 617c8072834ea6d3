//! SIGINT and SIGTERM while a backup is taken: it ends between two pieces, so that no segment stays pinned.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::{SigId, flag, low_level};

use super::BackupError;
use crate::exit::{Ended, Exit};

/// Which signal came, if one did.
#[derive(Clone)]
pub(crate) struct Signals {
    came: Arc<AtomicUsize>,
}

impl Signals {
    /// From here on the first one is only remembered. A second one ends the process where it is.
    pub(crate) fn watch() -> Result<Signals, Ended> {
        let again = Arc::new(AtomicBool::new(false));
        let signals = Signals::remember()?;
        for_both(|signal| flag::register_conditional_default(signal, Arc::clone(&again)))?;
        for_both(|signal| flag::register(signal, Arc::clone(&again)))?;
        Ok(signals)
    }

    /// From here on each one is only remembered.
    pub(crate) fn remember() -> Result<Signals, Ended> {
        let came: Arc<AtomicUsize> = Arc::default();
        for_both(|signal| flag::register_usize(signal, Arc::clone(&came), signal.unsigned_abs() as usize))?;
        Ok(Signals { came })
    }

    /// One that no signal reaches, for work that ends when [`Signals::raise`] says so.
    pub(crate) fn unbound() -> Signals {
        Signals { came: Arc::default() }
    }

    /// As if SIGTERM had come.
    pub(crate) fn raise(&self) {
        self.came.store(SIGTERM.unsigned_abs() as usize, Ordering::Relaxed);
    }

    /// To be asked between two pieces.
    pub(crate) fn check(&self) -> Result<(), Ended> {
        match self.came() {
            None => Ok(()),
            Some(_) => Err(BackupError::Interrupted.into()),
        }
    }

    /// Ends the process as the signal would have: whoever started it sees of what it died, a shell 130 or 143.
    pub(crate) fn end(&self) -> Exit {
        if let Some(signal) = self.came() {
            // Should it live on all the same, it has failed.
            let _ = low_level::emulate_default_handler(signal);
        }
        Exit::Internal
    }

    fn came(&self) -> Option<i32> {
        i32::try_from(self.came.load(Ordering::Relaxed)).ok().filter(|signal| *signal != 0)
    }
}

fn for_both(register: impl Fn(i32) -> io::Result<SigId>) -> Result<(), Ended> {
    let registered = [SIGINT, SIGTERM].into_iter().try_for_each(|signal| register(signal).map(drop));
    registered.map_err(|error| Ended::Io("watching for signals".to_owned(), error))
}
