//! What a step costs in a forecast: its counted work, times a price for each kind.
//!
//! Measured steps of many cores in one thread push each other out of its caches, and a host's speed changes from second
//! to second. So prices are fitted to measured steps of few cores, and then give the same forecast on every host.

use assize_node::Core;

/// The kinds of work: a step as such, the fields of the core's and the shards' `Effort`, and bytes for the disk.
pub const KINDS: [&str; 16] = [
    "step",
    "admitted",
    "sealed",
    "published",
    "alone",
    "examined",
    "joined",
    "moved",
    "ran",
    "hosted",
    "judged",
    "composed",
    "divided",
    "keys",
    "messages",
    "written",
];

/// A number for each of [`KINDS`].
pub type ByKind = [f64; KINDS.len()];

/// All work of a core so far, but for steps and bytes.
pub(super) fn work_of(core: &Core) -> ByKind {
    let (own, shards) = core.effort();
    let mut work = [0.0; KINDS.len()];
    work[1..4].copy_from_slice(&[own.admitted, own.sealed, own.published].map(|count| count as f64));
    for of in shards {
        let counts = [
            of.alone,
            of.examined,
            of.joined,
            of.moved,
            of.ran,
            of.hosted,
            of.judged,
            of.composed,
            of.divided,
            of.keys,
            of.messages,
        ];
        work[4..].iter_mut().zip(counts).for_each(|(sum, count)| *sum += count as f64);
    }
    work
}

/// Nanoseconds that this work takes.
pub(super) fn cost(work: &ByKind, prices: &ByKind) -> f64 {
    work.iter().zip(prices).map(|(count, price)| count * price).sum()
}

/// The prices, none below 0, that come closest to what these steps took. Least squares, one price at a time; a step's
/// error counts in relation to its length, as in a sum of many small and independent costs.
#[must_use]
pub fn fit(steps: &[(ByKind, f64)]) -> ByKind {
    let mut prices = [0.0; KINDS.len()];
    for round in 0..WEIGHINGS {
        let (mut products, mut targets) = ([[0.0; KINDS.len()]; KINDS.len()], [0.0; KINDS.len()]);
        for (work, took_ns) in steps {
            let weight = 1.0 / if round == 0 { *took_ns } else { cost(work, &prices) }.max(500.0);
            for (kind, count) in work.iter().enumerate() {
                targets[kind] += weight * count * took_ns;
                products[kind].iter_mut().zip(work).for_each(|(sum, other)| *sum += weight * count * other);
            }
        }
        for kind in (0..KINDS.len()).cycle().take(10_000).filter(|kind| products[*kind][*kind] > 0.0) {
            let missing = targets[kind] - cost(&products[kind], &prices);
            prices[kind] = (prices[kind] + missing / products[kind][kind]).max(0.0);
        }
    }
    prices
}

const WEIGHINGS: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prices_of_exact_steps_are_found_again() {
        let prices: ByKind = std::array::from_fn(|kind| (kind * 7 % 5) as f64);
        let work =
            |step: usize| std::array::from_fn(|kind| ((step + 1) * (kind + 3) * (kind + step) % 101) as f64);
        let steps: Vec<_> = (0..300).map(work).map(|work| (work, cost(&work, &prices))).collect();
        assert!(fit(&steps).iter().zip(prices).all(|(found, price)| (found - price).abs() < 0.01));
    }
}
