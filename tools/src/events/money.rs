//! Amounts as banks write them: with a currency, and with a side such as `CR` in place of a sign (U18).

use clap::ValueEnum;

use super::cells::{Decimal, has_exponent, number};
use super::exact::Exact;
use crate::shown::shown;

/// Stands behind a workbook's number whose format takes a debit for positive. A statement's debit is negative.
pub(super) const REVERSED: &str = "(positive is Dr)";

/// What a cell says.
pub(super) struct Money<'a> {
    pub(super) amount: Exact,
    pub(super) currency: Option<&'a str>,
}

impl Money<'_> {
    /// The sign that its cell shows, if any.
    pub(super) fn sign_in(&self, cell: &str) -> Option<Sign> {
        let is_credit = cell.split(|c: char| !c.is_alphabetic()).any(|word| is_debit(word) == Some(false));
        if self.amount.is_negative {
            return Some(Sign::Minus);
        }
        (is_credit || cell.contains('+') && !has_exponent(cell)).then_some(Sign::Plus)
    }
}

/// Of an amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Sign {
    /// It is money that came
    Plus,
    /// It is money that left, as on the statement of a credit card
    Minus,
}

/// What `--sides` says.
#[derive(Clone, Debug)]
pub struct Sides {
    pub(super) credit: String,
    pub(super) debit: String,
}

impl Sides {
    pub(super) fn of(text: &str) -> Result<Sides, String> {
        let words = text.to_lowercase();
        let words = words.split_once(',').map(|(credit, debit)| (credit.trim(), debit.trim()));
        let (credit, debit) =
            words.filter(|(credit, debit)| credit != debit).ok_or("expected two words, such as K,D")?;
        Ok(Sides { credit: credit.to_owned(), debit: debit.to_owned() })
    }
}

/// None if the cell is no amount.
pub(super) fn money(cell: &str, decimal: Option<Decimal>) -> Result<Option<Money<'_>>, String> {
    if let Some(amount) = number(cell, decimal)? {
        return Ok(Some(Money { amount, currency: None }));
    }
    if cell.ends_with(REVERSED) {
        return Err(format!(
            "{} shows the other side than its stored sign. Save the sheet as CSV to send the sides that it shows, \
             or remove the number format to send the signs",
            shown(cell)
        ));
    }
    let Some(last) = cell.rfind(|c: char| c.is_ascii_digit()) else { return Ok(None) };
    let mut first = cell.find(|c: char| c.is_ascii_digit()).unwrap_or(last);
    // The point of `$.50` begins the number, and that of `Rs.50` ends a word.
    if cell[..first].strip_suffix(['.', ',']).is_some_and(|before| !before.ends_with(char::is_alphabetic)) {
        first -= 1;
    }
    let Some(marks) = Marks::around(&cell[..first], &cell[last + 1..]) else { return Ok(None) };
    let digits = &cell[first..=last];
    let Some(amount) = number(&without_lakhs(digits).unwrap_or_else(|| digits.to_owned()), decimal)? else {
        return Ok(None);
    };
    let amount = amount.negated_if(marks.is_negative);
    let amount = match marks.is_debit {
        Some(is_debit) => on_side(amount, is_debit).ok_or_else(|| both_ways(cell))?,
        None => amount,
    };
    Ok(Some(Money { amount, currency: marks.currency }))
}

/// An amount whose side stands in another cell.
pub(super) fn with_side(amount: Exact, side: &str, sides: Option<&Sides>) -> Result<Exact, String> {
    let is_one_of = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(side));
    let unknown = || format!("{} is no side of an account: name both, as in --sides K,D", shown(side));
    let is_debit = match is_debit(side) {
        _ if let Some(Sides { credit, debit }) = sides => {
            let word = side.to_lowercase();
            (word == *debit || word == *credit).then_some(word == *debit).ok_or_else(unknown)?
        }
        Some(is_debit) => is_debit,
        None if is_one_of(&["D", "S", "Af", "Soll", "out", "-"]) => true,
        None if is_one_of(&["C", "H", "Bij", "Haben", "in", "+"]) => false,
        None if side.is_empty() => {
            return Err("its side is empty: say what that means, as in --empty COLUMN=DR".to_owned());
        }
        None => return Err(unknown()),
    };
    let cell = format!("{amount} {side}");
    on_side(amount, is_debit).ok_or_else(|| both_ways(&cell))
}

/// Whether a cell is the dash that a spreadsheet's accounting format shows for 0.
pub(super) fn is_dash(cell: &str) -> bool {
    matches!(cell.trim_matches(|c: char| c.is_whitespace() || is_symbol(c)), "-" | "\u{2013}" | "\u{2014}")
}

/// A statement's debit is money that left. None for a credit with a minus.
fn on_side(amount: Exact, is_debit: bool) -> Option<Exact> {
    let negates = is_debit && !amount.is_negative;
    (is_debit || !amount.is_negative).then(|| amount.negated_if(negates))
}

fn both_ways(cell: &str) -> String {
    format!("{} is a credit with a minus, so the money may have gone either way: fix the cell", shown(cell))
}

/// What stands before and behind the digits.
#[derive(Default)]
struct Marks<'a> {
    is_negative: bool,
    is_debit: Option<bool>,
    currency: Option<&'a str>,
}

impl<'a> Marks<'a> {
    /// None if anything else stands there, such as a unit.
    fn around(before: &'a str, behind: &'a str) -> Option<Marks<'a>> {
        let is_minus = |c: char| matches!(c, '-' | '\u{2212}' | '\u{2013}');
        let is_sign = |c: char| is_minus(c) || matches!(c, '+' | '(' | ')');
        // In `5,-` the dash stands for no cents.
        let behind =
            [",--", ",-", ".--", ".-"].iter().find_map(|dash| behind.strip_prefix(dash)).unwrap_or(behind);
        let signs: Vec<char> = before.chars().chain(behind.chars()).filter(|c| is_sign(*c)).collect();
        let is_negative = match signs[..] {
            [] | ['+'] => false,
            [sign] if is_minus(sign) => true,
            ['(', ')'] if before.contains('(') && behind.contains(')') => true,
            _ => return None,
        };
        let mut marks = Marks { is_negative, ..Marks::default() };
        let words = [before, behind]
            .into_iter()
            .flat_map(|text| text.split(|c: char| c.is_whitespace() || is_sign(c)));
        for word in words.filter(|word| !word.is_empty()) {
            match is_debit(word) {
                Some(side) if marks.is_debit.is_none() => marks.is_debit = Some(side),
                None if is_currency(word) => marks.currency = Some(clearer(marks.currency, word)?),
                _ => return None,
            }
        }
        Some(marks)
    }
}

/// `$5 CAD` is in CAD. None for two codes that differ.
fn clearer<'a>(known: Option<&'a str>, word: &'a str) -> Option<&'a str> {
    match known {
        Some(known) if word.ends_with(is_symbol) || word == known => Some(known),
        Some(known) if !known.ends_with(is_symbol) => None,
        _ => Some(word),
    }
}

pub(super) fn is_debit(word: &str) -> Option<bool> {
    let is_one_of =
        |words: &[&str]| words.iter().any(|it| it.eq_ignore_ascii_case(word.trim_end_matches('.')));
    if is_one_of(&["DR", "DBIT", "debit"]) {
        return Some(true);
    }
    is_one_of(&["CR", "CRDT", "credit"]).then_some(false)
}

pub(super) fn is_currency(word: &str) -> bool {
    // As in `US$` and `R$`.
    let country = word.strip_suffix(is_symbol);
    country.is_some_and(|country| {
        country.len() <= 3 && country.bytes().all(|letter| letter.is_ascii_uppercase())
    }) || CURRENCIES.split(' ').any(|known| known.eq_ignore_ascii_case(word.trim_end_matches('.')))
}

pub(super) fn is_symbol(c: char) -> bool {
    matches!(c, '$' | '£' | '¥' | '฿' | '￥' | '\u{20a0}'..='\u{20bf}')
}

/// India writes a hundred thousand as `1,00,000`.
fn without_lakhs(digits: &str) -> Option<String> {
    let whole = digits.split('.').next()?;
    let lengths: Vec<usize> = whole.split(',').map(str::len).collect();
    let [1..=2, middle @ .., 3] = &lengths[..] else { return None };
    (!middle.is_empty() && middle.iter().all(|length| *length == 2)).then(|| digits.replace(',', ""))
}

/// A list, since `2 DOZ` or `5 KGS` must not pass for 2 or 5.
const CURRENCIES: &str = "AED ARS AUD BDT BGN BHD BRL BTC CAD CHF CLP CNY COP CZK DKK EGP ETH EUR GBP GEL GHS HKD HRK HUF \
    IDR ILS INR ISK JOD JPY KES KRW KWD KZT LKR MAD MXN MYR NGN NOK NZD OMR PEN PHP PKR PLN QAR RMB RON RSD RUB SAR SEK SGD \
    THB TND TRY TWD TZS UAH UGX USD UYU VND XAF XOF ZAR Fr Ft Kč kr lei RM Rp Rs TL zł грн руб 円 元 원";
