//! Fuzzes `tls::proof`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| assize_fuzz::tls::proof(data));
