//! Cells that are probably not the name that somebody meant. Any text is a name, so what a spreadsheet has made of one
//! would become another entity in silence.

use super::cells::{has_exponent, is_grouped, lost_digits};
use super::run_keys::quoted;
use crate::shown::{harmless, shown};

/// Refuses the cell of `--all-by` as it would a SKU: else one order would become two, or two become one.
pub(super) fn check_name(column: &str, cell: &str) -> Result<(), String> {
    match suspicion(cell) {
        _ if cell.is_empty() => Err(format!("the column {} is empty", shown(column))),
        _ if has_exponent(cell) => Err(lost_digits(cell)),
        why => why.map_or(Ok(()), |why| Err(doubt(column, cell, why))),
    }
}

pub(super) fn doubt(column: &str, cell: &str, why: &str) -> String {
    format!("{} {why}. If it is meant so, give --text {}", shown(cell), shown(column))
}

/// What cures an empty cell in this column.
pub(super) fn advice_on_empty(column: &str, example: &str) -> String {
    let option = |value: &str| harmless(&quoted(format!("{column}={value}")));
    format!("--empty {} fills such cells, and --skip {} passes over their rows", option(example), option(""))
}

/// Why a cell is probably no name.
pub(super) fn suspicion(cell: &str) -> Option<&'static str> {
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
    } else if is_one_of(cell, &MISSING) || is_error(cell) {
        return Some("looks like a missing value");
    }
    if is_total(cell) {
        return Some("looks like a row of totals");
    }
    cell.contains(is_invisible).then_some("has an invisible or a damaged character")
}

/// Whether a cell is what a spreadsheet shows for a formula that failed, or for a column that is too narrow.
pub(super) fn is_error(cell: &str) -> bool {
    let Some(word) = cell.strip_prefix('#') else {
        return cell.strip_prefix("Err:").is_some_and(|code| code.len() == 3 && code.parse::<u16>().is_ok());
    };
    let is_shouted = word.ends_with(['!', '?'])
        && word.starts_with(char::is_uppercase)
        && !word.contains(char::is_lowercase);
    is_shouted
        || word.starts_with("##") && word.trim_matches('#').is_empty()
        || is_one_of(word, &NOT_AVAILABLE)
}

/// Whether a cell is nothing but a word such as `Total`.
pub(super) fn is_word_for_total(cell: &str) -> bool {
    is_one_of(cell, &TOTALS)
}

/// A spreadsheet calls a subtotal `Leeds Total` or `Total Leeds`. `Total Gas & Power` and `Dim Sum` are names.
fn is_total(cell: &str) -> bool {
    let Some((first, rest)) = cell.split_once(' ') else { return is_one_of(cell, &TOTALS) };
    let last = rest.rsplit(' ').next().unwrap_or(rest);
    let is_label = |word: &str| is_one_of(word, &TOTALS) && !word.eq_ignore_ascii_case("sum");
    is_label(last) || last == "Ergebnis" || is_label(first) && (last == rest || rest.starts_with("for "))
}

fn is_one_of(cell: &str, words: &[&str]) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(cell.trim_end_matches(':')))
}

const TOTALS: [&str; 12] = [
    "total",
    "totals",
    "subtotal",
    "sub-total",
    "sum",
    "summe",
    "zwischensumme",
    "gesamt",
    "gesamtsumme",
    "gesamtergebnis",
    "totale",
    "totaal",
];

const MISSING: [&str; 6] = ["null", "none", "nan", "n/a", "\\N", "<NA>"];

/// What stands behind the `#` of an error that may lack a `!`.
const NOT_AVAILABLE: [&str; 8] = ["N/A", "NV", "N/D", "N/B", "REF!", "VALUE!", "NAME?", "GETTING_DATA"];
