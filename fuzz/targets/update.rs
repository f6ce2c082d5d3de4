//! Fuzzes the parser of RFC 2136 updates and their evaluation. An accepted update stays within its zone, and the records
//! that it stores read back as they were sent.
#![no_main]

libfuzzer_sys::fuzz_target!(|octets: &[u8]| ordain::internal::dns::fuzz_update(octets));
