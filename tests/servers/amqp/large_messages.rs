//! Requests and replies above the broker's limit of 16 MiB for one message.

use bytes::Bytes;
use ordain::internal::transport::{Amqp, RetryPolicy, codec};
use ordain::transport::{Cx, Fake, Fault, FaultCode, Service, ServiceRef, Transport, run_threaded};
use ordain_config::{BrokerUrl, Settings};
use serde::{Deserialize, Serialize};

use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::LIMIT;

#[derive(Debug)]
struct Mirror;

impl Service for Mirror {
    const NAME: &'static str = "mirror";
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Echo(Bytes);

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Keep(Bytes);

ordain::rpcs! { Mirror;
    "echo" Echo => Bytes;
    "keep" Keep => ();
}

/// A pattern whose period does not divide the size of a part, so that misplaced parts show.
fn pattern(length: usize) -> Bytes {
    (0..251).collect::<Vec<u8>>().repeat(length / 251 + 1)[..length].to_vec().into()
}

#[test]
fn large_messages_travel_in_parts_among_several_instances() {
    let mut config = Settings::default().transport.amqp;
    config.urls = vec![BrokerUrl::parse(&Rabbit::shared().url()).unwrap()];
    config.exchange_prefix = unique_prefix();
    run_threaded(async {
        let connect = async || {
            let amqp = Amqp::start(config.clone()).await.unwrap();
            amqp.ready(LIMIT).await.unwrap();
            amqp
        };
        let (kept, mut received) = tokio::sync::mpsc::channel(4);
        let mut instances = Vec::new();
        for _ in 0..2 {
            let (amqp, kept) = (connect().await, kept.clone());
            let keep = move |Keep(bytes)| kept.try_send(bytes).map_err(|_| Fault::overloaded("mirror"));
            let fake = Fake::<Mirror>::on(|Echo(bytes)| Ok(bytes)).and(keep);
            instances.push(fake.mount(&amqp).await.unwrap());
        }
        let caller: std::sync::Arc<dyn Transport> = std::sync::Arc::new(connect().await);
        // Without retries, a closed channel would fail the test.
        let mirror = ServiceRef::<Mirror>::new(caller).retrying(RetryPolicy::NEVER);
        let cx = Cx::system(LIMIT);
        let echo = async |length| {
            let bytes = pattern(length);
            assert!(mirror.call(&cx, Echo(bytes.clone())).await.unwrap() == bytes, "{length} bytes");
        };
        futures::future::join_all([17 << 20, 10, 8 << 20, 4 << 20, codec::MAX_BODY - 64].map(echo)).await;

        mirror.cast(&cx, Keep(pattern(17 << 20))).await.unwrap();
        assert!(tokio::time::timeout(LIMIT, received.recv()).await.unwrap() == Some(pattern(17 << 20)));

        let too_long = mirror.call(&cx, Echo(pattern(codec::MAX_BODY + 1))).await.map(drop).unwrap_err();
        let unsplittable = mirror.fanout(&cx, Keep(pattern(17 << 20))).await.unwrap_err();
        for fault in [too_long, unsplittable] {
            assert_eq!((fault.code, fault.maybe_done), (FaultCode::TooLarge, false), "{fault}");
        }
        echo(10).await;
    });
}
