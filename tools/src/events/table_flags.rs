//! How a table is to be read, as the command line says it.

use clap::Args;
use encoding_rs::Encoding;

use super::cells::Decimal;

/// How a table is read: on the command line of whatever reads events.
#[derive(Args, Clone, Debug, Default)]
pub struct TableFlags {
    /// The file is a table (CSV or a workbook), and each row is this event, such as inventory/adjust
    #[arg(long, value_name = "DOMAIN/EVENT", value_parser = row_event)]
    pub each_row: Option<RowEvent>,

    /// Which column is what, once for each member: {COLUMN} stands for what the row has there, as in item=sku:1:{SKU},
    /// and -{COLUMN} negates a number [default: each column is the member of its name]
    #[arg(long, value_name = "MEMBER=TEXT", value_parser = setting, requires = "each_row")]
    pub set: Vec<Setting>,

    /// Which mark begins the decimals in the table, where a number such as 1.000 leaves it open
    #[arg(long, value_enum, requires = "each_row")]
    pub decimal: Option<Decimal>,

    /// Multiply the numbers of a column, as in Weight=1000 for kilograms that are counted in grams
    #[arg(long, value_name = "COLUMN=FACTOR", value_parser = scale, requires = "each_row")]
    pub scale: Vec<(String, i64)>,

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

    /// The code page of a file that is neither UTF-8 nor UTF-16, such as windows-1252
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
        all.sort_unstable();
        all.join("\n")
    }
}

/// What a row is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowEvent {
    /// The domain's name or number.
    pub domain: String,
    /// What the domain calls the event.
    pub event: String,
}

/// What a member is made of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    given: String,
    pub(super) member: String,
    pub(super) parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Text(String),
    Column(String),
}

impl Setting {
    /// A column that is called as its member.
    pub(super) fn of(column: &str) -> Setting {
        let member = column.to_lowercase().replace([' ', '-'], "_");
        Setting { given: String::new(), member, parts: vec![Part::Column(column.to_owned())] }
    }

    /// The column that `--all-by` names, so that the header is looked for with it.
    pub(super) fn gathering(column: &str) -> Setting {
        Setting { given: String::new(), member: String::new(), parts: vec![Part::Column(column.to_owned())] }
    }

    /// The same without [`ROW_NUMBER`], which no header has.
    pub(super) fn of_header(&self) -> Setting {
        let parts =
            self.parts.iter().filter(|part| !matches!(part, Part::Column(column) if column == ROW_NUMBER));
        Setting { parts: parts.cloned().collect(), ..self.clone() }
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Column(column) => Some(column.as_str()),
            Part::Text(_) => None,
        })
    }
}

fn row_event(text: &str) -> Result<RowEvent, String> {
    let parts = text.split_once('/').filter(|(domain, event)| !domain.is_empty() && !event.is_empty());
    let (domain, event) = parts.ok_or("expected DOMAIN/EVENT, such as inventory/adjust")?;
    Ok(RowEvent { domain: domain.to_owned(), event: event.to_owned() })
}

fn setting(text: &str) -> Result<Setting, String> {
    let accepted = "expected MEMBER=TEXT, such as delta={Quantity} or item=sku:1:{SKU}";
    let (member, mut rest) = text.split_once('=').filter(|(member, _)| !member.is_empty()).ok_or(accepted)?;
    let mut parts = Vec::new();
    while let Some((before, column)) = rest.split_once('{') {
        let (column, after) = column.split_once('}').ok_or(accepted)?;
        parts.extend((!before.is_empty()).then(|| Part::Text(before.to_owned())));
        parts.push(Part::Column(column.trim().to_owned()));
        rest = after;
    }
    parts.extend((!rest.is_empty()).then(|| Part::Text(rest.to_owned())));
    Ok(Setting { given: text.to_owned(), member: member.trim().to_owned(), parts })
}

fn scale(text: &str) -> Result<(String, i64), String> {
    let read =
        text.rsplit_once('=').and_then(|(column, factor)| Some((column.trim(), factor.parse::<u32>().ok()?)));
    match read {
        Some((column, factor @ 1..)) => Ok((column.to_owned(), factor.into())),
        _ => Err("must be COLUMN=FACTOR with a whole factor above 0, such as Weight=1000".to_owned()),
    }
}

fn encoding(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes()).ok_or_else(|| {
        "must be a code page such as windows-1252, iso-8859-2, macintosh or shift_jis".to_owned()
    })
}

/// With `--all-by`, this column is a row's number within its transaction.
pub(super) const ROW_NUMBER: &str = "#";
