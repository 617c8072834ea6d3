//! Entities of one partition share a home, for good.

use assize_domain::{DomainId, DomainRegistry, Notation};
use assize_kit::{Sandbox, check_lock};
use assize_typed::{Logic, Typed};
use assize_wire::routing::Routing;
use serde_json::json;

use crate::{LONG, newest, submit};

macro_rules! tenants {
    ($module:ident, $($placement:tt)*) => {
        mod $module {
            use assize_typed::*;

            #[derive(Entity)]
            #[entity(kind = 1, id = Text<60>, $($placement)*)]
            pub(super) struct User {
                visits: u8,
            }

            #[derive(Entity)]
            #[entity(kind = 2, id = u64, $($placement)*)]
            pub(super) struct Desk {
                visits: u8,
            }

            #[derive(Data)]
            pub(super) enum Event {
                Join { user: Id<User>, desk: Id<Desk>, visits: u8 },
            }

            #[derive(Reason)]
            pub(super) enum Refusal {
                Stranger,
            }

            impl Logic for Event {
                const NAME: &str = "tenants";
                const VERSIONS: Versions = 1..=2;
                type Response = User;
                type Reason = Refusal;

                fn apply(self, tx: &mut Tx) -> Result<User, Refusal> {
                    let Event::Join { user, desk, visits } = self;
                    tx.create(desk, Desk { visits })?;
                    if visits == 0 { reject(Refusal::Stranger) } else { tx.create(user, User { visits }) }
                }
            }
        }
    };
}

tenants!(together, partitioned);
tenants!(scattered,);

#[test]
fn x18_a_partition_has_one_home() {
    let mut domains = DomainRegistry::new();
    domains.register(newest::<together::Event>()).unwrap();
    let home = |name: String| {
        let entity = newest::<together::Event>().entity_from_text(&name).unwrap();
        domains.home_of(&Routing { seed: 3, shards: 8 }, DomainId(together::Event::ID), entity).0
    };
    for tenant in 0..20_u16 {
        let desk = format!("desk:{}", u64::from(tenant) << 32 | 77);
        assert_eq!(
            [format!("user:{tenant}/a"), format!("user:{tenant}/{LONG}"), desk].map(home),
            [tenant % 8; 3]
        );
        assert_eq!(home(format!("user:acme{tenant}/a")), home(format!("user:acme{tenant}/{LONG}")));
    }
    let mut sandbox = Sandbox::<together::Event>::new();
    submit(&mut sandbox, json!({"join": {"user": format!("acme/{LONG}"), "desk": 1, "visits": 2}})).unwrap();
    assert_eq!(sandbox.get(&format!("user:acme/{LONG}"))["visits"], 2);
}

#[test]
#[should_panic(expected = "version 2 of domain 'tenants' moves the entities")]
fn x19_no_version_moves_a_kind() {
    let mut domains = DomainRegistry::new();
    domains.register(Typed::<scattered::Event>::of_version(1).unwrap()).unwrap();
    domains.register(newest::<together::Event>()).unwrap();
}

#[test]
fn x19_the_lock_file_notices_a_new_placement() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tenants.lock");
    check_lock::<scattered::Event>(&path, None).unwrap();
    let refusal = check_lock::<together::Event>(&path, None).unwrap_err();
    assert!(refusal.contains("partitioned 1,"), "{refusal}");
}
