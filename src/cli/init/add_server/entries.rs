//! What a joining server adds to the pool.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};

use super::host_port;
use crate::cli::init::edit::{self, ALLOW_TRANSFER, NS_JOINING};
use crate::cli::init::join_code::JoinCode;
use crate::cli::init::name_server::NameServer;
use crate::cli::init::pool_editor::PoolEditor;
use crate::cli::init::remove;
use crate::cli::init::templates::{self, quoted};

pub(super) struct Entries<'a> {
    pub(super) server: &'a NameServer,
    pub(super) code: &'a JoinCode,
    pub(super) masters: &'a [SocketAddr],
    /// Where a site with a pool file keeps the server's certificate.
    pub(super) certificate: &'a Path,
    /// The server takes the place of the one of its name.
    pub(super) replaces: bool,
}

impl Entries<'_> {
    /// Adds the server, unless the pool has it. Returns the addresses that only the server which it replaces had.
    pub(super) fn add_to(&self, pool: &mut PoolEditor) -> anyhow::Result<Vec<IpAddr>> {
        self.add(pool).with_context(|| format!("cannot add {} to {}", self.server.host(), pool.place()))
    }

    fn add(&self, pool: &mut PoolEditor) -> anyhow::Result<Vec<IpAddr>> {
        let Self { server, code, .. } = self;
        let old = pool.spec()?;
        let predecessor = remove::target_of(&old, &server.name);
        let first = old.ns_records.iter().flatten().min_by_key(|ns| ns.priority);
        ensure!(
            predecessor.is_some() || first.is_none_or(|ns| ns.hostname != server.name),
            "that is the first server's name; set the second server up again with another name in --ns"
        );
        let mut retired = Vec::new();
        if self.replaces
            && predecessor.is_none_or(|target| target.options.get("auth_token") != Some(&code.token))
        {
            retired = remove::server(pool, &server.name)?;
            retired.retain(|ip| !code.sources.contains(ip));
        }

        let spec = pool.spec()?;
        let endpoint = format!("https://{}", code.api);
        if let Some(target) =
            spec.targets.iter().flatten().find(|one| one.options.get("endpoint") == Some(&endpoint))
        {
            let is_same = target.options.get("auth_token") == Some(&code.token);
            ensure!(
                is_same,
                "it has {endpoint} with another token; if that server was rebuilt, pass --replace"
            );
            return Ok(retired);
        }
        let mut additions = edit::server_entries(&spec, server, code.dns)
            .map_err(|conflict| anyhow!("{conflict}; pass --replace, or use another name"))?;
        edit::add_attribute(&mut additions, &spec, NS_JOINING, server, &host_port(code.dns).to_string());
        let trust = if pool.file().is_some() {
            format!("api_ca_cert: {}", quoted(self.certificate.display()))
        } else {
            ensure!(
                remove::target_of(&spec, &server.name).is_none(),
                "it has another server of this name; pass --replace if that one is gone"
            );
            let sources = Vec::from_iter(code.sources.iter().map(IpAddr::to_string)).join(" ");
            edit::add_attribute(&mut additions, &spec, ALLOW_TRANSFER, server, &sources);
            format!("ca_pem: {}", quoted(&code.certificate))
        };
        additions.insert("targets", self.target(&endpoint, &trust));
        pool.add(&additions, server.host())?;
        Ok(retired)
    }

    /// `trust` is the option for the certificate.
    fn target(&self, endpoint: &str, trust: &str) -> String {
        let name = quoted(self.server.host());
        let masters = Vec::from_iter(self.masters.iter().copied().map(templates::host_port)).join(", ");
        let host = quoted(self.code.dns.ip());
        let port = self.code.dns.port();
        let endpoint = quoted(endpoint);
        let token = quoted(&self.code.token);
        format!(
            "    - type: designate
      description: {name}
      masters: [{masters}]
      options:
        host: {host}
        port: {port}
        endpoint: {endpoint}
        auth_token: {token}
        {trust}
        dnssec: true
"
        )
    }
}
