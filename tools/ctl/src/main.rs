//! `assizectl`, with the bundled domains.

fn main() -> std::process::ExitCode {
    assize_ctl::run(assize_tools::client::bundled_domains())
}
