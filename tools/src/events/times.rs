//! Dates and times as banks and spreadsheets write them, and the zone of a table (U17).

use clap::ValueEnum;
use jiff::Timestamp;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use super::rows::{Cell, CellType};
use super::table_flags::TableFlags;
use crate::shown::shown;

/// In which order a date of numbers has its day, month and year.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DateOrder {
    /// 01/02/26 is 1 February 2026
    Dmy,
    /// 01/02/26 is 2 January 2026
    Mdy,
    /// 01/02/26 is 26 February 2001
    Ymd,
    /// 1767225600 is so many seconds behind the start of 1970
    Unix,
}

/// The time zone of a table.
#[derive(Clone, Debug)]
pub struct Zone {
    pub(super) name: String,
    rules: TimeZone,
}

impl Zone {
    pub(super) fn named(name: &str) -> Result<Zone, String> {
        let rules = offset(name).map(TimeZone::fixed).or_else(|| TimeZone::get(name).ok());
        let rules = rules.ok_or("must be UTC, an offset such as +01:00, or a name such as Europe/Berlin")?;
        Ok(Zone { name: name.to_owned(), rules })
    }

    fn instant(&self, written: &Written, text: &str) -> Result<Timestamp, String> {
        let candidates = self.rules.to_ambiguous_timestamp(written.local);
        // `CET` is also the name of a zone, which has a summer time.
        if let Some(short) = written.abbreviation.as_ref().filter(|short| **short != self.name) {
            let mut both = [candidates.earlier(), candidates.later()].into_iter().flatten();
            let found = both.find(|instant| {
                self.rules.to_offset_info(*instant).abbreviation() == short
                    && self.rules.to_datetime(*instant) == written.local
            });
            return found.ok_or_else(|| {
                format!("{} has {short}, which {} has not at that time", shown(text), self.name)
            });
        }
        let (what, before, after) = match candidates.offset() {
            AmbiguousOffset::Gap { before, after } if written.has_time => ("does not exist", before, after),
            AmbiguousOffset::Fold { before, after } if written.has_time => ("occurs twice", before, after),
            // A date alone is the first moment of its day, also where the clocks change at midnight.
            _ => return candidates.compatible().map_err(|_| no_time(text)),
        };
        Err(format!(
            "{} {what} in {}, since the clocks change then: write its offset behind it, or give --time-zone {before} or \
             --time-zone {after}",
            shown(text),
            self.name
        ))
    }
}

/// What a cell says of a time.
pub(super) enum Moment {
    Known(Timestamp),
    /// Neither the cell nor an option names its zone.
    Local(DateTime),
}

impl Moment {
    /// Nothing is guessed: a date that may be two days is refused, unless `--dates` decides.
    pub(super) fn of(text: &str, flags: &TableFlags) -> Result<Moment, String> {
        if flags.dates == Some(DateOrder::Unix) {
            let known =
                text.parse::<u32>().ok().and_then(|seconds| Timestamp::from_second(seconds.into()).ok());
            return known
                .map(Moment::Known)
                .ok_or_else(|| format!("{} is no number of seconds", shown(text)));
        }
        let written = Written::of(text, flags.dates)?;
        match (written.offset, written.zone.as_ref().or(flags.time_zone.as_ref())) {
            (Some(offset), _) => {
                offset.to_timestamp(written.local).map(Moment::Known).map_err(|_| no_time(text))
            }
            (None, Some(zone)) => zone.instant(&written, text).map(Moment::Known),
            (None, None) if let Some(short) = written.abbreviation => Err(format!(
                "{} has {short}, which several zones may use: name one, as in --time-zone America/Los_Angeles or CET",
                shown(text)
            )),
            (None, None) => Ok(Moment::Local(written.local)),
        }
    }

    /// A local time counts as UTC here.
    pub(super) fn in_utc(&self) -> DateTime {
        match self {
            Moment::Known(instant) => Offset::UTC.to_datetime(*instant),
            Moment::Local(local) => *local,
        }
    }
}

/// A cell as its sheet shows it. A workbook's date has no zone, and its time of day has no date.
pub(super) fn as_local(cell: Cell<'_>) -> String {
    if cell.of_type != CellType::Date {
        return cell.text.to_owned();
    }
    if let Some(span) = cell.text.strip_prefix("PT") {
        return span.trim_end_matches('S').replace(['H', 'M'], ":");
    }
    let local = cell.text.trim_end_matches('Z');
    match local.split_once('T') {
        Some((day, time)) if day <= "1904-01-01" => time,
        Some((day, "00:00:00")) => day,
        _ => local,
    }
    .to_owned()
}

#[derive(Default)]
struct Written {
    local: DateTime,
    has_time: bool,
    /// At most one of these three follows the time: `+01:00`, `Europe/Berlin` or `CET`.
    offset: Option<Offset>,
    zone: Option<Zone>,
    abbreviation: Option<String>,
}

impl Written {
    fn of(text: &str, order: Option<DateOrder>) -> Result<Written, String> {
        let spread = spread(text);
        let whole = spread.as_deref().unwrap_or(text);
        let Some(colon) = whole.find(':') else {
            return Ok(Written { local: date(whole, text, order)?.into(), ..Written::default() });
        };
        let day = whole[..colon].trim_end_matches(|c: char| c.is_ascii_digit());
        // In `2026-12-31+01:00` the colon is that of an offset.
        if let Some(alone) = day.strip_suffix(['+', '-']) {
            let offset = offset(&whole[alone.len()..]).ok_or_else(|| no_time(text))?;
            return Ok(Written {
                local: date(alone, text, order)?.into(),
                offset: Some(offset),
                ..Written::default()
            });
        }
        let (time, zone) = time_of_day(&whole[day.len()..]).ok_or_else(|| no_time(text))?;
        let local = date(day.trim_end_matches('T'), text, order)?.to_datetime(time);
        let mut written = Written { local, has_time: true, offset: offset(zone), ..Written::default() };
        match zone {
            _ if zone.is_empty() || written.offset.is_some() => {}
            _ if zone.bytes().all(|letter| letter.is_ascii_uppercase()) => {
                written.abbreviation = Some(zone.to_owned())
            }
            _ => written.zone = Some(Zone::named(zone).map_err(|_| no_time(text))?),
        }
        Ok(written)
    }
}

/// `20261231T083000` and `20261231083000` with marks in their time of day.
fn spread(text: &str) -> Option<String> {
    let (day, rest) = text.split_at_checked(8)?;
    let (time, zone) = rest.trim_start_matches(['T', ' ']).split_at_checked(6)?;
    let is_packed = day.bytes().chain(time.bytes()).all(|digit| digit.is_ascii_digit());
    is_packed.then(|| format!("{day} {}:{}:{}{zone}", &time[..2], &time[2..4], &time[4..]))
}

/// The time at the front of a text, and what follows it.
fn time_of_day(text: &str) -> Option<(Time, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c)).unwrap_or(text.len());
    let (clock, fraction) = text[..end].split_once(['.', ',']).unwrap_or((&text[..end], ""));
    let numbers: Vec<i8> = clock.split(':').map(|digits| digits.parse().ok()).collect::<Option<_>>()?;
    let [mut hour, minute, second] = match numbers[..] {
        [hour, minute] if fraction.is_empty() => [hour, minute, 0],
        [hour, minute, second] if fraction.len() <= 9 => [hour, minute, second],
        _ => return None,
    };
    let mut rest = text[end..].trim();
    if let Some((half, zone)) = rest.split_at_checked(2)
        && !zone.starts_with(char::is_alphabetic)
        && let Some(half) = ["am", "pm"].iter().position(|known| known.eq_ignore_ascii_case(half))
    {
        hour = (1..=12).contains(&hour).then_some(hour % 12 + 12 * half as i8)?;
        rest = zone.trim();
    }
    Some((Time::new(hour, minute, second, format!("{fraction:0<9}").parse().ok()?).ok()?, rest))
}

/// Such as `Z`, `UTC`, `+01`, `-0530` or `GMT+1:00`.
fn offset(text: &str) -> Option<Offset> {
    let signed = ["UTC", "GMT", "Z"].iter().find_map(|name| text.strip_prefix(name)).unwrap_or(text).trim();
    if signed.is_empty() {
        return (!text.trim().is_empty()).then_some(Offset::UTC);
    }
    let digits = signed.strip_prefix(['+', '-'])?;
    let packed = || digits.split_at_checked(2).filter(|_| digits.len() == 4);
    let (hours, minutes) = digits.split_once(':').or_else(packed).unwrap_or((digits, "0"));
    let below = |digits: &str, limit: u8| digits.parse::<u8>().ok().filter(|it| *it < limit).map(i32::from);
    let seconds = (below(hours, 24)? * 60 + below(minutes, 60)?) * 60;
    Offset::from_seconds(if signed.starts_with('-') { -seconds } else { seconds }).ok()
}

/// The date in `day`, which is a part of `cell`.
fn date(day: &str, cell: &str, order: Option<DateOrder>) -> Result<Date, String> {
    let numbers: Vec<&str> = day.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty()).collect();
    let lower = day.to_lowercase();
    let words = lower.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    let words: Vec<&str> = words.filter(|word| !FILLERS.split(' ').any(|filler| filler == *word)).collect();
    let is_year_first = order == Some(DateOrder::Ymd);
    let found = match (&words[..], &numbers[..]) {
        ([name], &[first, last]) => {
            month_named(name).and_then(|month| match first.len() == 4 || is_year_first && last.len() < 4 {
                true => day_of(first, &month.to_string(), last),
                false => day_of(last, &month.to_string(), first),
            })
        }
        ([], &[year, month, day]) if year.len() == 4 => day_of(year, month, day),
        ([], &[first, second, third]) => return in_order([first, second, third], cell, order),
        // No month is 19 or 20, so at most one of the two readings is a date.
        ([], &[all]) if all.len() == 8 => match day_of(&all[..4], &all[4..6], &all[6..]) {
            None => return in_order([&all[..2], &all[2..4], &all[4..]], cell, order),
            found => found,
        },
        ([], &[all]) if all.len() == 6 && order.is_some() => {
            return in_order([&all[..2], &all[2..4], &all[4..]], cell, order);
        }
        ([], &[all]) if all.len() == 6 => {
            return Err(format!("{} may be several dates: give --dates dmy, mdy or ymd", shown(cell)));
        }
        _ => None,
    };
    found.ok_or_else(|| no_time(cell))
}

/// Three numbers of which the first is no year of four digits.
fn in_order([first, second, third]: [&str; 3], cell: &str, order: Option<DateOrder>) -> Result<Date, String> {
    let day_first = day_of(third, second, first);
    let month_first = day_of(third, first, second);
    let found = match order {
        Some(DateOrder::Dmy) => day_first,
        Some(DateOrder::Mdy) => month_first,
        Some(DateOrder::Ymd) => day_of(first, second, third),
        None | Some(DateOrder::Unix) => match (day_first, month_first) {
            (Some(one), Some(other)) if one != other => {
                return Err(format!(
                    "{} may be {one} or {other}: give --dates dmy or --dates mdy",
                    shown(cell)
                ));
            }
            _ => return day_first.or(month_first).ok_or_else(|| no_time(cell)),
        },
    };
    found.ok_or_else(|| format!("{} is no date in the order that --dates names", shown(cell)))
}

fn day_of(year: &str, month: &str, day: &str) -> Option<Date> {
    let year = match (year.len(), year.parse::<i16>().ok()?) {
        (2, year @ 70..) => 1900 + year,
        (2, year) => 2000 + year,
        (4, year @ 1900..2600) => year,
        _ => return None,
    };
    Date::new(year, month.parse().ok()?, day.parse().ok()?).ok()
}

/// A month's name, or at least three letters that begin the name of only one.
fn month_named(word: &str) -> Option<usize> {
    let fits = |month: &usize| MONTHS[month - 1].split(' ').any(|name| name.starts_with(word));
    let mut months = (1..=12).filter(fits);
    months.next().filter(|_| word.chars().count() >= 3 && months.next().is_none())
}

fn no_time(cell: &str) -> String {
    format!(
        "{} is not a time such as 2026-12-31, 31/12/2026 or 31 Dec 2026 08:30 +01:00. For seconds since 1970 give \
         --dates unix. If the row is no event, pass over it with --skip COLUMN=TEXT",
        shown(cell)
    )
}

/// In English, German, French, Spanish, Italian, Dutch and Portuguese.
const MONTHS: [&str; 12] = [
    "january januar jänner janvier enero gennaio januari janeiro",
    "february februar février febrero febbraio februari fevereiro",
    "march märz mrz mars marzo maart mrt março",
    "april avril abril aprile",
    "may mai mayo maggio mei maio",
    "june juni juin junio giugno junho",
    "july juli juillet julio luglio julho",
    "august août agosto augustus",
    "september septembre septiembre settembre setembro",
    "october oktober octobre octubre ottobre outubro",
    "november novembre noviembre novembro",
    "december dezember décembre diciembre dicembre dezembro",
];

/// Words in a date that say nothing about its day.
const FILLERS: &str = "st nd rd th of at de mon tue wed thu fri sat sun monday tuesday wednesday thursday friday saturday \
    sunday 年 月 日";
