//! The objects `bases/SLOT-TAKEN` and their pieces: a backup as `backup take` makes it.
//!
//! Invariants of `PieceSender`:
//! * each piece stands under the hash that its name ends with;
//! * no hash is both offered and proven, so a piece that has failed is not offered again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Component, Path, PathBuf};

use assize_wire::Slot;
use assize_wire::canary::{self, Canary};
use serde::{Deserialize, Serialize};

use super::chain::Start;
use super::{Archive, Bucket, Fault, NEEDS_NEWER_PROGRAM, number_in, slot_in};
use crate::backup::{Catalog, make_folder, private};
use crate::exit::Ended;

/// What the name of a base says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    /// Its last chosen slot.
    pub(crate) slot: Slot,
    pub(crate) taken_ns: u64,
}

impl Name {
    fn parse(name: &str) -> Option<Name> {
        let (slot, taken_ns) = name.split_once('-')?;
        Some(Name { slot: slot_in(slot)?, taken_ns: number_in(taken_ns)? })
    }

    pub(super) fn path(self) -> String {
        format!("bases/{:020}-{:020}", self.slot.0, self.taken_ns)
    }
}

/// A base's own object.
#[derive(Serialize, Deserialize)]
pub struct Base {
    /// Of this form. Release 0.3.0 wrote none, and reads version 2 without its new members.
    #[serde(default = "first_version")]
    version: u32,
    pub(crate) catalog: Catalog,
    /// The stream time of its checkpoint, or 0.
    pub(crate) first_time_ns: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) parent: Option<Parent>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) heals: Option<Healing>,
    /// It has all slots of the objects of `slots/` through this one, so a restore does without their former key (Y19).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    replaces: Option<u64>,
    files: Vec<Stored>,
}

/// The cluster that this one was restored from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Parent {
    pub(crate) cluster: String,
    /// The last slot that was restored, and its stream time.
    pub(crate) slot: u64,
    pub(crate) time_ns: u64,
}

/// Why a base was taken before its time. What the archive lacks before such a base is a known loss.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Healing {
    pub(crate) damage: String,
    /// The first slot of the last object of `slots/` when the damage was found.
    pub(crate) last_object: u64,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    path: PathBuf,
    bytes: u64,
    /// `TAKEN-HASH` of each, with the time of the base that sent it. None stands for zeros.
    pieces: Vec<Option<String>>,
}

impl Base {
    /// None unless it has this form, and all its files lie within one folder.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Base> {
        let base: Base = serde_json::from_slice(bytes).ok()?;
        let is_within: bool = base
            .files
            .iter()
            .flat_map(|file| file.path.components())
            .all(|part| matches!(part, Component::Normal(_)));
        (is_within && base.version <= VERSION && base.catalog.version == Catalog::VERSION).then_some(base)
    }

    pub(crate) fn read(archive: &Archive, name: Name) -> Result<Base, Fault> {
        let path = name.path();
        let base = Base::parse(&archive.read(&path)?.bytes);
        base.ok_or_else(|| Ended::Archive(archive.about(&path, NEEDS_NEWER_PROGRAM)).into())
    }

    /// Where the slots that follow it begin.
    pub(crate) fn start(&self) -> Start {
        let healed: Option<u64> = self.heals.as_ref().map(|healing| healing.last_object);
        let replaced = Slot(healed.max(self.replaces).unwrap_or(0));
        Start { slot: Slot(self.catalog.chosen()), replaced }
    }

    pub(super) fn pieces(&self) -> impl Iterator<Item = &String> {
        self.files.iter().flat_map(|file| file.pieces.iter().flatten())
    }

    /// Makes a folder the backup.
    pub(crate) fn download(&self, archive: &Archive, into: &Path) -> Result<(), Fault> {
        for Stored { path, bytes, pieces } in &self.files {
            let path: PathBuf = into.join(path);
            let failed = |error: io::Error| Ended::Io(format!("writing {}", path.display()), error);
            make_folder(path.parent().unwrap_or(into))?;
            let file: File = private().open(&path).map_err(failed)?;
            file.set_len(*bytes).map_err(failed)?;
            for (number, piece) in (0..).zip(pieces) {
                let Some(piece) = piece else { continue };
                let contents = archive.read(&piece_path(piece))?.bytes;
                file.write_all_at(&contents, number * PIECE_BYTES).map_err(failed)?;
            }
        }
        Ok(self.catalog.write(into)?)
    }
}

/// The oldest first.
pub(super) fn names(bucket: &Bucket) -> Result<Vec<Name>, Ended> {
    Ok(bucket.names("bases", "")?.iter().filter_map(|name| Name::parse(name)).collect())
}

/// The same of an archive.
pub(crate) fn of(archive: &Archive) -> Result<Vec<Name>, Ended> {
    names(&archive.bucket)
}

/// A backup that was evaluated, and what its base says beside its files.
pub(super) struct Draft<'a> {
    pub(super) folder: &'a Path,
    pub(super) catalog: Catalog,
    pub(super) parent: Option<Parent>,
    pub(super) heals: Option<Healing>,
    pub(super) replaces: Option<u64>,
}

/// Sends a base. Its own object comes last, and each of its pieces was read back before that (Y9).
pub(super) fn upload(
    archive: &Archive,
    draft: Draft<'_>,
    go_on: &dyn Fn() -> Result<(), Ended>,
) -> Result<Name, Ended> {
    let Draft { folder, catalog, parent, heals, replaces } = draft;
    let name = Name { slot: Slot(catalog.chosen()), taken_ns: catalog.taken_at_ns };
    let failed = |error: io::Error| Ended::Io(format!("reading {}", folder.display()), error);
    let newest: Option<Name> = of(archive)?.pop();
    let before: Option<Base> = newest.and_then(|newest| Base::read(archive, newest).ok());
    let mut sender = PieceSender::new(archive, name, newest, before.as_ref())?;
    let mut base = Base {
        version: VERSION,
        catalog,
        first_time_ns: crate::superblock::superblock_in(folder)?.checkpoint.map_or(0, |at| at.time.0),
        // A replica that joined later does not know it.
        parent: parent.or(before.and_then(|before| before.parent)),
        heals,
        replaces,
        files: Vec::new(),
    };
    for path in files_in(folder, Path::new("")).map_err(failed)? {
        let file: File = File::open(folder.join(&path)).map_err(failed)?;
        let mut stored = Stored { path, bytes: file.metadata().map_err(failed)?.len(), pieces: Vec::new() };
        for _ in 0..stored.bytes.div_ceil(PIECE_BYTES) {
            go_on()?;
            let mut bytes: Vec<u8> = Vec::with_capacity(PIECE_BYTES as usize);
            (&file).take(PIECE_BYTES).read_to_end(&mut bytes).map_err(failed)?;
            while bytes.ends_with(&[0; 4096]) {
                bytes.truncate(bytes.len() - 4096);
            }
            stored.pieces.push(if bytes.is_empty() { None } else { Some(sender.send(&bytes)?) });
        }
        // A link keeps the replica from using the segment again.
        fs::remove_file(folder.join(&stored.path)).map_err(failed)?;
        base.files.push(stored);
    }
    let there: Vec<String> = archive.bucket.names("pieces", "")?;
    if let Some(gone) = base.pieces().find(|piece| there.binary_search(piece).is_err()) {
        return Err(Ended::Archive(archive.about(&piece_path(gone), "was deleted while its base was sent")));
    }
    base.heals = base.heals.or(sender.spoiled.take().map(|damage| Healing { damage, last_object: 0 }));
    create(archive, name, &base, &sender)?;
    Base::read(archive, name)?;
    Ok(name)
}

/// Writes a base's own object. From then on restores use the base, and pruning may delete older ones.
fn create(archive: &Archive, name: Name, base: &Base, sender: &PieceSender<'_>) -> Result<(), Ended> {
    let path = name.path();
    sender.check_invariants();
    assert_eq!(base.start().slot, name.slot, "Y6: {path} would hold another slot than it names");
    let proven: BTreeSet<&String> = sender.proven.values().collect();
    for piece in base.pieces() {
        assert!(proven.contains(piece), "Y9: {path} would name the piece {piece}, which was not read back");
    }
    for Stored { path: file, bytes, pieces } in &base.files {
        let count = pieces.len() as u64;
        assert!(
            count == bytes.div_ceil(PIECE_BYTES),
            "{count} pieces hold the {bytes} bytes of {}",
            file.display()
        );
    }
    let text = serde_json::to_vec(base).expect("a base is JSON");
    assert!(Base::parse(&text).is_some(), "this program could not read {path}");
    archive.bucket.create(&path, [archive.seal(&path, text)]).map(drop)
}

/// Gives the pieces of one base their objects.
struct PieceSender<'a> {
    archive: &'a Archive,
    taken_ns: u64,
    /// A keyed hash tells a reader of the bucket nothing, and a new key sends all pieces again.
    hash_key: [u8; 32],
    /// By hash, the pieces that pruning will leave, and that nobody has read yet.
    offered: BTreeMap<String, String>,
    /// By hash, the pieces that were read back.
    proven: BTreeMap<String, String>,
    /// The last of the offered pieces that did not open.
    spoiled: Option<String>,
}

impl<'a> PieceSender<'a> {
    fn new(
        archive: &'a Archive,
        name: Name,
        newest: Option<Name>,
        before: Option<&Base>,
    ) -> Result<PieceSender<'a>, Ended> {
        // Pruning keeps the pieces of the newest base, and younger ones, such as those of an attempt that failed (Y5).
        let kept: BTreeSet<&String> = before.into_iter().flat_map(Base::pieces).collect();
        let mut offered = BTreeMap::new();
        for piece in archive.bucket.names("pieces", "")? {
            let is_young = sent_ns(&piece) > newest.map(|newest| newest.taken_ns);
            if let Some((_, hash)) = piece.split_once('-').filter(|_| is_young || kept.contains(&piece)) {
                offered.insert(hash.to_owned(), piece.clone());
            }
        }
        let hash_key = blake3::derive_key("assize archive pieces 1", &archive.keys[0].0);
        Ok(PieceSender {
            archive,
            taken_ns: name.taken_ns,
            hash_key,
            offered,
            proven: BTreeMap::new(),
            spoiled: None,
        })
    }

    /// The name of an object that was seen to hold these bytes.
    fn send(&mut self, bytes: &[u8]) -> Result<String, Ended> {
        // A restore writes each piece at a multiple of that size.
        assert!((1..=PIECE_BYTES).contains(&(bytes.len() as u64)), "a piece of {} bytes", bytes.len());
        let hash: String = blake3::keyed_hash(&self.hash_key, bytes).to_string();
        if let Some(piece) = self.proven.get(&hash) {
            return Ok(piece.clone());
        }
        let piece = match self.reuse(&hash) {
            Some(piece) => piece,
            None => self.create(&hash, bytes)?,
        };
        self.proven.insert(hash, piece.clone());
        Ok(piece)
    }

    fn reuse(&mut self, hash: &str) -> Option<String> {
        let piece = self.offered.remove(hash)?;
        if canary::armed(Canary::PieceTrustedByName) {
            return Some(piece);
        }
        match self.archive.read(&piece_path(&piece)) {
            Ok(_) => return Some(piece),
            Err(Fault::Damaged(why)) => self.spoiled = Some(why),
            // A bad sector must not stop all later bases. If the store is down, sending fails, too.
            Err(Fault::Failed(_)) => {}
        }
        None
    }

    /// No object is overwritten, so each further try takes the next nanosecond for its name.
    fn create(&self, hash: &str, bytes: &[u8]) -> Result<String, Ended> {
        let mut sent_ns = self.taken_ns;
        loop {
            let piece = format!("{sent_ns:020}-{hash}");
            let path = piece_path(&piece);
            let mut contents = Vec::with_capacity(bytes.len() + assize_tls::sealed::OVERHEAD_BYTES);
            contents.extend_from_slice(bytes);
            self.archive.bucket.create(&path, [self.archive.seal(&path, contents)])?;
            sent_ns += 1;
            match self.archive.read(&path) {
                Ok(_) => return Ok(piece),
                Err(Fault::Damaged(_)) if sent_ns < self.taken_ns + TRIES_OF_A_PIECE => {}
                Err(fault) => return Err(fault.into()),
            }
        }
    }

    fn check_invariants(&self) {
        for (hash, piece) in self.offered.iter().chain(&self.proven) {
            let named = piece.split_once('-').map(|(_, named)| named);
            assert!(named == Some(hash), "Y9: the piece {piece} stands for the bytes with the hash {hash}");
        }
        for hash in self.proven.keys() {
            assert!(!self.offered.contains_key(hash), "Y9: the hash {hash} is proven, and is still offered");
        }
    }
}

pub(super) fn piece_path(piece: &str) -> String {
    format!("pieces/{piece}")
}

/// The time of the base that sent a piece.
pub(super) fn sent_ns(piece: &str) -> Option<u64> {
    piece.split_once('-')?.0.parse().ok()
}

fn files_in(root: &Path, below: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> = Vec::new();
    for entry in fs::read_dir(root.join(below))? {
        let path: PathBuf = below.join(entry?.file_name());
        files.extend(if root.join(&path).is_dir() { files_in(root, &path)? } else { vec![path] });
    }
    Ok(files)
}

fn first_version() -> u32 {
    1
}

const VERSION: u32 = 2;
const PIECE_BYTES: u64 = 16 << 20;
const TRIES_OF_A_PIECE: u64 = 3;
