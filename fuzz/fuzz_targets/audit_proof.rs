//! Fuzzes `quorate_fuzz::audit_proof`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| quorate_fuzz::audit_proof::run(data));
