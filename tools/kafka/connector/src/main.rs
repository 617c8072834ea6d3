//! `assize-kafka`, with the bundled domains.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    assize_connector::run(assize_client::bundled_domains())
}
