//! One member of an event, made of a row's cells.

use serde_json::Value;

use super::CODE_PAGE_ADVICE;
use super::cells::{Decimal, has_exponent, is_grouped, lost_digits, value};
use super::header::Header;
use super::rows::Row;
use super::table_flags::{Part, ROW_NUMBER, Setting, TableFlags};
use crate::shown::shown;

/// A setting whose columns were found.
pub(super) struct Member {
    pub(super) name: String,
    form: Form,
    decimal: Option<Decimal>,
    /// The file is in a code page that nobody named.
    is_ascii_only: bool,
}

enum Form {
    /// A cell, which may be a number. `true` negates it.
    Cell(Column, bool),
    /// A text: each column with the fixed text before it, and the fixed text at the end.
    Joined(Vec<(String, Column)>, String),
}

struct Column {
    name: String,
    place: usize,
    scale: Option<i64>,
    rounds: bool,
    /// `--text` names it.
    is_text: bool,
}

impl Member {
    pub(super) fn of(
        setting: &Setting,
        header: &Header,
        flags: &TableFlags,
        is_ascii_only: bool,
    ) -> Result<Member, String> {
        let column = |name: &String| -> Result<Column, String> {
            let place = if flags.all_by.is_some() && name == ROW_NUMBER {
                Row::NUMBER
            } else {
                header.place(name)?
            };
            let is_it = |other: &str| header.place(other) == Ok(place);
            let scale = flags.scale.iter().find(|(other, _)| is_it(other)).map(|(_, factor)| *factor);
            Ok(Column {
                name: name.clone(),
                place,
                scale,
                rounds: flags.round.iter().any(|other| is_it(other)),
                is_text: flags.text.iter().any(|other| is_it(other)),
            })
        };
        let form = match &setting.parts[..] {
            [Part::Column(name)] => Form::Cell(column(name)?, false),
            [Part::Text(minus), Part::Column(name)] if minus == "-" && setting.member != KEY => {
                Form::Cell(column(name)?, true)
            }
            parts => {
                let (mut columns, mut fixed) = (Vec::new(), String::new());
                for part in parts {
                    match part {
                        Part::Text(text) => fixed.push_str(text),
                        Part::Column(name) => columns.push((std::mem::take(&mut fixed), column(name)?)),
                    }
                }
                Form::Joined(columns, fixed)
            }
        };
        Ok(Member { name: setting.member.clone(), form, decimal: flags.decimal, is_ascii_only })
    }

    /// The places of its columns.
    pub(super) fn places(&self) -> Vec<usize> {
        match &self.form {
            Form::Cell(column, _) => vec![column.place],
            Form::Joined(columns, _) => columns.iter().map(|(_, column)| column.place).collect(),
        }
    }

    /// Writes what a row has for it into `out`, whose text is used again.
    pub(super) fn fill(&self, row: &Row, out: &mut Value) -> Result<(), String> {
        self.write(row, out).map_err(|why| format!("{}: {why}", self.name))
    }

    fn write(&self, row: &Row, out: &mut Value) -> Result<(), String> {
        let mut text = if let Value::String(text) = out.take() { text } else { String::new() };
        text.clear();
        match &self.form {
            Form::Cell(column, negates) => {
                let cell = row.cell(column.place);
                if *negates && cell.is_empty() {
                    return Err(format!("the column {} is empty", shown(&column.name)));
                }
                let (digits, is_negative) =
                    cell.strip_prefix('-').map_or((cell, false), |digits| (digits, true));
                let is_plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
                if is_plain && column.scale.is_none() {
                    text.push_str(if is_negative == *negates { "" } else { "-" });
                    text.push_str(digits);
                } else if self.name == KEY || column.is_text && !negates {
                    // Any text is a key, also one that looks like a number.
                    self.push_name(column, cell, &mut text)?;
                } else {
                    *out =
                        value(cell, self.decimal, column.scale.unwrap_or(1) * if *negates { -1 } else { 1 })?;
                    if let Some(fraction) = out.as_f64().filter(|_| column.rounds) {
                        *out = (fraction.round() as i64).to_string().into();
                    }
                    return out.as_str().map_or(Ok(()), |text| self.check_encoding(text));
                }
            }
            Form::Joined(columns, end) => {
                for (at, (fixed, column)) in columns.iter().enumerate() {
                    let cell = row.cell(column.place);
                    let next = columns.get(at + 1).map_or(end, |(fixed, _)| fixed);
                    if cell.is_empty() {
                        return Err(format!("the column {} is empty", shown(&column.name)));
                    }
                    if next.starts_with(':') && self.name != KEY && !column.is_text && cell.contains(':') {
                        return Err(doubt(
                            &column.name,
                            cell,
                            "has a colon, which would move the rest into the next part",
                        ));
                    }
                    text.push_str(fixed);
                    self.push_name(column, cell, &mut text)?;
                }
                text.push_str(end);
            }
        }
        if !text.is_empty() {
            *out = Value::String(text);
        }
        Ok(())
    }

    /// Appends a cell as a part of a name. Any text is a name, so what a spreadsheet has made of one would become
    /// another entity in silence.
    fn push_name(&self, column: &Column, cell: &str, out: &mut String) -> Result<(), String> {
        if let Some(factor) = column.scale {
            match value(cell, self.decimal, factor)? {
                Value::String(digits) => out.push_str(&digits),
                other => out.push_str(&other.to_string()),
            }
            return Ok(());
        }
        self.check_encoding(cell)?;
        if !column.is_text && has_exponent(cell) {
            return Err(lost_digits(cell));
        }
        if column.is_text || self.name == KEY {
            out.push_str(cell);
            return Ok(());
        }
        // Exports write ="04200" so that a spreadsheet keeps the zero.
        let cell = cell.strip_prefix("=\"").and_then(|inner| inner.strip_suffix('"')).unwrap_or(cell);
        match suspicion(cell) {
            Some(why) => return Err(doubt(&column.name, cell, why)),
            None => out.push_str(cell),
        }
        Ok(())
    }

    fn check_encoding(&self, text: &str) -> Result<(), String> {
        match self.is_ascii_only && !text.is_ascii() {
            true => Err(format!(
                "{} has a letter in an old code page, and may be misread: {CODE_PAGE_ADVICE}",
                shown(text)
            )),
            false => Ok(()),
        }
    }
}

/// Refuses the cell of `--all-by` as it would a SKU: else one order would become two, or two become one.
pub(super) fn check_name(column: &str, cell: &str) -> Result<(), String> {
    match suspicion(cell) {
        _ if cell.is_empty() => Err(format!("the column {} is empty", shown(column))),
        _ if has_exponent(cell) => Err(lost_digits(cell)),
        why => why.map_or(Ok(()), |why| Err(doubt(column, cell, why))),
    }
}

fn doubt(column: &str, cell: &str, why: &str) -> String {
    format!("{} {why}. If it is meant so, give --text {}", shown(cell), shown(column))
}

/// Why a cell is probably not the name that somebody meant.
fn suspicion(cell: &str) -> Option<&'static str> {
    let is_one_of =
        |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(cell.trim_end_matches(':')));
    let is_whole = |digits: &str| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    let is_invisible =
        |c: char| c.is_control() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}' | '\u{fffd}');
    if cell.starts_with(|c: char| c.is_ascii_digit()) {
        let before_zeros = cell.strip_suffix("00").or(cell.strip_suffix('0'));
        if before_zeros.and_then(|rest| rest.strip_suffix(['.', ','])).is_some_and(is_whole) {
            return Some("looks like a whole number that a spreadsheet gave decimals");
        }
        if is_grouped(cell) {
            return Some("looks like a number with marks between its thousands");
        }
    } else if cell.chars().all(|c| ('\u{ff10}'..='\u{ff19}').contains(&c)) {
        return Some("has full-width digits");
    } else if is_one_of(&TOTALS) {
        return Some("looks like a row of totals");
    } else if is_one_of(&MISSING) {
        return Some("looks like a missing value");
    }
    cell.contains(is_invisible).then_some("has an invisible or a damaged character")
}

pub(super) const KEY: &str = "key";

const TOTALS: [&str; 11] = [
    "total",
    "totals",
    "grand total",
    "subtotal",
    "sum",
    "summe",
    "gesamt",
    "gesamtsumme",
    "gesamtergebnis",
    "totale",
    "totaal",
];

const MISSING: [&str; 10] =
    ["null", "none", "nan", "n/a", "\\N", "<NA>", "#N/A", "#REF!", "#VALUE!", "#NAME?"];
