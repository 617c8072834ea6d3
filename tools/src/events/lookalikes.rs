//! Two names in a table that look equal and have other bytes, such as an accent as a character of its own, or a
//! no-break space. They would be two entities (U38).

use std::collections::HashMap;

use unicode_normalization::{UnicodeNormalization, is_nfkc};

use super::{BadLines, EventFile};
use crate::shown::shown;

impl EventFile {
    /// Adds each line whose name has the rarer spelling of the two.
    pub(super) fn add_lookalikes(&self, bad: &mut BadLines) {
        if !self.text.may_have_lookalikes {
            return;
        }
        let mut rare: HashMap<String, Vec<(u64, String)>> = HashMap::new();
        self.each_name(|line, name| {
            if !is_nfkc(name) {
                rare.entry(name.nfkc().collect()).or_default().push((line, name.to_owned()));
            }
        });
        if rare.is_empty() {
            return;
        }
        self.each_name(|line, name| {
            let Some(others) = rare.get_mut(&name.nfkc().collect::<String>()) else { return };
            for (other_line, other) in others.extract_if(.., |(_, other)| other != name) {
                let escaped = other.escape_default();
                let why = format!(
                    "{} looks like the name in line {line}, and is written \"{escaped}\": spell them alike if they are \
                     one. Otherwise give --text COLUMN",
                    shown(&other)
                );
                bad.add(other_line, &why);
            }
        });
    }

    /// It ends at a mistake, which the first pass has named.
    fn each_name(&self, mut found: impl FnMut(u64, &str)) {
        let Ok(mut table) = self.table() else { return };
        let places = table.places_of_names();
        while let Ok(Some(row)) = table.pass_row() {
            if self.left_out.get(row.line).is_none() {
                places.iter().for_each(|place| found(row.line, row.cell(*place)));
            }
        }
    }
}
