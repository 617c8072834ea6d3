//! Follows the outcomes, and makes the next records while the writer commits the last.

use std::io::{BufRead, BufReader, Read};
use std::sync::mpsc::SyncSender;
use std::thread;
use std::time::{Duration, Instant};

use assize_setup::config::OutcomeForm;

use super::outcome::each_of_stripe;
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
pub(super) fn follow(
    bridge: &Bridge,
    domains: &[String],
    mut after: String,
    to: &SyncSender<Followed>,
) -> Option<()> {
    let out = bridge.config.out.as_ref()?;
    let (mut output, mut served) = (Output::new(bridge, out, domains), Instant::now());
    // The full form is the replica's own line.
    let mut reads_stripes = out.form == OutcomeForm::Compact;
    loop {
        let (addresses, began, mut gone, mut failure) =
            (bridge.replicas.addresses(), Instant::now(), Vec::new(), None);
        for address in &addresses {
            to.send(Followed::Nothing).ok()?;
            // A silent replica is left, too: it may be cut off from the others.
            match bridge.replicas.follow(address, &after, reads_stripes) {
                Ok(Ok((body, are_stripes))) => {
                    let body = BufReader::with_capacity(256 << 10, body);
                    reads_stripes &= pass_on(bridge, (body, are_stripes), &mut output, &mut after, to)?;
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
        // Without a pause it would spin while every replica refuses at once.
        thread::sleep(Duration::from_millis(100).saturating_sub(began.elapsed()));
    }
}

/// Until the replica falls silent, something is cut off, or a problem comes. None if it is all over.
/// False if a stripe has a domain that only the replica can put into words. The first publish is such a stripe.
fn pass_on(
    bridge: &Bridge,
    (mut body, are_stripes): (BufReader<impl Read>, bool),
    output: &mut Output<'_>,
    after: &mut String,
    to: &SyncSender<Followed>,
) -> Option<bool> {
    let (mut bytes, mut piece, from) = (Vec::new(), Piece::default(), place_after(after));
    loop {
        bytes.clear();
        let pushed = match are_stripes {
            true => next_stripe(&mut body, &mut bytes).map(|shard| {
                each_of_stripe(&bridge.domains.own, (shard, &bytes), from, |line| {
                    output.push("", line, &mut piece)
                })
            }),
            false => next_line(&mut body, &mut bytes).and_then(|text| {
                Some(output.push(text, &serde_json::from_str(text).ok()?, &mut piece).map(|()| true))
            }),
        };
        let is_understood = !matches!(pushed, Some(Ok(false)));
        let pushed = pushed.filter(|_| is_understood);
        if let Some(Err(failure)) = pushed {
            let _ = to.send(Followed::Failed(failure));
            return None;
        }
        if pushed.is_none() {
            piece.make_whole();
        }
        let is_due = pushed.is_none() || body.buffer().is_empty() || piece.text.len() >= PIECE_BYTES;
        if is_due && piece.is_whole() && !piece.after.is_empty() {
            after.clone_from(&piece.after);
            let next = Piece { text: String::with_capacity(piece.text.len()), ..Piece::default() };
            to.send(Followed::Records(std::mem::replace(&mut piece, next))).ok()?;
        }
        if pushed.is_none() {
            return Some(is_understood);
        }
    }
}

fn next_line<'a>(body: &mut impl BufRead, bytes: &'a mut Vec<u8>) -> Option<&'a str> {
    body.read_until(b'\n', bytes).ok()?;
    str::from_utf8(bytes).ok()?.strip_suffix('\n')
}

/// Reads a stripe, and returns its shard.
fn next_stripe(body: &mut impl Read, bytes: &mut Vec<u8>) -> Option<u64> {
    let mut head = [0; 6];
    body.read_exact(&mut head).ok()?;
    let [length @ .., low, high] = head;
    let length = u32::from_le_bytes(length);
    (body.take(length.into()).read_to_end(bytes).ok()? == length as usize)
        .then(|| u16::from_le_bytes([low, high]).into())
}

const PIECE_BYTES: usize = 256 << 10;
const ABSENT_WAITED_FOR: Duration = Duration::from_secs(60);
