//! Objects under one prefix of S3 or of a folder. Every call blocks, and any thread may make one.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::AmazonS3Builder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, GetOptions, GetRange, ObjectStore, PutMode, RetryConfig};

use super::transport::Transport;
use crate::exit::Ended;

#[derive(Clone)]
pub(super) struct Bucket {
    store: Arc<dyn ObjectStore>,
    prefix: String,
    /// As an operator names it.
    pub(super) place: String,
}

impl Bucket {
    pub(super) fn open(place: &str) -> Result<Bucket, Ended> {
        let refuse = |why: &dyn std::fmt::Display| Ended::Usage(format!("{place}: {why}"));
        let (store, prefix): (Arc<dyn ObjectStore>, &str) = match place.split_once("://") {
            // It may be a disk that is not mounted.
            None if !std::path::Path::new(place).is_dir() => {
                return Err(refuse(&"there is no such folder: mount it, or create it"));
            }
            None => (
                Arc::new(
                    LocalFileSystem::new_with_prefix(place).map_err(|error| refuse(&error))?.with_fsync(true),
                ),
                "",
            ),
            Some(("s3", _)) if !has_credentials() => {
                return Err(refuse(
                    &"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_METADATA_ENDPOINT for the host's role",
                ));
            }
            Some(("s3", rest)) => {
                let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let retry = RetryConfig {
                    max_retries: 3,
                    retry_timeout: Duration::from_secs(10),
                    ..RetryConfig::default()
                };
                // Each object authenticates itself, which spares a second pass over it.
                let builder = AmazonS3Builder::from_env()
                    .with_bucket_name(name)
                    .with_unsigned_payload(true)
                    .with_retry(retry);
                (
                    Arc::new(
                        builder
                            .with_http_connector(Transport::new())
                            .build()
                            .map_err(|error| refuse(&error))?,
                    ),
                    prefix,
                )
            }
            Some(_) => {
                return Err(refuse(
                    &"expected s3://BUCKET/PREFIX, or a folder. AWS_ENDPOINT_URL names the server",
                ));
            }
        };
        Ok(Bucket { store, prefix: prefix.to_owned(), place: place.trim_end_matches('/').to_owned() })
    }

    pub(super) fn below(&self, name: &str) -> Bucket {
        Bucket {
            store: Arc::clone(&self.store),
            prefix: format!("{}/{name}", self.prefix),
            place: format!("{}/{name}", self.place),
        }
    }

    /// False if the name is taken. Nothing is ever overwritten (Y2).
    pub(super) fn create(&self, name: &str, parts: impl IntoIterator<Item = Vec<u8>>) -> Result<bool, Ended> {
        let payload = parts.into_iter().flat_map(object_store::PutPayload::from).collect();
        self.run("writing to", async {
            match self.store.put_opts(&self.path(name), payload, PutMode::Create.into()).await {
                Err(Error::AlreadyExists { .. }) => Ok(false),
                put => put.map(|_| true),
            }
        })
    }

    /// An object, or so many of its first bytes.
    pub(super) fn get(&self, name: &str, bytes: Option<usize>) -> Result<Option<Vec<u8>>, Ended> {
        let options = GetOptions {
            range: bytes.map(|bytes| GetRange::Bounded(0..bytes as u64)),
            ..GetOptions::default()
        };
        self.run("reading", async {
            match self.store.get_opts(&self.path(name), options).await {
                Err(Error::NotFound { .. }) => Ok(None),
                found => Ok(Some(found?.bytes().await?.into())),
            }
        })
    }

    /// The names in a folder that come after one, in order.
    pub(super) fn list(&self, folder: &str, after: &str) -> Result<Vec<String>, Ended> {
        let (prefix, offset) = (self.path(folder), self.path(&format!("{folder}/{after}")));
        let mut names: Vec<String> = self.run("listing", async {
            let listed = if after.is_empty() {
                self.store.list(Some(&prefix))
            } else {
                self.store.list_with_offset(Some(&prefix), &offset)
            };
            listed
                .map_ok(|found| found.location.filename().unwrap_or_default().to_owned())
                .try_collect()
                .await
        })?;
        names.sort_unstable();
        Ok(names)
    }

    pub(super) fn folders(&self) -> Result<Vec<String>, Ended> {
        let listed = self.run("listing", self.store.list_with_delimiter(Some(&self.path(""))))?;
        Ok(listed.common_prefixes.iter().filter_map(Path::filename).map(str::to_owned).collect())
    }

    /// Another follower may have deleted some of them already.
    pub(super) fn delete(&self, names: impl Iterator<Item = String>) -> Result<(), Ended> {
        let paths: Vec<Result<Path, Error>> = names.map(|name| Ok(self.path(&name))).collect();
        self.run("pruning", async {
            let mut deleted = self.store.delete_stream(stream::iter(paths).boxed());
            while let Some(one) = deleted.next().await {
                if !matches!(one, Err(Error::NotFound { .. })) {
                    one?;
                }
            }
            Ok(())
        })
    }

    fn path(&self, name: &str) -> Path {
        Path::from(format!("{}/{name}", self.prefix))
    }

    fn run<T>(&self, doing: &str, work: impl Future<Output = Result<T, Error>>) -> Result<T, Ended> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        runtime
            .and_then(|runtime| runtime.block_on(work).map_err(io::Error::other))
            .map_err(|error| Ended::Io(format!("{doing} {}", self.place), error))
    }
}

/// Without any, the library would ask a cloud's metadata address, and time out on every other host.
fn has_credentials() -> bool {
    let has = |name: &str| std::env::var_os(format!("AWS_{name}")).is_some_and(|value| !value.is_empty());
    has("ACCESS_KEY_ID")
        || has("METADATA_ENDPOINT")
        || has("WEB_IDENTITY_TOKEN_FILE") && has("ROLE_ARN")
        || has("CONTAINER_CREDENTIALS_RELATIVE_URI")
        || has("CONTAINER_CREDENTIALS_FULL_URI") && has("CONTAINER_AUTHORIZATION_TOKEN_FILE")
}
