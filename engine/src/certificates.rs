//! `assize certificates` and `assize token`.

use assize_gate::issue::{self, Order};

use crate::cli::CertificatesCommand;

/// Issues them, and says what each file is for.
pub(crate) fn certificates(command: CertificatesCommand) -> Result<String, String> {
    let CertificatesCommand { directory, replicas, client, cluster, days } = command;
    let order = Order { cluster, replicas, clients: client, ..Order::for_days(days) };
    let made = order.issue(&directory).map_err(|error| format!("{}: {error}", directory.display()))?;
    let width = made.iter().map(|(path, _)| path.as_os_str().len()).max().unwrap_or(0);
    Ok(made
        .iter()
        .map(|(path, purpose)| format!("{:width$}  {purpose}\n", path.display().to_string()))
        .collect())
}

/// A new token, and the line for an identity in the access list.
pub(crate) fn token() -> Result<String, String> {
    let (token, entry) = issue::token().map_err(|error| format!("drawing a token: {error}"))?;
    assize_tools::aside::say(
        "The first line is for the caller, and is kept nowhere. The second is for the access list.",
    );
    Ok(format!("{token}\ntokens = [\"{entry}\"]\n"))
}
