//! Clients of the PowerDNS API, set up with the recipes of `docs/reference/powerdns-api.md`.

mod acme_sh;
mod copies;
mod dnscontrol;
mod external_dns;
mod lego;
mod octodns;
mod proxmox;
pub(super) mod resolver;
mod terraform;
