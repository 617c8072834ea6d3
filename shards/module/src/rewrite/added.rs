//! The globals and functions that the rewrite appends. The author's code was validated without them, so it cannot
//! name them.

use assize_typed::modules::Export;
use wasm_encoder::{BlockType, Function, InstructionSink, MemArg, ValType};

use super::layout::{CHUNK_BYTES, GLOBALS_AT, HOST_HAS_NO_MEMORY, MARKS_AT};

/// Their indexes.
#[derive(Clone, Copy)]
pub(super) struct Added {
    pub(super) fuel: u32,
    pub(super) depth: u32,
    pub(super) enter: u32,
    pub(super) mark_range: u32,
    pub(super) grow: u32,
}

impl Added {
    pub(super) fn behind(functions: u32, globals: u32) -> Added {
        Added {
            fuel: globals,
            depth: globals + 1,
            enter: functions,
            mark_range: functions + 1,
            grow: functions + 2,
        }
    }

    /// Spends the fuel that `amount` pushes, and traps if there was less. It overwrites the local `spare`.
    pub(super) fn charge(
        self,
        code: &mut InstructionSink<'_>,
        spare: u32,
        amount: impl FnOnce(&mut InstructionSink<'_>),
    ) {
        amount(code.global_get(self.fuel));
        code.i32_sub().local_tee(spare).global_set(self.fuel);
        code.local_get(spare).i32_const(0).i32_lt_s().if_(BlockType::Empty).unreachable().end();
    }

    /// `exports` has the function of each export, and `globals` the author's mutable ones.
    pub(super) fn enter(self, exports: &[Option<u32>], globals: &[(u32, ValType)]) -> Function {
        let [export, bytes, number, fuel, result] = [0, 1, 2, 3, 4];
        let mut function = Function::new([(1, ValType::I64)]);
        let code = &mut function.instructions();
        let places = || globals.iter().zip((GLOBALS_AT..).step_by(8).map(note));
        code.local_get(fuel).global_set(self.fuel).i32_const(0).global_set(self.depth);
        code.local_get(export).i32_const(Export::Init as i32).i32_ne().if_(BlockType::Empty);
        for ((global, of), place) in places() {
            match of {
                ValType::I32 => code.i32_const(0).i32_load(place),
                ValType::I64 => code.i32_const(0).i64_load(place),
                ValType::F32 => code.i32_const(0).f32_load(place),
                _ => code.i32_const(0).f64_load(place),
            };
            code.global_set(*global);
        }
        code.end().block(BlockType::Empty);
        for (which, function) in Export::ALL.iter().zip(exports) {
            let Some(function) = function else { continue };
            code.local_get(export).i32_const(*which as i32).i32_eq().if_(BlockType::Empty);
            code.local_get(bytes).local_get(number).call(*function).local_set(result);
            for ((global, of), place) in places().filter(|_| *which == Export::Init) {
                code.i32_const(0).global_get(*global);
                match of {
                    ValType::I32 => code.i32_store(place),
                    ValType::I64 => code.i64_store(place),
                    ValType::F32 => code.f32_store(place),
                    _ => code.f64_store(place),
                };
            }
            code.br(1).end();
        }
        code.end().local_get(result).global_get(self.fuel).end();
        function
    }

    /// Takes an address and a length. It pays for that many bytes, and marks them.
    pub(super) fn mark_range(self) -> Function {
        let [address, length, spare] = [0, 1, 2];
        let mut function = Function::new([(1, ValType::I32)]);
        let code = &mut function.instructions();
        self.charge(code, spare, |code| {
            _ = code.local_get(length).i32_const(6).i32_shr_u().i32_const(1).i32_add()
        });
        code.loop_(BlockType::Empty);
        mark(code, address, 0);
        code.local_get(address).i32_const(CHUNK_BYTES as i32).i32_add().local_set(address);
        code.local_get(length).i32_const(CHUNK_BYTES as i32).i32_sub().local_tee(length);
        code.i32_const(0).i32_gt_s().br_if(0).end().end();
        function
    }

    /// Takes the place of `memory.grow`. Only the limit may refuse that, because hosts differ in their free memory.
    pub(super) fn grow(self, pages_max: u64) -> Function {
        let [pages, spare] = [0, 1];
        let mut function = Function::new([(1, ValType::I32)]);
        let code = &mut function.instructions();
        code.local_get(pages).i32_const(pages_max as i32).memory_size(0).i32_sub().i32_gt_u();
        code.if_(BlockType::Empty).i32_const(-1).return_().end();
        self.charge(code, spare, |code| _ = code.local_get(pages).i32_const(PAGE_PRICE).i32_mul());
        code.local_get(pages).memory_grow(0).local_tee(spare).i32_const(-1).i32_eq();
        stop_if(code, HOST_HAS_NO_MEMORY);
        code.local_get(spare).end();
        function
    }
}

/// Marks the chunk that lies so many chunks behind the address in a local.
pub(super) fn mark(code: &mut InstructionSink<'_>, address: u32, chunks: usize) {
    code.local_get(address).i32_const(CHUNK_BYTES.ilog2() as i32).i32_shr_u();
    code.i32_const(1).i32_store8(note(MARKS_AT + chunks));
}

/// Takes a condition. If it holds, the code notes this cause and traps.
pub(super) fn stop_if(code: &mut InstructionSink<'_>, cause: u8) {
    code.if_(BlockType::Empty).i32_const(0).i32_const(cause.into()).i32_store8(note(0)).unreachable().end();
}

fn note(at: usize) -> MemArg {
    MemArg { offset: at as u64, align: 0, memory_index: 1 }
}

/// As much as a copy of its bytes.
const PAGE_PRICE: i32 = 1024;
