//! `assize-kafka fill`: every entity's state goes to `states` (K33). The command only asks for it in the position. The
//! writer does it between its transactions, a page at a time, so that outcomes go on meanwhile.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use assize_api::EntityPage;
use assize_tools::aside;

use super::handover::{Found, Holder};
use super::outcome::State;
use super::position::{Place, States, place_after};
use super::records::{Output, Piece};
use super::tails::Tails;
use crate::task::again;
use crate::{Bridge, Failure};

/// The writer's part.
#[derive(Default)]
pub(super) struct Fill {
    /// The domains that are left, the present one last; none before the first page.
    domains: Option<Vec<String>>,
    /// Where its list goes on.
    from: Option<String>,
    /// By topic and key: states that are newer than the position, with their slots.
    ahead: HashMap<(usize, String), u64>,
}

impl Fill {
    /// Sends the next page in the open transaction. After the last one the position says that `states` is whole.
    pub(super) fn step(&mut self, bridge: &Bridge, holder: &mut Holder<'_>) -> Result<(), Failure> {
        let domains = match &mut self.domains {
            Some(left) => left,
            unknown => unknown.insert(filled_domains(bridge)?),
        };
        let Some(domain) = domains.last() else {
            holder.position.states = States::Whole;
            return Ok(());
        };
        let text = bridge
            .replicas
            .entities(domain, self.from.as_deref())
            .map_err(|failure| format!("filling `states`: {failure}"))?;
        let page: EntityPage<State<'_>> =
            serde_json::from_str(&text).map_err(|_| "the replica's list of entities cannot be read")?;
        let (output, mut piece) = (Output::new(bridge, bridge.out()?, &holder.domains), Piece::default());
        for state in &page.entities {
            let slot = state.slot.unwrap_or_default();
            output.push_state(domain, state, (&slot.to_string(), [slot, 0, 0, 0]), &mut piece)?;
        }
        holder.send_unchanged(&piece)?;
        let read = piece
            .records
            .iter()
            .map(|record| ((record.topic, piece.text[record.key.clone()].to_owned()), record.place[0]));
        self.ahead.extend(read);
        if page.next.is_none() {
            domains.pop();
        }
        self.from = page.next;
        Ok(())
    }

    /// Whether the topic has a later state of this entity than that of the change at `place`.
    pub(super) fn is_overtaken(&self, topic: usize, key: &str, place: Place) -> bool {
        !self.ahead.is_empty()
            && self.ahead.get(&(topic, key.to_owned())).is_some_and(|slot| place[0] <= *slot)
    }

    /// Forgets the states that the position has passed.
    pub(super) fn passed(&mut self, after: &str) {
        let [slot, ..] = place_after(after);
        self.ahead.retain(|_, of_state| *of_state >= slot);
    }
}

/// The states of a domain that it does not follow would never be brought up to date.
fn filled_domains(bridge: &Bridge) -> Result<Vec<String>, Failure> {
    let names = bridge.replicas.domain_names()?;
    let all = if names.is_empty() { bridge.domains.own_names() } else { names };
    Ok(bridge.replicas.rights()?.followed(all))
}

/// The command. It returns when the topic has all states.
pub(crate) fn fill(bridge: &Bridge) -> Result<(), Failure> {
    let out = bridge.out()?;
    let topic = out.states.as_ref().ok_or("[kafka.out] has no `states`")?;
    let rights = bridge.replicas.rights()?;
    if let Some(domain) = filled_domains(bridge)?.iter().find(|domain| !rights.has(&format!("read {domain}")))
    {
        return Err(format!(
            "the identity in [kafka] needs the right `read` for this, at least as `read {domain}`"
        )
        .into());
    }
    let tails = Tails::new(bridge)?;
    let (Found::Position(position, standing), _) = Found::read(bridge, &tails, false)? else {
        return Err("no writer has run yet: start `assize kafka serve` first".into());
    };
    position.allows(standing)?;
    again(|| {
        let (mut holder, _) = Holder::take_over(bridge, &tails)?;
        holder.position.states = States::Filling;
        holder.begin(false)?;
        holder.commit()
    })?;
    let (mut written, mut heard) = (0, Instant::now());
    while heard.elapsed() < Duration::from_secs(60) {
        match tails.position(&out.positions, written == 0)? {
            Some((position, _)) if position.states == States::Whole => {
                aside::say(format_args!("{topic} has the state of every entity"));
                return Ok(());
            }
            Some((_, at_ms)) if at_ms != written => (written, heard) = (at_ms, Instant::now()),
            // The writer may run on another host, so only its position tells how far it is.
            _ => std::thread::sleep(Duration::from_millis(200)),
        }
    }
    Err("no writer has worked for a minute: see `assizectl status`. The next one fills the topic".into())
}
