//! What a cell of a table is, as spreadsheets write it: a number with its marks, or a text.

use clap::ValueEnum;
use serde_json::Value;

use super::exact::{Exact, Factor};
use crate::shown::shown;

/// Which mark begins the decimals of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Decimal {
    /// 1.000,5 is a thousand and a half
    Comma,
    /// 1,000.5 is a thousand and a half
    Point,
}

impl Decimal {
    pub(super) fn mark(self) -> char {
        match self {
            Decimal::Comma => ',',
            Decimal::Point => '.',
        }
    }
}

/// A cell of which nobody says what it is. What is no number stays the text that it is.
pub(super) fn value(cell: &str, decimal: Option<Decimal>, factor: Factor) -> Result<Value, String> {
    match number(cell, decimal)? {
        Some(number) => Ok(number.times(factor).into_value()),
        None => no_number(cell, factor, false),
    }
}

/// None if a cell is no number. Nothing is guessed: what may be two numbers is refused, unless `decimal` decides.
pub(super) fn number(cell: &str, decimal: Option<Decimal>) -> Result<Option<Exact>, String> {
    // A row keeps space around a cell only where apostrophes guard it.
    let cell = cell.trim();
    if let Some(number) = with_exponent(cell) {
        return number.map(Some).ok_or_else(|| lost_digits(cell));
    }
    // As statements write it, the sign may follow, or be brackets.
    let in_brackets = cell.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let below_zero = cell.strip_prefix(['-', '\u{2212}']).or(cell.strip_suffix('-')).or(in_brackets);
    let (digits, negative) = match below_zero {
        Some(digits) => (digits, true),
        None => (cell.strip_prefix('+').unwrap_or(cell), false),
    };
    let is_number = digits.starts_with(|c: char| c.is_ascii_digit() || c == '.' || c == ',')
        && digits.ends_with(|c: char| c.is_ascii_digit())
        && digits.chars().all(|c| c.is_ascii_digit() || c == '.' || c == ',' || GROUPS.contains(&c));
    if !is_number {
        return Ok(None);
    }
    let (whole, fraction) = match digits.rfind(['.', ',']) {
        None => (digits, ""),
        Some(at) => match is_decimal(digits, at, decimal)? {
            true => (&digits[..at], &digits[at + 1..]),
            false => (digits, ""),
        },
    };
    let Some(whole) = ungrouped(whole, (!fraction.is_empty()).then(|| &digits[whole.len()..][..1])) else {
        return match decimal {
            // Such as a date, or the number of a version.
            None => Ok(None),
            Some(_) => Err(format!("{} is no number with this decimal mark", shown(cell))),
        };
    };
    Ok(Some(Exact::new(negative, &whole, fraction)))
}

/// Whether a spreadsheet wrote the cell with an exponent.
pub(super) fn has_exponent(cell: &str) -> bool {
    cell.contains('+') && with_exponent(cell).is_some()
}

/// Whether a cell is digits with marks between their thousands.
pub(super) fn is_grouped(cell: &str) -> bool {
    let mark = cell.chars().find(|c| !c.is_ascii_digit());
    mark.is_some_and(|mark| GROUPS.contains(&mark) || ".,".contains(mark))
        && !cell.starts_with('0')
        && ungrouped(cell, None).is_some()
}

pub(super) fn lost_digits(cell: &str) -> String {
    format!(
        "{} has lost its last digits in the spreadsheet: give the column a format without exponents, and save again",
        shown(cell)
    )
}

/// A cell that is empty, or that only a domain may read as a number, such as `0x10`.
pub(super) fn no_number(cell: &str, factor: Factor, negates: bool) -> Result<Value, String> {
    match factor {
        _ if cell.trim().is_empty() => Ok(Value::Null),
        Factor::ONE if negates => Ok(format!("-{cell}").into()),
        Factor::ONE => Ok(cell.into()),
        _ => Err(format!("{} is no number, so it cannot be scaled", shown(cell))),
    }
}

/// Whether the last mark of these digits, which is there, begins their decimals.
fn is_decimal(digits: &str, at: usize, decimal: Option<Decimal>) -> Result<bool, String> {
    let mark = if digits[at..].starts_with(',') { ',' } else { '.' };
    if let Some(decimal) = decimal {
        return Ok(decimal.mark() == mark);
    }
    let (before, after) = (&digits[..at], &digits[at + 1..]);
    if before.contains(mark) {
        return Ok(false);
    }
    let has_other = before.contains(|c: char| !c.is_ascii_digit());
    let may_be_a_group =
        after.len() == 3 && (1..=3).contains(&before.len()) && !before.starts_with('0') && !has_other;
    match may_be_a_group {
        false => Ok(true),
        true => Err(format!(
            "{} may be {} or {before}{after}: say which mark begins the decimals, with --decimal comma or \
             --decimal point",
            shown(digits),
            format!("{before}.{after}").trim_end_matches('0').trim_end_matches('.')
        )),
    }
}

/// Digits without the marks between their thousands; nothing if they stand elsewhere, or are of two kinds, or are the
/// decimal mark.
fn ungrouped(digits: &str, decimal: Option<&str>) -> Option<String> {
    let Some(mark) = digits.chars().find(|c| !c.is_ascii_digit()) else {
        return Some(if digits.is_empty() { "0".to_owned() } else { digits.to_owned() });
    };
    let mut groups = digits.split(mark);
    let first = groups.next().filter(|first| (1..=3).contains(&first.len()))?;
    let whole = groups.all(|group| group.len() == 3 && group.bytes().all(|digit| digit.is_ascii_digit()));
    let is_other = decimal.is_none_or(|decimal| !decimal.starts_with(mark));
    (whole && is_other && first.bytes().all(|digit| digit.is_ascii_digit())).then(|| digits.replace(mark, ""))
}

/// A number such as `1,25E+02`, or nothing within if the spreadsheet has cut it to what the
/// cell had room for, such as `4,00638E+12`.
fn with_exponent(cell: &str) -> Option<Option<Exact>> {
    let (mantissa, exponent) = cell.split_once(['E', 'e'])?;
    let exponent: usize = exponent.strip_prefix('+')?.parse().ok()?;
    let digits = mantissa.strip_prefix('-').unwrap_or(mantissa);
    let (whole, fraction) = digits.split_once([',', '.']).unwrap_or((digits, ""));
    if whole.len() != 1 || ![whole, fraction].concat().bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let split = fraction.split_at_checked(exponent);
    Some(split.map(|(above, below)| Exact::new(mantissa.starts_with('-'), &format!("{whole}{above}"), below)))
}

/// What stands between thousands where neither point nor comma does.
const GROUPS: [char; 6] = [' ', '\u{a0}', '\u{2009}', '\u{202f}', '\'', '\u{2019}'];

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn value(cell: &str, decimal: Option<Decimal>) -> Result<Value, String> {
        super::value(cell, decimal, Factor::ONE)
    }

    fn times(cell: &str, factor: i64) -> Option<Value> {
        let number = number(cell, None).unwrap()?.negated_if(factor < 0);
        Some(number.times(factor.abs().to_string().parse().unwrap()).into_value())
    }

    #[test]
    fn a_factor_is_exact_and_a_minus_negates() {
        for (cell, factor, is) in [
            ("2.7500", 1000, json!("2750")),
            ("1.15", 100, json!("115")),
            ("0,0015", 1000, json!(1.5)),
            ("3.00", -1, json!("-3")),
            ("-1", -1, json!("1")),
            ("(2,5)", -12, json!("30")),
            ("1.5E+01", -2, json!("-30")),
            ("4503599627370497.5", 1, json!("4503599627370497.5")),
        ] {
            assert_eq!(times(cell, factor), Some(is), "{cell}");
        }
        assert!(
            super::value("2 kg", None, "1000".parse().unwrap()).unwrap_err().contains("cannot be scaled")
        );
        assert!(value("2.500", None).unwrap_err().contains("may be 2.5 or 2500"));
    }

    #[test]
    fn a_number_is_the_same_however_a_spreadsheet_writes_it() {
        for (cell, is) in [
            ("10", json!("10")),
            (" 0010 ", json!("0010")),
            ("-5", json!("-5")),
            ("\u{2212}5", json!("-5")),
            ("5-", json!("-5")),
            ("+5", json!("5")),
            ("10,0", json!("10")),
            ("10.00", json!("10")),
            ("10,5", json!(10.5)),
            ("0,125", json!(0.125)),
            (",5", json!(0.5)),
            ("1.000.000", json!("1000000")),
            ("1.000,00", json!("1000")),
            ("1,000.50", json!(1000.5)),
            ("12 345", json!("12345")),
            ("12\u{202f}345,0", json!("12345")),
            ("1'234'567", json!("1234567")),
            ("(1.250,0)", json!("-1250")),
            ("1.0E+01", json!("10")),
            ("-1,2500E+02", json!("-125")),
            ("1,25E+01", json!(12.5)),
            ("340282366920938463463374607431768211455", json!("340282366920938463463374607431768211455")),
            ("", json!(null)),
        ] {
            assert_eq!(value(cell, None), Ok(is), "{cell:?}");
        }
    }

    #[test]
    fn what_may_be_two_numbers_is_never_guessed() {
        for (cell, comma, point) in
            [("1.000", "1000", "1"), ("1,000", "1", "1000"), ("-12.500", "-12500", "-12.5")]
        {
            let said = value(cell, None).expect_err("refused");
            assert!(said.contains("--decimal comma"), "{said}");
            let text = |decimal| value(cell, Some(decimal)).expect("a number").to_string().replace('"', "");
            assert_eq!((text(Decimal::Comma).as_str(), text(Decimal::Point).as_str()), (comma, point));
        }
        assert!(
            value("10.5", Some(Decimal::Comma)).unwrap_err().contains("no number with this decimal mark")
        );
        for cell in ["4,00638E+12", "4.00638e+12", "1E+03"] {
            assert!(value(cell, None).unwrap_err().contains("lost its last digits"), "{cell}");
        }
    }

    #[test]
    fn what_is_no_number_stays_a_text() {
        for cell in
            ["item:1:10", "12.05.2026", "1.2.3", "10 €", "5%", "12E5", "12E+05", "-", "+", "1,2,3", "(a)"]
        {
            assert_eq!(value(cell, None), Ok(json!(cell)), "{cell}");
        }
    }
}
