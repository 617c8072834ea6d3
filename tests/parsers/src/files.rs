//! Files of events: encodings, gzip, JSON and tables.

use std::io::Write;
use std::sync::LazyLock;

use assize_tools::events::{Encoder, EventFile, FileError, GivenEvent, Spellings, TableFlags, What};
use clap::{Args, Command, FromArgMatches};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::input;
use crate::notation::{DOMAINS, NAMES, events};

/// The low bits of `parser` select the options. Its two highest bits ask for the same text in UTF-16, and packed.
pub(crate) fn files(parser: u8, data: &[u8]) -> Option<()> {
    let flags = &FLAGS[usize::from(parser & 63) % FLAGS.len()];
    let open = |bytes: Vec<u8>| EventFile::of("file", bytes, flags);
    let file = open(data.to_vec()).ok()?;
    let read: Vec<Result<GivenEvent, FileError>> = file.events().take(EVENTS_MAX).collect();
    (read.len() < EVENTS_MAX).then_some(())?;
    assert!(read.iter().flatten().is_sorted_by_key(|event| (event.line, event.before_on_line)));
    check_encoder(&file, &read);

    // How a text was saved makes no difference.
    let text = str::from_utf8(data)
        .ok()
        .filter(|text| !text.contains(['\0', '\u{feff}']) && flags.encoding.is_none());
    if let Some(text) = text.filter(|_| parser >= 64) {
        let mut bytes = data.to_vec();
        if parser & 64 != 0 {
            bytes = [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
        }
        if parser & 128 != 0 {
            bytes = packed(&bytes);
        }
        assert_eq!(open(bytes).unwrap().events().collect::<Vec<_>>(), read);
    }
    let mut spellings = Spellings::of(&file, &DOMAINS);
    read.iter().flatten().for_each(|event| spellings.note(event));
    for error in read.iter().filter_map(|event| event.clone().err()).chain(spellings.finish().err()) {
        assert!(!error.to_string().contains('\x1b'), "a file must not steer the terminal: {error:?}");
    }
    read.iter().all(Result::is_ok).then_some(())
}

/// The encoder remembers rows. It must give the bytes that each event has by itself.
fn check_encoder(file: &EventFile, read: &[Result<GivenEvent, FileError>]) {
    let (Ok(mut reader), mut encoder) = (file.reader(), Encoder::new(&DOMAINS)) else { return };
    for event in read.iter().flatten() {
        let encoded = reader.read_encoded(&mut encoder).unwrap().unwrap();
        if let Some((domain, version, bytes)) =
            encoded.payload.filter(|_| !matches!(event.what, What::All(_)))
        {
            let (own, payload) = event.encode(&DOMAINS).unwrap();
            assert_eq!((domain, version, bytes), (own, payload.version, &payload.bytes[..]));
        }
    }
    assert_eq!(
        reader.read_encoded(&mut encoder).err().as_ref(),
        read.last().and_then(|last| last.as_ref().err())
    );
}

fn packed(bytes: &[u8]) -> Vec<u8> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
    packer.write_all(bytes).unwrap();
    packer.finish().unwrap()
}

/// A few bytes of a workbook can repeat a row a million times. The tools stream those, but this function holds them.
const EVENTS_MAX: usize = 1 << 14;

static FLAGS: LazyLock<[TableFlags; 6]> = LazyLock::new(|| {
    let of = |line: &str| {
        let command = TableFlags::augment_args(Command::new("fuzz")).no_binary_name(true);
        TableFlags::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
    };
    let sales = "--each-row inventory/adjust --set item=sku:1:{SKU} --set delta=-{Quantity} --set reason=0";
    [
        of(""),
        of("--each-row inventory/adjust"),
        of(&format!("{sales} --decimal comma --scale Quantity=1000")),
        of(&format!("{sales} --decimal point --encoding shift_jis --text SKU")),
        TableFlags { all_by: Some("Invoice".into()), ..of(&format!("{sales} --set key={{Invoice}}")) },
        TableFlags { all_by: Some("Invoice".into()), ..of(sales) },
    ]
});

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let line = |(domain, event, _): (u8, _, _)| {
        format!(r#"{{"domain":"{}","event":{event}}}"#, NAMES[usize::from(domain)])
    };
    let lines: Vec<String> = events().into_iter().step_by(6).map(line).collect();
    let raw =
        r#"{"key":"a","at_ms":1.5,"domain":1,"version":1,"payload":"AA==","expect":"invalid","reason":2}"#;
    let json = format!("[{raw},\n{{\"all\":[{}]}}]\n{}\n", lines[0], lines[1]);
    let table = "sep=;\r\nitem;delta;reason;key\r\nsku:1:a;5;0;a\r\n\"sku:1:b\";-2;0;\"b\"\"\"\r\n";
    let sales = "Invoice,SKU,Quantity\n1,a,2\n1,b,3\n2,a,2\n";
    let mut seeds: Vec<Vec<u8>> = lines.iter().map(|line| input(0, &[line.as_bytes()])).collect();
    for (parser, text) in (0..).zip([&json, table, "SKU\tQuantity\na\t1.000,5\n", sales, sales, sales]) {
        seeds.extend([parser, parser | 192].map(|parser| input(parser, &[text.as_bytes()])));
    }
    seeds.push(input(1, &[&packed(table.as_bytes())]));
    seeds
}
