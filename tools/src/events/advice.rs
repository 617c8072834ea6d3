//! The option that cures a domain's refusal of a row.

use serde_json::Value;

use super::EventFile;
use super::exact::Factor;
use super::given::{GivenEvent, What};
use super::kinds::{Kind, Target};
use super::names::advice_on_empty;
use super::run_keys::quoted;
use crate::shown::shown;

impl EventFile {
    /// A domain's refusal of one of its events, and the option that would mend it.
    #[must_use]
    pub fn with_advice(&self, event: &GivenEvent, refusal: &str) -> String {
        let mut members = Vec::new();
        if let (What::Event(json), Some(row)) = (&event.what, &self.table.each_row) {
            leaves(String::new(), &json[&row.event], &mut members);
        }
        let is_named =
            |name: &str| refusal.contains(&format!("{}:", name.rsplit('.').next().unwrap_or(name)));
        let mut named = members.iter().filter(|(name, _)| is_named(name));
        match named.find_map(|(name, value)| self.advice(name, value)) {
            Some(advice) => format!("{refusal}. {advice}"),
            None => refusal.to_owned(),
        }
    }

    fn advice(&self, member: &str, value: &Value) -> Option<String> {
        let setting = self.table.set.iter().find(|setting| setting.member == member);
        let column = setting.map_or(Some(member), |setting| setting.columns().next());
        let kind = Target::of(&self.schema, member).kind;
        if value.is_null() {
            let example = if matches!(kind, Kind::Whole { .. } | Kind::Decimal) { "0" } else { "TEXT" };
            return Some(format!(
                "The column {} is empty: {}",
                shown(column?),
                advice_on_empty(column?, example)
            ));
        }
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let derive = || {
            let given = setting.and_then(|setting| setting.given.split_once('='));
            let source = given.map_or_else(|| format!("{{{member}}}"), |(_, source)| source.to_owned());
            // The fields of a key that stand before the first cell stay as they are.
            let fixed = source.split('{').next().unwrap_or_default();
            let (fields, rest) = source.split_at(fixed.rfind(':').map_or(0, |colon| colon + 1));
            format!(
                "To derive an id from it, give --set {}",
                quoted(format!("{member}={fields}uuid({rest})"))
            )
        };
        match kind {
            Kind::Whole { .. } | Kind::Unknown if has_decimals(&text) => {
                self.advice_on_fraction(column?, value)
            }
            Kind::Whole { is_signed: false } if text.starts_with('-') => {
                let [one, other] = self.opposites()?;
                Some(format!("To send a negative amount the other way, give --swap {member}={one},{other}"))
            }
            Kind::Text { bytes_max } if text.len() > bytes_max => {
                Some(format!("To shorten it, give --cut {member}"))
            }
            Kind::Name { bytes_max: Some(most), .. } if text.len() > most && most >= UUID_BYTES => {
                Some(derive())
            }
            Kind::Uuid => Some(derive()),
            Kind::Time if !text.ends_with('Z') => {
                Some("Name the table's zone, as in --time-zone UTC or --time-zone Europe/Berlin".to_owned())
            }
            _ => None,
        }
    }

    fn advice_on_fraction(&self, column: &str, value: &Value) -> Option<String> {
        let digits =
            value.as_f64().map_or_else(|| value.as_str().map(str::to_owned), |it| Some(it.to_string()))?;
        let scale = self.table.scale.iter().find(|(other, _)| other.eq_ignore_ascii_case(column));
        let given = scale.map_or(Factor::ONE, |(_, scale)| scale.fixed());
        // 5.50 has lost its zero here, and is not meant in tenths.
        let zeros = "0".repeat(digits.split_once('.')?.1.len().max(if scale.is_none() { 2 } else { 1 }));
        let rounding = format!("To round it, give --round {}", quoted(column.to_owned()));
        Some(match format!("{given}{zeros}").parse::<Factor>() {
            Ok(factor) => format!(
                "{rounding}. To count in smaller units, multiply the column: --scale {}",
                quoted(format!("{column}={factor}"))
            ),
            Err(()) => rounding,
        })
    }

    /// Two members of the event that name entities of one kind, such as its debit and its credit.
    fn opposites(&self) -> Option<[&str; 2]> {
        let members = self.schema["properties"].as_object()?;
        members.iter().filter(|(_, schema)| schema["x-entity"].is_string()).find_map(|(one, schema)| {
            let other =
                members.iter().find(|(other, it)| *other != one && it["x-entity"] == schema["x-entity"])?;
            Some([one.as_str(), other.0.as_str()])
        })
    }
}

/// Collects the plain values of an event, each with the name that `--set` has for it.
fn leaves<'a>(name: String, json: &'a Value, out: &mut Vec<(String, &'a Value)>) {
    let within = |step: &str| if name.is_empty() { step.to_owned() } else { format!("{name}.{step}") };
    match json {
        Value::Object(members) => members.iter().for_each(|(step, inner)| leaves(within(step), inner, out)),
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(at, inner)| leaves(within(&at.to_string()), inner, out));
        }
        plain => out.push((name, plain)),
    }
}

fn has_decimals(text: &str) -> bool {
    text.parse::<f64>().is_ok() && (text.contains('.') || text.contains("e-"))
}

const UUID_BYTES: usize = 36;
