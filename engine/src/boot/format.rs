//! `assize format`: what the options say all replicas agree on, and a data directory for it.

use assize_ctl::archive::founding;
use assize_device::DeviceOptions;
use assize_domain::DomainRegistry;
use assize_setup::{NewDisk, allowed_cpus};

use super::{BootError, domain_versions};
use crate::config::{Agreed, ConfigFile, Entropy, FormatArgs};

/// What `format` did.
#[derive(Debug)]
pub struct FormatReport {
    /// What all replicas agree on.
    pub agreed: Agreed,
    /// What an operator should know of these parameters.
    pub warnings: Vec<String>,
}

/// Makes the data directory of the replica that `config` describes, as [`assize_setup::format()`] does.
///
/// # Errors
/// [`BootError`]
pub fn format(
    config: &ConfigFile,
    args: &FormatArgs,
    disk: NewDisk,
    domains: &DomainRegistry,
) -> Result<FormatReport, BootError> {
    format_on(config, args, disk, domains, &DeviceOptions::default())
}

/// The same on files that are watched.
///
/// # Errors
/// As [`format()`].
pub fn format_on(
    config: &ConfigFile,
    args: &FormatArgs,
    disk: NewDisk,
    domains: &DomainRegistry,
    device: &DeviceOptions,
) -> Result<FormatReport, BootError> {
    let entropy = Entropy::draw()
        .map_err(|error| BootError::Io("drawing random seeds", std::io::Error::other(error.to_string())))?;
    let shards = config.config.cores.shard_count() as u16;
    let mut agreed = args.agreed(shards, domain_versions(domains), &entropy).map_err(BootError::Agreed)?;
    let (mut warnings, state_bytes_max) = (agreed.warnings(), domains.state_bytes_max());
    let is_auto = [args.warden_capacity, args.entity_capacity].map(|given| given == FormatArgs::AUTO);
    if let Some(memory) = assize_setup::memory().filter(|_| agreed.replicas == 1) {
        let (keys, entities) =
            assize_setup::capacities_for(memory, &agreed, &config.config.memory, state_bytes_max);
        agreed.warden_capacity = if is_auto[0] { keys } else { agreed.warden_capacity };
        agreed.entity_capacity = if is_auto[1] { entities } else { agreed.entity_capacity };
    }
    if is_auto[1] && domains.have_history() {
        agreed.entity_capacity = FormatArgs::UNLIMITED;
    }
    if disk == NewDisk::Rejoins && agreed.replicas > 1 {
        says_whom_it_rejoins(args)?;
        warnings.extend(is_auto.contains(&true).then(|| OTHER_DEFAULTS.to_owned()));
    }
    assize_setup::format(config, (&agreed, None), state_bytes_max, disk, &allowed_cpus(), device)?;
    let fit = assize_setup::check_tables(&agreed, &config.config.memory, state_bytes_max);
    warnings
        .extend(fit.err().map(|tables| format!("the memory runs out before the tables are full: {tables}")));
    let data = &config.config.data_directory;
    if disk == NewDisk::First && founding::was_begun(data) {
        warnings.push(format!(
            "a restore into {} was cut off, and this new cluster has none of its data. To restore, empty the directory and \
             repeat that command. Otherwise remove the folder `restoring.incomplete` there",
            data.display()
        ));
    }
    Ok(FormatReport { agreed, warnings })
}

/// Whom an empty disk rejoins is said by the operator, not drawn.
fn says_whom_it_rejoins(args: &FormatArgs) -> Result<(), BootError> {
    let given = [
        ("--cluster", args.cluster.is_some()),
        ("--routing-seed", args.routing_seed.is_some()),
        ("--body-seed", args.body_seed.is_some()),
    ];
    match given.into_iter().find(|(_, given)| !given) {
        Some((option, _)) => Err(BootError::RejoinWithout(option)),
        None => Ok(()),
    }
}

const OTHER_DEFAULTS: &str = "the capacities must be the cluster's, and one that 0.1 formatted has 1Mi for both by default: \
    `assizectl agreed` prints the options to give";
