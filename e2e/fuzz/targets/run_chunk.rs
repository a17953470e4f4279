//! Chunks of the sorted runs in the state file.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| cell_core::state::fuzzing::run_chunk(input));
