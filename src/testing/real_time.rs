//! What a program needs to use a world through sockets: its addresses and a token.

use std::net::{Ipv4Addr, SocketAddr};

use ordain_config::AuthStrategy;
use ordain_domain::auth::roles::with_implied;
use ordain_domain::auth::static_token::{SecretToken, StaticToken, TokenHash};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_store::repo::admin::static_tokens;

use super::client::SignIn;
use super::{Failure, Spec, World};
use crate::deployment::ServiceName;

impl World {
    /// The API's URL without a path, such as `http://127.0.0.1:40123`.
    ///
    /// # Panics
    /// Unless the world is in [real time](Spec::real_time).
    #[must_use]
    #[track_caller]
    #[expect(clippy::expect_used, reason = "a panic fails the test")]
    pub fn api_url(&self) -> String {
        let address = self.deployment().api_address().expect("api_url needs a world with Spec::real_time");
        format!("{}://{address}", if self.spec.settings.api.tls.is_some() { "https" } else { "http" })
    }

    /// Where the deployment's mdns answers over UDP and TCP. In a cluster, that is mdns 1.
    ///
    /// # Panics
    /// Unless the world is in [real time](Spec::real_time) and runs mdns.
    #[must_use]
    #[track_caller]
    #[expect(clippy::expect_used, reason = "a panic fails the test")]
    pub fn dns_addr(&self) -> SocketAddr {
        let of_cluster = self.instance_addr(ServiceName::Mdns, 1).ok();
        let address = self.deployment().dns_address().or(of_cluster);
        address.expect("dns_addr needs a world with Spec::real_time and mdns")
    }

    /// Creates a token with these comma-separated roles and those they imply, for `[auth] strategy = "token"`.
    ///
    /// # Errors
    /// If the world has another strategy.
    pub async fn create_token(&self, project: &str, roles: &str) -> Result<String, Failure> {
        Ok(self.new_token(project, roles).await?.reveal().to_owned())
    }

    /// Makes [`Self::api`] send the token of an admin of `project`.
    ///
    /// # Errors
    /// As for [`Self::create_token`].
    pub async fn sign_in(&mut self, project: &str) -> Result<(), Failure> {
        let token = self.new_token(project, "admin,member,reader").await?;
        let own = SignIn { project: project.to_owned(), token };
        self.api = self.api.signed_in(&own);
        self.spec.token = Some(own);
        Ok(())
    }

    async fn new_token(&self, project: &str, roles: &str) -> Result<SecretToken, Failure> {
        if self.spec.settings.auth.strategy != AuthStrategy::Token {
            return Err("tokens need a world with auth.strategy = \"token\"".into());
        }
        let (id, secret) = (StaticTokenId::random(), SecretToken::of(rand::random()));
        let roles: Vec<String> =
            roles.split(',').filter(|role| !role.is_empty()).map(str::to_owned).collect();
        let token = StaticToken {
            id,
            name: format!("test-{id}"),
            user: None,
            project: Some(ProjectId::new(project.to_owned())),
            roles: with_implied(&roles),
            created_at: self.clock().now(),
            expires_at: None,
        };
        let (token, hash) = (&token, &TokenHash::of(secret.reveal()));
        self.store().transact(|tx| Box::pin(static_tokens::insert(tx, token, hash))).await?;
        Ok(secret)
    }
}

/// Raises the process's soft limit of open files, as the binary does. The usual 1024 suffice for only about 30 worlds.
pub(super) fn raise_file_limit() {
    if let Err(error) = rlimit::increase_nofile_limit(u64::MAX) {
        tracing::warn!(%error, "failed to raise the open file limit");
    }
}

/// Lets the system choose the ports that the configuration does not name.
pub(super) fn listen_on_loopback(spec: &mut Spec) {
    let config = &mut spec.settings;
    for listen in [&mut config.api.listen, &mut config.mdns.listen] {
        if listen.is_empty() {
            listen.push(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        }
    }
}
