//! Request flags set by header or query: sudo, all projects, edit managed records, hard delete, delete shares, hide
//! counts.
//!
//! Invariants:
//! - Flags are checked against their policy rules in that order, and only when set.
//! - Sudo is checked against the original project, the other flags against the sudo project.
//! - A query parameter overrides the matching header and is removed from the query.

use actix_web::http::header::HeaderMap;
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::ids::ProjectId;
use ordain_remote::policy::PolicyEnforcer;

use super::query::Query;
use crate::http::error::ApiError;
use crate::transport::Fault;

/// Applies the flags to `identity`. Returns whether counts should be hidden.
pub(crate) async fn apply(
    identity: &mut Identity,
    headers: &HeaderMap,
    query: &mut Query,
    policy: &PolicyEnforcer,
) -> Result<bool, ApiError> {
    let header = |name| crate::http::auth::noauth::header(headers, name);
    let sudo = ["x-auth-sudo-project-id", "x-auth-sudo-tenant-id"]
        .into_iter()
        .find_map(|name| header(name).filter(|project| !project.is_empty()));
    if let Some(project) = sudo {
        authorize(Rule::UseSudo, "act for another project", identity, policy).await?;
        identity.original_project = identity.project.replace(ProjectId::new(project));
    }
    let on = |name, item: Option<String>| match item {
        Some(value) => is_truthy(&value),
        None => header(name).is_some_and(|value| is_truthy(&value)),
    };
    if on("x-auth-all-projects", query.take(&["all_projects", "all_tenants"])) {
        authorize(Rule::AllTenants, "act on all projects", identity, policy).await?;
        identity.flags.all_projects = true;
    }
    if on("x-designate-edit-managed-records", query.take(&["edit_managed_records"])) {
        authorize(Rule::EditManagedRecords, "edit managed records", identity, policy).await?;
        identity.flags.edit_managed_records = true;
    }
    if on("x-designate-hard-delete", None) {
        authorize(Rule::HardDelete, "hard-delete zones", identity, policy).await?;
        identity.flags.hard_delete = true;
    }
    identity.flags.delete_shares = on("x-designate-delete-shares", None);
    Ok(on("openstack-dns-hide-counts", None))
}

async fn authorize(
    rule: Rule,
    action: &str,
    identity: &Identity,
    policy: &PolicyEnforcer,
) -> Result<(), ApiError> {
    match policy.decide(rule, identity, &Target::owned_by(identity.project.as_ref())).await? {
        Decision::Allowed => Ok(()),
        Decision::Forbidden | Decision::WrongScope => {
            Err(Fault::forbidden("forbidden", format!("You do not have permission to {action}")).into())
        }
    }
}

fn is_truthy(text: &str) -> bool {
    ["1", "t", "true", "on", "y", "yes"].iter().any(|word| word.eq_ignore_ascii_case(text.trim()))
}

#[cfg(test)]
mod tests {
    use actix_web::test::TestRequest;
    use futures::FutureExt as _;
    use ordain_domain::auth::policy::{Policy, PolicyInForce};

    use super::*;

    fn apply_flags(
        roles: &str,
        headers: &[(&'static str, &'static str)],
        query: &str,
    ) -> Result<(Identity, Query, bool), ApiError> {
        let request =
            headers.iter().fold(TestRequest::get(), |request, header| request.insert_header(*header));
        let mut identity = Identity {
            project: Some(ProjectId::new("p1")),
            roles: vec![roles.to_owned()],
            ..Identity::default()
        };
        let mut query = Query::parse(query);
        let policy = PolicyEnforcer::from(PolicyInForce::new(Policy::defaults().unwrap()));
        let request = request.to_http_request();
        let applied = apply(&mut identity, request.headers(), &mut query, &policy);
        // The default policy has no remote rules, so the future is ready immediately.
        let hide = applied.now_or_never().unwrap()?;
        Ok((identity, query, hide))
    }

    #[test]
    fn admin_may_set_all_flags() {
        let headers = [
            ("X-Auth-Sudo-Tenant-ID", "p9"),
            ("X-Auth-Sudo-Project-ID", "p2"),
            ("X-Auth-All-Projects", "Yes"),
            ("X-Designate-Hard-Delete", "TRUE"),
            ("X-Designate-Delete-Shares", "1"),
            ("OpenStack-DNS-Hide-Counts", "on"),
        ];
        let (identity, query, hide) =
            apply_flags("admin", &headers, "edit_managed_records=t&name=x").unwrap();
        assert_eq!(identity.project, Some(ProjectId::new("p2")));
        assert_eq!(identity.original_project, Some(ProjectId::new("p1")));
        let flags = identity.flags;
        assert!(flags.all_projects && flags.edit_managed_records && flags.hard_delete && flags.delete_shares);
        assert!(hide);
        assert_eq!(query, Query::parse("name=x"));
    }

    #[test]
    fn query_parameter_overrides_header() {
        let (identity, ..) =
            apply_flags("member", &[("X-Auth-All-Projects", "true")], "all_tenants=false").unwrap();
        assert!(!identity.flags.all_projects);
        assert!(apply_flags("member", &[("X-Auth-All-Projects", "false")], "all_projects=true").is_err());
    }

    #[test]
    fn member_may_only_delete_shares_and_hide_counts() {
        let harmless = [("X-Designate-Delete-Shares", "true"), ("OpenStack-DNS-Hide-Counts", "true")];
        assert!(apply_flags("member", &harmless, "").is_ok());
        for header in [
            ("X-Auth-Sudo-Project-ID", "p1"),
            ("X-Auth-All-Projects", "true"),
            ("X-Designate-Edit-Managed-Records", "true"),
            ("X-Designate-Hard-Delete", "true"),
        ] {
            assert!(apply_flags("member", &[header], "").is_err(), "{header:?}");
        }
        let off = [
            ("X-Auth-Sudo-Project-ID", ""),
            ("X-Auth-All-Projects", "maybe"),
            ("X-Designate-Hard-Delete", "0"),
        ];
        assert!(apply_flags("member", &off, "").is_ok());
    }
}
