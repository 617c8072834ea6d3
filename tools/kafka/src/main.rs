//! `assize-kafka`, with the bundled domains.

fn main() -> std::process::ExitCode {
    assize_kafka::run(assize_client::bundled_domains())
}
