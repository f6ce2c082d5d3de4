//! Validation of requests, rule by rule as in `docs/validation.md`.

mod queries;
mod recordsets;
mod zones;
