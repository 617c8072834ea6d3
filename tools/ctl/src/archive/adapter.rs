//! The archive's blocking calls on a store of the crate `object_store`.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{Error, GetOptions, GetRange, ObjectMeta, ObjectStore, PutMode};

use super::bucket::{Fetched, Listed, Payload, Store, StoreError};
use super::mounts;
use super::stores::{self, Opened};
use crate::exit::Ended;

pub(super) struct Adapter {
    store: Arc<dyn ObjectStore>,
    prefix: String,
    /// The place, if it is a folder.
    folder: Option<PathBuf>,
}

impl Adapter {
    pub(super) fn open(place: &str) -> Result<Adapter, Ended> {
        let folder: Option<PathBuf> = (!place.contains("://")).then(|| place.into());
        if let Some(folder) = &folder {
            mounts::check(folder).map_err(|why| Ended::Usage(format!("{place}: {why}")))?;
        }
        let Opened { store, prefix } = stores::open(place)?;
        Ok(Adapter { store, prefix, folder })
    }

    fn path(&self, path: &str) -> Path {
        Path::from(format!("{}/{path}", self.prefix))
    }

    /// The library would take a folder that is gone for an empty one, and would create it again.
    fn check_folder(&self) -> Result<(), StoreError> {
        let checked = self.folder.as_deref().map_or(Ok(()), mounts::check);
        checked.map_err(|why| StoreError { is_passing: false, cause: io::Error::other(why) })
    }
}

impl Store for Adapter {
    fn create(&self, path: &str, payload: Payload) -> Result<bool, StoreError> {
        self.check_folder()?;
        run(async {
            match self.store.put_opts(&self.path(path), payload, PutMode::Create.into()).await {
                Err(Error::AlreadyExists { .. }) => Ok(false),
                put => put.map(|_| true),
            }
        })
    }

    fn get(&self, path: &str, bytes: Option<usize>) -> Result<Option<Fetched>, StoreError> {
        let range = bytes.map(|bytes| GetRange::Bounded(0..bytes as u64));
        let options = GetOptions { range, ..GetOptions::default() };
        let fetched = run(async {
            let found = match self.store.get_opts(&self.path(path), options).await {
                Err(Error::NotFound { .. }) => return Ok(None),
                found => found?,
            };
            let stamp = stamp_of(&found.meta);
            Ok(Some(Fetched { bytes: found.bytes().await?.into(), stamp }))
        });
        match fetched {
            // An object that was cut to nothing has no range.
            Err(error) if !error.is_passing && bytes.is_some() => self.get(path, None),
            Ok(None) => self.check_folder().map(|()| None),
            fetched => fetched,
        }
    }

    fn list(&self, folder: &str, after: &str) -> Result<Vec<Listed>, StoreError> {
        self.check_folder()?;
        let prefix = self.path(folder);
        let offset = self.path(&format!("{folder}/{after}"));
        run(async {
            let found = match after.is_empty() {
                true => self.store.list(Some(&prefix)),
                false => self.store.list_with_offset(Some(&prefix), &offset),
            };
            let listed = |meta: ObjectMeta| Listed {
                name: meta.location.filename().unwrap_or_default().to_owned(),
                stamp: stamp_of(&meta),
                written_ns: meta.last_modified.timestamp_nanos_opt().map_or(u64::MAX, |ns| ns.max(0) as u64),
            };
            // A store also lists what lies in subfolders. A copy there would stand in for an object that is gone.
            let depth = prefix.parts().count() + 1;
            let is_in_folder =
                |meta: &ObjectMeta| core::future::ready(meta.location.parts().count() == depth);
            found.try_filter(is_in_folder).map_ok(listed).try_collect().await
        })
    }

    fn folders(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        self.check_folder()?;
        let listed = run(self.store.list_with_delimiter(Some(&self.path(folder))))?;
        Ok(listed.common_prefixes.iter().filter_map(Path::filename).map(str::to_owned).collect())
    }

    fn delete(&self, paths: &[String]) -> Result<(), StoreError> {
        let paths: Vec<Result<Path, Error>> = paths.iter().map(|path| Ok(self.path(path))).collect();
        run(async {
            let mut deleted = self.store.delete_stream(stream::iter(paths).boxed());
            while let Some(one) = deleted.next().await {
                if !matches!(one, Err(Error::NotFound { .. })) {
                    one?;
                }
            }
            Ok(())
        })
    }
}

/// Servers quote the tag in one answer, and not in another.
fn stamp_of(meta: &ObjectMeta) -> String {
    match &meta.e_tag {
        Some(tag) => format!("{} {}", meta.size, tag.trim_matches('"')),
        None => format!("{} {}", meta.size, meta.last_modified.timestamp()),
    }
}

fn run<T>(work: impl Future<Output = Result<T, Error>>) -> Result<T, StoreError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    let runtime = runtime.map_err(|cause| StoreError { is_passing: false, cause })?;
    runtime.block_on(work).map_err(|error| StoreError {
        is_passing: stores::is_passing(&error),
        cause: io::Error::other(error),
    })
}
