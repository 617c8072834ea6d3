//! Rules that ask for their caller, and events that only the engine sends.

use assize_kit::{Sandbox, check_lock_with};
use assize_typed::*;
use serde_json::json;

use crate::submit;

#[derive(Entity)]
#[entity(kind = 1, id = u64, timer = fading)]
pub(crate) struct Page {
    by: Option<Text<32>>,
    until: Option<Time>,
}

#[derive(Data)]
pub(crate) enum Guestbook {
    Sign {
        page: Id<Page>,
    },
    #[internal]
    Fade {
        page: Id<Page>,
    },
}

#[derive(Reason)]
pub(crate) enum Refusal {
    Unwelcome,
}

impl Logic for Guestbook {
    const NAME: &str = "guestbook";
    type Response = Option<Text<32>>;
    type Reason = Refusal;

    fn apply(self, tx: &mut Tx) -> Result<Option<Text<32>>, Refusal> {
        require(tx.caller() != Some("vandal"), Refusal::Unwelcome)?;
        assert!(tx.caller() != Some("early") || tx.now().0 > 1_800_000_000_000_000_000, "too early");
        let by = tx.caller().map(|name| Text::truncated(format_args!("{name}")));
        match self {
            Guestbook::Sign { page } => {
                tx.create(page, Page { by, until: Some(tx.now().plus_seconds(5)) })?
            }
            Guestbook::Fade { page } => tx.update(page, |it| *it = Page { by, until: None })?,
        };
        Ok(by)
    }
}

fn fading(page: Id<Page>, state: &Page) -> Option<(Time, Guestbook)> {
    Some((state.until?, Guestbook::Fade { page }))
}

#[test]
fn s36_the_sandbox_submits_as_anybody_and_a_timer_as_nobody() {
    let mut book = Sandbox::<Guestbook>::new();
    assert_eq!(submit(&mut book, json!({"sign": {"page": 1}})), Ok(json!(null)));
    book.act_as(Some("vandal"));
    assert_eq!(submit(&mut book, json!({"sign": {"page": 2}})), Err("unwelcome"));
    book.act_as(Some("guest"));
    assert_eq!(book.submit_all(&[r#"{"sign": {"page": 2}}"#]), Ok(vec![json!("guest")]));
    assert_eq!(book.get("page:2")["by"], "guest");
    book.pass_seconds(5);
    assert_eq!(book.get("page:2"), json!({"id": 2, "by": null, "until": null}));
}

#[test]
fn s35_the_sandbox_refuses_an_internal_event_also_as_a_member_and_as_a_timer() {
    let mut book = Sandbox::<Guestbook>::new();
    let sign = json!({"sign": {"page": 1}});
    let fade = json!({"fade": {"page": 1}});
    assert_eq!(book.submit_all(&[sign.to_string(), fade.to_string()]), Err((1, "internal")));
    submit(&mut book, sign).unwrap();
    assert_eq!(submit(&mut book, json!({"timer": {"entity": "page:1", "event": fade}})), Err("internal"));
    assert_eq!(submit(&mut book, fade), Err("internal"));
    assert!(book.last_reason_text().contains("only the engine sends it"));
}

#[test]
fn s36_a_lock_keeps_the_callers_of_a_scenario() {
    fn scenario(book: &mut Sandbox<Guestbook>) {
        for (page, caller) in [Some("guest"), Some("vandal"), None].into_iter().enumerate() {
            book.act_as(caller);
            let _ = submit(book, json!({"sign": {"page": page}}));
        }
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("guestbook.lock");
    let check = || check_lock_with::<Guestbook>(&path, None, &[scenario]);
    check().unwrap();
    let locked = std::fs::read_to_string(&path).unwrap();
    assert!(locked.contains("by:vandal\n0 unwelcome/"), "{locked}");
    assert_eq!(check(), Ok(()));
    std::fs::write(&path, locked.replace("by:vandal", "by:guest")).unwrap();
    assert!(check().unwrap_err().contains("has another outcome"));
}

#[test]
fn i13_the_sandbox_keeps_a_fault_and_reruns_it_whole_as_its_first_caller() {
    let mut book = Sandbox::<Guestbook>::new();
    book.act_as(Some("early"));
    let events = [r#"{"sign": {"page": 1}}"#, r#"{"sign": {"page": 2}}"#];
    assert!(book.expect_fault(&events).contains("too early"));
    book.act_as(Some("guest"));
    assert_eq!((&book.failed()[0]["by"], book.get("page:1")), (&json!("early"), json!(null)));
    book.pass_seconds(1);
    assert_eq!(book.rerun(0), Ok(vec![json!("early"); 2]));
    assert!(book.failed().is_empty());
}
