//! `assize-kafka move`: an operator decides where a reader or the writer goes on. It works while they run.

use assize_tools::aside;
use clap::{ArgGroup, Args};

use crate::input::deadline::deadline_name;
use crate::input::opening::Origins;
use crate::input::record::source_name;
use crate::output::handover::{Found, Holder};
use crate::output::position::{place_after, position_of};
use crate::output::standing::Standing;
use crate::output::tails::Tails;
use crate::task::again;
use crate::topics::{Admin, Ends, Topics};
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
    /// Move the writer. Outcomes that it passes over are announced as missing
    #[arg(long)]
    outcomes: bool,
    /// For a topic: start, end, or the next offset. For the outcomes: oldest, now, or a position
    #[arg(long, value_name = "PLACE")]
    to: String,
    /// Allow a move backwards: records take effect a second time, or outcomes are written again
    #[arg(long)]
    repeat: bool,
}

impl Move {
    pub(crate) fn carry_out(&self, bridge: &Bridge) -> Result<(), Failure> {
        match &self.topic {
            Some(topic) => self.move_readers(bridge, topic),
            None => self.move_writer(bridge),
        }
    }

    fn move_readers(&self, bridge: &Bridge, topic: &str) -> Result<(), Failure> {
        let (topics, client) = (Topics::new(&bridge.brokers)?, bridge.replicas.client()?);
        let described = topics.described(topic)?;
        let (count, origins) =
            (described.in_sync.len() as i32, Origins::of(&topics.cluster()?, described.id));
        let partitions = self.partition.map_or(0..count, |one| one.into()..i32::from(one) + 1);
        if partitions.end > count {
            return Err(format!("{topic} has the partitions 0 to {}", count - 1).into());
        }
        let has_keys = bridge.config.inputs.iter().any(|input| input.topic == topic && input.key.is_some());
        let mut moves = Vec::new();
        for partition in partitions {
            let name = source_name(topic, partition);
            // First, so that a running reader cannot pass the end meanwhile.
            let source = client.source(&name)?;
            let Ends { low, stable, .. } = topics.ends(topic, &[partition])?[&partition];
            let to = match self.to.as_str() {
                "start" => Some(low),
                "end" => Some(stable),
                offset => offset.parse().ok().filter(|offset| (low..=stable).contains(offset)),
            };
            let to = to
                .ok_or_else(|| format!("{topic}/{partition}: --to takes start, end, or {low} to {stable}"))?;
            let from = source.numbered();
            if to < from && !self.repeat {
                return Err(format!(
                    "{topic}/{partition} was read to offset {from}. To go back to {to}, add --repeat"
                )
                .into());
            }
            moves.push((partition, name, from, to));
        }
        // Only now, so that a refusal has moved no partition.
        for (partition, name, from, to) in moves {
            again(|| {
                let source = client.source(&name)?;
                if source.numbered() > from.max(to) && !self.repeat {
                    return Err(format!(
                        "{topic}/{partition} was read on to offset {} meanwhile",
                        source.numbered()
                    )
                    .into());
                }
                if has_keys {
                    client.source(&deadline_name(&name))?.move_to(0)?;
                }
                Ok(source.move_to(to)?)
            })?;
            // K25. If it is refused, a reader has come first, and does the same.
            let _ = client.source_from(&name, origins.topic);
            aside::say(format_args!("{topic}/{partition} goes on at offset {to}, instead of {from}"));
        }
        Ok(())
    }

    fn move_writer(&self, bridge: &Bridge) -> Result<(), Failure> {
        let (tails, positions) = (Tails::new(bridge)?, &bridge.out()?.positions);
        if tails.topics.describe(positions).is_err() {
            Admin::new(&bridge.brokers)?.create_positions(positions, false)?;
        }
        // Before any fence, so that a refusal disturbs no writer.
        self.plan(bridge, &again(|| Found::read(bridge, &tails, false))?.0)?;
        let to = again(|| {
            let (mut holder, found) = Holder::take_over(bridge, &tails)?;
            let (passed, to) = self.plan(bridge, &found)?;
            holder.begin_run(to.clone())?;
            match &found {
                Found::Position(_, Standing::Own | Standing::Ahead) => {}
                Found::Position(old, Standing::Inherited) => {
                    holder.position.restored_from = Some(old.cluster.clone())
                }
                Found::Records(_, None) if to == "0" => {}
                _ => holder.note_lacking(),
            }
            holder.begin(false)?;
            if let Some(after) = passed {
                holder.send_missing(&after, &to)?;
            }
            holder.commit().map(|()| to)
        })?;
        aside::say(format_args!("the writer goes on from {to}"));
        Ok(())
    }

    /// After which position outcomes are passed over, if any are, and the new position.
    fn plan(&self, bridge: &Bridge, found: &Found) -> Result<(Option<String>, String), Failure> {
        let to = bridge.replicas.resolve(&self.to)?.map_err(|refusal| refusal.to_string())?;
        // A later one would have the writer pass over what is not even published.
        if place_after(&to)[0] > bridge.replicas.look()? && self.to != "now" {
            return Err(format!("no replica has reached {to}").into());
        }
        let written = match found {
            Found::Position(_, Standing::Foreign) | Found::Records(_, None) => return Ok((None, to)),
            Found::Position(_, Standing::Undone(restored)) => restored.to_string(),
            Found::Position(position, _) => position.after.clone(),
            Found::Records(_, Some((_, place))) => position_of(*place),
        };
        if place_after(&to) < place_after(&written) && !self.repeat {
            return Err(format!(
                "Kafka has the outcomes through {written}. To write those after {to} again, add --repeat"
            )
            .into());
        }
        Ok((Some(written).filter(|written| place_after(written) < place_after(&to)), to))
    }
}
