//! What the options make of a table's columns. An option that would have no effect is refused.

use jiff::civil::DateTime;

use super::EventFile;
use super::column::undecoded;
use super::csv_out::ADDED;
use super::header::Header;
use super::ids::RowId;
use super::kinds::Kind;
use super::member::{Member, OF_THE_ROW, currency_beside};
use super::rows::Row;
use super::table_flags::{Setting, Swap, TableFlags};
use super::text::is_undecoded;
use super::times::{Moment, as_local};
use crate::shown::shown;

pub(super) struct Plan<'a> {
    /// The members of the domain's event, by name.
    pub(super) of_event: Vec<Member<'a>>,
    /// Those that say something about the event: see [`OF_THE_ROW`].
    pub(super) of_row: Vec<Member<'a>>,
    /// A member stands within another one.
    pub(super) is_nested: bool,
    /// Where `of_event` has the amount of each `--swap`, and its two members.
    pub(super) swaps: Vec<[usize; 3]>,
    /// And each amount that has a currency beside it, with that.
    pub(super) currencies: Vec<[usize; 2]>,
    /// The column of `--order-by`.
    pub(super) order: Option<usize>,
    /// How many columns a file of rejects has before the table's own.
    pub(super) added: usize,
    /// Those of `--text`.
    pub(super) texts: Vec<usize>,
    /// Each column of `--skip`, with its text in lower case.
    skipped: Vec<(usize, String)>,
}

impl<'a> Plan<'a> {
    /// Adds each `rowid(…)` to `row_ids`.
    pub(super) fn of(
        header: &Header,
        file: &'a EventFile,
        row_ids: &mut Vec<RowId>,
    ) -> Result<Plan<'a>, String> {
        let flags = &file.table;
        let mut settings = settings(header, flags);
        if let Some(name) = settings.iter().map(|setting| &setting.member).find(|name| is_undecoded(name)) {
            return Err(undecoded(name, name));
        }
        let mut member_of = |setting: &Setting| Member::of(setting, header, file, row_ids);
        settings.sort_by(|one, other| one.member.cmp(&other.member));
        let mut members = settings.iter().map(&mut member_of).collect::<Result<Vec<Member<'a>>, String>>()?;
        let amounts = members.iter().filter(|member| member.is_amount());
        let beside: Vec<String> = amounts.filter_map(|it| currency_beside(&it.name, &file.schema)).collect();
        for name in beside {
            if let Err(at) = members.binary_search_by(|member| member.name.cmp(&name)) {
                members.insert(at, member_of(&Setting::empty(name))?);
            }
        }
        if let Some(pair) = members.windows(2).find(|pair| pair[0].name == pair[1].name) {
            return Err(format!("the member {} is set twice", shown(&pair[0].name)));
        }
        check_columns(header, flags, &members)?;
        check_members(flags, &members)?;
        let (of_row, of_event): (Vec<Member<'a>>, Vec<Member<'a>>) =
            members.into_iter().partition(|member| OF_THE_ROW.contains(&member.name.as_str()));
        let skipped =
            flags.skip.iter().map(|(column, text)| Ok((header.place(column)?, text.to_lowercase())));
        Ok(Plan {
            is_nested: of_event.iter().any(|member| member.target.path.len() > 1 || member.target.is_item()),
            swaps: flags.swap.iter().map(|swap| swapped(swap, &of_event)).collect::<Result<_, _>>()?,
            currencies: (0..of_event.len()).filter_map(|at| with_currency(at, &of_event, file)).collect(),
            order: flags.order_by.as_ref().map(|by| header.place(&by.column)).transpose()?,
            skipped: skipped.collect::<Result<_, String>>()?,
            added: header.added(),
            texts: flags.text.iter().map(|column| header.place(column)).collect::<Result<_, _>>()?,
            of_event,
            of_row,
        })
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &Member<'a>> {
        self.of_event.iter().chain(&self.of_row)
    }

    /// The time by which `--order-by` sorts a row: all that its event gets with this column, or else the cell's.
    pub(super) fn time_of(&self, row: &Row, place: usize, flags: &TableFlags) -> Result<DateTime, String> {
        let mut members = self.of_event.iter().filter(|member| member.places().contains(&place));
        let text =
            members.find_map(|member| member.time_in(row)).unwrap_or_else(|| Ok(as_local(row.typed(place))));
        let moment = text.and_then(|text| Moment::of(text.trim(), flags));
        moment.map(|moment| moment.in_utc()).map_err(|why| format!("--order-by: {why}"))
    }

    /// The columns in which a character that cannot be decoded may hide a text of `--skip`.
    pub(super) fn skipped_beyond_ascii(&self) -> impl Iterator<Item = usize> {
        self.skipped.iter().filter(|(_, text)| !text.is_ascii()).map(|(place, _)| *place)
    }

    pub(super) fn skips(&self, row: &Row) -> bool {
        self.skipped.iter().any(|(place, text)| row.cell(*place).to_lowercase() == *text)
    }
}

/// Without `--set`, each column is the member of its name.
fn settings(header: &Header, flags: &TableFlags) -> Vec<Setting> {
    if !flags.set.is_empty() {
        return flags.set.clone();
    }
    let is_member =
        |column: &&str| !column.is_empty() && !ADDED.contains(column) && !is_gathering(header, flags, column);
    header.row().cells().filter(is_member).map(Setting::of).collect()
}

fn is_gathering(header: &Header, flags: &TableFlags, column: &str) -> bool {
    flags.all_by.as_ref().is_some_and(|by| header.place(by) == header.place(column))
}

fn check_columns(header: &Header, flags: &TableFlags, members: &[Member<'_>]) -> Result<(), String> {
    let is_used = |place: usize| members.iter().any(|member| member.places().contains(&place));
    flags.round.iter().try_for_each(|column| header.place(column).map(drop))?;
    let mut named = Vec::new();
    let scaled = flags.scale.iter().map(|(column, _)| (column, false));
    for (column, is_text) in scaled.chain(flags.text.iter().map(|column| (column, true))) {
        let place = header.place(column)?;
        if !is_used(place) && !is_text {
            return Err(format!("--scale names the column {}, and no --set uses it", shown(column)));
        }
        if named.contains(&(place, is_text)) {
            return Err(format!("--scale or --text names the column {} twice", shown(column)));
        }
        named.push((place, is_text));
    }
    for (column, _) in &flags.empty {
        if !is_used(header.place(column)?) {
            return Err(format!("--empty names the column {}, and no --set uses it", shown(column)));
        }
    }
    Ok(())
}

fn check_members(flags: &TableFlags, members: &[Member<'_>]) -> Result<(), String> {
    let is_text = |name: &String| {
        members.iter().any(|it| it.name == *name && matches!(it.target.kind, Kind::Text { .. }))
    };
    if let Some(name) = flags.cut.iter().find(|name| !is_text(name)) {
        return Err(format!(
            "--cut names {}, which is no member with a free text. Two ids that are cut may become one: write \
             uuid({{COLUMN}}) for a long one",
            shown(name)
        ));
    }
    if flags.time_zone.is_some() && flags.order_by.is_none() && !members.iter().any(Member::has_time) {
        return Err(
            "--time-zone has no effect: by the domain's schema, no member that is set is a time".to_owned()
        );
    }
    if let Some(swap) =
        flags.swap.iter().find(|swap| flags.swap.iter().filter(|it| it.amount == swap.amount).count() > 1)
    {
        return Err(format!("--swap names the amount {} twice", shown(&swap.amount)));
    }
    if flags.distinct && flags.all_by.is_some() {
        return Err(
            "--distinct would take rows out of their transactions: leave it or --all-by out".to_owned()
        );
    }
    Ok(())
}

fn with_currency(amount: usize, members: &[Member<'_>], file: &EventFile) -> Option<[usize; 2]> {
    let name =
        currency_beside(&members[amount].name, &file.schema).filter(|_| members[amount].is_amount())?;
    Some([amount, members.iter().position(|member| member.name == name)?])
}

fn swapped(swap: &Swap, members: &[Member<'_>]) -> Result<[usize; 3], String> {
    let place = |name: &String| {
        let found = members.iter().position(|member| member.name == *name);
        found.ok_or_else(|| format!("--swap names the member {}, and no --set gives it", shown(name)))
    };
    let amount = place(&swap.amount)?;
    if !members[amount].is_amount() {
        return Err(format!("--swap begins with {}, which is no number from a column", shown(&swap.amount)));
    }
    Ok([amount, place(&swap.members[0])?, place(&swap.members[1])?])
}
