//! Continuous backups (Y1 to Y19). `engine/docs/internals/archive.md` has the objects and the reasons.
//!
//! | file | is |
//! |---|---|
//! | `mod.rs` | the archive of one cluster: its place and its keys |
//! | `bucket.rs`, `clock.rs` | objects and time, as all else here sees them |
//! | `adapter.rs`, `stores.rs`, `transport.rs`, `mounts.rs` | real servers and folders |
//! | `slots.rs`, `bases.rs`, `marks.rs`, `keys.rs` | the kinds of objects |
//! | `chain.rs` | how far the slots after a base reach; every reader decides that here |
//! | `follow/` | `backup follow` |
//! | `survey.rs`, `list.rs` | what an archive has and lacks, and `backup list` |
//! | `clusters.rs`, `remove.rs` | the clusters of one place, and `backup remove` |
//! | `switch.rs` | the replica's note of its last switch |
//! | `founding.rs` | what an empty replica asks of it |

mod adapter;
pub mod bases;
mod bucket;
pub(crate) mod chain;
mod clock;
pub(crate) mod clusters;
pub mod follow;
pub mod founding;
mod keys;
mod list;
pub(crate) mod marks;
mod mounts;
mod remove;
pub mod slots;
mod stores;
pub(crate) mod survey;
mod switch;
mod transport;

use std::path::Path;

use assize_node::Secret;
use assize_tls::sealed;
use assize_wire::{ClusterId, Slot};

pub use bucket::{Bucket, Fetched, Listed, Payload, Store, StoreError};
pub use clock::Clock;
pub(crate) use follow::follow;
pub(crate) use list::{each, list, losses};
pub(crate) use remove::remove;
pub use switch::Switch;

pub use crate::backup::restore_archive;
use crate::cli::RestoreCommand;
use crate::exit::Ended;

/// What `backup follow` keeps in the data directory.
pub const FOLDER: &str = "archive";
/// Its report there, which it renews every second.
pub const STATUS_FILE: &str = "archive/status.json";

/// The objects of one cluster.
#[derive(Clone)]
pub struct Archive {
    bucket: Bucket,
    pub(crate) cluster: ClusterId,
    /// The first one seals.
    keys: Vec<Secret>,
}

/// Why an object was not read.
#[derive(Debug)]
pub(crate) enum Fault {
    /// The store has answered, and the object is missing or does not open. Reading it again will not help.
    Damaged(String),
    /// Nothing is known of the object.
    Failed(Box<Ended>),
}

impl From<Ended> for Fault {
    fn from(error: Ended) -> Fault {
        Fault::Failed(Box::new(error))
    }
}

impl From<Fault> for Ended {
    fn from(fault: Fault) -> Ended {
        match fault {
            Fault::Damaged(why) => Ended::Archive(why),
            Fault::Failed(error) => *error,
        }
    }
}

impl Archive {
    /// That of one cluster in a place, whether it has objects yet or not.
    ///
    /// # Errors
    /// The file has no key.
    pub fn open(root: &Bucket, cluster: ClusterId, key_file: &Path) -> Result<Archive, Ended> {
        let keys: Vec<Secret> = assize_setup::config::read_secret(key_file).map_err(|error| {
            Ended::Usage(format!(
                "the archive's key {}: {error}. --key-file or [backup] key_file names it",
                key_file.display()
            ))
        })?;
        Ok(Archive { bucket: root.below(&cluster.to_string()), cluster, keys })
    }

    /// The one at a place, which may end with the cluster's id. None if that is a folder without an archive.
    pub(crate) fn find(place: &Path, key_file: &Path) -> Result<Option<Archive>, Ended> {
        let mut all: Vec<Archive> = Archive::all(place, key_file)?;
        if all.len() > 1 {
            let lives = clusters::lives(&all)?;
            let lines: Vec<String> = lives.iter().map(clusters::Life::to_string).collect();
            return Err(Ended::Usage(format!(
                "{} has several clusters. Name one:\n{}",
                place.display(),
                lines.join("\n")
            )));
        }
        Ok(all.pop())
    }

    /// All at a place, or the one whose id it ends with. None if it is a folder without an archive.
    pub(crate) fn all(place: &Path, key_file: &Path) -> Result<Vec<Archive>, Ended> {
        let is_archive = |folder: &Path| ["bases", "slots"].iter().any(|name| folder.join(name).is_dir());
        let text = place.to_string_lossy();
        if !text.contains("://")
            && !is_archive(place)
            && !place.read_dir().into_iter().flatten().flatten().any(|entry| is_archive(&entry.path()))
        {
            return Ok(Vec::new());
        }
        let Place { root, cluster } = Place::parse(&text);
        let root = Bucket::open(root)?.patient();
        let mut found: Vec<ClusterId> = clusters::ids(&root)?;
        found.retain(|id| cluster.is_none_or(|named| named == *id));
        if found.is_empty() {
            return Err(Ended::Archive(format!(
                "{text} has no base of a cluster: `assizectl backup follow` writes one"
            )));
        }
        found.into_iter().map(|cluster| Archive::open(&root, cluster, key_file)).collect()
    }

    /// Refuses a restore that would give up the later events of a cluster in its place without naming that one (F5).
    pub(crate) fn check_later_clusters(&self, command: &RestoreCommand) -> Result<(), Ended> {
        // The first replica has decided, and the new cluster may be in the archive already.
        if command.cluster.is_some() && command.replica > 0 {
            return Ok(());
        }
        let all: Vec<Archive> =
            Archive::all(Path::new(Place::parse(self.place()).root), &command.key.key_file)?;
        if all.len() < 2 {
            return Ok(());
        }
        let lives = clusters::lives(&all)?;
        let Some(own) = lives.iter().find(|life| life.cluster == self.cluster) else { return Ok(()) };
        let rivals = clusters::rivals(&lives, own);
        if rivals.iter().all(|rival| command.instead_of.contains(&rival.cluster.0)) {
            return Ok(());
        }
        let ids: Vec<String> = rivals.iter().map(|rival| rival.cluster.to_string()).collect();
        let lives: Vec<String> = rivals.iter().map(ToString::to_string).collect();
        Err(Ended::No(format!(
            "this restore lacks the later events of {}. Restore that cluster, or give its events up on purpose with \
             --instead-of {}. In a configuration that is [cluster] restore_instead_of",
            lives.join(" and of "),
            ids.join(",")
        )))
    }

    pub(crate) fn place(&self) -> &str {
        &self.bucket.place
    }

    fn patient(&self) -> Archive {
        Archive { bucket: self.bucket.patient(), ..self.clone() }
    }

    /// The same as somebody sees it who has retired the former keys. None if there are none.
    fn without_former_keys(&self) -> Option<Archive> {
        (self.keys.len() > 1).then(|| Archive { keys: self.keys[..1].to_vec(), ..self.clone() })
    }

    fn seal(&self, name: &str, bytes: Vec<u8>) -> Vec<u8> {
        sealed::seal(&self.keys[0].0, format!("{}/{name}", self.cluster).as_bytes(), bytes)
    }

    fn unseal(&self, name: &str, bytes: &[u8]) -> Option<Vec<u8>> {
        sealed::open(self.keys.iter().map(|key| &key.0), format!("{}/{name}", self.cluster).as_bytes(), bytes)
    }

    /// The contents of an object that is sealed whole.
    fn read(&self, name: &str) -> Result<Fetched, Fault> {
        for _ in 0..READS_OF_A_BAD_OBJECT {
            let Some(Fetched { bytes, stamp }) = self.bucket.get(name, None)? else {
                return Err(Fault::Damaged(self.about(name, "is missing")));
            };
            if let Some(bytes) = self.unseal(name, &bytes) {
                return Ok(Fetched { bytes, stamp });
            }
        }
        Err(Fault::Damaged(self.about(name, DOES_NOT_OPEN)))
    }

    fn about(&self, name: &str, how: &str) -> String {
        format!("{}/{name} {how}", self.place())
    }
}

/// A place as an operator names it.
struct Place<'a> {
    /// Without the cluster's id.
    root: &'a str,
    /// The id at its end.
    cluster: Option<ClusterId>,
}

impl Place<'_> {
    fn parse(text: &str) -> Place<'_> {
        let trimmed = text.trim_end_matches('/');
        let (root, last) = trimmed.rsplit_once('/').unwrap_or((".", trimmed));
        match cluster_id(last) {
            Some(id) => Place { root, cluster: Some(id) },
            None => Place { root: text, cluster: None },
        }
    }
}

fn cluster_id(name: &str) -> Option<ClusterId> {
    u128::from_str_radix(name, 16).ok().filter(|_| name.len() == 32).map(ClusterId)
}

/// A number in the name of an object. With 20 digits names sort as their numbers do, so any other name is not ours.
fn number_in(text: &str) -> Option<u64> {
    let has_form = text.len() == 20 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| has_form)
}

/// The same for a slot. The highest number is none, because no slot could follow it.
fn slot_in(text: &str) -> Option<Slot> {
    number_in(text).filter(|number| *number < u64::MAX).map(Slot)
}

/// A bit may also flip on the way here.
const READS_OF_A_BAD_OBJECT: usize = 2;
const DOES_NOT_OPEN: &str =
    "was changed, or was written with another key than those of --key-file or [backup] key_file";
const NEEDS_NEWER_PROGRAM: &str = "needs a newer program";
