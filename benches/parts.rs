//! Cost of calls between services: `cargo bench --profile ci --bench parts`. Names after `--` select benchmarks.
//!
//! Callers run concurrently on the shared runtime, as services do. A round trip over a bare channel and one to a bare
//! actix actor are the baselines. The wire codec variant shows the in-process overhead of using a broker.

use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, Addr, Context, Handler};
use actix_rt::SystemRunner;
use divan::Bencher;
use divan::counter::ItemsCount;
use ordain::internal::transport::{Executor, Handle, Host, HostConfig, QueueLimits, RetryPolicy};
use ordain::transport::{Cx, Fault, InProcess, Service, ServiceRef, Transport};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

/// Numbers of concurrent callers.
const CALLERS: [usize; 3] = [1, 16, 256];
/// Total calls per sample, across all callers.
const CALLS: usize = 8192;
const QUEUE_CAPACITY: usize = 1024;

fn main() {
    divan::main();
}

/// A service that echoes its requests.
#[derive(Debug, Clone, Copy)]
pub struct Echoing;

impl Service for Echoing {
    const NAME: &'static str = "echoing";
}

ordain::rpcs! { Echoing;
    "echo" Echo => Echo, repeatable;
}

/// A message about the size of a recordset.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Echo {
    name: String,
    records: Vec<String>,
    ttl: Option<u32>,
}

fn message() -> Echo {
    Echo {
        name: "www.example.org.".into(),
        records: (0..4).map(|n| format!("192.0.2.{n}")).collect(),
        ttl: Some(3600),
    }
}

#[derive(Debug)]
struct State;

impl Handle<Echo> for State {
    async fn handle(&self, _: &Cx, message: Echo) -> Result<Echo, Fault> {
        Ok(message)
    }
}

/// The echo service as a plain actix actor.
#[derive(Debug)]
struct Bare;

impl Actor for Bare {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(QUEUE_CAPACITY);
    }
}

#[derive(Debug, actix::Message)]
#[rtype(result = "Echo")]
struct Asked(Echo);

impl Handler<Asked> for Bare {
    type Result = actix::MessageResult<Asked>;

    fn handle(&mut self, asked: Asked, _: &mut Self::Context) -> Self::Result {
        actix::MessageResult(asked.0)
    }
}

fn system() -> SystemRunner {
    actix_rt::System::with_tokio_rt(|| {
        tokio::runtime::Runtime::new().unwrap_or_else(|error| {
            eprintln!("failed to start the runtime: {error}");
            std::process::exit(1)
        })
    })
}

/// Splits [`CALLS`] calls among `callers` concurrent tasks.
fn measure<F, P>(bencher: Bencher<'_, '_>, system: &SystemRunner, callers: usize, ping: P)
where
    F: Future<Output = ()> + Send,
    P: Fn() -> F + Clone + Send + 'static,
{
    bencher.counter(ItemsCount::new(CALLS)).bench_local(|| {
        system.block_on(async {
            let calling = (0..callers).map(|_| {
                let ping = ping.clone();
                tokio::spawn(async move {
                    for _ in 0..CALLS / callers {
                        ping().await;
                    }
                })
            });
            for ended in futures::future::join_all(calling).await {
                assert!(ended.is_ok(), "{ended:?}");
            }
        });
    });
}

#[divan::bench(args = CALLERS, sample_size = 1)]
fn bare_channel(bencher: Bencher<'_, '_>, callers: usize) {
    let system = system();
    let (to, mut inbox) = mpsc::channel::<(Echo, oneshot::Sender<Echo>)>(QUEUE_CAPACITY);
    let serving = async move {
        while let Some((message, reply)) = inbox.recv().await {
            // The caller may have dropped its receiver.
            drop(reply.send(message));
        }
    };
    system.block_on(async { drop(tokio::spawn(serving)) });
    measure(bencher, &system, callers, move || {
        let to = to.clone();
        async move {
            let (reply, answer) = oneshot::channel();
            assert!(to.send((message(), reply)).await.is_ok());
            assert!(answer.await.is_ok());
        }
    });
}

#[divan::bench(args = CALLERS, sample_size = 1)]
fn bare_actor(bencher: Bencher<'_, '_>, callers: usize) {
    let system = system();
    let bare: Addr<Bare> = system.block_on(async { Bare.start() });
    measure(bencher, &system, callers, move || {
        let bare = bare.clone();
        async move { assert!(bare.send(Asked(message())).await.is_ok()) }
    });
}

#[divan::bench(args = CALLERS, sample_size = 1)]
fn call_in_process(bencher: Bencher<'_, '_>, callers: usize) {
    transport(bencher, callers, &InProcess::typed());
}

#[divan::bench(args = CALLERS, sample_size = 1)]
fn call_through_codec(bencher: Bencher<'_, '_>, callers: usize) {
    transport(bencher, callers, &InProcess::through_codec());
}

fn transport(bencher: Bencher<'_, '_>, callers: usize, transport: &InProcess) {
    let system = system();
    let serving = system.block_on(async {
        let queue = QueueLimits { capacity: QUEUE_CAPACITY, patience: Duration::from_secs(2) };
        let config = HostConfig { queue, ..HostConfig::default() };
        let executor =
            Executor::current().map_err(|error| Fault::internal("no_system", error.to_string()))?;
        let inbox = Host::start(Arc::new(State), routes(), config, &executor);
        transport.serve(Echoing::endpoint(), inbox).await
    });
    assert!(serving.is_ok(), "{serving:?}");
    let echoing: ServiceRef<Echoing> = transport.service_ref().retrying(RetryPolicy::NEVER);
    measure(bencher, &system, callers, move || {
        let echoing = echoing.clone();
        async move {
            let reply = echoing.call(&Cx::system(Duration::from_secs(10)), message()).await;
            assert!(reply.is_ok(), "{reply:?}");
        }
    });
}
