//! The interpreter and the compiler behind one interface. Their own meters stay off.

use super::context::Context;
use crate::rewrite::layout::{DEPTH_MAX, FRAME_WEIGHT};

/// Rewritten code, as one runtime has translated it.
pub(super) trait Translation: Send + Sync {
    fn instantiate(&self) -> Result<Box<dyn Machine>, String>;
}

/// One instance of that.
pub(super) trait Machine: AsMut<Context> {
    /// See [`ENTER`](crate::rewrite::layout::ENTER).
    fn enter(&mut self, export: u32, bytes: u32, number: u64, fuel: u32) -> Result<(u64, i32), Trap>;

    fn fuel_left(&mut self) -> i32;

    fn memory(&mut self) -> (&mut [u8], &mut Context);

    fn notes(&mut self) -> &mut [u8];

    fn grow(&mut self, pages: u64) -> Result<(), String>;
}

/// Why a call has not returned.
pub(super) struct Trap {
    pub(super) text: String,
    /// Every runtime stops the same code at the same place for this. Otherwise the host or an import was the cause.
    pub(super) is_of_code: bool,
}

/// Both runtimes have the same interface, under different names of crates.
macro_rules! machine {
    ($runtime:ident, $instantiate:ident) => {
        use assize_typed::modules::Import;
        use $runtime::{Caller, Engine, Error, Global, Linker, Memory, Module, Store, TypedFunc};

        use super::{Context, Machine, Translation, Trap};
        use crate::rewrite::layout::{ENTER, FUEL, IMPORTS, MEMORY, NOTES};

        struct Translated {
            module: Module,
            linker: Linker<Data>,
        }

        #[derive(Default)]
        struct Data {
            memory: Option<Memory>,
            context: Context,
        }

        struct Instantiated {
            store: Store<Data>,
            enter: TypedFunc<(u32, u32, u64, u32), (u64, i32)>,
            fuel: Global,
            memory: Memory,
            notes: Memory,
        }

        fn text(error: impl std::fmt::Display) -> String {
            format!("{error:#}")
        }

        /// Each module has an engine of its own, so that its code is freed with it.
        fn link(module: Module) -> Result<Box<dyn Translation>, String> {
            let mut linker = Linker::new(module.engine());
            for import in Import::ALL.iter().copied() {
                let call =
                    move |mut caller: Caller<'_, Data>, first: u32, second: u32, third: u32, fourth: u32| {
                        let memory = caller.data().memory.ok_or_else(stopped)?;
                        let (bytes, data) = memory.data_and_store_mut(&mut caller);
                        data.context.import(import, [first, second, third, fourth], bytes).ok_or_else(stopped)
                    };
                linker.func_wrap(IMPORTS, import.name(), call).map_err(text)?;
            }
            Ok(Box::new(Translated { module, linker }))
        }

        impl Translation for Translated {
            fn instantiate(&self) -> Result<Box<dyn Machine>, String> {
                const UNWRITTEN: &str = "this code was not rewritten";
                let mut store = Store::new(self.module.engine(), Data::default());
                let instance = self.linker.$instantiate(&mut store, &self.module).map_err(text)?;
                let memory = instance.get_memory(&mut store, MEMORY).ok_or(UNWRITTEN)?;
                store.data_mut().memory = Some(memory);
                Ok(Box::new(Instantiated {
                    enter: instance.get_typed_func(&mut store, ENTER).map_err(text)?,
                    fuel: instance.get_global(&mut store, FUEL).ok_or(UNWRITTEN)?,
                    notes: instance.get_memory(&mut store, NOTES).ok_or(UNWRITTEN)?,
                    memory,
                    store,
                }))
            }
        }

        impl AsMut<Context> for Instantiated {
            fn as_mut(&mut self) -> &mut Context {
                &mut self.store.data_mut().context
            }
        }

        impl Machine for Instantiated {
            fn enter(&mut self, export: u32, bytes: u32, number: u64, fuel: u32) -> Result<(u64, i32), Trap> {
                let ended = self.enter.call(&mut self.store, (export, bytes, number, fuel));
                ended.map_err(|error| Trap { is_of_code: is_of_code(&error), text: text(error) })
            }

            fn fuel_left(&mut self) -> i32 {
                self.fuel.get(&mut self.store).i32().unwrap_or(0)
            }

            fn memory(&mut self) -> (&mut [u8], &mut Context) {
                let (bytes, data) = self.memory.data_and_store_mut(&mut self.store);
                (bytes, &mut data.context)
            }

            fn notes(&mut self) -> &mut [u8] {
                self.notes.data_mut(&mut self.store)
            }

            fn grow(&mut self, pages: u64) -> Result<(), String> {
                self.memory.grow(&mut self.store, pages).map(drop).map_err(text)
            }
        }
    };
}

pub(super) mod interpreter {
    use wasmi::{CompilationMode, Config, TrapCode};

    machine!(wasmi, instantiate_and_start);

    pub(in crate::runtime) fn translate(code: &[u8]) -> Result<Box<dyn Translation>, String> {
        let mut config = Config::default();
        // A function that it cannot translate must fail the publish, and not an event.
        config.compilation_mode(CompilationMode::Eager);
        config.set_max_recursion_depth(super::FRAMES_MAX).set_max_stack_height(super::CODE_STACK_BYTES);
        link(Module::new(&Engine::new(&config), code).map_err(text)?)
    }

    fn stopped() -> Error {
        Error::new(super::STOPPED)
    }

    fn is_of_code(error: &Error) -> bool {
        error
            .as_trap_code()
            .is_some_and(|code| !matches!(code, TrapCode::StackOverflow | TrapCode::OutOfSystemMemory))
    }
}

#[cfg(feature = "compiler")]
pub(super) mod compiler {
    machine!(wasmtime, instantiate);

    /// It refuses code for other settings, another version of the compiler, or instructions that this CPU lacks.
    ///
    /// # Safety
    /// [`precompile`] has made exactly these bytes, in this release or in another.
    pub(in crate::runtime) unsafe fn load(machine_code: &[u8]) -> Result<Box<dyn Translation>, String> {
        // SAFETY: the caller has promised what `deserialize` needs.
        link(unsafe { Module::deserialize(&engine()?, machine_code) }.map_err(text)?)
    }

    /// Only the compiler's own process calls this.
    pub(in crate::runtime) fn precompile(code: &[u8]) -> Result<Vec<u8>, String> {
        engine()?.precompile_module(code).map_err(text)
    }

    fn engine() -> Result<Engine, String> {
        let mut config = wasmtime::Config::new();
        config.max_wasm_stack(super::CODE_STACK_BYTES).async_stack_size(super::CODE_STACK_BYTES);
        // Each instance gets a copy of the image that `init` has left, and nobody reads a backtrace.
        config.memory_init_cow(false).wasm_backtrace_max_frames(None).native_unwind_info(false);
        // The optimiser moves instructions away from their charges (Z24). It lifts them out of a branch that never
        // runs, and with `enable_licm` off it sinks them into the loop that uses their result.
        config.cranelift_opt_level(wasmtime::OptLevel::None);
        Engine::new(&config).map_err(text)
    }

    fn stopped() -> Error {
        Error::msg(super::STOPPED)
    }

    fn is_of_code(error: &Error) -> bool {
        error.downcast_ref().is_some_and(|trap: &wasmtime::Trap| *trap != wasmtime::Trap::StackOverflow)
    }
}

const STOPPED: &str = "an import has ended the call";

/// The code's own limit comes long before these: a unit of its depth gets 16 times the room of a value.
pub(super) const CODE_STACK_BYTES: usize = DEPTH_MAX as usize * 16 * size_of::<u64>();
const FRAMES_MAX: usize = 2 * (DEPTH_MAX / FRAME_WEIGHT) as usize;
