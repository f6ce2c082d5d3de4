//! The active policy, which can be replaced at run time.
//!
//! Invariants: all clones share one policy; a check in progress continues with the policy it loaded.

use std::sync::Arc;

use arc_swap::ArcSwap;

use super::Policy;

/// A shared handle to the active policy.
#[derive(Debug, Clone)]
pub struct PolicyInForce(Arc<ArcSwap<Policy>>);

impl PolicyInForce {
    #[must_use]
    pub fn new(policy: Policy) -> Self {
        Self(Arc::new(ArcSwap::from_pointee(policy)))
    }

    #[must_use]
    pub fn load(&self) -> arc_swap::Guard<Arc<Policy>> {
        self.0.load()
    }

    /// Atomically replaces the policy for all clones.
    pub fn replace(&self, policy: Policy) {
        self.0.store(Arc::new(policy));
    }
}
