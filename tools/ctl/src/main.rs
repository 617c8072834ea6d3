//! `assizectl`, with the bundled domains.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    assize_ctl::run(assize_tools::client::bundled_domains())
}
