//! `assize-kafka`, with the bundled domains.

fn main() -> std::process::ExitCode {
    assize_connector::run(assize_client::bundled_domains())
}
