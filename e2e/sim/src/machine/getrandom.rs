//! Replaces the operating system's random source on simulation threads.
//!
//! It seeds std's hash maps, and thus determines their iteration order. Each thread has its own stream, so that several
//! runs can execute in parallel. This is the project's only unsafe code: a function that overrides the C library's
//! symbol.

#![expect(unsafe_code, reason = "a symbol of the C library is replaced")]

use std::cell::Cell;

thread_local! {
    static STATE: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Makes all further `getrandom` calls on this thread derive from the seed.
pub(super) fn seed_this_thread(seed: u64) {
    STATE.set(Some(seed));
}

/// The next number of this thread's stream (SplitMix64, Steele et al. 2014); `None` on a thread that does not simulate.
fn next() -> Option<u64> {
    // An error means that the thread is exiting, so its simulation is over.
    let state = STATE.try_with(Cell::get).ok().flatten()?.wrapping_add(0x9e37_79b9_7f4a_7c15);
    STATE.set(Some(state));
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    Some(mixed ^ (mixed >> 31))
}

/// `ssize_t getrandom(void *buf, size_t len, unsigned flags)`, as std calls it.
///
/// # Safety
/// `buffer` must point to `len` writable bytes, as the C library requires.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, len: usize, flags: u32) -> isize {
    // SAFETY: the caller guarantees a valid buffer. The bytes may be uninitialised, so they are written before they are
    // read.
    let bytes = unsafe {
        std::ptr::write_bytes(buffer, 0, len);
        std::slice::from_raw_parts_mut(buffer, len)
    };
    for chunk in bytes.chunks_mut(8) {
        let Some(number) = next() else { return from_the_kernel(bytes, flags) };
        chunk.copy_from_slice(&number.to_le_bytes()[..chunk.len()]);
    }
    isize::try_from(len).unwrap_or(isize::MAX)
}

fn from_the_kernel(bytes: &mut [u8], flags: u32) -> isize {
    let flags = rustix::rand::GetRandomFlags::from_bits_retain(flags);
    match rustix::rand::getrandom(&mut *bytes, flags) {
        Ok(len) => isize::try_from(len).unwrap_or(isize::MAX),
        Err(_) => -1,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    fn order(seed: u64) -> Vec<u32> {
        #[expect(clippy::disallowed_methods, reason = "a thread's hash maps are seeded once")]
        let thread = std::thread::spawn(move || {
            seed_this_thread(seed);
            (0..100).map(|n| (n, ())).collect::<HashMap<u32, ()>>().into_keys().collect()
        });
        thread.join().unwrap()
    }

    #[test]
    fn the_order_of_a_hash_map_follows_from_the_threads_seed() {
        assert_eq!(order(1), order(1));
        assert_ne!(order(1), order(2));
    }
}
