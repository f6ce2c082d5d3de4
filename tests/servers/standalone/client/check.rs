//! Warnings on the command line, `$INCLUDE`, and files without an SOA record.

use std::process::Command;

use super::Shell;
use crate::support::part::program;

const SOA: &str = "$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n";

impl Shell {
    fn write(&self, file: &str, text: &str) {
        let path = self.folder.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
}

#[test]
fn every_command_prints_every_warning_and_can_fail_on_them() {
    let shell = Shell::new();
    shell.write("zones/example.org", &format!("{SOA}$GENERATE 1-150 h$ CNAME gone\n"));
    shell.write("zones/more/example.net.zone", &format!("{SOA}www A 192.0.2.1\n"));
    shell.write("zones/README", "Each file needs an SOA record. Try:\ndig +short SOA example.org\n");
    let count = |code: i32, command: &str| shell.run(code, command).matches("[dangling_cname]").count();
    assert_eq!(count(0, "zone check zones"), 150);
    shell.expect(
        0,
        "zone check zones --fail-on-warnings --allow dangling_cname",
        "example.net. can be imported",
    );
    shell.run(2, "zone check zones --allow dangling");
    for command in ["check zones", "import zones/example.org", "apply zones/example.org"] {
        assert_eq!(count(1, &format!("zone {command} --fail-on-warnings")), 150, "{command}");
    }
    for command in ["import", "apply"] {
        // Once on standard error, and once in the JSON.
        assert_eq!(count(1, &format!("zone {command} zones/example.org --fail-on-warnings --json")), 300);
    }
    shell.expect(1, "zone show example.org", "there is no zone");

    for command in ["import zones/example.org", "apply zones/example.org", "check --hosted"] {
        assert_eq!(count(0, &format!("zone {command}")), 150, "{command}");
    }
    shell.run(1, "zone check --hosted example.org --fail-on-warnings");
    shell.run(0, "record add example.org gone TXT v=spf1~mx~-all");
    shell.expect(0, "zone check --hosted example.org --fail-on-warnings", "warnings: 0");
    shell.expect(0, "record add example.org gone TXT v=spf1~a~-all", "[two_spf_policies]");
}

#[test]
fn included_files_are_decoded_like_the_main_file() {
    let shell = Shell::new();
    let write = |file: &str, bytes: &[u8]| std::fs::write(shell.folder.path().join(file), bytes).unwrap();
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    write("example.org.zone", &utf16(&format!("\u{feff}{SOA}$INCLUDE latin1\r\n$INCLUDE marked\r\n")));
    write("latin1", b"a TXT \"caf\xe9\" ; caf\xe9\r\n$GENERATE 1-1 g$ TXT \xe9$\r\n");
    write("marked", "\u{feff}b TXT \"café\"\r\n".as_bytes());
    shell.run(0, "zone import example.org.zone");
    // The data as `named-compilezone` writes it.
    let records = "a TXT \"caf\\233\"\ng1 TXT \"\\2331\"\nb TXT \"caf\\195\\169\"\n";
    shell.write("example.org.zone", &format!("{SOA}{records}"));
    shell.expect(0, "zone apply example.org.zone --exit-code", "3 unchanged");

    write("marked", &utf16("b TXT \"café\"\r\n"));
    shell.write("example.org.zone", &format!("{SOA}$INCLUDE marked\n"));
    shell.expect(1, "zone apply example.org.zone", "UTF-16 without a byte order mark");
}

#[test]
fn included_files_are_read_here_and_keep_their_lines() {
    let shell = Shell::new();
    shell.write("zones/example.org.zone", &format!("{SOA}$INCLUDE parts/hosts.zone lab\nwww A 192.0.2.1\n"));
    shell.write("zones/parts/hosts.zone", "a A 192.0.2.2\nb CNAME c\n");
    let checked = shell.run(0, "zone check zones");
    assert!(
        checked.contains("line 2 of hosts.zone: b.lab.example.org.") && checked.lines().count() == 2,
        "{checked}"
    );
    shell.expect(0, "zone import zones/example.org.zone", "line 2 of hosts.zone: b.lab.example.org.");
    shell.expect(0, "zone apply zones/example.org.zone --exit-code", "3 unchanged");

    shell.write("secret", "private words\n");
    shell.write("zones/parts/hosts.zone", "$INCLUDE ../../secret\n");
    let refused = shell.run(1, "zone apply zones/example.org.zone");
    assert!(refused.contains("outside the zone file's folder") && !refused.contains("words"), "{refused}");
    shell.expect(1, "zone check zones/example.org.zone --include-root .", "line 1 of secret: 'words'");
}

#[test]
fn standard_input_includes_only_files_below_the_include_root() {
    let shell = Shell::new();
    shell.write("given", &format!("$ORIGIN example.org.\n{SOA}$INCLUDE private/hosts\n"));
    shell.write("private/hosts", "a A 192.0.2.2\n");
    let check = |options: &[&str]| {
        let given = std::fs::File::open(shell.folder.path().join("given")).unwrap();
        let mut command = Command::new(program());
        command.args(["zone", "check", "-"]).args(options).env_clear();
        command.current_dir(shell.folder.path()).stdin(given).output().unwrap()
    };
    let refused = check(&[]);
    let message = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && message.contains("allow it with --include-root"), "{refused:?}");
    assert!(check(&["--include-root", "."]).status.success());
}

#[test]
fn include_root_is_advised_only_for_a_relative_name() {
    let shell = Shell::new();
    for (name, is_advised) in [("missing", true), ("/nonexistent/missing", false)] {
        shell.write("example.org.zone", &format!("$ORIGIN example.org.\n{SOA}$INCLUDE {name}\n"));
        let refused = shell.run(1, "zone check example.org.zone");
        assert!(refused.contains("there is no file"), "{refused}");
        assert_eq!(refused.contains("--include-root"), is_advised, "{refused}");
    }
}

#[test]
fn file_without_soa_is_imported_but_not_applied() {
    let shell = Shell::new();
    shell.write("example.org.txt", "www 300 A 192.0.2.1\n");
    shell.write("example.net.txt", "; Transfer failed.\n");
    shell.expect(0, "zone import example.org.txt --wait", "the file has no SOA record");
    assert_eq!(shell.json("zone show example.org")["email"], "hostmaster@example.org");
    shell.expect(1, "zone apply example.org.txt", "An SOA record is required");
    shell.expect(1, "zone import example.net.txt", "An SOA record is required");
}

#[test]
fn aliases_of_powerdns_lose_no_address_without_a_warning() {
    let shell = Shell::new();
    let records = "pin ALIAS both.example.\npin A 192.0.2.200\n@ TYPE65401 \\# 11 0161076578616d706c6500\n";
    shell.write("example.org", &format!("{SOA}{records}"));
    for expected in ["line 4: pin.example.org. A does not last", "ALIAS a.example.", "[powerdns_alias]"] {
        shell.expect(1, "zone check example.org --fail-on-warnings", expected);
    }
    shell.write(
        "example.org",
        &format!("{SOA}pin A 192.0.2.200\n; ordain-alias: pin 60 IN ALIAS both.example.\n"),
    );
    assert!(!shell.run(0, "zone check example.org").contains("does not last"));
}

#[test]
fn zone_is_not_named_by_a_later_origin_nor_by_a_fragment_and_a_broken_one_is_not_skipped() {
    let shell = Shell::new();
    shell.write("zones/soa.include", SOA);
    shell.write("zones/example.org.zone", "$INCLUDE soa.include\n$ORIGIN lab.example.org.\nh A 192.0.2.1\n");
    shell.expect(0, "zone apply zones/example.org.zone", "example.org.  CREATED");
    shell.expect(0, "record list example.org --type A", "h.lab.example.org.");

    shell.write("hosts.include", "h 60 A 192.0.2.1\n");
    shell.expect(1, "zone import hosts.include", "An SOA record is required");
    shell.write("zones/db.example.net", "@ SOA ns.example. a.example. ( 1 2 3 4 5\n");
    shell.expect(1, "zone check zones", "db.example.net cannot be imported");
}

#[test]
fn warnings_that_only_the_server_knows_fail_a_job_too() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org --ttl 60 --email a@example.org");
    shell.run(0, "record set example.org mail CNAME mx.example.net");
    shell.write("example.org.zone", &format!("{SOA}@ MX 10 mail\n"));
    let apply = "zone apply example.org.zone --no-delete --allow file";
    shell.expect(1, &format!("{apply} --fail-on-warnings"), "[target_is_cname]");
    assert_eq!(shell.json("record list example.org --type MX"), serde_json::json!([]));
    assert!(shell.json(apply)[0]["warnings"].to_string().contains("[target_is_cname]"));
}

#[test]
fn files_that_are_applied_together_are_judged_together() {
    let shell = Shell::new();
    let write = |hosts: &str, target: &str| {
        shell.write("example.net.zone", &format!("{SOA}@ TXT hosts\n{hosts}\n"));
        shell.write("example.org.zone", &format!("{SOA}www CNAME {target}\n"));
    };
    let apply = |files: &str| format!("zone apply {files} --fail-on-warnings --allow file");
    let forward = apply("example.net.zone example.org.zone");
    let backward = apply("example.org.zone example.net.zone");
    write("lb1 A 192.0.2.1", "lb1.example.net.");
    shell.run(0, &forward);
    for (command, host) in [(&forward, "lb2"), (&backward, "lb3")] {
        write(&format!("{host} A 192.0.2.1\nspare A 192.0.2.2"), &format!("{host}.example.net."));
        shell.run(0, &format!("{command} --dry-run"));
        shell.run(0, command);
    }
    // A target that never exists, and one that exists until the other file is applied.
    for (hosts, target) in
        [("lb4 A 192.0.2.1", "lb5.example.net."), ("lb3 A 192.0.2.1", "spare.example.net.")]
    {
        write(hosts, target);
        for command in [&forward, &backward] {
            shell.expect(1, &format!("{command} --dry-run"), "[missing_in_other_zone]");
            shell.expect(1, command, "2 of 2 files failed");
        }
    }
    shell.expect(0, "record list example.org --type CNAME", "lb3.example.net.");
    shell.expect(0, "record list example.net --type A", "spare.example.net.");
}

#[test]
fn no_break_spaces_and_an_empty_pem_file_are_named() {
    let shell = Shell::new();
    shell.write("example.org", &format!("{SOA}www\u{a0}A\u{a0}192.0.2.1\n"));
    shell.expect(1, "zone check example.org", "line 3: no-break spaces");
    shell.write("key.pem", "");
    shell.expect(1, "zone import example.org --key key.pem", "key.pem is not in PEM format");
}

#[test]
fn included_file_that_is_given_too_becomes_no_zone() {
    let shell = Shell::new();
    shell.write("corp.example.zone", &format!("{SOA}$INCLUDE lab.corp.example.zone\n"));
    shell.write("lab.corp.example.zone", "pc1.lab 60 A 192.0.2.1\n");
    for command in ["check", "import", "apply"] {
        let command = format!("zone {command} corp.example.zone lab.corp.example.zone");
        shell.expect(0, &command, "lab.corp.example.zone: not a zone of its own");
    }
    shell.expect(0, "record list corp.example --type A", "pc1.lab.corp.example.");
    shell.write("corp.example.zone", "$INCLUDE missing\n$INCLUDE lab.corp.example.zone\n");
    shell.expect(1, "zone import corp.example.zone lab.corp.example.zone", "another file may include it");
    shell.expect(1, "zone show lab.corp.example", "there is no zone");
}

#[test]
fn shared_header_becomes_no_zone_but_an_included_zone_does() {
    let shell = Shell::new();
    shell.write("soa.inc", SOA);
    shell.write("db.example.org", "$INCLUDE soa.inc\nwww A 192.0.2.1\n");
    shell.write("db.example.net", "$INCLUDE db.example.org\n");
    shell.expect(0, "zone import db.example.net db.example.org soa.inc", "soa.inc: not a zone of its own");
    shell.expect(1, "zone show soa.inc", "there is no zone");
    assert_eq!(shell.json("zone list").as_array().unwrap().len(), 2);
}

#[test]
fn zone_file_may_be_a_link_only_to_what_it_could_include() {
    let shell = Shell::new();
    shell.write("private/db", SOA);
    shell.write("zones/common/db", SOA);
    for (target, link) in [("../private/db", "zones/example.org"), ("common/db", "zones/example.net")] {
        std::os::unix::fs::symlink(target, shell.folder.path().join(link)).unwrap();
    }
    for command in ["check", "import", "apply"] {
        shell.expect(1, &format!("zone {command} zones/example.org"), "a link to a file outside its folder");
    }
    shell.run(0, "zone import zones/example.net");
    shell.run(0, "zone import zones/example.org --include-root private");
}
