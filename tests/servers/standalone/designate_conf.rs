//! The command line with Designate's configuration files, `ordain sink test`, and Keystone's client certificate.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use ordain_config::Settings;
use ordain_remote::keystone::{Keystone, KeystoneError};
use ordain_runtime::clock::Clock;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;

use crate::support::events::{enveloped, instance_created};
use crate::support::http::try_request;
use crate::support::part::{Part, Surroundings, program};
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;

/// Runs `ordain` in `folder`, and returns its exit code, stdout and stderr.
fn ordain(folder: &Path, arguments: &str) -> (i32, String, String) {
    let output =
        Command::new(program()).args(arguments.split(' ')).current_dir(folder).env_clear().output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

fn write(folder: &Path, name: &str, text: &str) {
    std::fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
    std::fs::write(folder.join(name), text).unwrap();
}

#[test]
fn files_and_directories_count_in_the_order_given() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    write(
        folder,
        "a.conf",
        "[DEFAULT]\nquota_zones = 1\nverbose = true\n[keystone_authtoken]\npassword = hush\n",
    );
    write(folder, "d/b.conf", "[DEFAULT]\nquota_zones = 2\n");
    let (_, shown, _) = ordain(folder, "config show --config-file a.conf --config-dir d");
    assert!(shown.contains("\nzones = 2\n") && !shown.contains("hush"), "{shown}");

    let inputs = "--config-dir d --config-file a.conf";
    let (code, converted, warnings) = ordain(folder, &format!("config convert {inputs}"));
    assert_eq!(
        (code, warnings.as_str()),
        (0, "ordain: warning: a.conf:3: [DEFAULT] verbose has no effect\n")
    );
    assert!(converted.contains("\nzones = 1\n") && converted.contains("hush"), "{converted}");
    write(folder, "ordain.toml", &converted);
    let direct = ordain(folder, &format!("config show {inputs}")).1;
    assert_eq!(ordain(folder, "config show --config ordain.toml").1, direct);
}

#[test]
fn unusable_options_stop_the_service_that_needs_them() {
    let folder = tempfile::tempdir().unwrap();
    let text = "[DEFAULT]\ntransport_url = fake://\n[coordination]\nbackend_url = zookeeper://zk:2181\n\
                [storage:sqlalchemy]\nconnection = mysql+pymysql://dns:hush@db/dns\n";
    write(folder.path(), "d.conf", text);
    for (command, cause) in [
        ("serve --services producer", "raft://host:port"),
        ("serve --services central", "PostgreSQL"),
        ("serve --services api", "auth_strategy is keystone"),
        ("db migrate", "PostgreSQL"),
    ] {
        let (code, _, error) = ordain(folder.path(), &format!("{command} --config-file d.conf"));
        assert!(code == 2 && error.contains(cause) && !error.contains("hush"), "{command}: {error}");
    }
}

#[test]
fn a_deployment_runs_from_designate_conf_and_tries_an_event() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, api) = (folder.path(), free_port());
    let text = format!(
        "[DEFAULT]\ntransport_url = fake://\nstate_path = {}\n\
         [service:api]\nlisten = {api}\nauth_strategy = noauth\nenable_host_header = false\n\
         api_base_uri = https://dns.example.net/\n[service:mdns]\nlisten = {}\n\
         [storage:sqlalchemy]\nconnection = sqlite:///$state_path/dns.db\n[coordination]\nbackend_url = raft://{}\n",
        folder.display(),
        free_port(),
        free_port()
    );
    write(folder, "d.conf", &text);
    // `Part` passes only a TOML file, so a shell appends the option.
    let script = format!("exec \"$0\" \"$@\" --config-file {}/d.conf", folder.display());
    let surroundings =
        Surroundings { enter: vec!["sh".into(), "-c".into(), script], ..Surroundings::default() };
    let mut server = Part::start_in(folder, "all", "api,central,mdns,worker,producer,sink", "", surroundings);
    server.until_ready();
    assert!(server.log().contains("the sink is idle") && folder.join("ordain-coordinator").exists());
    let body = json!({"name": "vm.example.", "email": "admin@example.org"}).to_string();
    let zone = loop {
        // The health check passes just before the API listens.
        match try_request(api, "POST", "/v2/zones", &body) {
            Some(created) => break created.body,
            None => server.until_ready(),
        }
    };
    let id = zone["id"].as_str().unwrap();
    assert_eq!(zone["links"]["self"], format!("https://dns.example.net/v2/zones/{id}"));

    let handler = format!(
        "[service:sink]\nenabled_notification_handlers = nova_fixed\n[handler:nova_fixed]\nzone_id = {id}"
    );
    write(folder, "sink.conf", &handler);
    write(folder, "good.json", &enveloped(&instance_created("i1", "web", &["10.0.0.1"])).to_string());
    write(folder, "bad.json", &instance_created("i2", "web", &["ten"]).to_string());
    let test = |arguments: &str| {
        let (code, shown, _) =
            ordain(folder, &format!("sink test {arguments} --config-file d.conf --config-file sink.conf"));
        (code, shown)
    };
    let added = "event compute.instance.create.end\nnova_fixed: instance i1 in vm.example.\n  add web.vm.example. A 10.0.0.1\n";
    assert_eq!([test("good.json"), test("good.json")], [(0, added.to_owned()), (0, added.to_owned())]);
    assert_eq!(test("good.json --zone other.example").1, added.replace("vm.", "other."));
    let (code, shown) = test("bad.json");
    assert!(code == 1 && shown.contains("dead letter: nova_fixed: payload.fixed_ips.0.address"), "{shown}");
}

#[tokio::test]
async fn keystone_gets_the_client_certificate() {
    let (folder, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (at, address) = (|name: &str| folder.path().join(name), listener.local_addr().unwrap());
    certificates(folder.path(), address);
    let provider = ordain_net::tls::provider();
    let mut roots = rustls::RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(at("ca.pem")).unwrap()).unwrap();
    let verifier =
        rustls::server::WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider));
    let (cert, key) =
        (CertificateDer::from_pem_file(at("cert.pem")), PrivateKeyDer::from_pem_file(at("key.pem")));
    let tls =
        rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let tls = tls.with_client_cert_verifier(verifier.build().unwrap());
    let tls = Arc::new(tls.with_single_cert(vec![cert.unwrap()], key.unwrap()).unwrap());
    // Answers 418 to a client that completes the handshake.
    let server = std::thread::spawn(move || {
        for socket in listener.incoming().take(2) {
            let connection = rustls::ServerConnection::new(Arc::clone(&tls)).unwrap();
            let mut stream = BufReader::new(rustls::StreamOwned::new(connection, socket.unwrap()));
            if stream.read_line(&mut String::new()).is_ok() {
                let response = b"HTTP/1.1 418 Teapot\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
                stream.get_mut().write_all(response).unwrap();
                drop(std::io::copy(&mut stream, &mut std::io::sink()));
            }
        }
    });
    let login = async |cert_file: Option<_>, key_file: Option<_>| {
        let keystone = json!({
            "auth_url": format!("https://{address}"), "ca_file": at("ca.pem"), "timeout": "2m",
            "cert_file": cert_file, "key_file": key_file,
        });
        let settings = Settings::from_tree(json!({"auth": {"keystone": keystone}})).unwrap();
        let client = Keystone::new(settings.auth.keystone, Clock::system());
        client.unwrap().validate("token", false).await.unwrap_err()
    };
    let reached = login(Some(at("cert.pem")), Some(at("key.pem"))).await;
    assert!(matches!(reached, KeystoneError::Stranger { status: 418 }), "{reached}");
    assert!(matches!(login(None, None).await, KeystoneError::Silent(_)));
    server.join().unwrap();
}
