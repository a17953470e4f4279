//! Fuzzes the decoders of the frames and postings in segments.
#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| cell_core::state::fuzzing::segment_part(input));
