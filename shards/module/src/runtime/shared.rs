//! Modules that differ only in their data share their machine code. So a change of rules in TypeScript compiles
//! nothing: their code is the interpreter, and their script is data.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use assize_wire::Hash;
use wasm_encoder::{MemorySection, MemoryType, Module, RawSection};
use wasmparser::{Parser, Payload};

use super::machine::{self, Translation};
use super::stored::StoredCode;
use super::{CompilerLimits, child};

static COMPILED: Mutex<Vec<(Hash, Weak<dyn Translation>)>> = Mutex::new(Vec::new());

/// The error says why there is no machine code.
pub(super) fn compile(
    rewritten: &[u8],
    limits: CompilerLimits,
    folder: Option<&Path>,
) -> Result<Arc<dyn Translation>, String> {
    let bare = without_data(rewritten);
    let code = bare.as_deref().unwrap_or(rewritten);
    let hash = Hash::of(code);
    let all = || COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = all().iter().filter(|(of, _)| *of == hash).find_map(|(_, known)| known.upgrade()) {
        return Ok(known);
    }
    all().retain(|(_, known)| known.strong_count() > 0);
    let stored = folder.map(|folder| StoredCode { folder: folder.to_owned(), hash });
    let compiled = match stored.as_ref().and_then(load_stored) {
        Some(compiled) => compiled,
        None => {
            let machine_code = child::compile(code, limits)?;
            // SAFETY: the same program has just compiled these bytes, and only it had the pipe.
            let compiled = unsafe { load(&machine_code) }?;
            let in_use: Vec<Hash> = all().iter().map(|(of, _)| *of).collect();
            stored.inspect(|stored| drop(stored.write(&machine_code, &in_use)));
            compiled
        }
    };
    all().push((hash, Arc::downgrade(&compiled)));
    Ok(compiled)
}

fn load_stored(stored: &StoredCode) -> Option<Arc<dyn Translation>> {
    // SAFETY: the checksum shows that a replica has stored exactly these bytes from its compiler.
    let compiled = unsafe { load(&stored.read()?) }.ok()?;
    drop(stored.note_use());
    Some(compiled)
}

/// # Safety
/// As for [`machine::compiler::load`].
unsafe fn load(machine_code: &[u8]) -> Result<Arc<dyn Translation>, String> {
    // SAFETY: the caller has promised that.
    let loaded = catch_unwind(AssertUnwindSafe(|| unsafe { machine::compiler::load(machine_code) }));
    Ok(loaded.map_err(|_| "its machine code cannot be loaded")??.into())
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
            compile(&crate::rewrite::rewrite(&tally.file()).ok().unwrap(), CompilerLimits::MOST, None)
                .unwrap()
        };
        let first = compiled(1, "one");
        assert!(Arc::ptr_eq(&first, &compiled(1, "another")));
        assert!(!Arc::ptr_eq(&first, &compiled(2, "one")));
    }

    #[test]
    fn z38_stored_machine_code_needs_no_compiler() {
        let folder = tempfile::tempdir().unwrap();
        let items = format!("(func (param f64) (result f64) local.get 0 {})", "f64.sqrt ".repeat(500));
        let code = crate::rewrite::rewrite(&Tally { items, ..Tally::times(1) }.file()).ok().unwrap();
        let no_time = CompilerLimits { cpu_seconds: 0, ..CompilerLimits::MOST };
        assert!(compile(&code, no_time, Some(folder.path())).is_err());
        drop(compile(&code, CompilerLimits::MOST, Some(folder.path())).unwrap());
        compile(&code, no_time, Some(folder.path())).unwrap().instantiate().unwrap();
    }
}
