//! Both ends of a link, with TLS or without. A seed decides what happens next, and how much of it.

use std::collections::VecDeque;
use std::sync::Arc;

use assize_gate::issue::Order;
use assize_tls::{Keys, Protocol, Records};
use assize_wire::EngineVersion;
use assize_wire::peer::{PeerFrame, PeerKind, PeerParsed, write_peer_frame};
use rustls::{ClientConnection, ServerConnection};

use super::fabric::{Fabric, Simulated};
use crate::rdma::note::Endpoint;
use crate::rdma::passage::{Done, Job, Passage};

/// What a socket and its core are to a passage.
pub(super) struct End {
    pub(super) passage: Passage<Simulated>,
    /// Whether it gives notes to its passage. A replica without RDMA does not.
    pub(super) listens: bool,
    /// The payloads that it has said, and those that it has heard.
    pub(super) said: Vec<u8>,
    pub(super) heard: Vec<u8>,
    pub(super) sent_by_rdma: usize,
    pub(super) pair: Option<usize>,
    /// Why its next job fails.
    pub(super) refusal: Option<String>,
    records: Option<Records>,
    frames: Vec<u8>,
    output: VecDeque<u8>,
    /// On its way to this end.
    tcp: VecDeque<u8>,
    input: Vec<u8>,
}

impl End {
    fn new(records: Option<Records>) -> End {
        End {
            passage: Passage::new(),
            listens: true,
            said: Vec::new(),
            heard: Vec::new(),
            sent_by_rdma: 0,
            pair: None,
            refusal: None,
            records,
            frames: Vec::new(),
            output: VecDeque::new(),
            tcp: VecDeque::new(),
            input: Vec::new(),
        }
    }

    /// Any frame with a payload of its own will do.
    pub(super) fn say(&mut self, frames: usize) {
        for _ in 0..frames {
            let payload = (self.said.len() as u64).to_le_bytes().repeat(80);
            write_peer_frame(&mut self.frames, PeerKind::Hello, |out| out.extend_from_slice(&payload));
            self.said.extend_from_slice(&payload);
        }
    }

    /// Returns what goes over TCP.
    fn send(&mut self, most: usize) -> Vec<u8> {
        if self.output.is_empty() {
            let mut batch = std::mem::take(&mut self.frames);
            self.passage.begin_batch(&mut batch);
            if let Some(records) = &mut self.records {
                records.seal(&std::mem::take(&mut batch), &mut batch);
            }
            self.output = batch.into();
        }
        let most = most.min(self.output.len());
        if !self.passage.sends() {
            return self.output.drain(..most).collect();
        }
        let written = self.passage.write(&self.output.make_contiguous()[..most]);
        self.output.drain(..written);
        self.sent_by_rdma += written;
        Vec::new()
    }

    fn receive(&mut self, most: usize) {
        let mut bytes = vec![0; most];
        let read = self.passage.read(&mut bytes);
        bytes.truncate(read);
        if self.passage.receives() {
            assert!(self.tcp.is_empty(), "bytes over TCP after `Moved`");
        }
        bytes.extend(self.tcp.drain(..most.min(self.tcp.len())));
        match &mut self.records {
            Some(records) => self.input.extend(open(records, &bytes)),
            None => self.input.extend(bytes),
        }
        let mut rest = &self.input[..];
        while let PeerParsed::Whole { frame, bytes } =
            PeerFrame::parse(rest, usize::MAX, EngineVersion::NEWEST).expect("the stream is whole")
        {
            match frame.kind {
                PeerKind::Alive if self.listens => {
                    self.passage.handle_note(frame.payload.try_into().unwrap())
                }
                PeerKind::Alive => {}
                _ => self.heard.extend_from_slice(frame.payload),
            }
            rest = &rest[bytes..];
        }
        self.input = rest.to_vec();
    }

    fn work(&mut self, fabric: &Fabric) {
        let Some(job) = self.passage.poll_job() else { return };
        self.passage.handle_done(match (self.refusal.take(), job) {
            (Some(why), _) => Done::Failed(why),
            (None, Job::Make) => {
                let pair = fabric.make();
                self.pair = Some(pair.number);
                let own = Endpoint { pair: pair.number as u32, mtu: 3, ..Endpoint::default() };
                Done::Made(pair, own)
            }
            (None, Job::Connect(pair, theirs)) => {
                fabric.0.borrow_mut()[pair.number].peer = Some(theirs.pair as usize);
                Done::Connected(pair)
            }
        });
    }
}

pub(super) struct Link {
    pub(super) ends: [End; 2],
    pub(super) fabric: Fabric,
    /// No packet of a queue pair passes.
    pub(super) is_cut: bool,
    random: u64,
    /// How likely each step is: some seeds starve one of them.
    steps: Vec<usize>,
}

impl Link {
    pub(super) fn new(seed: u64, keys: Option<&Arc<Keys>>) -> Link {
        let ends = keys.map_or([None, None], |keys| shake_hands(keys).map(Some)).map(End::new);
        let mut link =
            Link { ends, fabric: Fabric::default(), is_cut: false, random: seed, steps: Vec::new() };
        link.steps = (0..2 * STEPS).flat_map(|step| vec![step; 1 << link.below(5)]).collect();
        link
    }

    pub(super) fn offer(&mut self) {
        self.ends.iter_mut().for_each(|end| end.passage.offer());
    }

    pub(super) fn has_moved(&self) -> bool {
        self.ends.iter().all(|end| end.passage.has_moved())
    }

    pub(super) fn has_delivered(&self) -> bool {
        let [a, b] = &self.ends;
        a.said.len() == b.heard.len()
            && b.said.len() == a.heard.len()
            && a.said == b.heard
            && b.said == a.heard
    }

    /// Steps until `is_done`, which must come.
    pub(super) fn until(&mut self, mut is_done: impl FnMut(&mut Link) -> bool) {
        for _ in 0..1_000_000 {
            if is_done(self) {
                return;
            }
            self.step();
        }
        panic!("the link is stuck");
    }

    pub(super) fn run(&mut self, steps: usize) {
        (0..steps).for_each(|_| self.step());
    }

    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as usize % bound
    }

    fn step(&mut self) {
        let (drawn, scale) = (self.below(self.steps.len()), 1 << (6 + self.below(13)));
        let (step, most) = (self.steps[drawn], 1 + self.below(scale));
        let (side, fabric) = (step / STEPS, &self.fabric);
        let end = &mut self.ends[side];
        match (step % STEPS, end.pair) {
            (0, _) => {
                let bytes = end.send(most);
                self.ends[1 - side].tcp.extend(bytes);
            }
            (1, _) => end.receive(most),
            (2, _) => end.work(fabric),
            (3, _) => end.passage.return_credits(),
            (4, Some(pair)) if !self.is_cut => fabric.deliver(pair),
            (5, Some(pair)) if !self.is_cut => fabric.acknowledge(pair),
            (6, Some(pair)) => fabric.poll(pair).into_iter().for_each(|it| end.passage.handle_completion(it)),
            _ => {}
        }
    }
}

/// Kinds of steps of one end.
const STEPS: usize = 7;

pub(super) fn keys() -> Arc<Keys> {
    let folder = tempfile::tempdir().unwrap();
    let order = Order { replicas: vec!["localhost".to_owned()], ..Order::for_days(1) };
    order.issue(&folder.path().join("tls")).unwrap();
    Arc::new(Keys::read(&format!("{}/tls/replica-0.pem", folder.path().display())).unwrap())
}

fn shake_hands(keys: &Arc<Keys>) -> [Records; 2] {
    let (calling, name) = keys.calling("localhost", Protocol::Peer).unwrap();
    let accepting = keys.accepting(&[Protocol::Peer], None).unwrap().config;
    let ends = [
        ClientConnection::new(calling, name).unwrap().into(),
        ServerConnection::new(accepting).unwrap().into(),
    ];
    let mut ends = ends.map(|end| Records::new(end, Arc::clone(keys)));
    for from in [0, 1, 0] {
        let mut sealed = Vec::new();
        ends[from].seal(&[], &mut sealed);
        open(&mut ends[1 - from], &sealed);
    }
    assert!(ends.iter().all(|end| !end.connection().is_handshaking()));
    ends
}

fn open(records: &mut Records, mut sealed: &[u8]) -> Vec<u8> {
    let (mut plain, mut piece) = (Vec::new(), [0; 4096]);
    while !sealed.is_empty() {
        let bytes = std::io::Read::read(&mut sealed, records.space()).unwrap();
        records.handle_received(bytes);
        while let opened @ 1.. = records.open(&mut piece).expect("the records are whole and in order") {
            plain.extend_from_slice(&piece[..opened]);
        }
    }
    plain
}
