//! What `ordain init` prints for the operator.

use std::path::Path;

use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::suggestion::suggest;

use super::Setup;
use super::name_server::{NameServer, from_here};

pub(super) const BACKUPS: &str = "ordain-db-backup.timer writes a daily backup to /var/lib/ordain/backups, and a second server keeps the newest. Without one, copy them to another machine.\n\n";
pub(super) const CLUSTER_BACKUPS: &str =
    "ordain-db-backup.timer writes a daily backup of the cluster to /var/lib/ordain/backups.\n\n";
pub(super) const NO_BACKUPS: &str =
    "No backups are scheduled here: run `ordain db backup FOLDER --keep 14` every night.\n\n";

pub(super) const UNENCRYPTED: &str = "tokens will cross the network unencrypted: the API has no --tls-cert";

pub(super) fn access_and_registrar(setup: &Setup, token: &SecretToken) -> String {
    let token = token.reveal();
    let file = setup.secret_file();
    let (file, host, port) = (file.display(), setup.own.host(), setup.api.port());
    let console = match (&setup.tls, setup.api.ip()) {
        (Some(_), _) => format!("https://{host}:{port}/console/ (or another name in the certificate)"),
        (None, ip) if ip.is_loopback() => {
            let api = setup.api;
            format!("http://{api}/console/\n  From another machine, first run: ssh -L {port}:{api} {host}")
        }
        (None, ip) if ip.is_unspecified() => format!("http://{host}:{port}/console/"),
        (None, _) => format!("http://{}/console/", from_here(setup.api)),
    };
    let servers: String = [&setup.own].into_iter().chain(&setup.others).map(registrar_line).collect();
    format!(
        "Admin token, also in {file}:\n  {token}\n\nWeb console:\n  {console}\n\n\
         At the registrar, enter these name servers for each domain. The domain that contains their names also needs\n\
         their addresses (glue records):\n{servers}\n"
    )
}

pub(super) fn first(setup: &Setup, token: &SecretToken) -> String {
    let mut text = access_and_registrar(setup, token);
    let is_elsewhere = |server: &&NameServer| !server.addresses.iter().any(|ip| setup.local.has(*ip));
    for server in setup.others.iter().filter(is_elsewhere) {
        let (name, addresses) = (server.host(), server.joined_addresses(","));
        text += &format!("{name} is in every zone's NS records, but has no zones yet. Run this there:\n");
        text += &join_command(setup, &format!("{name}={addresses}"));
    }
    if setup.others.is_empty() {
        text += "Most registrars require a second name server. To add one, run this on another host:\n";
        text += &join_command(setup, "NAME=ADDRESS");
    }
    text + &keep_the_key(&setup.config)
}

pub(super) fn keep_the_key(config: &Path) -> String {
    format!("Store the line `keys` of {} elsewhere: backups lack it, and need it.\n\n", config.display())
}

pub(super) fn registrar_line(server: &NameServer) -> String {
    format!("  {}  {}\n", server.host(), server.joined_addresses("  "))
}

fn join_command(setup: &Setup, server: &str) -> String {
    let address =
        setup.own.addresses.first().zip(setup.dns.first()).map(|(ip, listener)| match listener.port() {
            HostPort::DNS => ip.to_string(),
            port => HostPort::new(ip.to_string(), port).to_string(),
        });
    let address = address.unwrap_or_default();
    format!("  {}\n\n", suggest("ordain init --secondary-of {} --ns {} --start", &[&address, &server]))
}

pub(super) fn secondary(setup: &Setup, code: &str) -> String {
    format!(
        "On the first server, or on any host of the cluster, run `ordain pool add-server` and paste this join code.\n\
         It is a secret, and is also in {}:\n\n{code}\n\n\
         The first server, or every host, must be able to reach TCP port {} here.\n\n",
        setup.secret_file().display(),
        setup.api.port()
    )
}

pub(super) fn how_to_start(config: &Path, is_starting: bool, is_packaged: bool) -> String {
    match (is_starting, is_packaged) {
        (true, _) => String::from("Starting ordain.service.\n"),
        _ if crate::cli::default_files::is_read_by_image(config) => {
            String::from("Start a container on this volume. It uses the new configuration.\n")
        }
        (false, true) => String::from("Start the server:\n  systemctl enable --now ordain\n"),
        (false, false) => {
            format!("Start the server:\n  {}\n", suggest("ordain serve --config {}", &[&config.display()]))
        }
    }
}
