//! The costliest known inputs of each operation.
//!
//! A test in `src/http/routes.rs` reads the requests from this file's text, and fails unless they cover the route
//! tables. Consecutive inputs for the same [`Zones`] share a scene until one changes it.

use serde_json::json;

use super::bodies::*;
use super::scene::{Scene, Zones};
use crate::support::update::{ANY, IN, NONE};

#[derive(Debug, Clone, Copy)]
pub(super) enum Caller {
    Member,
    Admin,
    /// A member of the other project.
    Other,
    /// A reader of the project.
    Reader,
    /// A token with 64 rules of 64 patterns.
    Ruled,
}

#[derive(Debug)]
pub(super) struct Input {
    /// A method and a path, with the placeholders of [`Scene::value`]; or `UPDATE` for a dynamic update.
    pub(super) request: &'static str,
    /// The expected status, or the response code of an update.
    pub(super) status: u16,
    pub(super) what: &'static str,
    /// Text that the response must contain, where another cause could give the same status.
    pub(super) says: &'static str,
    pub(super) zones: Zones,
    pub(super) caller: Caller,
    pub(super) body: fn(&Scene) -> Vec<u8>,
    /// Its scene stays fit for the next input, although it is accepted.
    pub(super) is_harmless: bool,
    /// An import or change set of the documented maximum, for which the target has no time limit.
    pub(super) may_be_slow: bool,
}

impl Input {
    pub(super) fn operation(&self) -> &'static str {
        self.request.split('?').next().unwrap()
    }

    const fn says(self, says: &'static str) -> Self {
        Self { says, ..self }
    }

    const fn by(self, caller: Caller) -> Self {
        Self { caller, ..self }
    }

    const fn admin(self) -> Self {
        self.by(Caller::Admin)
    }

    const fn body(self, body: fn(&Scene) -> Vec<u8>) -> Self {
        Self { body, ..self }
    }

    const fn harmless(self) -> Self {
        Self { is_harmless: true, ..self }
    }

    const fn slow(self) -> Self {
        Self { may_be_slow: true, ..self }
    }
}

const fn input(zones: Zones, request: &'static str, status: u16, what: &'static str) -> Input {
    let (says, caller) = ("", Caller::Member);
    Input {
        request,
        status,
        what,
        says,
        zones,
        caller,
        body: |_| Vec::new(),
        is_harmless: false,
        may_be_slow: false,
    }
}

/// An operation whose work no project can increase. It gets a query of 5000 parameters.
const fn plain(request: &'static str, status: u16) -> Input {
    input(Zones::Empty, request, status, "a long query")
}

const A: u16 = 1;
const NOERROR: u16 = 0;
const REFUSED: u16 = 5;
const NXRRSET: u16 = 8;

#[rustfmt::skip]
pub(super) fn all() -> Vec<Input> {
    use Caller::{Other, Reader, Ruled};
    use Zones::{AllHeavy, Crowded, Deep, Empty, Heavy, Large, Mirrored, Rewritten, Signed, Unused};
    vec![
        plain("GET /?{long_query}", 200),
        plain("HEAD /?{long_query}", 200),
        plain("GET /v2?{long_query}", 200),
        plain("HEAD /v2?{long_query}", 200),
        plain("GET /identity?{long_query}", 300),
        plain("GET /identity/v3?{long_query}", 200),
        plain("GET /identity/v3/auth/tokens?{long_query}", 200),
        plain("POST /identity/v3/auth/tokens?{long_query}", 400),
        plain("GET /healthcheck?{long_query}", 200),
        plain("HEAD /healthcheck?{long_query}", 204),
        plain("GET /healthcheck/traffic?{long_query}", 200),
        plain("HEAD /healthcheck/traffic?{long_query}", 204),
        plain("GET /healthcheck/live?{long_query}", 200),
        plain("HEAD /healthcheck/live?{long_query}", 204),
        plain("GET /healthcheck/dns?{long_query}", 200),
        plain("HEAD /healthcheck/dns?{long_query}", 204),
        plain("GET /openapi.json?{long_query}", 200),
        plain("HEAD /openapi.json?{long_query}", 200),
        plain("GET /metrics?{long_query}", 200),
        plain("GET /console/login?{long_query}", 200),
        plain("GET /v2/limits?{long_query}", 200),
        plain("GET /v2/quotas?{long_query}", 200),
        plain("GET /v2/quotas/{project_id}?{long_query}", 200),
        plain("GET /admin/quotas/{project_id}?{long_query}", 200).admin(),
        plain("GET /v2/service_statuses/{service_id}?{long_query}", 200).admin(),
        plain("GET /v2/service_status/{service_id}?{long_query}", 200).admin(),
        plain("GET /v2/reverse/floatingips?{long_query}", 200),
        plain("GET /v2/reverse/floatingips/{floatingip_id}?{long_query}", 200),
        plain("GET /api?{long_query}", 200),
        plain("GET /api/v1/servers?{long_query}", 200),
        plain("GET /api/v1/servers/localhost?{long_query}", 200),
        plain("GET /api/v1/servers/localhost/config?{long_query}", 200),
        plain("PUT /api/v1/servers/localhost/zones/{zone_name}/notify?{long_query}", 200),
        input(Empty, "POST /console/login", 404, "without Keystone").body(nested).says("keystone_not_found"),
        input(Empty, "DELETE /console/login", 404, "without Keystone").says("keystone_not_found"),
        input(Empty, "POST /console/login/oidc/start", 404, "without a provider").body(nested),
        input(Empty, "POST /console/login/oidc/finish", 404, "without a provider").body(nested),
        input(Empty, "GET /v2/session?zone_id={zone_id}", 200, "4096 patterns").by(Ruled),
        input(Empty, "GET /v2/service_statuses?hostname={pattern}", 200, "a pattern").admin(),
        input(Empty, "GET /v2/service_status?hostname={pattern}", 200, "a pattern").admin(),
        input(Empty, "POST /v2/zones", 400, "nested objects").body(nested).says("objects and arrays"),
        input(Empty, "POST /v2/zones", 400, "11 000 attributes").says("attributes")
            .body(|s| zone_with(s, &(0..11_000).map(|n| (format!("{n:x}"), json!(0))).collect())),
        input(Empty, "POST /v2/zones", 202, "120 labels, 100 attributes").body(zone),
        input(Empty, "PATCH /v2/zones/{zone_id}", 202, "100 attributes").body(|_| of(&json!({"attributes": attributes()}))),
        input(Empty, "POST /v2/zones/{secondary_zone}/tasks/xfr", 202, "a master that refuses"),
        input(Empty, "POST /v2/zones/{secondary_zone}/tasks/make_primary", 409, "an empty zone").says("never transferred"),
        input(Empty, "PATCH /v2/reverse/floatingips/{floatingip_id}", 202, "a new reverse zone")
            .body(|_| of(&json!({"ptrdname": deep(0)}))),
        input(Empty, "POST /v2/tokens", 201, "4096 patterns").body(token),
        input(Empty, "GET /v2/tokens/{token_id}", 200, "4096 patterns"),
        input(Empty, "GET /v2/tokens/{token_id}/keys", 200, "4096 patterns"),
        input(Empty, "DELETE /v2/tokens/{token_id}", 204, "4096 patterns"),
        input(Empty, "POST /v2/zones/{zone_id}/update_keys", 201, "64 long patterns").body(update_key),
        input(Empty, "GET /v2/zones/{zone_id}/update_keys/{update_key_id}", 200, "64 long patterns"),
        input(Empty, "DELETE /v2/zones/{zone_id}/update_keys/{update_key_id}", 204, "64 long patterns"),
        input(Empty, "GET /v2/zones/tasks/imports/{import_id}", 200, "200 findings").says("wildcard owner"),
        input(Empty, "DELETE /v2/zones/tasks/imports/{import_id}", 204, "200 findings"),
        input(Empty, "POST /v2/zones/{zone_id}/tasks/transfer_requests", 201, "a description")
            .body(|_| of(&json!({"description": "a".repeat(160)}))),
        input(Empty, "GET /v2/zones/tasks/transfer_requests/{zone_transfer_request_id}", 200, "an offer"),
        input(Empty, "PATCH /v2/zones/tasks/transfer_requests/{zone_transfer_request_id}", 200, "a description")
            .body(|_| of(&json!({"description": "a".repeat(160)}))),
        input(Empty, "DELETE /v2/zones/tasks/transfer_requests/{zone_transfer_request_id}", 204, "an offer"),
        input(Empty, "GET /v2/zones/tasks/transfer_requests?limit=max&status={pattern}", 200, "a pattern"),
        input(Empty, "GET /v2/zones/tasks/transfer_accepts?limit=max&status={pattern}", 200, "a pattern").admin(),
        input(Empty, "PATCH /v2/quotas/{project_id}", 200, "a quota").admin().body(|_| of(&json!({"zones": 10}))),
        input(Empty, "DELETE /v2/quotas/{unique}", 204, "a project").admin(),
        input(Empty, "PATCH /admin/quotas/{unique}", 200, "a quota").admin().body(|_| of(&json!({"quota": {"zones": 1}}))),
        input(Empty, "DELETE /admin/quotas/{unique}", 204, "a project").admin(),
        plain("GET /v2/deposits/{unique}?{long_query}", 403),
        plain("POST /v2/deposits/{unique}?{long_query}", 400),
        input(Empty, "POST /v2/tsigkeys", 201, "the longest secret").admin().body(tsig_key),
        input(Empty, "GET /v2/tsigkeys/{tsigkey_id}", 200, "the longest secret").admin(),
        input(Empty, "GET /v2/tsigkeys/{tsigkey_id}/secondary_zones", 200, "a pool's key").admin(),
        input(Empty, "PATCH /v2/tsigkeys/{tsigkey_id}", 200, "the longest secret").admin().body(tsig_key),
        input(Empty, "DELETE /v2/tsigkeys/{tsigkey_id}", 204, "the longest secret").admin(),
        input(Empty, "GET /v2/tsigkeys?limit=max&name={pattern}", 200, "a pattern").admin(),
        input(Empty, "POST /v2/pools", 201, "2700 NS records").admin().body(pool),
        input(Empty, "GET /v2/pools/{pool_id}", 200, "2700 NS records").admin(),
        input(Empty, "PATCH /v2/pools/{pool_id}", 202, "2700 NS records").admin().body(pool),
        input(Empty, "DELETE /v2/pools/{pool_id}", 204, "2700 NS records").admin(),
        input(Empty, "GET /v2/pools?limit=max", 200, "2700 NS records each").admin(),
        input(Empty, "POST /v2/blacklists", 201, "a pattern that backtracks").admin().body(blacklist),
        input(Empty, "GET /v2/blacklists/{blacklist_id}", 200, "a pattern that backtracks").admin(),
        input(Empty, "PATCH /v2/blacklists/{blacklist_id}", 200, "a pattern that backtracks").admin().body(blacklist),
        input(Empty, "DELETE /v2/blacklists/{blacklist_id}", 204, "a pattern that backtracks").admin(),
        input(Empty, "GET /v2/blacklists?limit=max&pattern={pattern}", 200, "a pattern").admin(),
        input(Empty, "POST /v2/zones", 400, "a name on which a blacklist backtracks").says("Blacklisted")
            .body(|s| { s.value("blacklist_id"); zone(s) }),
        input(Empty, "POST /v2/tlds", 201, "120 labels").admin().body(tld),
        input(Empty, "GET /v2/tlds/{tld_id}", 200, "120 labels").admin(),
        input(Empty, "PATCH /v2/tlds/{tld_id}", 200, "120 labels").admin().body(tld),
        input(Empty, "DELETE /v2/tlds/{tld_id}", 204, "120 labels").admin(),
        input(Empty, "GET /v2/tlds?limit=max&name={name_pattern}", 200, "64 wildcards").admin(),

        input(Crowded, "GET /v2/tokens?limit=max", 200, "98 tokens of 4096 patterns"),
        input(Crowded, "GET /v2/zones/{zone_id}/update_keys?limit=max", 200, "100 keys of 64 patterns"),
        input(Crowded, "GET /v2/update_keys?limit=max", 200, "100 keys of 64 patterns"),
        input(Crowded, "GET /v2/zones/{zone_id}/shares?limit=max", 200, "1000 shares"),
        input(Crowded, "GET /v2/zones/tasks/exports?limit=max", 200, "1000 exports"),
        input(Crowded, "GET /v2/zones/tasks/imports?limit=max", 200, "200 imports of 200 findings"),
        input(Crowded, "GET /v2/deleted_zones?limit=max", 200, "200 zones of 100 attributes"),
        input(Crowded, "GET /v2/zones/tasks/exports/{export_id}", 200, "one of 1000"),
        input(Crowded, "DELETE /v2/zones/tasks/exports/{export_id}", 204, "one of 1000").harmless(),
        input(Crowded, "POST /v2/zones/{zone_id}/shares", 201, "one of 1000").body(share).harmless(),
        input(Crowded, "GET /v2/zones/{zone_id}/shares/{zone_share_id}", 200, "one of 1000"),
        input(Crowded, "DELETE /v2/zones/{zone_id}/shares/{zone_share_id}", 204, "one of 1000").harmless(),
        input(Crowded, "POST /v2/zones/tasks/transfer_accepts", 201, "1000 shares, 100 keys").by(Other)
            .body(|s| of(&s.acceptance())),

        input(AllHeavy, "GET /v2/recordsets?limit=5000&sort_key=ttl", 200, "ten heavy zones, sorted"),
        input(AllHeavy, "GET /v2/recordsets?data={pattern}", 200, "a pattern for ten heavy zones"),
        input(AllHeavy, "GET /v2/zones?limit=max&include=dnssec&name={name_pattern}", 200, "64 wildcards"),
        input(AllHeavy, "GET /api/v1/servers/localhost/zones", 200, "ten heavy zones"),
        input(AllHeavy, "GET /v2/quota_usage", 200, "ten heavy zones"),
        input(AllHeavy, "GET /v2/quota_usage/{project_id}", 200, "ten heavy zones"),
        input(AllHeavy, "GET /v2/status/cluster", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /v2/status/findings", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /v2/status/propagation", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /v2/status/activity", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /v2/status/queries", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /admin/reports/counts", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /admin/reports/counts/{what}", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /admin/reports/tenants", 200, "ten heavy zones").admin(),
        input(AllHeavy, "GET /admin/reports/tenants/{project_id}", 200, "ten heavy zones").admin(),

        input(Heavy, "GET /v2/zones/{zone_id}/recordsets?limit=max&sort_key=ttl", 200, "a heavy zone, sorted"),
        input(Heavy, "GET /v2/zones/{zone_id}/recordsets?limit=32", 200, "a small page of the largest records"),
        input(Heavy, "GET /v2/zones/{zone_id}/recordsets/{recordset_id}", 200, "the largest record"),
        input(Heavy, "GET /v2/zones/{zone_id}/delegation", 200, "a heavy zone, without resolvers"),
        input(Heavy, "GET /v2/delegation?name=example.org", 200, "without resolvers"),
        input(Heavy, "GET /v2/zones/{zone_id}/warnings", 200, "a heavy zone"),
        input(Heavy, "GET /v2/zones/{zone_id}/dependents", 200, "a heavy zone"),
        input(Heavy, "GET /v2/recordsets/{recordset_id}", 301, "the largest record"),
        input(Heavy, "GET /v2/zones/tasks/exports/{complete_export}/export", 200, "a heavy zone"),
        input(Heavy, "GET /admin/zones/export/{zone_id}", 200, "a heavy zone").admin(),
        input(Heavy, "GET /api/v1/servers/localhost/zones/{zone_name}", 200, "a heavy zone"),
        input(Heavy, "POST /v2/zones/{zone_id}/tasks/export", 202, "a heavy zone").harmless(),
        input(Heavy, "GET /v2/record_matches?value=192.0.2.1", 200, "a heavy zone"),
        input(Heavy, "POST /v2/zones/{zone_id}/plans", 200, "a copy of a heavy zone").harmless()
            .body(|_| of(&json!({"copy": {"name": "copy.example."}}))),
        input(Heavy, "POST /v2/zones/{zone_id}/plans", 200, "a snippet that expands to 60 MB").harmless()
            .body(|_| of(&json!({"merge": {"snippet": format!("$GENERATE 1-1000 @ TXT {}", text(MAX_STRINGS, 1))}}))),
        input(Heavy, "POST /v2/zones/tasks/plan", 200, "the largest records for a heavy zone").harmless()
            .body(|_| heavy_file(ZONE)),
        input(Heavy, "PUT /v2/zones/{zone_id}/recordsets/{recordset_id}", 202, "the largest record").harmless()
            .body(|_| of(&json!({"records": [text(MAX_STRINGS, 1)]}))),
        input(Heavy, "PATCH /v2/zones/{zone_id}", 202, "the TTL of a heavy zone").body(|_| of(&json!({"ttl": 77}))).harmless(),
        input(Heavy, "POST /v2/zones/{deleted_zone_id}/tasks/undelete", 202, "a heavy zone").harmless(),
        input(Heavy, "POST /v2/zones/{zone_id}/changesets", 202, "delete all of a heavy zone").body(delete_all),
        input(Heavy, "PATCH /api/v1/servers/localhost/zones/{zone_name}", 204, "EXTEND and PRUNE the largest record, 500 times")
            .body(|_| rrsets(1000, |n| rrset(["EXTEND", "PRUNE"][n % 2], &format!("0.{ZONE}"), [1]))).harmless(),
        input(Heavy, "PUT /v2/zones/{zone_id}/dnssec", 200, "sign a heavy zone").body(|_| NSEC3.into()).harmless(),
        input(Heavy, "GET /v2/zones/tasks/transfer_accepts/{transfer_accept_id}", 200, "a heavy zone").by(Other),

        input(Large, "GET /v2/zones/{zone_id}/recordsets?limit=max", 200, "95 000 records"),
        input(Large, "GET /v2/zones/{zone_id}/warnings", 200, "95 000 records"),
        input(Large, "POST /v2/zones/{zone_id}/changesets", 200, "a dry run that 95 000 records point to").harmless()
            .body(|_| of(&json!({"dry_run": true, "changes": [
                {"op": "create", "name": format!("h.{LARGE_ZONE}"), "type": "CNAME", "records": ["a.example."]},
            ]}))),

        input(Mirrored, "POST /v2/zones", 202, "a secondary zone of 150 000 records").body(secondary),

        input(Rewritten, "GET /v2/zones/{zone_id}/changes?limit=10000", 200, "150 rewrites of the zone"),
        input(Rewritten, "GET /v2/zones/{zone_id}/changes?name={name_pattern}", 200, "64 wildcards for 150 rewrites"),
        input(Rewritten, "GET /v2/zones/{zone_id}/changes?update_keys=false", 200, "the authors of 150 rewrites"),
        input(Rewritten, "GET /v2/changes?edit_id=0123456789ab000", 200, "an edit that 150 rewrites lack"),
        input(Rewritten, "POST /v2/zones/{zone_id}/plans", 200, "the undo of a rewrite").harmless()
            .body(|_| of(&json!({"undo": {}}))),
        input(Rewritten, "GET /v2/changes?limit=max", 200, "150 rewrites of a zone"),
        input(Rewritten, "GET /v2/changes?name={name_pattern}", 200, "64 wildcards for 150 rewrites"),
        input(Rewritten, "POST /v2/zones/{zone_id}/tasks/rollback", 202, "undo 40 rewrites").harmless()
            .body(|s| of(&json!({"serial": s.value("first_serial")}))),
        input(Rewritten, "DELETE /v2/zones/{zone_id}", 202, "a zone with 150 rewrites"),

        input(Deep, "GET /v2/zones/{zone_id}/recordsets?name={name_pattern}", 200, "64 wildcards, 4096 patterns").by(Ruled),
        input(Deep, "GET /v2/zones/{zone_id}/warnings", 200, "a zone of long names"),
        input(Deep, "POST /v2/zones/{zone_id}/recordsets", 400, "23 000 invalid records").says("is not a 'A' Record")
            .body(|_| recordset("A", &invalid(BODY))),
        input(Deep, "POST /v2/zones/{zone_id}/recordsets", 400, "17 000 records").says("octets")
            .body(|_| recordset("TXT", &words(BODY))),
        input(Deep, "POST /v2/zones/{zone_id}/changesets", 400, "200 000 invalid records").says("is not a 'TXT' Record")
            .body(|s| by_id(s, &invalid(CHANGESET))),
        input(Deep, "POST /v2/zones/{zone_id}/changesets", 400, "1000 items of 450 invalid records").says("is not a 'A' Record")
            .body(|_| changes((0..1000).map(|_| json!({"op": "create", "name": ZONE, "type": "A", "records": vec![0; 450]})))),
        input(Deep, "POST /v2/zones/{zone_id}/changesets", 413, "135 000 records").says("recordset_records")
            .body(|s| by_id(s, &words(CHANGESET))),
        input(Deep, "POST /v2/zones/{zone_id}/changesets", 413, "1000 long names, 4096 patterns").by(Ruled).says("over_quota")
            .body(|_| deep_sets("upsert", 1000, "TXT", "b")),
        input(Deep, "POST /v2/zones/{zone_id}/changesets", 202, "one record 250 000 times").harmless()
            .body(|s| by_id(s, &vec![json!("c"); CHANGESET / 4])),
        input(Deep, "PATCH /api/v1/servers/localhost/zones/{zone_name}", 422, "REPLACE with 38 000 records, 999 EXTENDs").says("octets")
            .body(|_| replace_and_extend(38_000)),
        input(Deep, "PATCH /api/v1/servers/localhost/zones/{zone_name}", 413, "REPLACE with 2500 records, 999 EXTENDs").says("Quota")
            .body(|_| replace_and_extend(2500)),
        input(Deep, "PATCH /api/v1/servers/localhost/zones/{zone_name}", 413, "1000 long names, 4096 patterns").by(Ruled).says("Quota")
            .body(|_| rrsets(1000, |n| rrset("REPLACE", &deep(n), [1]))),
        input(Deep, "POST /api/v1/servers/localhost/zones", 422, "41 000 records").says("octets")
            .body(|_| powerdns_zone([rrset("REPLACE", "p.example.", 0..41_000)])),
        input(Deep, "POST /api/v1/servers/localhost/zones", 201, "a full zone").harmless()
            .body(|_| powerdns_zone((0..SETS).map(|n| rrset("REPLACE", &deep(n).replace(ZONE, "p.example."), [1])))),
        input(Deep, "PUT /api/v1/servers/localhost/zones/{zone_name}", 204, "135 000 unknown values").harmless()
            .body(|_| of(&json!({"account": "a", "unknown": words(CHANGESET)}))),
        input(Deep, "POST /v2/zones/tasks/plan", 200, "$GENERATE of 999 000 names").harmless().says("Quota exceeded")
            .body(|_| file(ZONE, "$GENERATE 1-999000 h$ A 192.0.2.1\n")),
        input(Deep, "POST /v2/zones/tasks/plan", 200, "$GENERATE of 999 000 duplicates").harmless().says("duplicates")
            .body(|_| file(ZONE, "$GENERATE 1-999000 h A 192.0.2.1\n")),
        input(Deep, "POST /v2/zones/tasks/plan?ignore={ignore}", 200, "100 patterns for a full zone").harmless()
            .body(|_| file(ZONE, "")).says("\"delete\":498"),
        input(Deep, "POST /v2/zones/tasks/plan", 200, "32 MiB of duplicates").harmless().says("duplicates")
            .body(|_| repeated_file(ZONE, PLAN, b"a TXT a\n")),
        input(Deep, "POST /v2/zones/tasks/plan", 200, "32 MiB as JSON").harmless().says("\"delete\":498")
            .body(|_| json_file(ZONE, PLAN)),
        input(Deep, "UPDATE", REFUSED, "4000 addresses for one name")
            .body(|_| update(usize::MAX, false, |n| (None, A, IN, address(n)))),
        input(Deep, "UPDATE", REFUSED, "3000 long names").body(|_| update(usize::MAX, false, |n| (Some(n), A, IN, address(n)))),
        input(Deep, "UPDATE", NXRRSET, "4000 prerequisites").body(|_| update(usize::MAX, true, |n| (None, A, IN, address(n)))),
        input(Deep, "UPDATE", NOERROR, "add 2000 addresses and delete them").harmless()
            .body(|_| update(4000, false, |n| (None, A, if n < 2000 { IN } else { NONE }, address(n % 2000)))),
        input(Deep, "UPDATE", NOERROR, "delete 3800 long names").harmless()
            .body(|_| update(usize::MAX, false, |n| (Some(n), ANY, ANY, Vec::new()))),
        input(Deep, "DELETE /v2/zones/{zone_id}/recordsets/{recordset_id}", 202, "4096 patterns").by(Ruled).harmless(),
        input(Deep, "POST /v2/zones/{zone_id}/recordsets", 202, "a DNAME in a full zone").by(Ruled).harmless()
            .body(|_| recordset("DNAME", &[json!("example.net.")])),
        input(Deep, "PUT /v2/zones/{zone_id}/dnssec", 200, "NSEC3 for 60 000 labels").body(|_| NSEC3.into()),

        input(Signed, "GET /v2/zones/{zone_id}", 200, "a signed zone"),
        input(Signed, "GET /v2/zones/{zone_id}/nameservers", 200, "a signed zone"),
        input(Signed, "GET /v2/zones/{zone_id}/nameservers/status", 200, "a signed zone"),
        input(Signed, "GET /v2/zones/{zone_id}/soa", 200, "a signed zone"),
        input(Signed, "GET /v2/zones/{zone_id}/ns", 200, "a signed zone"),
        input(Signed, "GET /v2/zones/{zone_id}/dnssec", 200, "a signed zone"),
        input(Signed, "GET /api/v1/servers/localhost/zones/{zone_name}/cryptokeys", 200, "a signed zone"),
        input(Signed, "POST /api/v1/servers/localhost/zones/{zone_name}/cryptokeys", 400, "nested JSON").body(nested),
        input(Signed, "GET /api/v1/servers/localhost/zones/{zone_name}/cryptokeys/{zone_id}", 404, "an unknown key"),
        input(Signed, "DELETE /api/v1/servers/localhost/zones/{zone_name}/cryptokeys/{zone_id}", 404, "an unknown key"),
        input(Signed, "POST /v2/zones/{zone_id}/dnssec/confirm", 409, "a signed zone that does not wait").says("not waiting"),
        input(Signed, "POST /v2/zones/{zone_id}/dnssec/confirm_key_loss", 409, "a signed zone").says("not held back"),
        input(Signed, "POST /v2/zones/{zone_id}/dnssec/rollover", 409, "a signed zone with new keys").says("already changing")
            .body(|_| "{}".into()),
        input(Signed, "PUT /v2/zones/{zone_id}/ns", 202, "8 long names in a signed zone").admin().harmless()
            .body(|_| of(&json!({"extra": Vec::from_iter((0..8).map(deep))}))),
        input(Signed, "PATCH /v2/zones/{zone_id}/soa", 202, "the TTL of 60 000 NSEC3 records").harmless()
            .body(|_| of(&json!({"minimum": 77}))),
        input(Signed, "POST /v2/zones/{zone_id}/changesets", 202, "delete 60 000 signed labels").slow()
            .body(|_| changes((0..SETS).map(|n| json!({"op": "delete", "name": deep(n), "type": "TXT"})))),
        input(Signed, "POST /v2/zones/{zone_id}/changesets", 202, "a delegation above 60 000 signed labels").body(|_| changes([
            json!({"op": "delete", "name": deep(0), "type": "TXT"}),
            json!({"op": "create", "name": BRANCH, "type": "NS", "records": ["ns.example.net."]}),
        ])),
        input(Deep, "POST /v2/zones/{zone_id}/tasks/pool_move", 202, "a full zone, to a pool of 2700 NS records").admin()
            .body(destination),
        input(Heavy, "POST /v2/zones/{zone_id}/tasks/abandon", 204, "a heavy zone").admin(),
        input(Heavy, "DELETE /api/v1/servers/localhost/zones/{zone_name}", 204, "a heavy zone"),

        input(Unused, "POST /v2/zones/{zone_id}/changesets", 202, "497 DNAMEs of 120 labels, 4096 patterns").by(Ruled).slow()
            .body(|_| deep_sets("create", SETS - 1, "DNAME", "example.net.")),
        input(Unused, "POST /v2/zones/{zone_id}/changesets", 202, "497 aliases").slow()
            .body(|_| deep_sets("create", SETS - 1, "ALIAS", "www.other.example.")),
        input(Unused, "UPDATE", NOERROR, "497 long names").body(|_| update(SETS - 1, false, |n| (Some(n), A, IN, address(n)))),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "$GENERATE of 999 000 names").says("Quota exceeded").harmless()
            .body(|_| file("a.example.", "$GENERATE 1-999000 h$ A 192.0.2.1\n")),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "498 of the largest records").says("Quota exceeded").harmless().slow()
            .body(|_| heavy_file("b.example.")),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "128 MiB of duplicates").says("duplicates").harmless().slow()
            .body(|_| repeated_file("c.example.", IMPORT, b"a TXT a\n")),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "128 MiB of errors").says("valid A data").harmless().slow()
            .body(|_| repeated_file("d.example.", IMPORT, b"a A a\n")),
        input(Unused, "POST /v2/zones/tasks/imports", 403, "128 MiB as JSON, from a reader").by(Reader)
            .body(|_| json_file("e.example.", IMPORT)),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "128 MiB as JSON").says("COMPLETE").harmless().slow()
            .body(|_| json_file("e.example.", IMPORT)),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "128 MiB of Latin-1").says("convert it").harmless().slow()
            .body(|_| repeated_file("f.example.", IMPORT, b";comment\xe9\n")),
        input(Unused, "POST /v2/zones/tasks/imports", 202, "32 MiB of Latin-1").says("COMPLETE").slow()
            .body(|_| repeated_file("f.example.", PLAN, b";note\xe9\n")),
    ]
}
