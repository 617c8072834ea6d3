//! One call of a module, and the reset behind it (Z3).
//!
//! Invariant: between calls the memory equals the image, and no chunk is marked.

use std::ops::Range;

use assize_domain::modules::FUEL_MAX;
use assize_typed::modules::{Export, Host, INPUT_BYTES_MAX, Invocation};
use assize_wire::canary::{self, Canary};

use super::context::{Stopped, with_host};
use super::machine::{Machine, Translation, Trap};
use crate::rewrite::layout::{CHUNK_BYTES, HOST_HAS_NO_MEMORY, MARKED_BYTES, MARKS_AT, PAGE_BYTES, TOO_DEEP};

/// What `init` has left. Every call starts from it.
pub(super) struct Image {
    memory: Vec<u8>,
    /// The notes before the marks.
    globals: Vec<u8>,
    /// Where a call finds its input.
    input_at: usize,
}

impl Image {
    pub(super) fn of(translation: &dyn Translation) -> Result<Image, String> {
        let mut instance = Instance { machine: translation.instantiate()?, marked: Vec::new(), spent: 0 };
        let init = Invocation { export: Export::Init, input: &[], number: 0, fuel: FUEL_MAX };
        let returned = instance
            .enter(&init, 0, None)
            .map_err(|why| format!("`init` has failed: {}", cause(why, FUEL_MAX)))?;
        let memory = instance.machine.memory().0.to_vec();
        let input =
            returned.output.filter(|input| input.len() >= INPUT_BYTES_MAX && input.end <= memory.len());
        let input = input.ok_or(format!("`init` must return room for {INPUT_BYTES_MAX} bytes of input"))?;
        Ok(Image { memory, globals: instance.machine.notes()[..MARKS_AT].to_vec(), input_at: input.start })
    }

    /// What it costs to make another instance, in fuel.
    fn price(&self) -> u64 {
        self.memory.len() as u64 / 16
    }
}

pub(super) struct Instance {
    machine: Box<dyn Machine>,
    /// Scratch of the reset.
    marked: Vec<Range<usize>>,
    /// The fuel of the last call.
    pub(super) spent: u64,
}

/// The number that an export returns: its code (16 bits), and the length (24) and the address (24) of its output.
struct Returned {
    code: u16,
    output: Option<Range<usize>>,
}

impl Instance {
    pub(super) fn new(translation: &dyn Translation, image: &Image) -> Result<Instance, String> {
        let mut machine = translation.instantiate()?;
        let lacking = image.memory.len() - machine.memory().0.len();
        machine.grow((lacking / PAGE_BYTES) as u64)?;
        // Most of an image is an empty stack and an empty heap, which then need no pages of their own.
        for (page, wanted) in machine.memory().0.chunks_mut(4096).zip(image.memory.chunks(4096)) {
            if page != wanted {
                page.copy_from_slice(wanted);
            }
        }
        machine.notes()[..MARKS_AT].copy_from_slice(&image.globals);
        Ok(Instance { machine, marked: Vec::new(), spent: 0 })
    }

    /// [`Instance::reset`] must follow.
    #[inline]
    pub(super) fn call(
        &mut self,
        image: &Image,
        call: &Invocation<'_>,
        host: Option<&mut dyn Host>,
        output: &mut dyn FnMut(&[u8]),
    ) -> Result<u16, Stopped> {
        let (memory, context) = self.machine.memory();
        let input = &mut memory[image.input_at..][..INPUT_BYTES_MAX];
        let mut bytes = 0;
        for piece in call.input {
            input[bytes..][..piece.len()].copy_from_slice(piece);
            bytes += piece.len();
        }
        context.written.push(image.input_at..image.input_at + bytes);
        let returned = self.enter(call, bytes, host)?;
        if let Some(range) = returned.output {
            let outside = || Stopped::Failed("the module has returned an address outside its memory".into());
            output(self.machine.memory().0.get(range).ok_or_else(outside)?);
        }
        Ok(returned.code)
    }

    #[inline]
    fn enter(
        &mut self,
        call: &Invocation<'_>,
        bytes: usize,
        host: Option<&mut dyn Host>,
    ) -> Result<Returned, Stopped> {
        let machine = &mut *self.machine;
        machine.as_mut().fuel = call.fuel as usize;
        let ended = with_host(machine, host, |machine| {
            machine.enter(call.export as u32, bytes as u32, call.number, call.fuel)
        });
        let left = ended.as_ref().map_or_else(|_| machine.fuel_left(), |(_, left)| *left);
        let of_code = (i64::from(call.fuel) - i64::from(left.max(-1))).cast_unsigned();
        self.spent = of_code + std::mem::take(&mut machine.as_mut().spent) as u64;
        let is_empty = self.spent > call.fuel.into();
        match ended {
            Ok(_) if is_empty => Err(Stopped::OutOfFuel),
            Ok((result, _)) => {
                let address = (result >> 40) as usize;
                let length = (result >> 16 & 0xff_ffff) as usize;
                Ok(Returned {
                    code: result as u16,
                    output: (result >> 16 != 0).then_some(address..address + length),
                })
            }
            Err(trap) => Err(self.explain(trap, is_empty)),
        }
    }

    #[cold]
    fn explain(&mut self, trap: Trap, is_empty: bool) -> Stopped {
        if let Some(stopped) = (*self.machine).as_mut().stopped.take() {
            return stopped;
        }
        // A store outside the memory has made its mark before it trapped.
        let chunks = self.machine.memory().0.len() / CHUNK_BYTES;
        let notes = self.machine.notes();
        notes[MARKS_AT + chunks..].fill(0);
        match std::mem::take(&mut notes[0]) {
            HOST_HAS_NO_MEMORY => host_fails("there is no memory left"),
            _ if !trap.is_of_code => host_fails(&trap.text),
            TOO_DEEP => Stopped::Failed("the rules have nested their calls too deep".into()),
            _ if is_empty => Stopped::OutOfFuel,
            _ => Stopped::Failed(format!(
                "the rules have trapped, as they do when their stack or memory is full: {}",
                trap.text
            )),
        }
    }

    /// Copies back from the image what the last call may have changed. False if the memory has grown: it cannot shrink,
    /// so the instance is of no further use.
    #[inline]
    pub(super) fn reset(&mut self, image: &Image) -> bool {
        let marks = &mut self.machine.notes()[MARKS_AT..][..image.memory.len() / CHUNK_BYTES];
        take_marks(marks, &mut self.marked);
        let (memory, context) = self.machine.memory();
        if memory.len() != image.memory.len() {
            self.spent += image.price();
            return false;
        }
        if !canary::armed(Canary::MemoryNotReset) {
            for range in self.marked.iter().chain(&context.written) {
                let range = range.start..range.end.min(memory.len());
                memory[range.clone()].copy_from_slice(&image.memory[range]);
            }
        }
        self.marked.clear();
        context.written.clear();
        true
    }

    /// Panics when the invariant at the head of this file is broken.
    pub(super) fn check_invariants(&mut self, image: &Image) {
        assert!(*self.machine.memory().0 == *image.memory, "Z3: a call has left bytes behind");
        let (globals, marks) = self.machine.notes().split_at(MARKS_AT);
        assert!(*globals == *image.globals && !marks.contains(&1), "Z3: a call has left notes behind");
    }
}

/// Clears the marks, and adds the bytes that they stand for to `marked`.
#[inline]
fn take_marks(marks: &mut [u8], marked: &mut Vec<Range<usize>>) {
    let mut end = 0;
    while let Some(first) = memchr::memchr(1, &marks[end..]).map(|found| end + found) {
        end = first;
        // Marks with one chunk between them stand for bytes that touch.
        while let Some(gap) = marks[end..].iter().take(2).position(|mark| *mark == 1) {
            marks[end + gap] = 0;
            end += gap + 1;
        }
        marked.push(first * CHUNK_BYTES..(end - 1) * CHUNK_BYTES + MARKED_BYTES);
    }
}

/// The text of a fault. A panic of the host goes on instead.
#[cold]
pub(super) fn cause(stopped: Stopped, fuel: u32) -> String {
    match stopped {
        Stopped::Failed(cause) => cause,
        Stopped::OutOfFuel => {
            format!(
                "the rules have used up their fuel of {fuel}: look for a loop, or give the domain more fuel"
            )
        }
        Stopped::Panicked(panic) => std::panic::resume_unwind(panic),
    }
}

/// Other replicas may have what this host lacks, so this must never become an outcome. A panic would.
#[cold]
pub(super) fn host_fails(why: &str) -> ! {
    eprintln!("this host cannot run a module, so the process ends: {why}");
    std::process::abort()
}
