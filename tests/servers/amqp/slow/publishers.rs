//! A sink process gets events from the real oslo.messaging notifier.

use std::io::Write as _;
use std::process::Stdio;

use lapin::options::BasicGetOptions;
use serde_json::{Value, json};

use crate::amqp::sink::Cloud;
use crate::support::events::{
    floating_ip_deleted, floating_ip_deletion_requested, floating_ip_updated, instance_created,
};
use crate::support::oslo::oslo;
use crate::support::wait::until;

fn publish(cloud: &Cloud, events: impl IntoIterator<Item = Value>) {
    let mut notifier = oslo("oslo_notifier.py").arg(&cloud.name).stdin(Stdio::piped()).spawn().unwrap();
    for mut event in events {
        (event["exchange"], event["driver"]) = (json!(cloud.name), json!("messagingv2"));
        writeln!(notifier.stdin.as_mut().unwrap(), "{event}").unwrap();
    }
    assert!(notifier.wait().unwrap().success());
}

#[tokio::test]
async fn only_a_completed_deletion_removes_the_records_of_a_floating_ip() {
    let folder = tempfile::tempdir().unwrap();
    let cloud = Cloud::start(folder.path()).await;
    let _sink = cloud.sink(folder.path(), "");
    let last = instance_created("1", "last", &["10.0.0.1"]);
    publish(
        &cloud,
        [floating_ip_updated("f", 0, "192.0.2.1", true), floating_ip_deletion_requested("f"), last],
    );
    cloud.until_hosts(&["192-0-2-1", "last"]).await;
    publish(&cloud, [floating_ip_deletion_requested("f"), floating_ip_deleted("f")]);
    cloud.until_hosts(&["last"]).await;
}

#[tokio::test]
async fn gzip_is_decompressed_up_to_a_limit_and_other_compression_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let cloud = Cloud::start(folder.path()).await;
    let sink = cloud.sink(folder.path(), "");
    let event = |host: &str, compression: &str, padding: usize| {
        let mut event = instance_created(host, host, &["10.0.0.1"]);
        (event["compression"], event["payload"]["padding"]) =
            (json!(compression), json!("x".repeat(padding)));
        event
    };
    publish(
        &cloud,
        [event("large", "gzip", 16 << 20), event("other", "bzip2", 0), event("good", "gzip", 1 << 20)],
    );
    cloud.until_hosts(&["good"]).await;
    until("two dead letters", || sink.log().matches("dead-lettered").count() == 2);
    for (reason, compression) in
        [("exceeds 16 MiB", "application/x-gzip"), ("kombu_compression must be gzip", "application/x-bz2")]
    {
        let (queue, options) = (format!("{}.sink.dead_letter", cloud.name), BasicGetOptions { no_ack: true });
        let letter = cloud.channel.basic_get(queue.into(), options).await.unwrap().unwrap().delivery;
        let headers = letter.properties.headers().clone().unwrap();
        let header = |name: &str| headers.inner()[name].as_long_string().unwrap().to_string();
        assert!(header("x-ordain-reason").contains(reason), "{headers:?}");
        assert_eq!(header("compression"), compression);
    }
}
