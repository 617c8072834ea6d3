//! The marks `history` and `appends`.

use assize_domain::reach::IndexScan;
use assize_kit::{Dice, Kit, Sandbox};
use assize_typed::Logic;
use serde_json::{Value, json};

use crate::{payload, submit};

/// One domain, with the marks that are given.
macro_rules! diaries {
    ($module:ident, [$($entity:tt)*], [$($index:tt)*]) => {
        mod $module {
            use assize_typed::*;

            #[derive(Entity)]
            #[entity(kind = 1, id = (shelf: u16 = 0, name: Label<20>), partition = shelf)]
            pub(super) struct Diary {
                notes: u32,
            }

            #[derive(Entity)]
            #[entity(kind = 2, id = (shelf: u16, number: u32), partition = shelf $($entity)*)]
            #[index(by_day, equal(diary), order(day, title) $($index)*)]
            pub(super) struct Note {
                diary: Id<Diary>,
                day: u16,
                /// So four entries fill a page.
                title: Text<100>,
            }

            #[derive(Data)]
            #[reach(Note)]
            pub(super) enum Diaries {
                /// Writes so many notes, and takes all back if `regrets`.
                Write { diary: Id<Diary>, first: u16, day: u16, notes: u8, regrets: bool },
                Tear { note: Id<Note> },
            }

            #[derive(Reason)]
            pub(super) enum Refusal {
                Regretted,
            }

            impl Logic for Diaries {
                const NAME: &str = "diaries";
                type Response = ();
                type Reason = Refusal;

                fn apply(self, tx: &mut Tx) -> Result<(), Refusal> {
                    let (diary, first, day, notes, regrets) = match self {
                        Diaries::Tear { note } => return tx.remove(note).map(drop),
                        Diaries::Write { diary, first, day, notes, regrets } => (diary, first, day, notes % 16, regrets),
                    };
                    let written = tx.attempt(|tx| {
                        for number in (u32::from(first)..).take(notes.into()) {
                            let title = Text::truncated(format_args!("{number:05}"));
                            tx.create(Note::id(diary.key().0, number), Note { diary, day, title })?;
                        }
                        require(!regrets, Refusal::Regretted)
                    });
                    if tx.find(diary).is_none() {
                        tx.create(diary, Diary { notes: 0 })?;
                    }
                    tx.update(diary, |it| it.notes += u32::from(notes) * u32::from(written.is_ok())).map(drop)
                }
            }
        }
    };
}

diaries!(plain, [], []);
diaries!(history, [, history], []);
diaries!(appending, [, history], [, appends]);

fn write(diary: &str, first: u64, day: u64, notes: u64, regrets: bool) -> Value {
    json!({"write": {"diary": diary, "first": first, "day": day, "notes": notes, "regrets": regrets}})
}

fn scan<L: Logic>(sandbox: &mut Sandbox<L>, diary: &str, after: u64, reverse: bool) -> Vec<Value> {
    let (equal, after) = (vec![diary.into()], vec![after.into()]);
    sandbox.scan_range(IndexScan { index: "by_day".into(), equal, after, reverse, ..IndexScan::default() })
}

#[test]
fn a25_g24_the_mark_history_changes_no_byte_and_an_index_that_appends_gives_the_same_order() {
    let mut plain = Sandbox::<plain::Diaries>::new();
    let mut history = Sandbox::<history::Diaries>::new();
    let mut appending = Sandbox::<appending::Diaries>::new();
    let mut dice = Dice::new(3);
    for round in 1..400 {
        let diary = *dice.one_of(&["mine", "yours"]);
        let event = match dice.below(8) {
            0..3 => {
                json!({"tear": {"note": [0, 8 * (round - dice.below(round.min(4))) - 8 + dice.below(3)]}})
            }
            3 => write(diary, 8 * round, dice.below(round), 1 + dice.below(3), false),
            _ => write(diary, 8 * round, round, 1 + dice.below(6), dice.once_in(4)),
        };
        let bytes = payload::<plain::Diaries>(event.clone());
        assert_eq!(plain.submit_bytes(&bytes), history.submit_bytes(&bytes));
        _ = submit(&mut appending, event);
        if round % 20 == 0 {
            let (after, reverse) = (dice.below(round), dice.once_in(2));
            assert_eq!(scan(&mut appending, diary, after, reverse), scan(&mut plain, diary, after, reverse));
            appending.check_indexes().unwrap();
        }
    }
    assert!(scan(&mut appending, "mine", 0, false).len() > 100);
}

#[test]
fn a25_an_attempt_that_fails_after_it_has_filled_tails_leaves_no_page_changed() {
    let mut diaries = Sandbox::<appending::Diaries>::new();
    submit(&mut diaries, write("mine", 0, 1, 3, false)).unwrap();
    let ending = diaries.submit_bytes(&payload::<appending::Diaries>(write("mine", 10, 2, 14, true)));
    assert_eq!(ending.changes.len(), 1, "only the diary");
    submit(&mut diaries, write("mine", 10, 2, 1, false)).unwrap();
    assert_eq!(scan(&mut diaries, "mine", 0, false).len(), 4);
    diaries.check_indexes().unwrap();
}

#[test]
fn a25_the_shards_digest_appends_as_plain_calls_do() {
    crate::reach::agree::<appending::Diaries>(Kit::new(crate::reach::domains::<appending::Diaries>));
}
