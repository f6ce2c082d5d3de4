//! Conformance tests for TLDs, blacklists, TSIG keys and the zone create context.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigScope, TsigSecret};
use ordain_domain::ids::{BlacklistId, PoolId, TldId, TsigKeyId};
use ordain_domain::page::NamedSortKey;
use ordain_domain::tenancy::blacklist_entry::Blacklist;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas, Resource};
use ordain_domain::tenancy::tld::Tld;
use ordain_domain::zone::Zone;
use ordain_store::StoreError;
use ordain_store::fixtures::{at, first, name, pool, project, zone};
use ordain_store::repo::admin::tlds::Verdict;
use ordain_store::repo::admin::{blacklists, quotas, tlds, tsig_keys};
use ordain_store::repo::zones::{CreateContext, CreateRequest};
use ordain_store::repo::{pools, zones};
use uuid::Uuid;

use super::Bench;
use super::shorthands;

fn tld(text: &str, micros: i64) -> Tld {
    Tld {
        id: TldId::random(),
        name: text.into(),
        description: Some(format!("about {text}")),
        version: 1,
        created_at: at(micros),
        updated_at: None,
    }
}

/// Loads the create context for a zone of project `p1`.
async fn create_context(bench: &Bench, name: &Name, rules: QuotaRules) -> CreateContext {
    let project = &project("p1");
    let unrelated = &self::name("apart.test.");
    let request = CreateRequest { project, names: &[name, unrelated], pool: Some(PoolId::DEFAULT), rules };
    let [held, other] = bench
        .write(|tx| Box::pin(shorthands::load_create_contexts(tx, request, true)))
        .await
        .try_into()
        .unwrap();
    let around = &other.around;
    assert!([&around.same, &around.above, &around.below].iter().all(|zones| zones.is_empty()));
    let alone = CreateRequest { pool: None, names: &[name], ..request };
    let [seen] = bench
        .read(|tx| Box::pin(shorthands::load_create_contexts(tx, alone, false)))
        .await
        .try_into()
        .unwrap();
    assert_eq!((seen.count, &seen.blacklist, seen.tld), (held.count, &held.blacklist, held.tld));
    held
}

/// The create context contains everything needed to validate a new zone.
pub(crate) async fn create_context_is_loaded(bench: Bench) {
    let existing = &["a.example.", "example.", "b.a.example."].map(zone);
    let gone = &Zone { serial: Serial::new(7), ..zone("b.example.") };
    for one in existing.iter().chain([gone]) {
        bench.write(|tx| Box::pin(zones::insert(tx, one, at(1)))).await;
    }
    bench.write(|tx| Box::pin(zones::mark_gone(tx, gone, at(2)))).await;
    let defaults = Quotas { zones: 2, ..Quotas::default() };
    let rules = QuotaRules { defaults, per_project: true };
    let found = create_context(&bench, &name("A.example."), rules).await;
    let names = |zones: &[Zone]| zones.iter().map(|zone| zone.name.to_string()).collect::<Vec<_>>();
    let around = &found.around;
    assert_eq!(
        [&around.same, &around.above, &around.below].map(|zones| names(zones)),
        [["a.example."], ["example."], ["b.a.example."]]
    );
    assert_eq!(
        (found.quotas, found.count, found.last),
        (defaults, 2, None),
        "the count is capped at the quota"
    );
    assert_eq!(create_context(&bench, &name("b.example."), rules).await.last, Some(gone.serial));
    let p1 = &project("p1");
    for (own, count) in [(10, 3), (1, 1), (-1, 0), (i64::MAX, 0)] {
        bench.write(|tx| Box::pin(quotas::set(tx, p1, Resource::Zones, own))).await;
        let found = create_context(&bench, &name("example."), rules).await;
        assert_eq!((found.quotas.zones, found.count), (own, count));
        let same_for_all = QuotaRules { per_project: false, ..rules };
        assert_eq!(create_context(&bench, &name("example."), same_for_all).await.count, 2);
    }
}

/// TLDs round-trip, are unique ignoring case, and are listed in order.
pub(crate) async fn tlds_are_stored(bench: Bench) {
    let (org, com) = (&tld("org", 1), &tld("co.uk", 2));
    for one in [org, com] {
        bench.write(|tx| Box::pin(tlds::insert(tx, one))).await;
    }
    assert_eq!(bench.read(|tx| Box::pin(tlds::get(tx, org.id))).await.as_ref(), Some(org));
    let same = &tld("ORG", 3);
    let taken: Result<(), StoreError> = bench.store.transact(|tx| Box::pin(tlds::insert(tx, same))).await;
    assert!(taken.unwrap_err().is_unique(tlds::TAKEN));
    let page = &first(10, NamedSortKey::Name);
    let found = bench.read(|tx| Box::pin(tlds::find(tx, None, page))).await;
    assert_eq!((found.items, found.total), (vec![com.clone(), org.clone()], Some(2)));
    let found = bench.read(|tx| Box::pin(tlds::find(tx, Some("*RG"), page))).await;
    assert_eq!(found.items, std::slice::from_ref(org));
    let stale = Tld { name: "net".into(), ..org.clone() };
    let mut changed = stale.clone();
    changed = bench
        .write(|tx| {
            let mut changed = changed.clone();
            Box::pin(async move { tlds::update(tx, &mut changed, at(9)).await.map(|()| changed) })
        })
        .await;
    assert_eq!((changed.version, changed.updated_at), (2, Some(at(9))));
    assert_eq!(bench.read(|tx| Box::pin(tlds::get(tx, org.id))).await, Some(changed));
    let outdated: Result<(), StoreError> = bench
        .store
        .transact(|tx| {
            let mut stale = stale.clone();
            Box::pin(async move { tlds::update(tx, &mut stale, at(10)).await })
        })
        .await;
    assert!(outdated.unwrap_err().is_retry());
    let verdict = async |text: &str| create_context(&bench, &name(text), QuotaRules::UNLIMITED).await.tld;
    assert_eq!(verdict("a.NET.").await, Verdict::Admissible);
    assert_eq!(verdict("co.uk.").await, Verdict::IsATld);
    assert_eq!(verdict("a.org.").await, Verdict::NotBelowATld);
    for one in [org, com] {
        assert!(bench.write(|tx| Box::pin(tlds::delete(tx, one.id))).await);
        assert!(!bench.write(|tx| Box::pin(tlds::delete(tx, one.id))).await);
    }
    assert_eq!(verdict("a.org.").await, Verdict::Admissible);
}

/// Blacklist patterns round-trip, are unique, and are listed in order.
pub(crate) async fn blacklist_patterns_are_stored(bench: Bench) {
    let entry = |pattern: &str, micros| Blacklist {
        id: BlacklistId::random(),
        pattern: pattern.into(),
        description: None,
        version: 1,
        created_at: at(micros),
        updated_at: None,
    };
    let (b, a) = (&entry("b*", 1), &entry("a", 2));
    for one in [b, a] {
        bench.write(|tx| Box::pin(blacklists::insert(tx, one))).await;
    }
    let same = &entry("a", 3);
    let taken: Result<(), StoreError> =
        bench.store.transact(|tx| Box::pin(blacklists::insert(tx, same))).await;
    assert!(taken.unwrap_err().is_unique(blacklists::TAKEN));
    assert_eq!(create_context(&bench, &name("example."), QuotaRules::UNLIMITED).await.blacklist, ["a", "b*"]);
    let page = &first(1, NamedSortKey::CreatedAt);
    let found = bench.read(|tx| Box::pin(blacklists::find(tx, None, page))).await;
    assert_eq!((found.items, found.total), (vec![b.clone()], Some(2)));
    let changed = bench
        .write(|tx| {
            let mut changed = Blacklist { description: Some("x".into()), pattern: "c".into(), ..b.clone() };
            Box::pin(async move { blacklists::update(tx, &mut changed, at(9)).await.map(|()| changed) })
        })
        .await;
    assert_eq!(bench.read(|tx| Box::pin(blacklists::get(tx, b.id))).await, Some(changed));
    assert!(bench.write(|tx| Box::pin(blacklists::delete(tx, a.id))).await);
    assert!(bench.read(|tx| Box::pin(blacklists::get(tx, a.id))).await.is_none());
}

/// TSIG keys round-trip with their secret and scope, and are unique by name.
pub(crate) async fn tsig_keys_are_stored(bench: Bench) {
    let pool = &pool("one");
    bench.write(|tx| Box::pin(pools::put(tx, pool, at(1)))).await;
    let key = |text: &str, algorithm, micros| TsigKey {
        id: TsigKeyId::random(),
        name: text.into(),
        algorithm,
        secret: TsigSecret::new("c2VjcmV0"),
        scope: TsigScope::Pool,
        resource_id: pool.id.uuid(),
        version: 1,
        created_at: at(micros),
        updated_at: None,
    };
    assert!(!bench.read(|tx| Box::pin(tsig_keys::pool_has_one(tx, pool.id))).await);
    let (b, a) = (&key("b", TsigAlgorithm::HmacMd5, 1), &key("a", TsigAlgorithm::HmacSha512, 2));
    for one in [b, a] {
        bench.write(|tx| Box::pin(tsig_keys::insert(tx, one))).await;
    }
    assert!(bench.read(|tx| Box::pin(tsig_keys::pool_has_one(tx, pool.id))).await);
    let same = &key("a", TsigAlgorithm::HmacMd5, 3);
    let taken: Result<(), StoreError> =
        bench.store.transact(|tx| Box::pin(tsig_keys::insert(tx, same))).await;
    assert!(taken.unwrap_err().is_unique(tsig_keys::TAKEN));
    let page = &first(10, NamedSortKey::Name);
    let find = async |filter| bench.read(|tx| Box::pin(tsig_keys::find(tx, filter, page))).await.items;
    assert_eq!(find(tsig_keys::Filter::default()).await, [a.clone(), b.clone()]);
    let filter = tsig_keys::Filter { algorithm: Some("hmac-md5"), scope: Some("POOL"), name: Some("*") };
    assert_eq!(find(filter).await, std::slice::from_ref(b));
    let changed = bench
        .write(|tx| {
            let mut changed = TsigKey {
                secret: TsigSecret::new("bmV3"),
                scope: TsigScope::Zone,
                algorithm: TsigAlgorithm::HmacSha1,
                resource_id: Uuid::from_u128(7),
                ..b.clone()
            };
            Box::pin(async move { tsig_keys::update(tx, &mut changed, at(9)).await.map(|()| changed) })
        })
        .await;
    assert_eq!(bench.read(|tx| Box::pin(tsig_keys::get(tx, b.id))).await, Some(changed));
    let exists = async |scope, id| {
        bench.read(|tx| Box::pin(async move { tsig_keys::resource_exists(tx, scope, id).await })).await
    };
    assert!(exists(TsigScope::Pool, pool.id.uuid()).await && !exists(TsigScope::Zone, pool.id.uuid()).await);
    let secondary = &zone("secondary.example.");
    bench.write(|tx| Box::pin(zones::insert(tx, secondary, at(1)))).await;
    assert_eq!(bench.write(|tx| Box::pin(tsig_keys::named(tx, "A."))).await, std::slice::from_ref(a));
    assert_eq!(bench.write(|tx| Box::pin(tsig_keys::named(tx, "unknown"))).await, []);
    assert_eq!(bench.read(|tx| Box::pin(tsig_keys::users_of(tx, a.id))).await, []);
    for id in [b.id, a.id] {
        bench.write(|tx| Box::pin(tsig_keys::use_for_masters(tx, secondary.id, id))).await;
    }
    let for_masters = async || bench.read(|tx| Box::pin(tsig_keys::for_masters(tx, secondary.id))).await;
    assert_eq!(for_masters().await.as_ref(), Some(a));
    assert!(bench.write(|tx| Box::pin(tsig_keys::delete(tx, a.id))).await);
    assert_eq!(for_masters().await, None);
    assert!(bench.read(|tx| Box::pin(tsig_keys::get(tx, a.id))).await.is_none());
}
