//! After a name server has got another address, looks for records of a zone's owner that still have the old one.
//!
//! An imported zone usually has such records, and the pool does not overwrite them.

use std::path::Path;

use anyhow::ensure;
use ordain::internal::deployment::status;
use ordain_config::Settings;
use ordain_config::files::pool_file::PoolSpec;
use ordain_domain::suggestion::suggest;

use crate::cli::{run_in_system, warn};

/// Fails with the commands that correct such records, because resolvers would go on asking the old address.
pub(super) fn expect_current(
    config_file: &Path,
    settings: &Settings,
    pools: &[PoolSpec],
) -> anyhow::Result<()> {
    let mut outdated = Vec::new();
    run_in_system(async {
        match status::outdated_addresses(settings, pools).await {
            Ok(found) => outdated = found,
            Err(error) => warn(format_args!(
                "run `ordain status` to check the name servers' records, which were not read: {error:#}"
            )),
        }
        Ok(())
    })?;
    ensure!(
        outdated.is_empty(),
        "the change is made, but resolvers still get a wrong address. Correct it while the server runs, and add \
         `{}`:\n  {}",
        suggest("--token-file {}", &[&config_file.with_file_name("admin.token").display()]),
        outdated.join("\n  ")
    );
    Ok(())
}
