//! What the scenarios share. They speak JSON, as clients do.

use assize_kit::{Sandbox, Value, json};
use ledger::Ledger;

pub(crate) type Desk = Sandbox<Ledger>;

/// Makes each function a test of its own, and lists them all for the lock file.
macro_rules! scenarios {
    ($($name:ident,)*) => {
        pub(crate) const SCENARIOS: &[assize_kit::Scenario<ledger::Ledger>] = &[$($name),*];

        mod alone {
            $(#[test]
            fn $name() {
                super::$name(&mut assize_kit::Sandbox::new());
            })*
        }
    };
}

pub(crate) use scenarios;

/// The response, or the reason of the rejection.
#[track_caller]
pub(crate) fn send(desk: &mut Desk, event: Value) -> Result<Value, &'static str> {
    desk.submit(&event.to_string())
}

/// A transaction. The error has the place of the event that has ended it.
#[track_caller]
pub(crate) fn send_all(desk: &mut Desk, events: &[Value]) -> Result<Vec<Value>, (usize, &'static str)> {
    desk.submit_all(&events.iter().map(Value::to_string).collect::<Vec<String>>())
}

pub(crate) fn open(account: &str, currency: &str, limit: &str) -> Value {
    json!({"open": {"account": account, "currency": currency, "limit": limit}})
}

/// Opens `cash` without a limit, and `wallet`, which cannot spend more than it has. The wallet gets 100.
pub(crate) fn fund_wallet(desk: &mut Desk) {
    send(desk, open("cash", "EUR", "none")).unwrap();
    send(desk, open("wallet", "EUR", "debits_within_credits")).unwrap();
    send(desk, transfer("funding", "cash", "wallet", 100)).unwrap();
}

pub(crate) fn transfer(id: &str, debit: &str, credit: &str, amount: u64) -> Value {
    json!({"transfer": {"transfer": id, "debit": debit, "credit": credit, "amount": amount}})
}

/// A transfer from the wallet.
pub(crate) fn spend(id: &str, amount: u64) -> Value {
    transfer(id, "wallet", "cash", amount)
}

/// The event with one more member.
pub(crate) fn with(mut event: Value, member: &str, value: impl Into<Value>) -> Value {
    let (_, members) = event.as_object_mut().unwrap().iter_mut().next().unwrap();
    members[member] = value.into();
    event
}

pub(crate) fn balance(desk: &Desk, account: &str) -> Value {
    desk.get(&format!("account:{account}"))["balance"].clone()
}

/// Each line of an account in words: what it does, and the balance and the pending debits after it.
pub(crate) fn statement(desk: &mut Desk, account: &str) -> Vec<String> {
    let words = |line: &Value| {
        let [kind, side] = ["kind", "side"].map(|member| line[member].as_str().unwrap());
        format!("{kind} {side} {}: {}, {} pending", line["amount"], line["balance"], line["pending_debits"])
    };
    desk.scan("statement", &[account]).iter().map(words).collect()
}
