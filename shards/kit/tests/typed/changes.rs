//! What a source in Rust says of its past, and responses of their own.

use assize_domain::{Domain, DomainRegistry, Notation};
use assize_kit::Sandbox;
use assize_typed::modules::{Description, Type};
use assize_typed::*;
use serde_json::json;

#[derive(Entity)]
#[entity(kind = 1, id = u64)]
#[was("Wallet")]
struct Account {
    #[was("balance")]
    available: u64,
    fax: Retired<(Text<20>, Label<8>)>,
    #[added]
    pager: Retired<Option<u8>>,
}

#[derive(Data)]
enum Bank {
    #[was("create")]
    #[response(Answer::Nothing)]
    Open {
        account: Id<Account>,
        fax: Retired<Text<20>>,
    },
    #[response(Answer::Account)]
    Deposit {
        account: Id<Account>,
        amount: u64,
    },
    #[response(Answer::Count)]
    Slip {
        account: Id<Account>,
    },
    Count {
        account: Id<Account>,
    },
}

#[derive(Data)]
enum Answer {
    Nothing,
    Account(Account),
    Count(u8),
}

#[derive(Reason)]
enum Refusal {
    #[was("Broke")]
    Poor,
}

impl Logic for Bank {
    const NAME: &str = "bank";
    type Response = Answer;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Answer, Refusal> {
        match self {
            Bank::Open { account, .. } => {
                tx.create(account, Account { available: 0, fax: Retired::FIELD, pager: Retired::FIELD })?;
                Ok(Answer::Nothing)
            }
            Bank::Deposit { amount: 0, .. } => reject(Refusal::Poor),
            Bank::Deposit { account, amount } => {
                tx.update(account, |it| it.available += amount).map(Answer::Account)
            }
            Bank::Slip { .. } => Ok(Answer::Nothing),
            Bank::Count { .. } => Ok(Answer::Count(3)),
        }
    }
}

#[test]
fn z45_an_event_returns_only_what_its_variant_holds() {
    let mut bank = Sandbox::<Bank>::new();
    assert_eq!(bank.submit(r#"{"create": {"account": 1, "fax": "1234"}}"#), Ok(json!(null)));
    assert_eq!(bank.submit(r#"{"open": {"account": 2}}"#), Ok(json!(null)));
    assert_eq!(
        bank.submit(r#"{"deposit": {"account": 1, "amount": 5}}"#),
        Ok(json!({"available": 5, "balance": 5}))
    );
    assert_eq!(bank.submit(r#"{"count": {"account": 1}}"#), Ok(json!({"count": 3})));
    assert!(bank.expect_fault(&[r#"{"slip": {"account": 1}}"#]).contains("must return the variant"));
    assert_eq!(bank.get("wallet:1"), json!({"id": 1, "available": 5, "balance": 5}));

    let deposit = Typed::encode(&Bank::Deposit { account: Id::new(1), amount: 1 });
    let ending = bank.submit_bytes(&deposit);
    assert!(matches!(
        Typed::<Bank>::decode(&ending.response),
        Some(Answer::Account(Account { available: 6, .. }))
    ));
    assert_eq!(ending.changes[0].state, Some([&6_u64.to_le_bytes()[..], &[0; 18]].concat()));
}

#[derive(Entity)]
#[entity(kind = 1, id = u64)]
#[layout(2, from(1, in_cents))]
struct Till {
    cents: u128,
}

#[derive(Data)]
struct FirstTill {
    total: u64,
}

fn in_cents(old: FirstTill) -> Till {
    Till { cents: u128::from(old.total) * 100 }
}

#[derive(Data)]
enum Shop {
    Count(RetiredEvent),
    #[layout(3, from(1, sale_in_cents))]
    Sell {
        till: Id<Till>,
        cents: u128,
    },
}

#[derive(Data)]
struct FirstSale {
    till: Id<Till>,
    total: u64,
}

fn sale_in_cents(old: FirstSale) -> Shop {
    Shop::Sell { till: old.till, cents: u128::from(old.total) * 100 }
}

impl Logic for Shop {
    const NAME: &str = "shop";
    type Response = Till;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Till, Refusal> {
        let Shop::Sell { till, cents } = self;
        tx.create(till, Till { cents })
    }
}

#[test]
fn z42_only_a_module_has_layouts_and_a_client_of_its_source_names_and_reads_them() {
    let refused = Typed::<Shop>::register(&mut DomainRegistry::new(), |_| true);
    assert_eq!(refused, Err(TypedError::OnlyInModule { domain: "shop" }));

    let typed = Typed::<Shop>::of_version(1).unwrap();
    let description = Description::from_json(typed.description().unwrap().as_bytes()).unwrap();
    assert!(description.events[0].retired && description.events[1].layout.0 == 3);
    assert!(
        matches!(&description.kinds[0].formers[0].holds, Type::Struct(fields) if fields[0].name == "total")
    );
    assert_eq!(description.renamed_reasons["poor"], "broke");

    let till = Id::<Till>::new(1);
    assert_eq!(Typed::encode(&Shop::Sell { till, cents: 5 }).version, 3);
    let fields = 5_u128.to_le_bytes();
    let read = |mark: &[u8]| typed.state_to_json(till.entity(), &[&fields[..], mark].concat());
    let shown = Some(json!({"id": 1, "cents": 5}));
    assert_eq!([read(&[2]), read(&[2, 255]), read(&[3]), read(&[])], [shown.clone(), shown, None, None]);
}
