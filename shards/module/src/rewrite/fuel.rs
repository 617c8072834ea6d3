//! Where a function pays (Z2). A call and a turn of a loop cost 1, and so does each further stretch of instructions on
//! the longest way to a place. So one unit of fuel never buys more than two stretches, however the code is written.

use wasmparser::{Operator, Result};

/// Counts the instructions that have not been paid for.
pub(super) struct Unpaid {
    /// On the longest way to the next instruction.
    count: u32,
    /// The function itself, and each block that is open.
    blocks: Vec<Block>,
}

#[derive(Clone, Copy, Default)]
struct Block {
    /// Where an `if` begins its other arm.
    at_else: u32,
    /// The most on any branch to its end.
    at_end: u32,
}

impl Unpaid {
    pub(super) fn new() -> Unpaid {
        Unpaid { count: 0, blocks: vec![Block::default()] }
    }

    /// Passes a valid instruction. True if the code must pay behind it.
    pub(super) fn pass(&mut self, operator: &Operator<'_>) -> Result<bool> {
        match operator {
            Operator::Block { .. } => self.blocks.push(Block::default()),
            Operator::Loop { .. } => {
                self.blocks.push(Block::default());
                self.count = STRETCH;
            }
            Operator::If { .. } => {
                self.count += 1;
                self.blocks.push(Block { at_else: self.count, at_end: 0 });
            }
            Operator::Else => {
                self.branch(0);
                self.count = self.blocks.last().map_or(0, |block| block.at_else);
            }
            Operator::End => {
                let block = self.blocks.pop().unwrap_or_default();
                self.count = self.count.max(block.at_end).max(block.at_else);
            }
            Operator::BrIf { relative_depth } => self.branch(*relative_depth),
            Operator::Br { relative_depth } => {
                self.branch(*relative_depth);
                self.count = 0;
            }
            Operator::BrTable { targets } => {
                let before = self.count;
                for target in targets.targets().chain([Ok(targets.default())]) {
                    self.count = before;
                    self.branch(target?);
                }
                self.count = 0;
            }
            Operator::Return | Operator::Unreachable => self.count = 0,
            Operator::MemoryCopy { .. } | Operator::MemoryFill { .. } | Operator::MemoryInit { .. } => {
                self.count += 8
            }
            _ => self.count += 1,
        }
        let pays = self.count >= STRETCH && !self.blocks.is_empty();
        if pays {
            self.count = 0;
        }
        Ok(pays)
    }

    fn branch(&mut self, depth: u32) {
        self.count += 1;
        if let Some(block) = self.blocks.iter_mut().nth_back(depth as usize) {
            block.at_end = block.at_end.max(self.count);
        }
    }
}

/// So many instructions cost one unit.
pub(super) const STRETCH: u32 = 64;
