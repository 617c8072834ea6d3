//! Keeps empty disks from founding a cluster that exists already (R8, R9).
//!
//! A start normally waits a moment for its peers, and then votes with any majority. A disk waits for all voters
//! instead if it is new, or if one of them has refused it before. An empty file remembers the refusal.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use assize_device::shortage::outlast;
use assize_http::{Bulletin, Passing};
use assize_node::Ailment;
use assize_wal::Superblock;

use crate::config::{Agreed, Config};
use crate::reactor::Notice;

/// Whether one start may vote with a mere majority.
pub(crate) struct Founding {
    directory: PathBuf,
    awaits_all: bool,
    is_refused: bool,
}

impl Founding {
    pub(crate) fn of(config: &Config, superblock: &Superblock) -> io::Result<Founding> {
        let directory = config.data_directory.clone();
        let is_founder: bool = Agreed::decode(&superblock.parameters)
            .is_ok_and(|agreed| assize_node::bootstrap::is_founding(superblock, agreed.replicas));
        let awaits_all = is_founder || directory.join(REFUSED).try_exists()?;
        let awaits_all = awaits_all && config.has_peers(superblock.list.as_deref());
        Ok(Founding { directory, awaits_all, is_refused: false })
    }

    /// For how long the start waits for all voters (N10).
    pub(crate) fn peers_wait_ns(&self) -> u64 {
        if self.awaits_all { u64::MAX } else { assize_node::PEERS_WAIT_NS }
    }

    /// Says why the replica is not ready, if it waits for all.
    pub(crate) fn announce(&self, bulletin: &Bulletin) {
        if self.awaits_all {
            let text =
                "this replica is not ready: its disk is new, and votes once it has met all other voters";
            tracing::info!("{text}");
            bulletin.alarm(text.to_owned(), Some(Passing::NotReady));
        }
    }

    /// Takes what a core told, if it is about this disk's standing.
    pub(crate) fn take(&mut self, notice: &Notice, bulletin: &Bulletin) {
        let noted = match notice {
            Notice::Told(assize_node::Notice::NotReady(Ailment::OtherDisk(_))) => self.remember(),
            Notice::Told(assize_node::Notice::ReadyAgain) if self.is_refused => self.forget(),
            Notice::Serving(_) if self.awaits_all && !self.is_refused => {
                self.awaits_all = false;
                bulletin.over(Passing::NotReady);
                self.forget()
            }
            _ => Ok(()),
        };
        if let Err(error) = noted {
            tracing::error!(code = %"refusal-not-noted", %error, "cannot note whether the peers take this disk");
        }
    }

    fn remember(&mut self) -> io::Result<()> {
        self.is_refused = true;
        outlast(|| File::create(self.directory.join(REFUSED)))?.sync_all()?;
        outlast(|| File::open(&self.directory))?.sync_all()
    }

    fn forget(&mut self) -> io::Result<()> {
        self.is_refused = false;
        match fs::remove_file(self.directory.join(REFUSED)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

const REFUSED: &str = "refused";
