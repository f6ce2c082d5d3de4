//! The `none` strategy: reads the caller's identity from unverified headers.
//!
//! Invariants:
//! - Absent headers take Designate's no-auth defaults (an admin).
//! - An empty project header means no project, and an empty roles header no roles.
//! - `OpenStack-System-Scope: all` gives system scope and no project.
//! - A header with invalid UTF-8 is never treated as absent.

use std::borrow::Cow;

use actix_web::http::header::HeaderMap;
use ordain_domain::auth::identity::{Identity, TokenScope};
use ordain_domain::ids::ProjectId;

pub(crate) fn claimed(headers: &HeaderMap) -> Identity {
    let or_default =
        |name, default: &'static str| header(headers, name).unwrap_or(Cow::Borrowed(default)).into_owned();
    let roles = or_default("x-roles", "admin");
    let is_system = header(headers, "openstack-system-scope").is_some_and(|scope| scope == "all");
    Identity {
        user: Some(or_default("x-auth-user-id", "noauth-user")),
        project: Some(or_default("x-auth-project-id", "noauth-project"))
            .filter(|project| !project.is_empty() && !is_system)
            .map(ProjectId::new),
        roles: roles.split(',').map(str::trim).filter(|role| !role.is_empty()).map(str::to_owned).collect(),
        scope: if is_system { TokenScope::System } else { TokenScope::Project },
        ..Identity::default()
    }
}

/// Returns a header value, decoded as lossy UTF-8.
pub(crate) fn header<'h>(headers: &'h HeaderMap, name: &str) -> Option<Cow<'h, str>> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()))
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;
    use actix_web::test::TestRequest;

    use super::*;

    fn of(headers: &[(&'static str, &'static str)]) -> Identity {
        let request =
            headers.iter().fold(TestRequest::get(), |request, header| request.insert_header(*header));
        claimed(request.to_http_request().headers())
    }

    #[test]
    fn headers_set_user_project_and_roles() {
        let default = of(&[]);
        assert_eq!(default.project, Some(ProjectId::new("noauth-project")));
        assert!(default.has_role("admin") && !default.system);
        let named =
            of(&[("X-Auth-User-ID", "u"), ("X-Auth-Project-ID", "p"), ("X-Roles", "member, reader,")]);
        assert_eq!((named.user.as_deref(), named.project), (Some("u"), Some(ProjectId::new("p"))));
        assert_eq!(named.roles, ["member", "reader"]);
        let empty = of(&[("X-Auth-Project-ID", ""), ("X-Roles", "")]);
        assert_eq!((empty.project, empty.roles.len()), (None, 0));
        let system = of(&[("X-Auth-Project-ID", "p"), ("OpenStack-System-Scope", "all")]);
        assert_eq!((system.project, system.scope), (None, TokenScope::System));
    }
    #[test]
    fn non_ascii_headers_do_not_fall_back_to_defaults() {
        let named = of(&[("X-Auth-Project-ID", "größe"), ("X-Roles", "lesère,reader")]);
        assert_eq!(named.project, Some(ProjectId::new("größe")));
        assert_eq!(named.roles, ["lesère", "reader"]);
        let garbage = TestRequest::get()
            .insert_header(("X-Roles", HeaderValue::from_bytes(b"\xff").unwrap()))
            .to_http_request();
        assert!(!claimed(garbage.headers()).has_role("admin"));
    }
}
