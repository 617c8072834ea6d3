//! Each row of a table as an event.

use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;

use serde_json::{Map, Value, json};

use super::amount::take_minus;
use super::column::{uncomputed, undecoded};
use super::csv_out::{PROBLEM, RETRY, ROW_IDS};
use super::encoder::{EncodedEvent, Encoder};
use super::gather::Groups;
use super::given::{self, GivenEvent, What};
use super::header::{Header, Naming};
use super::ids::{self, RowId};
use super::kinds;
use super::member::{KEY, Member};
use super::names;
use super::order::{self, Stop};
use super::plan::Plan;
use super::rows::{CellType, Row, Rows};
use super::run_keys::quoted;
use super::shape::Shape;
use super::table_flags::{Hidden, RowEvent};
use super::tally::Tally;
use super::text::is_undecoded;
use super::{EventFile, Mistake, Repeated, retries, retry_key};
use crate::shown::shown;

/// The events of a table.
pub(super) struct Table<'a> {
    file: &'a EventFile,
    /// The last mistake was not one row's, so nothing after it can be read.
    pub(super) is_broken: bool,
    /// The columns [`RETRY`] and [`ROW_IDS`].
    retry: Option<usize>,
    kept_ids: Option<usize>,
    rows: Rows<'a>,
    /// The rows of the header, as a file of rejects repeats them.
    pub(super) head: Vec<Row>,
    shape: Shape,
    row: Row,
    plan: Plan<'a>,
    row_ids: Vec<RowId>,
    /// Every column that has a say in an event. Only these must be decoded whole.
    decoded: Vec<usize>,
    /// Each row is written over the last, so that none builds a tree of JSON.
    event: GivenEvent,
    /// Scratch for the values of the event's members.
    values: Vec<Value>,
    /// Their columns, and scratch for their cells.
    places: Vec<usize>,
    cells: Vec<u8>,
    /// With `--all-by`. At the end it leaves the sizes of the transactions for later passes.
    groups: Option<(Groups, &'a OnceLock<Vec<u32>>)>,
    /// The key and the expectation of each transaction, where its rows give them.
    said: HashMap<u32, [Option<String>; 2]>,
    /// With `--order-by`, once the file was read: the rows that are still to come.
    stops: Option<std::vec::IntoIter<Stop>>,
    /// With `--distinct`: the hashes of the events so far.
    seen: HashSet<u128>,
    tally: Tally,
}

impl<'a> Table<'a> {
    pub(super) fn new(file: &'a EventFile, row_event: &RowEvent) -> Result<Table<'a>, Mistake> {
        let EventFile { text, table: flags, sizes, .. } = file;
        let header = Header::find(text, &flags.wanted())?;
        let is_text = |place: usize| flags.text.iter().any(|column| header.place(column) == Ok(place));
        let groups = flags
            .all_by
            .as_ref()
            .map(|column| header.place(column).map(|place| Groups::new(column, place, is_text(place))));
        let groups: Option<Groups> = groups.transpose().map_err(|why| (header.row().line, why))?;
        let mut row_ids = Vec::new();
        let plan = Plan::of(&header, file, &mut row_ids).map_err(|why| (header.row().line, why))?;
        let shape = {
            let used =
                plan.members().flat_map(Member::places).chain(groups.as_ref().map(|groups| groups.place));
            Shape::of(&header, used.filter(|place| *place != Row::NUMBER).collect())?
        };
        let mut decoded = shape.used.clone();
        decoded.extend(row_ids.iter().flat_map(|id| &id.places));
        decoded.extend(plan.order);
        decoded.extend(plan.skipped_beyond_ascii());
        let empty: Map<String, Value> =
            plan.of_event.iter().map(|member| (member.name.clone(), Value::Null)).collect();
        let event = [("domain", json!(row_event.domain)), ("event", json!({&row_event.event: empty}))];
        let event = event.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let event = GivenEvent::of(0, event).map_err(|why| (0, why))?;
        let mut rows = Rows::new(text, header.separator)?;
        let mut row = Row::default();
        while row.line < header.row().line && rows.read(&mut row)? {}
        row.is_guarded = header.is_of_a_list() || header.place(PROBLEM).is_ok();
        let has_only_letters = header.naming == Naming::OnlyLetters;
        let above_data = if has_only_letters { header.above().len() + header.levels().len() } else { 0 };
        Ok(Table {
            file,
            is_broken: false,
            retry: header.place(RETRY).ok(),
            kept_ids: header.place(ROW_IDS).ok(),
            rows,
            head: if has_only_letters { vec![header.row().clone()] } else { header.levels().to_vec() },
            shape,
            row,
            row_ids,
            decoded,
            event,
            values: vec![Value::Null; plan.of_event.len()],
            places: plan.of_event.iter().flat_map(Member::places).collect(),
            plan,
            cells: Vec::new(),
            groups: groups.map(|groups| (groups, sizes)),
            said: HashMap::new(),
            stops: None,
            seen: HashSet::new(),
            tally: Tally { above_data, ..Tally::default() },
        })
    }

    /// What the last row says about its event. The event itself may be that of an earlier row.
    pub(super) fn event(&self) -> &GivenEvent {
        &self.event
    }

    /// The event of the next row; `None` at the end.
    pub(super) fn read(&mut self) -> Result<Option<&GivenEvent>, Mistake> {
        if !self.advance()? {
            return Ok(None);
        }
        self.fill_event().map(|()| Some(&self.event))
    }

    /// The same in its bytes. A row whose cells the encoder knows is not made into an event again.
    pub(super) fn read_encoded<'e>(
        &'e mut self,
        encoder: &'e mut Encoder<'_>,
    ) -> Result<Option<EncodedEvent<'e>>, Mistake> {
        if !self.advance()? {
            return Ok(None);
        }
        // No two rows have the same id.
        if self.has_row_ids() {
            return self.fill_event().map(|()| Some(encoder.encode(&self.event, None)));
        }
        self.cells.clear();
        for place in &self.places {
            self.cells.extend_from_slice(self.row.raw(*place).as_bytes());
            // UTF-8 never has this byte.
            self.cells.push(0xff);
        }
        match encoder.find(&self.cells) {
            Some(found) => Ok(Some(encoder.recall(&self.event, found))),
            None => self.fill_event().map(|()| Some(encoder.encode(&self.event, Some(&self.cells)))),
        }
    }

    pub(super) fn separator(&self) -> char {
        self.shape.separator
    }

    pub(super) fn has_row_ids(&self) -> bool {
        !self.row_ids.is_empty()
    }

    /// Whether its events name themselves as the ledger's do.
    pub(super) fn is_of_transfers(&self) -> bool {
        self.plan.of_event.iter().any(|member| member.name.rsplit('.').next() == Some("transfer"))
    }

    pub(super) fn sends_time(&self) -> bool {
        self.plan.of_event.iter().any(|member| member.target.kind == kinds::Kind::Time)
    }

    /// Goes to the file's next row of data, and makes nothing of it but its ids.
    pub(super) fn pass_row(&mut self) -> Result<Option<&Row>, Mistake> {
        while self.rows.read(&mut self.row).inspect_err(|_| self.is_broken = true)? {
            self.fit_row();
            if self.shape.is_header(&self.row) || self.has_nothing_of_its_own() {
                continue;
            }
            if self.plan.skips(&self.row) {
                self.tally.skipped += 1;
                continue;
            }
            if self.has_row_ids() {
                let kept = self.kept_ids.and_then(|at| ids::from_cell(self.row.cell(at)));
                let derived = self.derive_ids();
                self.row.ids = kept.filter(|kept| kept.len() == self.row_ids.len()).unwrap_or(derived);
            }
            // Its ids are drawn first, so that no other row's depend on a filter.
            if self.is_hidden() && self.file.table.hidden != Some(Hidden::Send) {
                self.is_broken = self.file.table.hidden.is_none();
                if self.is_broken {
                    return Err((self.row.line, A_HIDDEN_ROW.to_owned()));
                }
                self.tally.hidden_skipped += 1;
                continue;
            }
            return Ok(Some(&self.row));
        }
        Ok(None)
    }

    /// A row has none if one of their cells cannot be decoded. A file of rejects would keep the wrong ids, and a later
    /// export would pay again under the right ones.
    fn derive_ids(&mut self) -> Vec<u128> {
        let ids = self.row_ids.iter_mut().map(|id| id.next(&self.row)).collect();
        let mut places = self.row_ids.iter().flat_map(|id| &id.places);
        if places.any(|place| is_undecoded(self.row.cell(*place))) { Vec::new() } else { ids }
    }

    fn is_hidden(&self) -> bool {
        self.file.text.sheet.as_ref().is_some_and(|sheet| sheet.hides(self.row.line))
    }

    /// The places of the cells that become names.
    pub(super) fn places_of_names(&self) -> Vec<usize> {
        self.plan.of_event.iter().flat_map(Member::places_of_names).collect()
    }

    fn fit_row(&mut self) {
        if self.file.text.sheet.is_some() {
            self.row.set_len(self.shape.header.len());
        } else if self.file.table.long_rows {
            self.row.join_from(self.shape.header.len() - 1, self.shape.separator);
        }
    }

    /// Whether a sheet's row only goes on with the merged row above it, or has only formulas that no event uses.
    fn has_nothing_of_its_own(&self) -> bool {
        let Table { row, shape, .. } = self;
        if self.file.text.sheet.is_none() || shape.used.is_empty() {
            return false;
        }
        let is_idle = |at: usize| row.typed(at).of_type == CellType::Uncomputed && !shape.used.contains(&at);
        shape.used.iter().all(|at| row.typed(*at).is_merged)
            || (0..row.len()).any(is_idle) && (0..row.len()).all(|at| is_idle(at) || row.cell(at).is_empty())
    }

    /// Goes to the row that is sent next. False at the end.
    fn next_row(&mut self) -> Result<bool, Mistake> {
        let file = self.file;
        let Some((place, by)) = self.plan.order.zip(file.table.order_by.as_ref()) else {
            return self.pass_row().map(|row| row.is_some());
        };
        if self.stops.is_none() {
            let mut stops = Vec::new();
            while self.pass_row()?.is_some() {
                let time = self.plan.time_of(&self.row, place, &file.table).ok();
                stops.push(Stop { time, span: self.row.span(), ids: self.row.ids.clone() });
            }
            self.tally.is_order_open = !order::sort(&mut stops, by);
            self.stops = Some(stops.into_iter());
        }
        let Some(stop) = self.stops.as_mut().and_then(Iterator::next) else { return Ok(false) };
        self.rows.read_at(stop.span, &mut self.row).inspect_err(|_| self.is_broken = true)?;
        self.fit_row();
        self.row.ids = stop.ids;
        Ok(true)
    }

    /// What this row shares with those that must not go without it: its transaction, or the item of its sum.
    pub(super) fn kin(&self) -> Result<Option<String>, String> {
        if let Some((groups, _)) = &self.groups {
            let cell: &str = self.row.cell(groups.place);
            return self.check_shape().and_then(|()| groups.check(cell)).map(|()| Some(cell.to_owned()));
        }
        let item = self
            .plan
            .of_event
            .iter()
            .find(|member| member.name == "item" && self.file.table.repeated == Some(Repeated::Sum));
        Ok(item.map(|item| item.places().iter().flat_map(|place| [self.row.cell(*place), "\0"]).collect()))
    }

    fn check_shape(&self) -> Result<(), String> {
        if self.file.text.sheet.is_some() { Ok(()) } else { self.shape.check(&self.row) }
    }

    /// Goes to the next row of data, and takes what it says about its event. False at the end.
    fn advance(&mut self) -> Result<bool, Mistake> {
        while self.next_row()? {
            if self.file.left_out.get(self.row.line).is_some() {
                continue;
            }
            self.fill_rest().map_err(|why| (self.row.line, why))?;
            if self.file.table.distinct && self.is_repeat()? {
                self.tally.repeats += 1;
                continue;
            }
            self.tally.hidden += usize::from(self.is_hidden());
            return Ok(true);
        }
        if let Some((groups, sizes)) = &self.groups {
            sizes.get_or_init(|| groups.rows.clone());
        }
        self.file.note_tally(self.tally);
        Ok(false)
    }

    /// Whether an earlier row has made this row's event, with its key.
    fn is_repeat(&mut self) -> Result<bool, Mistake> {
        self.fill_event()?;
        let mut hash = [0; 16];
        blake3::Hasher::new()
            .update(self.event.body(None).to_string().as_bytes())
            .finalize_xof()
            .fill(&mut hash);
        Ok(!self.seen.insert(u128::from_le_bytes(hash)))
    }

    fn fill_event(&mut self) -> Result<(), Mistake> {
        let Table { row, plan, values, .. } = self;
        for (member, value) in plan.of_event.iter().zip(values.iter_mut()) {
            member.fill(row, value).map_err(|why| (row.line, why))?;
        }
        for [amount, currency] in &plan.currencies {
            let member = &plan.of_event[*amount];
            let settled = member.currencies().map_or(Ok(()), |it| it.settle(&mut values[*currency]));
            settled.map_err(|why| (row.line, format!("{}: {why}", member.name)))?;
        }
        // A leg without an amount is left out, as a row's fee may be.
        let mut idle_legs = Vec::new();
        for [amount, one, other] in &plan.swaps {
            if take_minus(&mut values[*amount]) {
                values.swap(*one, *other);
            } else if values[*amount].is_null() {
                idle_legs.extend(plan.of_event[*amount].target.item());
            }
        }
        let What::Event(Value::Object(events)) = &mut self.event.what else {
            unreachable!("a row is an object")
        };
        let Some(event) = events.values_mut().next() else { unreachable!("a row is one event") };
        if plan.is_nested {
            *event = Value::Null;
            for (member, value) in plan.of_event.iter().zip(values) {
                let clash = || (row.line, format!("{}: another column fills this member, too", member.name));
                member.target.put(value.take(), event).ok_or_else(clash)?;
            }
            kinds::remove_items(event, idle_legs);
        } else {
            for (slot, value) in event.as_object_mut().into_iter().flat_map(Map::values_mut).zip(values) {
                std::mem::swap(slot, value);
            }
        }
        if let Some((_, sum)) = self.file.sums.get(&row.line) {
            event["quantity"] = sum.to_string().into();
        }
        Ok(())
    }

    /// A row of totals lacks its date or its number, and has its word in a column that no event uses.
    fn check_is_no_total(&self) -> Result<(), String> {
        let Table { row, shape, .. } = self;
        let added = self.plan.added;
        if !(added..row.len().min(added + 2)).any(|at| row.cell(at).is_empty()) {
            return Ok(());
        }
        let is_label = |at: &usize| !shape.used.contains(at) && names::is_word_for_total(row.cell(*at));
        let Some(at) = (added..row.len()).find(is_label).filter(|at| !self.plan.texts.contains(at)) else {
            return Ok(());
        };
        let column = shape.header.cell(at);
        let skip = quoted(format!("{column}={}", row.cell(at)));
        Err(format!(
            "this looks like a row of totals: --skip {skip} passes over it, and --text {} sends it",
            shown(column)
        ))
    }

    fn fill_rest(&mut self) -> Result<(), String> {
        self.check_shape()?;
        if let Some(place) = self.decoded.iter().find(|place| is_undecoded(self.row.raw(**place))) {
            return Err(undecoded(self.shape.header.cell(*place), self.row.cell(*place)));
        }
        self.check_is_no_total()?;
        if let Some(place) = self.plan.order {
            if self.row.typed(place).of_type == CellType::Uncomputed {
                return Err(uncomputed(self.shape.header.cell(place)));
            }
            self.plan.time_of(&self.row, place, &self.file.table)?;
        }
        if let Some(at) = self.kept_ids.filter(|at| !self.row.cell(*at).is_empty())
            && self.row.cell(at) != ids::to_cell(&self.row.ids)
        {
            return Err(format!(
                "the column {ROW_IDS} must keep its ids, and --set each rowid() that made them"
            ));
        }
        let Table { row, event, .. } = self;
        event.line = row.line;
        if let Some((groups, _)) = &mut self.groups {
            let number: u32 = groups.note(row.cell(groups.place), event.group.get_or_insert_default())?;
            row.number.clear();
            row.number.push_str(itoa::Buffer::new().format(number));
        }
        let mut last_key = event.key.take();
        for member in &self.plan.of_row {
            let used = if member.name == KEY { last_key.take() } else { None };
            let mut value = used.map_or(Value::Null, Value::String);
            member.fill(row, &mut value)?;
            let value = Some(value).filter(|value| !value.is_null());
            match member.name.as_str() {
                KEY => event.key = given::text(KEY, value)?,
                "expect" => event.expect = given::text("expect", value)?,
                _ => event.at_ms = value.map(given::at_ms).transpose()?,
            }
        }
        if let Some(at) = self.retry {
            let (retry, first_key) = retries::retry_in(row.cell(at))
                .ok_or_else(|| format!("the column {RETRY} must stay as it is"))?;
            let key = event.key.take().or(first_key.map(str::to_owned));
            event.key = key.map(|key| if retry == 0 { key } else { retry_key(&key, retry) });
        }
        let Some(group) =
            event.group.as_ref().filter(|_| !self.plan.of_row.is_empty() || self.retry.is_some())
        else {
            return Ok(());
        };
        match self.said.get(&group.number) {
            None => drop(self.said.insert(group.number, [event.key.clone(), event.expect.clone()])),
            Some([key, expect]) if (key, expect) == (&event.key, &event.expect) => {}
            Some(_) => {
                let name: String = shown(&group.name);
                return Err(format!(
                    "an earlier row of {name} has another key or expectation: a transaction has one"
                ));
            }
        }
        Ok(())
    }
}

const A_HIDDEN_ROW: &str = "the workbook hides this row, perhaps by a filter. --hidden skip passes over such rows, and \
    --hidden send sends them";

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::super::{EventFile, TableFlags};
    use super::*;

    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        table: TableFlags,
    }

    fn file(bytes: &[u8], options: &[&str]) -> EventFile {
        let line = ["test", "--each-row", "inventory/adjust"].iter().chain(options);
        let flags = Flags::try_parse_from(line).unwrap_or_else(|error| panic!("{error}")).table;
        EventFile::of("f", bytes.to_vec(), &flags).expect("text")
    }

    fn read(text: &str, settings: &[&str]) -> Result<Vec<(u64, Value)>, (u64, String)> {
        let settings: Vec<&str> = settings.iter().flat_map(|setting| ["--set", setting]).collect();
        let events: Result<Vec<GivenEvent>, _> = file(text.as_bytes(), &settings).events().collect();
        let events = events.map_err(|error| (error.line, error.why))?;
        Ok(events.iter().map(|event| (event.line, event.body(None))).collect())
    }

    /// `SKU=DELTA` of each row of sales, or `LINE: WHY`.
    fn sales(bytes: &[u8], options: &[&str]) -> String {
        let options = [&["--set", "item=sku:1:{SKU}", "--set", "delta=-{Qty}"], options].concat();
        let sale = |event: GivenEvent| {
            let adjust = &event.body(None)["event"]["adjust"];
            format!("{}={}", adjust["item"], adjust["delta"]).replace("sku:1:", "").replace('"', "")
        };
        match file(bytes, &options).events().map(|event| event.map(sale)).collect::<Result<Vec<_>, _>>() {
            Ok(sales) => sales.join(" "),
            Err(error) => format!("{}: {}", error.line, error.why),
        }
    }

    #[test]
    fn tables_as_people_save_them_give_what_they_say() {
        for (bytes, options, is) in [
            (&b"SKU,Qty\n32,3.00\n32,-1\n"[..], &[][..], "32=-3 32=1"),
            (b"SKU,Qty\n4200,5\n04200,7\n=\"007\",1", &[], "4200=-5 04200=-7 007=-1"),
            (b"SKU,Qty\n41,2.7500\n", &["--scale", "qty=1000"], "41=-2750"),
            (b"SKU;Name;Qty\r\n51;K\xe4se;1005\r\n", &[], "51=-1005"),
            (b"SKU;Qty\r\n51;1\xa0005\r\n", &["--encoding", "windows-1252"], "51=-1005"),
            (b"SKU;Qty\nK\x8ase;5\n", &["--encoding", "macintosh"], "Käse=-5"),
            (b"SKU,Qty,Note\n11,1,x,\n12,7,,\n", &[], "11=-1 12=-7"),
            (b"SKU,Qty\n11,1\n12,7,\n13,2\n", &[], "11=-1 12=-7 13=-2"),
            (b"SKU;Qty;Note\nA;1;x;\nB;7;\nC;2;;\n", &[], "A=-1 B=-7 C=-2"),
            (b"SKU,Qty,Price\n11,1,200\n12,7,5,\n", &[], "11=-1 12=-7"),
            (b"SKU,Qty,Name,Note\n21,120,Bolt,x\n22,12,Nut", &[], "21=-120 22=-12"),
            (b"SKU,Qty,Note\n21,120\n22,12", &[], "21=-120 22=-12"),
            (b"2026-06-01,30.06.2026\nSKU,Qty\n1,7\n", &[], "1=-7"),
            (b"6/2026,1\nSKU,Qty\nA,7\n", &[], "A=-7"),
            (b"SKU,Qty,Note\nA1,5,x\n4200,7\n", &[], "A1=-5 4200=-7"),
            (b"SKU,Qty\n1,1\n\xef\xbb\xbfSKU,Qty\n2,2\n", &[], "1=-1 2=-2"),
            (b"SKU,Qty,Note\n1,1,\"a, b\nc\"\n", &[], "1=-1"),
            (b"SKU,Qty\nTotal,1\n1.0,2\n", &["--text", "SKU"], "Total=-1 1.0=-2"),
            (b"SKU,Qty\n4200.0,2\n", &["--scale", "SKU=1"], "4200=-2"),
        ] {
            assert_eq!(sales(bytes, options), is);
        }
    }

    #[test]
    fn a_table_that_would_give_wrong_stock_is_refused_by_its_line() {
        for (bytes, options, begins) in [
            (&b"SKU,Qty,Note\n11,1,200,\n12,7,\n"[..], &[][..], "2: it has 4 cells, and the header 3"),
            (b"SKU,Qty,Note\n11,1,200,\n", &[], "2: \"1,200\" may be one number or two cells"),
            (b"SKU,Name,Qty,Note\n1,Nut,2,\n2,Pipe 3,5,7,\n", &[], "3: it has 5 cells, and the header 4"),
            (b"SKU,Qty,Note\n12,7\n11,1,200\n", &[], "3: \"1,200\" may be one number"),
            (b"SKU,Qty,\n12,7,\n11,1,200\n", &[], "3: \"1,200\" may be one number"),
            (b"SKU,Qty,Name\n21,120,Bolt\n22,12", &[], "3: the last row has 2 of 3 cells and no line end"),
            (
                b"SKU,Name,Qty,Price\n20,Nut,5,2\n21,120,3\n",
                &[],
                "3: it has 3 cells, and the header 4: a cell is missing",
            ),
            (
                b"SKU,Name,Qty\n1,\"big,5\n2,b,6\n3,pipe 3\",7\n",
                &[],
                "2: a `\"` joins this line and the next 2",
            ),
            (b"10,5\nSKU,Qty\nX1,7\n", &[], "1: this row stands above the header in line 2"),
            (b"SKU,Qty\n1,5\nTotal:,5\n", &[], "3: item: \"Total:\" looks like a row of totals"),
            (b"SKU,Qty\n#N/A,5\n", &[], "2: item: \"#N/A\" looks like a missing value"),
            (b"SKU,Qty\n4200.0,5\n", &[], "2: item: \"4200.0\" looks like a whole number"),
            (b"SKU,Qty\n71\xc2\xa0053,5\n", &[], "2: item: \"71\u{a0}053\" looks like a number with marks"),
            (b"SKU,Qty\n4.00638E+12,5\n", &[], "2: item: \"4.00638E+12\" has lost its last digits"),
            (b"SKU,Qty\nA\xe2\x80\x8b,5\n", &[], "2: item: \"A\u{200b}\" has an invisible"),
            (b"SKU;Qty\nK\xe4se;5\n", &[], "2: \"K\u{fffd}se\" in the column \"SKU\" has a character that"),
            (b"SKU,Qty\n1,\n", &[], "2: delta: the column \"Qty\" is empty"),
            (b"SKU,Qty,W\n1,1,a:b\n", &["--set", "to=sku:{W}:{SKU}"], "2: to: \"a:b\" has a colon"),
            (b"SKU,Qty\n1,1\n", &["--set", "delta=1"], "1: the member \"delta\" is set twice"),
            (b"SKU,Qty,Kg\n1,1,1\n", &["--scale", "Kg=1000"], "1: --scale names the column \"Kg\", and no"),
        ] {
            let said = sales(bytes, options);
            assert!(said.starts_with(begins), "{said}");
        }
    }

    #[test]
    fn the_refusal_of_a_fraction_names_the_scale() {
        let file = file(
            b"SKU,Qty\n41,2.7500\n",
            &["--set", "item=sku:1:{SKU}", "--set", "delta={Qty}", "--set", "reason=0"],
        );
        let event = file.events().next().unwrap().unwrap();
        let said = file.with_advice(&event, &event.encode(&assize_client::bundled_domains()).unwrap_err());
        assert!(said.ends_with("--scale Qty=100") && !said.contains("large"), "{said}");
    }

    fn adjust(event: Value) -> Value {
        json!({"domain": "inventory", "event": {"adjust": event}})
    }

    #[test]
    fn a_list_is_read_as_a_spreadsheet_saves_it() {
        let expected = [
            (3, adjust(json!({"item": "item:1:10", "delta": "10", "reason": "0"}))),
            (5, adjust(json!({"item": "item:1:11", "delta": "-1000", "reason": "0"}))),
        ];
        let list = "Stock list, June 2026;;\r\nItem;Delta;Reason\r\nitem:1:10;\"10,0\";0\r\n;;\r\nitem:1:11; -1.000,00 ;0\r\n;;\r\n";
        assert_eq!(read(list, &[]).as_deref(), Ok(&expected[..]));
        let commas =
            "Stock list June 2026,,\nItem,Delta,Reason\nitem:1:10,\"10.0\",0\n,,\nitem:1:11,\"-1,000.00\",0";
        assert_eq!(read(commas, &[]).as_deref(), Ok(&expected[..]));
        assert_eq!(read(&list.replace(';', "\t"), &[]).as_deref(), Ok(&expected[..]));
        assert_eq!(read(&format!("sep=;\n{list}"), &[]).map(|events| events[0].0), Ok(4));
    }

    #[test]
    fn columns_are_what_they_are_set_to() {
        let list = "Name;SKU;Menge;Key\nBread;0010;1 000;1.000\nMilk;11;5;\n";
        let settings = ["item=item:1:{sku}", "delta={Menge}", "reason=3", "key={Key}"];
        let events = read(list, &settings).expect("events");
        let first = json!({"domain": "inventory", "key": "1.000",
            "event": {"adjust": {"item": "item:1:0010", "delta": "1000", "reason": "3"}}});
        assert_eq!(events[0], (2, first));
        assert_eq!(events[1].1, adjust(json!({"item": "item:1:11", "delta": "5", "reason": "3"})));
    }

    #[test]
    fn what_cannot_be_read_is_named_by_line_and_column() {
        for (text, settings, line, words) in [
            ("Item;Delta\na;1.000\n", &[][..], 2, "delta: \"1.000\" may be 1 or 1000: say which"),
            ("Item;Delta\na;1;5\n", &[], 2, "it has 3 cells, and the header 2"),
            ("Item;Item\na;1\n", &[], 1, "the column \"Item\" is there twice"),
            ("Item;Delta\n;1\n", &["item=item:1:{Item}"], 2, "item: the column \"Item\" is empty"),
            ("Item;Delta\na;1\n", &["item={SKU}"], 0, "no line has all of the columns \"SKU\""),
            ("a;b,c\nd;e,f\n", &[], 1, "cells may be separated by ';' or by ','"),
            ("\n\n", &[], 0, "there is no row in it"),
        ] {
            let (found, said) = read(text, settings).expect_err("refused");
            assert!(found == line && said.starts_with(words), "{text:?}: line {found}: {said}");
        }
    }
}
