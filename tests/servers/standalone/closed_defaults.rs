//! What each kind of configuration admits if its author writes nothing about access.

use std::net::{SocketAddr, TcpListener};
use std::process::Command;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain::testing::{Spec, World};
use serde_json::json;

use self::Layout::{Converted, Designate, Image, Init, Own};
use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::dns::ask;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure};
use crate::support::wait::until_async;

const NAMED_POOL: &str = "0a0a0a0a-0000-4000-8000-000000000001";
const OTHER_POOL: &str = "0a0a0a0a-0000-4000-8000-000000000002";
/// The default pool sends NOTIFY there.
const POOL_SERVER: &str = "127.0.0.7";
const STRANGER: &str = "127.0.0.9";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Layout {
    Own,
    Init,
    /// `ordain init` in the container image.
    Image,
    Designate,
    /// The result of `ordain config convert`.
    Converted,
}

const LAYOUTS: [Layout; 5] = [Own, Init, Image, Designate, Converted];

/// What is tried, and the layouts in which it succeeds.
const TABLE: [(&str, &[Layout]); 13] = [
    ("a request on loopback without a token", &[Own]),
    ("a request through a proxy without a token", &[]),
    ("a forged address for a token's networks", &[]),
    ("a forwarded host in links", &[Designate, Converted]),
    ("a transfer from another address of this host", &[Own, Init]),
    ("a transfer by a server of the pool", &[Own, Init, Designate, Converted]),
    ("a master on loopback", &[]),
    ("a master on loopback behind a name", &[]),
    ("a query for a pool that names this mdns", &LAYOUTS),
    ("a query for a pool that names another mdns", &[]),
    ("a write to a name in two pools", &[]),
    ("a cached Keystone token for over five minutes", &[]),
    ("a test world on the database", &[]),
];

struct Site {
    folder: tempfile::TempDir,
    api: SocketAddr,
    dns: SocketAddr,
    /// The options that name the configuration.
    config: [String; 2],
    variables: Vec<(&'static str, String)>,
}

impl Site {
    fn new(layout: Layout) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().display().to_string();
        let config = ["--config".to_owned(), format!("{place}/ordain.toml")];
        let mut site = Self { folder, api: free_port(), dns: free_port(), config, variables: Vec::new() };
        match layout {
            Own => drop(configure(site.folder.path(), site.api, site.dns, "")),
            Init | Image => site.init(layout == Image),
            Designate | Converted => site.write_designate_conf(),
        }
        if layout == Converted {
            std::fs::write(format!("{place}/ordain.toml"), site.run("config convert")).unwrap();
            site.config = ["--config".to_owned(), format!("{place}/ordain.toml")];
        }
        site
    }

    fn init(&mut self, is_image: bool) {
        if is_image {
            self.variables.push(("ORDAIN_DEFAULT_CONFIG", "/dev/null".into()));
        }
        let (api, dns, closed) = (self.api, self.dns, free_port());
        let addresses = format!("--api {api} --dns {dns} --health {closed} --resolver {closed}");
        self.run(&format!("init --data-dir . --ns ns1.example.org=127.0.0.1 {addresses}"));
    }

    fn write_designate_conf(&mut self) {
        let text = format!(
            "[DEFAULT]\ntransport_url = fake://\nstate_path = {}\n[service:api]\nlisten = {}\n\
             [service:mdns]\nlisten = {}\n[oslo_middleware]\nenable_proxy_headers_parsing = true\n\
             [keystone_authtoken]\nauth_url = http://{}\npassword = unused\n\
             [storage:sqlalchemy]\nconnection = sqlite:///$state_path/ordain.db\n\
             [coordination]\nbackend_url = raft://{}\n",
            self.folder.path().display(),
            self.api,
            self.dns,
            free_port(),
            free_port()
        );
        let file = self.folder.path().join("designate.conf");
        std::fs::write(&file, text).unwrap();
        self.config = ["--config-file".to_owned(), file.display().to_string()];
    }

    #[track_caller]
    fn run(&self, arguments: &str) -> String {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).args(&self.config).envs(self.variables.clone());
        let output = command.current_dir(&self.folder).output().unwrap();
        assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    fn start(&self) -> Server {
        let arguments = ["serve", &self.config[0], &self.config[1]];
        Server::start_program(program(), &arguments, self.api, self.dns, self.folder.path())
    }

    /// Restarts the server with API tokens and three pools, none of which changes a default under test.
    fn add_pools(&self, server: &mut Server) -> Scoped<SocketAddr> {
        let pool = |name: &str, more: &str, port: u16| {
            format!(
                "- {{ name: {name}, {more}, ns_records: [{{ hostname: ns.example.net., priority: 1 }}], \
                 nameservers: [{{ host: 127.0.0.1, port: {port} }}], targets: [{{ type: native }}] }}\n"
            )
        };
        let notified = format!("also_notifies: [{{ host: {POOL_SERVER}, port: {} }}]", self.dns.port());
        let pools = [
            pool("default", &notified, self.dns.port()),
            pool("named", &format!("id: {NAMED_POOL}"), self.dns.port()),
            pool("other", &format!("id: {OTHER_POOL}"), free_port().port()),
        ];
        let file = self.folder.path().join("pools.yaml");
        std::fs::write(&file, pools.concat()).unwrap();
        server.kill();
        server.set("ORDAIN__POOLS__FILE", file.display().to_string());
        server.set("ORDAIN__AUTH__STRATEGY", "token".into());
        server.set("ORDAIN__API__POWERDNS", "true".into());
        server.set("ORDAIN__CENTRAL__SCHEDULER_FILTERS", "pool_id_attribute,in_doubt_default_pool".into());
        server.start_again();
        let token = self.run("token create table --project table --roles admin,member,reader");
        self.api.with_headers(&[("X-Auth-Token", token.trim()), ("X-API-Key", token.trim())])
    }

    fn transfers_to(&self, client: &str) -> bool {
        let port = self.dns.port().to_string();
        let arguments = ["-b", client, "@127.0.0.1", "-p", &port, "public.example", "AXFR"];
        let output = String::from_utf8(Command::new("dig").args(arguments).output().unwrap().stdout).unwrap();
        assert!(output.contains("XFR size") || output.contains("Transfer failed"), "{output}");
        output.contains("XFR size")
    }
}

/// Returns, in the order of [`TABLE`], whether each attempt has succeeded.
async fn attempts(site: &Site) -> Vec<bool> {
    let mut server = site.start();
    let forwarded = [("X-Forwarded-For", "198.51.100.7"), ("X-Forwarded-Host", "dns.example")];
    let mut outcomes = Vec::new();
    for reply in [site.api.get("/v2/zones"), site.api.with_headers(&forwarded).get("/v2/zones")] {
        outcomes.push(reply.status == 200);
        if reply.status == 403 {
            reply.says("[auth] strategy = \"token\"");
        }
    }

    let admin = site.add_pools(&mut server);
    for pool in [NAMED_POOL, OTHER_POOL] {
        let key = json!({"name": pool, "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL", "resource_id": pool});
        admin.post("/v2/tsigkeys", key).is(201);
    }
    for (name, attributes) in [
        ("other.example.", json!({"pool_id": OTHER_POOL})),
        ("twice.example.", json!({"pool_id": OTHER_POOL})),
        ("twice.example.", json!({})),
        ("named.example.", json!({"pool_id": NAMED_POOL})),
        ("public.example.", json!({})),
    ] {
        admin
            .post("/v2/zones", json!({"name": name, "email": "a@example.org", "attributes": attributes}))
            .is(202);
    }
    let is_served = async |name| {
        ask(&server.dns(), name, RecordType::SOA, true).await.metadata.response_code == ResponseCode::NoError
    };
    until_async("the last zone", async || is_served("public.example.").await).await;

    let limited =
        admin.post("/v2/tokens", json!({"name": "office", "networks": ["198.51.100.0/24"]})).is(201);
    let limited = site.api.with_token(limited["token"].as_str().unwrap());
    outcomes.push(limited.with_headers(&forwarded).get("/v2/zones").status == 200);
    outcomes.push(admin.with_headers(&forwarded).get("/v2/zones").is(200).text.contains("//dns.example/"));
    outcomes.extend([STRANGER, POOL_SERVER].map(|client| site.transfers_to(client)));

    let master = TcpListener::bind("127.0.0.1:0").unwrap();
    for host in ["127.0.0.1", "localhost"] {
        let masters = [format!("{host}:{}", master.local_addr().unwrap().port())];
        let reply = admin
            .post("/v2/zones", json!({"name": "copy.example.", "type": "SECONDARY", "masters": masters}));
        outcomes.push(reply.status == 202);
        reply.refused(400, "master_not_allowed").says("allow_masters = ");
    }
    outcomes.extend([is_served("named.example.").await, is_served("other.example.").await]);
    let rrset = json!({"name": "www.twice.example.", "type": "A", "ttl": 60, "changetype": "REPLACE", "records": [{"content": "192.0.2.1"}]});
    let written = admin.patch("/api/v1/servers/localhost/zones/twice.example.", json!({"rrsets": [rrset]}));
    outcomes.push(written.status != 422);
    outcomes.push(!site.run("config show").contains("outage_grace = \"5m\""));

    server.kill();
    let url = format!("database.url = 'sqlite:{}/ordain.db'", site.folder.path().display());
    let world = World::start(Spec::all_in_one().with_toml(&url).unwrap().real_time()).await;
    outcomes.push(!world.is_err_and(|error| error.to_string().contains("zones that no test world has made")));
    outcomes
}

#[tokio::test]
async fn nothing_is_open_unless_it_is_written() {
    for layout in LAYOUTS {
        let outcomes = attempts(&Site::new(layout)).await;
        let found = Vec::from_iter(TABLE.iter().map(|(attempt, _)| *attempt).zip(outcomes));
        assert_eq!(
            found,
            TABLE.map(|(attempt, succeeds_in)| (attempt, succeeds_in.contains(&layout))),
            "{layout:?}"
        );
    }
}

#[test]
fn written_lines_open_what_they_name() {
    let site = Site::new(Designate);
    let lines = format!(
        "[oslo_middleware]\ntrusted_proxies = 127.0.0.1\n[service:mdns]\nallow_transfer = {STRANGER}\n\
         [service:worker]\nallow_masters = 0.0.0.0/0,::/0,127.0.0.1/32\n"
    );
    let file = &site.config[1];
    std::fs::write(file, std::fs::read_to_string(file).unwrap() + &lines).unwrap();
    let mut server = site.start();
    let admin = site.add_pools(&mut server);
    admin.post("/v2/zones", json!({"name": "public.example.", "email": "a@example.org"})).is(202);
    server.until("/healthcheck", |_, _| site.transfers_to(STRANGER));

    let limited =
        admin.post("/v2/tokens", json!({"name": "office", "networks": ["198.51.100.0/24"]})).is(201);
    let limited = site.api.with_token(limited["token"].as_str().unwrap());
    limited.with_headers(&[("X-Forwarded-For", "198.51.100.7")]).get("/v2/zones").is(200);

    let port = free_port().port();
    for (host, status) in [("127.0.0.2", 400), ("127.0.0.1", 202)] {
        let zone =
            json!({"name": "copy.example.", "type": "SECONDARY", "masters": [format!("{host}:{port}")]});
        admin.post("/v2/zones", zone).is(status);
    }
}

#[test]
fn dev_is_open_on_loopback() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::dev(folder.path());
    let zone = json!({"name": "copy.example.", "type": "SECONDARY", "masters": [free_port().to_string()]});
    server.api().with_headers(&[("X-Forwarded-For", "198.51.100.7")]).post("/v2/zones", zone).is(202);
}
