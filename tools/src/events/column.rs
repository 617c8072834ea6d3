//! A column that a member uses, with what the options say of it.

use super::CODE_PAGE_ADVICE;
use super::cells::{Decimal, has_exponent, lost_digits, value};
use super::exact::Factor;
use super::header::Header;
use super::names::{advice_on_empty, doubt, is_error, suspicion};
use super::rows::{Cell, CellType, Row};
use super::table_flags::{ROW_NUMBER, TableFlags};
use crate::shown::shown;

pub(super) struct Column {
    pub(super) name: String,
    pub(super) place: usize,
    pub(super) scale: Option<Factor>,
    pub(super) rounds: bool,
    /// `--text` names it.
    pub(super) is_text: bool,
    /// What `--empty` puts into its empty cells.
    pub(super) filling: Option<String>,
    decimal: Option<Decimal>,
}

impl Column {
    pub(super) fn of(name: &str, header: &Header, flags: &TableFlags) -> Result<Column, String> {
        let place =
            if flags.all_by.is_some() && name == ROW_NUMBER { Row::NUMBER } else { header.place(name)? };
        let is_it = |other: &str| header.place(other) == Ok(place);
        Ok(Column {
            name: name.to_owned(),
            place,
            scale: flags.scale.iter().find(|(other, _)| is_it(other)).map(|(_, scale)| scale.fixed()),
            rounds: flags.round.iter().any(|other| is_it(other)),
            is_text: flags.text.iter().any(|other| is_it(other)),
            filling: flags.empty.iter().find(|(other, _)| is_it(other)).map(|(_, text)| text.clone()),
            decimal: flags.decimal,
        })
    }

    /// Its cell in a row. A formula that has no value is refused, whatever the member is.
    pub(super) fn cell<'a>(&'a self, row: &'a Row) -> Result<Cell<'a>, String> {
        let cell = row.typed(self.place);
        match (cell.of_type, &self.filling) {
            (CellType::Uncomputed, _) => Err(uncomputed(&self.name)),
            (CellType::Error, _) if !self.is_text => {
                Err(doubt(&self.name, cell.text, "is the error of a formula"))
            }
            (_, Some(filling)) if cell.text.is_empty() => Ok(Cell::of_text(filling)),
            _ => Ok(cell),
        }
    }

    /// The same for an amount. One that is merged over three rows may be meant once, or three times.
    pub(super) fn amount<'a>(&'a self, row: &'a Row) -> Result<Cell<'a>, String> {
        let cell = self.cell(row)?;
        match &self.filling {
            _ if !cell.is_merged || self.is_text => Ok(cell),
            Some(filling) => Ok(Cell::of_text(filling)),
            None => Err(format!(
                "{} is merged with the cell above, and may count once or in each row. --empty {} counts it once, and \
                 --text {} in each row",
                shown(cell.text),
                shown(&format!("{}=0", self.name)),
                shown(&self.name)
            )),
        }
    }

    /// A number of a sheet leaves no doubt about its mark.
    pub(super) fn decimal_of(&self, cell: Cell<'_>) -> Option<Decimal> {
        self.decimal.or((cell.of_type == CellType::Number).then_some(Decimal::Point))
    }

    pub(super) fn refusal_of_empty(&self, example: &str) -> String {
        format!("the column {} is empty. {}", shown(&self.name), advice_on_empty(&self.name, example))
    }

    /// Appends a cell as a key, which may be any text.
    pub(super) fn push_key(&self, cell: Cell<'_>, out: &mut String) -> Result<(), String> {
        if let Some(factor) = self.scale {
            match value(cell.text, self.decimal_of(cell), factor)? {
                serde_json::Value::String(digits) => out.push_str(&digits),
                other => out.push_str(&other.to_string()),
            }
            return Ok(());
        }
        if !self.is_text && has_exponent(cell.text) {
            return Err(format!(
                "{}. If it is meant so, give --text {}",
                lost_digits(cell.text),
                shown(&self.name)
            ));
        }
        out.push_str(cell.text);
        Ok(())
    }

    /// Appends a cell as a free text. `Total` may well be a description.
    pub(super) fn push_text(&self, cell: Cell<'_>, out: &mut String) -> Result<(), String> {
        if !self.is_text && is_error(cell.text) {
            return Err(doubt(&self.name, cell.text, "looks like a missing value"));
        }
        self.push_key(cell, out)
    }

    /// Appends a cell as a name, or as a part of one.
    pub(super) fn push_name(&self, cell: Cell<'_>, out: &mut String) -> Result<(), String> {
        if self.is_text || self.scale.is_some() || has_exponent(cell.text) {
            return self.push_key(cell, out);
        }
        let text = self.unwrapped(cell).text;
        let why = match cell.of_type {
            CellType::Date => {
                Some("is a date or a time in the sheet, which may have made it of a name such as 3-1")
            }
            CellType::Flag => Some("is a truth value in the sheet, and no text"),
            _ => suspicion(text),
        };
        match why {
            Some(why) => return Err(doubt(&self.name, text, why)),
            None => out.push_str(text),
        }
        Ok(())
    }

    /// Exports write `="04200"` so that a spreadsheet keeps the zero.
    pub(super) fn unwrapped<'a>(&self, cell: Cell<'a>) -> Cell<'a> {
        let inner = cell.text.strip_prefix("=\"").and_then(|inner| inner.strip_suffix('"'));
        Cell { text: inner.filter(|_| !self.is_text).unwrap_or(cell.text), ..cell }
    }
}

pub(super) fn undecoded(column: &str, cell: &str) -> String {
    format!(
        "{} in the column {} has a character that cannot be decoded, perhaps of an old code page. Fix the cell, \
         {CODE_PAGE_ADVICE}",
        shown(cell),
        shown(column)
    )
}

pub(super) fn uncomputed(column: &str) -> String {
    format!(
        "the column {} has a formula without a stored result: open the workbook in a spreadsheet, and save it again",
        shown(column)
    )
}
