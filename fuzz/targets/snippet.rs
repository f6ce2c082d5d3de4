//! Fuzzes the reader of pasted records. An accepted record is within its zone, and reads the same once it is printed.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| ordain_domain::zone::typed::fuzz_snippet(text));
