//! `[coordinator]`: leases, group membership and the Raft cluster.
//!
//! Invariants: a Raft configuration has peers and a secret or certificates; a node that stores the log has a state
//! directory and a reachable address; the secret is never printed.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use serde_json::Value;

use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::{Setting, choices};

/// Minimum length of the shared secret, in bytes.
const MIN_SECRET_LEN: usize = 16;

choices! {
    /// The backend that provides leases and group membership.
    CoordinatorKind {
        /// A single process, without replication.
        Solo = "solo",
        /// A Raft cluster.
        Raft = "raft",
    }
}

section! {
    /// `[coordinator]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct CoordinatorConfig {
        /// Backend for leases and group membership. solo: this process only; raft: a Raft cluster.
        pub kind: CoordinatorKind = get(CoordinatorKind::Solo);
        /// Directory for the fencing token state (solo) or this node's Raft log (raft). Required with
        /// raft.listen. Without it, fencing tokens do not survive a restart.
        pub state_path: Option<PathBuf> = optional("/var/lib/ordain/coordinator");
        /// How long a lease stays valid without renewal. The work of a crashed process fails over after this
        /// time. At least 1s.
        pub lease_ttl: Duration = get(Duration::from_secs(9));
        /// Raft cluster settings, used when the coordinator kind is raft.
        pub raft: RaftConfig = subsection(|s| RaftConfig::read(s).checked(s, kind));
        check("lease_ttl", lease_ttl >= Duration::from_secs(1), "must be at least 1s");
        check("state_path", kind != CoordinatorKind::Raft || raft.listen.is_none() || state_path.is_some(),
            "must be set when raft.listen is set");
    }
}

/// The secret shared by all processes of a cluster.
#[derive(Clone, PartialEq, Eq)]
pub struct SharedSecret(String);

impl SharedSecret {
    /// The secret in plain text.
    #[must_use]
    pub fn secret(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl fmt::Debug for SharedSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedSecret(***)")
    }
}

impl Setting for SharedSecret {
    /// The error omits the rejected value.
    fn read(value: &Value) -> Result<Self, String> {
        match value.as_str() {
            Some(text) if text.len() >= MIN_SECRET_LEN && text.bytes().all(|byte| byte == b'*') => {
                Err(String::from("is the placeholder for a redacted secret; set the real secret"))
            }
            Some(text) if text.len() >= MIN_SECRET_LEN => Ok(Self(text.to_owned())),
            _ => Err(format!("expected a string of at least {MIN_SECRET_LEN} bytes")),
        }
    }

    fn print(&self) -> String {
        String::from("\"****************\"")
    }
}

section! {
    /// `[coordinator.raft]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct RaftConfig {
        /// Cluster name. Connections from processes with a different cluster name are rejected.
        pub cluster: String = get("ordain".into());
        /// Name of this process in the cluster; defaults to node.host.
        pub name: Option<String> = optional("producer1");
        /// Address on which this node accepts cluster connections. Without it the process is only a client of
        /// the cluster and stores no log.
        pub listen: Option<SocketAddr> = optional(SocketAddr::from(([127, 0, 0, 1], 9005)));
        /// Address (host:port) at which peers reach this node; defaults to listen. Required if listen is a
        /// wildcard address.
        pub advertise: Option<String> = optional("producer1.example.org:9005");
        /// Addresses (host:port) of the cluster's 1, 3 or 5 nodes, including this one if it listens. Use the
        /// same list on every process.
        pub peers: Vec<String> = get(Vec::new());
        /// Shared secret that authenticates cluster connections, at least 16 random bytes. It is never
        /// transmitted. Required unless TLS is configured.
        pub secret: Option<SharedSecret> = optional(SharedSecret(String::new()));
        /// PEM CA certificate that enables mutual TLS, instead of or in addition to secret. Requires
        /// cert_file and key_file.
        pub ca_file: Option<PathBuf> = optional("/etc/ordain/cluster-ca.pem");
        /// PEM certificate of this process, valid for the name that peers connect to.
        pub cert_file: Option<PathBuf> = optional("/etc/ordain/cluster.pem");
        /// PEM private key for cert_file.
        pub key_file: Option<PathBuf> = optional("/etc/ordain/cluster-key.pem");
        /// Interval between leader heartbeats. 20ms to 1m.
        pub heartbeat: Duration = get(Duration::from_millis(150));
        /// Minimum time without a leader heartbeat before an election starts; the actual time is up to twice
        /// this. A closed connection is detected immediately. Must be at least twice heartbeat.
        pub election_timeout: Duration = get(Duration::from_millis(500));
    }
}

impl RaftConfig {
    fn checked(self, s: &mut Section<'_>, kind: CoordinatorKind) -> Self {
        let name = |name: &str| !name.is_empty() && name.len() <= 255;
        s.check("cluster", name(&self.cluster), || String::from("must be 1 to 255 bytes"));
        s.check("name", self.name.as_deref().is_none_or(name), || String::from("must be 1 to 255 bytes"));
        for peer in self.peers.iter().chain(&self.advertise) {
            let port =
                peer.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok_and(|port| port > 0));
            let key = if self.advertise.as_ref() == Some(peer) { "advertise" } else { "peers" };
            s.check(key, port && peer.parse::<HostPort>().is_ok(), || format!("{peer} is not host:port"));
        }
        let tls = [&self.ca_file, &self.cert_file, &self.key_file].map(Option::is_some);
        s.check("key_file", tls == [true; 3] || tls == [false; 3], || {
            String::from("ca_file, cert_file and key_file must be set together")
        });
        let bounds = Duration::from_millis(20)..=Duration::from_secs(60);
        s.check("heartbeat", bounds.contains(&self.heartbeat), || String::from("must be from 20ms to 1m"));
        s.check("election_timeout", self.election_timeout >= self.heartbeat * 2, || {
            String::from("must be at least twice the heartbeat")
        });
        if kind == CoordinatorKind::Raft {
            s.check("peers", !self.peers.is_empty(), || String::from("must list the nodes of the cluster"));
            s.check("secret", self.secret.is_some() || tls == [true; 3], || {
                String::from("must be set unless TLS certificates are configured")
            });
            let is_specific = self.listen.is_none_or(|listen| !listen.ip().is_unspecified());
            s.check("advertise", is_specific || self.advertise.is_some(), || {
                String::from("must be set when listen is a wildcard address")
            });
        }
        self
    }

    /// The address at which peers reach this node, or `None` if it does not listen.
    #[must_use]
    pub fn address(&self) -> Option<String> {
        let listen = self.listen?;
        Some(self.advertise.clone().unwrap_or_else(|| listen.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::Settings;

    fn errors(coordinator: &serde_json::Value) -> Vec<String> {
        let errors = Settings::from_tree(json!({ "coordinator": coordinator })).err().unwrap_or_default();
        errors.into_iter().map(|error| error.path).collect()
    }

    #[test]
    fn raft_requires_peers_and_credentials() {
        assert_eq!(errors(&json!({"kind": "raft"})), ["coordinator.raft.peers", "coordinator.raft.secret"]);
        let raft = json!({"peers": ["a:1", "[::1]:2"], "secret": "0123456789abcdef"});
        assert_eq!(errors(&json!({"kind": "raft", "raft": raft})), Vec::<String>::new());
        let stores_log = json!({"peers": ["a:1"], "secret": "0123456789abcdef", "listen": "0.0.0.0:1"});
        assert_eq!(
            errors(&json!({"kind": "raft", "raft": stores_log})),
            ["coordinator.raft.advertise", "coordinator.state_path"]
        );
        let wrong = json!({"peers": ["a", "b:0"], "advertise": "x y:1", "ca_file": "/ca"});
        assert_eq!(
            errors(&json!({"kind": "solo", "raft": wrong})),
            ["peers", "peers", "advertise", "key_file"].map(|key| format!("coordinator.raft.{key}"))
        );
    }

    #[test]
    fn secret_is_redacted() {
        let tree = json!({"coordinator": {"raft": {"secret": "0123456789abcdef"}}});
        assert!(!Settings::show(tree.clone()).contains("0123"));
        assert!(!format!("{:?}", Settings::from_tree(tree).unwrap()).contains("0123"));
        let short = Settings::from_tree(json!({"coordinator": {"raft": {"secret": "t00short"}}}));
        assert!(!format!("{:?}", short.unwrap_err()).contains("t00short"));
    }
}
