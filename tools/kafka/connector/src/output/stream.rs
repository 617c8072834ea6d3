//! Follows the outcomes, and makes the next records while the writer commits the last.

use std::io::{BufRead, BufReader, Read};
use std::sync::mpsc::SyncSender;
use std::thread;
use std::time::{Duration, Instant};

use super::position::place_after;
use super::records::{Output, Piece};
use crate::replicas::Refusal;
use crate::{Bridge, Failure};

/// What comes of following the outcomes.
pub(super) enum Followed {
    Records(Piece),
    /// The outcomes through this slot are kept nowhere; the stream goes on after it.
    Gone(String),
    Nothing,
    Failed(Failure),
}

/// Sends the records of each outcome after a position once, from whichever replica has it, until nobody receives.
pub(super) fn follow(bridge: &Bridge, mut after: String, to: &SyncSender<Followed>) -> Option<()> {
    let (mut output, mut served) = (Output::new(bridge, bridge.config.out.as_ref()?), Instant::now());
    loop {
        let (addresses, began, mut gone, mut failure) =
            (bridge.replicas.addresses(), Instant::now(), Vec::new(), None);
        for address in &addresses {
            to.send(Followed::Nothing).ok()?;
            // A silent replica is left, too: it may be cut off from the others.
            match bridge.replicas.follow(address, &after) {
                Ok(Ok(lines)) => {
                    pass_on(BufReader::with_capacity(256 << 10, lines), &mut output, &mut after, to)?;
                    served = Instant::now();
                }
                Ok(Err(Refusal::Gone(oldest))) => gone.push(oldest),
                Ok(Err(undone)) => failure = Some(format!("the replica at {address}: {undone}")),
                Err(other) => failure = Some(format!("the replica at {address}: {other}")),
            }
        }
        // A replica that is down may still have them.
        let waited = served.elapsed() > ABSENT_WAITED_FOR;
        let nowhere = gone.len() == addresses.len() || waited;
        if let Some(oldest) = gone.into_iter().min_by_key(|oldest| place_after(oldest)).filter(|_| nowhere) {
            after.clone_from(&oldest);
            to.send(Followed::Gone(oldest)).ok()?;
        } else if let Some(failure) = failure.filter(|_| waited) {
            to.send(Followed::Failed(failure.into())).ok()?;
        }
        thread::sleep(Duration::from_millis(100).saturating_sub(began.elapsed()));
    }
}

/// Until the replica falls silent, a line is cut off, or a problem comes. None if it is all over.
fn pass_on(
    mut lines: BufReader<impl Read>,
    output: &mut Output<'_>,
    after: &mut String,
    to: &SyncSender<Followed>,
) -> Option<()> {
    let (mut text, mut piece) = (String::new(), Piece::default());
    loop {
        text.clear();
        let whole = lines.read_line(&mut text).ok().and_then(|_| text.strip_suffix('\n'));
        let line = whole.and_then(|text| Some((text, serde_json::from_str(text).ok()?)));
        if let Some(Err(failure)) = line.as_ref().map(|(text, line)| output.push(text, line, &mut piece)) {
            let _ = to.send(Followed::Failed(failure));
            return None;
        }
        let is_due = line.is_none() || lines.buffer().is_empty() || piece.text.len() >= PIECE_BYTES;
        if is_due && !piece.after.is_empty() {
            after.clone_from(&piece.after);
            let next = Piece { text: String::with_capacity(piece.text.len()), ..Piece::default() };
            to.send(Followed::Records(std::mem::replace(&mut piece, next))).ok()?;
        }
        if line.is_none() {
            return Some(());
        }
    }
}

const PIECE_BYTES: usize = 256 << 10;
const ABSENT_WAITED_FOR: Duration = Duration::from_secs(60);
