//! Fuzzes `quorate_fuzz::zookeeper_frame`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| quorate_fuzz::zookeeper_frame::run(data));
