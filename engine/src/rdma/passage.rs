//! How one end of a link moves from TCP to a queue pair, or stays (Q1 to Q3, Q8). Pure.
//!
//! Both ends do the same. Each direction moves by itself, at a border between frames.
//!
//! | when | it does | and says |
//! |---|---|---|
//! | the peer has proved itself, and has no pause | | `Willing` |
//! | both are willing | makes a queue pair | `At` |
//! | it knows both endpoints | connects | `Ready` |
//! | both are ready | sends a probe | |
//! | the probe is acknowledged | | `Moved` |
//! | something fails before either has moved | gives the queue pair up | `Stays` |
//! | something fails later | ends the link, since bytes may be lost | |

use assize_node::PeerNote;

use super::note::{Endpoint, Note};
use super::stream::{Completion, Queues, Stream};

/// For so long an attempt may take until both directions have moved.
pub(super) const ATTEMPT_NS: u64 = 5_000_000_000;

pub(super) const DEVICE_LOST: &str = "the device was reset or removed";

/// Work that blocks. [`Passage::handle_done`] takes its result.
pub(crate) enum Job<Q> {
    Make,
    Connect(Q, Endpoint),
}

/// What a [`Job`] came to.
pub(crate) enum Done<Q> {
    Made(Q, Endpoint),
    Connected(Q),
    Failed(String),
}

enum Stage<Q> {
    /// No attempt is under way.
    Tcp {
        said: bool,
        heard: bool,
    },
    Making {
        theirs: Option<Endpoint>,
    },
    Made(Q),
    Connecting {
        is_peer_ready: bool,
    },
    Connected {
        stream: Stream<Q>,
        has_probed: bool,
    },
    /// The link must end.
    Ended,
}

/// How far this end's own bytes are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sending {
    Tcp,
    /// `Moved` waits for the next batch.
    Moving,
    /// `Moved` ends the batch that is being sent.
    LastBatch,
    Rdma,
}

/// One end of a link.
pub(crate) struct Passage<Q> {
    stage: Stage<Q>,
    sending: Sending,
    has_peer_moved: bool,
    takes_full_probe: bool,
    /// When the attempt was first seen.
    began: Option<u64>,
    notes: Vec<Note>,
    job: Option<Job<Q>>,
    failure: Option<String>,
}

impl<Q: Queues> Passage<Q> {
    pub(crate) fn new() -> Passage<Q> {
        Passage {
            stage: Stage::Tcp { said: false, heard: false },
            sending: Sending::Tcp,
            has_peer_moved: false,
            takes_full_probe: false,
            began: None,
            notes: Vec::new(),
            job: None,
            failure: None,
        }
    }

    /// Whether [`Passage::offer`] would say anything.
    pub(crate) fn could_offer(&self) -> bool {
        matches!(self.stage, Stage::Tcp { said: false, .. })
    }

    /// This end would move. Only a peer that has proved itself may hear that.
    pub(crate) fn offer(&mut self) {
        if let Stage::Tcp { said: false, heard } = self.stage {
            self.notes.push(Note::Willing);
            self.agree(true, heard);
        }
    }

    pub(crate) fn handle_note(&mut self, note: &PeerNote) {
        let Some(note) = Note::parse(note) else { return };
        if let Note::Ready { takes_full_probe } = note {
            self.takes_full_probe = takes_full_probe;
        }
        match (note, &mut self.stage) {
            (Note::Willing, &mut Stage::Tcp { said, .. }) => self.agree(said, true),
            (Note::At(at), Stage::Making { theirs }) => *theirs = Some(at),
            (Note::At(at), Stage::Made(_)) => {
                if let Stage::Made(queues) = std::mem::replace(&mut self.stage, Stage::Ended) {
                    self.connect(queues, at);
                }
            }
            (Note::Ready { .. }, Stage::Connecting { is_peer_ready }) => *is_peer_ready = true,
            (Note::Ready { .. }, Stage::Connected { .. }) => self.probe(),
            (Note::Moved, Stage::Connected { .. }) => self.has_peer_moved = true,
            // It crossed this end's `Stays`, and its next bytes go to a queue pair that is gone.
            (Note::Moved, _) => self.end(),
            (Note::Stays, Stage::Tcp { heard, .. }) => *heard = false,
            (Note::Stays, _) => self.fall_back_to_tcp(),
            // Of an attempt that this end has given up.
            (Note::Willing | Note::At(_) | Note::Ready { .. }, _) => {}
        }
    }

    /// The result of the last job.
    pub(crate) fn handle_done(&mut self, done: Done<Q>) {
        match (done, &self.stage) {
            (Done::Made(queues, own), &Stage::Making { theirs }) => {
                self.notes.push(Note::At(own));
                match theirs {
                    Some(theirs) => self.connect(queues, theirs),
                    None => self.stage = Stage::Made(queues),
                }
            }
            (Done::Connected(queues), &Stage::Connecting { is_peer_ready }) => {
                self.notes.push(Note::Ready { takes_full_probe: true });
                self.stage = Stage::Connected { stream: Stream::new(queues), has_probed: false };
                if is_peer_ready {
                    self.probe();
                }
            }
            (Done::Failed(why), Stage::Making { .. } | Stage::Connecting { .. }) => self.fail(why),
            _ => {}
        }
    }

    pub(crate) fn handle_completion(&mut self, completion: Completion) {
        let is_send = completion == Completion::Sent;
        // The first send is the probe: no credits are owed before the peer has moved, and its `Ready` comes before.
        if self.with_stream(|stream| stream.handle_completion(completion)).is_some()
            && is_send
            && self.sending == Sending::Tcp
        {
            self.sending = Sending::Moving;
            self.notes.push(Note::Moved);
        }
    }

    /// Comes after all completions that there are.
    pub(crate) fn handle_time(&mut self, now_ns: u64) {
        self.with_stream(|stream| stream.handle_time(now_ns));
        let is_under_way = !matches!(self.stage, Stage::Tcp { .. } | Stage::Ended) && !self.has_moved();
        if is_under_way && now_ns >= *self.began.get_or_insert(now_ns) + ATTEMPT_NS {
            self.fail("the queue pairs were not connected within five seconds".to_owned());
        }
    }

    /// The device is gone, and with it whatever was under way.
    pub(crate) fn handle_device_lost(&mut self) {
        if !matches!(self.stage, Stage::Tcp { said: false, .. } | Stage::Ended) {
            self.fail(DEVICE_LOST.to_owned());
        }
    }

    /// `frames` are whole, and the next to be sent; all before them have gone. It appends its own.
    pub(crate) fn begin_batch(&mut self, frames: &mut Vec<u8>) {
        self.notes.drain(..).for_each(|note| note.write(frames));
        self.sending = match self.sending {
            Sending::Tcp => Sending::Tcp,
            Sending::Moving => Sending::LastBatch,
            Sending::LastBatch | Sending::Rdma => Sending::Rdma,
        };
    }

    /// Whether this batch goes to [`Passage::write`], and not to TCP.
    pub(crate) fn sends(&self) -> bool {
        self.sending == Sending::Rdma
    }

    /// Whether the peer's bytes come from [`Passage::read`], and not from TCP.
    pub(crate) fn receives(&self) -> bool {
        self.has_peer_moved
    }

    /// Whether the queue pair carries both directions.
    pub(crate) fn has_moved(&self) -> bool {
        self.sends() && self.receives() && !self.has_ended()
    }

    /// Sends what it can now, and says how much.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> usize {
        self.with_stream(|stream| stream.write(bytes)).unwrap_or(0)
    }

    /// Comes after reads, writes and completions: what was written has returned credits already.
    pub(crate) fn return_credits(&mut self) {
        self.with_stream(Stream::return_credits);
    }

    /// Whether [`Passage::read`] has bytes. What overtook `Moved` waits for it (Q3).
    pub(crate) fn has_arrived(&self) -> bool {
        self.receives() && matches!(&self.stage, Stage::Connected { stream, .. } if stream.has_arrived())
    }

    pub(crate) fn read(&mut self, to: &mut [u8]) -> usize {
        if self.receives() { self.with_stream(|stream| stream.read(to)).unwrap_or(0) } else { 0 }
    }

    /// Whether the peer's device has yet to acknowledge something.
    pub(crate) fn is_sending(&self) -> bool {
        matches!(&self.stage, Stage::Connected { stream, .. } if stream.is_sending())
    }

    pub(crate) fn poll_job(&mut self) -> Option<Job<Q>> {
        self.job.take()
    }

    /// Why RDMA failed at this end, once.
    pub(crate) fn poll_failure(&mut self) -> Option<String> {
        self.failure.take()
    }

    /// Whether the link must end.
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Ended)
    }

    /// The link ends, and its queue pair with it.
    pub(crate) fn end(&mut self) {
        (self.stage, self.job) = (Stage::Ended, None);
        self.notes.clear();
    }

    fn agree(&mut self, said: bool, heard: bool) {
        self.stage = Stage::Tcp { said, heard };
        if said && heard {
            (self.stage, self.job, self.began) = (Stage::Making { theirs: None }, Some(Job::Make), None);
        }
    }

    fn connect(&mut self, queues: Q, theirs: Endpoint) {
        self.stage = Stage::Connecting { is_peer_ready: false };
        self.job = Some(Job::Connect(queues, theirs));
    }

    fn probe(&mut self) {
        if let Stage::Connected { has_probed, .. } = &mut self.stage
            && !std::mem::replace(has_probed, true)
        {
            let is_full = self.takes_full_probe;
            self.with_stream(|stream| stream.probe(is_full));
        }
    }

    /// None if there is no stream, or if it fails.
    fn with_stream<T>(&mut self, work: impl FnOnce(&mut Stream<Q>) -> Result<T, String>) -> Option<T> {
        let Stage::Connected { stream, .. } = &mut self.stage else { return None };
        work(stream).map_err(|why| self.fail(why)).ok()
    }

    fn fail(&mut self, why: String) {
        self.failure = Some(why);
        self.notes.push(Note::Stays);
        self.fall_back_to_tcp();
    }

    fn fall_back_to_tcp(&mut self) {
        if self.sending != Sending::Tcp || self.has_peer_moved || self.has_ended() {
            return self.end();
        }
        (self.stage, self.job) = (Stage::Tcp { said: false, heard: false }, None);
    }
}
