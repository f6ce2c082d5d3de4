//! The supported names of the crates below this one.

/// The time of a deployment.
pub mod clock {
    pub use ordain_runtime::clock::Clock;
}

/// The configuration: [`Settings`](config::Settings), and the types of its fields.
pub mod config {
    pub use ordain_config::{
        AdminExtension, AliasConfig, AmqpConfig, ApiConfig, ApiTls, AuditConfig, AuthConfig, AuthStrategy,
        BackupConfig, BrokerUrl, CentralConfig, CookieSecret, CoordinatorConfig, CoordinatorKind, CorsConfig,
        DatabaseConfig, DatabaseUrl, DeclareExchanges, DelegationConfig, DnssecConfig, ExistsConfig,
        HandlerConfig, HealthConfig, Interface, KeystoneConfig, LogConfig, LogFormat, MdnsConfig,
        MdnsTlsConfig, MetricsConfig, Network, NeutronConfig, NodeConfig, NotANetwork, NotificationDriver,
        NotificationsConfig, OidcConfig, Password, PayloadFormat, PolicyConfig, PoolWorkConfig, PostgresUrl,
        ProducerConfig, ProxyHeader, QuestionForm, QuotaDriver, RaftConfig, RateLimitConfig, RecoveryConfig,
        RefreshConfig, RegionUrl, SchedulerFilter, SchemaCeiling, SearchConfig, SecretKey, SecretsConfig,
        Settings, Settings as Config, SharedSecret, SinkConfig, SoaConfig, StateFolder, TaskConfig, TaskName,
        TokenConfig, TracesConfig, TransportConfig, TransportKind, ValidationError, WorkerConfig, XfrConfig,
        ZoneTasksConfig, ZonesConfig,
    };

    /// Which keys a process needs.
    pub mod designate {
        pub use ordain_config::designate::Needs;
    }

    /// Reading the configuration from its file and the environment.
    pub mod load {
        pub use ordain_config::load::{ConfigError, Sources};
    }

    /// What [`read_pools_with`](crate::deployment::read_pools_with) returns.
    pub mod pool_file {
        pub use ordain_config::pool_file::{PoolFileError, PoolSpec};
    }
}

/// The values that drivers, sink handlers and tests handle.
pub mod domain {
    /// The caller of a service.
    pub mod auth {
        pub mod identity {
            pub use ordain_domain::auth::identity::Identity;
        }
    }

    /// Names, addresses and record types.
    pub mod dns {
        pub mod host_port {
            pub use ordain_domain::dns::host_port::HostPort;
        }
        pub mod name {
            pub use ordain_domain::dns::name::Name;
        }
        pub mod record_type {
            pub use ordain_domain::dns::record_type::RecordType;
        }
        pub mod serial {
            pub use ordain_domain::dns::serial::Serial;
        }
        pub mod ttl {
            pub use ordain_domain::dns::ttl::Ttl;
        }
    }

    /// The ids of resources.
    pub mod ids {
        pub use ordain_domain::ids::{
            InstanceId, NameserverId, PoolId, ProjectId, RecordsetId, RequestId, TargetId, TsigKeyId, ZoneId,
        };
    }

    /// A pool's targets, and the answers of its name servers.
    pub mod pool {
        pub use ordain_domain::pool::Target;

        pub mod threshold {
            pub use ordain_domain::pool::threshold::Answer;
        }
    }

    /// What a sink handler asks for.
    pub mod sink {
        pub use ordain_domain::sink::{ResourceState, Template};
    }

    /// The limits of a project.
    pub mod tenancy {
        pub mod quota {
            pub use ordain_domain::tenancy::quota::Quotas;
        }
    }

    /// Points in time.
    pub mod time {
        pub use ordain_domain::time::Timestamp;
    }

    /// Zones and their status.
    pub mod zone {
        pub use ordain_domain::zone::{Zone, ZoneKind};

        pub mod status {
            pub use ordain_domain::zone::status::{Outcome, Status};
        }
    }
}

/// Clients of other services.
pub mod remote {
    /// An HTTP client.
    pub mod http {
        pub use ordain_net::http::{HttpClient, HttpError, HttpRequest, HttpResponse, TrustError};
    }
}

/// The database of a deployment.
pub mod store {
    pub use ordain_store::{Mode, Row, Store, StoreError, Tx, Value};
}
