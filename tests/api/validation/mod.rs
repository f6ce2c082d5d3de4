//! Request validation, following the rules in `docs/reference/validation.md`.

mod queries;
mod recordsets;
mod zones;
