//! The functions that a module imports from the engine, with safe signatures. Only `assize-typed` calls them.
//!
//! `engine/docs/reference/module-interface.md` says what each does. They panic outside a module.
#![no_std]

/// Whether this build is a module.
pub const IS_MODULE: bool = cfg!(target_arch = "wasm32");

/// Room for the fields of any state.
pub type StateRoom = [u8; 4096];

/// Room for any id.
pub type IdRoom = [u8; 48];

/// The first byte of a scan's bound that has no value.
pub const UNBOUNDED: u8 = 0;
/// That of one whose value belongs to the range.
pub const INCLUDED: u8 = 1;
/// That of one whose value does not.
pub const EXCLUDED: u8 = 2;

/// Calls the import of this name. Each takes four numbers and returns one.
#[cfg(target_arch = "wasm32")]
macro_rules! import {
    ($name:literal, $arguments:expr) => {{
        // SAFETY: the engine refuses a module whose imports have another signature.
        #[link(wasm_import_module = "assize")]
        unsafe extern "C" {
            #[link_name = $name]
            fn import(first: usize, second: usize, third: usize, fourth: usize) -> i32;
        }
        let [first, second, third, fourth] = $arguments;
        // SAFETY: only `get` and `next` write, and no more than the room that their callers lend.
        unsafe { import(first, second, third, fourth) }
    }};
}

#[cfg(not(target_arch = "wasm32"))]
macro_rules! import {
    ($name:literal, $arguments:expr) => {
        outside_module($name, $arguments)
    };
}

#[cfg(not(target_arch = "wasm32"))]
fn outside_module(name: &str, _: [usize; 4]) -> i32 {
    panic!("only a module can call the import `{name}`")
}

/// Exports a function of a module under its name.
#[macro_export]
macro_rules! export {
    ($name:ident, $body:expr) => {
        // SAFETY: a module has no other symbol of this name, or it does not link.
        #[unsafe(no_mangle)]
        extern "C" fn $name(bytes: usize, number: u64) -> u64 {
            let body: fn(usize, u64) -> u64 = $body;
            body(bytes, number)
        }
    };
}

#[inline(always)]
fn address(bytes: &[u8]) -> usize {
    bytes.as_ptr().expose_provenance()
}

/// The fields of an entity, if it exists.
#[inline(always)]
pub fn get<'a>(kind: u8, id: &[u8], room: &'a mut StateRoom) -> Option<&'a [u8]> {
    let length = import!("get", [kind.into(), address(id), room.as_mut_ptr().expose_provenance(), 0]);
    room.get(..usize::try_from(length).ok()?)
}

/// Creates an entity. Returns 0, or the reason against that.
#[inline(always)]
pub fn create(kind: u8, id: &[u8], fields: &[u8]) -> u16 {
    import!("create", [kind.into(), address(id), address(fields), fields.len()]) as u16
}

/// Changes the entity that the last [`get`] has found.
#[inline(always)]
pub fn put(fields: &[u8]) {
    import!("put", [address(fields), fields.len(), 0, 0]);
}

/// Removes that entity.
#[inline(always)]
pub fn remove() {
    import!("remove", [0; 4]);
}

/// Whether an entity existed before the event's transaction.
#[inline(always)]
pub fn existed(kind: u8, id: &[u8]) -> bool {
    import!("existed", [kind.into(), address(id), 0, 0]) == 1
}

/// Says that the rules will use an entity.
#[inline(always)]
pub fn expect(kind: u8, id: &[u8]) {
    import!("expect", [kind.into(), address(id), 0, 0]);
}

/// Whether the event may still change so many entities with so many bytes.
#[inline(always)]
pub fn fits(entities: usize, bytes: usize) -> bool {
    import!("fits", [entities, bytes, 0, 0]) == 1
}

/// Begins a scan, and returns its number.
#[inline(always)]
pub fn scan(kind: u8, request: &[u8]) -> u32 {
    import!("scan", [kind.into(), address(request), request.len(), 0]).cast_unsigned()
}

/// The next id of a scan, with zeros behind it.
#[inline(always)]
pub fn next(scan: u32, reverse: bool) -> Option<IdRoom> {
    let mut id: IdRoom = [0; _];
    let found = import!("next", [scan as usize, reverse.into(), id.as_mut_ptr().expose_provenance(), 0]);
    (found == 1).then_some(id)
}

/// A number for the changes so far.
#[inline(always)]
pub fn mark() -> u32 {
    import!("mark", [0; 4]).cast_unsigned()
}

/// Undoes the changes since a [`mark`].
#[inline(always)]
pub fn undo(mark: u32) {
    import!("undo", [mark as usize, 0, 0, 0]);
}

/// Ends the call as a fault, with a text for the replica's log.
pub fn fail(cause: &str) {
    import!("fail", [address(cause.as_bytes()), cause.len(), 0, 0]);
}
