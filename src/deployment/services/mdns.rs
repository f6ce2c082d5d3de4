//! Start-up of the mdns service: it listens at once, and loads zones in the background.

use std::sync::Arc;

use ordain_config::DatabaseUrl;
use ordain_config::Settings;
use ordain_runtime::health::Condition;
use ordain_store::Store;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::Assembly;
use super::fitness::Guard;
use super::update_limits::UpdateLimitPoller;
use crate::actors::lifecycle::Tier;
use crate::actors::mdns::api::Mdns;
use crate::actors::mdns::{self, Follower, MdnsService};
use crate::actors::reconcile::{Cadence, Next, Periodic, Reconcile as _, Reconciler};
use crate::deployment::startup_retry::retry_with_backoff;
use crate::deployment::{StartError, served_database};
use crate::dns::server::certificate::{Certificate, RELOAD_INTERVAL};
use crate::dns::server::encrypted::EncryptedAddresses;
use crate::dns::server::{Limits, Responder, Server};
use crate::transport::{Fault, Service, TransportExt};

/// The name server of a starting process.
pub(super) struct NameServer {
    pub(super) service: Arc<MdnsService>,
    store: Store,
    listening: OnceCell<()>,
    /// Cancelled once it may read the database.
    pub(super) admitted: CancellationToken,
}

/// A name server that answers queries, but is not mounted and does not follow changes yet.
pub(super) struct Listening {
    service: Arc<MdnsService>,
    limit_poller: Arc<UpdateLimitPoller>,
}

impl Assembly {
    /// Creates the name server, which neither reads nor listens yet.
    pub(super) fn name_server(&self, store: &Store) -> NameServer {
        let store = store.clone().with_permissions(self.fitness.permissions()).for_dns();
        let service = Arc::new(MdnsService::with_copy(
            &self.config,
            store.clone(),
            self.dependencies.clock,
            (Some(self.transport.service_ref()), Some(self.transport.service_ref())),
            served_database::copy_place(&self.config),
            self.unconfirmed.clone(),
        ));
        NameServer { service, store, listening: OnceCell::new(), admitted: CancellationToken::new() }
    }

    /// An edge without zones has not joined yet, and would refuse every query. An empty cluster is merely new.
    fn may_be_edge(&self) -> bool {
        !matches!(self.config.database.url, DatabaseUrl::Postgres(_))
    }

    /// Lets the name server read the database, which the guards have admitted, and listen.
    pub(super) async fn listen_for_dns(
        &self,
        server: &NameServer,
        condition: &Condition,
        has_api: bool,
    ) -> Result<Listening, StartError> {
        let service = Arc::clone(&server.service);
        server.admitted.cancel();
        self.fitness.report(Guard::Admission, None);
        retry_with_backoff(condition, || async { Ok(service.begin().await?) }).await?;
        self.health.confirm_dns_data(self.may_be_edge() && service.zone_count() == 0);
        let store = server.store.clone().with_own_pause();
        let limit_poller = Arc::new(self.update_limit_poller(&store, &service.limiter, has_api));
        retry_with_backoff(condition, || async { Ok(limit_poller.poll().await?) }).await?;
        retry_with_backoff(condition, || async { Ok(self.watch_masters(&store).await?) }).await?;
        self.open_listeners(server).await?;
        Ok(Listening { service, limit_poller })
    }

    /// Starts to answer queries and to keep the local copy, unless that has been done.
    pub(super) async fn open_listeners(&self, server: &NameServer) -> Result<(), StartError> {
        server.listening.get_or_try_init(|| self.bind(server)).await.copied()
    }

    async fn bind(&self, NameServer { service, store, .. }: &NameServer) -> Result<(), StartError> {
        self.fitness.set_responder(Arc::clone(service.responder()));
        let responder = Arc::clone(service.responder());
        self.telemetry.metrics.add_collector(move |samples| {
            let zones = responder.authority().zone_table().listed();
            samples.gauge("ordain_dns_zones", "Zones that the name server serves.").set(zones as u64);
            responder.counters.collect(samples);
        });
        if !self.config.mdns.listen.is_empty() {
            let server = service.listen().await?;
            self.state.lock().dns_addresses = server.addresses().to_vec();
            let grace = self.config.node.graceful_shutdown_timeout;
            self.on_shutdown(Tier::Mdns, "dns listeners", async move {
                server.drain(Instant::now() + grace).await;
            });
        }
        self.listen_encrypted(service.responder())?;
        self.watch_freshness(store, Arc::clone(&service.responder().beacon));
        if let Some(copy) = &service.copy {
            self.keep_copy(copy);
        }
        Ok(())
    }

    pub(super) async fn mount_mdns(
        &self,
        Listening { service, limit_poller }: Listening,
    ) -> Result<(), StartError> {
        let follower = Arc::clone(service.follower());
        if let Some(controls) = &self.controls {
            controls.add_name_server(&follower);
        }
        self.repeat(Tier::Mdns, service.sample_queries());
        self.mount(Tier::Mdns, Mdns::endpoint(), Arc::clone(&service), mdns::api::all_routes).await?;
        let cadence = Cadence::every(self.config.mdns.follow_interval);
        let following = Periodic::new(
            Follower::NAME,
            cadence,
            (follower, service, self.may_be_edge(), self.health.clone()),
            |(follower, service, may_be_edge, health), cx| {
                Box::pin(async move {
                    follower.pass(cx).await?;
                    health.confirm_dns_data(*may_be_edge && service.zone_count() == 0);
                    Ok(Next::at_once_if(follower.has_more()))
                })
            },
        );
        self.keep_running(Tier::Mdns, following.start(&self.draining, self.runtime()));
        let polling = Reconciler::start(limit_poller, cadence, &self.draining, self.runtime());
        self.keep_running(Tier::Mdns, polling);
        Ok(())
    }

    fn listen_encrypted(&self, responder: &Arc<Responder>) -> Result<(), StartError> {
        let Some(certificate) = load_certificate(&self.config)?.map(Arc::new) else { return Ok(()) };
        let (tls, limits) = (&self.config.mdns.tls, Limits::from(&self.config.mdns));
        let listen =
            EncryptedAddresses { tls: &tls.listen_tls, https: &tls.listen_https, quic: &tls.listen_quic };
        let server = Server::bind_encrypted(listen, &(Arc::clone(&certificate) as _), responder, limits)?;
        let grace = self.config.node.graceful_shutdown_timeout;
        let (cadence, state) =
            (Cadence::exact(RELOAD_INTERVAL), (certificate, Condition::alone("mdns certificate")));
        let following = Periodic::new("mdns certificate", cadence, state, |(certificate, readable), _| {
            Box::pin(async move {
                certificate.follow(readable).await;
                Ok(Next::AtTick)
            })
        });
        self.repeat(Tier::Mdns, following.delayed());
        self.on_shutdown(Tier::Mdns, "encrypted dns listeners", async move {
            server.drain(Instant::now() + grace).await;
        });
        Ok(())
    }
}

/// Checks the certificates and keys of the API and of `[mdns.tls]`, if they are used, and the CA files of
/// `[worker.xfr]` and `[traces]`.
///
/// # Errors
/// If a file is unreadable or invalid, or the two do not belong together.
pub fn check_certificate(settings: &Settings) -> Result<(), StartError> {
    crate::deployment::http::load_api_certificate(settings)?;
    super::worker::check_ca_file(settings)?;
    crate::deployment::telemetry::exporter(settings)?;
    load_certificate(settings).map(drop)
}

fn load_certificate(settings: &Settings) -> Result<Option<Certificate>, StartError> {
    let loaded = settings.mdns.tls.files().map(|(cert, key)| Certificate::load(cert, key)).transpose();
    loaded.map_err(|error| StartError::Service {
        service: Mdns::NAME,
        fault: Fault::invalid("certificate", error.to_string()),
    })
}
