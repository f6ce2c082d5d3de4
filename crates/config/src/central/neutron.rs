//! `[neutron]`: the Neutron client that looks up floating IPs for PTR records.
//!
//! Invariants: every endpoint has a region and an HTTP(S) URL; the timeout is not zero.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use crate::parse::section::section;
use crate::parse::setting::{Setting, choices, expected};

choices! {
    /// An endpoint interface in the service catalog.
    Interface {
        /// The public endpoint.
        Public = "public",
        /// The endpoint for other services.
        Internal = "internal",
        /// The endpoint for administrators.
        Admin = "admin",
    }
}

section! {
    /// `[neutron]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct NeutronConfig {
        /// Neutron endpoints, one REGION|URL per region. If empty, the service catalog of the caller's token
        /// is used.
        pub endpoints: Vec<RegionUrl> = get(Vec::new());
        /// Interface to select from the service catalog: public, internal or admin.
        pub endpoint_type: Interface = get(Interface::Public);
        /// Timeout for one Neutron request, including retries. Must not be zero.
        pub timeout: Duration = get(Duration::from_secs(5));
        /// Maximum retries after a connection failure or a 502, 503 or 504 response. Timeouts are not
        /// retried.
        pub retries: u32 = within(2, 0..=10);
        /// Maximum concurrent requests to Neutron.
        pub max_requests: usize = within(64, 1..=10_000);
        /// PEM file of CA certificates trusted for Neutron, instead of the system's.
        pub ca_file: Option<PathBuf> = optional("/etc/ordain/neutron-ca.pem");
        check("timeout", !timeout.is_zero(), "must not be zero");
        check("endpoints", has_distinct_regions(&endpoints), "must not list a region twice");
    }
}

fn has_distinct_regions(endpoints: &[RegionUrl]) -> bool {
    endpoints.iter().map(|endpoint| &endpoint.region).collect::<BTreeSet<_>>().len() == endpoints.len()
}

/// A service endpoint in one region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegionUrl {
    /// The region name.
    pub region: String,
    /// The endpoint URL.
    pub url: String,
}

impl Setting for RegionUrl {
    fn read(value: &Value) -> Result<Self, String> {
        let parts = value.as_str().and_then(|text| text.split_once('|'));
        let is_region = |text: &str| {
            (1..=100).contains(&text.len())
                && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
        };
        let is_url = |url: &str| {
            let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
            rest.is_some_and(|rest| !rest.is_empty()) && url.bytes().all(|byte| byte.is_ascii_graphic())
        };
        match parts.map(|(region, url)| (region.trim(), url.trim())) {
            Some((region, url)) if is_region(region) && is_url(url) => {
                Ok(Self { region: region.to_owned(), url: url.to_owned() })
            }
            _ => Err(expected("REGION|http://host:port", value)),
        }
    }

    fn print(&self) -> String {
        format!("{}|{}", self.region, self.url).print()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::Settings;

    #[test]
    fn endpoint_requires_region_and_url() {
        let endpoints = |list: serde_json::Value| {
            Settings::from_tree(json!({"neutron": {"endpoints": list}}))
                .map(|settings| settings.neutron.endpoints)
        };
        let read = endpoints(json!(["R1|http://n:9696", "R2|https://n/networking"])).unwrap();
        assert_eq!((read[0].region.as_str(), read[1].url.as_str()), ("R1", "https://n/networking"));
        assert_eq!(endpoints(json!("R1|http://n:9696")).unwrap().len(), 1);
        for wrong in ["http://n:9696", "R1|n:9696", "|http://n", "R 1|http://n", "R1|http://"] {
            assert!(endpoints(json!([wrong])).is_err(), "{wrong}");
        }
        assert!(endpoints(json!(["R1|http://a", "R1|http://b"])).is_err());
    }
}
