//! Validates and rewrites one function. Its own instructions are copied byte for byte.

use wasm_encoder::{Function, InstructionSink, ValType};
use wasmparser::{FuncValidator, FunctionBody, Operator, ValidatorResources};

use super::added::{Added, mark, stop_if};
use super::fuel::{STRETCH, Unpaid};
use super::known::{Known, Origin};
use super::layout::{CHUNK_BYTES, DEPTH_MAX, FRAME_WEIGHT, TOO_DEEP};
use super::{MODULE_BYTES_MAX, Unfit, number_type, within};

pub(super) fn rewrite(
    body: &FunctionBody<'_>,
    mut validator: FuncValidator<ValidatorResources>,
    added: Added,
    file: &[u8],
    values: &mut Values,
) -> Result<Function, Unfit> {
    let bytes = body.range().len();
    within("a function has", bytes, BYTES_MAX, "bytes")?;
    let mut locals = Vec::new();
    for declared in body.get_locals_reader()? {
        let (count, of) = declared?;
        validator.define_locals(body.range().start, count, of)?;
        locals.push((count, number_type(of)?));
    }
    let own_locals = validator.len_locals();
    within("a function has", own_locals as usize, VALUES_MAX, "locals")?;
    values.add(own_locals as usize)?;
    locals.extend(Spare::DECLARED);
    let spare = Spare::behind(own_locals);
    let mut rewriter = Rewriter { code: Vec::new(), added, spare, known: Known::default() };
    let mut unpaid = Unpaid::new();
    let mut operands = 0;
    let mut reader = body.get_operators_reader()?;
    while !reader.eof() {
        let (operator, from) = reader.read_with_offset()?;
        let height = validator.operand_stack_height();
        let arity = operator.operator_arity(&validator.visitor(from));
        let pushes = arity.map_or(u32::MAX, |(_, pushes)| pushes);
        values.add_instruction(&operator, arity.unwrap_or_default())?;
        validator.op(from, &operator)?;
        rewriter.copy(&operator, &file[from..reader.original_position()], height)?;
        rewriter.known.pass(&operator, validator.operand_stack_height().saturating_sub(pushes));
        if unpaid.pass(&operator)? {
            added.charge(&mut rewriter.code(), spare.value, |code| _ = code.i32_const(1));
        }
        operands = operands.max(validator.operand_stack_height());
        within("a function has", operands as usize, VALUES_MAX, "operands")?;
        within("a function nests", validator.control_stack_height() as usize, VALUES_MAX, "blocks")?;
    }
    validator.finish(reader.original_position())?;

    // A compiler may keep more values than the function has locals, but not more than it has instructions.
    let weight = FRAME_WEIGHT + own_locals + operands + bytes as u32 / 32;
    let mut function = Function::new(locals);
    let code = &mut function.instructions();
    added.charge(code, spare.value, |code| _ = code.i32_const((1 + own_locals / STRETCH) as i32));
    code.global_get(added.depth).i32_const(weight as i32).i32_add().local_tee(spare.depth);
    stop_if(code.i32_const(DEPTH_MAX as i32).i32_gt_u(), TOO_DEEP);
    function.raw(rewriter.code);
    Ok(function)
}

/// Counts the values that a module's instructions take and leave, and its locals (Z25). A byte of the file may stand
/// for thousands, and a runtime checks each at every load, and may write a copy for it.
#[derive(Default)]
pub(super) struct Values(usize);

impl Values {
    fn add(&mut self, values: usize) -> Result<(), Unfit> {
        self.0 += values;
        within("its code names at least", self.0, 2 * MODULE_BYTES_MAX, "locals, operands and results")
    }

    fn add_instruction(&mut self, operator: &Operator<'_>, (pops, pushes): (u32, u32)) -> Result<(), Unfit> {
        let targets = match operator {
            Operator::BrTable { targets } => targets.len() as usize + 1,
            _ => 1,
        };
        self.add(targets * (pops + pushes) as usize)
    }
}

/// The locals that the rewrite appends.
#[derive(Clone, Copy)]
struct Spare {
    /// The weight of the stack with this frame.
    depth: u32,
    address: u32,
    length: u32,
    value: u32,
    long: u32,
    float: u32,
    double: u32,
}

impl Spare {
    const DECLARED: [(u32, ValType); 4] =
        [(4, ValType::I32), (1, ValType::I64), (1, ValType::F32), (1, ValType::F64)];

    fn behind(locals: u32) -> Spare {
        let [depth, address, length, value, long, float, double] =
            std::array::from_fn(|at| locals + at as u32);
        Spare { depth, address, length, value, long, float, double }
    }
}

struct Rewriter {
    code: Vec<u8>,
    added: Added,
    spare: Spare,
    known: Known,
}

impl Rewriter {
    fn code(&mut self) -> InstructionSink<'_> {
        InstructionSink::new(&mut self.code)
    }

    /// Copies an instruction that finds so many operands, with what must come before it and behind it.
    fn copy(&mut self, operator: &Operator<'_>, bytes: &[u8], height: u32) -> Result<(), Unfit> {
        let Rewriter { added, spare, .. } = *self;
        match operator {
            Operator::I32Store { memarg }
            | Operator::I32Store8 { memarg }
            | Operator::I32Store16 { memarg } => {
                self.mark_target(memarg.offset, &[spare.value], height);
            }
            Operator::I64Store { memarg }
            | Operator::I64Store8 { memarg }
            | Operator::I64Store16 { memarg }
            | Operator::I64Store32 { memarg } => self.mark_target(memarg.offset, &[spare.long], height),
            Operator::F32Store { memarg } => self.mark_target(memarg.offset, &[spare.float], height),
            Operator::F64Store { memarg } => self.mark_target(memarg.offset, &[spare.double], height),
            Operator::MemoryCopy { .. } | Operator::MemoryFill { .. } | Operator::MemoryInit { .. } => {
                self.mark_range(height)
            }
            Operator::MemoryGrow { .. } => {
                self.code().call(added.grow);
                return Ok(());
            }
            Operator::Call { .. } | Operator::CallIndirect { .. } => {
                self.code().local_get(spare.depth).global_set(added.depth);
            }
            Operator::TableSet { .. }
            | Operator::TableGrow { .. }
            | Operator::TableFill { .. }
            | Operator::TableCopy { .. }
            | Operator::TableInit { .. }
            | Operator::RefFunc { .. }
            | Operator::ElemDrop { .. }
            | Operator::DataDrop { .. } => {
                return Err(Unfit(format!(
                    "it has the instruction {operator:?}, but its tables and segments must not change"
                )));
            }
            _ => {}
        }
        self.code.extend_from_slice(bytes);
        // These opcodes round, compute or convert a float. Processors differ in the bits of a NaN that they give.
        let Spare { float, double, .. } = spare;
        match bytes {
            [0x8d..=0x97 | 0xb6] => {
                self.code()
                    .local_tee(float)
                    .f32_const(FLOAT_NAN)
                    .local_get(float)
                    .local_get(float)
                    .f32_eq()
                    .select();
            }
            [0x9b..=0xa5 | 0xbb] => {
                self.code()
                    .local_tee(double)
                    .f64_const(DOUBLE_NAN)
                    .local_get(double)
                    .local_get(double)
                    .f64_eq()
                    .select();
            }
            _ => {}
        }
        Ok(())
    }

    /// Marks where the next instruction writes. `above` has a spare local for each operand above its address.
    fn mark_target(&mut self, offset: u64, above: &[u32], height: u32) {
        let chunks = offset as usize / CHUNK_BYTES;
        match self.known.operand(height.checked_sub(1 + above.len() as u32)) {
            Some(Origin::Local(local)) if self.known.needs_mark(local, chunks) => {
                mark(&mut self.code(), local, chunks)
            }
            Some(Origin::Local(_)) => {}
            _ => self.with_address(above, |code, address| mark(code, address, chunks)),
        }
    }

    /// The same for an instruction that writes as many bytes as its last operand says.
    fn mark_range(&mut self, height: u32) {
        let Rewriter { added, spare, .. } = *self;
        let above = [spare.value, spare.length];
        match self.known.operand(height.checked_sub(1)) {
            Some(Origin::Constant(length)) if length as usize <= CHUNK_BYTES => {
                self.mark_target(0, &above, height)
            }
            _ => self.with_address(&above, |code, address| {
                code.local_get(address).local_get(spare.length).call(added.mark_range);
            }),
        }
    }

    /// Lets `insert` use the address below some operands, and leaves the stack as it was.
    fn with_address(&mut self, above: &[u32], insert: impl FnOnce(&mut InstructionSink<'_>, u32)) {
        let address = self.spare.address;
        let code = &mut self.code();
        for local in above.iter().rev() {
            code.local_set(*local);
        }
        insert(code.local_tee(address), address);
        for local in above {
            code.local_get(*local);
        }
    }
}

const FLOAT_NAN: f32 = f32::from_bits(0x7fc0_0000);
const DOUBLE_NAN: f64 = f64::from_bits(0x7ff8_0000_0000_0000);

const BYTES_MAX: usize = 256 << 10;
const VALUES_MAX: usize = 4096;
