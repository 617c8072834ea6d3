//! One member of an event, made of a row's cells as its kind asks (U15).

use assize_domain::notation::moment;
use serde_json::Value;

use super::EventFile;
use super::amount::Amount;
use super::column::Column;
use super::currency::{CURRENCY, Currencies};
use super::header::Header;
use super::ids::{RowId, push_uuid, uuid_of};
use super::kinds::{Kind, Target};
use super::names::doubt;
use super::rows::{CellType, Row};
use super::table_flags::{Part, Setting, TableFlags};
use super::times::{DateOrder, Moment, as_local};
use crate::shown::shown;

/// A setting whose columns were found.
pub(super) struct Member<'a> {
    pub(super) name: String,
    pub(super) target: Target,
    form: Form,
    file: &'a EventFile,
    /// `--cut` names it.
    cuts: bool,
    /// `assizectl list` wrote the table, so its names are right however odd they look (U12).
    is_listed: bool,
}

enum Form {
    Amount(Box<Amount>),
    Joined(Vec<Piece>),
}

enum Piece {
    Text(String),
    Cell(Column),
    Uuid(Vec<Piece>),
    /// Which of a row's ids, and the columns that it names.
    RowId(usize, Vec<Column>),
}

impl<'a> Member<'a> {
    /// Adds each `rowid(…)` of the setting to `row_ids`.
    pub(super) fn of(
        setting: &Setting,
        header: &Header,
        file: &'a EventFile,
        row_ids: &mut Vec<RowId>,
    ) -> Result<Member<'a>, String> {
        let name = setting.member.clone();
        let schema = if OF_THE_ROW.contains(&name.as_str()) { &Value::Null } else { &file.schema };
        let target = Target::of(schema, &name);
        let column = |name: &str| Column::of(name, header, &file.table);
        // Any text is a key, also one that looks like a number.
        let has_currency = currency_beside(&name, schema).is_some();
        let amount = match name.as_str() {
            KEY => None,
            _ => Amount::of(&setting.parts, &target.kind, has_currency, header, &file.table)?,
        };
        let form = match amount {
            Some(amount) => Form::Amount(Box::new(amount)),
            None => Form::Joined(pieces(&setting.parts, header, &column, row_ids)?),
        };
        let cuts = file.table.cut.contains(&name);
        Ok(Member { name, target, form, file, cuts, is_listed: header.is_of_a_list() })
    }

    /// The places of its columns.
    pub(super) fn places(&self) -> Vec<usize> {
        match &self.form {
            Form::Amount(amount) => amount.columns().map(|column| column.place).collect(),
            Form::Joined(pieces) => pieces.iter().flat_map(Piece::places).collect(),
        }
    }

    pub(super) fn is_amount(&self) -> bool {
        matches!(self.form, Form::Amount(_))
    }

    pub(super) fn currencies(&self) -> Option<&Currencies> {
        if let Form::Amount(amount) = &self.form { Some(&amount.currencies) } else { None }
    }

    /// The places of the cells that become a name, or an id by `uuid(…)`. `--text` takes a column out.
    pub(super) fn places_of_names(&self) -> Vec<usize> {
        let Form::Joined(pieces) = &self.form else { return Vec::new() };
        let is_name = matches!(self.target.kind, Kind::Name { .. } | Kind::Unknown) && !self.is_listed;
        let named = pieces.iter().flat_map(|piece| match piece {
            Piece::Uuid(inner) => &inner[..],
            _ if is_name => std::slice::from_ref(piece),
            _ => &[],
        });
        let place = |piece: &Piece| match piece {
            Piece::Cell(column) if !column.is_text => Some(column.place),
            _ => None,
        };
        named.filter_map(place).collect()
    }

    /// The time that it sends for this row, as a text. None if it is no time.
    pub(super) fn time_in(&self, row: &Row) -> Option<Result<String, String>> {
        let Form::Joined(pieces) = &self.form else { return None };
        (self.target.kind == Kind::Time).then(|| written_time(pieces, row).map(|(text, _)| text))
    }

    /// Whether it is a time, or a key that holds one.
    pub(super) fn has_time(&self) -> bool {
        match &self.target.kind {
            Kind::Name { fields, .. } => fields.contains(&Kind::Time),
            kind => *kind == Kind::Time,
        }
    }

    /// Writes what a row has for it into `out`, whose text is used again.
    pub(super) fn fill(&self, row: &Row, out: &mut Value) -> Result<(), String> {
        let mut text = if let Value::String(text) = out.take() { text } else { String::new() };
        text.clear();
        let value = match &self.form {
            Form::Amount(amount) => amount.value(row, text),
            Form::Joined(pieces) => self.joined(pieces, row, text),
        };
        *out = value.map_err(|why| format!("{}: {why}", self.name))?;
        Ok(())
    }

    fn joined(&self, pieces: &[Piece], row: &Row, mut text: String) -> Result<Value, String> {
        if let Some(column) = only_column(pieces)
            && column.filling.is_none()
            && row.cell(column.place).is_empty()
        {
            // Without its date a row of history would be booked as of today.
            let flags = &self.file.table;
            if self.target.kind == Kind::Time && (flags.dates.is_some() || flags.time_zone.is_some()) {
                return Err(column.refusal_of_empty(""));
            }
            return Ok(Value::Null);
        }
        if self.target.kind == Kind::Time {
            return time(pieces, row, &self.file.table);
        }
        for (at, piece) in pieces.iter().enumerate() {
            match piece {
                Piece::Cell(column) => self.push_cell(column, pieces, at, row, &mut text)?,
                other => self.push_other(other, row, &mut text)?,
            }
        }
        Ok(match &self.target.kind {
            Kind::Text { bytes_max } if !pieces.is_empty() => {
                if self.cuts {
                    text.truncate(text.floor_char_boundary(*bytes_max));
                }
                text.into()
            }
            _ if text.is_empty() => Value::Null,
            Kind::Flag => flag(&text).map_or_else(|| text.into(), Value::Bool),
            Kind::Word(words) if !words.contains(&text) => {
                let spelled = text.replace([' ', '-'], "_");
                words.iter().find(|word| word.eq_ignore_ascii_case(&spelled)).cloned().unwrap_or(text).into()
            }
            Kind::Compound => serde_json::from_str(&text).unwrap_or_else(|_| text.into()),
            _ => text.into(),
        })
    }

    /// Appends the cell that is the piece `at`.
    fn push_cell(
        &self,
        column: &Column,
        pieces: &[Piece],
        at: usize,
        row: &Row,
        out: &mut String,
    ) -> Result<(), String> {
        let cell = column.cell(row)?;
        let is_whole = pieces.len() == 1;
        let has_next_field = matches!(pieces.get(at + 1), Some(Piece::Text(next)) if next.starts_with(':'));
        let is_a_field =
            !is_whole && (out.is_empty() || out.ends_with(':')) && (has_next_field || at + 1 == pieces.len());
        match &self.target.kind {
            Kind::Text { .. } | Kind::Compound => column.push_text(column.unwrapped(cell), out),
            _ if cell.text.is_empty() && !is_whole => Err(column.refusal_of_empty("TEXT")),
            _ if cell.text.is_empty() => Ok(()),
            Kind::Flag | Kind::Word(_) | Kind::Uuid => column.push_key(cell, out),
            _ if self.name == KEY => column.push_key(cell, out),
            Kind::Name { fields, .. }
                if is_a_field && fields.get(out.matches(':').count()) == Some(&Kind::Time) =>
            {
                let time = time(&pieces[at..=at], row, &self.file.table)?;
                // Only the last field of a key keeps its colons.
                out.push_str(
                    &time.as_str().unwrap_or_default().replace(':', if has_next_field { "%3A" } else { ":" }),
                );
                Ok(())
            }
            _ if is_whole && self.is_listed => {
                out.push_str(cell.text);
                Ok(())
            }
            _ if column.is_text || column.scale.is_some() => column.push_name(cell, out),
            Kind::Name { has_default: true, .. } if is_whole && begins_with_number(cell.text) => Err(doubt(
                &column.name,
                cell.text,
                "begins with a number and a colon, which choose a partition. To keep them in the name, write 0: before \
                 the column in --set",
            )),
            _ if has_next_field && cell.text.contains(':') => Err(doubt(
                &column.name,
                cell.text,
                "has a colon, which would move the rest into the next part",
            )),
            _ if is_whole && cell.of_type == CellType::Number && cell.text.contains(['.', ',']) => {
                Err(doubt(
                    &column.name,
                    cell.text,
                    "is a number in the sheet, which may have dropped its last digits",
                ))
            }
            _ => column.push_name(cell, out),
        }
    }

    /// Appends a piece outside of `uuid(…)` that is no cell, or any piece inside.
    fn push_other(&self, piece: &Piece, row: &Row, out: &mut String) -> Result<(), String> {
        match piece {
            Piece::Text(text) => out.push_str(text),
            Piece::Cell(column) => match column.cell(row)? {
                cell if cell.text.is_empty() => return Err(column.refusal_of_empty("TEXT")),
                cell => column.push_name(cell, out)?,
            },
            Piece::Uuid(pieces) => {
                let mut text = String::new();
                for (at, piece) in pieces.iter().enumerate() {
                    self.push_other(piece, row, &mut text)?;
                    // Else 1 and 23 would be 12 and 3.
                    if let [Piece::Cell(_), Piece::Cell(_), ..] = pieces[at..] {
                        text.push('\0');
                    }
                }
                push_uuid(uuid_of(&text), out);
            }
            Piece::RowId(number, columns) => {
                self.check_row_id(columns, row)?;
                push_uuid(row.ids[*number], out);
            }
        }
        Ok(())
    }

    /// Refuses cells that a later export would not have again, or that many rows share by accident.
    fn check_row_id(&self, columns: &[Column], row: &Row) -> Result<(), String> {
        let Some(first) = columns.first() else { return Ok(()) };
        let mut cells = String::new();
        for column in columns {
            let cell = column.cell(row)?;
            match column.scale {
                Some(_) => cells.push_str(cell.text),
                None => column.push_text(cell, &mut cells)?,
            }
        }
        if cells.is_empty() { Err(first.refusal_of_empty("TEXT")) } else { Ok(()) }
    }
}

impl Piece {
    fn places(&self) -> Vec<usize> {
        match self {
            Piece::Text(_) => Vec::new(),
            Piece::Cell(column) => vec![column.place],
            Piece::Uuid(pieces) => pieces.iter().flat_map(Piece::places).collect(),
            Piece::RowId(_, columns) => columns.iter().map(|column| column.place).collect(),
        }
    }
}

fn pieces(
    parts: &[Part],
    header: &Header,
    column: &dyn Fn(&str) -> Result<Column, String>,
    row_ids: &mut Vec<RowId>,
) -> Result<Vec<Piece>, String> {
    let piece = |part: &Part| {
        Ok(match part {
            Part::Text(text) => Piece::Text(text.clone()),
            Part::Column(name) => Piece::Cell(column(name)?),
            Part::Uuid(inner) => Piece::Uuid(pieces(inner, header, column, row_ids)?),
            Part::RowId(inner) => {
                let columns =
                    inner.iter().flat_map(Part::columns).map(column).collect::<Result<Vec<Column>, _>>()?;
                if let Some(number) = columns.iter().find(|column| column.place == Row::NUMBER) {
                    return Err(format!(
                        "rowid() counts equal rows by itself: leave {} out",
                        shown(&number.name)
                    ));
                }
                let places = match columns.is_empty() {
                    true => (header.added()..header.row().len()).collect(),
                    false => columns.iter().map(|column| column.place).collect(),
                };
                let words = inner.iter().filter_map(Part::text).flat_map(str::split_whitespace);
                row_ids.push(RowId::new(words.collect::<Vec<&str>>().join(" "), places));
                Piece::RowId(row_ids.len() - 1, columns)
            }
        })
    };
    parts.iter().map(piece).collect()
}

/// The column whose empty cell makes the member `null`.
fn only_column(pieces: &[Piece]) -> Option<&Column> {
    match pieces {
        [Piece::Cell(column)] => Some(column),
        [Piece::Uuid(inner)] => only_column(inner),
        _ => None,
    }
}

/// The name of the member for the currency of this one, if the schema has one.
pub(super) fn currency_beside(member: &str, schema: &Value) -> Option<String> {
    let name = format!("{}{CURRENCY}", &member[..member.rfind('.').map_or(0, |point| point + 1)]);
    (name != member && Target::of(schema, &name).kind != Kind::Unknown).then_some(name)
}

/// Its text, and whether a workbook's date is a part of it.
fn written_time(pieces: &[Piece], row: &Row) -> Result<(String, bool), String> {
    let mut text = String::new();
    let mut is_of_a_sheet = false;
    for piece in pieces {
        match piece {
            Piece::Text(fixed) => text.push_str(fixed),
            Piece::Cell(column) => {
                let cell = column.cell(row)?;
                is_of_a_sheet |= cell.of_type == CellType::Date;
                text.push_str(&as_local(cell));
            }
            Piece::Uuid(_) | Piece::RowId(..) => return Err("it is a time, and no id".to_owned()),
        }
    }
    Ok((text, is_of_a_sheet))
}

/// Without a zone, a workbook's time is in UTC. Any other one stays without: its domain takes it as UTC, or refuses it.
fn time(pieces: &[Piece], row: &Row, flags: &TableFlags) -> Result<Value, String> {
    let (text, is_of_a_sheet) = written_time(pieces, row)?;
    if text.trim().is_empty() {
        return Ok(Value::Null);
    }
    if flags.time_zone.is_none()
        && flags.dates != Some(DateOrder::Unix)
        && !is_of_a_sheet
        && moment::from_lenient_text(&text).is_some()
    {
        return Ok(text.into());
    }
    Ok(match Moment::of(text.trim(), flags)? {
        Moment::Local(local) if !is_of_a_sheet => local.to_string().into(),
        moment => format!("{}Z", moment.in_utc()).into(),
    })
}

fn begins_with_number(text: &str) -> bool {
    text.split_once(':')
        .is_some_and(|(first, _)| !first.is_empty() && first.bytes().all(|byte| byte.is_ascii_digit()))
}

fn flag(text: &str) -> Option<bool> {
    let is_one_of = |words: &str| words.split(' ').any(|word| word.eq_ignore_ascii_case(text));
    let is_true = is_one_of("true yes y t 1 wahr ja vrai oui verdadero");
    (is_true || is_one_of("false no n f 0 falsch nein faux non falso")).then_some(is_true)
}

pub(super) const KEY: &str = "key";

/// Members that are not the event's own.
pub(super) const OF_THE_ROW: [&str; 3] = [KEY, "at_ms", "expect"];
