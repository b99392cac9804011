//! The formats of Plume and dbcop.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::sessions(data));
