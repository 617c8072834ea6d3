//! Numbers as decimal digits. Money has up to 128 bits, and 1.15 times 100 is not 115 in a double.

use std::fmt;
use std::str::FromStr;

use serde_json::{Number, Value};

/// A number with all its digits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Exact {
    pub(super) is_negative: bool,
    whole: String,
    /// Without zeros at its end.
    fraction: String,
}

impl Exact {
    pub(super) fn new(is_negative: bool, whole: &str, fraction: &str) -> Exact {
        Exact { is_negative, whole: whole.to_owned(), fraction: fraction.trim_end_matches('0').to_owned() }
    }

    pub(super) fn zero() -> Exact {
        Exact::new(false, "0", "")
    }

    /// Of digits whose last `decimals` stand behind the point.
    fn of_digits(is_negative: bool, digits: &str, decimals: usize) -> Exact {
        let digits = digits.trim_start_matches('0');
        let digits = "0".repeat((decimals + 1).saturating_sub(digits.len())) + digits;
        let (whole, fraction) = digits.split_at(digits.len() - decimals);
        Exact::new(is_negative && digits.bytes().any(|digit| digit != b'0'), whole, fraction)
    }

    pub(super) fn is_zero(&self) -> bool {
        self.fraction.is_empty() && self.whole.bytes().all(|digit| digit == b'0')
    }

    pub(super) fn negated_if(self, negates: bool) -> Exact {
        Exact { is_negative: self.is_negative != negates, ..self }
    }

    pub(super) fn times(self, factor: Factor) -> Exact {
        if factor == Factor::ONE {
            return self;
        }
        let mut digits = multiply_add(&[&*self.whole, &self.fraction].concat(), factor.digits, 0);
        digits.extend(std::iter::repeat_n('0', factor.zeros));
        Exact::of_digits(self.is_negative, &digits, self.fraction.len())
    }

    /// A half goes away from zero.
    pub(super) fn rounded(self) -> Exact {
        let Some(first) = self.fraction.bytes().next() else { return self };
        Exact::of_digits(self.is_negative, &multiply_add(&self.whole, 1, u8::from(first >= b'5')), 0)
    }

    /// None if it needs more than 128 bits.
    pub(super) fn plus(self, other: Exact) -> Option<Exact> {
        if self.is_zero() || other.is_zero() {
            return Some(if other.is_zero() { self } else { other });
        }
        let decimals = self.fraction.len().max(other.fraction.len());
        let units = |it: &Exact| {
            [&*it.whole, &it.fraction, &"0".repeat(decimals - it.fraction.len())]
                .concat()
                .parse::<u128>()
                .ok()
        };
        let ours = units(&self)?;
        let theirs = units(&other)?;
        let sum = if self.is_negative == other.is_negative {
            ours.checked_add(theirs)?
        } else {
            ours.abs_diff(theirs)
        };
        let is_negative = if ours > theirs { self.is_negative } else { other.is_negative };
        Some(Exact::of_digits(is_negative, &sum.to_string(), decimals))
    }

    /// A text of digits is a number wherever a whole one is wanted. A fraction is a number of JSON, which a domain
    /// refuses in the plainest words.
    pub(super) fn into_value(self) -> Value {
        let text = self.to_string();
        if self.fraction.is_empty() {
            return text.into();
        }
        // A double that has lost the fraction would pass for a whole number.
        let double = text.parse().ok().filter(|double: &f64| double.fract() != 0.0);
        double.and_then(Number::from_f64).map_or_else(|| text.into(), Value::Number)
    }
}

impl fmt::Display for Exact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.is_negative { "-" } else { "" };
        let point = if self.fraction.is_empty() { "" } else { "." };
        write!(f, "{sign}{}{point}{}", self.whole, self.fraction)
    }
}

fn multiply_add(digits: &str, factor: u64, addend: u8) -> String {
    let mut carry = u128::from(addend);
    let mut reversed = Vec::with_capacity(digits.len());
    for digit in digits.bytes().rev() {
        carry += u128::from(digit - b'0') * u128::from(factor);
        reversed.push(char::from(b'0' + (carry % 10) as u8));
        carry /= 10;
    }
    carry.to_string().chars().chain(reversed.into_iter().rev()).collect()
}

/// What `--scale` multiplies by: a whole number above 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Factor {
    /// Without the zeros at their end.
    digits: u64,
    zeros: usize,
}

impl Factor {
    pub(super) const ONE: Factor = Factor { digits: 1, zeros: 0 };

    /// 128 bits hold no higher power of ten.
    const ZEROS_MAX: usize = 38;
}

impl FromStr for Factor {
    type Err = ();

    /// Takes `1000`, `1e3` and `10^3`.
    fn from_str(text: &str) -> Result<Factor, ()> {
        let power = text.strip_prefix("10^").map(|exponent| ("1", exponent));
        let (written, exponent) = power.or(text.split_once(['e', 'E'])).unwrap_or((text, "0"));
        let digits = written.trim_end_matches('0');
        let zeros = written.len() - digits.len() + usize::from(exponent.parse::<u8>().map_err(drop)?);
        (zeros <= Factor::ZEROS_MAX)
            .then_some(Factor { digits: digits.parse().map_err(drop)?, zeros })
            .ok_or(())
    }
}

impl fmt::Display for Factor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.digits, "0".repeat(self.zeros))
    }
}
