//! Tests of token authentication and the token cache against a fake identity service.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use actix_web::test::TestRequest;
use async_trait::async_trait;
use ordain_domain::auth::access_rule::{AccessRule, PathPattern};
use ordain_domain::auth::credentials::{Endpoint, Revocation};
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::cache::SourceUnavailable;
use super::*;

/// `valid` maps each valid token to its expiry, in seconds.
#[derive(Debug, Default)]
struct FakeIdentity {
    valid: Mutex<HashMap<&'static str, u64>>,
    unavailable: Mutex<bool>,
    latency: Mutex<Duration>,
    lookups: AtomicUsize,
    /// The catalogue and access rules returned with every token.
    catalogue_endpoints: Mutex<Vec<Endpoint>>,
    rules: Mutex<Option<Vec<AccessRule>>>,
}

#[async_trait]
impl TokenSource for FakeIdentity {
    async fn validate(&self, token: &str, _: bool) -> Result<Option<Verified>, SourceUnavailable> {
        self.lookups.fetch_add(1, Ordering::SeqCst);
        let (latency, unavailable) = (*self.latency.lock(), *self.unavailable.lock());
        // The answer is as old as the request, which is the worst case for a revocation.
        let end = self.valid.lock().get(token).copied();
        sleep(latency).await;
        if unavailable {
            return Err(SourceUnavailable(None));
        }
        Ok(end.map(|end| Verified {
            identity: Identity {
                user: Some(token.to_owned()),
                project: Some(ProjectId::new("p")),
                roles: vec![token.to_owned()],
                ..Identity::default()
            },
            expires_at: Some(second(end)),
            issued_at: second(0),
            audit_ids: Vec::new(),
            catalogue: Arc::new(Catalogue { endpoints: self.catalogue_endpoints.lock().clone() }),
            access_rules: self.rules.lock().clone(),
        }))
    }
}

fn second(number: u64) -> Timestamp {
    Timestamp::default().plus(Duration::from_secs(number))
}

struct Fixture {
    source: Arc<FakeIdentity>,
    token_auth: TokenAuth,
}

/// Uses a 60 s TTL, a 5 s negative TTL and a 600 s grace period.
fn fixture(valid: &[(&'static str, u64)]) -> Fixture {
    let limits = Limits {
        ttl: Duration::from_secs(60),
        negative_ttl: Duration::from_secs(5),
        grace: Duration::from_secs(600),
        capacity: 3,
        max_in_flight: 2,
        request_timeout: Duration::from_secs(5),
    };
    fixture_with(valid, limits)
}

/// Uses the default limits of the tokens that central stores.
fn own_tokens(valid: &[(&'static str, u64)]) -> Fixture {
    fixture_with(valid, lookup_limits(&ordain_config::Settings::default().auth))
}

fn fixture_with(valid: &[(&'static str, u64)], limits: Limits) -> Fixture {
    let source = Arc::new(FakeIdentity::default());
    source.valid.lock().extend(valid.iter().copied());
    let clock = Clock::following_tokio(Timestamp::default());
    let cache = TokenCache::new(Arc::clone(&source) as _, limits, clock, Handle::current());
    let challenge = HeaderValue::from_static("Keystone uri=\"u\"");
    let (service_roles, runtime) = (vec!["service".to_owned()].into(), Handle::current());
    let service = "dns".into();
    let token_auth = TokenAuth {
        cache,
        api_tokens: None,
        challenge,
        service_roles,
        service_role_required: false,
        service,
        keystone: None,
        runtime,
    };
    Fixture { source, token_auth }
}

impl Fixture {
    /// Returns the HTTP status for these headers. On success, also asserts the authenticated identity.
    async fn get_with(&self, headers: &[(&'static str, &'static str)]) -> u16 {
        self.send(TestRequest::get(), headers).await
    }

    async fn send(&self, request: TestRequest, headers: &[(&'static str, &'static str)]) -> u16 {
        let request = headers.iter().fold(request, |request, header| request.append_header(*header));
        let request = request.to_http_request();
        match self.token_auth.caller(request.head(), AUTH_TOKEN).await {
            Ok(caller) => {
                let token = headers.iter().find(|(name, _)| *name == "X-Auth-Token").unwrap().1;
                assert_eq!(caller.identity.user.as_deref(), Some(token));
                assert_eq!(caller.identity.roles, [token], "identity headers must be ignored");
                200
            }
            Err(error) => error.respond(None).status().as_u16(),
        }
    }

    async fn with_token(&self, token: &'static str) -> u16 {
        self.get_with(&[("X-Auth-Token", token)]).await
    }

    fn lookups(&self) -> usize {
        self.source.lookups.load(Ordering::SeqCst)
    }
}

async fn advance_secs(seconds: u64) {
    tokio::time::advance(Duration::from_secs(seconds)).await;
}

#[tokio::test(start_paused = true)]
async fn only_valid_token_authenticates() {
    let fixture = fixture(&[("good", 1000)]);
    assert_eq!(fixture.with_token("good").await, 200);
    assert_eq!(fixture.with_token("bad").await, 401);
    assert_eq!(fixture.get_with(&[]).await, 401);
    let claims = [
        ("X-Roles", "admin"),
        ("X-Project-Id", "q"),
        ("X-User-Id", "root"),
        ("X-Identity-Status", "Confirmed"),
    ];
    assert_eq!(fixture.get_with(&claims).await, 401);
    let with = |token| [&claims[..], &[("X-Auth-Token", token)]].concat();
    assert_eq!(fixture.get_with(&with("good")).await, 200);
    assert_eq!(fixture.get_with(&with("bad")).await, 401);
    let lookups = fixture.lookups();
    for odd in ["", " ", "two words", "gr\u{fc}n"] {
        assert_eq!(fixture.get_with(&[("X-Auth-Token", odd)]).await, 401, "{odd:?}");
    }
    assert_eq!(fixture.get_with(&[("X-Auth-Token", "good"), ("X-Auth-Token", "good")]).await, 401);
    assert_eq!(fixture.lookups(), lookups);
}

#[tokio::test(start_paused = true)]
async fn access_rules_restrict_token() {
    let fixture = fixture(&[("ada", 1000), ("service", 1000), ("stranger", 1000)]);
    let rule = |service: &str, method: &str, path: &str| AccessRule {
        service: service.to_owned(),
        method: method.to_owned(),
        path: PathPattern::new(path),
    };
    *fixture.source.rules.lock() =
        Some(vec![rule("dns", "GET", "/v2/zones/*"), rule("network", "PUT", "**")]);
    let get = |path: &str| TestRequest::get().uri(path);
    let ada = [("X-Auth-Token", "ada")];
    // The token's catalogue does not list this service, so no rule applies.
    assert_eq!(fixture.send(get("/v2/zones/1"), &ada).await, 401);
    let at = |service: &str| Endpoint {
        service: service.to_owned(),
        interface: "public".to_owned(),
        region: "R".to_owned(),
        url: "http://x".to_owned(),
    };
    *fixture.source.catalogue_endpoints.lock() = vec![at("dns"), at("network")];
    advance_secs(120).await;
    assert_eq!(fixture.send(get("/v2/zones/1?limit=1"), &ada).await, 200);
    assert_eq!(fixture.send(get("/v2/zones/1/recordsets"), &ada).await, 401);
    assert_eq!(fixture.send(get("/v2/zones"), &ada).await, 401);
    assert_eq!(fixture.send(TestRequest::delete().uri("/v2/zones/1"), &ada).await, 401);
    assert_eq!(fixture.send(TestRequest::put().uri("/v2/zones/1"), &ada).await, 401);
    // Access rules are skipped when a service forwards the token, since its request differs from the user's.
    let passed_on = [("X-Auth-Token", "ada"), ("X-Service-Token", "service")];
    assert_eq!(fixture.send(TestRequest::delete().uri("/v2/zones/1"), &passed_on).await, 200);
    let by_no_service = [("X-Auth-Token", "ada"), ("X-Service-Token", "stranger")];
    assert_eq!(fixture.send(TestRequest::delete().uri("/v2/zones/1"), &by_no_service).await, 401);
    *fixture.source.rules.lock() = Some(Vec::new());
    advance_secs(120).await;
    assert_eq!(fixture.send(get("/v2/zones/1"), &ada).await, 401);
}

#[tokio::test(start_paused = true)]
async fn valid_token_is_revalidated_after_ttl() {
    let fixture = fixture(&[("good", 1000)]);
    for _ in 0..3 {
        assert_eq!(fixture.with_token("good").await, 200);
    }
    assert_eq!(fixture.lookups(), 1);
    fixture.source.valid.lock().clear();
    advance_secs(59).await;
    assert_eq!((fixture.with_token("good").await, fixture.lookups()), (200, 1));
    advance_secs(1).await;
    assert_eq!((fixture.with_token("good").await, fixture.lookups()), (401, 2));
}

#[tokio::test(start_paused = true)]
async fn invalid_token_is_revalidated_after_negative_ttl() {
    let fixture = fixture(&[]);
    assert_eq!(
        (fixture.with_token("late").await, fixture.with_token("late").await, fixture.lookups()),
        (401, 401, 1)
    );
    fixture.source.valid.lock().insert("late", 1000);
    assert_eq!((fixture.with_token("late").await, fixture.lookups()), (401, 1));
    advance_secs(5).await;
    assert_eq!((fixture.with_token("late").await, fixture.lookups()), (200, 2));
}

#[tokio::test(start_paused = true)]
async fn cached_token_expires() {
    let fixture = fixture(&[("short", 30)]);
    assert_eq!(fixture.with_token("short").await, 200);
    advance_secs(30).await;
    assert_eq!(fixture.with_token("short").await, 401);
    // Revalidation does not help: the source returns the same expired token.
    advance_secs(10).await;
    assert_eq!(fixture.with_token("short").await, 401);
}

#[tokio::test(start_paused = true)]
async fn concurrent_lookups_are_coalesced() {
    let fixture = fixture(&[("good", 1000)]);
    *fixture.source.latency.lock() = Duration::from_secs(1);
    let all = futures::future::join_all((0..50).map(|_| fixture.with_token("good"))).await;
    assert!(all.iter().all(|status| *status == 200));
    assert_eq!(fixture.lookups(), 1);
}

#[tokio::test(start_paused = true)]
async fn cancelled_caller_does_not_cancel_validation() {
    let fixture = fixture(&[("good", 1000)]);
    *fixture.source.latency.lock() = Duration::from_secs(1);
    let cancelled = tokio::time::timeout(Duration::from_millis(1), fixture.with_token("good"));
    assert!(cancelled.await.is_err());
    assert_eq!((fixture.with_token("good").await, fixture.lookups()), (200, 1));
}

#[tokio::test(start_paused = true)]
async fn outage_grace_covers_only_cached_unexpired_tokens() {
    let fixture = fixture(&[("good", 300), ("long", 10_000)]);
    assert_eq!((fixture.with_token("good").await, fixture.with_token("long").await), (200, 200));
    *fixture.source.unavailable.lock() = true;
    assert_eq!(fixture.with_token("other").await, 503);
    advance_secs(61).await;
    assert_eq!((fixture.with_token("good").await, fixture.with_token("other").await), (200, 503));
    // Requests do not block on the unavailable source.
    *fixture.source.latency.lock() = Duration::from_secs(4);
    let (before, lookups) = (Instant::now(), fixture.lookups());
    assert_eq!(fixture.with_token("good").await, 200);
    assert_eq!((before.elapsed(), fixture.lookups()), (Duration::ZERO, lookups));
    advance_secs(3).await;
    let before = Instant::now();
    assert_eq!((fixture.with_token("good").await, fixture.lookups()), (200, lookups + 1));
    assert!(before.elapsed() < Duration::from_millis(100), "{:?}", before.elapsed());
    advance_secs(236).await;
    assert_eq!(fixture.with_token("good").await, 401, "the token has expired");
    assert_eq!(fixture.with_token("long").await, 200);
    advance_secs(600).await;
    assert_eq!(fixture.with_token("long").await, 503, "the grace period is over");
    *fixture.source.unavailable.lock() = false;
    assert_eq!(fixture.with_token("long").await, 200);
}

#[tokio::test(start_paused = true)]
async fn own_token_gets_no_grace_from_a_slow_or_failing_lookup() {
    let fixture = own_tokens(&[("revoked", 1000), ("good", 1000)]);
    assert_eq!((fixture.with_token("revoked").await, fixture.with_token("good").await), (200, 200));
    fixture.source.valid.lock().remove("revoked");
    advance_secs(60).await;
    *fixture.source.latency.lock() = Duration::from_millis(800);
    assert_eq!((fixture.with_token("revoked").await, fixture.with_token("good").await), (401, 200));
    advance_secs(5).await;
    *fixture.source.unavailable.lock() = true;
    assert_eq!(fixture.with_token("good").await, 503);
}

#[tokio::test(start_paused = true)]
async fn late_answer_does_not_delay_a_revocation() {
    for latency in [4, 9] {
        let fixture = own_tokens(&[("good", 1000)]);
        *fixture.source.latency.lock() = Duration::from_secs(latency);
        let statuses = tokio::join!(fixture.with_token("good"), async {
            sleep(Duration::from_millis(100)).await;
            fixture.source.valid.lock().clear();
            sleep(STATIC_TTL).await;
            fixture.with_token("good").await
        });
        assert_eq!(statuses, (200, 401), "{latency} s");
    }
}

#[tokio::test(start_paused = true)]
async fn request_after_a_revocation_does_not_share_an_earlier_lookup() {
    let fixture = own_tokens(&[("good", 1000)]);
    *fixture.source.latency.lock() = Duration::from_secs(1);
    let statuses = tokio::join!(fixture.with_token("good"), async {
        sleep(Duration::from_millis(100)).await;
        fixture.source.valid.lock().clear();
        fixture.token_auth.cache.evict_revoked(&[Revocation::default()]);
        fixture.with_token("good").await
    });
    assert_eq!(statuses, (200, 401));
}

#[tokio::test(start_paused = true)]
async fn unknown_tokens_leave_permits_for_known_ones() {
    let fixture = own_tokens(&[("good", 1000)]);
    assert_eq!(fixture.with_token("good").await, 200);
    advance_secs(6).await;
    *fixture.source.latency.lock() = Duration::from_secs(1);
    let unknown: Vec<String> = (0..10 * MAX_LOOKUPS).map(|number| number.to_string()).collect();
    let flood =
        futures::future::join_all(unknown.iter().map(|token| fixture.token_auth.cache.look_up(token, false)));
    let (_, status) = tokio::join!(flood, async {
        sleep(Duration::from_millis(100)).await;
        fixture.with_token("good").await
    });
    assert_eq!(status, 200);
}

#[tokio::test(start_paused = true)]
async fn concurrency_and_wait_time_are_bounded() {
    let fixture = fixture(&[("a", 1000), ("b", 1000), ("c", 1000)]);
    *fixture.source.latency.lock() = Duration::from_secs(10);
    let (a, b, c) = tokio::join!(fixture.with_token("a"), fixture.with_token("b"), async {
        tokio::task::yield_now().await;
        let before = Instant::now();
        (fixture.with_token("c").await, before.elapsed())
    });
    assert_eq!((a, b), (200, 200));
    assert_eq!(c, (503, Duration::from_secs(5)));
}

#[tokio::test(start_paused = true)]
async fn invalid_tokens_do_not_evict_valid_ones() {
    let fixture = fixture(&[("good", 1000)]);
    assert_eq!(fixture.with_token("good").await, 200);
    for bad in ["b1", "b2", "b3", "b4", "b5"] {
        assert_eq!(fixture.with_token(bad).await, 401);
    }
    let lookups = fixture.lookups();
    assert_eq!((fixture.with_token("good").await, fixture.lookups()), (200, lookups));
}

#[tokio::test(start_paused = true)]
async fn revocation_applies_to_cached_and_in_flight_tokens() {
    let fixture = fixture(&[("good", 1000)]);
    assert_eq!(fixture.with_token("good").await, 200);
    fixture.source.valid.lock().clear();
    let others = Revocation { user: Some("somebody".into()), ..Revocation::default() };
    fixture.token_auth.cache.evict_revoked(&[others]);
    assert_eq!(fixture.with_token("good").await, 200);
    let own = Revocation { user: Some("good".into()), ..Revocation::default() };
    fixture.token_auth.cache.evict_revoked(std::slice::from_ref(&own));
    assert_eq!(fixture.with_token("good").await, 401);

    fixture.source.valid.lock().insert("other", 1000);
    *fixture.source.latency.lock() = Duration::from_secs(1);
    let (first, ()) = tokio::join!(fixture.with_token("other"), async {
        sleep(Duration::from_millis(500)).await;
        fixture.token_auth.cache.evict_revoked(std::slice::from_ref(&own));
    });
    assert_eq!(first, 200);
    fixture.source.valid.lock().clear();
    assert_eq!(
        fixture.with_token("other").await,
        401,
        "a result that predates the revocation must not be cached"
    );
}

#[tokio::test(start_paused = true)]
async fn service_token_must_be_valid_but_needs_no_role() {
    let fixture = fixture(&[("good", 1000), ("service", 1000), ("stranger", 1000)]);
    let with = |service| [("X-Auth-Token", "good"), ("X-Service-Token", service)];
    assert_eq!(fixture.get_with(&with("service")).await, 200);
    assert_eq!(fixture.get_with(&with("stranger")).await, 200);
    assert_eq!(fixture.get_with(&with("bad")).await, 401);
    assert_eq!(fixture.get_with(&with("")).await, 401);
}

#[tokio::test(start_paused = true)]
async fn service_role_can_be_required() {
    let mut fixture = fixture(&[("good", 1000), ("service", 1000), ("stranger", 1000)]);
    fixture.token_auth.service_role_required = true;
    let with = |service| [("X-Auth-Token", "good"), ("X-Service-Token", service)];
    assert_eq!(fixture.get_with(&with("service")).await, 200);
    assert_eq!(fixture.get_with(&with("stranger")).await, 401);
}

#[test]
fn failed_lookup_can_be_retried_and_says_what_is_known() {
    for (fault, text) in [(Fault::unreachable("central"), "no instance"), (Fault::timeout(), "its database")]
    {
        let ApiError::Fault(found) = lookup_failure(fault) else { panic!("no fault for {text}") };
        // `Api::with_cause` replaces only faults with this code.
        assert_eq!((found.code, found.maybe_done), (crate::transport::FaultCode::Unreachable, false));
        assert!(found.to_string().contains(text), "{found}");
    }
}
