//! Request validation, following the rules in `docs/validation.md`.

mod queries;
mod recordsets;
mod zones;
