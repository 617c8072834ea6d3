//! Fuzzes `tls::proof`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| assize_test_support::fuzz::tls::proof(data));
