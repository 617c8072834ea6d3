//! A member that is a number: `{Amount}`, `-{Amount}`, `{In}-{Out}` or `{Amount} {Side}` (U18).

use std::cell;

use serde_json::Value;

use super::cells::{no_number, number};
use super::column::Column;
use super::currency::Currencies;
use super::exact::{Exact, Factor};
use super::header::Header;
use super::kinds::Kind;
use super::money::{Money, Sides, Sign, is_dash, money, with_side};
use super::rows::{Cell, Row};
use super::run_keys::quoted;
use super::table_flags::{Part, TableFlags};
use crate::shown::shown;

pub(super) struct Amount {
    terms: Vec<Term>,
    /// The column that says credit or debit.
    side: Option<Column>,
    /// Its cells may have a currency. Where no schema says that it is a number, `5 EUR` may be a text.
    is_money: bool,
    is_decimal: bool,
    /// The domain counts whole units, and no option says which.
    lacks_scale: bool,
    sides: Option<Sides>,
    no_sign: Option<Sign>,
    signs: cell::Cell<Signs>,
    pub(super) currencies: Currencies,
}

/// Which signs the amounts of a pass have had.
#[derive(Clone, Copy, Default)]
struct Signs {
    has_plus: bool,
    has_minus: bool,
    has_none: bool,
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
        has_currency: bool,
        header: &Header,
        flags: &TableFlags,
    ) -> Result<Option<Amount>, String> {
        let column = |name: &str| Column::of(name, header, flags);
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
        let first = &terms[0].column;
        let amount = Amount {
            is_money: is_number || first.scale.is_some(),
            is_decimal: *kind == Kind::Decimal,
            lacks_scale: matches!(kind, Kind::Whole { .. }) && first.scale.is_none(),
            sides: flags.sides.clone(),
            no_sign: flags.no_sign,
            signs: cell::Cell::default(),
            currencies: Currencies::of(first, has_currency, header, flags)?,
            terms,
            side,
        };
        amount.check_signs(header.below())?;
        amount.check_decimals(header.below())?;
        for (cell, money) in moneys(&amount.terms[0].column, header.below()) {
            amount.note_sign(&money, cell);
        }
        Ok(Some(amount))
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &Column> {
        self.terms.iter().map(|term| &term.column).chain(&self.side).chain(&self.currencies.column)
    }

    /// `850.00` is a whole number, and yet nobody means 850 cents.
    fn check_decimals(&self, first_rows: &[Row]) -> Result<(), String> {
        let has_cents = |cell: &str| {
            let digits = cell.trim_end_matches(|c: char| !c.is_ascii_digit());
            digits.rsplit_once(['.', ',']).is_some_and(|(_, cents)| cents.len() == 2)
        };
        let column = &self.terms[0].column;
        let mut cells = self.terms.iter().flat_map(|term| moneys(&term.column, first_rows)).peekable();
        let is_open = self.lacks_scale && !column.rounds && cells.peek().is_some();
        match is_open && cells.all(|(cell, _)| has_cents(cell)) {
            true => Err(format!(
                "the column {} has two decimals, {}",
                shown(&column.name),
                advice_on_units(column)
            )),
            false => Ok(()),
        }
    }

    fn note_sign(&self, money: &Money<'_>, cell: &str) -> Option<Sign> {
        let sign = money.sign_in(cell);
        let mut signs = self.signs.get();
        match sign {
            _ if money.amount.is_zero() => {}
            Some(Sign::Plus) => signs.has_plus = true,
            Some(Sign::Minus) => signs.has_minus = true,
            None => signs.has_none = true,
        }
        self.signs.set(signs);
        sign
    }

    /// A credit card's statement marks only the repayments.
    fn with_sign(&self, column: &Column, money: Money<'_>, cell: &str) -> Result<Exact, String> {
        let is_alone = self.terms.len() == 1 && self.side.is_none();
        if !is_alone || column.scale.is_none() && !self.is_decimal && self.no_sign.is_none() {
            return Ok(money.amount);
        }
        let sign = self.note_sign(&money, cell);
        match (self.no_sign, self.signs.get()) {
            (None, Signs { has_plus: true, has_minus: false, has_none: true }) => Err(format!(
                "some amounts of the column {} have a plus or CR, and the others have no sign. Give --no-sign minus if \
                 those are money that left, or --no-sign plus",
                shown(&column.name)
            )),
            (no_sign, _) => Ok(money.amount.negated_if(sign.is_none() && no_sign == Some(Sign::Minus))),
        }
    }

    /// Some banks write a minus in "paid out", too. Subtracting that column would turn every payment round.
    fn check_signs(&self, first_rows: &[Row]) -> Result<(), String> {
        let [paid_in, Term { column, negates: true }] = &self.terms[..] else { return Ok(()) };
        let amounts = moneys(column, first_rows).map(|(_, money)| money.amount);
        let signs: Vec<bool> = amounts.filter(|it| !it.is_zero()).map(|it| it.is_negative).collect();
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
        self.currencies.begin(row)?;
        let [Term { column, negates }] = &self.terms[..] else { return self.sum(row) };
        let cell = column.amount(row)?;
        if cell.text.is_empty() {
            return if *negates { Err(column.refusal_of_empty("0")) } else { Ok(Value::Null) };
        }
        let digits = cell.text.strip_prefix('-').unwrap_or(cell.text);
        let is_plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if is_plain && column.scale.is_none() && self.side.is_none() && self.no_sign.is_none() {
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
            if self.is_decimal {
                return Err(format!("{} is no number", shown(cell.text)));
            }
            return no_number(cell.text, column.scale.unwrap_or(Factor::ONE), *negates);
        };
        if let Some(side) = &self.side {
            amount = with_side(amount, side.cell(row)?.text, self.sides.as_ref())?;
        }
        self.finished(amount.negated_if(*negates))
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
        self.finished(sum.ok_or_else(|| self.terms[0].column.refusal_of_empty("0"))?)
    }

    fn read(&self, column: &Column, cell: Cell<'_>) -> Result<Option<Exact>, String> {
        if !self.is_money {
            return number(cell.text, column.decimal_of(cell));
        }
        let Some(money) = money(cell.text, column.decimal_of(cell))? else { return Ok(None) };
        if let Some(currency) = money.currency {
            if self.lacks_scale {
                return Err(format!("{} is money, {}", shown(cell.text), advice_on_units(column)));
            }
            self.currencies.note(currency)?;
        }
        self.with_sign(column, money, cell.text).map(Some)
    }

    fn finished(&self, amount: Exact) -> Result<Value, String> {
        let scaled = amount.times(self.currencies.factor()?);
        let amount = if self.columns().any(|column| column.rounds) { scaled.rounded() } else { scaled };
        Ok(if self.is_decimal { amount.to_string().into() } else { amount.into_value() })
    }
}

/// The cells of a column that are amounts.
fn moneys<'a>(column: &'a Column, rows: &'a [Row]) -> impl Iterator<Item = (&'a str, Money<'a>)> {
    let cells = rows.iter().map(|row| row.typed(column.place));
    cells.filter_map(|cell| Some((cell.text, money(cell.text, column.decimal_of(cell)).ok()??)))
}

fn advice_on_units(column: &Column) -> String {
    let scale = |factor: u8| quoted(format!("{}={factor}", column.name));
    format!(
        "and the domain counts whole units. --scale {} counts cents, and --scale {} takes it as it is",
        scale(100),
        scale(1)
    )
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
