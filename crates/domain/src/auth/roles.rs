//! The three standard roles, and which of them imply others.
//!
//! Invariants: implied roles are added when a token is created, so a token's roles never change afterwards.

/// The standard roles. Each implies those after it, as in Keystone.
pub(crate) const STANDARD: [&str; 3] = ["admin", "member", "reader"];

/// Returns `roles` followed by the roles that they imply, without duplicates.
#[must_use]
pub fn with_implied(roles: &[String]) -> Vec<String> {
    let implied = STANDARD.into_iter().skip_while(|standard| !contains(roles, standard));
    let mut all: Vec<String> = Vec::new();
    for role in roles.iter().map(String::as_str).chain(implied) {
        if !contains(&all, role) {
            all.push(role.to_owned());
        }
    }
    all
}

/// The roles of a new token whose creator has `held`: those that are `wanted`, or else all but `admin`.
///
/// # Errors
/// Returns a wanted role that the creator lacks.
pub fn delegated<'w>(held: &[String], wanted: Option<&'w [String]>) -> Result<Vec<String>, &'w str> {
    let mut held = with_implied(held);
    let Some(wanted) = wanted else {
        held.retain(|role| !role.eq_ignore_ascii_case("admin"));
        return Ok(held);
    };
    // The creator's spelling is kept, because a `roles:` check in a policy compares case.
    let own = |role: &'w String| {
        held.iter().find(|own| own.eq_ignore_ascii_case(role)).cloned().ok_or(role.as_str())
    };
    Ok(with_implied(&wanted.iter().map(own).collect::<Result<Vec<_>, _>>()?))
}

/// Whether the holder of `held` has each of `roles`, directly or by implication.
pub(crate) fn are_within(roles: &[String], held: &[String]) -> bool {
    let held = with_implied(held);
    roles.iter().all(|role| contains(&held, role))
}

fn contains(roles: &[String], role: &str) -> bool {
    roles.iter().any(|one| one.eq_ignore_ascii_case(role))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn admin_implies_member_and_member_implies_reader() {
        for (given, all) in [
            ("admin", "admin member reader"),
            ("dns Member", "dns Member reader"),
            ("reader admin reader", "reader admin member"),
            ("reader", "reader"),
            ("dns", "dns"),
        ] {
            assert_eq!(with_implied(&list(given)), list(all));
        }
    }

    #[test]
    fn token_gets_no_role_that_its_creator_lacks() {
        assert_eq!(delegated(&list("admin dns"), None), Ok(list("dns member reader")));
        assert_eq!(delegated(&list("admin"), Some(&list("member"))), Ok(list("member reader")));
        assert_eq!(delegated(&list("member dns"), Some(&list("DNS"))), Ok(list("dns")));
        assert_eq!(delegated(&list("member"), Some(&list("reader Admin"))), Err("Admin"));
    }
}
