//! Who reads a shard's indexes at a start (G36). They grow with the shard's age, and their parts are independent, so
//! the shell reads them on several threads.

use alloc::boxed::Box;
use alloc::vec::Vec;

use assize_shards::Job;
use assize_wal::SegmentReader;

/// A job that may read segments.
pub type Load<'a> = Box<dyn FnOnce(&mut dyn SegmentReader) + Send + 'a>;

/// Runs the loads of a start.
pub trait Loaders {
    /// The reader of the thread that calls.
    fn reader(&mut self) -> &mut dyn SegmentReader;

    /// Runs each load, in any order or at once. The thread that calls runs `meanwhile`, once. It returns when all have
    /// ended.
    fn run(&mut self, loads: Vec<Load<'_>>, meanwhile: &mut dyn FnMut());

    /// The same for jobs that read nothing. They leave a CPU to `meanwhile`, which may run loads.
    fn compute(&mut self, jobs: Vec<Job<'_>>, meanwhile: &mut dyn FnMut(&mut dyn Loaders));
}

/// Runs one load after the other.
pub struct InTurn<'a>(pub &'a mut dyn SegmentReader);

impl Loaders for InTurn<'_> {
    fn reader(&mut self) -> &mut dyn SegmentReader {
        self.0
    }

    fn run(&mut self, loads: Vec<Load<'_>>, meanwhile: &mut dyn FnMut()) {
        meanwhile();
        loads.into_iter().for_each(|load| load(self.0));
    }

    fn compute(&mut self, jobs: Vec<Job<'_>>, meanwhile: &mut dyn FnMut(&mut dyn Loaders)) {
        meanwhile(self);
        jobs.into_iter().for_each(|job| job());
    }
}

/// What `load` makes of each item, in the order of the items.
pub(super) fn load_each<Item: Sync, Loaded: Send>(
    loaders: &mut dyn Loaders,
    items: &[Item],
    load: impl Fn(&mut dyn SegmentReader, &Item) -> Loaded + Sync,
    meanwhile: &mut dyn FnMut(),
) -> Vec<Loaded> {
    let load = &load;
    let mut all: Vec<Option<Loaded>> = items.iter().map(|_| None).collect();
    let loads = items
        .iter()
        .zip(&mut all)
        .map(|(item, loaded)| -> Load<'_> { Box::new(move |reader| *loaded = Some(load(reader, item))) });
    loaders.run(loads.collect(), meanwhile);
    all.into_iter().map(|loaded| loaded.expect("G36: each load has run")).collect()
}
