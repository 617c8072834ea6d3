//! The guide and the ledger's page, carried out with modules on stock replicas.

use std::fs;
use std::net::TcpListener;

use assize_test_support::tree;

use crate::desk::Desk;
use crate::page::{Step, matches, steps};

#[test]
fn z15_real_modules_do_what_their_pages_show() {
    let desk = Desk::new();
    let bank = Page::read("domain.md", "bank", 22_500);
    let books = Page::read("ledger.md", "books", 22_700);
    // Cargo would build the libraries again for a crate that is younger than their build.
    bank.write_crate(&desk);
    books.write_crate(&desk);
    desk.run(".", "assize new ledger --template ledger --module; assize new depot --module; mv depot moved");
    let depot = include_str!("../real_modules/depot.rs").replace("pub(crate)", "pub");
    fs::write(desk.path("moved/src/lib.rs"), depot).unwrap();
    for (folder, name) in [("bank", "bank"), ("ledger", "ledger"), ("moved", "depot")] {
        desk.run(folder, &format!(r#"assize publish --output "$ASSIZE_MODULES/{name}.wasm""#));
    }
    let top = tree::top().canonicalize().unwrap();
    let paths = format!(r#"-e '{}/shards' -e "$PWD" -e "${{CARGO_HOME:-$HOME/.cargo}}""#, top.display());
    desk.expect("bank", &format!(r#"grep -rlF {paths} . "$ASSIZE_MODULES/bank.wasm""#), 1, "");
    desk.expect("bank", r#"grep -E '"(assize|assize-shards|rkyv)"' Cargo.lock"#, 1, "");

    bank.carry_out(&desk, || make_mistakes(&desk, bank.port));
    assert!(!desk.path("bank/bank.lock").exists());
    books.carry_out(&desk, || {});
    develop(&desk, bank.port);
    migrate(&desk, bank.port);
}

/// The loop of `assize dev` in Rust: a save, a printed line, and a dry run.
fn develop(desk: &Desk, port: u16) {
    edit(desk, "bank", "this is no Rust", "use assize_typed::*;");
    let script = format!(
        r#"assize dev --http {port} > ../dev.log 2>&1 &
        trap "kill $!; wait; cat ../dev.log >&2" EXIT
        says() {{ naps=-1500; until grep -q "$1" ../dev.log; do kill -0 $!; sleep; done; }}
        open() {{ assizectl submit --http 127.0.0.1:{port} '{{"domain": "bank", "event": {{"open": {{"account": "'$1'"}}}}}}'; }}
        says Serving
        open alice
        sed -i 's/balance: 0/balance: 7/; s/match self {{/tx.log(format_args!("at work"));\n&/' src/lib.rs
        says 'version 2 of bank is in force'
        open bob
        says '^slot .* at work'
        assizectl backup take ../backups --data .assize/data"#
    );
    desk.run("bank", &script);
    desk.expect("bank", "assize publish --try ../backups", 11, "1 of 2 events of bank would differ");
}

/// Z41, Z42: the functions of a module in Rust meet the states and the events of [`develop`].
fn migrate(desk: &Desk, port: u16) {
    let formers = "#[derive(Data)] struct First { balance: u64, #[added] limit: Option<u64> }
        fn in_cents(old: First) -> Account { Account { balance: 100 * old.balance, limit: old.limit } }
        #[derive(Data)] struct FirstLimit { account: Id<Account>, limit: u64 }
        fn limit_in_cents(old: FirstLimit) -> Bank { Bank::Limit { account: old.account, cents: 100 * old.limit } }
        impl Logic for Bank";
    edit(desk, "bank", "impl Logic for Bank", formers);
    edit(desk, "bank", "pub struct Account", "#[layout(2, from(1, in_cents))] pub struct Account");
    edit(desk, "bank", "    #[since(2)]\n", "");
    edit(desk, "bank", "Bank::Limit { account, limit }", "Bank::Limit { account, cents: limit }");
    let limit = "#[layout(2, from(1, limit_in_cents))] Limit { account: Id<Account>, cents: u64 }";
    edit(desk, "bank", "    Limit { account: Id<Account>, limit: u64 }", limit);
    let script = format!(
        r#"assize dev --http {port} > ../migrated.log 2>&1 &
        trap "kill $!; cat ../migrated.log >&2" EXIT
        naps=-1500; until grep -q Serving ../migrated.log; do kill -0 $!; sleep; done
        assizectl submit --http 127.0.0.1:{port} '{{"domain": "bank", "event": {{"limit": {{"account": "bob", "limit": 3}}}}}}'"#
    );
    let printed = desk.run("bank", &script);
    assert!(printed.contains(r#"{"balance":700,"limit":300}"#), "{printed}");
}

/// At the end of the guide, version 5 is in force.
fn make_mistakes(desk: &Desk, port: u16) {
    let publish = format!("assize publish --http 127.0.0.1:{port}");
    edit(desk, "bank", "    #[added]\n", "");
    desk.expect("bank/src", &publish, 1, "`#[added]` decides the bytes of `account.limit`");

    // The tests need no `VERSIONS` for this mark, and find the missing rule.
    edit(desk, "bank", "    limit: Option", "    #[since(2)]\n    limit: Option");
    edit(desk, "bank", "a.balance += 2 * amount", "a.balance -= amount");
    desk.expect("bank", "cargo test -q --test logic random", 101, "Reject such an event with a reason");

    edit(desk, "bank", "use assize_typed::*;", "this is no Rust");
    desk.expect("bank", &publish, 1, "the build has failed");
    for replica in port..port + REPLICAS {
        let back = format!("assize publish --http 127.0.0.1:{replica} --back --from 5");
        desk.expect("bank", &back, 1, "the kind `account` has changed");
    }
    desk.expect(
        ".",
        &format!("{publish} --back --domain bank --from 3"),
        1,
        "version 3 of bank is not in force",
    );
}

struct Page {
    steps: Vec<Step>,
    /// A reader's shell keeps its functions, and here each step has a new shell.
    functions: String,
    folder: &'static str,
    port: u16,
}

impl Page {
    fn read(name: &str, folder: &'static str, first_port: u16) -> Page {
        let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
        let port = (first_port..u16::MAX).find(|port| (*port..port + REPLICAS).all(is_free)).unwrap();
        let mut text = fs::read_to_string(tree::top().join("engine/docs/coding").join(name)).unwrap();
        for replica in 0..REPLICAS {
            text = text.replace(&(PAGE_PORT + replica).to_string(), &(port + replica).to_string());
        }
        let functions = text.split_inclusive('\n').filter(|line| line.contains("() {")).collect();
        Page { steps: steps(&text), functions, folder, port }
    }

    fn write_crate(&self, desk: &Desk) {
        let Step::Run { script, .. } = &self.steps[0] else { panic!("a page begins with `assize new`") };
        desk.run(".", script);
    }

    /// `last` runs before the demo is stopped.
    fn carry_out(&self, desk: &Desk, last: impl Fn()) {
        let mut demo = None;
        for step in &self.steps[1..] {
            match step {
                Step::Excerpt { .. } => {}
                Step::Edit { hunks } => {
                    for (old, new) in hunks {
                        edit(desk, self.folder, old, new);
                    }
                }
                Step::Demo { script } => demo = Some(desk.demo(script)),
                Step::Run { script, output } => {
                    compare(
                        output.as_deref(),
                        &desk.run(self.folder, &format!("{}{script}", self.functions)),
                    );
                }
                Step::Interrupt { output } => {
                    last();
                    compare(output.as_deref(), &demo.take().expect("the page starts a demo").interrupt());
                }
            }
        }
        assert!(demo.is_none(), "the page stops its demo");
    }
}

fn edit(desk: &Desk, folder: &str, old: &str, new: &str) {
    let path = desk.path(folder).join("src/lib.rs");
    let text = fs::read_to_string(&path).unwrap();
    assert_eq!(text.matches(old).count(), 1, "{old}");
    fs::write(path, text.replace(old, new)).unwrap();
}

fn compare(shown: Option<&str>, printed: &str) {
    let Some(shown) = shown else { return };
    assert!(
        matches(shown.trim_end(), printed.trim_end()),
        "the page shows\n{shown}\nand this was printed\n{printed}"
    );
}

const REPLICAS: u16 = 3;
const PAGE_PORT: u16 = 7600;
