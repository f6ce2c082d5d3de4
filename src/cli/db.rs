//! `ordain db`: schema migrations and encryption of stored secrets.

use clap::Subcommand;
use ordain::deployment::open_store;
use ordain::store::Store;
use ordain::store::repo::admin::secrets;

use super::Configured;

#[derive(Debug, Subcommand)]
pub(super) enum Db {
    /// Migrate the schema to this binary's version. Services also do this at start-up.
    Migrate(Configured),
    /// Print the current schema version and the version this binary requires.
    Status(Configured),
    /// Encrypt plaintext secrets, and re-encrypt those that use an older key, with the first of `[secrets] keys`.
    Seal(Configured),
}

impl Db {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let migrate = !matches!(self, Self::Status(_));
        let seal = matches!(self, Self::Seal(_));
        let (Self::Migrate(from) | Self::Status(from) | Self::Seal(from)) = self;
        let config = from.load()?;
        super::run_in_system(async move {
            let store = open_store(&config).await?;
            if migrate {
                super::migrate(&config, &store).await?;
            }
            if seal {
                anyhow::ensure!(
                    !config.secrets.keys.is_empty(),
                    "no encryption key is configured in [secrets] keys"
                );
                let sealed = store.transact(|tx| Box::pin(secrets::seal_all(tx))).await?;
                return super::print_stdout(format_args!("{sealed} secrets encrypted\n"));
            }
            let latest = Store::latest_version();
            let version =
                store.schema_version().await?.map_or_else(|| String::from("none"), |v| v.to_string());
            super::print_stdout(format_args!("schema: {version}, wanted: {latest}\n"))
        })
    }
}
