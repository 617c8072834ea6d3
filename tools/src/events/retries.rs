//! The keys of events that are sent again after a rejection (U11).

/// What a file of rejects says of a row: how often its key was rejected, and that key. So a row that is sent from that
/// file and by `--retry-rejected` takes effect once.
pub(super) fn retry_in(cell: &str) -> Option<(u32, Option<&str>)> {
    let (number, key) = cell.split_once(' ').map_or((cell, None), |(number, key)| (number, Some(key)));
    Some((if number.is_empty() { 0 } else { number.parse().ok()? }, key))
}

/// A rejection uses its key up. This is the key of a retry, which follows from the first, so it too applies once.
pub fn retry_key(first: &str, retry: u32) -> String {
    format!("{first}{RETRY_MARK}{retry}")
}

/// The first key, and the number of the retry that follows this key.
pub fn next_retry(key: &str) -> (&str, u32) {
    let next = key
        .rsplit_once(RETRY_MARK)
        .and_then(|(first, retry)| Some((first, retry.parse::<u32>().ok()?.checked_add(1)?)));
    next.unwrap_or((key, 1))
}

const RETRY_MARK: &str = "#assize-retry-";
