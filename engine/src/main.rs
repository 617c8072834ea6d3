//! `assize`, with the bundled domains.

fn main() -> std::process::ExitCode {
    assize::run(assize_client::bundled_domains())
}
