//! Runs rewritten code. Each thread has one instance of each module that it calls.
//!
//! A module is interpreted at once. With the feature `compiler` another process compiles it meanwhile, and each
//! caller changes to the machine code between two calls. Both spend the same fuel, so nobody waits for that (Z4).

#[cfg(feature = "compiler")]
mod child;
mod context;
mod instance;
mod lines;
mod machine;
#[cfg(feature = "compiler")]
mod shared;
#[cfg(feature = "compiler")]
mod stored;

use std::cell::{Cell, RefCell};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};

use assize_domain::modules::ModuleFacts;
use assize_typed::modules::{Code, Host, Import, Invocation};
use assize_wire::Hash;

use instance::{Image, Instance, cause, host_fails};
pub use lines::take_lines;
use machine::Translation;

/// Whether this build can compile modules.
pub const HAS_COMPILER: bool = cfg!(feature = "compiler");

/// Machine code runs on its caller's stack. A thread with a smaller one than this interprets. A rule's import may run
/// a migration, so there is room for two calls.
pub const STACK_BYTES: usize = 2 * machine::CODE_STACK_BYTES + (8 << 20);

/// The name of the thread that waits for the compiler. It catches its own panics.
pub const COMPILER_THREAD: &str = "compiler";

/// Beside a busy core the compiler still gets a tenth of the CPU.
const COMPILER_NICENESS: i32 = 10;

/// How a program runs modules. No outcome depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runtime {
    /// It interprets them.
    Interpreter,
    /// It compiles them if the build can, and interprets them until then.
    Compiler,
}

/// What the compiler may take for one module. One that needs more stays interpreted (Z23).
#[derive(Clone, Copy, Debug)]
pub struct CompilerLimits {
    /// Of its own process.
    pub memory_bytes: u64,
    /// Likewise.
    pub cpu_seconds: u32,
}

impl CompilerLimits {
    /// Those of a host with enough memory.
    pub const MOST: CompilerLimits = CompilerLimits { memory_bytes: 512 << 20, cpu_seconds: 60 };
}

/// All fuel that modules have spent on this thread.
#[must_use]
pub fn fuel_spent() -> u64 {
    SPENT.get()
}

/// Rewritten code that is ready for calls.
pub(crate) struct Loaded {
    this: Weak<Loaded>,
    hash: Hash,
    runtime: Runtime,
    pub(crate) bytes: Vec<u8>,
    image: Image,
    interpreted: Box<dyn Translation>,
    /// Set when the compiler has ended, or is not going to run.
    compiled: OnceLock<Option<Arc<dyn Translation>>>,
    compares_wrongly: bool,
    /// The process could not make an instance of the machine code.
    has_fallen_back: AtomicBool,
}

/// The instance that a thread has of a module.
struct Kept {
    module: Weak<Loaded>,
    instance: Instance,
    awaits_compiler: bool,
}

thread_local! {
    static SPENT: Cell<u64> = const { Cell::new(0) };
    /// A call takes its instance out, so one that unwinds leaves none behind that is not reset.
    static KEPT: RefCell<Vec<Kept>> = const { RefCell::new(Vec::new()) };
}

/// Only the interpreter for TypeScript of 0.4.0 has these words in its data.
const OF_THE_FIRST_INTERPRETER: &[u8] = b"this is the interpreter alone: run `assize publish`";

/// All that this process has. So the check of a publish, the loader and `--back` share one translation.
static LOADED: Mutex<Vec<Weak<Loaded>>> = Mutex::new(Vec::new());

impl Loaded {
    pub(crate) fn of(bytes: Vec<u8>, runtime: Runtime) -> Result<Arc<Loaded>, String> {
        let hash = Hash::of(&bytes);
        let all = || LOADED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) =
            all().iter().filter_map(Weak::upgrade).find(|it| it.hash == hash && it.runtime == runtime)
        {
            return Ok(known);
        }
        let interpreted = machine::interpreter::translate(&bytes)?;
        let image = Image::of(&*interpreted)?;
        let compiled =
            if HAS_COMPILER && runtime == Runtime::Compiler { OnceLock::new() } else { None.into() };
        let loaded = Arc::new_cyclic(|this| Loaded {
            this: this.clone(),
            hash,
            runtime,
            compares_wrongly: memchr::memmem::find(&bytes, OF_THE_FIRST_INTERPRETER).is_some(),
            bytes,
            image,
            interpreted,
            compiled,
            has_fallen_back: AtomicBool::new(false),
        });
        all().retain(|known| known.strong_count() > 0);
        all().push(Arc::downgrade(&loaded));
        Ok(loaded)
    }

    pub(crate) fn imports(&self, import: Import) -> bool {
        wasmparser::Parser::new(0).parse_all(&self.bytes).any(|payload| match payload {
            Ok(wasmparser::Payload::ImportSection(all)) => {
                all.into_iter().flatten().any(|found| found.name == import.name())
            }
            _ => false,
        })
    }

    /// Has it compiled in the background. One module is compiled at a time, and none that is gone by its turn.
    /// `tell` hears why it stays interpreted. The machine code is stored in `folder`, or comes from there.
    pub(crate) fn compile_soon(
        &self,
        limits: CompilerLimits,
        folder: Option<PathBuf>,
        tell: impl FnOnce(&str) + Send + 'static,
    ) {
        static TURN: Mutex<()> = Mutex::new(());
        let module = self.this.clone();
        let compile = move || {
            // On Linux this is the priority of one thread, and of its child. A core on the same CPU answers first.
            let _ = rustix::process::nice(COMPILER_NICENESS);
            let _turn = TURN.lock();
            module.upgrade().inspect(|module| module.compile_within(limits, folder.as_deref(), tell));
        };
        if self.compiled.get().is_none() {
            // Without a thread the module stays interpreted.
            drop(
                std::thread::Builder::new()
                    .name(COMPILER_THREAD.into())
                    .stack_size(STACK_BYTES)
                    .spawn(compile),
            );
        }
    }

    /// Returns when the compiler has ended.
    pub(crate) fn compile(&self) {
        self.compile_within(CompilerLimits::MOST, None, |_| {});
    }

    #[cfg(feature = "compiler")]
    fn compile_within(&self, limits: CompilerLimits, folder: Option<&Path>, tell: impl FnOnce(&str)) {
        self.compiled
            .get_or_init(|| shared::compile(&self.bytes, limits, folder).inspect_err(|why| tell(why)).ok());
    }

    #[cfg(not(feature = "compiler"))]
    fn compile_within(&self, _: CompilerLimits, _: Option<&Path>, _: impl FnOnce(&str)) {
        self.compiled.get_or_init(|| None);
    }

    #[inline]
    fn take_instance(&self) -> Kept {
        let kept = KEPT.with_borrow_mut(|all| {
            let at = all.iter().rposition(|kept| kept.module.ptr_eq(&self.this))?;
            Some(all.swap_remove(at))
        });
        kept.filter(|kept| !kept.awaits_compiler || self.compiled.get().is_none())
            .unwrap_or_else(|| self.instantiate())
    }

    #[cold]
    fn instantiate(&self) -> Kept {
        KEPT.with_borrow_mut(|all| all.retain(|kept| kept.module.strong_count() > 0));
        let compiled = self.compiled.get();
        let usable = compiled.and_then(Option::as_deref).filter(|_| context::stack_bytes() >= STACK_BYTES);
        // Machine code reserves gigabytes of addresses, which a limit of the process may refuse.
        let instance = usable
            .and_then(|compiled| {
                Instance::new(compiled, &self.image)
                    .inspect_err(|_| self.has_fallen_back.store(true, Ordering::Relaxed))
                    .ok()
            })
            .unwrap_or_else(|| {
                Instance::new(&*self.interpreted, &self.image).unwrap_or_else(|why| host_fails(&why))
            });
        Kept { module: self.this.clone(), instance, awaits_compiler: compiled.is_none() }
    }

    /// Panics if this thread's instance differs from a new one.
    pub(crate) fn check_invariants(&self) {
        let mut kept = self.take_instance();
        kept.instance.check_invariants(&self.image);
        KEPT.with_borrow_mut(|all| all.push(kept));
    }
}

impl Code for Loaded {
    fn call(
        &self,
        call: &Invocation<'_>,
        host: Option<&mut dyn Host>,
        output: &mut dyn FnMut(&[u8]),
    ) -> Result<u16, String> {
        let mut kept = self.take_instance();
        let ended = kept.instance.call(&self.image, call, host, output);
        let is_reset = kept.instance.reset(&self.image);
        SPENT.set(SPENT.get() + kept.instance.spent);
        if is_reset {
            KEPT.with_borrow_mut(|all| all.push(kept));
        }
        ended.map_err(|stopped| cause(stopped, call.fuel))
    }

    fn facts(&self) -> ModuleFacts {
        ModuleFacts {
            hash: self.hash,
            compares_wrongly: self.compares_wrongly,
            is_compiled: matches!(self.compiled.get(), Some(Some(_)))
                && !self.has_fallen_back.load(Ordering::Relaxed),
        }
    }
}
