//! The admin token that each host of a cluster gets, and that ends with the host.
//!
//! Invariant: a host's token has an id that is derived from the host's name. The token's name does not show the host:
//! the first host's is `admin`.

use ordain_config::Settings;
use ordain_domain::auth::made_key::KeyFate;
use ordain_domain::auth::static_token::{SecretToken, StaticToken};
use ordain_domain::ids::StaticTokenId;
use ordain_store::Store;
use ordain_store::repo::admin::static_tokens;
use sha2::{Digest as _, Sha256};

use super::hosts::{Host, Hosts};
use crate::cli::init::database;
use crate::cli::token::revoke_static;

/// The length of the random part of a token's name.
const SUFFIX_LENGTH: usize = 8;

/// A name that no other token has, for a host that joins.
pub(super) fn new_name(host: &Host) -> String {
    format!("{}{:0SUFFIX_LENGTH$x}", prefix(host), rand::random::<u32>())
}

pub(super) async fn put(store: &Store, name: &str, host: &Host, secret: &SecretToken) -> anyhow::Result<()> {
    database::put_token_with_id(store, id_of(host), name, "admin", secret).await
}

/// Revokes the tokens of `host`, which is one of `hosts`, and returns their names.
pub(super) async fn revoke(
    store: &Store,
    config: &Settings,
    host: &Host,
    hosts: &Hosts,
    keys: KeyFate<'_>,
) -> anyhow::Result<Vec<String>> {
    let tokens = store.read(|tx| Box::pin(static_tokens::all(tx))).await?;
    let names =
        Vec::from_iter(tokens.into_iter().filter(|token| is_of(token, host, hosts)).map(|token| token.name));
    for name in &names {
        revoke_static(store, config, name, keys).await?;
    }
    Ok(names)
}

/// The advice for a host that had no token to revoke, if release 0.6.0 has set the first host up.
pub(super) async fn advice(store: &Store, hosts: &Hosts) -> anyhow::Result<&'static str> {
    let tokens = store.read(|tx| Box::pin(static_tokens::all(tx))).await?;
    Ok(if tokens.iter().any(|token| is_of_unknown_host(token, hosts)) {
        "If this host replaces the cluster's first one, revoke that one's token: `ordain token revoke admin --keep-keys`\n"
    } else {
        ""
    })
}

fn is_of_unknown_host(token: &StaticToken, hosts: &Hosts) -> bool {
    token.name == "admin" && !hosts.all.iter().any(|host| is_of(token, host, hosts))
}

/// The line for the operator, after [`revoke`].
pub(super) fn describe(revoked: &[String], host: &Host) -> String {
    format!("Revoked the admin token that {} had: {}\n", host.name(), revoked.join(", "))
}

/// Release 0.6.0 gave random ids. The name of such a token has the first label of its host, which must be unique.
fn is_of(token: &StaticToken, host: &Host, hosts: &Hosts) -> bool {
    let is_random =
        |suffix: &str| suffix.len() == SUFFIX_LENGTH && suffix.chars().all(|c| c.is_ascii_hexdigit());
    let has_its_label = token.name.strip_prefix(&prefix(host)).is_some_and(is_random);
    token.id == id_of(host)
        || has_its_label && hosts.all.iter().all(|other| other == host || prefix(other) != prefix(host))
}

fn prefix(host: &Host) -> String {
    format!("admin-{}-", host.name().split('.').next().unwrap_or_default())
}

fn id_of(host: &Host) -> StaticTokenId {
    let digest = Sha256::digest(format!("the token of {}", host.name()));
    uuid::Builder::from_custom_bytes(digest.first_chunk().copied().unwrap_or_default()).into_uuid().into()
}

#[cfg(test)]
mod tests {
    use ordain_domain::time::Timestamp;

    use super::*;

    #[test]
    fn token_belongs_to_a_host_by_its_id_or_by_a_unique_label() {
        let servers = ["ns.a.example=192.0.2.1", "ns.b.example=192.0.2.2", "ns3.a.example=192.0.2.3"];
        let hosts = Hosts::new(&servers.map(|text| text.parse().unwrap()), &[]).unwrap();
        for (name, id_from, expected) in [
            ("admin", Some(0), [true, false, false]),
            ("admin", None, [false; 3]),
            ("admin-ns-0123abcd", Some(1), [false, true, false]),
            ("admin-ns-0123abcd", None, [false; 3]),
            ("admin-ns3-0123abcd", None, [false, false, true]),
            ("admin-ns3-backup", None, [false; 3]),
        ] {
            let token = StaticToken {
                id: id_from.map_or_else(StaticTokenId::random, |at: usize| id_of(&hosts.all[at])),
                name: name.into(),
                user: None,
                project: None,
                roles: Vec::new(),
                created_at: Timestamp::default(),
                expires_at: None,
            };
            assert_eq!(
                [0, 1, 2].map(|at| is_of(&token, &hosts.all[at], &hosts)),
                expected,
                "{name} {id_from:?}"
            );
            assert_eq!(is_of_unknown_host(&token, &hosts), (name, id_from) == ("admin", None), "{name}");
        }
    }
}
