//! Compiles in a process of its own (Z23). The compiler promises no bound on its time or its memory, and no thread can
//! be stopped alone.
//!
//! That process is this program again. It does its work before `main`, so every program that runs modules can be it,
//! and none of an author's own code runs there. It reads the module, and writes the machine code or why there is none.

use std::io::{self, Read, Write};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs, thread};

use rustix::process::{Resource, Rlimit, getppid, setrlimit};
use rustix::time::{ClockId, clock_gettime};

use super::{CompilerLimits, STACK_BYTES, machine};

/// Returns the machine code when the other process has ended.
pub(super) fn compile(code: &[u8], limits: CompilerLimits) -> Result<Vec<u8>, String> {
    let failed = |error: io::Error| format!("the compiler's process has failed: {error}");
    // This path holds also when a package has replaced the file. The argument is for people who list processes.
    let mut child = Command::new("/proc/self/exe")
        .arg("--compile-a-module")
        .env(LIMITS, format!("{} {}", limits.memory_bytes, limits.cpu_seconds))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    // If it has stopped reading, its end says why.
    drop(child.stdin.take().map(|mut input| input.write_all(code)));
    let ended = child.wait_with_output().map_err(failed)?;
    if !ended.status.success() {
        return Err(match String::from_utf8_lossy(&ended.stderr).trim() {
            "" => format!("the compiler's process has ended with {}", ended.status),
            why => format!("{why:.500}"),
        });
    }
    Ok(ended.stdout)
}

#[used]
// SAFETY: the C library calls each function of this section once, before `main`. This one needs nothing from `main`.
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: extern "C" fn() = be_compiler_if_asked;

extern "C" fn be_compiler_if_asked() {
    let Some(limits) = limits_given() else { return };
    let ended = compile_input(limits).inspect_err(|why| eprintln!("{why}"));
    // SAFETY: it only ends the process. `exit` would run the handlers of libraries under the compiler's thread.
    unsafe { libc::_exit(ended.is_err().into()) }
}

fn limits_given() -> Option<CompilerLimits> {
    let limits = env::var(LIMITS).ok()?;
    let (bytes, seconds) = limits.split_once(' ')?;
    Some(CompilerLimits { memory_bytes: bytes.parse().ok()?, cpu_seconds: seconds.parse().ok()? })
}

/// One thread compiles, and this one watches. The kernel's limits count addresses, of which allocators reserve many.
fn compile_input(limits: CompilerLimits) -> Result<(), String> {
    let parent = getppid();
    // If the host runs out of memory all the same, the kernel chooses this process. Its end leaves no core file.
    drop(fs::write("/proc/self/oom_score_adj", "1000"));
    let _ = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) });
    let work = || {
        let mut code = Vec::new();
        io::stdin().read_to_end(&mut code).map_err(|error| error.to_string())?;
        let compiled = machine::compiler::precompile(&code)?;
        let mut output = io::stdout();
        output.write_all(&compiled).and_then(|()| output.flush()).map_err(|error| error.to_string())
    };
    let compiler =
        thread::Builder::new().stack_size(STACK_BYTES).spawn(work).map_err(|error| error.to_string())?;
    while !compiler.is_finished() {
        if own_bytes().ok_or("/proc/self/statm cannot be read")? > limits.memory_bytes {
            return Err(format!("the compiler needs more than {} MiB for it", limits.memory_bytes >> 20));
        }
        if clock_gettime(ClockId::ProcessCPUTime).tv_sec >= limits.cpu_seconds.into() {
            return Err(format!("the compiler needs more than {} s of CPU time for it", limits.cpu_seconds));
        }
        if getppid() != parent {
            return Err("nobody waits for the compiler".into());
        }
        // Nothing announces that a process grows, so this looks again.
        thread::sleep(LOOKED_EVERY);
    }
    compiler.join().map_err(|_| "the compiler has failed")?
}

/// The memory of this process, without the files that it shares with others.
fn own_bytes() -> Option<u64> {
    let figures = fs::read_to_string("/proc/self/statm").ok()?;
    let mut pages = figures.split(' ').skip(1).map(str::parse::<u64>);
    let resident = pages.next()?.ok()?;
    let shared = pages.next()?.ok()?;
    // SAFETY: the call only reads a constant of the system.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    Some(resident.saturating_sub(shared) * u64::try_from(page_bytes).ok()?)
}

/// The variable that makes a process the compiler.
const LIMITS: &str = "ASSIZE_COMPILER_LIMITS";

const LOOKED_EVERY: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests {
    use assize_test_modules::Tally;

    use super::*;

    #[test]
    fn z23_the_compiler_ends_at_each_limit_and_names_it() {
        let items = format!("(func (param f64) (result f64) local.get 0 {})", "f64.sqrt ".repeat(50_000));
        let code = crate::rewrite::rewrite(&Tally { items, ..Tally::times(1) }.file()).ok().unwrap();
        for (limits, cause) in [
            (CompilerLimits { memory_bytes: 8 << 20, ..CompilerLimits::MOST }, "more than 8 MiB"),
            (CompilerLimits { cpu_seconds: 0, ..CompilerLimits::MOST }, "more than 0 s"),
        ] {
            let why = compile(&code, limits).err().unwrap();
            assert!(why.contains(cause), "{why}");
        }
    }
}
