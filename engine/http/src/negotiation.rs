//! What a caller would rather have (RFC 9110, `Accept`).

use axum::http::{HeaderMap, header};

/// Whether the caller names `wanted`, and likes it better than `usual`. Whoever takes anything gets what is usual.
pub(crate) fn prefers(headers: &HeaderMap, wanted: &str, usual: &str) -> bool {
    weight(headers, wanted) > weight(headers, usual)
}

/// How much the caller wants this media type, in thousandths; 0 if it is not named.
fn weight(headers: &HeaderMap, kind: &str) -> u32 {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|accepted| accepted.to_str().ok());
    let ranges = accepted.flat_map(|accepted| accepted.split(','));
    let weights = ranges.filter_map(|range| {
        let mut parts = range.split(';').map(str::trim);
        parts.next().filter(|name| name.eq_ignore_ascii_case(kind))?;
        let quality = parts.find_map(|part| part.strip_prefix("q=")?.parse::<f32>().ok()).unwrap_or(1.0);
        Some((quality.clamp(0.0, 1.0) * 1000.0) as u32)
    });
    weights.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_named_with_more_weight_is_preferred() {
        let prefers_text = |accept: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::ACCEPT, accept.parse().expect("a value"));
            prefers(&headers, "text/plain", "application/openmetrics-text")
        };
        // What Prometheus sends.
        let scraped = "application/openmetrics-text;version=1.0.0;q=0.5,application/openmetrics-text;version=0.0.1;q=0.4,\
            text/plain;version=0.0.4;q=0.3,*/*;q=0.2";
        for (accept, is) in [
            ("text/plain", true),
            ("Text/Plain; version=0.0.4, */*;q=0.1", true),
            (scraped, false),
            ("*/*", false),
            ("application/json", false),
            ("text/plain;q=0", false),
        ] {
            assert_eq!(prefers_text(accept), is, "{accept}");
        }
        assert!(!prefers(&HeaderMap::new(), "text/plain", "application/openmetrics-text"));
    }
}
