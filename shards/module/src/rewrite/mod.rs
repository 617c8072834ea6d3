//! The rewrite (Z2, Z3). It runs once, at a publish, and the cluster stores its result. That code counts its own fuel
//! and depth, and marks the memory that it writes. So no outcome depends on a runtime, or on a later release.

mod added;
mod fuel;
mod function;
mod known;
pub(crate) mod layout;

use std::collections::BTreeMap;

use assize_typed::modules::{Export, Import};
use wasm_encoder::{
    CodeSection, ConstExpr, Encode, ExportKind, ExportSection, FunctionSection, GlobalType, MemorySection,
    MemoryType, Module, RawSection, SectionId, TypeSection, ValType,
};
use wasmparser::ValType::{I32, I64};
use wasmparser::{
    BinaryReader, BinaryReaderError, ElementItems, ExternalKind, FuncType, Parser, Payload, TypeRef,
    ValidPayload, Validator, WasmFeatures,
};

use added::Added;
use layout::{ENTER, FUEL, IMPORTS, MEMORY, NOTES, NOTES_PAGES, PAGES_MAX};

/// The largest file that a publish takes.
pub const MODULE_BYTES_MAX: usize = 4 << 20;

/// Why a file is no module.
pub(crate) struct Unfit(pub(crate) String);

impl From<BinaryReaderError> for Unfit {
    fn from(error: BinaryReaderError) -> Unfit {
        Unfit(format!("it is malformed, or needs more than WebAssembly 2 without SIMD: {error}"))
    }
}

pub(crate) fn rewrite(file: &[u8]) -> Result<Vec<u8>, Unfit> {
    within("it has", file.len(), MODULE_BYTES_MAX, "bytes")?;
    if !file.starts_with(&Module::HEADER) {
        return Err(Unfit("it does not begin like a `.wasm` file".into()));
    }
    let mut validator =
        Validator::new_with_features(WasmFeatures::WASM2 - WasmFeatures::SIMD - WasmFeatures::GC_TYPES);
    let mut parts = Parts::default();
    for payload in Parser::new(0).parse_all(file) {
        let payload = payload?;
        if let ValidPayload::Func(function, body) = validator.payload(&payload)? {
            let validator = function.into_validator(Default::default());
            let added = parts.added();
            parts.code.function(&function::rewrite(&body, validator, added, file, &mut parts.values)?);
        }
        // The section of the code is announced before it is read, so a file that was cut may lack its end.
        parts.sections.extend(payload.as_section().and_then(|(id, range)| Some((id, file.get(range)?))));
        parts.take(payload)?;
    }
    let code = parts.assemble()?;
    within("with its meters it has", code.len(), 4 * MODULE_BYTES_MAX, "bytes")?;
    Ok(code)
}

/// What the rewrite has read of a valid module.
#[derive(Default)]
struct Parts<'a> {
    sections: BTreeMap<u8, &'a [u8]>,
    types: Vec<FuncType>,
    imports: usize,
    /// The type of each function, the imports first.
    functions: Vec<u32>,
    globals: u32,
    mutable_globals: Vec<(u32, ValType)>,
    memory: Option<wasmparser::MemoryType>,
    exports: [Option<u32>; Export::ALL.len()],
    code: CodeSection,
    values: function::Values,
}

impl Parts<'_> {
    fn added(&self) -> Added {
        Added::behind(self.functions.len() as u32, self.globals)
    }

    fn take(&mut self, payload: Payload<'_>) -> Result<(), Unfit> {
        match payload {
            Payload::TypeSection(types) => {
                within("it has", types.count() as usize, ITEMS_MAX, "types")?;
                self.types = types.into_iter_err_on_gc_types().collect::<Result<_, _>>()?;
                let widest = self.types.iter().map(|of| of.params().len() + of.results().len()).max();
                within("a function has", widest.unwrap_or(0), 64, "parameters and results")?;
            }
            Payload::ImportSection(imports) => {
                within("it has", imports.count() as usize, 256, "imports")?;
                imports.into_iter().try_for_each(|import| self.take_import(import?))?;
            }
            Payload::FunctionSection(functions) => {
                within("it has", functions.count() as usize, ITEMS_MAX, "functions")?;
                self.functions.extend(functions.into_iter().collect::<Result<Vec<_>, _>>()?);
            }
            Payload::TableSection(tables) => {
                within("it has", tables.count() as usize, 1, "tables")?;
                for table in tables {
                    within("its table has", table?.ty.initial as usize, ITEMS_MAX, "entries")?;
                }
            }
            Payload::MemorySection(memories) => self.memory = memories.into_iter().next().transpose()?,
            Payload::GlobalSection(globals) => {
                self.globals = globals.count();
                within("it has", self.globals as usize, 256, "globals")?;
                for (index, global) in (0..).zip(globals) {
                    let global = global?.ty;
                    self.mutable_globals
                        .extend(global.mutable.then_some((index, number_type(global.content_type)?)));
                }
            }
            Payload::ExportSection(exports) => {
                exports.into_iter().try_for_each(|export| self.take_export(export?))?
            }
            Payload::ElementSection(segments) => {
                // Each instance gets them anew, and a call that grows the memory pays for an instance only by that.
                let mut elements = segments.count() as usize;
                for segment in segments {
                    elements += match segment?.items {
                        ElementItems::Functions(items) => items.count(),
                        ElementItems::Expressions(_, items) => items.count(),
                    } as usize;
                }
                within("it has", elements, 2 * ITEMS_MAX, "elements and segments of elements")?;
            }
            Payload::StartSection { .. } => {
                return Err(Unfit("it has a start function: do that work in `init`".into()));
            }
            _ => {}
        }
        Ok(())
    }

    fn take_import(&mut self, import: wasmparser::Import<'_>) -> Result<(), Unfit> {
        if import.module != IMPORTS || Import::ALL.iter().all(|known| known.name() != import.name) {
            return Err(Unfit(format!(
                "it imports `{:.64}.{:.64}`, which is forbidden: rules have no clock, files or random numbers. \
                 Build it for wasm32-unknown-unknown, and without the crate that needs this import",
                import.module.escape_debug().to_string(),
                import.name.escape_debug().to_string()
            )));
        }
        match import.ty {
            TypeRef::Func(of) if self.types[of as usize] == FuncType::new([I32; 4], [I32]) => {
                self.functions.push(of)
            }
            _ => {
                return Err(Unfit(format!(
                    "the import `{}` must take four i32, and return one",
                    import.name
                )));
            }
        }
        self.imports += 1;
        Ok(())
    }

    fn take_export(&mut self, export: wasmparser::Export<'_>) -> Result<(), Unfit> {
        let Some(which) = Export::ALL.iter().position(|known| known.name() == export.name) else {
            return Ok(());
        };
        if export.kind != ExternalKind::Func
            || self.types[self.functions[export.index as usize] as usize] != FuncType::new([I32, I64], [I64])
        {
            return Err(Unfit(format!(
                "the export `{}` must take an i32 and an i64, and return an i64",
                export.name
            )));
        }
        self.exports[which] = Some(export.index);
        Ok(())
    }

    /// Custom sections, such as the names of functions, are left out.
    fn assemble(mut self) -> Result<Vec<u8>, Unfit> {
        for needed in [Export::Init, Export::Describe, Export::Apply] {
            if self.exports[needed as usize].is_none() {
                return Err(Unfit(format!(
                    "it lacks the export `{}`, which `assize_typed::module!` makes",
                    needed.name()
                )));
            }
        }
        let memory = self.memory.ok_or_else(|| Unfit("it has no memory".into()))?;
        within("its memory has", memory.initial as usize, PAGES_MAX as usize, "pages of 64 KiB")?;
        let pages_max = memory.maximum.map_or(PAGES_MAX, |most| most.min(PAGES_MAX));
        let mut memories = MemorySection::new();
        for (minimum, most) in [(memory.initial, pages_max), (NOTES_PAGES, NOTES_PAGES)] {
            memories.memory(MemoryType {
                minimum,
                maximum: Some(most),
                memory64: false,
                shared: false,
                page_size_log2: None,
            });
        }
        let added = self.added();
        for (of, function) in [
            (
                FuncType::new([I32, I32, I64, I32], [I64, I32]),
                added.enter(&self.exports, &self.mutable_globals),
            ),
            (FuncType::new([I32, I32], []), added.mark_range()),
            (FuncType::new([I32], [I32]), added.grow(pages_max)),
        ] {
            self.functions.push(self.types.len() as u32);
            self.types.push(of);
            self.code.function(&function);
        }
        let mut types = TypeSection::new();
        let numbers = |types: &[wasmparser::ValType]| {
            types.iter().copied().map(number_type).collect::<Result<Vec<_>, _>>()
        };
        for of in &self.types {
            types.ty().function(numbers(of.params())?, numbers(of.results())?);
        }
        let mut functions = FunctionSection::new();
        for of in &self.functions[self.imports..] {
            functions.function(*of);
        }
        let mut exports = ExportSection::new();
        exports.export(ENTER, ExportKind::Func, added.enter).export(FUEL, ExportKind::Global, added.fuel);
        exports.export(MEMORY, ExportKind::Memory, 0).export(NOTES, ExportKind::Memory, 1);

        let mut module = Module::new();
        self.copy(SectionId::Import, module.section(&types));
        self.copy(SectionId::Table, module.section(&functions));
        module
            .section(&memories)
            .section(&RawSection { id: SectionId::Global.into(), data: &self.all_globals()? });
        self.copy(SectionId::Element, module.section(&exports));
        self.copy(SectionId::DataCount, &mut module);
        self.copy(SectionId::Data, module.section(&self.code));
        Ok(module.finish())
    }

    fn copy(&self, id: SectionId, module: &mut Module) {
        if let Some(data) = self.sections.get(&id.into()) {
            module.section(&RawSection { id: id.into(), data });
        }
    }

    /// The author's, and then the fuel and the depth.
    fn all_globals(&self) -> Result<Vec<u8>, Unfit> {
        let mut section = Vec::new();
        (self.globals + 2).encode(&mut section);
        if let Some(own) = self.sections.get(&SectionId::Global.into()) {
            let mut reader = BinaryReader::new(own, 0);
            reader.read_var_u32()?;
            section.extend_from_slice(&own[reader.current_position()..]);
        }
        for _ in 0..2 {
            GlobalType { val_type: ValType::I32, mutable: true, shared: false }.encode(&mut section);
            ConstExpr::i32_const(0).encode(&mut section);
        }
        Ok(section)
    }
}

fn number_type(of: wasmparser::ValType) -> Result<ValType, Unfit> {
    match of {
        I32 => Ok(ValType::I32),
        I64 => Ok(ValType::I64),
        wasmparser::ValType::F32 => Ok(ValType::F32),
        wasmparser::ValType::F64 => Ok(ValType::F64),
        other => Err(Unfit(format!("it has a value of the type {other}, and only numbers are allowed"))),
    }
}

fn within(subject: &str, count: usize, limit: usize, things: &str) -> Result<(), Unfit> {
    if count <= limit {
        Ok(())
    } else {
        Err(Unfit(format!("{subject} {count} {things}, and the limit is {limit}")))
    }
}

const ITEMS_MAX: usize = 1 << 15;
