//! A new leader must not drown in the handshakes of those who look for it.

use std::sync::Barrier;
use std::thread;
use std::time::Instant;

use super::Authority;
use crate::cluster::{Cluster, Running};
use crate::load::{adjust, quantities_of};
use crate::site::Settings;

/// `ASSIZE_PROCESS_CLIENTS=1000` makes it a measurement.
#[test]
fn s16_a_search_for_the_leader_takes_few_handshakes() {
    let count = std::env::var("ASSIZE_PROCESS_CLIENTS").map_or(20, |count| count.parse().expect("a number"));
    let settings = Settings { connections_max: 4 * count as u32 + 16, ..Settings::small() };
    let (authority, cluster) = (Authority::new(), Cluster::of(&settings, 16 << 10, |_| {}));
    cluster.sites.iter().for_each(|site| authority.secure(site));
    let mut running = Running::start(&cluster);
    let mut clients: Vec<_> = (0..count)
        .map(|_| {
            let mut client = authority.client("client", &cluster.addresses());
            client.submit(&[adjust(1, 1)]).unwrap();
            client
        })
        .collect();
    let leader = usize::from(clients[count - 1].leader().unwrap().0);
    let logins = |running: &mut Running<'_>| {
        [1, 2]
            .map(|next| running.engine((leader + next) % 3).said().matches("\"by\":\"client\"").count())
            .iter()
            .sum::<usize>()
    };
    let (before, killed) = (logins(&mut running), Barrier::new(count + 1));
    let began = thread::scope(|scope| {
        for client in &mut clients {
            scope.spawn(|| {
                // On every CPU, so many threads would leave the replicas no time.
                core_affinity::set_for_current(core_affinity::get_core_ids().unwrap()[0]);
                killed.wait();
                client.submit(&[adjust(1, 1)]).unwrap();
            });
        }
        running.kill(leader);
        let began = Instant::now();
        killed.wait();
        began
    });
    let handshakes = logins(&mut running) - before;
    println!("{count} clients were answered after {:?} and {handshakes} handshakes", began.elapsed());
    assert_eq!(quantities_of(&mut clients[0], &[1]), [2 * count as u64]);
    // Two replicas to ask and one core to send to, and as many again if a second election follows.
    assert!(handshakes <= 6 * count, "{handshakes} handshakes");
}
