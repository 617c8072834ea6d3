//! A member that is a number: `{Amount}`, `-{Amount}`, `{In}-{Out}` or `{Amount} {Side}` (U18).

use std::cell::OnceCell;

use serde_json::Value;

use super::cells::{no_number, number};
use super::column::Column;
use super::exact::{Exact, Factor};
use super::kinds::Kind;
use super::money::{is_dash, money, with_side};
use super::rows::{Cell, Row};
use super::table_flags::Part;
use crate::shown::shown;

pub(super) struct Amount {
    terms: Vec<Term>,
    /// The column that says credit or debit.
    side: Option<Column>,
    /// Its cells may have a currency. Where no schema says that it is a number, `5 EUR` may be a text.
    is_money: bool,
    is_decimal: bool,
    /// The first one of this pass.
    currency: OnceCell<String>,
}

struct Term {
    column: Column,
    negates: bool,
}

impl Amount {
    /// None if these parts make no number.
    pub(super) fn of(
        parts: &[Part],
        kind: &Kind,
        column: impl Fn(&str) -> Result<Column, String>,
    ) -> Result<Option<Amount>, String> {
        let term =
            |name: &str, sign: &str| column(name).map(|column| Term { column, negates: sign.trim() == "-" });
        let is_number = matches!(kind, Kind::Whole { .. } | Kind::Decimal);
        let mut side = None;
        let terms = match parts {
            _ if !is_number && *kind != Kind::Unknown => return Ok(None),
            [Part::Column(name)] => vec![term(name, "+")?],
            [Part::Text(sign), Part::Column(name)] if sign == "-" => vec![term(name, sign)?],
            [Part::Column(one), Part::Text(sign), Part::Column(other)] if is_number => match sign.trim() {
                "+" | "-" => vec![term(one, "+")?, term(other, sign)?],
                "" => {
                    side = Some(column(other)?);
                    vec![term(one, "+")?]
                }
                _ => return Ok(None),
            },
            _ => return Ok(None),
        };
        if let [one, other] = &terms[..]
            && one.column.scale != other.column.scale
        {
            let names = [one, other].map(|term| shown(&term.column.name));
            return Err(format!("{} make one amount: give both the same --scale", names.join(" and ")));
        }
        let is_money = is_number || terms[0].column.scale.is_some();
        Ok(Some(Amount {
            terms,
            side,
            is_money,
            is_decimal: *kind == Kind::Decimal,
            currency: OnceCell::new(),
        }))
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &Column> {
        self.terms.iter().map(|term| &term.column).chain(&self.side)
    }

    /// Some banks write a minus in "paid out", too. Subtracting that column would turn every payment round.
    pub(super) fn check_signs(&self, first_rows: &[Row]) -> Result<(), String> {
        let [paid_in, Term { column, negates: true }] = &self.terms[..] else { return Ok(()) };
        let amounts = first_rows.iter().map(|row| row.typed(column.place));
        let amounts = amounts.filter_map(|cell| money(cell.text, column.decimal_of(cell)).ok().flatten());
        let signs: Vec<bool> =
            amounts.filter(|it| !it.amount.is_zero()).map(|it| it.amount.is_negative).collect();
        if signs.iter().filter(|is_negative| **is_negative).count() * 2 <= signs.len() {
            return Ok(());
        }
        let sum = format!("{{{}}}+{{{}}}", paid_in.column.name, column.name);
        Err(format!(
            "the column {} has its own minus signs: write {} in --set",
            shown(&column.name),
            shown(&sum)
        ))
    }

    /// `text` is empty, and has room from the last row.
    pub(super) fn value(&self, row: &Row, mut text: String) -> Result<Value, String> {
        let [Term { column, negates }] = &self.terms[..] else { return self.sum(row) };
        let cell = column.amount(row)?;
        if cell.text.is_empty() {
            return if *negates { Err(column.refusal_of_empty("0")) } else { Ok(Value::Null) };
        }
        let digits = cell.text.strip_prefix('-').unwrap_or(cell.text);
        let is_plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if is_plain && column.scale.is_none() && self.side.is_none() {
            text.extend([if cell.text.starts_with('-') == *negates { "" } else { "-" }, digits]);
            return Ok(text.into());
        }
        let is_as_in_json =
            self.is_decimal && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        if column.is_text
            && !negates
            && self.side.is_none()
            && (!self.is_money || is_as_in_json && column.scale.is_none())
        {
            column.push_key(cell, &mut text)?;
            return Ok(text.into());
        }
        let Some(mut amount) = self.read(column, cell)? else {
            return no_number(cell.text, column.scale.unwrap_or(Factor::ONE), *negates);
        };
        if let Some(side) = &self.side {
            amount = with_side(amount, side.cell(row)?.text)?;
        }
        Ok(self.finished(amount.negated_if(*negates)))
    }

    /// An empty cell counts as 0, unless all are empty.
    fn sum(&self, row: &Row) -> Result<Value, String> {
        let mut sum = None;
        for Term { column, negates } in &self.terms {
            let cell = column.amount(row)?;
            if cell.text.is_empty() || is_dash(cell.text) {
                continue;
            }
            let amount =
                self.read(column, cell)?.ok_or_else(|| format!("{} is no number", shown(cell.text)))?;
            let more = sum.unwrap_or_else(Exact::zero).plus(amount.negated_if(*negates));
            sum = Some(more.ok_or_else(|| format!("{} has too many digits to be added", shown(cell.text)))?);
        }
        sum.map(|sum| self.finished(sum)).ok_or_else(|| self.terms[0].column.refusal_of_empty("0"))
    }

    fn read(&self, column: &Column, cell: Cell<'_>) -> Result<Option<Exact>, String> {
        if !self.is_money {
            return number(cell.text, column.decimal_of(cell));
        }
        let Some(money) = money(cell.text, column.decimal_of(cell))? else { return Ok(None) };
        if let Some(currency) = money.currency {
            let first = self.currency.get_or_init(|| currency.to_owned());
            if first != currency {
                return Err(format!(
                    "{} is in another currency than the earlier amounts in {}. --skip-bad --rejects FILE puts such rows \
                     into a file of their own",
                    shown(cell.text),
                    shown(first)
                ));
            }
        }
        Ok(Some(money.amount))
    }

    fn finished(&self, amount: Exact) -> Value {
        let scaled = amount.times(self.terms[0].column.scale.unwrap_or(Factor::ONE));
        let amount = if self.columns().any(|column| column.rounds) { scaled.rounded() } else { scaled };
        if self.is_decimal { amount.to_string().into() } else { amount.into_value() }
    }
}

/// Takes the minus off an amount, and says whether it was below zero.
pub(super) fn take_minus(amount: &mut Value) -> bool {
    if let Some(fraction) = amount.as_f64() {
        *amount = fraction.abs().into();
        return fraction < 0.0;
    }
    let Value::String(text) = amount else { return false };
    let is_negative =
        text.strip_prefix('-').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    if is_negative {
        text.remove(0);
    }
    is_negative && text.bytes().any(|digit| digit != b'0')
}
