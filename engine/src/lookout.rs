//! What a replica's own thread looks at once a second.

use assize_http::{Bulletin, Passing};
use assize_wire::EngineVersion;

use crate::boot::Replica;
use crate::config::Config;
use crate::disk_alarm::DiskAlarm;
use crate::entity_alarm::EntityAlarm;
use crate::gate_watch::GateWatch;
use crate::key_alarm::KeyAlarm;
use crate::missing_lanes::MissingLanes;

/// What the operator and the cores were told.
pub(crate) struct Lookout {
    pub(crate) lanes: MissingLanes,
    gate: GateWatch,
    entities: EntityAlarm,
    keys: KeyAlarm,
    disk: DiskAlarm,
    bad_certificate: bool,
    stuck: bool,
}

impl Lookout {
    pub(crate) fn new(config: &Config, replica: &Replica) -> Lookout {
        Lookout {
            lanes: MissingLanes::new(config, &replica.layout, replica.list.as_deref()),
            gate: GateWatch::default(),
            entities: EntityAlarm::default(),
            keys: KeyAlarm::new(replica.ttl_ns()),
            disk: DiskAlarm::new(config.data_directory.clone()),
            bad_certificate: false,
            stuck: false,
        }
    }

    /// The replica has another list.
    pub(crate) fn follow(&mut self, config: &Config, replica: &Replica) {
        self.lanes.follow(config, replica.list.as_deref());
        self.keys.set_ttl(replica.ttl_ns());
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
        if readings.control.engine >= EngineVersion::V7.0.into() {
            replica.gate.ask_for_proofs();
        }
        self.gate.look(&replica.gate, bulletin);
        let is_bad = replica.gate.own_fault().is_some();
        if std::mem::replace(&mut self.bad_certificate, is_bad) != is_bad {
            replica.note_certificate(is_bad);
        }
        self.entities.look(&replica.board, bulletin);
        self.keys.look(&readings, bulletin);
        self.disk.look(&readings, replica.ttl_ns(), bulletin);
        if let Some(kafka) = bulletin.read().kafka {
            replica.release_outcomes(assize_wire::StreamTime(kafka.written_ns));
        }
    }
}
