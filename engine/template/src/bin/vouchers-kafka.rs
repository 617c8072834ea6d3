//! `vouchers-kafka`: reads the vouchers' events from Kafka, and writes their outcomes to it. `vouchers kafka` runs it.

fn main() -> std::process::ExitCode {
    let mut domains = assize_domain::DomainRegistry::new();
    match domains.register(vouchers::Vouchers) {
        Ok(()) => assize_kafka::run(domains),
        Err(error) => panic!("{error}"),
    }
}
