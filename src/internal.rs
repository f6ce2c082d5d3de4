//! What the binary, the tests, the benchmarks and the fuzz targets need beyond the supported names. Any release may
//! change it.
//!
//! Each item is named here, so that the compiler reports the others once nothing uses them.

pub mod actors {
    pub use crate::actors::describe_messages;

    pub mod api {
        pub use crate::actors::api::api::{Api, Describe, FrontEnd, Readmit, Traffic, Withdraw};
    }

    pub mod central {
        pub use crate::actors::central::{CentralDependencies, CentralService};

        pub mod pools {
            pub mod apply {
                pub use crate::actors::central::pools::apply::{
                    Change, Notices, Options, PoolUpdateError, apply,
                };
            }

            pub mod catalog {
                pub use crate::actors::central::pools::catalog::{KEY_ATTRIBUTE, remove, spec_of};
            }

            pub mod recheck {
                pub use crate::actors::central::pools::recheck::{recheck, recheck_at, retransfer};
            }

            pub mod summary {
                pub use crate::actors::central::pools::summary::Before;
            }
        }
    }

    pub mod heartbeat {
        pub use crate::actors::heartbeat::Heartbeat;
    }

    pub mod master_guard {
        pub use crate::actors::master_guard::MasterGuard;
    }

    pub mod mdns {
        pub use crate::actors::mdns::MdnsService;
    }

    pub mod producer {
        pub use crate::actors::producer::ownership::GROUP as PRODUCERS;
    }

    pub mod sink {
        pub use crate::actors::sink::SinkService;
        pub use crate::actors::sink::plan::Planner;
    }

    pub mod worker {
        pub mod backends {
            pub mod guard {
                pub use crate::actors::worker::backends::guard::Guard;
            }

            pub mod rndc {
                pub use crate::actors::worker::backends::rndc::{
                    Key, included_files, key_from_text, key_statements,
                };

                pub mod fuzzing {
                    #[cfg(feature = "fuzzing")]
                    pub use crate::actors::worker::backends::rndc::fuzzing::{key, reads_as_written, signed};
                }
            }
        }
    }
}

pub mod deployment {
    pub use crate::deployment::check_files;
    pub use crate::deployment::connect::open_store;
    pub use crate::deployment::pool_history::record_pool_file;
    pub use crate::deployment::pools::read as read_pools;
    pub use crate::deployment::services::central::start_local_central;
    pub use crate::deployment::services::mdns::check_certificate;

    pub mod backups {
        pub use crate::deployment::backups::{
            KeyChoice, RestoreOptions, accept_empty, detach, drill, dump_postgres, export_copy,
            record_backup, restore, unpack,
        };
        pub use crate::deployment::deposit::backup::fetch_backup;
    }

    pub mod recovery {
        pub use crate::deployment::recovery::commands::{Choice, Request, recover};
    }

    pub mod cluster {
        pub use crate::deployment::cluster::network;
    }

    pub mod doctor {
        pub use crate::deployment::doctor::{
            Report, UnreadableFiles, become_service_user, check_file_access, examine, warnings,
        };
    }

    pub mod ephemeral {
        pub use crate::deployment::ephemeral::{EphemeralOptions, EphemeralServer};
    }

    pub mod former_defaults {
        pub use crate::deployment::former_defaults::{Checked, check_before_migration, check_database};
    }

    pub mod host_setup {
        pub use crate::deployment::host_setup::{
            check_broker, create_deployment, database_ca_file, deployment_id, expect_copy, why_stale,
            with_database_ca_file,
        };
    }

    pub mod operator {
        pub use coordinator::cluster::admin::operation::{GroupLine, Operation, OperationOutcome};

        pub use crate::deployment::operator::{Operator, Overview};
    }

    pub mod policy {
        pub use crate::deployment::policy::{load, load_with_origins, warnings};
    }

    pub mod singleton {
        pub use crate::deployment::singleton::{POOLS, SCHEMA, alone, arbiter};
    }
    pub mod upgrade {
        pub use crate::deployment::upgrade::migrate;
    }

    pub mod status {
        pub use crate::deployment::status::{Status, outdated_addresses, read};
    }

    pub mod stored_pools {
        pub use crate::deployment::stored_pools::{embed_files, ignore_files, ignores_files};
    }

    pub mod verify {
        pub use crate::deployment::verify::Verifier;
    }
}

pub mod dns {
    #[cfg(feature = "fuzzing")]
    pub use crate::dns::fuzz_update;

    pub mod authority {
        pub use crate::dns::authority::{Authority, Outcome, Peer, TransportProtocol};

        pub mod zone_table {
            pub use crate::dns::authority::zone_table::ZoneTable;
        }
    }

    pub mod client {
        pub use crate::dns::client::{
            Arrived, ArrivedSet, DnsRequest, Exchange, ExchangeError, Notify, NotifyPolicy, PollAnswer,
            Signed, SocketExchange, TransferError, TransferLimits, Transfers, notify, poll_serial,
        };

        pub mod fuzzing {
            #[cfg(feature = "fuzzing")]
            pub use crate::dns::client::transfer::fuzzing::read_from;
        }

        pub mod server_addresses {
            pub use crate::dns::client::server_addresses::ServerAddresses;
        }
    }

    pub mod fake_server {
        pub use crate::dns::fake_server::{
            FakeNet, FakeServer, ReceivedQuery, ServerBehaviour, TransferSource,
        };
    }

    pub mod server {
        pub use crate::dns::server::{
            Backing, BackingError, InMemory, Limits, Responder, Server, ZoneReader,
        };
    }

    pub mod tsig {
        pub use crate::dns::tsig::{Key, Keyring, Scope, SignedBy};
    }

    pub mod wire {
        pub use crate::dns::wire::{QName, Request};
    }

    pub mod zone {
        pub use crate::dns::zone::{RrSet, ZoneData, ZoneEdit, ZoneVersion};
    }
}

pub mod http {
    pub use crate::http::{
        Api, ApiDependencies, ApiServer, ApiSettings, Authentication, HealthCheck, HealthServer, ServerHandle,
    };
    #[cfg(feature = "testing")]
    pub use crate::http::{LocalApi, Reply};
}

pub mod testing {
    pub mod client {
        #[cfg(feature = "testing")]
        pub use crate::testing::client::ApiClient;
    }

    pub mod liveness {
        #[cfg(feature = "testing")]
        pub use crate::testing::liveness::{CoordinatorLink, Liveness, ProcessExchange};
    }

    pub mod net {
        pub use crate::deployment::mdns_handle::{MdnsHandle, question};
        #[cfg(feature = "testing")]
        pub use crate::testing::net::WorldNet;
    }

    pub mod resolver {
        #[cfg(feature = "testing")]
        pub use crate::testing::resolver::RESOLVER;
    }

    pub mod world {
        #[cfg(feature = "testing")]
        pub use crate::testing::world::{nameserver_at, pool};
    }
}

pub mod transport {
    pub use crate::transport::address::{Address, Endpoint};
    pub use crate::transport::amqp::Amqp;
    pub use crate::transport::context::OnceKey;
    pub use crate::transport::executor::Executor;
    pub use crate::transport::host::{Host, HostConfig};
    pub use crate::transport::inbox::{Drained, Inbox};
    pub use crate::transport::layers::admit::QueueLimits;
    pub use crate::transport::layers::retry::RetryPolicy;
    pub use crate::transport::message::{Handle, LaneKey, Older};
    pub use crate::transport::mixed::Mixed;
    pub use crate::transport::open::Open;
    pub use crate::transport::payload::{Parcel, Payload, Want};
    pub use crate::transport::routes::Routes;
    pub use crate::transport::schemas::SchemaCeilings;
    pub use crate::transport::serving::Serving;
    pub use crate::transport::table::Visit;

    pub mod amqp {
        pub use crate::transport::amqp::{Destination, Notifier, Outgoing, QueueKind};
    }

    pub mod codec {
        pub use crate::transport::codec::{MAX_BODY, decode, encode};
    }

    pub mod frame {
        pub use crate::transport::frame::{
            FAULT_SCHEMA, HEADER_SCHEMA, Header, SCOPED_HEADER_SCHEMA, ScopedHeader, read_reply,
            read_request, write_reply, write_request,
        };
    }

    pub mod probe {
        #[cfg(feature = "testing")]
        pub use crate::transport::probe::*;
    }
}
