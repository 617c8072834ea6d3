//! `scale`: what so many cores do, all in one thread. `bench/run scale` and `bench/run forecast` print its tables.
//!
//! By count: what one event costs in messages and writes, and under callgrind in instructions. Nothing waits there.
//! With `--virtual-time` each core has a clock, and the result is a forecast of the rate. `--threads` measures it.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

// For its allocator.
use assize as _;
use assize_bench::host;
use assize_bench::replica::prices::{ByKind, KINDS, fit};
use assize_bench::replica::virtual_time::{Load, forecast};
use assize_bench::replica::{Counted, Replica, Shape, threads};
use clap::Parser;
use serde_json::json;

/// Counts what one event costs a replica of so many shards.
#[derive(Parser)]
struct Arguments {
    /// Shards, spread evenly over the cores
    #[arg(long, default_value_t = 1)]
    shards: u16,

    /// Cores; one for each shard unless it is said
    #[arg(long)]
    cores: Option<u16>,

    /// Events of each request, one request on each core a round
    #[arg(long, default_value_t = 8190)]
    events: u32,

    /// Rounds that are counted
    #[arg(long, default_value_t = 20)]
    rounds: u32,

    /// Rounds before those
    #[arg(long, default_value_t = 45)]
    warm_up: u32,

    /// A program with the inventory alone: records of entities of 64 bytes instead of 192
    #[arg(long)]
    inventory_alone: bool,

    /// Items that transfers move stock between
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(2..1 << 30))]
    items: u64,

    /// Draw items by Zipf's law with this exponent
    #[arg(long, default_value_t = 0.0)]
    zipf: f64,

    /// Live keys of a shard at most. The ring is full after 65,536 more
    #[arg(long, default_value_t = 1 << 18)]
    keys: u32,

    /// Events of a stripe at most
    #[arg(long, default_value_t = 8190)]
    stripe_events: u32,

    /// The domain takes this much longer for an event
    #[arg(long, default_value_t = 0)]
    domain_ns: u64,

    /// Put the items into so many partitions, within which transfers stay
    #[arg(long, default_value_t = 0)]
    partitions: u64,
    /// Of a hundred transfers, so many leave their partition
    #[arg(long, default_value_t = 0)]
    cross_percent: u64,
    /// Requests stay whole and in order, under any keys
    #[arg(long)]
    ordered: bool,
    /// Measure so many independent replicas at once, each core on a pinned thread
    #[arg(long, value_name = "REPLICAS", conflicts_with = "virtual_time")]
    threads: Option<usize>,
    /// Forecast the rate
    #[arg(long)]
    virtual_time: bool,

    /// In virtual time: what work costs, as `fitted` of an earlier run names it. Else steps are measured
    #[arg(long, requires = "virtual_time", value_name = "JSON", value_parser = parse_prices)]
    prices: Option<ByKind>,

    /// In virtual time: clients send any key to any core
    #[arg(long, requires = "virtual_time")]
    unrouted: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let cores = arguments.cores.unwrap_or(arguments.shards);
    if cores == 0 || arguments.shards < cores || arguments.events == 0 || arguments.rounds == 0 {
        eprintln!("scale: at least one core, a shard for each, an event and a round");
        return ExitCode::FAILURE;
    }
    let Arguments { inventory_alone, items, zipf, keys, stripe_events, domain_ns, .. } = arguments;
    let Arguments { shards, partitions, cross_percent, ordered: is_ordered, .. } = arguments;
    let shape = Shape {
        cores,
        shards,
        inventory_alone,
        items,
        zipf,
        keys,
        stripe_events,
        domain_ns,
        partitions,
        cross_percent,
        is_ordered,
    };
    if let Some(replicas) = arguments.threads {
        println!("{}", json!({ "rate_per_s": threads::measure(shape, load(&arguments), replicas).round() }));
        return ExitCode::SUCCESS;
    }
    if arguments.virtual_time {
        println!("{}", in_virtual_time(&arguments, shape));
        return ExitCode::SUCCESS;
    }
    let mut replica = Replica::serving(shape, || 0);
    (0..arguments.warm_up).for_each(|_| replica.routed_transfers(arguments.events));
    replica.take_counted();
    replica.measure();
    (0..arguments.rounds).for_each(|_| replica.routed_transfers(arguments.events));
    println!("{}", record(&arguments, cores, &replica.take_counted()));
    ExitCode::SUCCESS
}

fn parse_prices(text: &str) -> Result<ByKind, serde_json::Error> {
    let prices: BTreeMap<String, f64> = serde_json::from_str(text)?;
    Ok(KINDS.map(|kind| prices.get(kind).copied().unwrap_or(0.0)))
}

fn load(arguments: &Arguments) -> Load {
    let [warm_up, counted] =
        [arguments.warm_up, arguments.rounds].map(|rounds| u64::from(rounds) * u64::from(arguments.events));
    Load { events: arguments.events, routed: !arguments.unrouted, warm_up, counted, prices: arguments.prices }
}

fn in_virtual_time(arguments: &Arguments, shape: Shape) -> serde_json::Value {
    let mut run = forecast(shape, load(arguments));
    run.steps_ns.sort_unstable();
    let step_us = |share: f64| run.steps_ns[((run.steps_ns.len() - 1) as f64 * share) as usize] / 1000;
    let a_second = |count: u64| (count as f64 * 1e9 / run.elapsed_ns as f64).round();
    let mut record = host::describe(None);
    let mut put = |name: &str, value| drop(record.insert(name.to_owned(), value));
    put("bench", json!("virtual_time"));
    put("shape", json!(format!("{shape:?}")));
    put("cores", json!(shape.cores));
    put("events_a_request", json!(arguments.events));
    put("rate_per_s", json!(a_second(run.events)));
    put("busy", json!(run.busy_ns as f64 / run.elapsed_ns as f64 / f64::from(shape.cores)));
    put("ns_per_event", json!(run.busy_ns as f64 / run.events as f64));
    put("step_us", json!({ "p50": step_us(0.5), "p99": step_us(0.99), "longest": step_us(1.0) }));
    put("priced", json!(arguments.prices.is_some()));
    let fitted = KINDS.into_iter().zip(fit(&run.measured)).filter(|(_, price)| *price > 0.0);
    put(
        "fitted",
        fitted.map(|(kind, price)| (kind.to_owned(), json!((price * 100.0).round() / 100.0))).collect(),
    );
    put("messages_per_s", json!(a_second(run.messages)));
    put("written_bytes_per_s", json!(a_second(run.written_bytes)));
    serde_json::Value::Object(record)
}

fn record(arguments: &Arguments, cores: u16, counted: &Counted) -> serde_json::Value {
    let events = f64::from(arguments.events) * f64::from(arguments.rounds) * f64::from(cores);
    let per_event = |count: u64| count as f64 / events;
    let of_core = |busy: &Duration| busy.as_nanos() as f64 / (events / f64::from(cores));
    let slowest = counted.busy.iter().max().expect("there is a core");
    let mut record = host::describe(None);
    let mut put = |name: &str, value| drop(record.insert(name.to_owned(), value));
    put("bench", json!("scale"));
    put("shards", json!(arguments.shards));
    put("cores", json!(cores));
    put("inventory_alone", json!(arguments.inventory_alone));
    put("events_a_request", json!(arguments.events));
    put("rounds", json!(arguments.rounds));
    put("events", json!(events));
    put("exchanges_per_event", json!(per_event(counted.messages[0])));
    put("other_messages_per_event", json!(per_event(counted.messages[1])));
    put("wakes_per_event", json!(per_event(counted.wakes)));
    put("writes_per_event", json!(per_event(counted.writes)));
    put("written_bytes_per_event", json!(per_event(counted.written_bytes)));
    // Of its own events: the control core, which has the Docket's work as well, and the slowest of all.
    put("ns_per_event_control", json!(of_core(&counted.busy[0])));
    put("ns_per_event_slowest", json!(of_core(slowest)));
    let all: Duration = counted.busy.iter().sum();
    put("ns_per_event", json!(all.as_nanos() as f64 / events));
    serde_json::Value::Object(record)
}
