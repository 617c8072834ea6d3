//! Fuzzes `tls::handshake`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| assize_test_support::fuzz::tls::handshake(data));
