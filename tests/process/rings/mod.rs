//! Several independent clusters in one process.
//!
//! | file | asks |
//! |---|---|
//! | `apart.rs` | does one ring serve while another stops, fails or takes a checkpoint over; what is the exit code |
//! | `level.rs` | does a ring that restarts again and again leave anything behind |
//! | `refused.rs` | what may rings not share, and in which words is it refused |
//! | `embedded.rs` | does `assize::Ring` do the same in a user's program |

mod apart;
mod embedded;
mod level;
mod refused;

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::engine::Engine;
use crate::site::{Settings, Site};

/// A formatted cluster of one, on ports that stay.
fn single() -> Site {
    Site::formatted(Settings::with_checkpoints(vec![vec![0], vec![1]]))
}

/// `assize serve` with all their configurations, by the program of the first.
fn serve(sites: &[&Site]) -> Command {
    let mut command = sites[0].command("serve");
    for site in &sites[1..] {
        fs::write(site.config(), site.config_text()).expect("writing the configuration");
        command.arg("--config").arg(site.config());
    }
    command
}

/// The end of a line of this ring.
fn of(site: &Site, text: &str) -> String {
    format!("{text} ring={}\n", site.config().display())
}

/// Waits until this ring has begun to serve so many times.
fn serves(engine: &mut Engine, site: &Site, times: usize) {
    engine.wait_until_said(&of(site, &format!("serving {}", site.address())), times);
}

/// Restarts this ring as an operator does.
fn restart(engine: &Engine, site: &Site) {
    let file = File::open(site.config()).expect("the configuration");
    // The clock of files moves in steps, so a plain touch may leave the same time.
    let before = file.metadata().and_then(|file| file.modified()).expect("its time");
    file.set_modified(before + Duration::from_secs(1)).expect("touching it");
    engine.signal("HUP");
}

fn stop_file(site: &Site) -> PathBuf {
    site.config().with_file_name("replica.toml.stop")
}
