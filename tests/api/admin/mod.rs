//! Resources that administrators manage.

mod extensions;
mod pools;
mod quotas;
mod scheduling;
mod services;
mod tsigkeys;
