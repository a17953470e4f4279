//! Replaces `pread64` through `LD_PRELOAD`, and adds 0.5 ms to each call that the page cache cannot answer.
//!
//! Concurrent reads wait concurrently, as on a network volume. It works with any build of the servers.
#![expect(unsafe_code, reason = "a symbol of the C library is replaced")]
#![expect(clippy::disallowed_methods, reason = "it blocks the thread, as a slow disk does")]

use std::ffi::{c_int, c_void};
use std::io::IoSliceMut;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use rustix::io::{Errno, ReadWriteFlags, pread, preadv2};

const DELAY: Duration = Duration::from_micros(500);

unsafe extern "C" {
    safe fn __errno_location() -> *mut c_int;
}

/// # Safety
/// `file` is open, and `buffer` points to `len` initialized bytes that nothing else uses.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn pread64(file: c_int, buffer: *mut c_void, len: usize, offset: u64) -> isize {
    // SAFETY: the caller guarantees both.
    let (file, buffer) = unsafe { (BorrowedFd::borrow_raw(file), std::slice::from_raw_parts_mut(buffer.cast(), len)) };
    let result = match preadv2(file, &mut [IoSliceMut::new(buffer)], offset, ReadWriteFlags::NOWAIT) {
        Err(Errno::AGAIN) => pread(file, buffer, offset).inspect(|_| std::thread::sleep(DELAY)),
        // A file system that does not support the flag has no disk, or cannot be measured this way.
        Err(Errno::OPNOTSUPP) => pread(file, buffer, offset),
        cached => cached,
    };
    result.map_or_else(
        |error| {
            // SAFETY: the C library returns this thread's `errno`.
            unsafe { *__errno_location() = error.raw_os_error() };
            -1
        },
        usize::cast_signed,
    )
}
