//! What the targets of each pool transferred from earlier. Name servers can still have zones with these sources.

use ordain_domain::pool::{Pool, ownership};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::value::args;

/// Records the sources of a pool whose targets are about to change.
pub(super) async fn remember(tx: &mut dyn Tx, pool: &Pool) -> Result<(), StoreError> {
    let sql =
        "INSERT INTO former_sources (pool_id, driver, source) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING";
    for target in &pool.targets {
        for source in ownership::sources(target) {
            tx.run(sql, args![pool.id, target.driver.as_str(), source]).await?;
        }
    }
    Ok(())
}

/// Returns the pool as drivers need it: each target adopts the zones of the former sources. It must not be stored.
pub async fn adopted_by(tx: &mut dyn Tx, mut pool: Pool) -> Result<Pool, StoreError> {
    let sql = "SELECT driver, source FROM former_sources WHERE pool_id = $1 ORDER BY driver, source";
    let read = |mut row: Row| Ok::<_, StoreError>((row.text("driver")?, row.text("source")?));
    let former = tx.rows(sql, args![pool.id]).await?.into_iter().map(read).collect::<Result<Vec<_>, _>>()?;
    for target in &mut pool.targets {
        let driver = target.driver.clone();
        let of_driver = former.iter().filter(|(known, _)| *known == driver);
        let sources: Vec<&str> = of_driver.map(|(_, source)| source.as_str()).collect();
        if !sources.is_empty() {
            target.options.insert(ownership::FORMER_OPTION.to_owned(), sources.join(","));
        }
        ownership::adopt(target, sources);
    }
    Ok(pool)
}
