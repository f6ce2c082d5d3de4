//! `ordain doctor` and `ordain config check --services` on a single process.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::Command;

use hickory_proto::op::Message;
use hickory_proto::rr::{RData, Record, RecordType};
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::doctor::Diagnosis;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure};
use crate::support::wait::LIMIT;

fn ordain(folder: &Path, arguments: &str) -> Command {
    let mut command = Command::new(program());
    command.args(arguments.split(' ')).current_dir(folder).env_clear();
    command
}

fn doctor(folder: &Path, options: &str) -> Diagnosis {
    Diagnosis::of(&mut ordain(folder, &format!("doctor {options}")))
}

/// The exit code, and stderr followed by stdout.
fn check(folder: &Path, options: &str) -> (i32, String) {
    let output = ordain(folder, &format!("config check {options}")).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stderr, output.stdout].concat()).unwrap())
}

/// Every file with its content, and every folder.
fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(contents(&path));
        }
        found.insert(path.clone(), std::fs::read(path).unwrap_or_default());
    }
    found
}

fn create_zone(server: &Server, name: &str) -> String {
    let zone = server.post("/v2/zones", json!({"name": name, "email": "a@example.org"})).is(202);
    let path = format!("/v2/zones/{}", zone.id());
    server.until_status(&path, "ACTIVE");
    path
}

pub(crate) fn native_pool(names: &[&str], port: u16) -> String {
    let records: Vec<_> = names.iter().map(|name| json!({"hostname": name, "priority": 1})).collect();
    let servers = json!([{"host": "127.0.0.1", "port": port}]);
    json!([{"name": "default", "ns_records": records, "nameservers": servers, "targets": [{"type": "native"}]}])
        .to_string()
}

#[test]
fn no_file_is_created_or_changed() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    configure(folder, free_port(), free_port(), "");
    let before = contents(folder);
    doctor(folder, "--config ordain.toml").expect_clean().skips("database", "will migrate it");
    let mut fixed_schema = ordain(folder, "doctor --config ordain.toml");
    Diagnosis::of(fixed_schema.env("ORDAIN__DATABASE__MIGRATE", "false")).finds(
        "database",
        "no schema",
        "db migrate",
    );
    assert!(contents(folder) == before);

    assert!(ordain(folder, "db migrate --config ordain.toml").output().unwrap().status.success());
    let before = contents(folder);
    doctor(folder, "--config ordain.toml")
        .expect_clean()
        .passes("database", "has schema version")
        .skips("deployment", "has not been started");
    assert!(contents(folder) == before);

    std::fs::write(folder.join("ordain.db"), "not a database, but long enough to be read as one").unwrap();
    doctor(folder, "--config ordain.toml").finds("database", "not a database", "[database] url");
}

#[test]
fn dev_process_has_no_findings() {
    let folder = tempfile::tempdir().unwrap();
    let (server, folder) = (Server::dev(folder.path()), folder.path());
    doctor(folder, "--data-dir data").expect_clean().skips("NS names", "placeholder");
    create_zone(&server, "example.org.");
    doctor(folder, "--data-dir data").expect_clean().passes("name server", "authoritative for example.org.");
    let text = String::from_utf8(ordain(folder, "doctor --data-dir data").output().unwrap().stdout).unwrap();
    assert!(text.contains("\nok       database: ") && text.contains("\nno problems, "), "{text}");
}

#[test]
fn ns_names_need_addresses_and_a_native_pool_the_port_of_mdns() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let names = ["ns1.example.org.", "ns2.wild.example.org."];
    let mut server = Server::serve(folder, "", |port| native_pool(&names, port));
    let recordsets = create_zone(&server, "example.org.") + "/recordsets";
    let diagnosis = doctor(folder, "--config ordain.toml");
    for name in names {
        diagnosis.finds("NS names", &format!("{name} has no A or AAAA record"), "A ADDRESS --replace");
    }
    for (name, kind, address) in [(names[0], "AAAA", "2001:db8::1"), ("*.example.org.", "A", "192.0.2.1")] {
        server.post(&recordsets, json!({"name": name, "type": kind, "records": [address]})).is(202);
    }
    doctor(folder, "--config ordain.toml")
        .expect_clean()
        .passes("NS names", "in the zone example.org.")
        .passes("listeners", "/udp is held by the service's own user");

    let mut listed: serde_json::Value =
        serde_json::from_str(&native_pool(&names, server.dns().port)).unwrap();
    for (address, remedy) in [
        ("192.0.2.53", "ordain record delete example.org. ns1.example.org. AAAA"),
        ("2001:db8::53", "ordain record set example.org. ns1.example.org. AAAA 2001:db8::53"),
    ] {
        listed[0]["attributes"] = json!({"ns_addresses_1": format!("ns1.example.org. {address}")});
        std::fs::write(folder.join("listed.yaml"), listed.to_string()).unwrap();
        let problem = format!("has the address 2001:db8::1 in this zone, but is at {address}");
        Diagnosis::of(
            ordain(folder, "doctor --config ordain.toml").env("ORDAIN__POOLS__FILE", "listed.yaml"),
        )
        .finds("NS names", &problem, remedy);
    }

    // The pool file is checked before it is applied.
    std::fs::write(folder.join("moved.yaml"), native_pool(&names, free_port().port())).unwrap();
    let moved = |arguments| {
        let mut command = ordain(folder, arguments);
        command.env("ORDAIN__POOLS__FILE", "moved.yaml");
        command
    };
    Diagnosis::of(&mut moved("doctor --config ordain.toml")).finds(
        "transfers",
        "mdns listens on",
        "[mdns] listen",
    );
    let warned = moved("config check --config ordain.toml").output().unwrap();
    assert!(String::from_utf8_lossy(&warned.stderr).contains("but mdns listens on"), "{warned:?}");

    server.kill();
    doctor(folder, "--config ordain.toml").expect_clean().skips("name server", "not running");
}

/// Starts a resolver that knows only the address of `known`.
fn resolver(known: &'static str) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let (at, mut buffer) = (socket.local_addr().unwrap(), [0; 512]);
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    std::thread::spawn(move || {
        while let Ok((length, from)) = socket.recv_from(&mut buffer) {
            let query = Message::from_vec(&buffer[..length]).unwrap();
            let (mut response, question) =
                (Message::response(query.metadata.id, query.metadata.op_code), &query.queries[0]);
            response.metadata.recursion_available = true;
            response.add_query(question.clone());
            if question.name().to_ascii().eq_ignore_ascii_case(known)
                && question.query_type() == RecordType::A
            {
                let address = RData::A(Ipv4Addr::new(192, 0, 2, 1).into());
                response.add_answer(Record::from_rdata(question.name().clone(), 60, address));
            }
            socket.send_to(&response.to_vec().unwrap(), from).unwrap();
        }
    });
    at
}

#[test]
fn ns_names_elsewhere_are_looked_up_only_through_the_configured_resolvers() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, names) = (folder.path(), ["ns1.elsewhere.test.", "ns2.elsewhere.test."]);
    let _server = Server::serve(folder, "", |port| native_pool(&names, port));
    let resolver = resolver(names[0]).to_string();
    for section in ["DELEGATION", "DNSSEC", "ALIAS"] {
        let mut command = ordain(folder, "doctor --config ordain.toml");
        Diagnosis::of(command.env(format!("ORDAIN__{section}__RESOLVERS"), &resolver))
            .passes("NS names", "ns1.elsewhere.test. has an address")
            .finds(
                "NS names",
                &format!("it has no A or AAAA record (asked {resolver})"),
                "where its zone is hosted",
            );
    }
}

#[test]
fn wildcard_gives_no_address_to_an_ns_name_below_a_closer_name_or_a_dname() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let names = ["ns1.dns.example.org.", "ns2.old.example.org.", "ns3.empty.example.org."];
    let server = Server::serve(folder, "", |port| native_pool(&names, port));
    let recordsets = create_zone(&server, "example.org.") + "/recordsets";
    for (name, kind, data) in [
        ("*.example.org.", "A", "192.0.2.1"),
        ("dns.example.org.", "A", "192.0.2.2"),
        ("other.empty.example.org.", "A", "192.0.2.3"),
        ("old.example.org.", "DNAME", "new.example.org."),
    ] {
        server.post(&recordsets, json!({"name": name, "type": kind, "records": [data]})).is(202);
    }
    let diagnosis = doctor(folder, "--config ordain.toml");
    for name in names {
        diagnosis.finds("NS names", &format!("{name} has no A or AAAA record"), "change `ns_records`");
    }
}

#[test]
fn listeners_need_an_address_of_the_host_and_a_port_of_their_own() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, api) = (folder.path(), free_port());
    configure(folder, api, "192.0.2.53:53".parse().unwrap(), &format!("health.listen = ['{api}']\n"));
    doctor(folder, "--config ordain.toml")
        .passes("listeners", &format!("[api] listen {api}/tcp is free"))
        .finds("listeners", "192.0.2.53:53 cannot be bound", "[mdns] listen")
        .finds("listeners", "overlaps [api] listen", "its own port");
}

#[test]
fn master_of_another_deployment_is_recognised() {
    let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (own, other) = (own.path(), Server::dev(other.path()));
    let server = Server::serve(own, "", |port| {
        let masters = [port, other.dns().port].map(|port| json!({"host": "127.0.0.1", "port": port}));
        let records = json!([{"hostname": "ns1.ordain.test.", "priority": 1}]);
        let targets = json!([{"type": "fake", "masters": masters}]);
        json!([{"name": "default", "ns_records": records, "nameservers": [masters[0]], "targets": targets}])
            .to_string()
    });
    let zone = create_zone(&server, "example.org.");
    doctor(own, "--config ordain.toml")
        .passes("masters", &format!("{} serves the current serial", server.dns()))
        .finds("masters", &format!("{} does not serve example.org.", other.dns()), "`masters`");

    let twin = other.until_status(&create_zone(&other, "example.org."), "ACTIVE");
    if twin["serial"] == server.until_status(&zone, "ACTIVE")["serial"] {
        server.patch(&zone, json!({"ttl": 60})).is(202);
        server.until_status(&zone, "ACTIVE");
    }
    doctor(own, "--config ordain.toml").finds("masters", "but this deployment has", "`masters`");
}

#[test]
fn certificates_and_open_authentication_are_checked() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let openssl = |arguments: &str| {
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let authority = "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\n\
                     unique_subject=no\npolicy=any\nx509_extensions=v3\n[any]\ncommonName=supplied\n\
                     [v3]\nbasicConstraints=CA:false\n";
    for (name, text) in [("ca.conf", authority), ("index", ""), ("serial", "01\n")] {
        std::fs::write(folder.join(name), text).unwrap();
    }
    for key in ["other", "key"] {
        openssl(&format!(
            "req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=t -keyout {key} -out csr"
        ));
    }
    let day = |offset: i64| {
        (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24 * offset)).strftime("%Y%m%d%H%M%SZ")
    };
    for (name, from, to) in
        [("good", -1, 89), ("short", -1, 3), ("soon", -85, 5), ("old", -90, -1), ("early", 2, 90)]
    {
        let dates = format!("-startdate {} -enddate {}", day(from), day(to));
        openssl(&format!(
            "ca -batch -config ca.conf -selfsign -keyfile key -in csr -notext {dates} -out {name}"
        ));
    }
    let with = |cert: &str, key: &str| {
        let settings = format!("api.tls_cert_file = '{cert}'\napi.tls_key_file = '{key}'\n");
        configure(folder, free_port(), free_port(), &settings);
        doctor(folder, "--config ordain.toml")
    };
    for cert in ["good", "short"] {
        with(cert, "key").expect_clean().passes("certificates", "is valid until");
    }
    for (cert, key, problem) in [
        ("soon", "key", "is about to expire"),
        ("old", "key", "expired at"),
        ("early", "key", "is not valid before"),
        ("good", "other", "cannot be used with cert_file"),
        ("absent", "key", "No such file"),
    ] {
        with(cert, key).finds("certificates", problem, "api.tls_cert_file");
    }
    assert_eq!(check(folder, "--config ordain.toml").0, 2);
    assert_eq!(check(folder, "--config ordain.toml --services central,mdns,worker,producer").0, 0);

    configure(
        folder,
        "0.0.0.0:9001".parse().unwrap(),
        free_port(),
        "auth.strategy = 'none'\ntraces.ca_file = 'old'\n",
    );
    doctor(folder, "--config ordain.toml").finds("authentication", "has admin rights", "\"token\"").finds(
        "certificates",
        "traces.ca_file old expired",
        "renew",
    );
}

#[test]
fn config_check_heeds_only_the_given_services() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // The command tries to read the database, at whose port nothing listens.
    let url = format!("postgresql://ordain@{}/ordain", free_port());
    let split = format!("database.url = '{url}'\ntransport.kind = 'amqp'\n");
    let designate = format!(
        "[DEFAULT]\ntransport_url = rabbit://u:p@127.0.0.1:5672/\n[service:api]\nauth_strategy = keystone\n\
         [storage:sqlalchemy]\nconnection = {url}\n"
    );
    std::fs::write(folder.join("open.toml"), format!("{split}auth.strategy = 'none'\n")).unwrap();
    std::fs::write(folder.join("keystone.toml"), format!("{split}auth.strategy = 'keystone'\n")).unwrap();
    std::fs::write(folder.join("designate.conf"), designate).unwrap();
    std::fs::write(folder.join("sqlite.toml"), "transport.kind = 'amqp'\n").unwrap();
    for file in ["--config open.toml", "--config keystone.toml", "--config-file designate.conf"] {
        for services in ["central", "mdns,worker"] {
            let (code, text) = check(folder, &format!("{file} --services {services}"));
            let (notice, rest) = text.split_once('\n').unwrap();
            assert!(notice.contains("database not compared"), "{file} {services}: {text}");
            assert_eq!((code, rest), (0, "the configuration is valid\n"), "{file} {services}");
        }
    }
    for (options, code, text) in [
        ("--config open.toml", 0, "has admin rights"),
        ("--config open.toml --services api", 0, "has admin rights"),
        ("--config open.toml --services producer", 0, "coordinates alone"),
        ("--config sqlite.toml --services central", 0, "the database is SQLite"),
        ("--config keystone.toml", 2, "auth.keystone.password"),
        ("--config keystone.toml --services api", 2, "auth.keystone.password"),
        ("--config-file designate.conf --services api", 2, "auth.keystone.password"),
    ] {
        let checked = check(folder, options);
        assert!(checked.0 == code && checked.1.contains(text), "{options}: {checked:?}");
    }
}
