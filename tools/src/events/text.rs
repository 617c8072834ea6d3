//! The text of a file, however it was saved, and a window that moves over it. Memory does not grow with the file.

use std::cell::Cell;
use std::char::REPLACEMENT_CHARACTER;
use std::io::{self, Read};
use std::ops::Range;

use assize_wire::Hash;
use encoding_rs::{CoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use flate2::read::MultiGzDecoder;
use unicode_normalization::is_nfkc;

use super::spool::Spool;
use super::workbook::{self, is_workbook};
use super::{Mistake, TableFlags};

/// What a file says, in UTF-8 and without a byte order mark.
#[derive(Debug)]
pub(super) struct Text {
    spool: Spool,
    /// Of the file's bytes, unpacked.
    pub(super) hash: Hash,
    /// The first line with bytes that cannot be decoded. The text has U+FFFD for them.
    pub(super) undecoded_from: Option<u64>,
    /// It may have a character that can be written in two ways.
    pub(super) may_have_lookalikes: bool,
    /// A lone carriage return ends a line, as on old systems.
    lines_end_with_return: bool,
    /// Of a workbook's sheet, whose cells cannot have slipped.
    pub(super) sheet: Option<Sheet>,
}

/// What the text of a sheet does not show.
#[derive(Debug)]
pub(super) struct Sheet {
    /// A point begins all decimals.
    pub(super) has_points: bool,
    /// Rows, from 0 and in their order.
    pub(super) hidden: Vec<Range<u32>>,
}

impl Sheet {
    pub(super) fn hides(&self, line: u64) -> bool {
        let at = self.hidden.partition_point(|rows| u64::from(rows.end) < line);
        self.hidden.get(at).is_some_and(|rows| u64::from(rows.start) < line)
    }
}

impl Text {
    /// Reads all of `input`, which may be packed with gzip.
    pub(super) fn read(input: impl Read, flags: &TableFlags) -> Result<Text, Mistake> {
        let packed = Cell::new(0);
        let mut chunks = Chunks::of(input, &packed).map_err(|why| (0, why))?;
        if is_workbook(&chunks.current) {
            let bytes = chunks.spool().map_err(|why| (0, why))?;
            let text = workbook::read(&bytes, flags).map_err(|why| (0, why))?;
            return Ok(Text { hash: chunks.hash(), ..text });
        }
        if flags.sheet.is_some() {
            return Err((0, "--sheet is for a workbook, and this is none".to_owned()));
        }
        if let Some((_, what)) = NO_TEXT.iter().find(|(magic, _)| chunks.current.starts_with(magic)) {
            return Err((0, (*what).to_owned()));
        }
        Text::decode(chunks, flags.encoding.unwrap_or(UTF_8))
    }

    /// The decoder follows a byte order mark, and `encoding` only where there is none.
    fn decode(mut chunks: Chunks<'_>, encoding: &'static Encoding) -> Result<Text, Mistake> {
        let mut decoder = encoding.new_decoder();
        let mut spool = Spool::new();
        let mut text = String::with_capacity(4 * CHUNK_BYTES);
        let mut feeds = 0;
        let mut has_return = false;
        let mut undecoded_from = None;
        let mut may_have_lookalikes = false;
        loop {
            let is_last = chunks.current.is_empty();
            text.clear();
            let (result, _, has_replaced) = decoder.decode_to_string(&chunks.current, &mut text, is_last);
            assert_eq!(result, CoderResult::InputEmpty, "a byte makes at most three of UTF-8");
            let line_of = |sign: char| text.find(sign).map(|at| feeds + feeds_in(&text[..at]) + 1);
            if let Some(line) = line_of('\0') {
                return Err((line, NUL_BYTES.to_owned()));
            }
            if is_last && has_replaced && [UTF_16LE, UTF_16BE].contains(&decoder.encoding()) {
                return Err((feeds + 1, CUT_OR_NO_UTF_16.to_owned()));
            }
            if has_replaced && undecoded_from.is_none() {
                undecoded_from = line_of(REPLACEMENT_CHARACTER);
            }
            may_have_lookalikes = may_have_lookalikes || !text.is_ascii() && !is_nfkc(&text);
            feeds += feeds_in(&text);
            has_return |= feeds == 0 && text.contains('\r');
            spool.append(text.as_bytes()).map_err(|why| (0, why))?;
            if is_last {
                let lines_end_with_return = has_return && feeds == 0;
                return Ok(Text {
                    spool,
                    hash: chunks.hash(),
                    undecoded_from,
                    may_have_lookalikes,
                    lines_end_with_return,
                    sheet: None,
                });
            }
            chunks.advance().map_err(|why| (0, why))?;
        }
    }

    pub(super) fn of_sheet(spool: Spool, sheet: Sheet) -> Text {
        Text {
            spool,
            hash: Hash::ZERO,
            undecoded_from: None,
            may_have_lookalikes: true,
            lines_end_with_return: false,
            sheet: Some(sheet),
        }
    }

    /// A window at its start.
    pub(super) fn window(&self) -> Window<'_> {
        Window { text: self, read: 0, bytes: Vec::new(), seen: String::new(), at: 0, has_end: false }
    }
}

/// The part of a text that a reader sees.
#[derive(Debug)]
pub(super) struct Window<'a> {
    text: &'a Text,
    /// Bytes of the text that were taken into `seen`.
    read: u64,
    bytes: Vec<u8>,
    seen: String,
    /// Where in `seen` the rest begins.
    at: usize,
    has_end: bool,
}

impl Window<'_> {
    /// Moves on, so that the rest has at least [`RECORD_BYTES_MAX`], or reaches to the end.
    pub(super) fn fill(&mut self) -> Result<(), String> {
        if self.has_end || self.seen.len() - self.at >= RECORD_BYTES_MAX {
            return Ok(());
        }
        self.seen.drain(..std::mem::take(&mut self.at));
        self.text.spool.read(self.read, 2 * RECORD_BYTES_MAX, &mut self.bytes)?;
        self.has_end = self.bytes.len() < 2 * RECORD_BYTES_MAX;
        // The last character may be cut. It comes whole the next time.
        let last = self.bytes.iter().rposition(|byte| byte & 0xc0 != 0x80).filter(|_| !self.has_end);
        let whole = &self.bytes[..last.unwrap_or(self.bytes.len())];
        let whole = str::from_utf8(whole).map_err(|error| error.to_string())?;
        self.read += whole.len() as u64;
        match self.text.lines_end_with_return {
            true => self.seen.push_str(&whole.replace('\r', "\n")),
            false => self.seen.push_str(whole),
        }
        Ok(())
    }

    pub(super) fn rest(&self) -> &str {
        &self.seen[self.at..]
    }

    /// Whether the rest reaches to the end of the text.
    pub(super) fn has_end(&self) -> bool {
        self.has_end
    }

    /// Where the rest begins, for [`Window::show`].
    pub(super) fn offset(&self) -> u64 {
        self.read - self.rest().len() as u64
    }

    /// Makes the rest so many bytes from an offset, and nothing more.
    pub(super) fn show(&mut self, offset: u64, bytes: usize) -> Result<(), String> {
        self.text.spool.read(offset, bytes, &mut self.bytes)?;
        let part = str::from_utf8(&self.bytes).map_err(|error| error.to_string())?;
        self.seen = if self.text.lines_end_with_return { part.replace('\r', "\n") } else { part.to_owned() };
        self.at = 0;
        self.read = offset + self.seen.len() as u64;
        self.has_end = true;
        Ok(())
    }

    pub(super) fn pass(&mut self, bytes: usize) {
        self.at += bytes;
    }
}

/// Whether a cell has lost a character: here, or before the file was saved, as a file of rejects may have.
pub(super) fn is_undecoded(cell: &str) -> bool {
    !cell.is_ascii() && cell.contains(REPLACEMENT_CHARACTER)
}

fn feeds_in(text: &str) -> u64 {
    memchr::memchr_iter(b'\n', text.as_bytes()).count() as u64
}

/// A file's bytes, unpacked and hashed.
struct Chunks<'a> {
    input: Box<dyn Read + 'a>,
    is_packed: bool,
    /// How many bytes were taken from the file.
    packed: &'a Cell<u64>,
    hasher: blake3::Hasher,
    /// Empty at the end.
    current: Vec<u8>,
}

impl<'a> Chunks<'a> {
    /// At the first chunk.
    fn of(mut input: impl Read + 'a, packed: &'a Cell<u64>) -> Result<Chunks<'a>, String> {
        let mut head = Vec::new();
        input.by_ref().take(GZIP.len() as u64).read_to_end(&mut head).map_err(unreadable)?;
        let is_packed = head == GZIP;
        let input = Counted(io::Cursor::new(head).chain(input), packed);
        let input: Box<dyn Read + 'a> =
            if is_packed { Box::new(MultiGzDecoder::new(input)) } else { Box::new(input) };
        let mut chunks =
            Chunks { input, is_packed, packed, hasher: blake3::Hasher::new(), current: Vec::new() };
        chunks.advance().map(|()| chunks)
    }

    fn advance(&mut self) -> Result<(), String> {
        self.current.clear();
        match self.input.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut self.current) {
            Ok(_) => self.hasher.update(&self.current),
            Err(error) if self.is_packed => return Err(format!("its gzip is damaged or cut off: {error}")),
            Err(error) => return Err(unreadable(error)),
        };
        if self.hasher.count() > UNPACKED_FREE.max(RATIO_MAX * self.packed.get()) {
            return Err(format!(
                "its gzip unpacks to more than {RATIO_MAX} times its size. If that is meant, unpack it into a pipe"
            ));
        }
        Ok(())
    }

    /// Copies the rest as it is.
    fn spool(&mut self) -> Result<Spool, String> {
        let mut spool = Spool::new();
        while !self.current.is_empty() {
            spool.append(&self.current)?;
            self.advance()?;
        }
        Ok(spool)
    }

    fn hash(&self) -> Hash {
        Hash(*self.hasher.finalize().as_bytes())
    }
}

fn unreadable(error: io::Error) -> String {
    format!("it cannot be read: {error}")
}

struct Counted<'a, R>(R, &'a Cell<u64>);

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes).inspect(|count| self.1.update(|sum| sum + *count as u64))
    }
}

/// The most that one row, or one event in JSON, is sure to be read with.
pub(super) const RECORD_BYTES_MAX: usize = 1 << 20;

const CHUNK_BYTES: usize = 128 << 10;

/// Tables pack to a tenth, and one row that repeats to a five-hundredth.
const RATIO_MAX: u64 = 200;
const UNPACKED_FREE: u64 = 128 << 20;
const GZIP: [u8; 2] = [0x1f, 0x8b];

const NUL_BYTES: &str = "it has NUL bytes. If it is UTF-16 without a byte order mark, give --encoding utf-16le or \
    utf-16be. Otherwise it is no text, or was not written to its end";

const CUT_OR_NO_UTF_16: &str =
    "it ends within a character of UTF-16. It was cut off, or all or a part of it has another encoding";

/// How files begin that people give by mistake.
const NO_TEXT: [(&[u8], &str); 6] = [
    (b"\x28\xb5\x2f\xfd", "it is packed with zstd: unpack it into a pipe, and give - as the file"),
    (b"\xfd7zXZ", "it is packed with xz: unpack it into a pipe, and give - as the file"),
    (b"BZh91AY&", "it is packed with bzip2: unpack it into a pipe, and give - as the file"),
    (b"PAR1\x15", "it is Parquet: export it as CSV"),
    (b"\xff\xfe\0\0", "it is UTF-32: save it as UTF-8"),
    (b"\0\0\xfe\xff", "it is UTF-32: save it as UTF-8"),
];

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::write::GzEncoder;

    use super::*;

    fn decode(bytes: &[u8]) -> Result<String, Mistake> {
        let text = Text::read(bytes, &TableFlags { encoding: None, ..TableFlags::default() })?;
        let (mut window, mut all) = (text.window(), String::new());
        while !window.has_end() {
            window.fill().unwrap();
            all.push_str(window.rest());
            window.pass(window.rest().len());
        }
        Ok(all)
    }

    fn packed(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn a_text_is_the_same_however_it_was_saved() {
        let text = "{\"a\": \"ä€𝄞\"}\n{}";
        let little = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        let big = |text: &str| text.encode_utf16().flat_map(u16::to_be_bytes).collect::<Vec<u8>>();
        for bytes in [
            text.into(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            little(&format!("\u{feff}{text}")),
            big(&format!("\u{feff}{text}")),
            text.replace('\n', "\r").into_bytes(),
            packed(&little(&format!("\u{feff}{text}"))),
            [packed(&text.as_bytes()[..8]), packed(&text.as_bytes()[8..])].concat(),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text), "{bytes:?}");
        }
        assert_eq!(decode(&[]).as_deref(), Ok(""));
    }

    #[test]
    fn a_text_on_the_disk_is_whole_wherever_a_window_cuts_a_character() {
        let text = "€\n𝄞".repeat(1_200_001);
        assert!(decode(format!("a{text}").as_bytes()).unwrap()[1..] == text);
    }

    #[test]
    fn the_line_that_is_no_text_is_named() {
        for (bytes, line) in [
            (&b"{}\n{}\nK\xe4se"[..], Some(3)),
            (b"\xef\xbb\xbf{}\nK\xc3", Some(2)),
            (b"\xff\xfe\x00\xd8{\0", Some(1)),
            ("\"\u{fffd}\"".as_bytes(), None),
        ] {
            assert_eq!(Text::read(bytes, &TableFlags::default()).unwrap().undecoded_from, line, "{bytes:?}");
        }
        let whole = packed(b"SKU,Qty\n1,2\n");
        for (bytes, line, words) in [
            (&b"{\0}\0"[..], 1, "UTF-16 without a byte order mark, give --encoding"),
            (b"\0{\0}", 1, "UTF-16 without a byte order mark, give --encoding"),
            (b"SKU,Qty\n1,2\0\0\0", 2, "NUL"),
            (b"\xff\xfe{\0\n\0}", 2, "ends within a character"),
            (&whole[..whole.len() - 5], 0, "gzip is damaged or cut off"),
            (b"PK\x03\x04....", 0, "workbook"),
        ] {
            let (found, said) = decode(bytes).unwrap_err();
            assert!(found == line && said.contains(words), "line {found}: {said}");
        }
    }
}
