//! Keys that earlier releases had. A file may still have them, and they have no effect.

use toml::de::{DeTable, DeValue};

use super::Source;

/// Each is a section and its key.
const GONE: &[(&str, &str)] =
    &[("federation", "await_founders"), ("memory", "prefault"), ("rehearsal", "age_factor")];

/// Takes them out of a file. All else keeps its place in the text, for the line of a refusal.
pub(super) fn remove(root: &mut DeTable<'_>) {
    for (section, key) in GONE {
        if let Some(DeValue::Table(table)) = root.get_mut(*section).map(toml::Spanned::get_mut) {
            table.remove(*key);
        }
    }
}

impl Source {
    /// The advice for one warning. It names all such keys of this file, if that has any.
    #[must_use]
    pub fn gone_keys(&self) -> Option<String> {
        let all = GONE.iter().map(|(section, key)| format!("{section}.{key}"));
        let found: Vec<String> = all.filter(|key| self.has(key)).collect();
        (!found.is_empty()).then(|| format!("remove {} from {}", found.join(", "), self.file))
    }
}
