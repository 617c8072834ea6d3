//! The metrics of the archive.

use assize_api::BackupStatus;
use assize_metrics::{Extra, Kind};

pub(crate) fn metrics(status: &BackupStatus) -> [Extra; 3] {
    let gauge =
        |name, help, value: u64| Extra { name, kind: Kind::Gauge, help, samples: vec![(Vec::new(), value)] };
    let lacks_base: bool = status.gap_through.is_some() || status.slot > 0 && status.base_slot.is_none();
    [
        gauge(
            "assize_backup_up",
            "Whether backup follow reports, and without an error",
            (!status.silent && status.last_error.is_none()).into(),
        ),
        gauge(
            "assize_backup_behind_seconds",
            "For how long the archive has lacked outcomes of this replica",
            status.behind_ms / 1000,
        ),
        gauge(
            "assize_backup_lacks_base",
            "Whether the newest slots have no base to be restored from",
            lacks_base.into(),
        ),
    ]
}
