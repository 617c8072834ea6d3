//! What all connections share: their places, the turns of each kind of request, and room for bodies and answers.
//!
//! A request takes them in this order, and holds its turn until its answer has room. So no more answers lie outside a
//! room than there are turns.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::response::{IntoResponse, Response};
use tokio::runtime::Handle;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::kinds::Kind;
use crate::room::{Awaited, Room, SMALL_BYTES};
use crate::{HttpLimits, Problem};

pub(crate) struct Shares {
    limits: HttpLimits,
    /// One for each connection.
    places: Arc<Semaphore>,
    /// Connections that have a place and have not sent a request.
    pub(crate) silent: Awaited,
    bodies_of_events: Room,
    other_bodies: Arc<Room>,
    /// By kind.
    lanes: [Arc<Lane>; Kind::ALL.len()],
    /// Runs the requests that take turns.
    aside: Handle,
}

struct Lane {
    turns: Option<Semaphore>,
    answers: Room,
}

impl Shares {
    pub(crate) fn new(limits: HttpLimits, aside: Handle) -> Shares {
        let lane = |kind: Kind| Lane {
            turns: kind.turns().map(Semaphore::new),
            answers: Room::new(if kind == Kind::Events { EVENTS_ROOM_BYTES } else { ROOM_BYTES }),
        };
        Shares {
            limits,
            places: Arc::new(Semaphore::new(limits.connections_max)),
            silent: Awaited::default(),
            bodies_of_events: Room::new(EVENTS_ROOM_BYTES.max(2 * limits.body_bytes_max)),
            other_bodies: Arc::new(Room::new(ROOM_BYTES)),
            lanes: Kind::ALL.map(lane).map(Arc::new),
            aside,
        }
    }

    /// The same with rooms of its own for events, so that two threads share no lock on their way (B35).
    pub(crate) fn for_thread(&self) -> Shares {
        let own = Shares::new(self.limits, self.aside.clone());
        let lane =
            |kind: Kind| Arc::clone(&if kind == Kind::Events { &own } else { self }.lanes[kind as usize]);
        Shares {
            places: Arc::clone(&self.places),
            silent: self.silent.clone(),
            other_bodies: Arc::clone(&self.other_bodies),
            lanes: Kind::ALL.map(lane),
            ..own
        }
    }

    pub(crate) fn free_place(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.places).try_acquire_owned().ok()
    }

    /// A free place, or else that of the connection which has been silent longest (B32).
    pub(crate) async fn find_place(&self) -> Option<OwnedSemaphorePermit> {
        match self.free_place() {
            None if self.silent.close_oldest(SILENT_AFTER) => {
                timeout(SILENT_AFTER, Arc::clone(&self.places).acquire_owned()).await.ok()?.ok()
            }
            place => place,
        }
    }

    /// Whether only the places for events are left. Then other requests neither wait nor keep their connection (B32).
    pub(crate) fn is_crowded(&self) -> bool {
        self.places.available_permits() < self.limits.connections_max / KEPT_FOR_EVENTS_PART
    }

    /// Where a large body is counted, and how long it may wait for that.
    pub(crate) fn bodies(&self, of_events: bool) -> (&Room, Duration) {
        match of_events {
            true => (&self.bodies_of_events, self.limits.request_timeout),
            false => (&self.other_bodies, self.patience()),
        }
    }

    /// Runs a request when it is its turn. Dropping the future ends the request, also on the other thread.
    pub(crate) async fn run_in_turn(
        &self,
        kind: Kind,
        closer: &Arc<Notify>,
        route: impl Future<Output = Response> + Send + 'static,
    ) -> Response {
        let Some(turns) = &self.lanes[kind as usize].turns else {
            return self.counted(kind, closer, route.await).await;
        };
        let Ok(_turn) = timeout(self.patience(), turns.acquire()).await else {
            return Problem::no_turn(kind.name()).into_response();
        };
        let mut running = JoinSet::new();
        running.spawn_on(route, &self.aside);
        let response = running.join_next().await.and_then(Result::ok).expect("a panic ends the process");
        self.counted(kind, closer, response).await
    }

    /// Ends when no answer to events waits for room. Events take no turns, so this is what bounds such answers.
    pub(crate) async fn await_taken_answers(&self, closer: &Arc<Notify>) {
        self.lanes[Kind::Events as usize].answers.take(1, closer).await;
    }

    /// The same answer, once there is room for it. A stream of outcomes has bounds of its own.
    pub(crate) async fn counted(&self, kind: Kind, closer: &Arc<Notify>, response: Response) -> Response {
        if response.body().size_hint().exact().is_none_or(|bytes| bytes <= SMALL_BYTES as u64) {
            return response;
        }
        let (head, body) = response.into_parts();
        let bytes = to_bytes(body, usize::MAX).await.expect("it is in memory");
        let part = self.lanes[kind as usize].answers.take(bytes.len(), closer).await;
        Response::from_parts(head, Body::from(part.holding(bytes)))
    }

    fn patience(&self) -> Duration {
        if self.is_crowded() { Duration::ZERO } else { self.limits.request_timeout }
    }
}

/// For the bodies of events, and as much for their answers.
const EVENTS_ROOM_BYTES: usize = 16 << 20;
/// For all other bodies, and as much for the answers of each other kind.
const ROOM_BYTES: usize = 8 << 20;

/// One in so many places is kept for events.
const KEPT_FOR_EVENTS_PART: usize = 8;

/// A caller that has something to ask has sent it by then.
const SILENT_AFTER: Duration = Duration::from_millis(100);
