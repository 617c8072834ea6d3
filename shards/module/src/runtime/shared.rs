//! Modules that differ only in their data share their machine code. So a change of rules in TypeScript compiles
//! nothing: their code is the interpreter, and their script is data.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use assize_wire::Hash;
use wasm_encoder::{MemorySection, MemoryType, Module, RawSection};
use wasmparser::{Parser, Payload};

use super::CompilerLimits;
use super::machine::{self, Translation};

static COMPILED: Mutex<Vec<(Hash, Weak<dyn Translation>)>> = Mutex::new(Vec::new());

/// The error says why there is no machine code.
pub(super) fn compile(rewritten: &[u8], limits: CompilerLimits) -> Result<Arc<dyn Translation>, String> {
    let bare = without_data(rewritten);
    let code = bare.as_deref().unwrap_or(rewritten);
    let hash = Hash::of(code);
    let all = || COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = all().iter().filter(|(of, _)| *of == hash).find_map(|(_, known)| known.upgrade()) {
        return Ok(known);
    }
    let translated = catch_unwind(AssertUnwindSafe(|| machine::compiler::translate(code, limits)));
    let compiled: Arc<dyn Translation> = translated.map_err(|_| "its machine code cannot be loaded")??.into();
    all().retain(|(_, known)| known.strong_count() > 0);
    all().push((hash, Arc::downgrade(&compiled)));
    Ok(compiled)
}

/// The same code with an empty memory. Each instance grows to its image and copies that, so it needs no data.
/// `None` if instructions may name segments of the data.
fn without_data(rewritten: &[u8]) -> Option<Vec<u8>> {
    let mut module = Module::new();
    for payload in Parser::new(0).parse_all(rewritten) {
        match payload.ok()? {
            Payload::DataCountSection { .. } => return None,
            Payload::DataSection(_) => {}
            Payload::MemorySection(memories) => {
                let mut section = MemorySection::new();
                for (index, memory) in memories.into_iter().enumerate() {
                    let wasmparser::MemoryType { initial, maximum, memory64, shared, page_size_log2 } =
                        memory.ok()?;
                    let minimum = if index == 0 { initial.min(1) } else { initial };
                    section.memory(MemoryType { minimum, maximum, memory64, shared, page_size_log2 });
                }
                module.section(&section);
            }
            other => {
                if let Some((id, range)) = other.as_section() {
                    module.section(&RawSection { id, data: &rewritten[range] });
                }
            }
        }
    }
    Some(module.finish())
}

#[cfg(test)]
mod tests {
    use assize_test_modules::Tally;

    use super::*;

    #[test]
    fn z4_only_equal_code_shares_machine_code() {
        let compiled = |factor, data: &str| {
            let tally = Tally { items: format!("(data (i32.const 60000) {data:?})"), ..Tally::times(factor) };
            compile(&crate::rewrite::rewrite(&tally.file()).ok().unwrap(), CompilerLimits::MOST).unwrap()
        };
        let first = compiled(1, "one");
        assert!(Arc::ptr_eq(&first, &compiled(1, "another")));
        assert!(!Arc::ptr_eq(&first, &compiled(2, "one")));
    }
}
