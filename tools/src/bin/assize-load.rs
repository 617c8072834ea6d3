//! `assize-load`, with the bundled domains.

fn main() -> std::process::ExitCode {
    assize_tools::load::main(&assize_client::bundled_domains().into(), std::env::args_os().collect())
}
