//! The text of a file, however it was saved, and a window that moves over it. Memory does not grow with the file.

use std::cell::Cell;
use std::io::{self, Read};
use std::ops::Range;

use assize_wire::Hash;
use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use flate2::read::MultiGzDecoder;

use super::spool::Spool;
use super::workbook::{self, is_workbook};
use super::{Mistake, TableFlags};

/// What a file says, in UTF-8 and without a byte order mark.
#[derive(Debug)]
pub(super) struct Text {
    spool: Spool,
    /// Where in it the text begins.
    begin: u64,
    /// Of the file's bytes, unpacked.
    pub(super) hash: Hash,
    /// The first line that is no UTF-8, if the text was read as Windows-1252 for want of better knowledge. Only its
    /// ASCII is certain then.
    pub(super) guessed_from: Option<u64>,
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
    /// Reads all of `input`, which may be packed with gzip. UTF-16 is known by its mark, or by the zeros of its first
    /// characters. A mark outranks `--encoding`.
    pub(super) fn read(input: impl Read, flags: &TableFlags) -> Result<Text, Mistake> {
        let (bytes, hash) = copy(input).map_err(|why| (0, why))?;
        let mut head = Vec::new();
        bytes.read(0, 8, &mut head).map_err(|why| (0, why))?;
        if is_workbook(&head) {
            return workbook::read(&bytes, flags).map(|text| Text { hash, ..text }).map_err(|why| (0, why));
        }
        if flags.sheet.is_some() {
            return Err((0, "--sheet is for a workbook, and this is none".to_owned()));
        }
        if let Some((_, what)) = NO_TEXT.iter().find(|(magic, _)| head.starts_with(magic)) {
            return Err((0, (*what).to_owned()));
        }
        let known = match head[..] {
            [0xef, 0xbb, 0xbf, ..] => None,
            [0xff, 0xfe, ..] | [1..=0xff, 0, 1..=0xff, 0, ..] => Some(UTF_16LE),
            [0xfe, 0xff, ..] | [0, 1..=0xff, 0, 1..=0xff, ..] => Some(UTF_16BE),
            _ => flags.encoding,
        };
        // The decoder would follow the mark of UTF-8 even where the file breaks that promise.
        let begin = if head.starts_with(b"\xef\xbb\xbf") { 3 } else { 0 };
        let (decoded, guessed_from) = match (decode(&bytes, begin, known.unwrap_or(UTF_8))?, known) {
            (Err(line), None) => (decode(&bytes, begin, WINDOWS_1252)?, Some(line)),
            (decoded, _) => (decoded, None),
        };
        let name = known.unwrap_or(UTF_8).name();
        let Decoded { copy, lines_end_with_return } = decoded
            .map_err(|line| (line, format!("it is not whole {name}: the file is damaged or cut off")))?;
        let (spool, begin) = copy.map_or((bytes, begin), |copy| (copy, 0));
        Ok(Text { spool, begin, hash, guessed_from, lines_end_with_return, sheet: None })
    }

    pub(super) fn of_sheet(spool: Spool, sheet: Sheet) -> Text {
        Text {
            spool,
            begin: 0,
            hash: Hash::ZERO,
            guessed_from: None,
            lines_end_with_return: false,
            sheet: Some(sheet),
        }
    }

    /// A window at its start.
    pub(super) fn window(&self) -> Window<'_> {
        Window { text: self, read: self.begin, bytes: Vec::new(), seen: String::new(), at: 0, has_end: false }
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

/// Unpacks and hashes.
fn copy(mut input: impl Read) -> Result<(Spool, Hash), String> {
    let unreadable = |error: io::Error| format!("it cannot be read: {error}");
    let mut chunk = Vec::new();
    input.by_ref().take(GZIP.len() as u64).read_to_end(&mut chunk).map_err(unreadable)?;
    let is_packed = chunk == GZIP;
    let (packed, mut is_book) = (Cell::new(0), false);
    let input = Counted(io::Cursor::new(chunk.clone()).chain(input), &packed);
    let mut input: Box<dyn Read> =
        if is_packed { Box::new(MultiGzDecoder::new(input)) } else { Box::new(input) };
    let (mut spool, mut hasher) = (Spool::new(), blake3::Hasher::new());
    loop {
        chunk.clear();
        match input.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut chunk) {
            Ok(0) => return Ok((spool, Hash(*hasher.finalize().as_bytes()))),
            Ok(_) => spool.append(&chunk)?,
            Err(error) if is_packed => return Err(format!("its gzip is damaged or cut off: {error}")),
            Err(error) => return Err(unreadable(error)),
        }
        hasher.update(&chunk);
        is_book |= hasher.count() == chunk.len() as u64 && is_workbook(&chunk);
        // No text has so many zeros. What was copied is enough to say why.
        if !is_book && memchr::memmem::find(&chunk, &[0; 4]).is_some() {
            return Ok((spool, Hash::ZERO));
        }
        if hasher.count() > UNPACKED_FREE.max(RATIO_MAX * packed.get()) {
            return Err(format!(
                "its gzip unpacks to more than {RATIO_MAX} times its size. If that is meant, unpack it into a pipe"
            ));
        }
    }
}

struct Counted<'a, R>(R, &'a Cell<u64>);

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes).inspect(|count| self.1.update(|sum| sum + *count as u64))
    }
}

struct Decoded {
    /// None if the bytes are UTF-8 already.
    copy: Option<Spool>,
    lines_end_with_return: bool,
}

/// The text of the bytes from `at` on, or the first line that is not of this encoding.
fn decode(bytes: &Spool, mut at: u64, encoding: &'static Encoding) -> Result<Result<Decoded, u64>, Mistake> {
    let (mut decoder, mut copy) = (encoding.new_decoder(), (encoding != UTF_8).then(Spool::new));
    let (mut chunk, mut text) = (Vec::new(), String::with_capacity(4 * CHUNK_BYTES));
    let (mut feeds, mut has_return) = (0, false);
    loop {
        bytes.read(at, CHUNK_BYTES, &mut chunk).map_err(|why| (0, why))?;
        at += chunk.len() as u64;
        text.clear();
        let (result, _) = decoder.decode_to_string_without_replacement(&chunk, &mut text, chunk.is_empty());
        let nul = memchr::memchr(0, text.as_bytes());
        feeds += memchr::memchr_iter(b'\n', &text.as_bytes()[..nul.unwrap_or(text.len())]).count() as u64;
        if nul.is_some() {
            return Err((
                feeds + 1,
                "it has NUL bytes: the file is no text, or was not written to its end".to_owned(),
            ));
        }
        if result != DecoderResult::InputEmpty {
            return Ok(Err(feeds + 1));
        }
        if chunk.is_empty() {
            return Ok(Ok(Decoded { copy, lines_end_with_return: has_return && feeds == 0 }));
        }
        has_return |= feeds == 0 && text.contains('\r');
        copy.iter_mut().try_for_each(|copy| copy.append(text.as_bytes())).map_err(|why| (0, why))?;
    }
}

/// The most that one row, or one event in JSON, is sure to be read with.
pub(super) const RECORD_BYTES_MAX: usize = 1 << 20;

const CHUNK_BYTES: usize = 128 << 10;

/// Tables pack to a tenth, and one row that repeats to a five-hundredth.
const RATIO_MAX: u64 = 200;
const UNPACKED_FREE: u64 = 128 << 20;
const GZIP: [u8; 2] = [0x1f, 0x8b];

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
            little(text),
            big(text),
            little(&format!("\u{feff}{text}")),
            big(&format!("\u{feff}{text}")),
            text.replace('\n', "\r").into_bytes(),
            packed(&little(text)),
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
        assert_eq!(
            Text::read(&b"{}\n{}\nK\xe4se"[..], &TableFlags { encoding: None, ..TableFlags::default() })
                .unwrap()
                .guessed_from,
            Some(3)
        );
        let whole = packed(b"SKU,Qty\n1,2\n");
        for (bytes, line, words) in [
            (&b"\xff\xfe{\0\n\0}"[..], 2, "not whole UTF-16"),
            (b"\xff\xfe\x00\xd8{\0", 1, "not whole UTF-16"),
            (b"SKU,Qty\n1,2\0\0\0", 2, "NUL"),
            (&whole[..whole.len() - 5], 0, "gzip is damaged or cut off"),
            (b"PK\x03\x04....", 0, "workbook"),
        ] {
            let (found, said) = decode(bytes).unwrap_err();
            assert!(found == line && said.contains(words), "line {found}: {said}");
        }
    }
}
