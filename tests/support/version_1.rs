//! X.509 version 1 certificates, which `openssl x509 -req` made by default before OpenSSL 3.2.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_cert::der::Decode as _;
use x509_cert::{Certificate, Version};

/// Writes `NAME.key` and `NAME.pem` for the common name `subject`. It is signed with `ISSUER.key`, which may be its own.
pub(crate) fn issue(folder: &Path, name: &str, subject: &str, issuer: &str) {
    let openssl = |arguments: &str| {
        let output =
            Command::new("openssl").current_dir(folder).args(arguments.split_whitespace()).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "{text}");
        text
    };
    // Before this option existed, a certificate without extensions was of version 1.
    let version = if openssl("req -help").contains("-x509v1") { "-x509v1" } else { "-x509" };
    let signer = if issuer == name { String::new() } else { format!("-CA {issuer}.pem -CAkey {issuer}.key") };
    let files = format!("-config /dev/null -keyout {name}.key -out {name}.pem");
    openssl(&format!("req {version} -newkey rsa:2048 -nodes -days 2 -subj /CN={subject} {signer} {files}"));
    let file = folder.join(format!("{name}.pem"));
    let made = Certificate::from_der(&CertificateDer::from_pem_file(&file).unwrap()).unwrap();
    assert_eq!(made.tbs_certificate().version(), Version::V1);
    // A server under another user reads it.
    std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o644)).unwrap();
}
