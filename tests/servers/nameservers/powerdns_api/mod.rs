//! The PowerDNS API of the binary, with tokens, and beside a real PowerDNS.

mod comparison;
mod concurrency;
mod differences;
mod generator;
mod pipeline;
mod tokens;
