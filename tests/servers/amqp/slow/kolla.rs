//! The Kolla recipe of `docs/reference/deployment-tools.md`, on a private broker: the virtual host, the sink and the
//! log's format.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use lapin::options::{BasicPublishOptions, ConfirmSelectOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Channel, Connection, ConnectionProperties};
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::events::{enveloped, instance_created};
use crate::support::http::try_request;
use crate::support::part::{Part, Surroundings};
use crate::support::ports::free_port;
use crate::support::rabbitmq::Rabbit;
use crate::support::wait::{until, until_async};

const RECIPE: &str = include_str!("../../../../docs/reference/deployment-tools.md");
const QUEUE: &str = "notifications_designate.info";

/// The broker and the API of a cloud, and the channel of a publisher in the virtual host `/`.
struct Site {
    folder: tempfile::TempDir,
    broker: Rabbit,
    api: SocketAddr,
    channel: Channel,
    _connection: Connection,
}

impl Site {
    /// Runs the recipe's `rabbitmqctl` commands.
    async fn new() -> Self {
        let (folder, broker) = (tempfile::tempdir().unwrap(), Rabbit::start());
        for line in
            RECIPE.lines().filter_map(|line| line.trim().strip_prefix("docker exec rabbitmq rabbitmqctl "))
        {
            let line = line.replace("openstack", "guest").replace('\'', "");
            broker.control(&line.split(' ').collect::<Vec<_>>());
        }
        let connection = Connection::connect(&broker.url(), ConnectionProperties::default()).await.unwrap();
        let channel = connection.create_channel().await.unwrap();
        channel.confirm_select(ConfirmSelectOptions::default()).await.unwrap();
        Self { folder, broker, api: free_port(), channel, _connection: connection }
    }

    /// Starts services with the broker options that Kolla renders. `zone` is the handler's, and may be empty.
    fn start(&self, name: &str, services: &str, zone: &str) -> Part {
        let (folder, broker, api) = (self.folder.path(), self.broker.address(), self.api);
        let file = folder.join(format!("{name}.conf"));
        let text = format!(
            "[DEFAULT]\ntransport_url = rabbit://guest:guest@{broker}/ordain\nstate_path = {}\n\
             [service:api]\nlisten = {api}\nauth_strategy = noauth\n[service:mdns]\nlisten = {}\n\
             [oslo_messaging_notifications]\ntransport_url = rabbit://guest:guest@{broker}//\n\
             driver = messagingv2\ntopics = notifications_designate\n\
             [oslo_messaging_rabbit]\nrabbit_quorum_queue = true\n\
             [service:sink]\nenabled_notification_handlers = nova_fixed\n\
             [handler:nova_fixed]\nzone_id = {zone}\nnotification_topics = notifications_designate\n",
            folder.display(),
            free_port()
        );
        std::fs::write(&file, text).unwrap();
        let script = format!("exec \"$0\" \"$@\" --config-file {}", file.display());
        let surroundings =
            Surroundings { enter: vec!["sh".into(), "-c".into(), script], ..Surroundings::default() };
        let settings = format!("coordinator.state_path = '{}/coordinator'\n", folder.display());
        let mut part = Part::start_in(folder, name, services, &settings, surroundings);
        part.until_ready();
        part
    }

    /// The `column` of each queue in a virtual host.
    fn queues(&self, host: &str, column: &str) -> Vec<String> {
        let listed = self.broker.control(&["list_queues", "--silent", "--vhost", host, column]);
        listed.lines().map(str::to_owned).collect()
    }

    async fn waiting_events(&self) -> u32 {
        let options = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        self.channel
            .queue_declare(QUEUE.into(), options, FieldTable::default())
            .await
            .unwrap()
            .message_count()
    }

    /// Puts Nova's event for a new instance into the queue.
    async fn boot(&self, host: &str) {
        let body = enveloped(&instance_created(host, host, &["10.0.0.1"])).to_string();
        let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
        let sent = self.channel.basic_publish("".into(), QUEUE.into(), options, body.as_bytes(), properties);
        sent.await.unwrap().await.unwrap();
    }

    fn until_served(&self, zone: &str, host: &str) {
        let (path, name) = (format!("/v2/zones/{zone}/recordsets?type=A"), format!("{host}.vm.example."));
        until(&name, || self.api.get(&path).text.contains(&name));
    }
}

/// Perl's syntax, which grep takes, equals Ruby's for this expression.
fn assert_fluentd_parses(log: &Path) {
    let expression = RECIPE.lines().find_map(|line| line.trim().strip_prefix("expression /")).unwrap();
    let mut grep = Command::new("grep");
    grep.args(["--perl-regexp", "--invert-match", expression.strip_suffix('/').unwrap()]).arg(log);
    let unparsed = grep.output().unwrap();
    assert_eq!(unparsed.status.code(), Some(1), "{unparsed:?}");
    assert!(std::fs::metadata(log).unwrap().len() > 0);
}

#[tokio::test]
async fn recipe_passes_the_prechecks_and_a_sink_without_a_zone_takes_no_events_from_another() {
    let site = Site::new().await;
    let mut services = site.start("services", "api,central,mdns,worker,producer", "");
    until("the API", || {
        try_request(site.api, "GET", "/v2/zones", "").is_some_and(|reply| reply.status == 200)
    });
    let zone =
        site.api.post("/v2/zones", json!({"name": "vm.example.", "email": "a@b.example"})).is(202).body;
    let zone = zone["id"].as_str().unwrap();
    until("the notification queue", || site.queues("/", "name").iter().any(|name| name == QUEUE));
    until_async("Ordain's notification", async || site.waiting_events().await > 0).await;

    site.boot("unwanted").await;
    let idle = site.start("idle", "sink", "");
    until_async("an empty queue", async || site.waiting_events().await == 0).await;

    let mut sink = site.start("sink", "sink", zone);
    site.boot("first").await;
    site.until_served(zone, "first");
    // Kolla's precheck lists only `/`, and refuses classic queues.
    let types = site.queues("/", "type");
    assert!(types.len() > 1 && types.iter().all(|kind| kind == "quorum"), "{types:?}");
    assert!(site.queues("ordain", "type").iter().any(|kind| kind == "classic"));

    sink.stop();
    site.boot("second").await;
    until("the warning", || idle.log().contains("are kept for a sink with a zone"));
    assert_eq!(idle.health_report().as_deref(), Some("OK"));
    sink.start_again();
    site.until_served(zone, "second");

    services.stop();
    assert_fluentd_parses(&site.folder.path().join("services.log"));
}
