//! A `Send + Sync` handle to a world in real time.

mod client;
mod forwarded;
mod thread;

use std::net::SocketAddr;
use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use ordain_config::HandlerConfig;

use self::client::Caller;
pub use self::client::SharedClient;
use self::thread::{Call, STOPPED, WorldThread};
use super::waits::Wait;
use super::{
    Failure, FakeServer, Intercept, Method, ReceivedRequest, RecordType, ServiceName, Spec, Status,
    Timestamp, World, WorldError, requests,
};
use crate::actors::sink::Handlers;
use crate::http::Interceptor;

/// A [`World`] in real time that is `Send + Sync`, and whose errors work with `?` and `anyhow`.
///
/// ```
/// use ordain::testing::{SharedWorld, Spec, Status};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> anyhow::Result<()> {
/// let world = SharedWorld::start(Spec::all_in_one()).await?;
/// let zone = tokio::spawn(world.api().create_zone("example.org.")).await??;
/// world.await_zone(&zone.id, Status::Active).await?;
/// # Ok(())
/// # }
/// ```
///
/// Clones are the same world, which stops when the last clone or client is dropped. It runs on threads of its own, so
/// several tests can share it through a `static`. [`Self::with`] reaches the remaining methods of [`World`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SharedWorld {
    thread: Arc<WorldThread>,
    endpoints: Arc<Endpoints>,
    wait: Wait,
}

/// The parts of a world that stay the same when it restarts.
#[derive(Debug)]
struct Endpoints {
    api_url: String,
    dns_addr: Option<SocketAddr>,
    nameservers: Vec<FakeServer>,
    interceptor: Interceptor,
}

impl Endpoints {
    fn of(world: &World) -> Self {
        Self {
            api_url: world.api_url(),
            dns_addr: world.spec.services.contains(&ServiceName::Mdns).then(|| world.dns_addr()),
            nameservers: (1..=world.spec.nameservers).map(|number| world.nameserver(number)).collect(),
            interceptor: world.net.controls.interceptor.clone(),
        }
    }
}

impl SharedWorld {
    /// Starts a world. [`Spec::real_time`] is implied.
    #[track_caller]
    pub fn start(spec: Spec) -> Call<Self> {
        let caller = Location::caller();
        let spec = spec.real_time();
        let wait = Wait::of(&spec);
        Box::pin(async move {
            let thread = WorldThread::spawn().map_err(|failure| WorldError::from(failure).at(caller))?;
            let started = thread.call(caller, async move |slot| {
                let world = Box::pin(World::start(spec)).await?;
                Ok(Endpoints::of(slot.write().await.insert(world)))
            });
            let endpoints = Arc::new(started.await?);
            Ok(Self { thread: Arc::new(thread), endpoints, wait })
        })
    }

    /// Returns an API client that acts as an admin. See [`World::api`].
    #[must_use]
    pub fn api(&self) -> SharedClient {
        SharedClient { world: self.clone(), caller: Caller::Admin }
    }

    /// Returns an API client that acts as a member of `project`. See [`World::member_of`].
    #[must_use]
    pub fn member_of(&self, project: &str) -> SharedClient {
        SharedClient { world: self.clone(), caller: Caller::MemberOf(project.to_owned()) }
    }

    /// Returns an admin's client that sees all projects. See [`World::all_projects`].
    #[must_use]
    pub fn all_projects(&self) -> SharedClient {
        SharedClient { world: self.clone(), caller: Caller::AllProjects }
    }

    /// The API's URL without a path, such as `http://127.0.0.1:40123`.
    #[must_use]
    pub fn api_url(&self) -> String {
        self.endpoints.api_url.clone()
    }

    /// Where the deployment's mdns answers over UDP and TCP.
    ///
    /// # Panics
    /// If the world does not run mdns.
    #[must_use]
    #[track_caller]
    #[expect(clippy::expect_used, reason = "a panic fails the test")]
    pub fn dns_addr(&self) -> SocketAddr {
        self.endpoints.dns_addr.expect("dns_addr needs a world with mdns")
    }

    /// Returns a fake name server.
    ///
    /// # Panics
    /// Unless `number` is from 1 to the count of [`Spec::nameservers`].
    #[must_use]
    #[track_caller]
    #[expect(clippy::expect_used, reason = "a panic fails the test")]
    pub fn nameserver(&self, number: usize) -> FakeServer {
        let server = number.checked_sub(1).and_then(|index| self.endpoints.nameservers.get(index));
        server.expect("fake name servers have numbers from 1 to the count of Spec::nameservers").clone()
    }

    /// Chooses requests that are to fail.
    ///
    /// # Errors
    /// See [`World::intercept_route`].
    #[track_caller]
    pub fn intercept_route(&self, method: Method, path: &str) -> Result<Intercept, WorldError> {
        let caller = Location::caller();
        Intercept::of_route(&self.endpoints.interceptor, Some(method), path).map_err(|error| error.at(caller))
    }

    /// Like [`Self::intercept_route`], for every method.
    ///
    /// # Errors
    /// If the API has no such path.
    #[track_caller]
    pub fn intercept_path(&self, path: &str) -> Result<Intercept, WorldError> {
        let caller = Location::caller();
        Intercept::of_route(&self.endpoints.interceptor, None, path).map_err(|error| error.at(caller))
    }

    /// Ends the sessions of all clients. See [`World::end_sessions`].
    ///
    /// # Errors
    /// If no client has ever signed in.
    #[track_caller]
    pub fn end_sessions(&self) -> Result<(), WorldError> {
        let caller = Location::caller();
        self.endpoints.interceptor.end_sessions().map_err(|why| WorldError::new(why.to_owned()).at(caller))
    }

    /// Checks that a request has met each fault.
    ///
    /// # Errors
    /// See [`World::check_faults_used`].
    #[track_caller]
    pub fn check_faults_used(&self) -> Result<(), WorldError> {
        let caller = Location::caller();
        requests::check_faults_used(&self.endpoints.interceptor).map_err(|error| error.at(caller))
    }

    /// Removes all faults of [`Self::intercept_route`].
    pub fn clear_faults(&self) {
        self.endpoints.interceptor.clear_faults();
    }

    /// Lists the requests of your clients. See [`World::requests`].
    #[must_use]
    #[track_caller]
    pub fn requests(&self) -> Vec<ReceivedRequest> {
        requests::or_panic(self.endpoints.interceptor.requests())
    }

    /// Empties the list of [`Self::requests`].
    pub fn clear_requests(&self) {
        self.endpoints.interceptor.clear_requests();
    }

    /// Waits until a zone has `status`. See [`World::await_zone`].
    #[track_caller]
    pub fn await_zone(&self, id: &str, status: Status) -> Call<()> {
        let id = id.to_owned();
        self.thread.call(Location::caller(), async move |slot| {
            let wait = slot.read().await.as_ref().ok_or(STOPPED)?.zone_wait();
            wait.exists_and_reaches(&id, status).await
        })
    }

    /// Like [`Self::await_zone`], but an unknown id counts as deleted. See [`World::zone_reaches`].
    #[track_caller]
    pub fn zone_reaches(&self, id: &str, status: Status) -> Call<()> {
        let id = id.to_owned();
        self.thread.call(Location::caller(), async move |slot| {
            let wait = slot.read().await.as_ref().ok_or(STOPPED)?.zone_wait();
            wait.reaches(&id, status).await
        })
    }

    /// Polls `check` in the caller's task until it returns true. See [`World::until`].
    #[track_caller]
    pub fn until<F: Future<Output = Result<bool, Failure>>>(
        &self,
        what: &str,
        // Not `AsyncFnMut`, with which the compiler cannot prove that the wait is `Send`.
        mut check: impl FnMut() -> F,
    ) -> impl Future<Output = Result<(), WorldError>> {
        let caller = Location::caller();
        let located = move |failure: Failure| WorldError::from(failure).at(caller);
        async move {
            let mut polling = self.wait.begin(self.thread.runtime.clone());
            while !polling.poll(what, check()).await.map_err(located)? {}
            Ok(())
        }
    }

    /// Queries the deployment's mdns. See [`World::lookup`].
    #[track_caller]
    pub fn lookup(&self, name: &str, kind: RecordType) -> Call<Vec<String>> {
        let name = name.to_owned();
        self.with(async move |world| world.lookup(&name, kind).await)
    }

    /// Like [`Self::lookup`], but empty instead of failing outside the zones. See [`World::resolve`].
    #[track_caller]
    pub fn resolve(&self, name: &str, kind: RecordType) -> Call<Vec<String>> {
        let name = name.to_owned();
        self.with(async move |world| world.resolve(&name, kind).await)
    }

    /// Creates a token for your client. See [`World::create_token`].
    #[track_caller]
    pub fn create_token(&self, project: &str, roles: &str) -> Call<String> {
        let project = project.to_owned();
        let roles = roles.to_owned();
        self.with(async move |world| world.create_token(&project, &roles).await)
    }

    /// Gives [`Self::api`] a token, in all clones. See [`World::sign_in`].
    #[track_caller]
    pub fn sign_in(&self, project: &str) -> Call<()> {
        let project = project.to_owned();
        self.thread.call(Location::caller(), async move |slot| {
            slot.write().await.as_mut().ok_or(STOPPED)?.sign_in(&project).await
        })
    }

    /// Kills all services, and restarts them after `outage`. Other calls wait meanwhile. See [`World::crash_for`].
    #[track_caller]
    pub fn crash_for(&self, outage: Duration) -> Call<()> {
        self.restart(async move |world| world.crash_for(outage).await)
    }

    /// Kills all services, and restarts them. See [`World::crash`].
    #[track_caller]
    pub fn crash(&self) -> Call<()> {
        self.crash_for(Duration::ZERO)
    }

    /// Restarts with the wall clock at `now`. See [`World::crash_and_set_clock`].
    #[track_caller]
    pub fn crash_and_set_clock(&self, now: Timestamp) -> Call<()> {
        self.restart(async move |world| world.crash_and_set_clock(now).await)
    }

    /// Restarts with the data of [`Self::save_seed`]. See [`World::reset`].
    #[track_caller]
    pub fn reset(&self) -> Call<()> {
        self.thread.call(Location::caller(), async move |slot| {
            let mut slot = slot.write().await;
            // A reset that fails ends the world, which other tests may share.
            slot.as_ref().ok_or(STOPPED)?.net.controls.seed()?;
            let world = slot.take().ok_or(STOPPED)?;
            *slot = Some(Box::pin(world.reset()).await?);
            Ok(())
        })
    }

    /// Restarts with a sink. See [`World::with_sink`].
    #[track_caller]
    pub fn with_sink(&self, handlers: Handlers, enabled: Vec<HandlerConfig>) -> Call<()> {
        self.restart(async move |world| world.with_sink(handlers, enabled).await)
    }

    #[track_caller]
    fn restart(&self, how: impl AsyncFnOnce(World) -> Result<World, Failure> + Send + 'static) -> Call<()> {
        self.thread.call(Location::caller(), async move |slot| {
            let mut slot = slot.write().await;
            *slot = Some(Box::pin(how(slot.take().ok_or(STOPPED)?)).await?);
            Ok(())
        })
    }

    /// Kills one instance of a cluster. See [`World::kill_instance`].
    #[track_caller]
    pub fn kill_instance(&self, service: ServiceName, number: usize) -> Call<()> {
        self.with(async move |world| world.kill_instance(service, number).await)
    }

    /// Shuts one instance down gracefully. See [`World::stop_instance`].
    #[track_caller]
    pub fn stop_instance(&self, service: ServiceName, number: usize) -> Call<()> {
        self.with(async move |world| world.stop_instance(service, number).await)
    }

    /// Starts an instance again. See [`World::start_instance`].
    #[track_caller]
    pub fn start_instance(&self, service: ServiceName, number: usize) -> Call<()> {
        self.with(async move |world| world.start_instance(service, number).await)
    }

    /// Returns the address of an api or mdns instance. See [`World::instance_addr`].
    #[track_caller]
    pub fn instance_addr(&self, service: ServiceName, number: usize) -> Call<SocketAddr> {
        self.with(async move |world| world.instance_addr(service, number))
    }

    /// Returns the number of the Raft leader. See [`World::leading_producer`].
    #[track_caller]
    pub fn leading_producer(&self) -> Call<usize> {
        self.with(async move |world| world.leading_producer().await)
    }

    /// Runs `work` with the [`World`] itself, on the world's thread.
    ///
    /// ```
    /// # use ordain::testing::SharedWorld;
    /// # async fn test(world: SharedWorld) -> anyhow::Result<()> {
    /// let now = world.with(async |world| Ok(world.clock().now())).await?;
    /// # Ok(())
    /// # }
    /// ```
    #[track_caller]
    pub fn with<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(&World) -> Result<T, Failure> + Send + 'static,
    ) -> Call<T> {
        self.thread.call(Location::caller(), async move |slot| {
            let slot = slot.read().await;
            Box::pin(work(slot.as_ref().ok_or(STOPPED)?)).await
        })
    }
}
