//! The allocator of every program that runs a replica. Its entry points are compiled in the crate that declares it, and this one is
//! optimized whatever the program's own code is.

/// The apply thread allocates rows and the checkpoint thread frees them, so with glibc's allocator the two contend.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
