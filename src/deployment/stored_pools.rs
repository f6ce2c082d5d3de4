//! Deployments whose database alone keeps their pools. Their processes ignore pool files, and the pools hold the
//! certificates and keys of their targets.

use std::path::Path;

use anyhow::{Context as _, ensure};
use ordain_config::files::pool_file::{PoolSpec, TargetSpec};
use ordain_domain::pool::boolean;
use ordain_domain::pool::options::{CA_PEM, CERT_PEM, KEY_PEM, NO_CA_FILE};
use ordain_store::repo::admin::deployment;
use ordain_store::{Store, StoreError};

use crate::actors::worker::backends::rndc;

const END_OF_CERTIFICATE: &str = "-----END CERTIFICATE-----";
const BEGINNING_OF_CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";

/// True if the deployment ignores pool files.
///
/// # Errors
/// If the database is unavailable.
pub async fn ignores_files(store: &Store) -> Result<bool, StoreError> {
    store.read(|tx| Box::pin(deployment::ignores_pool_files(tx))).await
}

/// Makes the deployment ignore pool files from now on.
///
/// # Errors
/// If the database is unavailable.
pub async fn ignore_files(store: &Store) -> Result<(), StoreError> {
    store.transact(|tx| Box::pin(deployment::ignore_pool_files(tx))).await
}

/// Replaces each option that names a file by those that hold its content.
///
/// # Errors
/// If a file cannot be read, or has no certificate or key.
pub async fn embed_files(specs: &mut [PoolSpec]) -> anyhow::Result<()> {
    for spec in specs {
        for target in spec.targets.iter_mut().flatten() {
            let embedded = embed(target).await;
            let at = target.to_target().notify_at();
            embedded.with_context(|| format!("pool {}, {} target {at}", spec.name, target.driver))?;
        }
    }
    Ok(())
}

async fn embed(target: &mut TargetSpec) -> anyhow::Result<()> {
    let options = &mut target.options;
    let files: &[(&str, &str)] = match target.driver.as_str() {
        "bind9" => {
            let [config, key] = ["rndc_config_file", "rndc_key_file"].map(|name| options.remove(name));
            let Some(file) = config.into_iter().chain(key).find(|file| !file.is_empty()) else {
                return Ok(());
            };
            let host = options.get("rndc_host").map_or("127.0.0.1", String::as_str);
            let key = rndc::read_key(Path::new(&file), host).await?;
            options.extend(key.to_options().map(|(name, value)| (name.to_owned(), value)));
            return Ok(());
        }
        "nsd4" => &[("ca_certs", CA_PEM), ("certfile", CERT_PEM), ("keyfile", KEY_PEM)],
        "infoblox" => {
            // Without `key`, the file of `cert` has both.
            if let Some(both) = options.get("cert").cloned() {
                options.entry(String::from("key")).or_insert(both);
            }
            &[("sslverify", CA_PEM), ("api_ca_cert", CA_PEM), ("cert", CERT_PEM), ("key", KEY_PEM)]
        }
        "akamai_v2" | "designate" | "ns1" | "pdns4" => &[("api_ca_cert", CA_PEM)],
        _ => &[],
    };
    for (option, embedded) in files {
        let is_file = |text: &&String| !text.is_empty() && *text != NO_CA_FILE && boolean(text).is_none();
        let Some(file) = options.get(*option).filter(is_file) else { continue };
        let text = std::fs::read_to_string(file).with_context(|| format!("cannot read {option} {file}"))?;
        let text = if *embedded == KEY_PEM { text } else { certificates_in(&text) };
        ensure!(text.contains("-----BEGIN "), "{option} {file} has no certificate or key in PEM format");
        options.remove(*option);
        options.insert((*embedded).to_owned(), text);
    }
    Ok(())
}

/// Leaves out any private key, because an option for certificates is neither encrypted nor masked.
fn certificates_in(text: &str) -> String {
    let blocks = text.split(BEGINNING_OF_CERTIFICATE).skip(1);
    let bodies = blocks.filter_map(|rest| Some(rest.split_once(END_OF_CERTIFICATE)?.0.replace('\r', "")));
    bodies.map(|body| [BEGINNING_OF_CERTIFICATE, &body, END_OF_CERTIFICATE, "\n"].concat()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::pools::read as read_pools;

    #[tokio::test]
    async fn files_become_options_and_only_a_secret_one_gets_a_key() {
        let folder = tempfile::tempdir().unwrap();
        let certified = rcgen::generate_simple_self_signed([String::from("ns.example")]).unwrap();
        let both = certified.signing_key.serialize_pem() + &certified.cert.pem();
        std::fs::write(folder.path().join("both.pem"), both).unwrap();
        std::fs::write(
            folder.path().join("rndc.key"),
            "key k { algorithm hmac-sha512; secret \"c2VjcmV0\"; };",
        )
        .unwrap();
        let embedded = async |target: &str| {
            let target = target.replace('@', &folder.path().to_string_lossy());
            let text = format!("- name: p\n  targets: [{{masters: [{{host: 192.0.2.1}}], {target}}}]");
            let mut specs = read_pools(&text).unwrap();
            embed_files(&mut specs).await.map(|()| specs[0].targets.take().unwrap().remove(0).options)
        };
        for (target, expected) in [
            (
                "type: bind9, options: {rndc_key_file: @/rndc.key}",
                "rndc_key_algorithm rndc_key_name rndc_key_secret",
            ),
            (
                "type: nsd4, options: {ca_certs: @/both.pem, certfile: @/both.pem, keyfile: @/both.pem}",
                "ca_pem cert_pem key_pem_secret",
            ),
            (
                "type: infoblox, options: {wapi_host: h, ns_group: g, sslverify: true, cert: @/both.pem}",
                "cert_pem key_pem_secret ns_group sslverify wapi_host",
            ),
            (
                "type: pdns4, options: {api_endpoint: h, api_token: t, api_ca_cert: changeme}",
                "api_ca_cert api_endpoint api_token",
            ),
        ] {
            let options = embedded(target).await.unwrap();
            assert_eq!(Vec::from_iter(options.keys().cloned()).join(" "), expected);
            assert!(
                options.iter().all(|(name, text)| text.contains("PRIVATE") == (name == KEY_PEM)),
                "{target}"
            );
        }
        for file in ["rndc.key", "missing.pem"] {
            let error = embedded(&format!("type: nsd4, options: {{ca_certs: @/{file}}}")).await.unwrap_err();
            assert!(format!("{error:#}").contains(file) && error.to_string().contains("pool p, nsd4 target"));
        }
    }
}
