//! `ordain init` and `ordain pool add-server`, in temporary folders. `tests/release/package.sh` covers the package's paths.

mod accidents;
mod clocks;
mod copied_backups;
mod joins;
mod second_day;
mod split_example;

use std::io::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use hickory_proto::rr::RecordType;

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::doctor::Diagnosis;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::wait::until_async;

/// A host, whose commands run in its folder.
struct Host {
    folder: tempfile::TempDir,
    api: SocketAddr,
    dns: SocketAddr,
    health: SocketAddr,
}

impl Host {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap(), api: free_port(), dns: free_port(), health: free_port() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// Runs a program, asserts its exit code, and returns stdout and stderr.
    #[track_caller]
    fn execute(&self, code: i32, command: &mut Command, input: &str) -> String {
        command.current_dir(&self.folder).env("ORDAIN_CONFIG", "etc/ordain.toml");
        command.env("ORDAIN_URL", format!("http://{}", self.api));
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // The program may have failed before it reads. `script` must not see the end of its input.
        let mut keyboard = child.stdin.take().unwrap();
        drop(keyboard.write_all(input.as_bytes()));
        let output = child.wait_with_output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{command:?}: {text}");
        text
    }

    #[track_caller]
    fn run(&self, code: i32, arguments: &str, input: &str) -> String {
        self.execute(code, Command::new(program()).args(arguments.split(' ')), input)
    }

    fn init_arguments(&self) -> String {
        // The resolver is a closed UDP port, so that no query goes to the system's.
        let Self { api, dns, health, .. } = self;
        format!("init --data-dir data --api {api} --dns {dns} --health {health} --resolver {health}")
    }

    #[track_caller]
    fn init(&self, code: i32, more: &str) -> String {
        self.run(code, format!("{} {more}", self.init_arguments()).trim_end(), "")
    }

    #[track_caller]
    fn as_admin(&self, arguments: &str) -> String {
        self.run(0, &format!("{arguments} --token-file etc/admin.token"), "")
    }

    /// Only the health listener is plain HTTP on both kinds of server.
    fn start(&self) -> Server {
        Server::configured(&self.path("etc"), self.health, self.dns)
    }

    fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        fn walk(path: &Path) -> Vec<(PathBuf, Vec<u8>)> {
            let entries = std::fs::read_dir(path).into_iter().flatten().map(|entry| entry.unwrap().path());
            let mut found: Vec<_> = entries.flat_map(|entry| walk(&entry)).collect();
            found.push((path.to_owned(), std::fs::read(path).unwrap_or_default()));
            found.sort();
            found
        }
        walk(self.folder.path())
    }

    /// Asserts that a command fails with this text, and changes no file.
    #[track_caller]
    fn refuses(&self, expected: &str, command: impl FnOnce() -> String) {
        let (before, text) = (self.files(), command());
        assert!(text.contains(expected), "{text}");
        assert!(self.files() == before, "files were changed: {text}");
    }
}

async fn ask(server: &Server, name: &str, kind: RecordType) -> Vec<String> {
    answer(&server.dns(), name, kind, true).await.unwrap_or_default()
}

#[tokio::test]
async fn first_server_requires_its_token_and_serves_a_team() {
    let host = Host::new();
    let printed = host.init(0, "--ns NS1.example.org=127.0.0.1,::1");
    let console = format!("http://{}/console/", host.api);
    for part in [host.read("etc/admin.token").trim(), &console, "ns1.example.org  127.0.0.1  ::1"] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
    for (name, mode) in
        [("etc/ordain.toml", 0o600), ("etc/admin.token", 0o600), ("data/ordain.db", 0o600), ("data", 0o700)]
    {
        assert_eq!(host.path(name).metadata().unwrap().permissions().mode() & 0o777, mode, "{name}");
    }
    assert_eq!(host.run(0, "config check", ""), "the configuration is valid\n");
    assert_eq!(host.read("etc/ordain.toml").matches("time_threshold = \"90d\"").count(), 2);

    let server = host.start();
    let get = |path| host.api.get(path).status;
    assert_eq!((get("/v2/zones"), get("/console/")), (401, 200));
    assert_eq!(get("/healthcheck/dns"), 503, "it has no zone");
    let hosts: String = (0..1100).map(|number| format!("host{number} A 192.0.2.1\n")).collect();
    let head = "$ORIGIN example.org.\n$TTL 300\n@ SOA ns1 admin 1 3600 600 86400 300\n";
    std::fs::write(host.path("big.zone"), format!("{head}{hosts}")).unwrap();
    host.as_admin("zone import big.zone --wait");
    until_async("the DNS health check", async || get("/healthcheck/dns") == 200).await;
    assert!(host.run(1, "zone import etc --token-file etc/admin.token", "").contains("as in etc/*"));
    std::fs::write(host.path("notepad"), format!("\u{feff}{}\r\n", host.read("etc/admin.token").trim()))
        .unwrap();
    assert!(host.run(0, "zone list --token-file notepad", "").contains("example.org."));
    std::fs::write(host.path("empty"), "\n").unwrap();
    assert!(host.run(1, "zone list --token-file empty", "").contains("the token file empty is empty"));
    assert!(host.as_admin("zone export example.org").contains("host1099"));
    assert_eq!(ask(&server, "example.org.", RecordType::NS).await, ["ns1.example.org."]);
    assert_eq!(ask(&server, "ns1.example.org.", RecordType::AAAA).await, ["::1"]);
    assert!(!server.log().contains("WARN"), "{}", server.log());

    // Without its address in the pool, the name is only warned of.
    let pools =
        host.read("etc/pools.yaml").replace("hostname: \"ns1.example.org", "hostname: \"ns1.example.net");
    std::fs::write(host.path("etc/pools.yaml"), pools).unwrap();
    host.run(0, "pool update", "");
    assert!(host.as_admin("zone create example.net").contains("ns1.example.net. has no A or AAAA record"));
    let exported = host.as_admin("zone export example.net");
    assert!(exported.contains(" 1209600 300"), "{exported}");

    let moved = host.read("etc/ordain.toml").replace(&host.dns.to_string(), &free_port().to_string());
    std::fs::write(host.path("etc/ordain.toml"), moved).unwrap();
    assert!(host.run(0, "config check", "").contains("but mdns listens on"));
}

#[test]
fn terminal_is_asked_until_the_answers_are_valid() {
    let host = Host::new();
    let mut script = Command::new("script");
    let command = format!("\"$PROGRAM\" {}", host.init_arguments());
    script.args(["--quiet", "--return", "--command", &command, "/dev/null"]).env("PROGRAM", program());
    let typed =
        "ns1\nns1.example.org\n192.0.2\n192.0.2.53 2001:db8::53\nns2.bücher.example.\n198.51.100.53\n\n";
    let shown = host.execute(0, &mut script, typed);
    let join =
        format!("--secondary-of 192.0.2.53:{} --ns ns2.xn--bcher-kva.example=198.51.100.53", host.dns.port());
    for part in
        ["\"ns1\" is not a full host name", "\"192.0.2\" is not an IP address", "has no zones yet", &join]
    {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(host.read("etc/pools.yaml").contains("\"ns1.example.org. 192.0.2.53 2001:db8::53\""));
    assert!(host.read("etc/ordain.toml").contains("\"198.51.100.53/32\""));
}

#[test]
fn nothing_is_replaced_and_a_failure_leaves_nothing() {
    let (host, ns) = (Host::new(), "--ns ns1.example.org=127.0.0.1");
    for (code, arguments, expected) in [
        (1, "", "--ns NAME=ADDRESS"),
        (2, "--ns ns1.example.org", "expected NAME=ADDRESS"),
        (2, "--ns ns1.example.org=0.0.0.0", "not an address at which"),
        (2, "--ns ns\"1.example.org=127.0.0.1", "not a full host name"),
        (1, "--ns a.example=127.0.0.1 --ns A.example.=127.0.0.2", "given twice"),
        (1, "--ns a.example=::1 --secondary-of 127.0.0.1", "same IP version"),
        (1, "--ns a.example=127.0.0.1 --tls-cert none.pem --tls-key none.pem", "none.pem"),
        (1, "--ns a.example=127.0.0.1 --start", "reads only /etc/ordain/ordain.toml"),
    ] {
        host.refuses(expected, || host.init(code, arguments));
    }
    let taken = TcpListener::bind(host.dns).unwrap();
    host.refuses("choose another with --dns", || host.init(1, ns));
    drop(taken);

    // These fail late: after the data directory was created, and after the other files.
    std::fs::write(host.path("file"), "").unwrap();
    host.refuses("failed to create the directory", || {
        host.init(1, &format!("{ns} --config file/ordain.toml"))
    });
    host.refuses("failed to create", || host.init(1, &format!("{ns} --config etc/pools.yaml")));

    for name in
        ["etc/ordain.toml", "etc/pools.yaml", "etc/admin.token", "data/ordain.db", "data/ordain.db-wal"]
    {
        std::fs::create_dir_all(host.path(name).parent().unwrap()).unwrap();
        std::fs::write(host.path(name), "mine").unwrap();
        host.refuses(name, || host.init(1, ns));
        std::fs::remove_file(host.path(name)).unwrap();
    }
}

#[tokio::test]
async fn second_server_gets_old_new_and_signed_zones() {
    let (first, second) = (Host::new(), Host::new());
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    let mut ns1 = first.start();
    for zone in ["example.org", "sub.example.org", "0/26.2.0.192.in-addr.arpa --email admin@example.org"] {
        first.as_admin(&format!("zone create {zone} --wait"));
    }
    first.as_admin("zone dnssec enable example.org");

    let printed = second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let code = second.read("etc/join-code");
    assert!(printed.contains(&code), "{printed}");
    let pools = first.read("etc/pools.yaml");
    let cut = format!("{}\n", &code[..code.len() / 2]);
    for (input, expected) in
        [("hello\n", "begins with"), (&cut, "incomplete"), (&code, "cannot reach the API")]
    {
        let text = first.run(1, "pool add-server", input);
        assert!(text.contains(expected) && !text.contains(&code[20..60]), "{text}");
        assert!(first.read("etc/pools.yaml") == pools && !first.path("etc/ns2.example.org.pem").exists());
    }

    let ns2 = second.start();
    std::fs::write(
        first.path("etc/pools.yaml"),
        pools.replace("  targets:\n    - type: native", "  targets: [{ type: native }]"),
    )
    .unwrap();
    assert!(first.run(1, "pool add-server", &code).contains("one indented entry on each line"));
    std::fs::write(first.path("etc/pools.yaml"), &pools).unwrap();
    first.run(0, "pool add-server", &code);
    let joined = first.read("etc/pools.yaml");
    assert!(pools.lines().all(|line| joined.contains(line)), "{joined}");
    first.run(0, "pool add-server", &code);
    assert_eq!(first.read("etc/pools.yaml"), joined);
    ns1.kill();
    ns1.start_again();

    first.as_admin("zone create example.net --wait");
    first.as_admin("record set example.org www A 192.0.2.1 --wait");
    assert_eq!(ask(&ns2, "www.example.org.", RecordType::A).await, ["192.0.2.1"]);
    let keys = ask(&ns2, "example.org.", RecordType::DNSKEY).await;
    assert!(!keys.is_empty() && keys == ask(&ns1, "example.org.", RecordType::DNSKEY).await);
    for zone in ["example.org.", "example.net.", "sub.example.org."] {
        until_async(zone, async || {
            ask(&ns2, zone, RecordType::NS).await == ["ns1.example.org.", "ns2.example.org."]
        })
        .await;
    }
    assert_eq!(ask(&ns2, "ns2.example.org.", RecordType::A).await, ["127.0.0.1"]);
    until_async("all zones", async || first.as_admin("zone list").matches("ACTIVE").count() == 4).await;
    let allowing = |networks: &str| {
        let mut doctor = Command::new(program());
        doctor.args(["doctor", "--services", "mdns", "--config"]).arg(first.path("etc/ordain.toml"));
        Diagnosis::of(doctor.env("ORDAIN__MDNS__ALLOW_TRANSFER", networks))
    };
    allowing("127.0.0.1/32").passes("transfers", "is in [mdns] allow_transfer");
    allowing("::1/128").finds("transfers", "is not in [mdns] allow_transfer", "add 127.0.0.1");
    // Compares every record, signatures included.
    first.run(0, "pool verify", "");
    // A zone that the first server has lost, as after a restore.
    first.as_admin("zone create lost.example.org --wait");
    let database = rusqlite::Connection::open(first.path("data/ordain.db")).unwrap();
    database
        .execute_batch("PRAGMA foreign_keys = ON; DELETE FROM zones WHERE name = 'lost.example.org.'")
        .unwrap();
    let text = first.run(0, "pool verify --remove-unknown", "");
    assert!(text.contains("has lost.example.org., which the database lacks; removed"), "{text}");
    assert!(first.run(0, "db recover", "").contains("lost.example.org."), "the zone must be saved first");
    until_async("the removal", async || ask(&ns2, "lost.example.org.", RecordType::SOA).await.is_empty())
        .await;
    assert!(first.run(0, "db recover --all --apply", "").contains("for the project admin"));
    first.as_admin("zone delete example.net --wait");
    until_async("the deletion", async || ask(&ns2, "example.net.", RecordType::SOA).await.is_empty()).await;
}
