//! Driver for a server that learns its zones from the pool's catalog zone (RFC 9432), and so only needs NOTIFY.

use async_trait::async_trait;

use super::{Backend, BackendError, Effect, ZoneSpec};

#[derive(Debug, Clone, Copy)]
pub(super) struct CatalogConsumer;

#[async_trait]
impl Backend for CatalogConsumer {
    async fn ensure_zone(&self, _zone: &ZoneSpec) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    async fn ensure_absent(&self, _zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }
}
