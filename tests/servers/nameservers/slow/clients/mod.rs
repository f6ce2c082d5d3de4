//! Clients of dynamic updates against mdns, set up with the recipes of `docs/update-clients.md`.

mod cert_manager;
mod certbot;
mod external_dns;
mod kea;
mod lego;
mod nsupdate;
mod octodns;
mod octodns_added;
mod opentofu;
mod powerdns;
mod setup;
