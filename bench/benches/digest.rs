//! The fixed hashes over one stripe of 4095 transfers: blake3 for its identity, crc32c for its frame and record.

use std::hint::black_box;
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};

const STRIPE_BYTES: usize = 48 + 4095 * 80;
const SHORT_STRIPE_BYTES: usize = 48 + 1000 * 80;
const WORK_STEPS: u32 = 100_000;

fn bench(criterion: &mut Criterion) {
    let stripe: Vec<u8> = (0..STRIPE_BYTES).map(|at| (at * 31) as u8).collect();
    let mut group = criterion.benchmark_group("digest of a stripe");
    group.throughput(Throughput::Bytes(STRIPE_BYTES as u64));
    group.bench_function("blake3", |bencher| bencher.iter(|| blake3::hash(black_box(&stripe))));
    group.bench_function("lanes", |bencher| bencher.iter(|| assize_lanes::hash(black_box(&stripe))));
    group.bench_function("crc32c", |bencher| bencher.iter(|| crc32c::crc32c(black_box(&stripe))));
    group.finish();
}

/// A hash may lower the clock for the work that follows it (B36).
fn bench_with_work(criterion: &mut Criterion) {
    let stripe = vec![7; SHORT_STRIPE_BYTES];
    let work = || (0..WORK_STEPS).fold(3_u64, |product, _| black_box(product.wrapping_mul(product)));
    let mut group = criterion.benchmark_group("digest and other work");
    group.bench_function("no digest", |bencher| bencher.iter(work));
    group.bench_function("blake3", |bencher| bencher.iter(|| (blake3::hash(black_box(&stripe)), work())));
    group
        .bench_function("lanes", |bencher| bencher.iter(|| (assize_lanes::hash(black_box(&stripe)), work())));
    group.finish();
}

criterion_group! {
    name = benches;
    config = Criterion::default().sample_size(20).measurement_time(Duration::from_secs(1));
    targets = bench, bench_with_work
}
criterion_main!(benches);
