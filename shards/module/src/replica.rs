//! How a loader and a publisher read the catalog.
//!
//! Both are `async` only so that the simulator can run them between its other events. A real replica blocks a thread.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use assize_domain::modules::{Reply, Request};
use assize_domain::{EntityId, LogicVersion};
use assize_wire::Hash;

use crate::catalog::{Blob, Record, Sort, behind, id};

/// The replica in which a loader or a publisher runs.
pub trait Replica {
    /// `None` if no reply is going to come, because the replica ends.
    fn ask(&mut self, request: Request) -> impl Future<Output = Option<Reply>>;
}

/// The result of work whose [`Replica`] blocks until it has each reply.
pub fn at_once<T>(work: impl Future<Output = T>) -> T {
    match pin!(work).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("this replica blocks"),
    }
}

/// The replica has not answered.
pub(crate) struct Silent;

pub(crate) async fn read(
    replica: &mut impl Replica,
    ids: &[EntityId],
) -> Result<Vec<Option<Vec<u8>>>, Silent> {
    let mut all = Vec::new();
    for ids in ids.chunks(READ_TOGETHER) {
        let Some(Reply::States(states)) = replica.ask(Request::Read(ids.to_vec())).await else {
            return Err(Silent);
        };
        all.extend(states);
    }
    Ok(all)
}

/// The record of a version, if that is a module with all its pieces.
pub(crate) async fn read_sealed(
    replica: &mut impl Replica,
    logic: LogicVersion,
) -> Result<Option<Record>, Silent> {
    Ok(match &read(replica, &[id(Sort::Record, logic), id(Sort::Seal, logic)]).await?[..] {
        [Some(record), Some(_)] => Record::parse(logic.domain, record),
        _ => None,
    })
}

/// `None` unless the pieces give the bytes that were hashed.
pub(crate) async fn read_blob(replica: &mut impl Replica, blob: &Blob) -> Result<Option<Vec<u8>>, Silent> {
    let ids: Vec<EntityId> = (0..blob.pieces()).map(|piece| behind(blob.first(), piece)).collect();
    let pieces: Option<Vec<Vec<u8>>> = read(replica, &ids).await?.into_iter().collect();
    Ok(pieces.map(|pieces| pieces.concat()).filter(|bytes| Hash::of(bytes) == blob.hash))
}

/// A shard serves a read in one step, and keeps all its entities in memory for that.
const READ_TOGETHER: usize = 512;
