//! How an order names failed events.

use crate::Problem;

/// How many one order may name.
pub(crate) const IDS_MAX: usize = 100;

pub(crate) fn id_of(text: &str) -> Result<u64, Problem> {
    let id = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16);
    id.ok_or_else(|| {
        Problem::malformed(format!("{text:.40} is no id of a failed event: 16 hexadecimal digits"))
    })
}
