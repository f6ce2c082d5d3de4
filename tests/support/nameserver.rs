//! BIND, PowerDNS, NSD and Knot on loopback, set up from the snippets of their pages in the manual.
//!
//! Invariants: a server has its own folder, ports and process group, answers once `start` returns, and is killed on drop.

use std::fs::{self, File};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use fancy_regex::{Captures, Regex};
use ordain_domain::dns::host_port::HostPort;
use tokio::time::Instant;

use super::ports::free_port;
use super::wait::LIMIT;

pub(crate) const CATALOG: &str = "catalog.example.net.";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    Bind,
    PowerDns,
    Nsd,
    Knot,
}

impl Product {
    pub(crate) const ALL: [Self; 4] = [Self::Bind, Self::PowerDns, Self::Nsd, Self::Knot];

    /// Its page in the manual, its configuration file, and the command that runs it in the foreground.
    const fn facts(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Bind => ("bind", "/etc/bind/named.conf", "named -g -n 1 -X none -c /etc/bind/named.conf"),
            Self::PowerDns => (
                "powerdns",
                "/etc/powerdns/pdns.conf",
                "pdns_server --config-dir=/etc/powerdns --loglevel=5 --disable-syslog",
            ),
            Self::Nsd => ("nsd", "/etc/nsd/nsd.conf", "nsd -d -V 2 -u '' -c /etc/nsd/nsd.conf"),
            Self::Knot => ("knot", "/etc/knot/knot.conf", "knotd -c /etc/knot/knot.conf"),
        }
    }
}

/// Returns the code block of a page in `docs/nameservers/` whose info string has `tag` after the language.
pub(crate) fn snippet(page: &str, tag: &str) -> Option<String> {
    manual_snippet(&format!("nameservers/{page}"), tag)
}

/// Like [`snippet`], for any page of the manual.
pub(crate) fn manual_snippet(page: &str, tag: &str) -> Option<String> {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("docs/{page}.md"));
    let text = fs::read_to_string(file).unwrap();
    let mut blocks = text.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    blocks.find(|(info, _)| info.split(' ').nth(1) == Some(tag)).map(|(_, code)| code.to_owned())
}

#[derive(Debug)]
pub(crate) struct NameServer {
    pub(crate) product: Product,
    /// It follows the catalog zone, instead of being managed by its driver.
    pub(crate) follows_catalog: bool,
    pub(crate) control: SocketAddr,
    dns: SocketAddr,
    mdns_port: u16,
    folder: tempfile::TempDir,
    process: Option<Child>,
}

impl NameServer {
    /// Starts a server that its driver manages, or Knot.
    pub(crate) fn start(product: Product, mdns_port: u16) -> Self {
        Self::start_with(product, mdns_port, product == Product::Knot, "")
    }

    /// Starts a server with `extra` at the end of its configuration.
    pub(crate) fn start_with(product: Product, mdns_port: u16, follows_catalog: bool, extra: &str) -> Self {
        let (dns, control, folder) = (free_port(), free_port(), tempfile::tempdir().unwrap());
        let mut server = Self { product, follows_catalog, control, dns, mdns_port, folder, process: None };
        let (page, config_file, _) = product.facts();
        server.shell("mkdir -p /etc/bind /etc/powerdns /etc/nsd /etc/knot /var/cache/bind /run/named /run/pdns /run/nsd /run/knot");
        server.shell("mkdir -p /var/lib/powerdns /var/lib/nsd /var/lib/knot");
        let for_catalog = |tag| snippet(page, tag).filter(|_| follows_catalog).unwrap_or_default();
        let config = snippet(page, "config").unwrap();
        let config =
            config.replace("options {\n", &format!("options {{\n{}", for_catalog("catalog-options")));
        let config = config + &for_catalog("catalog-config") + extra;
        fs::write(server.localize(config_file), server.localize(&config)).unwrap();
        server.shell(&(snippet(page, "setup").unwrap_or_default() + &for_catalog("catalog-setup")));
        server.start_again();
        server
    }

    /// Replaces the manual's addresses, ports and folders by this server's.
    pub(crate) fn localize(&self, text: &str) -> String {
        let pattern = Regex::new(r"192\.0\.2\.\d+|\b(?:53|5354|953|8081|8952)\b|/(?:etc|var|run)/").unwrap();
        let replace = |found: &Captures<'_, str>| match &found[0] {
            "53" => self.dns.port().to_string(),
            "5354" => self.mdns_port.to_string(),
            "953" | "8081" | "8952" => self.control.port().to_string(),
            path if path.starts_with('/') => format!("{}{path}", self.folder.path().display()),
            _ => String::from("127.0.0.1"),
        };
        pattern.replace_all(text, replace).into_owned()
    }

    fn command(&self, script: &str) -> Command {
        let mut command = Command::new("sh");
        let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
        command.args(["-ec", &self.localize(script)]).env("PATH", path).stdin(Stdio::null());
        command
    }

    /// Runs commands written for the manual's machine, and returns their output.
    pub(crate) fn shell(&self, script: &str) -> String {
        let output = self.command(script).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "{script}: {text}");
        text
    }

    /// Its entry for the `targets` of a pool file.
    pub(crate) fn target(&self) -> serde_json::Value {
        let text = self.localize(&snippet(self.product.facts().0, "target").unwrap());
        serde_yaml_ng::from_str::<Vec<serde_json::Value>>(&text).unwrap().remove(0)
    }

    pub(crate) fn dns(&self) -> HostPort {
        HostPort::new("127.0.0.1", self.dns.port())
    }

    /// The id of its first process, if it is running.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    fn log_file(&self) -> PathBuf {
        self.folder.path().join("log")
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.log_file()).unwrap_or_default()
    }

    /// Starts the server with its existing data.
    pub(crate) fn start_again(&mut self) {
        let log = File::options().create(true).append(true).open(self.log_file()).unwrap();
        let mut command = self.command(&format!("exec {}", self.product.facts().2));
        self.process =
            Some(command.process_group(0).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap());
        let deadline = Instant::now() + LIMIT;
        while !self.is_ready() {
            let ended = self.process.as_mut().unwrap().try_wait().unwrap();
            assert!(
                ended.is_none() && Instant::now() < deadline,
                "{:?} does not start:\n{}",
                self.product,
                self.log()
            );
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn is_ready(&self) -> bool {
        let port = self.dns.port().to_string();
        let mut query = Command::new("dig");
        query.args(["@127.0.0.1", "-p", &port, "+time=1", "+tries=1", "ready.example."]);
        TcpStream::connect(self.dns).is_ok()
            && query.output().unwrap().status.success()
            && (self.product == Product::Knot || TcpStream::connect(self.control).is_ok())
    }

    /// Kills the server's processes, and waits until its ports are free.
    pub(crate) fn kill(&mut self) {
        let Some(mut process) = self.process.take() else { return };
        let _ = Command::new("kill").args(["-KILL", "--", &format!("-{}", process.id())]).status();
        let _ = process.wait();
        let deadline = Instant::now() + LIMIT;
        while [self.dns, self.control].iter().any(|at| TcpStream::connect(at).is_ok())
            && Instant::now() < deadline
        {
            std::thread::sleep(Duration::from_millis(10));
        }
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.kill();
    }
}

/// A pool file with these servers, and with a catalog zone if one of them follows it.
pub(crate) fn pool_of(servers: &[NameServer]) -> String {
    let has_catalog = servers.iter().any(|server| server.follows_catalog);
    let target = |server: &NameServer| {
        let mut target = server.target();
        if has_catalog && !server.follows_catalog {
            target["options"]["use_catalog"] = false.into();
        }
        target
    };
    let mut pool = serde_json::json!({
        "name": "default",
        "ns_records": [{"hostname": "ns1.example.org.", "priority": 1}],
        "nameservers": servers.iter().map(NameServer::dns).collect::<Vec<_>>(),
        "targets": servers.iter().map(target).collect::<Vec<_>>(),
    });
    if has_catalog {
        pool["catalog_zone"] = serde_json::json!({ "catalog_zone_fqdn": CATALOG });
    }
    serde_json::json!([pool]).to_string()
}
