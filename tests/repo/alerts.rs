//! The severity of a problem's alert is its level in the manual, whose table is generated from the checks.

#[test]
fn critical_problems_raise_critical_alerts() {
    let read =
        |file: &str| std::fs::read_to_string(format!("{}/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let manual = read("docs/reference/diagnostics.md");
    let rows = manual.lines().filter_map(|row| row.strip_prefix("| `")?.split_once("` | CRITICAL |"));
    let critical = Vec::from_iter(rows.map(|(check, _)| check)).join("|");
    let rules = read("packaging/monitoring/alerts.yaml");
    for (operator, severity) in [("=~", "severity: critical"), ("!~", "severity: warning")] {
        let selector = format!("ordain_findings{{check{operator}\"{critical}\"}}");
        let has_rule =
            rules.split("- alert:").any(|rule| rule.contains(&selector) && rule.contains(severity));
        assert!(has_rule, "alerts.yaml needs a rule for {selector} with {severity}");
    }
}
