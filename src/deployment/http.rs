//! Sets up the HTTP side of a deployment: the API, its authentication and the health check listener.

use std::net::SocketAddr;
use std::sync::Arc;

use ordain_config::{AuthStrategy, Settings};
use ordain_remote::neutron::Neutron;
use ordain_remote::oidc::Provider;
use ordain_runtime::health::Condition;
use ordain_runtime::sync::listen::bind_http;
use ordain_runtime::sync::spawn::SpawnBoxed as _;

use super::StartError;
use super::services::Assembly;
use crate::actors::lifecycle::Tier;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::dns::server::certificate::Certificate;
use crate::http::{
    Api, ApiDependencies, ApiServer, Authentication, HealthCheck, HealthServer, RevocationWatch,
};
use crate::transport::{Fault, TransportExt as _};

impl RevocationWatch {
    pub(crate) fn into_task(self) -> Periodic {
        Periodic::new("revocations", Cadence::exact(self.period), self, |watch, _| {
            Box::pin(async move { watch.poll().await.map(Next::After) })
        })
    }
}

/// Fails if a health check address cannot be bound. Runs before anything is started that would need stopping.
pub(super) fn check_addresses_free(listen: &[SocketAddr]) -> Result<(), StartError> {
    // A listener would accept connections, so a TCP probe would see the port open before the process has started.
    let bound = listen.iter().try_for_each(|at| bind_http(*at).map(drop));
    bound.map_err(|source| StartError::Health { addresses: join_addresses(listen), source })
}

/// Loads the API's certificate, if it has one.
pub(super) fn load_api_certificate(settings: &Settings) -> Result<Option<Certificate>, StartError> {
    let tls = settings.api.tls.as_ref();
    let loaded = tls.map(|tls| Certificate::load_as("api.tls_", &tls.cert_file, &tls.key_file));
    loaded.transpose().map_err(|error| invalid_certificate(&error))
}

fn invalid_certificate(error: &std::io::Error) -> StartError {
    StartError::Service { service: "api", fault: Fault::invalid("certificate", error.to_string()) }
}

impl Assembly {
    /// Reads the API's certificate again. Open connections are not affected.
    pub(super) fn reload_api_certificate(&self) -> Result<(), StartError> {
        let certificate = self.state.lock().api_certificate.clone();
        certificate
            .map_or(Ok(()), |certificate| certificate.reload())
            .map_err(|error| invalid_certificate(&error))
    }

    /// Builds the API, which accepts in-process calls from then on. Fails if a TLS file cannot be loaded.
    pub(super) fn make_api(&self) -> Result<Arc<Api>, StartError> {
        self.state.lock().api_certificate = load_api_certificate(&self.config)?.map(Arc::new);
        let auth = self.authentication()?;
        let neutron = Neutron::new(self.config.neutron.clone(), self.runtime().clone())?;
        for mapping in &self.config.auth.oidc.groups {
            for warning in self.enforcer.role_warnings(&mapping.roles) {
                tracing::warn!(group = mapping.group, warning, "doubtful role in [auth.oidc] groups");
            }
        }
        let transport = self.api_transport();
        let dependencies = ApiDependencies {
            central: transport.service_ref(),
            producer: Some(transport.service_ref()),
            mdns: Some(transport.service_ref()),
            policy: self.enforcer.clone(),
            auth,
            oidc: Provider::new(&self.config, self.dependencies.clock)?,
            neutron,
            health: self.health_check(self.config.health.detailed),
            telemetry: self.telemetry.clone(),
        };
        Ok(Arc::new(Api::from_settings(&self.config, dependencies)))
    }

    /// Builds the configured authentication and starts its revocation poller, if any.
    fn authentication(&self) -> Result<Authentication, StartError> {
        let (config, clock, runtime) = (&self.config.auth, self.dependencies.clock, self.runtime().clone());
        let auth = match config.strategy {
            AuthStrategy::None => Authentication::none(),
            AuthStrategy::Keystone => {
                let auth = Authentication::keystone(config, clock, runtime)?;
                match self.config.auth.tokens.accept_with_keystone {
                    true => auth.with_api_tokens(config, self.transport.service_ref(), clock),
                    false => auth,
                }
            }
            AuthStrategy::Token => {
                Authentication::tokens(config, self.transport.service_ref(), clock, runtime)
            }
        };
        if let Some(watch) = auth.revocations(config, clock) {
            self.repeat(Tier::Api, watch.into_task());
        }
        Ok(auth)
    }

    /// Serves the API on the configured addresses, and ends the condition `unbound`. Must be called inside the actix
    /// system.
    pub(super) fn listen(&self, api: &Arc<Api>, unbound: &Condition) -> Result<Vec<SocketAddr>, StartError> {
        let listen = &self.config.api.listen;
        if listen.is_empty() {
            unbound.remove();
            return Ok(Vec::new());
        }
        let drain = self.config.node.graceful_shutdown_timeout;
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        // Each thread holds file descriptors, and a test process may run a world on every core.
        let threads = if api.interceptor.get().is_some() { 1 } else { threads };
        let certificate = self.state.lock().api_certificate.clone();
        let server = match certificate {
            Some(certificate) => ApiServer::bind_tls(api, listen, threads, drain, certificate),
            None => ApiServer::bind(api, listen, threads, drain),
        };
        let server =
            server.map_err(|source| StartError::Api { addresses: join_addresses(listen), source })?;
        // Before the first request is served, so that the API never reports its own listener as missing.
        unbound.remove();
        let addresses = server.addresses().to_vec();
        let handle = server.handle();
        self.state.lock().http_servers.push(handle.clone());
        let running = self.runtime().spawn_boxed(server.run());
        self.on_shutdown(Tier::Api, "api listeners", async move {
            handle.stop(true).await;
            if let Ok(Err(error)) = running.await {
                tracing::error!(%error, "API listener failed");
            }
        });
        Ok(addresses)
    }

    /// Serves health checks and metrics on `health.listen`, if set. Must be called inside the actix system.
    pub(super) fn serve_health(&self) -> Result<Vec<SocketAddr>, StartError> {
        let listen = &self.config.health.listen;
        if listen.is_empty() {
            return Ok(Vec::new());
        }
        let server =
            HealthServer::bind_with_metrics(&self.health_check(true), &self.telemetry.metrics, listen)
                .map_err(|source| StartError::Health { addresses: join_addresses(listen), source })?;
        let (addresses, handle) = (server.addresses().to_vec(), server.handle());
        self.state.lock().http_servers.push(handle.clone());
        let running = self.runtime().spawn_boxed(server.run());
        self.on_shutdown(Tier::Ground, "health listeners", async move {
            handle.stop(true).await;
            if let Ok(Err(error)) = running.await {
                tracing::error!(%error, "health check listener failed");
            }
        });
        Ok(addresses)
    }

    fn health_check(&self, detailed: bool) -> HealthCheck {
        let disable_by_file = self.config.health.disable_by_file.clone();
        HealthCheck { health: self.health().clone(), detailed, disable_by_file }
    }
}

fn join_addresses(addresses: &[SocketAddr]) -> String {
    let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
    addresses.join(", ")
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn checked_address_accepts_no_connection() {
        let socket = bind_http("127.0.0.1:0".parse().unwrap()).unwrap();
        let error = TcpStream::connect(socket.local_addr().unwrap().as_socket().unwrap()).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
    }

    #[test]
    fn address_with_a_listener_is_not_free() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let error = check_addresses_free(&[listener.local_addr().unwrap()]).unwrap_err();
        assert!(matches!(error, StartError::Health { source, .. } if source.kind() == ErrorKind::AddrInUse));
    }
}
