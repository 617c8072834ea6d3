//! What the rewrite knows at one place of a function, so that it can leave marks out. Most stores go through a local
//! that an earlier store has gone through, such as the frame's address. Forgetting anything is always safe.

use wasmparser::Operator;

#[derive(Default)]
pub(super) struct Known {
    /// Some operands, each with its place on the stack.
    operands: Vec<(u32, Origin)>,
    /// Every way to this place has made these marks, and has not changed their locals since.
    marks: Vec<Mark>,
    /// Blocks that are open.
    depth: u32,
}

/// Where an operand comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// This local still has its value.
    Local(u32),
    Constant(u32),
}

struct Mark {
    local: u32,
    chunks: usize,
    depth: u32,
}

impl Known {
    pub(super) fn operand(&self, place: Option<u32>) -> Option<Origin> {
        self.operands.iter().find(|(known, _)| Some(*known) == place).map(|(_, origin)| *origin)
    }

    /// Whether the code must mark the chunk so far behind this local. It counts as marked from now on.
    pub(super) fn needs_mark(&mut self, local: u32, chunks: usize) -> bool {
        let is_new = !self.marks.iter().any(|mark| mark.local == local && mark.chunks == chunks);
        if is_new && self.marks.len() < KEPT_MAX {
            self.marks.push(Mark { local, chunks, depth: self.depth });
        }
        is_new
    }

    /// Passes an instruction that has left so many operands of the stack untouched.
    pub(super) fn pass(&mut self, operator: &Operator<'_>, untouched: u32) {
        self.operands.retain(|(place, _)| *place < untouched);
        match *operator {
            Operator::I32Const { value } => self.push(untouched, Origin::Constant(value.cast_unsigned())),
            Operator::LocalGet { local_index } => self.push(untouched, Origin::Local(local_index)),
            Operator::LocalSet { local_index } => self.forget(local_index),
            Operator::LocalTee { local_index } => {
                self.forget(local_index);
                self.push(untouched, Origin::Local(local_index));
            }
            Operator::Block { .. } | Operator::If { .. } | Operator::Loop { .. } => {
                self.operands.clear();
                self.depth += 1;
                // The end of a loop may change any local before its next turn.
                self.marks.retain(|_| !matches!(operator, Operator::Loop { .. }));
            }
            Operator::Else | Operator::End => {
                self.operands.clear();
                self.marks.retain(|mark| mark.depth < self.depth);
                self.depth = self.depth.saturating_sub(matches!(operator, Operator::End).into());
            }
            _ => {}
        }
    }

    fn push(&mut self, place: u32, origin: Origin) {
        if self.operands.len() < KEPT_MAX {
            self.operands.push((place, origin));
        }
    }

    fn forget(&mut self, local: u32) {
        self.operands.retain(|(_, origin)| *origin != Origin::Local(local));
        self.marks.retain(|mark| mark.local != local);
    }
}

/// This keeps the rewrite of any function quick.
const KEPT_MAX: usize = 32;
