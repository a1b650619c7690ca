//! Fuzzes `quorate_fuzz::tenure_proof`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| quorate_fuzz::tenure_proof::run(data));
