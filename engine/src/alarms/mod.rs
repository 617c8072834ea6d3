//! What a running replica tells its operator. Each line of the log has a `code`, which stays when its text changes.
//!
//! The cores send notices. For all else the replica's own thread looks once a second, with [`Alarms`].

mod backup;
pub(crate) mod cut_off;
mod disk;
mod failed;
mod filling;
pub(crate) mod founders;
mod missing_lanes;
pub(crate) mod notices;
mod peers;
pub(crate) mod security;
mod tables;

use assize_http::{Bulletin, Passing};

use crate::boot::Replica;
use crate::config::{Config, ConfigFile};
use disk::DiskAlarm;
use missing_lanes::MissingLanes;
pub(crate) use peers::PeerLog;
use security::GateWatch;
use tables::TableAlarm;

/// What the operator and the cores were told.
pub(crate) struct Alarms {
    pub(crate) lanes: MissingLanes,
    gate: GateWatch,
    tables: TableAlarm,
    failed: failed::FailedAlarm,
    disk: DiskAlarm,
    backup: Option<backup::BackupAlarm>,
    file: ConfigFile,
    bad_certificate: bool,
    stuck: bool,
}

impl Alarms {
    pub(crate) fn new(file: &ConfigFile, replica: &Replica) -> Alarms {
        let config: &Config = &file.config;
        Alarms {
            lanes: MissingLanes::new(config, &replica.layout, replica.list.as_deref()),
            gate: GateWatch::default(),
            tables: TableAlarm::new(),
            failed: failed::FailedAlarm::default(),
            disk: DiskAlarm::new(config.data_directory.clone()),
            backup: backup::BackupAlarm::new(config),
            file: file.clone(),
            bad_certificate: false,
            stuck: false,
        }
    }

    /// The replica has another list.
    pub(crate) fn follow(&mut self, config: &Config, replica: &Replica) {
        self.lanes.follow(config, replica.list.as_deref());
    }

    /// Tells the archive's follower of the last switch. A replica that stops does that once more (Y18).
    pub(crate) fn note_switch(&mut self, replica: &Replica) {
        self.backup.iter_mut().for_each(|backup| backup.note_switch(replica));
    }

    pub(crate) fn look(&mut self, replica: &Replica, bulletin: &Bulletin) {
        let readings = replica.board.read();
        let stuck = readings.stuck_core.is_some();
        match (std::mem::replace(&mut self.stuck, stuck), bulletin.read().why_not_ready(&readings)) {
            (false, Some(text)) if stuck => {
                bulletin.alarm(text.clone(), Some(Passing::Stuck));
                tracing::error!(code = %"not-ready", "{text}");
            }
            (true, _) if !stuck => bulletin.over(Passing::Stuck),
            _ => {}
        }
        self.lanes.look(bulletin);
        cut_off::look(&self.file.config.data_directory, bulletin);
        founders::check_file(&self.file, replica.list.as_deref(), bulletin);
        self.backup.iter_mut().for_each(|backup| backup.look(readings.last_change(), bulletin));
        self.note_switch(replica);
        if readings.is_ready() {
            replica.gate.note_ready();
        }
        self.gate.look(&replica.gate, bulletin);
        let is_bad = replica.gate.own_fault().is_some();
        if std::mem::replace(&mut self.bad_certificate, is_bad) != is_bad {
            replica.note_certificate(is_bad);
        }
        self.tables.look(&readings, replica.ttl_ns(), bulletin);
        self.failed.look(&readings, bulletin);
        self.disk.look(&readings, replica.ttl_ns(), bulletin);
        if let Some(kafka) = bulletin.read().kafka {
            replica.release_outcomes(assize_wire::StreamTime(kafka.written_ns));
        }
    }
}
