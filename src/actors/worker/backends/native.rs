//! Driver for the built-in name servers. They read the database directly, so there is nothing to push.

use async_trait::async_trait;

use super::{Backend, BackendError, Effect, ZoneSpec};

/// No-op driver for a target that is an mdns service.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Native;

#[async_trait]
impl Backend for Native {
    async fn ensure_zone(&self, _zone: &ZoneSpec) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    async fn ensure_absent(&self, _zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }
    fn takes_notify(&self) -> bool {
        false
    }
}
