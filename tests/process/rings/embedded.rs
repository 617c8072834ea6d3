//! Rings in a user's program, which is this test.

use std::sync::Arc;
use std::thread;

use assize::Ring;

use super::single;
use crate::engine::client_of;
use crate::load::{adjust, quantities_of};
use crate::site::{Settings, Site};

#[test]
fn a_program_starts_stops_and_waits_for_each_ring_by_itself() {
    let domains = Arc::new(assize_client::bundled_domains());
    let start = |site: &Site| {
        site.more.replace("[logging]\nlevel = \"error\"\n".to_owned());
        std::fs::write(site.config(), site.config_text()).expect("writing the configuration");
        Ring::start(site.config(), Arc::clone(&domains))
    };
    let (first, second) = (single(), Site::formatted(Settings::small()));
    let (ring, other) = (start(&first).expect("it starts"), start(&second).expect("it starts"));
    let mut of_other = client_of(&other.address().to_string());
    client_of(&first.address()).submit(&[adjust(1, 5)]).expect("an answer");

    let twice = start(&first).expect_err("it runs already");
    assert!(twice.exit_code() == 2 && twice.to_string().contains("data_directory"), "{twice}");
    assert_eq!(start(&Site::new(Settings::small())).expect_err("it is not formatted").exit_code(), 4);

    thread::scope(|scope| {
        let waiting = scope.spawn(|| ring.wait());
        ring.stop();
        assert_eq!((waiting.join().expect("it waits"), ring.wait()), (Ok(()), Ok(())));
    });
    of_other.submit(&[adjust(1, 7)]).expect("an answer");
    // Both `wait` and a drop leave the ports and the directory free.
    drop(start(&first).expect("it starts again"));
    let _ring = start(&first).expect("it starts again");
    assert_eq!(quantities_of(&mut client_of(&first.address()), &[1]), [5]);
    assert_eq!(quantities_of(&mut of_other, &[1]), [7]);
    // The program's own panics still unwind.
    assert!(thread::spawn(|| panic!("on purpose")).join().is_err());
}
