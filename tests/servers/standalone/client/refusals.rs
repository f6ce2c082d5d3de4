//! How the commands word the API's refusals.

use super::Shell;

#[test]
fn errors_name_no_python_exception() {
    let shell = Shell::new();
    shell.run(0, "zone create example.org");
    shell.expect(1, "zone create example.net --email nobody", "invalid_object: nobody is not an email");
    shell.expect(1, "token create a --zone example.org --types TEXT", "invalid_object: 'TEXT' in types");
}

#[test]
fn refused_export_names_the_role() {
    let mut shell = Shell::new();
    shell.run(0, "zone create example.org");
    shell.token = shell.run(0, "token create monitor --roles reader").trim().to_owned();
    shell.expect(1, "zone export example.org", "needs the role member");
    shell.expect(1, "zone export --all zones", "needs the role member");
    shell.expect(0, "record list example.org", "SOA");
}
