//! The demo's certificates, in its own directory.

use std::path::Path;

use assize_client::Identity;
use assize_gate::issue::{IssueError, Order};

use super::sizing::Sizing;
use crate::config::Config;

pub(super) fn switch_on(config: &mut Config, directory: &Path) {
    config.tls.identity = format!("{}/tls/replica-{}.pem", directory.display(), config.replica);
    config.tls.access = directory.join("tls/access.toml");
    config.modules.publish_on_loopback = true;
    config.logging.audit = directory.join(format!("audit-{}.jsonl", config.replica));
}

/// Makes what [`switch_on`] has named, and returns the identity of the load.
pub(super) fn issue(sizing: &Sizing) -> Result<Option<Identity>, IssueError> {
    if sizing.configs[0].tls().is_none() {
        return Ok(None);
    }
    let order = Order {
        replicas: sizing.configs.iter().map(|config| format!("{}=localhost", config.replica)).collect(),
        ..Order::for_days(400)
    };
    order.issue(&sizing.directory.join("tls"))?;
    Ok(Some(Identity::read(&format!("{}/tls/client.pem", sizing.directory.display()))?))
}
