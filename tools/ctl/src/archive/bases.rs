//! The objects `bases/SLOT-TAKEN` and their pieces: a backup as `backup take` makes it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Component, Path, PathBuf};

use assize_wire::Slot;
use serde::{Deserialize, Serialize};

use super::{Archive, Bucket};
use crate::backup::{Catalog, make_folder, private};
use crate::exit::Ended;

/// What the name of a base says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Name {
    /// Its last chosen slot.
    pub(crate) slot: Slot,
    pub(crate) taken_ns: u64,
}

impl Name {
    pub(super) fn path(self) -> String {
        format!("bases/{:020}-{:020}", self.slot.0, self.taken_ns)
    }
}

/// A base's own object.
#[derive(Serialize, Deserialize)]
pub struct Base {
    pub(crate) catalog: Catalog,
    /// The stream time of its checkpoint, or 0.
    pub(crate) first_time_ns: u64,
    files: Vec<Stored>,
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
        (is_within && base.catalog.version == Catalog::VERSION).then_some(base)
    }

    pub(crate) fn read(archive: &Archive, name: Name) -> Result<Base, Ended> {
        let name: &str = &name.path();
        Base::parse(&archive.unseal(name, &archive.fetch(name)?)?)
            .ok_or_else(|| archive.damaged(name, "needs a newer program"))
    }

    pub(super) fn pieces(&self) -> impl Iterator<Item = &String> {
        self.files.iter().flat_map(|file| file.pieces.iter().flatten())
    }

    /// Makes a folder the backup.
    pub(crate) fn download(&self, archive: &Archive, into: &Path) -> Result<(), Ended> {
        for Stored { path, bytes, pieces } in &self.files {
            let path: PathBuf = into.join(path);
            let failed = |error: io::Error| Ended::Io(format!("writing {}", path.display()), error);
            make_folder(path.parent().unwrap_or(into))?;
            let file: File = private().open(&path).map_err(failed)?;
            file.set_len(*bytes).map_err(failed)?;
            for (number, name) in (0..)
                .zip(pieces)
                .filter_map(|(number, piece)| Some((number, format!("pieces/{}", piece.as_ref()?))))
            {
                file.write_all_at(&archive.unseal(&name, &archive.fetch(&name)?)?, number * PIECE_BYTES)
                    .map_err(failed)?;
            }
        }
        self.catalog.write(into)
    }
}

/// The oldest first.
pub(super) fn names(bucket: &Bucket) -> Result<Vec<Name>, Ended> {
    let parse = |name: &String| {
        let (slot, taken_ns) = name.split_once('-')?;
        Some(Name { slot: Slot(slot.parse().ok()?), taken_ns: taken_ns.parse().ok()? })
    };
    Ok(bucket.list("bases", "")?.iter().filter_map(parse).collect())
}

/// The same of an archive.
pub(crate) fn of(archive: &Archive) -> Result<Vec<Name>, Ended> {
    names(&archive.bucket)
}

/// Sends a backup that was evaluated. Its own object comes last, so a base that exists is whole.
pub(super) fn upload(
    archive: &Archive,
    backup: &Path,
    catalog: Catalog,
    go_on: &dyn Fn() -> Result<(), Ended>,
) -> Result<Name, Ended> {
    let name = Name { slot: Slot(catalog.chosen()), taken_ns: catalog.taken_at_ns };
    let failed = |error: io::Error| Ended::Io(format!("reading {}", backup.display()), error);
    // Pruning keeps the pieces of the newest base, and younger ones, such as those of an attempt that failed (Y5).
    let newest: Option<Name> = of(archive)?.pop();
    let kept: BTreeSet<String> = newest
        .and_then(|name| Base::read(archive, name).ok())
        .iter()
        .flat_map(Base::pieces)
        .cloned()
        .collect();
    let usable = archive
        .bucket
        .list("pieces", "")?
        .into_iter()
        .filter(|piece| kept.contains(piece) || sent_ns(piece) > newest.map(|it| it.taken_ns));
    let mut sent: BTreeMap<String, String> =
        usable.filter_map(|piece| Some((piece.split_once('-')?.1.to_owned(), piece))).collect();
    // A keyed hash tells a reader of the bucket nothing, and a new key sends all pieces again.
    let hash_key: [u8; 32] = blake3::derive_key("assize archive pieces 1", &archive.keys[0].0);
    let first_time_ns: u64 = crate::superblock::superblock_in(backup)?.checkpoint.map_or(0, |at| at.time.0);
    let mut base = Base { catalog, first_time_ns, files: Vec::new() };
    for path in files_in(backup, Path::new("")).map_err(failed)? {
        let file: File = File::open(backup.join(&path)).map_err(failed)?;
        let mut stored = Stored { path, bytes: file.metadata().map_err(failed)?.len(), pieces: Vec::new() };
        for _ in 0..stored.bytes.div_ceil(PIECE_BYTES) {
            go_on()?;
            let mut bytes: Vec<u8> =
                Vec::with_capacity(PIECE_BYTES as usize + assize_tls::sealed::OVERHEAD_BYTES);
            (&file).take(PIECE_BYTES).read_to_end(&mut bytes).map_err(failed)?;
            while bytes.ends_with(&[0; 4096]) {
                bytes.truncate(bytes.len() - 4096);
            }
            let hash: String = blake3::keyed_hash(&hash_key, &bytes).to_string();
            if !bytes.is_empty() && !sent.contains_key(&hash) {
                let piece: &String =
                    sent.entry(hash.clone()).or_insert(format!("{:020}-{hash}", name.taken_ns));
                let path: String = format!("pieces/{piece}");
                archive.bucket.create(&path, [archive.seal(&path, bytes)])?;
            }
            stored.pieces.push(sent.get(&hash).cloned());
        }
        // A link keeps the replica from using the segment again.
        fs::remove_file(backup.join(&stored.path)).map_err(failed)?;
        base.files.push(stored);
    }
    let there: Vec<String> = archive.bucket.list("pieces", "")?;
    if let Some(gone) = base.pieces().find(|piece| there.binary_search(piece).is_err()) {
        return Err(archive.damaged(&format!("pieces/{gone}"), "was deleted while its base was sent"));
    }
    archive.bucket.create(
        &name.path(),
        [archive.seal(&name.path(), serde_json::to_vec(&base).expect("a base is JSON"))],
    )?;
    Ok(name)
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

const PIECE_BYTES: u64 = 16 << 20;
