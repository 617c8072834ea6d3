//! Points in time as texts (RFC 3339, in UTC, to the nanosecond). The same in nanoseconds is more than a double holds,
//! and many programs read every number of JSON as one.

use alloc::string::String;

/// Nanoseconds since the Unix epoch, as a text of one length.
#[must_use]
pub fn to_text(ns: u64) -> String {
    let mut text = String::new();
    push_text(ns, &mut text);
    text
}

/// The same at the end of `text`, for those who write many.
pub fn push_text(ns: u64, text: &mut String) {
    let (seconds, fraction) = (ns / NS, ns % NS);
    let (days, second) = (seconds / DAY, seconds % DAY);
    // Years begin in March here, so that a leap day is the last of one; 400 of them have as many days as any other 400.
    let days = days + DAYS_TO_EPOCH;
    let (era, day) = (days / 146_097, days % 146_097);
    let year = (day - day / 1_460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let day = day - (153 * month + 2) / 5 + 1;
    let (month, year) = if month < 10 { (month + 3, year) } else { (month - 9, year + 1) };
    let mut bytes: [u8; 30] = *b"0000-00-00T00:00:00.000000000Z";
    write_digits(era * 400 + year, &mut bytes[..4]);
    write_digits(month, &mut bytes[5..7]);
    write_digits(day, &mut bytes[8..10]);
    write_digits(second / 3600, &mut bytes[11..13]);
    write_digits(second / 60 % 60, &mut bytes[14..16]);
    write_digits(second % 60, &mut bytes[17..19]);
    write_digits(fraction, &mut bytes[20..29]);
    text.push_str(str::from_utf8(&bytes).unwrap_or_default());
}

/// The same back. Nothing if it is no such text, or the day is none.
#[must_use]
pub fn from_text(text: &str) -> Option<u64> {
    let (whole, fraction) = text.as_bytes().strip_suffix(b"Z")?.split_first_chunk::<19>()?;
    let fraction: &[u8] = if fraction.is_empty() { &[] } else { fraction.strip_prefix(b".")? };
    if [whole[4], whole[7], whole[10], whole[13], whole[16]] != *b"--T::" || fraction.len() > 9 {
        return None;
    }
    let (year, month, day) = (number(&whole[..4])?, number(&whole[5..7])?, number(&whole[8..10])?);
    let (hour, minute, second) = (number(&whole[11..13])?, number(&whole[14..16])?, number(&whole[17..])?);
    let is_leap: bool = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let days_of_month: u64 = match month {
        1 | 3 | 5 | 7 | 8 | 10 | 12 => 31,
        4 | 6 | 9 | 11 => 30,
        2 => 28 + u64::from(is_leap),
        _ => return None,
    };
    if !(1..=days_of_month).contains(&day) || hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let fraction: u64 = (fraction.len()..9).fold(number(fraction)?, |ns, _| ns * 10);
    let (march, year) = if month > 2 { (month - 3, year) } else { (month + 9, year.checked_sub(1)?) };
    let days = 365 * year + year / 4 - year / 100 + year / 400 + (153 * march + 2) / 5 + day;
    let days = days.checked_sub(DAYS_TO_EPOCH + 1)?;
    (days * DAY + hour * 3600 + minute * 60 + second).checked_mul(NS)?.checked_add(fraction)
}

#[inline]
fn write_digits(mut number: u64, digits: &mut [u8]) {
    for digit in digits.iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
}

#[inline]
fn number(digits: &[u8]) -> Option<u64> {
    digits
        .iter()
        .try_fold(0, |number, digit| digit.is_ascii_digit().then(|| number * 10 + u64::from(digit - b'0')))
}

const NS: u64 = 1_000_000_000;
const DAY: u64 = 86_400;

/// From the first of March of the year 0.
const DAYS_TO_EPOCH: u64 = 719_468;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_reads_back_to_the_nanosecond() {
        for (ns, text) in [
            (0, "1970-01-01T00:00:00.000000000Z"),
            (951_782_399_999_999_999, "2000-02-28T23:59:59.999999999Z"),
            (951_782_400_000_000_000, "2000-02-29T00:00:00.000000000Z"),
            (1_795_786_486_506_360_621, "2026-11-27T13:34:46.506360621Z"),
            (4_107_542_400_000_000_000, "2100-03-01T00:00:00.000000000Z"),
            (u64::MAX, "2554-07-21T23:34:33.709551615Z"),
        ] {
            assert_eq!((to_text(ns).as_str(), from_text(text)), (text, Some(ns)));
        }
        for day in 0..200_000 {
            let ns = day * DAY * NS + day;
            assert_eq!(from_text(&to_text(ns)), Some(ns));
        }
        assert_eq!(from_text("2026-11-27T13:34:46Z"), Some(1_795_786_486_000_000_000));
        assert_eq!(from_text("2026-11-27T13:34:46.5Z"), Some(1_795_786_486_500_000_000));
    }

    #[test]
    fn what_is_no_moment_is_none() {
        for text in [
            "",
            "Z",
            "2026-11-27",
            "2026-11-27T13:34:46",
            "2026-02-30T00:00:00Z",
            "2100-02-29T00:00:00Z",
            "2026-04-31T00:00:00Z",
            "2026-04-00T00:00:00Z",
            "2026-11-27T13:60:00Z",
            "2026-11-27T13:34:60Z",
            "2026-11-27 13:34:46Z",
            "2026-11-27T13:34:46,5Z",
            "2026-13-01T00:00:00Z",
            "2026-11-27T24:00:00Z",
            "1969-12-31T23:59:59Z",
            "2026-11-27T13:34:46.1234567890Z",
            "2555-01-01T00:00:00Z",
            "2026-+1-27T13:34:46Z",
            "0000-01-01T00:00:00Z",
        ] {
            assert_eq!(from_text(text), None, "{text}");
        }
    }
}
