//! [`Decimal`]: a number with a fixed point.

use core::fmt;
use core::iter::Sum;
use core::ops::{Add, AddAssign, Mul, Neg, Sub, SubAssign};

use crate::Data;
use crate::data::{Note, Reader, Writer};
use crate::shape::Shape;

/// 18 digits, of which `SCALE` stand behind the point: `Decimal::<2>(1250)` is 12.50. JSON writes it as a text.
///
/// A result that does not fit panics, so the event is a `fault`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Decimal<const SCALE: u32>(pub i64);

impl<const SCALE: u32> Decimal<SCALE> {
    /// 0.
    pub const ZERO: Self = Decimal(0);

    /// 1.
    pub const ONE: Self = Decimal(10_i64.pow(SCALE));

    /// The one that JSON writes as this text. It never rounds.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        units_of(text, SCALE).map(Decimal)
    }

    /// The product at this scale. A half is rounded away from zero.
    ///
    /// # Panics
    /// When it does not fit.
    #[must_use]
    #[track_caller]
    pub fn times<const OTHER: u32>(self, factor: Decimal<OTHER>) -> Self {
        let (exact, one) = (i128::from(self.0) * i128::from(factor.0), i128::from(Decimal::<OTHER>::ONE.0));
        let Ok(units) = ((exact + exact.signum() * (one / 2)) / one).try_into() else {
            panic!("attempt to multiply with overflow")
        };
        Decimal(units)
    }
}

macro_rules! operators {
    ($($trait:ident $method:ident, $assigning:ident $assign:ident, $strict:ident;)*) => {$(
        impl<const SCALE: u32> $trait for Decimal<SCALE> {
            type Output = Self;

            #[track_caller]
            fn $method(self, other: Self) -> Self {
                Decimal(self.0.$strict(other.0))
            }
        }

        impl<const SCALE: u32> $assigning for Decimal<SCALE> {
            #[track_caller]
            fn $assign(&mut self, other: Self) {
                self.0 = self.0.$strict(other.0);
            }
        }
    )*};
}

operators! {
    Add add, AddAssign add_assign, strict_add;
    Sub sub, SubAssign sub_assign, strict_sub;
}

impl<const SCALE: u32, Count: Into<i64>> Mul<Count> for Decimal<SCALE> {
    type Output = Self;

    #[track_caller]
    fn mul(self, count: Count) -> Self {
        Decimal(self.0.strict_mul(count.into()))
    }
}

impl<const SCALE: u32> Neg for Decimal<SCALE> {
    type Output = Self;

    #[track_caller]
    fn neg(self) -> Self {
        Decimal(self.0.strict_neg())
    }
}

impl<const SCALE: u32> Sum for Decimal<SCALE> {
    fn sum<All: Iterator<Item = Self>>(all: All) -> Self {
        all.fold(Self::ZERO, Add::add)
    }
}

impl<const SCALE: u32> Data for Decimal<SCALE> {
    const SHAPE: &'static Shape = &Shape::Decimal(SCALE);

    #[inline]
    fn read<'a>(reader: &mut Reader<'a, impl Note<'a>>) -> Option<Self> {
        i64::read(reader).map(Decimal)
    }

    #[inline]
    fn write(&self, writer: &mut Writer<impl FnMut(&[u8])>) {
        self.0.write(writer);
    }
}

impl<const SCALE: u32> fmt::Display for Decimal<SCALE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", shown(self.0, SCALE))
    }
}

impl<const SCALE: u32> fmt::Debug for Decimal<SCALE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

pub(crate) fn shown(units: i64, scale: u32) -> impl fmt::Display {
    let (sign, size, one) = (if units < 0 { "-" } else { "" }, units.unsigned_abs(), 10_u64.pow(scale));
    fmt::from_fn(move |f| match scale as usize {
        0 => write!(f, "{units}"),
        digits => write!(f, "{sign}{}.{:0digits$}", size / one, size % one),
    })
}

pub(crate) fn units_of(text: &str, scale: u32) -> Option<i64> {
    let (sign, digits): (i64, &str) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let fraction: &str = fraction.trim_end_matches('0');
    let zeros: usize = (scale as usize).checked_sub(fraction.len()).filter(|_| !whole.is_empty())?;
    let mut digits = whole.chars().chain(fraction.chars()).chain(core::iter::repeat_n('0', zeros));
    digits.try_fold(0_i64, |units, digit| {
        units.checked_mul(10)?.checked_add(sign * i64::from(digit.to_digit(10)?))
    })
}
