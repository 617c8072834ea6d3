//! What passes between the gate and the rest of a running replica: alarms one way, refusals of cores the other.

use std::collections::BTreeMap;

use assize_gate::{Entry, Gate, Happened, Port};
use assize_http::{Bulletin, Passing};
use assize_node::PeerNotice;

use crate::reactor::Notice;

/// The gate's alarms that have not ended.
#[derive(Default)]
pub(crate) struct GateWatch {
    raised: BTreeMap<String, Passing>,
    count: u64,
}

impl GateWatch {
    /// Has the gate look at its files, and raises and ends its alarms.
    pub(crate) fn look(&mut self, gate: &Gate, bulletin: &Bulletin) {
        let alarms = gate.look();
        self.raised
            .extract_if(.., |text, _| !alarms.contains(text))
            .for_each(|(_, about)| bulletin.over(about));
        for text in alarms {
            self.raised.entry(text).or_insert_with_key(|text| {
                self.count += 1;
                tracing::error!(code = %"security", "{text}");
                bulletin.alarm(text.clone(), Some(Passing::Gate(self.count)));
                Passing::Gate(self.count)
            });
        }
    }
}

/// Tells the gate what a core told, if it is for there. A core itself never waits for the gate's locks.
pub(crate) fn post(gate: &Gate, notice: &Notice) {
    match notice {
        Notice::Denied(denied) => drop(gate.deny(Port::Client, denied)),
        Notice::PeerTls(words) => gate.trouble(words.clone()),
        Notice::Peer(PeerNotice::Refused(refused)) if !refused.by_peer => {
            let entry = Entry::of_replica(Happened::Refused, refused.refused.text.clone());
            gate.note(Entry { port: Some(Port::Federation), ..entry });
        }
        _ => {}
    }
}
