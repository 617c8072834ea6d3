//! A replica's configuration, and the sizes and times in it.

use assize_setup::config::{ConfigFile, Cpu, EXAMPLE, bytes, duration_ns, show_duration_ns};

use crate::input;

pub(crate) fn configuration(parser: u8, data: &[u8]) -> Option<()> {
    let text = str::from_utf8(data).ok()?;
    match parser % 3 {
        0 => return file(text),
        1 => assert_eq!(bytes(&format!("{}B", bytes(text).ok()?)).ok(), bytes(text).ok()),
        _ => assert_eq!(duration_ns(&show_duration_ns(duration_ns(text).ok()?)).ok(), duration_ns(text).ok()),
    }
    Some(())
}

/// Each refusal names the file, whatever its text is.
fn file(text: &str) -> Option<()> {
    let host = [Cpu(0), Cpu(1)].into();
    let checked = ConfigFile::parse(text, NAME).and_then(|file| file.validate(&host, None));
    checked.inspect_err(|error| assert!(error.to_string().contains(NAME), "{error}")).ok()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let keys: String = EXAMPLE.split_inclusive('\n').filter(|line| !line.starts_with('#')).collect();
    let three =
        keys.replace("replicas = []", r#"replicas = ["localhost:7500", "localhost:7501", "[::1]:7502"]"#);
    let small = three.replace(r#"keys = "auto""#, r#"keys = "16MiB""#);
    vec![
        input(0, &[keys.as_bytes()]),
        input(0, &[small.as_bytes(), KAFKA.as_bytes()]),
        input(1, &[b"64MiB"]),
        input(2, &[b"90s"]),
    ]
}

const NAME: &str = "fuzzed.toml";
const KAFKA: &str = r#"
[kafka]
brokers = ["localhost:9092"]
bad_records = "bad"
[[kafka.in]]
topic = "a"
domain = "inventory"
key = "header:id"
"#;
