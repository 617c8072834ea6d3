//! Any domain's part of the load: events drawn from its schema.

use std::time::{SystemTime, UNIX_EPOCH};

use assize_domain::notation::{DomainName, Draw, Schema};
use assize_domain::{DomainId, DomainRegistry, Payload, StreamTime};
use serde_json::Value;

use super::super::load_plan::LoadPlan;
use super::super::rng::Rng;
use super::super::zipf::Ranks;

/// Events that a load picks from. They are encoded before it begins, because JSON would slow the sender.
#[derive(Debug)]
pub struct Drawn {
    domain: DomainId,
    events: Vec<Payload>,
}

impl Drawn {
    /// Draws events of a domain. A name that stands twice in `names` comes twice as often. Without names, all but
    /// `inspect` come equally often.
    ///
    /// # Errors
    /// What is wrong with the domain or the names, and what is accepted.
    pub fn new(
        domains: &DomainRegistry,
        name: &str,
        names: &[String],
        plan: &LoadPlan,
    ) -> Result<Drawn, String> {
        let domain: DomainId =
            DomainName::Name(name.to_owned()).find(domains).map_err(|error| error.to_string())?;
        let schema: Option<Schema> = domains.notation(domain).and_then(|notation| notation.schema());
        let all: Vec<(&str, Value)> =
            schema.ok_or_else(|| format!("{name} has no schema to draw events from"))?.for_callers().events;
        let find = |wanted: &String| {
            all.iter().find(|(name, _)| name == wanted).cloned().ok_or_else(|| {
                let known: Vec<&str> = all.iter().map(|(name, _)| *name).collect();
                format!("--events: {name} has no event '{wanted}'; expected some of {}", known.join(", "))
            })
        };
        let chosen: Vec<(&str, Value)> = match names {
            [] => all.iter().filter(|(name, _)| *name != "inspect").cloned().collect(),
            _ => names.iter().map(find).collect::<Result<_, String>>()?,
        };
        let now = StreamTime(
            SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as u64),
        );
        let mut values = Rng::new(plan.seed.unwrap_or(now.0));
        let (mut entities, ranks) = (Rng::new(values.next()), Ranks::new(plan.skew, plan.accounts as u32));
        let (below, entity) = (&mut |bound| values.below(bound), &mut || ranks.draw(entities.next()).into());
        let mut draw = Draw { below, entity, now };
        let count: usize =
            if chosen.is_empty() { 0 } else { (EVENTS_EACH * plan.accounts).clamp(EVENTS_MIN, EVENTS_MAX) };
        // A notation may refuse some of what its schema allows.
        let events: Vec<Payload> =
            (0..count).filter_map(|_| domains.event_from_json(domain, &draw.event(&chosen))?.ok()).collect();
        if events.is_empty() {
            return Err(format!("{name} accepts no event that was drawn from its schema"));
        }
        Ok(Drawn { domain, events })
    }

    /// Appends an event's payload, and returns its domain and version.
    pub(super) fn draw(&self, rng: &mut Rng, payload: &mut Vec<u8>) -> (DomainId, u16) {
        let event: &Payload = &self.events[rng.below(self.events.len() as u64) as usize];
        payload.extend_from_slice(&event.bytes);
        (self.domain, event.version)
    }
}

/// For each entity of a kind.
const EVENTS_EACH: usize = 16;
const EVENTS_MIN: usize = 1 << 12;
const EVENTS_MAX: usize = 1 << 20;
