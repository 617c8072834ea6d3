//! Leaves the bad rows of a table out, and writes rows to a file that can be corrected and sent (U9, U11).

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::csv_out::{ADDED, PROBLEM, RETRY, csv_row};
use super::ids;
use super::retries::retry_in;
use super::rows::Row;
use super::times::as_local;
use super::{BadLines, EventFile, FileError, Mistake};

impl EventFile {
    /// Later passes skip these rows. The other rows of their transactions, and of their sums, join them.
    ///
    /// # Errors
    /// [`FileError`] names a row of which nobody can tell where it belongs.
    pub fn leave_out(&mut self, bad: &mut BadLines) -> Result<(), FileError> {
        self.add_kin(bad).map_err(|(line, why)| FileError::new(&self.name, line, why))?;
        (self.left_out, self.sizes) = (bad.clone(), Default::default());
        Ok(())
    }

    /// Later passes over a file of JSON leave these lines out.
    pub fn pass_over(&mut self, lines: BadLines) {
        self.left_out = lines;
    }

    fn add_kin(&self, bad: &mut BadLines) -> Result<(), Mistake> {
        let (mut spoilt, mut table): (HashMap<String, u64>, _) = (HashMap::new(), self.table()?);
        while let Some(line) = table.pass_row()?.map(|row| row.line) {
            let unknown = |why: String| {
                (line, format!("{why}. --skip-bad cannot tell which transaction this row belongs to"))
            };
            if bad.get(line).is_some()
                && let Some(kin) = table.kin().map_err(unknown)?
            {
                spoilt.entry(kin).or_insert(line);
            }
        }
        let mut table = self.table()?;
        while let Some(line) = table.pass_row()?.map(|row| row.line).filter(|_| !spoilt.is_empty()) {
            if let Some(other) = table.kin().ok().flatten().and_then(|kin| spoilt.get(&kin)) {
                bad.add(line, &format!("it belongs with line {other}"));
            }
        }
        Ok(())
    }
}

/// The file for bad and rejected rows. It appears whole, or not at all.
pub struct Rejects {
    path: PathBuf,
    new: NamedTempFile,
}

impl Rejects {
    /// Makes sure that it can be written, before anything is sent.
    ///
    /// # Errors
    /// It cannot, or it would replace a file of another kind.
    pub fn create(path: &Path) -> io::Result<Rejects> {
        if let Ok(about) = path.metadata() {
            let mut header = Vec::new();
            if about.is_file() {
                BufReader::new(File::open(path)?.take(1 << 20)).read_until(b'\n', &mut header)?;
            }
            if !about.is_file() || about.len() > 0 && !String::from_utf8_lossy(&header).contains(PROBLEM) {
                return Err(io::Error::other("it exists, and is no file of rejects: give another name"));
            }
        }
        // Only its owner may read such a file.
        let new = NamedTempFile::new_in(path.parent().unwrap_or(path))?;
        Ok(Rejects { path: path.to_owned(), new })
    }

    /// Writes the header and these rows, each with why.
    ///
    /// # Errors
    /// Those of the disk.
    pub fn write(self, file: &EventFile, bad: &BadLines) -> io::Result<()> {
        let unreadable = |(_, why): Mistake| io::Error::other(why);
        let (mut table, mut out) = (file.table().map_err(unreadable)?, BufWriter::new(&self.new));
        let separator = table.separator();
        // A row that has its own id may get a new one, and the old key would refuse that.
        let needs_keys = !file.has_safe_repeats();
        let added = if table.has_row_ids() { ADDED.len() } else { ADDED.len() - 1 };
        let place = |name: &str| table.head[0].cells().position(|cell| cell == name);
        let old = ADDED.map(place);
        let old_retry = place(RETRY);
        // Our columns come first, so that a row that is too long or too short stays so.
        let mut write = |ours: [&str; 3], row: &Row, is_first: bool| {
            // With a zone, a sheet's times must not come back as UTC.
            let cell = |at: usize| match file.table.time_zone {
                Some(_) => as_local(row.typed(at)),
                None => row.cell(at).to_owned(),
            };
            let own: Vec<String> = (0..row.len()).filter(|at| !old.contains(&Some(*at))).map(cell).collect();
            let cells = ours.into_iter().take(added).chain(own.iter().map(String::as_str));
            let text = csv_row(cells, separator) + "\r\n";
            write!(out, "{}{text}", if is_first { "\u{feff}" } else { "" })
        };
        for (depth, level) in table.head.iter().enumerate() {
            write(ADDED, level, depth == 0)?;
        }
        while let Some(row) = table.pass_row().map_err(unreadable)? {
            let Some(line) = bad.get(row.line) else { continue };
            let (before, old_key) = old_retry.and_then(|at| retry_in(row.cell(at))).unwrap_or_default();
            let key = line.key.as_deref().or(old_key).filter(|_| needs_keys).unwrap_or_default();
            let retry = format!("{} {key}", line.retry.max(before));
            let problem = format!("line {}: {}", row.line, line.why);
            write([&problem, retry.trim_end(), &ids::to_cell(&row.ids)], row, false)?;
        }
        out.into_inner().map_err(io::IntoInnerError::into_error)?.as_file().sync_all()?;
        self.new.persist(&self.path).map(drop).map_err(|failed| failed.error)
    }
}
