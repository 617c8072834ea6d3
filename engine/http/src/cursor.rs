//! The `next` of a page: where a list goes on, and which list that is (U1).

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;

/// It holds at every replica of its cluster, also after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Cursor {
    pub(crate) cluster: String,
    pub(crate) domain: u16,
    pub(crate) of: Option<String>,
    pub(crate) kind: Option<String>,
    pub(crate) prefix: Option<String>,
    /// The shard, and the upper half of a hash.
    pub(crate) place: (u16, u32),
}

impl Cursor {
    /// It needs no escape in a URL.
    #[must_use]
    pub fn to_text(&self) -> String {
        let members = (&self.cluster, self.domain, &self.of, &self.kind, &self.prefix, self.place);
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(&members).expect("texts and numbers"))
    }

    /// The cursor of this text, for a request that would else begin at `self`.
    ///
    /// # Errors
    /// Why it does not continue that list.
    pub fn continued_at(&self, text: &str) -> Result<Cursor, &'static str> {
        let read =
            URL_SAFE_NO_PAD.decode(text).ok().and_then(|bytes| serde_json::from_slice::<Cursor>(&bytes).ok());
        let next: Cursor =
            read.filter(|next| (&next.cluster, next.domain) == (&self.cluster, self.domain))
                .ok_or("`from` is no `next` that this cluster gave for this domain: begin the list again")?;
        let filters = [(&self.of, &next.of), (&self.kind, &next.kind), (&self.prefix, &next.prefix)];
        match filters.iter().all(|(asked, kept)| asked.is_none() || asked == kept) {
            true => Ok(next),
            false => Err(
                "`from` continues a list with another `of`, `kind` or `prefix`: leave these out, or repeat them",
            ),
        }
    }
}
