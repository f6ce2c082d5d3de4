//! The test service of the conformance suite, which records the messages it receives.
//!
//! Invariants: handlers only block on a gate that the test opens, so no test depends on timing.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::RequestId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, watch};

use crate::transport::context::OnceKey;
use crate::transport::message::Older;
use crate::transport::{Cx, Fault, Handle, Message, Service, codec};

/// The marker type of the probe service.
#[derive(Debug, Clone, Copy)]
pub struct Probe;

impl Service for Probe {
    const NAME: &'static str = "probe";
}

crate::rpcs! { Probe;
    "echo"      Echo     => String, repeatable;
    "show"      Show     => Shown;
    "refuse"    Refuse   => ();
    "panic"     Panic    => (), repeatable;
    "pass_gate" PassGate => u64;
    "in_lane"   InLane   => (), key = lane;
    "meet"      Meet     => (), key = lane, together;
    "nudge"     Nudge    => (), repeatable;
    "flaky"     Flaky    => u32, repeatable;
    "fragile"   Fragile  => u32;
    "renamed"   Renamed  => Renaming, schema = 2, older = RenamedV1;
}

/// Returns its text.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Echo(pub String);

/// Returns the context that the handler received.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Show;

/// The context that a handler received.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    /// The request id.
    pub request: RequestId,
    /// The caller.
    pub caller: Identity,
    /// Microseconds until the deadline.
    pub remaining: u64,
    /// The trace id.
    pub trace: u128,
    /// The idempotency key.
    pub once: Option<OnceKey>,
}

/// Fails with this fault.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Refuse(pub Fault);

/// Makes the handler panic.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Panic;

/// Records that it has started, waits at the gate, and then records and returns its number.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PassGate(pub u64);

/// Like [`PassGate`], in a lane and without a reply.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct InLane {
    /// The lane key.
    pub lane: String,
    /// The number to record.
    pub number: u64,
}

/// Like [`InLane`], but batchable. Only its start is recorded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Meet {
    /// The lane key.
    pub lane: String,
    /// The number to record.
    pub number: u64,
}

/// Records its number without waiting.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Nudge(pub u64);

/// A repeatable message that fails this many times as `Unavailable` and maybe done, and then returns the attempt count.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Flaky(pub u32);

/// Like [`Flaky`], but not repeatable.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Fragile(pub u32);

/// A message at schema version 2.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renamed {
    /// Present in both versions.
    pub name: String,
    /// Added in version 2.
    pub ttl: Option<u32>,
}

/// The reply to [`Renamed`], which echoes its fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renaming {
    /// The name.
    pub name: String,
    /// Added in version 2.
    pub ttl: Option<u32>,
}

/// Schema version 1 of the message and its reply, with only the name.
#[derive(Debug, Serialize, Deserialize)]
pub struct RenamedV1 {
    name: String,
}

impl RenamedV1 {
    fn name(version: u16, body: &[u8]) -> Option<String> {
        (version == 1).then(|| codec::decode::<Self>(body).ok()).flatten().map(|old| old.name)
    }

    fn bytes(version: u16, name: &str) -> Option<Vec<u8>> {
        (version == 1).then(|| codec::encode(&Self { name: name.to_owned() }).ok()).flatten()
    }
}

impl Older<Renamed> for RenamedV1 {
    fn read(from: u16, body: &[u8]) -> Option<Renamed> {
        Self::name(from, body).map(|name| Renamed { name, ttl: None })
    }

    fn write(message: &Renamed, to: u16) -> Option<Vec<u8>> {
        Self::bytes(to, &message.name)
    }

    fn read_reply(from: u16, body: &[u8]) -> Option<Renaming> {
        Self::name(from, body).map(|name| Renaming { name, ttl: None })
    }

    fn write_reply(reply: &Renaming, to: u16) -> Option<Vec<u8>> {
        Self::bytes(to, &reply.name)
    }
}

/// A message that the probe has no route for.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Unknown;

impl Message for Unknown {
    type To = Probe;
    type Reply = ();
    const NAME: &'static str = "unknown";
}

/// [`Echo`] in a schema version that the probe does not support.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EchoFromTheFuture {
    /// Replaces the text of version 1.
    pub number: u64,
}

impl Message for EchoFromTheFuture {
    type To = Probe;
    type Reply = String;
    const NAME: &'static str = "echo";
    const SCHEMA: u16 = 9;
}

/// The observable state of one probe instance.
#[derive(Debug)]
pub struct ProbeState {
    begun: watch::Sender<Vec<u64>>,
    noted: watch::Sender<Vec<u64>>,
    gate: Semaphore,
    inside: Mutex<Vec<String>>,
    collisions: AtomicUsize,
    tries: AtomicUsize,
}

impl ProbeState {
    /// Creates a probe with a closed gate.
    #[must_use]
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            begun: watch::Sender::new(Vec::new()),
            noted: watch::Sender::new(Vec::new()),
            gate: Semaphore::new(0),
            inside: Mutex::default(),
            collisions: AtomicUsize::new(0),
            tries: AtomicUsize::new(0),
        })
    }

    /// Lets `count` more handlers through the gate.
    pub fn open(&self, count: usize) {
        self.gate.add_permits(count);
    }

    /// Waits until `count` handlers have reached the gate, and returns their numbers.
    pub async fn begun(&self, count: usize) -> Vec<u64> {
        reached(&self.begun, count).await
    }

    /// Waits until `count` handlers have finished, and returns their numbers.
    pub async fn noted(&self, count: usize) -> Vec<u64> {
        reached(&self.noted, count).await
    }

    /// The numbers of the handlers that have reached the gate so far.
    #[must_use]
    pub fn begun_now(&self) -> Vec<u64> {
        self.begun.borrow().clone()
    }

    /// The numbers of the handlers that have finished so far.
    #[must_use]
    pub fn noted_now(&self) -> Vec<u64> {
        self.noted.borrow().clone()
    }

    /// How often two handlers overlapped in one lane.
    #[must_use]
    pub fn collisions(&self) -> usize {
        self.collisions.load(Ordering::SeqCst)
    }

    /// The number of [`Flaky`] and [`Fragile`] attempts.
    #[must_use]
    pub fn tries(&self) -> usize {
        self.tries.load(Ordering::SeqCst)
    }

    async fn pass(&self, number: u64) -> Result<(), Fault> {
        // Join the semaphore's queue before recording the start, so that handlers pass the gate in that order.
        let mut permit = pin!(self.gate.acquire());
        let first_poll = futures::poll!(&mut permit);
        self.begun.send_modify(|begun| begun.push(number));
        let permit = match first_poll {
            Poll::Ready(permit) => permit,
            Poll::Pending => permit.await,
        };
        let permit = permit.map_err(|_| Fault::internal("gate", "the gate was closed"))?;
        permit.forget();
        Ok(())
    }

    fn try_once(&self, failures: u32) -> Result<u32, Fault> {
        let tries = u32::try_from(self.tries.fetch_add(1, Ordering::SeqCst)).unwrap_or(u32::MAX) + 1;
        if tries > failures {
            return Ok(tries);
        }
        Err(Fault::unavailable("flaky", "not yet").and_maybe_done())
    }
}

async fn reached(list: &watch::Sender<Vec<u64>>, count: usize) -> Vec<u64> {
    let mut seen = list.subscribe();
    match seen.wait_for(|list| list.len() >= count).await {
        Ok(list) => list.clone(),
        Err(_) => Vec::new(),
    }
}

impl Handle<Echo> for ProbeState {
    async fn handle(&self, _: &Cx, Echo(text): Echo) -> Result<String, Fault> {
        Ok(text)
    }
}

impl Handle<Show> for ProbeState {
    async fn handle(&self, cx: &Cx, _: Show) -> Result<Shown, Fault> {
        Ok(Shown {
            request: cx.request,
            caller: cx.caller.as_ref().clone(),
            remaining: u64::try_from(cx.remaining().as_micros()).unwrap_or(u64::MAX),
            trace: cx.trace.trace_id(),
            once: cx.once,
        })
    }
}

impl Handle<Refuse> for ProbeState {
    async fn handle(&self, _: &Cx, Refuse(fault): Refuse) -> Result<(), Fault> {
        Err(fault)
    }
}

impl Handle<Panic> for ProbeState {
    #[expect(clippy::panic, reason = "this handler exists to panic")]
    async fn handle(&self, _: &Cx, _: Panic) -> Result<(), Fault> {
        panic!("intentional panic");
    }
}

impl Handle<PassGate> for ProbeState {
    async fn handle(&self, _: &Cx, PassGate(number): PassGate) -> Result<u64, Fault> {
        self.pass(number).await?;
        self.noted.send_modify(|noted| noted.push(number));
        Ok(number)
    }
}

impl Handle<InLane> for ProbeState {
    async fn handle(&self, _: &Cx, InLane { lane, number }: InLane) -> Result<(), Fault> {
        {
            let mut inside = self.inside.lock();
            if inside.contains(&lane) {
                self.collisions.fetch_add(1, Ordering::SeqCst);
            }
            inside.push(lane.clone());
        }
        let passed = self.pass(number).await;
        self.inside.lock().retain(|other| *other != lane);
        self.noted.send_modify(|noted| noted.push(number));
        passed
    }
}

impl Handle<Meet> for ProbeState {
    async fn handle(&self, _: &Cx, Meet { number, .. }: Meet) -> Result<(), Fault> {
        self.pass(number).await
    }
}

impl Handle<Nudge> for ProbeState {
    async fn handle(&self, _: &Cx, Nudge(number): Nudge) -> Result<(), Fault> {
        self.noted.send_modify(|noted| noted.push(number));
        Ok(())
    }
}

impl Handle<Flaky> for ProbeState {
    async fn handle(&self, _: &Cx, Flaky(failures): Flaky) -> Result<u32, Fault> {
        self.try_once(failures)
    }
}

impl Handle<Fragile> for ProbeState {
    async fn handle(&self, _: &Cx, Fragile(failures): Fragile) -> Result<u32, Fault> {
        self.try_once(failures)
    }
}

impl Handle<Renamed> for ProbeState {
    async fn handle(&self, _: &Cx, Renamed { name, ttl }: Renamed) -> Result<Renaming, Fault> {
        Ok(Renaming { name, ttl })
    }
}
