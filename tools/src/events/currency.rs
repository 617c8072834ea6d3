//! The currency of a row's amount: where the row names it, and what follows from it (U37).

use std::cell::{Cell, OnceCell, RefCell};

use iso_currency::Currency;
use serde_json::Value;

use super::column::Column;
use super::exact::Factor;
use super::header::Header;
use super::money::is_symbol;
use super::rows::Row;
use super::run_keys::quoted;
use super::table_flags::{Scale, TableFlags};
use crate::shown::shown;

/// The member of an event that names the currency of the amounts beside it.
pub(super) const CURRENCY: &str = "currency";

/// Of a column that names each row's currency.
const TITLES: [&str; 6] = [CURRENCY, "currency code", "ccy", "währung", "devise", "moneda"];

/// Those of one member, during one pass.
pub(super) struct Currencies {
    /// The amount's column.
    amount: String,
    /// `--text` names it, so its factor holds for any currency.
    is_text: bool,
    /// None if the factor follows the currency.
    factor: Option<Factor>,
    /// Another column that names each row's.
    pub(super) column: Option<Column>,
    /// Something in the event or in the options follows it, so the rows may have several.
    may_differ: bool,
    first: OnceCell<String>,
    /// As the last row has written it; empty if it has none.
    last: RefCell<String>,
    /// The fixed factor is that of cents, or gives the smallest units of some row's currency.
    has_fitting: Cell<bool>,
}

impl Currencies {
    /// `is_in_event`: the event has a member for the currency, so a column of that title speaks of this amount.
    pub(super) fn of(
        amount: &Column,
        is_in_event: bool,
        header: &Header,
        flags: &TableFlags,
    ) -> Result<Currencies, String> {
        let scale = flags.scale.iter().find(|(column, _)| header.place(column) == Ok(amount.place));
        let (factor, column) = match scale {
            Some((_, Scale::OfCurrency(column))) => (None, Some(Column::of(column, header, flags)?)),
            _ => {
                let place = TITLES.iter().find_map(|title| header.place(title).ok());
                let title = place.filter(|_| is_in_event).map(|at| header.row().cell(at));
                let titled = title.and_then(|title| Column::of(title, header, flags).ok());
                (Some(amount.scale.unwrap_or(Factor::ONE)), titled)
            }
        };
        let column = column.filter(|column| column.place != amount.place);
        let mut named = flags.set.iter().flat_map(|setting| setting.columns());
        let is_used = column.as_ref().is_some_and(|column| {
            flags.set.is_empty() || named.any(|name| header.place(name) == Ok(column.place))
        });
        let currencies = Currencies {
            amount: amount.name.clone(),
            is_text: amount.is_text,
            factor,
            may_differ: factor.is_none() || is_used,
            column,
            first: OnceCell::new(),
            last: RefCell::default(),
            has_fitting: Cell::new(false),
        };
        let mut first_rows = header.below().iter().filter_map(|row| currencies.in_column(row));
        let is_fitting = |word: &str| factor.is_some() && units_in(word) == factor;
        currencies.has_fitting.set(is_fitting("EUR") || first_rows.any(is_fitting));
        Ok(currencies)
    }

    /// `--text` says that the column is not about this amount.
    fn in_column<'a>(&'a self, row: &'a Row) -> Option<&'a str> {
        let column = self.column.as_ref().filter(|column| !column.is_text || self.factor.is_none())?;
        Some(column.cell(row).ok()?.text).filter(|word| !word.is_empty())
    }

    /// The next row begins.
    pub(super) fn begin(&self, row: &Row) -> Result<(), String> {
        self.last.borrow_mut().clear();
        self.in_column(row).map_or(Ok(()), |word| self.note(word))
    }

    /// A cell of this row names a currency.
    pub(super) fn note(&self, word: &str) -> Result<(), String> {
        let mut last = self.last.borrow_mut();
        if !last.is_empty() {
            return if may_be(word, &last) { Ok(()) } else { Err(both(word, &last)) };
        }
        last.push_str(word);
        let first = self.first.get_or_init(|| word.to_owned());
        if self.may_differ || first == word || coded(first).is_some_and(|first| Some(first) == coded(word)) {
            return Ok(());
        }
        let advice = match &self.column {
            Some(Column { name, .. }) => format!(
                "Use that column in --set, or pass over such rows with --skip {}. If it is not about this amount, give \
                 --text {}",
                quoted(format!("{name}={word}")),
                shown(name)
            ),
            None => "Give each currency a file of its own".to_owned(),
        };
        Err(format!(
            "{} is another currency than that of the earlier amounts, {}. {advice}",
            shown(word),
            shown(first)
        ))
    }

    /// What this row's amount is multiplied by.
    pub(super) fn factor(&self) -> Result<Factor, String> {
        let last = self.last.borrow();
        let Some(factor) = self.factor else {
            return units_in(&last).ok_or_else(|| {
                format!("{} is no code such as EUR, so --scale cannot find its smallest unit", shown(&last))
            });
        };
        let column = self.column.as_ref().map_or(&self.amount, |column| &column.name);
        match units_in(&last).filter(|_| factor != Factor::ONE && !self.is_text) {
            Some(units) if units == factor => self.has_fitting.set(true),
            Some(units) if self.has_fitting.get() => {
                return Err(format!(
                    "the factor for {last} is {units}, and not {factor}: give --scale '{}={{{}}}'. If {factor} \
                     is meant, give --text {}",
                    self.amount,
                    column,
                    shown(column)
                ));
            }
            _ => {}
        }
        Ok(factor)
    }

    /// Compares this row's with what its event says. An event that names none gets it, so that its domain can compare.
    pub(super) fn settle(&self, of_event: &mut Value) -> Result<(), String> {
        let last = self.last.borrow();
        match of_event.as_str() {
            Some(said) if !last.is_empty() && !may_be(&last, said) => return Err(both(&last, said)),
            None if of_event.is_null() && !last.is_empty() => *of_event = code_of(&last)?.into(),
            _ => {}
        }
        Ok(())
    }
}

fn coded(word: &str) -> Option<Currency> {
    match word {
        "€" => Some(Currency::EUR),
        "US$" => Some(Currency::USD),
        _ => Currency::from_code(&word.to_ascii_uppercase()),
    }
}

/// A pound that is not the British one has to be named, or the domain finds that the account has another currency.
fn code_of(word: &str) -> Result<String, String> {
    match (coded(word), word) {
        (Some(currency), _) => Ok(currency.code().to_owned()),
        (None, "£") => Ok(Currency::GBP.code().to_owned()),
        // A code that ISO 4217 lacks, such as BTC.
        _ if word.len() >= 3 && word.bytes().all(|letter| letter.is_ascii_uppercase()) => Ok(word.to_owned()),
        _ => {
            Err(format!("{} names no single currency: give its code, as in --set currency=USD", shown(word)))
        }
    }
}

/// How many of its smallest units a currency has.
fn units_in(word: &str) -> Option<Factor> {
    format!("1e{}", coded(word)?.exponent()?).parse().ok()
}

/// Whether what a cell has written may be this currency. Of a word such as `kr` nothing is known.
fn may_be(written: &str, currency: &str) -> bool {
    let symbol = written.chars().next_back().filter(|last| is_symbol(*last));
    match (coded(written), coded(currency)) {
        (Some(written), Some(currency)) => written == currency,
        (None, Some(currency)) => symbol.is_none_or(|symbol| currency.symbol().symbol.contains(symbol)),
        (_, None) => true,
    }
}

fn both(written: &str, currency: &str) -> String {
    format!("the amount is in {}, and the row's currency is {}", shown(written), shown(currency))
}
