//! The values that collectors report in one scrape, grouped by metric.

use std::collections::BTreeMap;
use std::fmt;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;

#[derive(Debug, Clone, Default)]
pub struct Samples(BTreeMap<&'static str, Family>);

/// The samples of one metric.
#[derive(Debug, Clone)]
pub struct Family {
    help: &'static str,
    is_counter: bool,
    samples: Vec<(Labels, Number)>,
}

type Labels = Vec<(&'static str, String)>;

#[derive(Debug, Clone, Copy)]
enum Number {
    Whole(u64),
    Real(f64),
}

impl Samples {
    pub fn gauge(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.0.entry(name).or_insert(Family { help, is_counter: false, samples: Vec::new() })
    }

    /// The suffix `_total` is added to `name`.
    pub fn counter(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.0.entry(name).or_insert(Family { help, is_counter: true, samples: Vec::new() })
    }

    /// Copies the metrics of `other`, replacing those with the same names.
    pub fn extend(&mut self, other: &Self) {
        self.0.extend(other.0.clone());
    }

    pub(super) fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for (name, family) in self.0.iter().filter(|(_, family)| !family.samples.is_empty()) {
            let kind = if family.is_counter { MetricType::Counter } else { MetricType::Gauge };
            let mut encoder = encoder.encode_descriptor(name, family.help, None, kind)?;
            for (labels, number) in &family.samples {
                let mut encoder = encoder.encode_family(labels)?;
                match (family.is_counter, *number) {
                    (true, Number::Whole(value)) => ConstCounter::new(value).encode(encoder),
                    (true, Number::Real(value)) => ConstCounter::new(value).encode(encoder),
                    (false, Number::Whole(value)) => encoder.encode_gauge(&value),
                    (false, Number::Real(value)) => encoder.encode_gauge(&value),
                }?;
            }
        }
        Ok(())
    }
}

impl Family {
    /// Adds a sample without labels.
    pub fn set(&mut self, value: u64) {
        self.with(&[], value);
    }

    /// Adds a sample without labels that has a fraction.
    pub fn set_real(&mut self, value: f64) {
        self.samples.push((Vec::new(), Number::Real(value)));
    }

    /// Adds a sample with labels.
    pub fn with(&mut self, labels: &[(&'static str, &str)], value: u64) {
        let labels = labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        self.samples.push((labels, Number::Whole(value)));
    }
}
