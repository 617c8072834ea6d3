//! The rules of the ledger in plain code, as its page states them. It shares nothing with the template.

use std::collections::BTreeMap;

use assize_domain::notation::moment;
use serde_json::{Value, json};

#[derive(Default)]
pub(super) struct Bookkeeper {
    pub(super) accounts: BTreeMap<String, Account>,
    pub(super) transfers: BTreeMap<String, Transfer>,
    /// Of all accounts, in the order in which they were booked.
    pub(super) lines: Vec<Value>,
    /// How each transfer stood before the present transaction changed it.
    before: Vec<(String, Option<Transfer>)>,
}

#[derive(Clone, Default)]
pub(super) struct Account {
    opened_by: Value,
    pub(super) debits: Sums,
    pub(super) credits: Sums,
    is_closed: bool,
    is_live: bool,
    last_line_ns: u64,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Sums {
    pub(super) pending: i64,
    pub(super) posted: i64,
}

#[derive(Clone)]
pub(super) struct Transfer {
    /// The members of a `transfer` event. A reversal has `of` beside them.
    pub(super) leg: Value,
    pub(super) state: &'static str,
    amount: i64,
    posted: i64,
    at_ns: u64,
    expires_ns: Option<u64>,
    is_reversed: bool,
}

/// What one line does to one side of an account.
struct Movement {
    kind: &'static str,
    amount: i64,
    pending: i64,
    posted: i64,
}

type Decided<T> = Result<T, &'static str>;

/// The event that has ended a transaction, and its reason.
pub(super) type Failed = (usize, &'static str);

fn require(condition: bool, reason: &'static str) -> Decided<()> {
    if condition { Ok(()) } else { Err(reason) }
}

fn text<'a>(json: &'a Value, member: &str) -> &'a str {
    json[member].as_str().unwrap()
}

fn date_of(body: &Value) -> Option<u64> {
    body["at"].as_str().map(|at| moment::from_lenient_text(at).unwrap())
}

pub(super) fn books_of(id: &str) -> &str {
    id.split_once(':').map_or("0", |(books, _)| books)
}

impl Account {
    pub(super) fn currency(&self) -> &str {
        text(&self.opened_by, "currency")
    }

    pub(super) fn balance(&self) -> i64 {
        self.credits.posted - self.debits.posted
    }

    fn may_pay(&self) -> i64 {
        self.balance() - self.debits.pending
    }

    fn may_get(&self) -> i64 {
        -self.balance() - self.credits.pending
    }

    fn is_over_its_limit(&self) -> bool {
        self.opened_by["limit"] == "debits_within_credits" && self.may_pay() < 0
            || self.opened_by["limit"] == "credits_within_debits" && self.may_get() < 0
    }
}

impl Bookkeeper {
    /// All of these events or none. Gives their responses.
    pub(super) fn transact(&mut self, events: &[Value], now_ns: u64) -> Result<Vec<Value>, Failed> {
        let accounts = self.accounts.clone();
        let lines = self.lines.len();
        self.before.clear();
        let decide = |(at, event)| self.decide(event, now_ns).map_err(|reason| (at, reason));
        let responses: Result<Vec<Value>, Failed> = events.iter().enumerate().map(decide).collect();
        let Err((at, reason)) = responses else { return responses };
        self.accounts = accounts;
        self.lines.truncate(lines);
        while let Some((id, transfer)) = self.before.pop() {
            match transfer {
                Some(transfer) => self.transfers.insert(id, transfer),
                None => self.transfers.remove(&id),
            };
        }
        if ["exceeds_limit", "credit_exceeds_limit", "debit_closed", "credit_closed"].contains(&reason) {
            let reversal = events[at].get("reverse").and_then(|body| self.leg_of_reversal(body).ok());
            if let Some(leg) = events[at].get("transfer").cloned().or(reversal) {
                self.put(Transfer { state: "declined", ..Transfer::asked_by(leg, now_ns) });
            }
        }
        Err((at, reason))
    }

    fn decide(&mut self, event: &Value, now_ns: u64) -> Decided<Value> {
        let (kind, body) = event.as_object().unwrap().iter().next().unwrap();
        match kind.as_str() {
            "open" => {
                if let Some(known) = self.accounts.get(text(body, "account")) {
                    return Err(if known.opened_by == *body { "exists" } else { "exists_with_other_fields" });
                }
                self.accounts.insert(
                    text(body, "account").into(),
                    Account { opened_by: body.clone(), ..Account::default() },
                );
            }
            "close" | "reopen" => {
                let account = self.accounts.get_mut(text(body, "account")).ok_or("not_found")?;
                let closes = kind == "close";
                require(account.is_closed != closes, if closes { "already_closed" } else { "not_closed" })?;
                account.is_closed = closes;
            }
            "transfer" => return self.transfer(body, now_ns),
            "reverse" => self.reverse(body, now_ns)?,
            _ => self.end(kind, body, now_ns)?,
        }
        Ok(json!("done"))
    }

    fn transfer(&mut self, leg: &Value, now_ns: u64) -> Decided<Value> {
        self.require_new(leg)?;
        let books = ["transfer", "debit", "credit"].map(|member| books_of(text(leg, member)));
        require(books == [books[0]; 3], "other_books")?;
        require(leg["debit"] != leg["credit"], "same_account")?;
        let seconds = leg["pending"].as_u64().filter(|seconds| *seconds > 0);
        require(seconds.is_none() || leg["at"].is_null(), "dated_timeout")?;
        let mut transfer = Transfer::asked_by(leg.clone(), now_ns);
        let debit = self.accounts.get(text(leg, "debit")).ok_or("debit_not_found")?;
        let credit = self.accounts.get(text(leg, "credit")).ok_or("credit_not_found")?;
        if leg["balancing"] == "debit" || leg["balancing"] == "both" {
            transfer.amount = transfer.amount.min(debit.may_pay().max(0));
        }
        if leg["balancing"] == "credit" || leg["balancing"] == "both" {
            transfer.amount = transfer.amount.min(credit.may_get().max(0));
        }
        let amount = transfer.amount;
        if leg["pending"].is_null() {
            self.book(
                leg,
                &Movement { kind: "transfer", amount, pending: 0, posted: amount },
                date_of(leg),
                now_ns,
            )?;
            self.put(Transfer { state: "posted", posted: amount, ..transfer });
        } else {
            self.book(
                leg,
                &Movement { kind: "reservation", amount, pending: amount, posted: 0 },
                date_of(leg),
                now_ns,
            )?;
            self.put(Transfer {
                expires_ns: seconds.map(|seconds| now_ns + seconds * 1_000_000_000),
                ..transfer
            });
        }
        Ok(if leg["balancing"].is_null() { json!("done") } else { json!({"moved": {"amount": amount}}) })
    }

    fn leg_of_reversal(&self, body: &Value) -> Decided<Value> {
        let original = self.transfers.get(text(body, "of")).ok_or("not_found")?;
        let mut leg = body.clone();
        leg["debit"] = original.leg["credit"].clone();
        leg["credit"] = original.leg["debit"].clone();
        leg["amount"] = body["amount"].as_i64().unwrap_or(original.posted).into();
        Ok(leg)
    }

    fn reverse(&mut self, body: &Value, now_ns: u64) -> Decided<()> {
        require(books_of(text(body, "transfer")) == books_of(text(body, "of")), "other_books")?;
        let leg = self.leg_of_reversal(body)?;
        self.require_new(&leg)?;
        let original = self.transfers[text(body, "of")].clone();
        let reversal = Transfer::asked_by(leg, now_ns);
        let amount = reversal.amount;
        require(original.state == "posted", "not_posted")?;
        require(!original.is_reversed, "already_reversed")?;
        require(amount > 0, "nothing_to_reverse")?;
        require(amount <= original.posted, "exceeds_posted")?;
        self.book(
            &reversal.leg,
            &Movement { kind: "reversal", amount, pending: 0, posted: amount },
            date_of(body),
            now_ns,
        )?;
        self.put(Transfer { state: "posted", posted: amount, ..reversal });
        self.put(Transfer { is_reversed: true, ..original });
        Ok(())
    }

    /// A post, a void or an expiry.
    fn end(&mut self, kind: &str, body: &Value, now_ns: u64) -> Decided<()> {
        let id = text(body, if kind == "expire" { "timeout" } else { "transfer" });
        let transfer = self.transfers.get(id).ok_or("not_found")?.clone();
        let reserved = transfer.amount;
        let amount = body["amount"].as_i64().unwrap_or(reserved);
        match transfer.state {
            "posted" if transfer.leg["pending"].is_null() => return Err("not_pending"),
            "posted" if kind == "post" && amount != transfer.posted => return Err("posted_otherwise"),
            "posted" => return Err("already_posted"),
            "voided" => return Err("already_voided"),
            "expired" => return Err("expired"),
            "declined" => return Err("failed_before"),
            _ => {}
        }
        let is_over = transfer.expires_ns.is_some_and(|at| at <= now_ns);
        require(is_over == (kind == "expire"), if is_over { "expired" } else { "not_expired" })?;
        require(amount <= reserved, "exceeds_pending")?;
        let posted = if kind == "post" { amount } else { 0 };
        let [kind, state] = match kind {
            "post" => ["post", "posted"],
            "void" => ["void", "voided"],
            _ => ["expiry", "expired"],
        };
        self.book(
            &transfer.leg,
            &Movement { kind, amount, pending: -reserved, posted },
            date_of(body),
            now_ns,
        )?;
        self.put(Transfer { state, posted, ..transfer });
        Ok(())
    }

    fn require_new(&self, leg: &Value) -> Decided<()> {
        let Some(known) = self.transfers.get(text(leg, "transfer")) else { return Ok(()) };
        let is_created =
            |(id, before): &(String, Option<Transfer>)| leg["transfer"] == **id && before.is_none();
        require(!self.before.iter().any(is_created), "repeated_id")?;
        require(known.state != "declined", "failed_before")?;
        let members = ["debit", "credit", "amount", "pending", "balancing", "of", "reference", "user_data"];
        let is_same = members.iter().all(|member| known.leg[member] == leg[member]);
        Err(if is_same && date_of(leg).is_none_or(|at| at == known.at_ns) {
            "exists"
        } else {
            "exists_with_other_fields"
        })
    }

    fn book(&mut self, leg: &Value, movement: &Movement, date: Option<u64>, now_ns: u64) -> Decided<()> {
        let both = ["debit", "credit"].map(|side| self.accounts.get(text(leg, side)));
        let debit = both[0].ok_or("debit_not_found")?;
        let credit = both[1].ok_or("credit_not_found")?;
        require(debit.currency() == credit.currency(), "other_currency")?;
        if let Some(date) = date {
            require(date <= now_ns, "date_in_future")?;
            require(!debit.is_live && !credit.is_live, "account_is_live")?;
            require(date >= debit.last_line_ns && date >= credit.last_line_ns, "date_out_of_order")?;
        }
        let releases = ["void", "expiry"].contains(&movement.kind);
        require(releases || !debit.is_closed, "debit_closed")?;
        require(releases || !credit.is_closed, "credit_closed")?;
        for [side, other, reason] in
            [["debit", "credit", "exceeds_limit"], ["credit", "debit", "credit_exceeds_limit"]]
        {
            let account = self.accounts.get_mut(text(leg, side)).unwrap();
            let sums = if side == "debit" { &mut account.debits } else { &mut account.credits };
            sums.pending += movement.pending;
            sums.posted += movement.posted;
            account.is_live |= date.is_none();
            account.last_line_ns = date.unwrap_or(now_ns);
            require(!account.is_over_its_limit(), reason)?;
            self.lines.push(json!({
                "account": leg[side], "other": leg[other], "side": side, "transfer": leg["transfer"],
                "reference": leg["reference"], "kind": movement.kind, "amount": movement.amount,
                "at": moment::to_text(account.last_line_ns), "balance": account.balance(),
                "debits": account.debits.posted, "pending_debits": account.debits.pending,
                "credits": account.credits.posted, "pending_credits": account.credits.pending,
            }));
        }
        Ok(())
    }

    fn put(&mut self, transfer: Transfer) {
        let id = text(&transfer.leg, "transfer").to_owned();
        self.before.push((id.clone(), self.transfers.insert(id, transfer)));
    }
}

impl Transfer {
    fn asked_by(leg: Value, now_ns: u64) -> Transfer {
        Transfer {
            state: "pending",
            amount: leg["amount"].as_i64().unwrap(),
            posted: 0,
            at_ns: date_of(&leg).unwrap_or(now_ns),
            expires_ns: None,
            is_reversed: false,
            leg,
        }
    }
}
