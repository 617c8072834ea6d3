//! B26, B27, B29, X12: whatever clients send, reads take a bounded part of a core's memory, and the core looks at its
//! sockets and its disk again after a bounded piece of work.

use assize_node::{Core, QUERIES_WITHOUT_PAUSE_MAX};

use super::hold;
use crate::cluster::flooders::{FLOOD_FRAMES_MAX, LARGE_READ_ACCOUNTS};
use crate::reaching_bank::queries_run;
use crate::shape::Shape;

/// The memory that reads take. `is_quiet`: no message is on its way between the cores, and none was ever lost.
pub(crate) fn memory(cores: &[Core], shape: &Shape, is_quiet: bool) {
    let loads: Vec<_> = cores.iter().map(Core::read_load).collect();
    let limits = shape.reads;
    let inside_max = limits.core_bytes.max(READ_BYTES_MAX) + usize::from(shape.shards) * PART_BYTES;
    let unsent_max =
        limits.unsent_bytes_max() + inside_max + DEAF_CLIENTS_MAX * (limits.least_bytes + REFUSALS_BYTES);
    // A core that is in doubt or has stopped ends nothing any more.
    let is_over = || cores.iter().map(Core::gauges).any(|gauges| gauges.quarantined || gauges.stopping);
    let is_quiet = || is_quiet && cores.iter().all(|core| core.owed().is_some());
    for (core, load) in loads.iter().enumerate() {
        let parts = loads.iter().flat_map(|load| &load.kept);
        let kept: usize =
            parts.filter(|(of, _)| usize::from(of.core.0) == core).map(|(_, bytes)| bytes).sum();
        hold!(
            "bounds",
            kept <= inside_max,
            "B26: the reads of core {core} take {kept} bytes of {inside_max}"
        );
        hold!("bounds", load.unsent <= unsent_max, "B27: {} bytes of {unsent_max} are unsent", load.unsent);
        hold!(
            "bounds",
            load.reserved == kept || load.reserved > kept && (!is_quiet() || is_over()),
            "B26: core {core} has reserved {} bytes, and the reads that are kept have {kept}",
            load.reserved
        );
    }
}

/// What a core has done since it last paused or came to rest.
pub(crate) struct Stretch {
    queries_before: u64,
    events_before: u64,
}

impl Stretch {
    pub(crate) fn begin(core: &Core) -> Stretch {
        Stretch { queries_before: queries_run(), events_before: events_handled(core) }
    }

    /// The core has taken a step. `whole_events`: so many events of a transaction run as a whole.
    pub(crate) fn stepped(&mut self, core: &Core, shape: &Shape, whole_events: u64) {
        let queries = queries_run() - self.queries_before;
        hold!(
            "bounds",
            queries <= QUERIES_WITHOUT_PAUSE_MAX.into(),
            "B29: {queries} queries ran without a pause"
        );
        if core.wants_pause() {
            self.queries_before += queries;
        }
        let events = events_handled(core) - self.events_before;
        self.events_before += events;
        let events_max = SHARES_OF_A_STEP * u64::from(shape.step_events) + WORK_OF_AN_EVENT * whole_events;
        // A core that halts finishes its stripes.
        hold!(
            "bounds",
            events <= events_max || core.gauges().stopping,
            "X12: a step did {events} of {events_max}"
        );
    }
}

/// Each event counts once in each stage that it passes.
fn events_handled(core: &Core) -> u64 {
    core.shard_efforts().map(|it| it.alone + it.examined + it.ran + it.hosted + it.composed).sum()
}

/// A step may do its share three times: in a hurry, briefly and at rest. Running counts a quarter.
const SHARES_OF_A_STEP: u64 = 3 * 4;

/// The last event of a step may go beyond its share. One that reaches counts with all that it has used.
const WORK_OF_AN_EVENT: u64 = 64;

/// What the largest read of any client here reserves.
const READ_BYTES_MAX: usize = LARGE_READ_ACCOUNTS as usize * (4 << 10);

const PART_BYTES: usize = 2 << 10;

const DEAF_CLIENTS_MAX: usize = 3;

const REFUSALS_BYTES: usize = FLOOD_FRAMES_MAX as usize * 160;
