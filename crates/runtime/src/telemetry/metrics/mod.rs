//! The Prometheus metrics of one deployment.
//!
//! Events are recorded in [`Instruments`]. State that a component keeps anyway is read by a collector at each scrape.
//!
//! Invariants:
//! - A scrape reads only memory and `/proc`.
//! - Label values come from the program or from the operator's configuration, never from a client.

mod instruments;
mod process;
mod samples;

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, prometheus_text};
use prometheus_client::registry::Registry;

pub(crate) use self::instruments::Instruments;
pub use self::samples::Samples;

pub const CONTENT_TYPE: &str = prometheus_text::CONTENT_TYPE;

/// A registry. Cheap to clone. The default is disabled and records nothing.
#[derive(Debug, Clone, Default)]
pub struct Metrics(Option<Arc<Shared>>);

#[derive(Debug)]
struct Shared {
    registry: Registry,
    instruments: Instruments,
    collectors: Arc<Collectors>,
}

type Collect = Box<dyn Fn(&mut Samples) + Send>;

#[derive(Default)]
struct Collectors(Mutex<Vec<Collect>>);

impl Metrics {
    pub fn enabled() -> Self {
        let (mut registry, collectors) = (Registry::default(), Arc::<Collectors>::default());
        let instruments = Instruments::register(&mut registry);
        registry.register_collector(Box::new(Arc::clone(&collectors)));
        let metrics = Self(Some(Arc::new(Shared { registry, instruments, collectors })));
        metrics.add_collector(process::collector());
        metrics
    }

    pub const fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// The instruments, unless metrics are disabled.
    pub fn instruments(&self) -> Option<&Instruments> {
        self.0.as_deref().map(|shared| &shared.instruments)
    }

    /// Calls `collect` at each scrape. It must not wait for I/O.
    pub fn add_collector(&self, collect: impl Fn(&mut Samples) + Send + 'static) {
        if let Some(shared) = &self.0 {
            shared.collectors.0.lock().push(Box::new(collect));
        }
    }

    /// Drops the collectors. They own the components they read, which own the registry in turn.
    pub fn remove_collectors(&self) {
        let removed = self.0.as_ref().map(|shared| std::mem::take(&mut *shared.collectors.0.lock()));
        drop(removed);
    }

    /// Returns all metrics in Prometheus's text format.
    pub fn encode(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        if let Some(shared) = &self.0 {
            prometheus_text::encode(&mut text, &shared.registry)?;
        }
        Ok(text)
    }
}

impl fmt::Debug for Collectors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Collectors")
    }
}

impl Collector for Collectors {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut samples = Samples::default();
        self.0.lock().iter().for_each(|collect| collect(&mut samples));
        samples.encode(encoder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn collectors_share_a_family_and_registries_share_nothing() {
        let (metrics, other) = (Metrics::enabled(), Metrics::enabled());
        metrics.add_collector(|samples| samples.counter("seen", "Seen.").with(&[("by", "a")], 1));
        metrics.add_collector(|samples| samples.counter("seen", "Seen.").with(&[("by", "\"b\"\n")], 2));
        let text = metrics.encode().unwrap();
        let family = "# HELP seen_total Seen.\n# TYPE seen_total counter\nseen_total{by=\"a\"} 1\n\
                      seen_total{by=\"\\\"b\\\"\\n\"} 2\n";
        assert!(text.contains(family), "{text}");
        assert!(!other.encode().unwrap().contains("seen_total"));
    }

    #[test]
    fn removed_and_disabled_collectors_hold_nothing() {
        for metrics in [Metrics::enabled(), Metrics::default()] {
            let component = Arc::new(7);
            let held = Arc::clone(&component);
            metrics.add_collector(move |samples| samples.gauge("held", "Held.").set(*held));
            assert_eq!(metrics.encode().unwrap().contains("held 7\n"), metrics.is_enabled());
            metrics.remove_collectors();
            assert_eq!(Arc::strong_count(&component), 1);
        }
    }
}
