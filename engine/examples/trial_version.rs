//! The bundled program with one more version of the engine, which says, stores and digests something otherwise. It
//! exists for tests alone: a cluster goes to it and back as it will go to the next release (`engine/docs/README.md`,
//! *Upgrade*).

use assize_domain::DomainRegistry;
use assize_inventory::InventoryDomain;
use assize_telemetry::TelemetryDomain;

fn main() -> std::process::ExitCode {
    let mut domains = DomainRegistry::new();
    let registered = domains.register(InventoryDomain).and_then(|()| domains.register(TelemetryDomain));
    if let Err(error) = registered {
        panic!("each of two domains is registered once: {error}");
    }
    domains.speak_trial_version();
    assize::run(domains)
}
