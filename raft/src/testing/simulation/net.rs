//! Simulated network that drops, delays, duplicates and reorders messages, with one-way and two-way partitions.
//!
//! Invariants:
//! - A message's fate depends only on the seed and its sequence number on that path.
//! - A dead process neither sends nor responds.
//! - Commands are never duplicated, since real connections number their frames. Only idempotent messages are.
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use tokio::time::{sleep, timeout};

use super::rng::SimRng;
use super::trace::Trace;
use crate::cluster::storage::wal::{decode, encode};
use crate::cluster::{Call, Link, LinkError, NodeId, Peer, Request, Response, Serve};

/// Time without a response after which a caller considers its connection dead.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// Network conditions.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Weather {
    /// Percentage of messages dropped.
    pub(super) loss: u32,
    /// Percentage of messages duplicated.
    pub(super) doubled: u32,
    /// Maximum delay in milliseconds.
    pub(super) delay: u64,
}

/// Shared handle to the network.
#[derive(Debug, Clone)]
pub(super) struct SimNet(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    trace: Arc<Trace>,
    seed: u64,
    state: Mutex<NetState>,
}

#[derive(Debug, Default)]
struct NetState {
    endpoints: BTreeMap<usize, Endpoint>,
    weather: Weather,
    paths: BTreeMap<(usize, usize), Path>,
}

#[derive(Debug, Default)]
struct Endpoint {
    generation: u64,
    /// The listening node, if any.
    node: Option<(NodeId, Arc<dyn Serve>)>,
    /// The host has no power, so connections time out instead of being refused.
    powered_off: bool,
}

/// One direction between two hosts.
#[derive(Debug, Default)]
struct Path {
    cut: bool,
    weather: Option<Weather>,
    sent: u64,
}

/// The outbound link of one process.
#[derive(Debug)]
struct SimLink {
    net: SimNet,
    from: usize,
    generation: u64,
}

impl SimNet {
    pub(super) fn new(trace: Arc<Trace>, seed: u64) -> Self {
        Self(Arc::new(Shared { trace, seed, state: Mutex::default() }))
    }

    /// Creates the link for a new process on host `from`, invalidating earlier ones.
    pub(super) fn link(&self, from: usize) -> Arc<dyn Link> {
        let mut state = self.lock();
        let endpoint = state.endpoints.entry(from).or_default();
        endpoint.generation += 1;
        Arc::new(SimLink { net: self.clone(), from, generation: endpoint.generation })
    }

    /// Makes `node` listen on host `at`.
    pub(super) fn attach(&self, at: usize, id: NodeId, node: Arc<dyn Serve>) {
        let mut state = self.lock();
        let endpoint = state.endpoints.entry(at).or_default();
        (endpoint.node, endpoint.powered_off) = (Some((id, node)), false);
    }

    /// Drops all nodes, to break the reference cycle between them and the network.
    pub(super) fn abandon(&self) {
        let endpoints = std::mem::take(&mut self.lock().endpoints);
        drop(endpoints);
    }

    /// Removes a process. Its peers see their connections close, unless the host lost power.
    pub(super) fn detach(&self, at: usize, powered_off: bool) {
        let mut state = self.lock();
        let endpoint = state.endpoints.entry(at).or_default();
        endpoint.generation += 1;
        endpoint.powered_off = powered_off;
        let gone = endpoint.node.take();
        let is_reachable = |other: &&usize| !state.paths.get(&(at, **other)).is_some_and(|path| path.cut);
        let others = state.endpoints.keys().filter(is_reachable);
        let rest: Vec<_> = others
            .filter_map(|other| state.endpoints.get(other)?.node.as_ref().map(|(_, node)| node.clone()))
            .collect();
        drop(state);
        if let (Some((id, _)), false) = (gone, powered_off) {
            for node in rest {
                node.closed(id);
            }
        }
    }

    pub(super) fn cut(&self, from: usize, to: usize, cut: bool) {
        self.lock().paths.entry((from, to)).or_default().cut = cut;
    }

    pub(super) fn set_weather(&self, weather: Weather) {
        self.lock().weather = weather;
    }

    /// Overrides the conditions for one direction. `None` restores the global ones.
    pub(super) fn set_path(&self, from: usize, to: usize, weather: Option<Weather>) {
        self.lock().paths.entry((from, to)).or_default().weather = weather;
    }

    /// Removes all partitions and restores normal conditions.
    pub(super) fn heal(&self) {
        let mut state = self.lock();
        state.weather = Weather { delay: 2, ..Weather::default() };
        for path in state.paths.values_mut() {
            (path.cut, path.weather) = (false, None);
        }
    }

    fn lock(&self) -> MutexGuard<'_, NetState> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn generation(&self, at: usize) -> u64 {
        self.lock().endpoints.get(&at).map_or(0, |endpoint| endpoint.generation)
    }

    /// Returns the delay of each copy of the next message. Empty if it is dropped.
    fn delivery_delays(&self, from: usize, to: usize, may_double: bool) -> Vec<Duration> {
        let mut state = self.lock();
        let everywhere = state.weather;
        let path = state.paths.entry((from, to)).or_default();
        path.sent += 1;
        let weather = path.weather.unwrap_or(everywhere);
        let way = (from as u64) << 56 | (to as u64) << 48 | path.sent;
        let mut rng = SimRng::new(self.0.seed ^ way.wrapping_mul(0xd6e8_feb8_6659_fd93));
        if path.cut || rng.percent(weather.loss) {
            return Vec::new();
        }
        // Most messages are fast even in bad conditions, which causes reordering.
        let mut delay = || match rng.percent(60) {
            true => rng.millis(0..=weather.delay.min(2)),
            false => rng.millis(0..=weather.delay),
        };
        let first = delay();
        let second = delay();
        if may_double && rng.percent(weather.doubled) { vec![first, second] } else { vec![first] }
    }
}

/// Never resolves, as for a caller whose process has died.
async fn never<T>() -> T {
    std::future::pending().await
}

/// The caller's result when its request or response was dropped.
async fn silence() -> CallResult {
    sleep(IDLE_TIMEOUT).await;
    Err("the connection fell silent".to_owned())
}

impl SimLink {
    /// Delivers a request and its response, unless either is dropped.
    async fn exchange(
        net: SimNet,
        way: (usize, usize),
        bytes: Arc<[u8]>,
        delays: Vec<Duration>,
    ) -> CallResult {
        let (from, to) = way;
        let generation = net.generation(to);
        let server =
            net.lock().endpoints.get(&to).and_then(|endpoint| Some(endpoint.node.as_ref()?.1.clone()));
        let (Some(server), Some((&first, doubles))) = (server, delays.split_first()) else {
            return silence().await;
        };
        for &delay in doubles {
            let (net, server, bytes) = (net.clone(), server.clone(), bytes.clone());
            tokio::spawn(async move {
                sleep(delay).await;
                if net.generation(to) == generation
                    && let Ok(call) = decode(&bytes)
                {
                    drop(server.serve(call).await);
                }
            });
        }
        if !first.is_zero() {
            sleep(first).await;
        }
        if net.generation(to) != generation {
            return net.after_death(to).await;
        }
        net.0.trace.message(from, to, &bytes);
        let response = server.serve(decode(&bytes)?).await;
        if net.generation(to) != generation {
            return net.after_death(to).await;
        }
        let bytes = encode(&response)?;
        let Some(&back) = net.delivery_delays(to, from, false).first() else { return silence().await };
        if !back.is_zero() {
            sleep(back).await;
        }
        net.0.trace.message(to, from, &bytes);
        decode(&bytes)
    }
}

type CallResult = Result<Response, String>;

impl SimNet {
    /// The caller's result when the server died during its request.
    async fn after_death(&self, at: usize) -> CallResult {
        let powered_off = self.lock().endpoints.get(&at).is_some_and(|endpoint| endpoint.powered_off);
        if powered_off { silence().await } else { Err("the connection was closed".to_owned()) }
    }
}

#[async_trait]
impl Link for SimLink {
    async fn call(&self, peer: &Peer, call: Call, limit: Duration) -> Result<Response, LinkError> {
        let lost = |reason: String| LinkError::Lost { peer: peer.clone(), reason };
        let to = peer.address.parse().map_err(|_| lost("no such address".to_owned()))?;
        if self.net.generation(self.from) != self.generation {
            return never().await;
        }
        let (listens, powered_off) = {
            let state = self.net.lock();
            let endpoint = state.endpoints.get(&to);
            (
                endpoint.is_some_and(|endpoint| endpoint.node.is_some()),
                endpoint.is_some_and(|endpoint| endpoint.powered_off),
            )
        };
        let may_double = !matches!(call.request, Request::Submit(_) | Request::Operate(_));
        let delays = self.net.delivery_delays(self.from, to, may_double);
        if !listens && !powered_off && !delays.is_empty() {
            return Err(LinkError::Gone { peer: peer.clone() });
        }
        let bytes = encode(&call).map_err(lost)?.into();
        let exchange = tokio::spawn(Self::exchange(self.net.clone(), (self.from, to), bytes, delays));
        let answer = timeout(limit, exchange).await;
        if self.net.generation(self.from) != self.generation {
            return never().await;
        }
        match answer {
            Ok(Ok(response)) => response.map_err(lost),
            Ok(Err(stopped)) => Err(lost(stopped.to_string())),
            Err(_) => Err(lost("no answer in time".to_owned())),
        }
    }
}
