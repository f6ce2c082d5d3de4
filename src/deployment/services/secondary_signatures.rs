//! Finds the secondary zones whose masters answer, but no longer renew their signatures.
//!
//! A zone is reported once the signatures at its apex are in the last twentieth of their validity.
//!
//! The check reads one recordset of every secondary zone, which is too much for the polled findings. So it runs with
//! the hourly checks.

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::secondary::overdue_expiry;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::time::Timestamp;
use ordain_store::repo::admin::trouble;
use ordain_store::{Store, StoreError};
use uuid::Uuid;

const PAGE_SIZE: u32 = 100;
const SUBJECT: &str = "secondary zones whose signatures are not renewed";
const FIX: &str = "have the master sign the zone again, with a higher serial. The hourly check after the next transfer \
                   ends this";

/// One finding for all such zones, with the one that expires first as its example.
pub(super) async fn finding(store: &Store, now: Timestamp) -> Result<Option<Finding>, StoreError> {
    let mut after = ZoneId::from(Uuid::nil());
    let mut overdue = Vec::<(Timestamp, Name)>::new();
    loop {
        let page = store.read(move |tx| Box::pin(trouble::apex_signatures(tx, after, PAGE_SIZE))).await?;
        let Some((last, ..)) = page.last() else { break };
        after = *last;
        overdue.extend(
            page.into_iter().filter_map(|(_, zone, records)| Some((overdue_expiry(&records, now)?, zone))),
        );
    }
    Ok(overdue.iter().min().map(|(expiry, zone)| {
        let problem = format!(
            "{SUBJECT}: {}, such as {zone}, whose validity ends at {}",
            overdue.len(),
            expiry.to_text()
        );
        Finding::new(Check::SecondaryZones, problem, FIX).about(SUBJECT)
    }))
}

#[cfg(test)]
mod tests {
    use ordain_domain::dns::record_type::RecordType;
    use ordain_domain::dnssec::RRSIG;
    use ordain_domain::zone::{Zone, ZoneKind};
    use ordain_store::fixtures::{at, set, zone};
    use ordain_store::repo::{recordsets, refreshes, zones};

    use super::*;

    #[tokio::test]
    async fn zones_with_overdue_signatures_make_one_finding() {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        for (name, expiration) in
            [("unsigned.", None), ("fresh.", Some(9000)), ("late.", Some(3000)), ("first.", Some(2000))]
        {
            let one = &Zone { kind: ZoneKind::Secondary, ..zone(name) };
            let signatures = &Vec::from_iter(
                expiration.map(|end| set(one, name, RecordType::Other(RRSIG), &[&signature(6, 1000, end)])),
            );
            let stored = store.transact(|tx| {
                Box::pin(async move {
                    zones::insert(tx, one, at(1)).await?;
                    refreshes::ask(tx, one.id, false, at(1)).await?;
                    recordsets::insert_many(tx, signatures).await
                })
            });
            stored.await.unwrap();
        }
        assert!(finding(&store, at(1_500_000_000)).await.unwrap().is_none());
        let found = finding(&store, at(4_000_000_000)).await.unwrap().unwrap();
        assert!(found.problem.contains("not renewed: 2, such as first.,"), "{found}");
    }

    /// A stored RRSIG record by the root zone.
    fn signature(covered: u16, inception: u32, expiration: u32) -> String {
        format!("\\# 20 {covered:04x}0d0200000e10{expiration:08x}{inception:08x}126700ff")
    }
}
