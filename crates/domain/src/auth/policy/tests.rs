//! Tests of the rule language, policy loading and the effective access of each persona.

use super::*;
use crate::auth::identity::CallerFlags;
use crate::ids::ProjectId;

fn caller(project: &str, roles: &[&str]) -> Identity {
    Identity {
        project: Some(ProjectId::new(project)),
        roles: roles.iter().map(|role| (*role).to_owned()).collect(),
        ..Identity::default()
    }
}

fn policy() -> Policy {
    Policy::defaults().unwrap()
}

/// Evaluates the expression `text` for a caller and a target.
fn allows(text: &str, caller: &Identity, target: &Target<'_>) -> bool {
    Policy::with_overrides([("get_zone", text)]).unwrap().allows(Rule::GetZone, caller, target)
}

fn load_error(text: &str) -> PolicyError {
    Policy::with_overrides([("get_zone", text)]).unwrap_err()
}

fn syntax(text: &str) -> ParseErrorKind {
    match load_error(text) {
        PolicyError::Syntax { source, .. } => source.kind,
        other => panic!("{text}: {other}"),
    }
}

#[test]
fn operator_precedence() {
    let member = caller("p1", &["member"]);
    let own = Target { project_id: Some("p1"), ..Target::default() };
    for (text, expected) in [
        ("@", true),
        ("", true),
        ("!", false),
        ("role:member", true),
        ("role:MEMBER", true),
        ("role:admin", false),
        ("not role:admin", true),
        ("not not role:admin", false),
        // `and` binds tighter: true or (true and false)
        ("@ or @ and !", true),
        ("(@ or @) and !", false),
        ("! and ! or @", true),
        ("not ! and @", true),
        ("NOT ! AND (role:admin OR role:member)", true),
        ("((role:member)and(@))", true),
        ("project_id:%(project_id)s", true),
        ("tenant:%(tenant_id)s", true),
        ("project_id:p1", true),
        ("project_id:'p1'", true),
        ("project_id:p2", false),
        ("rule:owner", true),
        ("rule:admin", false),
        ("is_admin:False", true),
    ] {
        assert_eq!(allows(text, &member, &own), expected, "{text}");
    }
}

#[test]
fn comparisons_with_literals_and_unset_attributes() {
    let anonymous = Identity::default();
    let target = Target { zone_type: Some("PRIMARY"), zone_shared: true, ..Target::default() };
    for (text, expected) in [
        ("'PRIMARY':%(zone_type)s", true),
        ("\"PRIMARY\":%(zone_type)s", true),
        ("'SECONDARY':%(zone_type)s", false),
        ("'a:b c':%(zone_type)s", false),
        ("True:%(zone_shared)s", true),
        ("'True':%(zone_shared)s", true),
        ("False:%(zone_shared)s", false),
        ("None:%(target_project_id)s", true),
        ("None:%(zone_type)s", false),
        // Two unset projects must not compare equal.
        ("project_id:%(project_id)s", false),
        ("True:%(all_tenants)s", false),
    ] {
        assert_eq!(allows(text, &anonymous, &target), expected, "{text}");
    }
    let all = Identity {
        flags: CallerFlags { all_projects: true, ..CallerFlags::default() },
        ..Identity::default()
    };
    assert!(allows("True:%(all_tenants)s", &all, &target));
}

#[test]
fn syntax_errors_report_their_kind() {
    for (text, kind) in [
        ("role:admin or", ParseErrorKind::UnexpectedEnd),
        ("(role:admin", ParseErrorKind::UnexpectedEnd),
        ("role:admin)", ParseErrorKind::Misplaced),
        ("role:admin role:member", ParseErrorKind::Misplaced),
        ("and role:admin", ParseErrorKind::Misplaced),
        ("(@ @)", ParseErrorKind::Misplaced),
        ("admin", ParseErrorKind::NotACheck),
        ("role:", ParseErrorKind::NotACheck),
        ("project_id:a%(project_id)s", ParseErrorKind::NotACheck),
        ("project_id:%(project_id)", ParseErrorKind::NotACheck),
        ("group:x", ParseErrorKind::UnknownKind),
        ("http:a.example", ParseErrorKind::NotACheck),
        ("http:///path", ParseErrorKind::NotACheck),
        ("https://a.example/%(zone_id)", ParseErrorKind::NotACheck),
        ("http://a.example/%(colour)s", ParseErrorKind::UnknownAttribute),
        ("project_id:%(colour)s", ParseErrorKind::UnknownAttribute),
        ("'PRIMARY:%(zone_type)s", ParseErrorKind::Unclosed),
        ("project_id:%(project_id", ParseErrorKind::Unclosed),
    ] {
        assert_eq!(syntax(text), kind, "{text}");
    }
    assert_eq!(syntax(&format!("{}@{}", "(".repeat(1000), ")".repeat(1000))), ParseErrorKind::TooDeep);
    assert_eq!(syntax(&format!("{} @", "not ".repeat(1000))), ParseErrorKind::TooDeep);
}

#[test]
fn remote_checks_short_circuit() {
    let text = "role:admin or (role:member and not http://a.example/%(zone_name)s/%%?all=%(all_tenants)s \
                and https://b.example:8080)";
    let policy = Policy::with_overrides([("get_zone", text)]).unwrap();
    assert!(policy.asks_others() && !Policy::defaults().unwrap().asks_others());
    let target = Target { zone_name: Some("a b.example."), project_id: Some("p2"), ..Target::default() };
    // Returns the decision and the URLs requested. Hosts starting with `yes` allow the request.
    let decide_with = |roles: &[&str], yes: &str| {
        let requested = std::cell::RefCell::new(Vec::new());
        let answers = |question: &Question| {
            requested.borrow_mut().push(question.url.clone());
            Some(Some(question.url.split("//").any(|host| host.starts_with(yes))))
        };
        let decision = policy.judge(Rule::GetZone, &caller("p1", roles), &target, &answers).unwrap();
        (decision == Decision::Allowed, requested.into_inner())
    };
    let (a, b) =
        ("http://a.example/a%20b.example./%?all=False".to_owned(), "https://b.example:8080".to_owned());
    assert_eq!(decide_with(&["admin"], "x"), (true, vec![]));
    assert_eq!(decide_with(&["reader"], "a"), (false, vec![]));
    assert_eq!(decide_with(&["member"], "a"), (false, vec![a.clone()]));
    assert_eq!(decide_with(&["member"], "b"), (true, vec![a.clone(), b]));

    let open = policy.judge(Rule::GetZone, &caller("p1", &["member"]), &target, &|_| None).unwrap_err();
    assert_eq!((open.url, open.rule.as_str()), (a, "get_zone"));
    assert!(open.target.contains("\"project_id\":\"p2\"") && open.credentials.contains("[\"member\"]"));
    assert!(!policy.allows(Rule::GetZone, &caller("p1", &["member"]), &target), "without an answer");
}

#[test]
fn load_rejects_unknown_references_and_cycles() {
    assert_eq!(
        load_error("role:admin or rule:nowhere"),
        PolicyError::UnknownReference { rule: "get_zone".into(), unknown: "nowhere".into() }
    );
    let error = Policy::with_overrides([
        ("a", "rule:b"),
        ("b", "not (role:x and rule:c)"),
        ("c", "@ or rule:a"),
        ("get_zone", "rule:a"),
    ])
    .unwrap_err();
    let PolicyError::Cycle { path } = error else { panic!("{error}") };
    assert_eq!(path.len(), 4);
    assert_eq!(path.first(), path.last());
    assert!(matches!(load_error("rule:get_zone"), PolicyError::Cycle { .. }));
}

#[test]
fn names_are_compared_without_regard_to_case() {
    let target =
        Target { zone_name: Some("CORP.org."), recordset_name: Some("www.corp.org."), ..Target::default() };
    let holds = |text: &str| allows(text, &caller("p1", &["member"]), &target);
    assert!(holds("'corp.org.':%(zone_name)s") && holds("'WWW.corp.org.':%(recordset_name)s"));
    assert!(!holds("'other.org.':%(zone_name)s"));
}

#[test]
fn custom_helper_rules_can_be_referenced() {
    let policy =
        Policy::with_overrides([("dns_team", "role:dns"), ("create_zone", "rule:dns_team")]).unwrap();
    let target = Target::default();
    assert!(policy.allows(Rule::CreateZone, &caller("p1", &["dns"]), &target));
    assert!(!policy.allows(Rule::CreateZone, &caller("p1", &["admin"]), &target));
}

#[test]
fn role_that_no_rule_mentions_gets_a_warning() {
    let roles = ["Member", "DNS", "memebr"].map(str::to_owned);
    let warnings =
        |text: &str| Policy::with_overrides([("create_zone", text)]).unwrap().role_warnings(&roles);
    let found = warnings("role:admin or not role:dns");
    assert!(matches!(found.as_slice(), [one] if one.contains("the role memebr,")), "{found:?}");
    assert_eq!(warnings("@").len(), 2);
    assert_eq!(warnings("http://127.0.0.1/check").len(), 0);
}

#[test]
fn rule_names_are_unique_and_round_trip() {
    for rule in Rule::ALL {
        assert_eq!(rule.name().parse::<Rule>().unwrap(), *rule);
    }
    assert!("colour_zone".parse::<Rule>().is_err());
}

#[test]
fn added_rule_follows_older_rules_unless_overridden() {
    let (member, project) = (caller("p1", &["member"]), ProjectId::new("p1"));
    let target = Target { zone_type: Some("PRIMARY"), ..Target::owned_by(Some(&project)) };
    let is_allowed = |overrides: &[(&str, &str)]| {
        let policy = Policy::with_overrides(overrides.iter().copied()).unwrap();
        policy.judge(Rule::CreateUpdateKey, &member, &target, &|_| None) == Ok(Decision::Allowed)
    };
    assert!(is_allowed(&[]));
    assert!(!is_allowed(&[("delete_recordset", "role:admin")]));
    assert!(!is_allowed(&[("create_update_key", "!")]));
    assert!(is_allowed(&[("delete_recordset", "role:admin"), ("create_update_key", "role:member")]));
}

#[test]
fn system_identity_passes_every_rule() {
    let closed = Policy::with_overrides([("get_zone", "!")]).unwrap();
    assert!(closed.allows(Rule::GetZone, &Identity::system(), &Target::default()));
}

/// Callers in project `p1`: no role, reader, member and admin.
fn personas() -> [Identity; 4] {
    [
        caller("p1", &[]),
        caller("p1", &["reader"]),
        caller("p1", &["member", "reader"]),
        caller("p1", &["admin", "member", "reader"]),
    ]
}

/// Returns whether the rule allows each of the four personas.
fn access(rule: Rule, target: &Target<'_>) -> [bool; 4] {
    personas().map(|persona| policy().allows(rule, &persona, target))
}

const ALL: [bool; 4] = [true; 4];
const READERS: [bool; 4] = [false, true, true, true];
const MEMBERS: [bool; 4] = [false, false, true, true];
const ADMINS: [bool; 4] = [false, false, false, true];

#[test]
fn own_objects_are_read_by_readers_and_written_by_members() {
    let own = Target {
        project_id: Some("p1"),
        zone_type: Some("PRIMARY"),
        recordset_project_id: Some("p1"),
        ..Target::default()
    };
    for rule in
        [Rule::FindZones, Rule::GetZone, Rule::GetZoneNsRecords, Rule::GetRecordset, Rule::FindRecordsets]
    {
        assert_eq!(access(rule, &own), READERS, "{}", rule.name());
    }
    for rule in [
        Rule::CreateZone,
        Rule::UpdateZone,
        Rule::DeleteZone,
        Rule::CreateRecordset,
        Rule::UpdateRecordset,
        Rule::DeleteRecordset,
        Rule::Default,
    ] {
        assert_eq!(access(rule, &own), MEMBERS, "{}", rule.name());
    }
    for rule in [
        Rule::AllTenants,
        Rule::UseSudo,
        Rule::EditManagedRecords,
        Rule::HardDelete,
        Rule::UseLowTtl,
        Rule::AbandonZone,
        Rule::UseBlacklistedZone,
        Rule::CreateTld,
        Rule::CreatePool,
        Rule::FindServiceStatuses,
        Rule::SetQuota,
    ] {
        assert_eq!(access(rule, &own), ADMINS, "{}", rule.name());
    }
    assert_eq!(access(Rule::GetQuotas, &own), READERS);
    assert_eq!(access(Rule::FindZoneTransferRequests, &own), ALL);
    let only_member = caller("p1", &["member"]);
    assert!(!policy().allows(Rule::GetZone, &only_member, &own), "roles are not implied by the service");
}

#[test]
fn other_projects_objects_require_admin() {
    let foreign = Target {
        project_id: Some("p2"),
        zone_type: Some("PRIMARY"),
        recordset_project_id: Some("p2"),
        ..Target::default()
    };
    for rule in
        [Rule::GetZone, Rule::UpdateZone, Rule::CreateRecordset, Rule::DeleteRecordset, Rule::GetQuotas]
    {
        assert_eq!(access(rule, &foreign), ADMINS, "{}", rule.name());
    }
    let mut reader = caller("p1", &["reader"]);
    reader.flags.all_projects = true;
    assert!(policy().allows(Rule::GetQuotas, &reader, &foreign));
    assert_eq!(access(Rule::CountZones, &Target::default()), ADMINS, "no project in the target");
}

#[test]
fn shared_zone_allows_reads_and_member_creates() {
    let shared = Target {
        project_id: Some("p2"),
        zone_type: Some("PRIMARY"),
        zone_shared: true,
        recordset_project_id: Some("p2"),
        ..Target::default()
    };
    assert_eq!(access(Rule::GetZone, &shared), ALL);
    assert_eq!(access(Rule::GetRecordset, &shared), ALL);
    assert_eq!(access(Rule::CreateRecordset, &shared), MEMBERS);
    assert_eq!(access(Rule::UpdateRecordset, &shared), ADMINS, "the owner's recordset");
    let mine = Target { recordset_project_id: Some("p1"), ..shared };
    assert_eq!(access(Rule::UpdateRecordset, &mine), MEMBERS, "the caller's own recordset");
    assert_eq!(access(Rule::UpdateZone, &shared), ADMINS);
    assert_eq!(access(Rule::GetZoneNsRecords, &shared), ADMINS);
}

#[test]
fn secondary_zone_recordsets_require_admin() {
    let secondary = Target {
        project_id: Some("p1"),
        zone_type: Some("SECONDARY"),
        recordset_project_id: Some("p1"),
        ..Target::default()
    };
    for rule in [Rule::CreateRecordset, Rule::UpdateRecordset, Rule::DeleteRecordset] {
        assert_eq!(access(rule, &secondary), ADMINS, "{}", rule.name());
    }
}

#[test]
fn transfer_is_restricted_to_its_target_if_set() {
    let to_me = Target { project_id: Some("p2"), target_project_id: Some("p1"), ..Target::default() };
    let to_another = Target { target_project_id: Some("p3"), ..to_me };
    let untargeted = Target { target_project_id: None, ..to_me };
    assert_eq!(access(Rule::GetZoneTransferRequest, &to_me), ALL);
    assert_eq!(access(Rule::CreateZoneTransferAccept, &to_another), ADMINS);
    assert_eq!(access(Rule::GetZoneTransferRequest, &untargeted), ALL);
    // The new owner needs the member role to manage the zone.
    assert_eq!(access(Rule::CreateZoneTransferAccept, &untargeted), MEMBERS);
    assert_eq!(access(Rule::CreateZoneTransferAccept, &to_me), MEMBERS);
}
