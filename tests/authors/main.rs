//! An author's way: `assize new --module` and `assize publish`, with a real compiler. `run` starts these tests.

mod command;
mod desk;
mod guide;
#[path = "../walkthrough/page.rs"]
mod page;
#[path = "../walkthrough/terminal.rs"]
mod terminal;
