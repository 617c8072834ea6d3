//! `assize-kafka move`: an operator decides where a reader or the writer goes on. It works while they run.

use assize_tools::aside;
use clap::{ArgGroup, Args};
use rdkafka::consumer::Consumer as _;

use crate::brokers::{self, PATIENCE};
use crate::record::source_name;
use crate::writer::Writer;
use crate::{Bridge, Failure};

#[derive(Args)]
#[command(group = ArgGroup::new("what").required(true).args(["topic", "outcomes"]))]
pub(crate) struct Move {
    /// Move the readers of this topic
    #[arg(long)]
    topic: Option<String>,
    /// Only this partition
    #[arg(long, requires = "topic")]
    partition: Option<u16>,
    /// Move the writer. Outcomes after the position are written, also if they were before
    #[arg(long)]
    outcomes: bool,
    /// For a topic: start, end, or the next offset. For the outcomes: oldest, now, or a position
    #[arg(long, value_name = "PLACE")]
    to: String,
    /// Allow a move backwards: records take effect a second time
    #[arg(long, requires = "topic")]
    repeat: bool,
}

impl Move {
    pub(crate) fn carry_out(&self, bridge: &Bridge) -> Result<(), Failure> {
        let Some(topic) = &self.topic else {
            bridge.replicas.resolve(&self.to)?;
            Writer::take_over(bridge)?.begin_run(bridge, &self.to)?;
            aside::say(format_args!("the writer goes on from {}", self.to));
            return Ok(());
        };
        let (consumer, client) = (bridge.brokers.consumer(&bridge.group()?, &[])?, bridge.replicas.client()?);
        let count = brokers::partitions(&consumer, topic)?.len() as i32;
        let partitions = self.partition.map_or(0..count, |one| one.into()..i32::from(one) + 1);
        if partitions.end > count {
            return Err(format!("{topic} has the partitions 0 to {}", count - 1).into());
        }
        for partition in partitions {
            // First, so that a running reader cannot pass the end meanwhile.
            let source = client.source(&source_name(topic, partition))?;
            let (low, high) = consumer.fetch_watermarks(topic, partition, PATIENCE)?;
            let to = match self.to.as_str() {
                "start" => Some(low),
                "end" => Some(high),
                offset => offset.parse().ok().filter(|offset| (low..=high).contains(offset)),
            };
            let to =
                to.ok_or_else(|| format!("{topic}/{partition}: --to takes start, end, or {low} to {high}"))?;
            let (from, to) = (source.numbered(), to.cast_unsigned());
            if to < from && !self.repeat {
                return Err(format!(
                    "{topic}/{partition} was read to offset {from}. To go back to {to}, add --repeat"
                )
                .into());
            }
            source.move_to(to)?;
            aside::say(format_args!("{topic}/{partition} goes on at offset {to}, instead of {from}"));
        }
        Ok(())
    }
}
