//! The threads that read a shard's indexes at a start (G36). While one waits for the disk, another one computes.

use std::sync::Mutex;
use std::thread;

use assize_node::boot::{Load, Loaders};
use assize_shards::Job;
use assize_wal::SegmentReader;

/// Starts threads for each batch of loads. They run on the CPUs that the calling thread has.
pub(super) struct Threads<Reader> {
    reader: Reader,
}

impl<Reader> Threads<Reader> {
    pub(super) fn new(reader: Reader) -> Threads<Reader> {
        Threads { reader }
    }
}

impl<Reader: SegmentReader + Clone + Sync> Loaders for Threads<Reader> {
    fn reader(&mut self) -> &mut dyn SegmentReader {
        &mut self.reader
    }

    fn run(&mut self, loads: Vec<Load<'_>>, meanwhile: &mut dyn FnMut()) {
        let reader = &self.reader;
        share_out(loads, THREADS_MAX, |load| load(&mut reader.clone()), meanwhile);
    }

    fn compute(&mut self, jobs: Vec<Job<'_>>, meanwhile: &mut dyn FnMut(&mut dyn Loaders)) {
        let cpus = thread::available_parallelism().map_or(1, usize::from);
        share_out(jobs, cpus - 1, |job| job(), &mut || meanwhile(self));
    }
}

/// So many new threads `run` the tasks. The calling thread joins them after `meanwhile`.
fn share_out<Task: Send>(
    tasks: Vec<Task>,
    threads: usize,
    run: impl Fn(Task) + Sync,
    meanwhile: &mut dyn FnMut(),
) {
    let threads = threads.min(tasks.len());
    let queue = Mutex::new(tasks.into_iter());
    let next = || queue.lock().expect("no task runs under the lock").next();
    let work = || {
        while let Some(task) = next() {
            run(task);
        }
    };
    thread::scope(|scope| {
        for _ in 0..threads {
            // Where the host gives no more threads, the calling one does the rest.
            _ = thread::Builder::new().name("loader".into()).spawn_scoped(scope, work);
        }
        meanwhile();
        work();
    });
}

/// With reads of a megabyte, so many keep a fast disk busy.
const THREADS_MAX: usize = 8;

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use assize_device::DataDirectory;

    use super::*;

    #[test]
    fn g36_each_load_runs_once_beside_others_and_beside_the_calling_thread() {
        let folder = tempfile::tempdir().unwrap();
        let mut threads = Threads::new(DataDirectory::open(folder.path(), true).unwrap());
        // Nobody passes unless two loads and the calling thread are here at once.
        let meeting = &Barrier::new(3);
        let mut runs = [0; 5 * THREADS_MAX];
        let loads = runs.iter_mut().enumerate().map(|(number, runs)| -> Load<'_> {
            Box::new(move |reader| {
                assert_eq!(reader.logs(), Ok(Vec::new()));
                if number < 2 {
                    meeting.wait();
                }
                *runs += 1;
            })
        });
        let mut callers = Vec::new();
        threads.run(loads.collect(), &mut || {
            meeting.wait();
            callers.push(thread::current().id());
        });
        assert_eq!(runs, [1; 5 * THREADS_MAX]);
        assert_eq!(callers, [thread::current().id()]);
    }

    #[test]
    fn g36_each_job_runs_once_while_the_calling_thread_runs_loads() {
        let folder = tempfile::tempdir().unwrap();
        let mut threads = Threads::new(DataDirectory::open(folder.path(), true).unwrap());
        let mut runs = [0; 5 * THREADS_MAX];
        let jobs = runs.iter_mut().map(|runs| -> Job<'_> { Box::new(move || *runs += 1) });
        let mut logs = Vec::new();
        threads.compute(jobs.collect(), &mut |loaders| {
            loaders.run(vec![Box::new(|reader| logs.push(reader.logs()))], &mut || ());
        });
        assert_eq!(runs, [1; 5 * THREADS_MAX]);
        assert_eq!(logs, [Ok(Vec::new())]);
    }
}
