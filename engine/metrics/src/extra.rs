//! Metrics that come from no core, and exist only where their feature is configured.

use crate::Kind;

/// A gauge or a counter, with its samples.
#[derive(Clone, Debug)]
pub struct Extra {
    /// Its name; a counter's ends with `_total`.
    pub name: &'static str,
    /// Which of the two it is.
    pub kind: Kind,
    /// What it says.
    pub help: &'static str,
    /// Labels and value of each sample.
    pub samples: Vec<(Vec<(&'static str, String)>, u64)>,
}

/// Adds metrics to a text of [`crate::exposition()`] or [`crate::plain`].
#[must_use]
pub fn with_extras(text: &str, extras: &[Extra]) -> String {
    let open = text.strip_suffix(END);
    let mut text = open.unwrap_or(text).to_owned();
    for Extra { name, kind, help, samples } in extras {
        let family = if open.is_some() { name.trim_end_matches("_total") } else { name };
        let kind = if *kind == Kind::Counter { "counter" } else { "gauge" };
        text += &format!("# HELP {family} {help}\n# TYPE {family} {kind}\n");
        for (labels, value) in samples {
            let escaped = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            let labels: Vec<String> =
                labels.iter().map(|(label, of)| format!("{label}=\"{}\"", escaped(of))).collect();
            let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
            text += &format!("{name}{labels} {value}\n");
        }
    }
    text + open.map_or("", |_| END)
}

const END: &str = "# EOF\n";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_stays_text_and_the_end_stays_last() {
        let samples = vec![(vec![("task", "a\"} 1\nb\\".to_owned())], 2)];
        let extras = [Extra { name: "x_total", kind: Kind::Counter, help: "h", samples }];
        assert_eq!(
            with_extras(END, &extras),
            "# HELP x h\n# TYPE x counter\nx_total{task=\"a\\\"} 1\\nb\\\\\"} 2\n# EOF\n"
        );
        assert!(with_extras("", &extras).starts_with("# HELP x_total h\n"));
    }
}
