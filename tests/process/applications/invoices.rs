//! `assizectl submit --all-by`: each invoice of a table is all or none.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use super::{addresses, apply, cluster, count, start};
use crate::ctl::ctl_json;
use crate::rng::Rng;
use crate::site::{assizectl, text};

const INVOICES: usize = 3000;

fn submit(file: &Path, http: &str) -> Command {
    let mut command = assizectl();
    command.arg("submit").arg(file).args(["--http", http, "--all-by", "Invoice", "--run", "december"]);
    command.args(["--each-row", "inventory/adjust", "--set", "item=sku:1:{SKU}"]);
    command.args(["--set", "delta=-{Sold}", "--set", "reason={#}"]);
    command
}

fn listed(http: &str) -> BTreeMap<String, i64> {
    let all = ctl_json(&["list", "inventory", "--kind", "item", "--http", http], 0);
    let entry = |it: &serde_json::Value| {
        (it["entity"].as_str().unwrap().to_owned(), it["state"]["quantity"].as_i64().unwrap())
    };
    all.iter().map(entry).collect()
}

#[test]
fn each_invoice_is_all_or_none_past_a_killed_leader_and_a_second_run_changes_nothing() {
    let mut rng = Rng::announced("invoices");
    let mut stock: BTreeMap<String, i64> = (0..200).map(|at| (format!("sku:1:{at}A"), 300)).collect();
    let counts = stock.keys().map(|item| count(item, 300)).collect();
    // The last line of each invoice stands behind the next invoice.
    let (mut table, mut late, mut rejected) = (String::from("Invoice,SKU,Sold\n"), String::new(), 0);
    for invoice in 0..INVOICES {
        let length = if invoice % 500 == 7 { 700 } else { 2 + rng.below(6) };
        let lines: Vec<(u64, i64)> =
            (0..length).map(|_| (rng.below(200), [1, 2, 90, -60][rng.below(4) as usize])).collect();
        let mut rows: Vec<String> =
            lines.iter().map(|(sku, sold)| format!("C{invoice},{sku}A,{sold}\n")).collect();
        std::mem::swap(rows.last_mut().unwrap(), &mut late);
        table.extend(rows);
        let mut after = stock.clone();
        let applies = lines.iter().all(|(sku, sold)| {
            let left = after.get_mut(&format!("sku:1:{sku}A")).unwrap();
            *left -= sold;
            *left >= 0
        });
        if applies { stock = after } else { rejected += 1 }
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("sales.csv");
    std::fs::write(&file, table + &late).unwrap();

    let cluster = cluster(4, 16 << 10);
    let mut running = start(&cluster);
    apply(running.engine(0), &counts);
    let all = addresses(&running);
    let mut child = submit(&file, &all).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // The pipe is not read, so the command cannot come to its end.
    let mut answers = BufReader::new(child.stdout.take().unwrap());
    assert!(!answers.fill_buf().unwrap().is_empty(), "{}", text(&child.wait_with_output().unwrap()));
    running.kill(cluster.leader());
    assert_eq!(answers.lines().count(), INVOICES);
    let counted = format!("{INVOICES} transactions: {} applied, {rejected} rejected", INVOICES - rejected);
    for ended in [child.wait_with_output().unwrap(), submit(&file, &all).output().unwrap()] {
        assert!(
            ended.status.code() == Some(11) && String::from_utf8_lossy(&ended.stderr).contains(&counted),
            "{}",
            text(&ended)
        );
        assert_eq!(listed(&all), stock);
    }

    // O9: nothing of the file is sent.
    std::fs::write(&file, format!("Invoice,SKU,Sold\nfine,1A,-1\n{}", "huge,1A,-1\n".repeat(2049))).unwrap();
    let refused = submit(&file, &all).output().unwrap();
    let said = text(&refused);
    assert!(
        refused.status.code() == Some(2) && said.contains("\"Invoice=huge\" has more than 2048 rows"),
        "{said}"
    );
    assert_eq!(listed(&all), stock);
    running.spawn_all();
    running.wait_until_serving();
    running.settle();
}
