//! How a table is to be read, as the command line says it.

use std::fmt;

use clap::{Args, ValueEnum};
use encoding_rs::Encoding;

use super::cells::Decimal;
use super::exact::Factor;
use super::money::{Sides, Sign};
use super::times::{DateOrder, Zone};

/// How a table is read: on the command line of whatever reads events.
#[derive(Args, Clone, Debug, Default)]
pub struct TableFlags {
    /// The file is a table (CSV or a workbook), and each row is this event, such as inventory/adjust
    #[arg(long, value_name = "DOMAIN/EVENT", value_parser = row_event)]
    pub each_row: Option<RowEvent>,

    /// Which column is what, once for each member: {COLUMN} stands for what the row has there, as in item=sku:1:{SKU},
    /// -{COLUMN} negates a number, and {In}-{Out} subtracts. uuid({COLUMN}) derives an id from a cell, and rowid(NAME)
    /// from the whole row [default: each column is the member of its name]
    #[arg(long, value_name = "MEMBER=TEXT", value_parser = setting, requires = "each_row")]
    pub set: Vec<Setting>,

    /// Which mark begins the decimals in the table, where a number such as 1.000 leaves it open
    #[arg(long, value_enum, requires = "each_row")]
    pub decimal: Option<Decimal>,

    /// Multiply the numbers of a column, as in Weight=1000 for kilograms that are counted in grams, or Amount=1e18.
    /// Amount={Currency} counts in the smallest unit of the currency that this column names
    #[arg(long, value_name = "COLUMN=FACTOR", value_parser = scale, requires = "each_row")]
    pub scale: Vec<(String, Scale)>,

    /// Round the numbers of this column to whole ones, after --scale; a half goes away from zero
    #[arg(long, value_name = "COLUMN", requires = "each_row")]
    pub round: Vec<String>,
    /// The sheet of a workbook [default: the only one that has the columns]
    #[arg(long, value_name = "NAME", requires = "each_row")]
    pub sheet: Option<String>,
    /// What several counts of one item mean. Only `submit` sets it.
    #[arg(skip)]
    pub repeated: Option<super::Repeated>,
    /// Take the cells of this column as they stand, also those that look like a number, a total or a missing value
    #[arg(long, value_name = "COLUMN", requires = "each_row")]
    pub text: Vec<String>,

    /// What an empty cell of this column stands for, as in Quantity=0
    #[arg(long, value_name = "COLUMN=TEXT", value_parser = column_and_text, requires = "each_row")]
    pub empty: Vec<(String, String)>,

    /// Pass over the rows that have this cell, as in Status=Pending, or Date= for a row of totals
    #[arg(long, value_name = "COLUMN=TEXT", value_parser = column_and_text, requires = "each_row")]
    pub skip: Vec<(String, String)>,

    /// Shorten a text that is too long for this member
    #[arg(long, value_name = "MEMBER", requires = "each_row")]
    pub cut: Vec<String>,

    /// A negative amount loses its minus, and two members change places, as in amount=debit,credit. Each leg of a list
    /// may have its own
    #[arg(long, value_name = "AMOUNT=MEMBER,MEMBER", value_parser = swap, requires = "each_row")]
    pub swap: Vec<Swap>,

    /// The words for money that came and money that left, in a column beside the amount, as in K,D
    #[arg(long, value_name = "CREDIT,DEBIT", value_parser = Sides::of, requires = "each_row")]
    pub sides: Option<Sides>,

    /// What an amount without a sign has, where others have a plus or CR
    #[arg(long, value_enum, value_name = "SIGN", requires = "each_row")]
    pub no_sign: Option<Sign>,

    /// What becomes of the rows that a workbook hides [default: the file is refused]
    #[arg(long, value_enum, requires = "each_row")]
    pub hidden: Option<Hidden>,

    /// The cells of a row that is longer than the header continue its last column
    #[arg(long, requires = "each_row")]
    pub long_rows: bool,

    /// The order of day, month and year, where a date such as 01/02/2026 leaves it open
    #[arg(long, value_enum, requires = "each_row")]
    pub dates: Option<DateOrder>,

    /// The zone of times that name none: UTC, an offset such as +01:00, or a name such as Europe/Berlin
    #[arg(long, value_name = "ZONE", value_parser = Zone::named, allow_hyphen_values = true, requires = "each_row")]
    pub time_zone: Option<Zone>,

    /// Send the rows by the dates of this column, the oldest first. COLUMN:newest-first or COLUMN:oldest-first says how
    /// the file lists the rows of one date [default: as it lists its dates]
    #[arg(long, value_name = "COLUMN", value_parser = OrderBy::of, requires = "each_row")]
    pub order_by: Option<OrderBy>,

    /// Of rows that make the same event, send only the first
    #[arg(long, requires = "each_row")]
    pub distinct: bool,

    /// The encoding of an old workbook, or of a text without a byte order mark, such as windows-1252 or utf-16le
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,

    /// The column whose equal cells make rows one transaction. Only a command that sends transactions sets it.
    #[arg(skip)]
    pub all_by: Option<String>,
}

impl TableFlags {
    /// The settings whose columns the header must have.
    pub(super) fn wanted(&self) -> Vec<Setting> {
        match &self.all_by {
            Some(column) => {
                self.set.iter().map(Setting::of_header).chain([Setting::gathering(column)]).collect()
            }
            None => self.set.clone(),
        }
    }

    /// The same text for flags that make the same events of a file.
    pub(super) fn fingerprint(&self) -> String {
        let event =
            self.each_row.iter().map(|RowEvent { domain, event }| format!("each-row {domain}/{event}"));
        let settings = self.set.iter().map(|setting| format!("set {}", setting.given));
        let scales = self.scale.iter().map(|(column, factor)| format!("scale {column}={factor}"));
        let mut all: Vec<String> = event.chain(settings).chain(scales).collect();
        all.extend(self.decimal.map(|decimal| format!("decimal {}", decimal.mark())));
        all.extend(self.all_by.iter().map(|column| format!("all-by {column}")));
        all.extend(self.round.iter().map(|column| format!("round {column}")));
        all.extend(self.sheet.iter().map(|sheet| format!("sheet {}", sheet.to_lowercase())));
        all.extend(self.empty.iter().map(|(column, text)| format!("empty {column}={text}")));
        all.extend(self.skip.iter().map(|(column, text)| format!("skip {column}={text}")));
        all.extend(self.cut.iter().map(|member| format!("cut {member}")));
        all.extend(self.swap.iter().map(|swap| format!("swap {}={}", swap.amount, swap.members.join(","))));
        all.extend(self.dates.map(|order| format!("dates {}", order as u8)));
        all.extend(self.time_zone.iter().map(|zone| format!("time-zone {}", zone.name)));
        all.extend(
            self.order_by
                .iter()
                .map(|by| format!("order-by {} {}", by.column, by.is_newest_first.map_or(2, u8::from))),
        );
        all.extend(self.distinct.then(|| "distinct".to_owned()));
        all.extend(self.sides.iter().map(|sides| format!("sides {},{}", sides.credit, sides.debit)));
        all.extend(self.no_sign.map(|sign| format!("no-sign {}", sign as u8)));
        all.extend((self.hidden == Some(Hidden::Skip)).then(|| "hidden skip".to_owned()));
        all.sort_unstable();
        all.join("\n")
    }
}

/// What `--scale` multiplies a column by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scale {
    /// The same in each row.
    By(Factor),
    /// The smallest units in one of the currency that this column names.
    OfCurrency(String),
}

impl fmt::Display for Scale {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scale::By(factor) => factor.fmt(f),
            Scale::OfCurrency(column) => write!(f, "{{{column}}}"),
        }
    }
}

impl Scale {
    /// A currency's factor is applied later, row by row.
    pub(super) fn fixed(&self) -> Factor {
        if let Scale::By(factor) = self { *factor } else { Factor::ONE }
    }
}

/// What `--hidden` says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Hidden {
    /// They are events like all others
    Send,
    /// They are passed over
    Skip,
}

/// What a row is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowEvent {
    /// The domain's name or number.
    pub domain: String,
    /// What the domain calls the event.
    pub event: String,
}

/// Which members change places when an amount is negative.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Swap {
    pub(super) amount: String,
    pub(super) members: [String; 2],
}

/// What `--order-by` says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderBy {
    pub(super) column: String,
    /// How the file lists the rows of one date. None lets its dates decide.
    pub(super) is_newest_first: Option<bool>,
}

impl OrderBy {
    fn of(text: &str) -> Result<OrderBy, String> {
        let (column, is_newest_first) = match text.rsplit_once(':') {
            Some((column, "newest-first")) => (column, Some(true)),
            Some((column, "oldest-first")) => (column, Some(false)),
            _ => (text, None),
        };
        match column.trim() {
            "" => Err("expected COLUMN, COLUMN:newest-first or COLUMN:oldest-first".to_owned()),
            column => Ok(OrderBy { column: column.to_owned(), is_newest_first }),
        }
    }
}

/// What a member is made of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    pub(super) given: String,
    pub(super) member: String,
    pub(super) parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Text(String),
    Column(String),
    /// These two hold only texts and columns.
    Uuid(Vec<Part>),
    RowId(Vec<Part>),
}

impl Part {
    pub(super) fn columns(&self) -> Vec<&str> {
        match self {
            Part::Text(_) => Vec::new(),
            Part::Column(column) => vec![column],
            Part::Uuid(inner) | Part::RowId(inner) => inner.iter().flat_map(Part::columns).collect(),
        }
    }

    /// A misspelt function would be a part of each id, and old rows would be booked again.
    fn unknown_function(&self) -> Option<&str> {
        let is_ours = |word: &&str| ["uuid", "rowid"].iter().any(|ours| ours.eq_ignore_ascii_case(word));
        match self {
            Part::Text(text) => text.match_indices('(').find_map(|(at, _)| {
                let attached = Some(last_word(&text[..at])).filter(|word| !word.is_empty());
                attached.or(Some(last_word(text[..at].trim_end())).filter(is_ours))
            }),
            Part::Column(_) => None,
            Part::Uuid(inner) | Part::RowId(inner) => {
                inner.iter().filter_map(Part::unknown_function).find(is_ours)
            }
        }
    }

    pub(super) fn text(&self) -> Option<&str> {
        if let Part::Text(text) = self { Some(text) } else { None }
    }
}

impl Setting {
    /// A column that is called as its member.
    pub(super) fn of(column: &str) -> Setting {
        let member = column.to_lowercase().replace([' ', '-'], "_");
        Setting { given: String::new(), member, parts: vec![Part::Column(column.to_owned())] }
    }

    /// A member that has no value of its own.
    pub(super) fn empty(member: String) -> Setting {
        Setting { given: String::new(), member, parts: Vec::new() }
    }

    /// The column that `--all-by` names, so that the header is looked for with it.
    pub(super) fn gathering(column: &str) -> Setting {
        Setting { given: String::new(), member: String::new(), parts: vec![Part::Column(column.to_owned())] }
    }

    /// The same without [`ROW_NUMBER`], which no header has.
    pub(super) fn of_header(&self) -> Setting {
        let columns = self.columns().filter(|column| *column != ROW_NUMBER);
        Setting { parts: columns.map(|column| Part::Column(column.to_owned())).collect(), ..self.clone() }
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().flat_map(Part::columns)
    }
}

fn last_word(text: &str) -> &str {
    text.rsplit(|c: char| !c.is_alphanumeric()).next().unwrap_or(text)
}

fn row_event(text: &str) -> Result<RowEvent, String> {
    let parts = text.split_once('/').filter(|(domain, event)| !domain.is_empty() && !event.is_empty());
    let (domain, event) = parts.ok_or("expected DOMAIN/EVENT, such as inventory/adjust")?;
    Ok(RowEvent { domain: domain.to_owned(), event: event.to_owned() })
}

fn setting(text: &str) -> Result<Setting, String> {
    let accepted = "expected MEMBER=TEXT, such as delta={Quantity} or item=sku:1:{SKU}";
    let (member, mut rest) = text.split_once('=').filter(|(member, _)| !member.is_empty()).ok_or(accepted)?;
    let parts = parts(&mut rest, false).ok_or(accepted)?;
    if let Some(word) = parts.iter().find_map(Part::unknown_function) {
        return Err(format!(
            "`{word}(` is no function here. There are uuid(…) and rowid(…), in lower case and not within each other. \
             For a bracket in a text, put a space before it"
        ));
    }
    Ok(Setting { given: text.to_owned(), member: member.trim().to_owned(), parts })
}

/// Takes parts off `rest`: all of them, or within an id those up to its `)`. None if a bracket is not closed.
fn parts(rest: &mut &str, is_in_id: bool) -> Option<Vec<Part>> {
    let mut all = Vec::new();
    let marks: &[&str] = if is_in_id { &["{", ")"] } else { &["{", "uuid(", "rowid("] };
    loop {
        let next = marks.iter().filter_map(|mark| Some((rest.find(mark)?, *mark))).min();
        let (at, mark) = next.unwrap_or((rest.len(), ""));
        all.extend((at > 0).then(|| Part::Text(rest[..at].to_owned())));
        *rest = &rest[at + mark.len()..];
        match mark {
            "{" => {
                let (column, after) = rest.split_once('}')?;
                all.push(Part::Column(column.trim().to_owned()));
                *rest = after;
            }
            "uuid(" => all.push(Part::Uuid(parts(rest, true)?)),
            "rowid(" => all.push(Part::RowId(parts(rest, true)?)),
            _ => return (is_in_id == (mark == ")")).then_some(all),
        }
    }
}

fn scale(text: &str) -> Result<(String, Scale), String> {
    let read = text.rsplit_once('=').and_then(|(column, factor)| {
        let scale = match factor.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
            Some(currency) => Scale::OfCurrency(currency.trim().to_owned()),
            None => Scale::By(factor.parse().ok()?),
        };
        Some((column.trim().to_owned(), scale))
    });
    read.ok_or_else(|| {
        "must be COLUMN=FACTOR with a whole factor from 1 to 1e38, such as Weight=1000, or COLUMN={CURRENCY COLUMN}"
            .to_owned()
    })
}

fn column_and_text(text: &str) -> Result<(String, String), String> {
    let (column, text) = text.split_once('=').ok_or("expected COLUMN=TEXT, where the text may be empty")?;
    Ok((column.trim().to_owned(), text.trim().to_owned()))
}

fn swap(text: &str) -> Result<Swap, String> {
    let accepted = "expected three members as AMOUNT=MEMBER,MEMBER, such as amount=debit,credit";
    let (amount, members) = text.split_once('=').ok_or(accepted)?;
    let (one, other) =
        members.split_once(',').filter(|(one, other)| one.trim() != other.trim()).ok_or(accepted)?;
    Ok(Swap {
        amount: amount.trim().to_owned(),
        members: [one, other].map(|member| member.trim().to_owned()),
    })
}

fn encoding(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
        "must be utf-16le, utf-16be, or a code page such as windows-1252, iso-8859-2, macintosh or shift_jis".to_owned()
    })
}

/// With `--all-by`, this column is a row's number within its transaction.
pub(super) const ROW_NUMBER: &str = "#";
