//! Conformance tests for the ledger: what its triggers write, and how a merged fact is enforced.

use ordain_domain::auth::static_token::{StaticToken, TokenHash};
use ordain_domain::dnssec::lifecycle::{Lifecycle, Moment, Policy, Wait};
use ordain_domain::dnssec::start::Start;
use ordain_domain::ids::StaticTokenId;
use ordain_domain::service::ledger::{Kind, Stamp, Subject};
use ordain_domain::zone::generation::Generation;
use ordain_store::Vault;
use ordain_store::fixtures::{at, pool, project, zone};
use ordain_store::repo::admin::{secrets, static_tokens};
use ordain_store::repo::dnssec::{self, Signed, State};
use ordain_store::repo::ledger::states::{Signing, StoredPool};
use ordain_store::repo::ledger::{self, Fact, credentials};
use ordain_store::repo::{pools, serial_checks, zones};
use ordain_store::value::args;
use uuid::Uuid;

use super::Bench;

async fn fact(bench: &Bench, kind: Kind, id: Uuid) -> Option<Fact> {
    let subjects = &[Subject { kind, id }];
    bench.read(|tx| Box::pin(ledger::load(tx, subjects))).await.pop()
}

async fn add_token(bench: &Bench, name: &str) -> Uuid {
    let token = &StaticToken {
        id: StaticTokenId::random(),
        name: name.to_owned(),
        user: None,
        project: None,
        roles: Vec::new(),
        created_at: at(1),
        expires_at: Some(at(50)),
    };
    let hash = &TokenHash::of(name);
    bench.write(|tx| Box::pin(static_tokens::insert(tx, token, hash))).await;
    token.id.uuid()
}

/// A revocation takes the next mark, and leaves when its token has expired. The mark does not fall then.
pub(crate) async fn revocation_is_a_fact_until_the_token_expires(bench: Bench) {
    let one = &zone("one.example.");
    bench.write(|tx| Box::pin(zones::insert(tx, one, at(20)))).await;
    let (first, second) = (add_token(&bench, "first").await, add_token(&bench, "second").await);
    assert_eq!(fact(&bench, Kind::StaticToken, first).await, None);
    bench.write(|tx| Box::pin(static_tokens::remove(tx, "first"))).await;
    for (now, position) in [(49, Some(21)), (51, None)] {
        bench.write(move |tx| Box::pin(ledger::purge(tx, at(now)))).await;
        assert_eq!(fact(&bench, Kind::StaticToken, first).await.map(|fact| fact.stamp.position), position);
    }
    bench.write(|tx| Box::pin(static_tokens::remove(tx, "second"))).await;
    assert_eq!(fact(&bench, Kind::StaticToken, second).await.unwrap().stamp.position, 22);
}

/// A step of the keys, a new owner and a purge are facts. Signing again and other changes of the zone are not.
pub(crate) async fn only_keys_and_owners_of_zones_are_facts(bench: Bench) {
    let one = &zone("one.example.");
    let id = one.id;
    let moment = Moment { now: at(1), zone: id, generation: Generation::FIRST, policy: Policy::default() };
    let mut state = State::new(Lifecycle::start(Start::default(), &moment).unwrap());
    bench.write(|tx| Box::pin(zones::insert(tx, one, at(1)))).await;
    bench.write(|tx| Box::pin(dnssec::put(tx, id, &state, None))).await;
    let first = fact(&bench, Kind::Signing, id.uuid()).await.unwrap();
    assert_eq!(first.state::<Signing>().unwrap().unwrap().secrets.len(), state.lifecycle.keys.len());

    state.lifecycle.new_secrets.clear();
    let (expires_at, renew_at) = (at(9), at(8));
    state.signed = Some(Signed { basis: "a".into(), greatest_ttl: 1, expires_at, renew_at, signed_at: None });
    bench.write(|tx| Box::pin(dnssec::put(tx, id, &state, None))).await;
    bench.write(|tx| Box::pin(async move { zones::update(tx, &mut one.clone(), at(2)).await })).await;
    assert_eq!(bench.read(|tx| Box::pin(ledger::newest(tx))).await.0, first.stamp.revision);

    state.lifecycle.begin(Wait::Parent, at(3));
    bench.write(|tx| Box::pin(dnssec::put(tx, id, &state, None))).await;
    assert!(fact(&bench, Kind::Signing, id.uuid()).await.unwrap().stamp.position > first.stamp.position);

    let sql = "UPDATE zones SET project_id = $1, deleted = 'gone', deleted_at = 4";
    bench.write(|tx| Box::pin(tx.run(sql, args![&project("heir")]))).await;
    bench.write(|tx| Box::pin(zones::purge(tx, id))).await;
    assert_eq!(fact(&bench, Kind::Owner, id.uuid()).await.unwrap().body.as_deref(), Some("heir"));
    let purged = fact(&bench, Kind::Signing, id.uuid()).await.unwrap();
    assert!(purged.body.is_none() && purged.expires_at.is_some());
}

/// A merged fact keeps its position when it is enforced, and followers find it by its revision.
pub(crate) async fn merged_fact_keeps_its_position(bench: Bench) {
    let (id, one) = (add_token(&bench, "lost").await, &zone("one.example."));
    bench.write(|tx| Box::pin(zones::insert(tx, one, at(100)))).await;
    let subject = Subject { kind: Kind::StaticToken, id };
    for (position, ended) in [(7, 1), (7, 0), (6, 0)] {
        let facts =
            &[Fact { subject, stamp: Stamp { position, revision: position }, expires_at: None, body: None }];
        bench.write(|tx| Box::pin(ledger::merge(tx, facts))).await;
        assert_eq!(bench.write(|tx| Box::pin(credentials::end_pending(tx))).await.len(), ended);
        let written = bench.read(|tx| Box::pin(ledger::stamps_after(tx, 100))).await;
        assert_eq!(written, [(subject, Stamp { position: 7, revision: 101 })]);
    }
    add_token(&bench, "other").await;
    assert_eq!(bench.read(|tx| Box::pin(credentials::in_force(tx, at(2)))).await, ["static token other"]);
    assert_eq!(bench.write(|tx| Box::pin(credentials::end_all(tx))).await, ["static token other"]);
}

/// A round of checks is no fact. A new secrets key reaches a pending fact, which keeps its position.
pub(crate) async fn pending_pool_is_sealed_with_a_new_key(bench: Bench) {
    let mut one = pool("one");
    one.targets[0].options.insert("api_token".to_owned(), "hunter2".to_owned());
    let (one, ids) = (&one, &[one.id]);
    bench.write(|tx| Box::pin(pools::put(tx, one, at(1)))).await;
    let mut newer = fact(&bench, Kind::Pool, one.id.uuid()).await.unwrap();
    bench.write(|tx| Box::pin(serial_checks::begin_round(tx, ids, 1))).await;
    assert_eq!(bench.read(|tx| Box::pin(ledger::newest(tx))).await.0, newer.stamp.revision);

    newer.stamp.position = 90;
    let (subject, facts) = (newer.subject, &[newer]);
    bench.write(|tx| Box::pin(ledger::merge(tx, facts))).await;
    let store = bench.store.clone().with_vault(Vault::new([("a".to_owned(), [1; 32])]));
    assert_eq!(store.transact(|tx| Box::pin(secrets::seal_readable(tx))).await.unwrap().sealed, 2);
    assert_eq!(bench.read(|tx| Box::pin(ledger::pending(tx))).await, [subject]);
    let sealed = fact(&bench, Kind::Pool, subject.id).await.unwrap();
    assert!(sealed.stamp.position == 90 && !sealed.body.as_ref().unwrap().contains("hunter2"));
    assert_eq!(
        sealed.state::<StoredPool>().unwrap().unwrap().open(store.vault()).unwrap().targets,
        one.targets
    );

    bench.write(|tx| Box::pin(ledger::settle(tx, &sealed))).await;
    assert!(bench.read(|tx| Box::pin(ledger::pending(tx))).await.is_empty());
}
