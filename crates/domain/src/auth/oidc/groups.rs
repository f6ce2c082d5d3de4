//! Maps a user's groups to projects and roles.
//!
//! Invariant: the pattern yields only `member` and `reader`. Anyone who can create a group chooses its name, and
//! `admin` applies to all projects.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

/// The API accepts no longer project id for shares, transfers and pools.
pub const MAX_PROJECT_CHARS: usize = 36;
/// The first is the role of a pattern without `{role}`.
const PATTERN_ROLES: [&str; 2] = ["member", "reader"];

/// Gives the members of one group roles in one project.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupMapping {
    pub group: String,
    pub project: String,
    pub roles: Vec<String>,
}

/// Whether `pattern` has `{project}` once, `{role}` at most once, and no other braces.
pub fn is_pattern(pattern: &str) -> bool {
    let rest = pattern.replacen("{project}", "-", 1).replacen("{role}", "-", 1);
    pattern.contains("{project}") && !rest.contains(['{', '}'])
}

/// Returns the roles in each project. The pattern applies to the groups that `listed` does not name.
pub fn projects<'a>(
    groups: &'a BTreeSet<String>,
    listed: &'a [GroupMapping],
    pattern: Option<&str>,
) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    let mut projects = BTreeMap::<_, BTreeSet<_>>::new();
    for mapping in listed.iter().filter(|mapping| groups.contains(&mapping.group)) {
        projects
            .entry(mapping.project.as_str())
            .or_default()
            .extend(mapping.roles.iter().map(String::as_str));
    }
    let others = groups.iter().filter(|group| listed.iter().all(|mapping| mapping.group != **group));
    for (project, role) in others.filter_map(|group| by_pattern(pattern?, group)) {
        projects.entry(project).or_default().insert(role);
    }
    projects
}

fn by_pattern<'a>(pattern: &str, group: &'a str) -> Option<(&'a str, &'static str)> {
    PATTERN_ROLES.into_iter().find_map(|role| {
        let pattern = pattern.replace("{role}", role);
        let (before, after) = pattern.split_once("{project}")?;
        let project = group.strip_prefix(before)?.strip_suffix(after)?;
        is_plain_project(project).then_some((project, role))
    })
}

/// Whether the id needs no escaping in a path or a header.
fn is_plain_project(id: &str) -> bool {
    id.len() <= MAX_PROJECT_CHARS
        && id.starts_with(|c: char| c.is_ascii_alphanumeric())
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_yields_only_plain_projects_and_never_admin() {
        let of = |group| by_pattern("dns-{project}-{role}", group);
        assert_eq!(of("dns-web-shop-member"), Some(("web-shop", "member")));
        assert_eq!(of("dns-admin-reader"), Some(("admin", "reader")));
        let (longest, too_long) =
            (format!("dns-{}-member", "p".repeat(36)), format!("dns-{}-member", "p".repeat(37)));
        assert!(of(&longest).is_some());
        for group in [
            "dns-web-admin",
            "dns-web-Admin",
            "dns-web-member,admin",
            "dns-web-service",
            "dns--member",
            "dns-member",
            "dns-..-member",
            "dns-a/b-member",
            "dns-größe-member",
            "xdns-web-member",
            &too_long,
        ] {
            assert_eq!(of(group), None, "{group}");
        }
        assert_eq!(by_pattern("/dns/{role}/{project}", "/dns/reader/web"), Some(("web", "reader")));
        assert_eq!(by_pattern("dns-{project}", "dns-web-admin"), Some(("web-admin", "member")));
    }

    #[test]
    fn pattern_needs_one_project() {
        assert!(["{project}", "{role}@{project}"].into_iter().all(is_pattern));
        let invalid = ["dns-{role}", "{project}{project}", "{project}{role}{role}", "{project}-{rol}"];
        assert!(!invalid.into_iter().any(is_pattern));
    }

    #[test]
    fn roles_add_up_per_project_and_a_listed_group_skips_the_pattern() {
        let mapping = |group: &str, project: &str, role: &str| GroupMapping {
            group: group.into(),
            project: project.into(),
            roles: vec![role.into()],
        };
        let listed = [
            mapping("dns-ops", "web", "admin"),
            mapping("dns-ops", "b", "reader"),
            mapping("x", "c", "admin"),
        ];
        let groups = BTreeSet::from(["dns-ops", "dns-web", "X"].map(String::from));
        let expected = [("b", BTreeSet::from(["reader"])), ("web", BTreeSet::from(["admin", "member"]))];
        assert_eq!(projects(&groups, &listed, Some("dns-{project}")), BTreeMap::from(expected));
    }
}
