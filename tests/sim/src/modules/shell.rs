//! What `engine/src/modules/` does for one start of a replica. Its two threads are futures here, which go on when the
//! schedule picks them.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use assize_domain::modules::{Reply, Request};
use assize_domain::{Domain, DomainRegistry};
use assize_module::{
    EventLimits, Fit, Leader, LoadError, Loader, Published, Refusal, Runtime, Sweeping, Wish, publish,
};
use assize_node::{CoreMessage, ModuleMessage, ModuleNews, ModuleOutput, ToControl};
use assize_wal::memory::Random;
use assize_wire::{LogicVersion, LogicVersions, ShardId};

use super::sweeper::{Readings, Sweeper};
use crate::checkers::hold;
use crate::replica::Replica;
use crate::seeds::trace;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Thread {
    Loader,
    Publisher,
}

/// Both threads. They end with their replica.
#[derive(Default)]
pub(crate) struct Shell {
    shared: Rc<RefCell<Shared>>,
    running: BTreeMap<Thread, Pin<Box<dyn Future<Output = ()>>>>,
    /// Those that can go on, and how often the schedule must pick each before it does.
    awake: BTreeMap<Thread, u64>,
    pub(crate) sweeper: Sweeper,
}

#[derive(Default)]
struct Shared {
    domains: Arc<DomainRegistry>,
    jobs: VecDeque<Job>,
    asks: u64,
    waiting: BTreeMap<u64, Thread>,
    replies: BTreeMap<u64, Reply>,
    to_cores: Vec<CoreMessage>,
    has_stored: bool,
    /// The number of the last request for a switch.
    switch: Option<u64>,
    ended: Option<Result<Published, Refusal>>,
}

enum Job {
    Load(LogicVersions),
    Prepare(LogicVersion),
}

impl Shell {
    /// For a start with the domains of this program.
    pub(crate) fn new(domains: Arc<DomainRegistry>) -> Shell {
        let mut shell = Shell::default();
        shell.shared.borrow_mut().domains = domains;
        shell.running.insert(Thread::Loader, Box::pin(shell.line(Thread::Loader).load()));
        shell
    }

    pub(crate) fn begin_publish(&mut self, wish: Wish, random: &mut Random) {
        assert!(!self.is_publishing(), "a replica runs one publish at a time");
        self.shared.borrow_mut().has_stored = false;
        let mut line = self.line(Thread::Publisher);
        let work = async move {
            let ended = publish(&mut line, "tally", &wish).await;
            line.shared.borrow_mut().ended = Some(ended);
        };
        self.running.insert(Thread::Publisher, Box::pin(work));
        self.wake(Thread::Publisher, random);
    }

    pub(super) fn domains(&self) -> Arc<DomainRegistry> {
        Arc::clone(&self.shared.borrow().domains)
    }

    pub(crate) fn is_publishing(&self) -> bool {
        self.running.contains_key(&Thread::Publisher)
    }

    /// Whether the publisher waits for a switch.
    pub(crate) fn is_switching(&self) -> bool {
        let shared = self.shared.borrow();
        shared.switch.is_some_and(|ask| shared.waiting.contains_key(&ask))
    }

    /// Whether the last publish has sent events.
    pub(crate) fn has_stored(&self) -> bool {
        self.shared.borrow().has_stored
    }

    /// How the last publish has ended.
    pub(crate) fn poll_end(&mut self) -> Option<Result<Published, Refusal>> {
        self.shared.borrow_mut().ended.take()
    }

    pub(crate) fn awake(&self) -> impl Iterator<Item = Thread> {
        self.awake.keys().copied()
    }

    pub(crate) fn handle_output(&mut self, output: ModuleOutput, random: &mut Random) {
        let mut shared = self.shared.borrow_mut();
        let mut thread = Thread::Loader;
        match output {
            ModuleOutput::Wanted(versions) => shared.jobs.push_back(Job::Load(versions)),
            ModuleOutput::Sealed(logic) => shared.jobs.push_back(Job::Prepare(logic)),
            ModuleOutput::Reply { ask, reply } => {
                thread = shared.waiting.remove(&ask).expect("[modules] each request gets one reply");
                shared.replies.insert(ask, reply);
            }
        }
        drop(shared);
        self.wake(thread, random);
    }

    fn wake(&mut self, thread: Thread, random: &mut Random) {
        let longest = if random.below(40) == 0 { 200 } else { 2 };
        self.awake.entry(thread).or_insert(random.below(longest));
    }

    /// Returns what the thread says to the cores.
    fn run(&mut self, thread: Thread) -> Vec<CoreMessage> {
        if let Some(delay @ 1..) = self.awake.remove(&thread) {
            self.awake.insert(thread, delay - 1);
            return Vec::new();
        }
        let work = self.running.get_mut(&thread).expect("it was awake");
        if work.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready() {
            self.running.remove(&thread);
        }
        std::mem::take(&mut self.shared.borrow_mut().to_cores)
    }

    fn line(&self, thread: Thread) -> Line {
        Line { shared: Rc::clone(&self.shared), thread, sweeps: Rc::clone(&self.sweeper.readings) }
    }
}

impl Replica {
    /// The schedule has picked a thread that is awake.
    pub(crate) fn run_thread(&mut self, thread: Thread) {
        for message in self.modules.run(thread) {
            let layout = self.shape.layout();
            let to = match message {
                CoreMessage::Control(_) => {
                    trace!("replica {} has loaded its modules", self.shape.replica);
                    layout.control
                }
                _ => layout.owner(ShardId(0)),
            };
            self.channels[self.cores.len()][usize::from(to.0)].push_back(message);
        }
    }
}

/// How a thread talks to its replica.
struct Line {
    shared: Rc<RefCell<Shared>>,
    thread: Thread,
    sweeps: Readings,
}

impl Line {
    async fn load(mut self) {
        let mut loader = Loader::new(Runtime::Interpreter);
        loop {
            match self.wait_for(|shared| shared.jobs.pop_front()).await {
                // The version may have been removed already.
                Job::Prepare(logic) => drop(loader.prepare(&mut self, logic).await),
                Job::Load(versions) => {
                    let before = self.domains();
                    match loader.load(&mut self, before, &versions).await {
                        Ok(domains) => self.tell_loaded(domains),
                        Err(error) => hold!("modules", error == LoadError::Ended, "Z7: {error}"),
                    }
                }
            }
        }
    }

    fn tell_loaded(&self, domains: Arc<DomainRegistry>) {
        let mut shared = self.shared.borrow_mut();
        shared.domains = Arc::clone(&domains);
        shared.to_cores.push(CoreMessage::Control(ToControl::Module(ModuleNews::Loaded(domains))));
    }

    fn send(&self, request: Request) -> u64 {
        let mut shared = self.shared.borrow_mut();
        let ask = shared.asks;
        shared.asks += 1;
        if matches!(request, Request::Switch { .. }) {
            shared.switch = Some(ask);
        }
        shared.has_stored |= matches!(request, Request::Store(_));
        shared.waiting.insert(ask, self.thread);
        shared.to_cores.push(CoreMessage::Module(ModuleMessage::Request { ask, request }));
        ask
    }

    async fn wait_for<T>(&self, take: impl Fn(&mut Shared) -> Option<T>) -> T {
        poll_fn(|_| take(&mut self.shared.borrow_mut()).map_or(Poll::Pending, Poll::Ready)).await
    }
}

impl assize_module::Replica for Line {
    async fn ask(&mut self, request: Request) -> Option<Reply> {
        let ask = self.send(request);
        Some(self.wait_for(|shared| shared.replies.remove(&ask)).await)
    }
}

impl Leader for Line {
    fn domains(&self) -> Arc<DomainRegistry> {
        Arc::clone(&self.shared.borrow().domains)
    }

    fn limits(&self) -> EventLimits {
        EventLimits { bytes: 4096, entities: 16 }
    }

    fn sweeping(&mut self, logic: LogicVersion) -> Sweeping {
        self.sweeps.borrow().get(&logic.version).copied().unwrap_or(Sweeping::UnderWay)
    }

    async fn fit(&mut self, _: &dyn Domain) -> Fit {
        unreachable!(
            "only an index that begins with an id can lack a place for an entity, and no edition has one"
        )
    }

    /// The drawn delays decide whether a replica has loaded the module before the switch.
    fn let_load(&mut self) {}
}
