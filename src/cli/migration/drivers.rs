//! Finds pool targets that work with Designate's drivers, and may not with Ordain's.
//!
//! Invariant: only options and local files are read. No server is contacted, and no secret is quoted.

use std::fs::File;
use std::path::Path;

use ordain_domain::pool::{Pool, Target, boolean};

use super::findings::Findings;

/// Warns of each difference. A server that follows the pool's catalog zone needs no driver.
pub(super) fn check(pool: &Pool, has_catalog: bool, findings: &Findings<'_>) {
    for target in &pool.targets {
        if has_catalog && target.flag("use_catalog") != Some(false) {
            continue;
        }
        let subject = format!("pool {}: {} target {}", pool.name, target.driver, target.notify_at());
        for difference in differences(target) {
            findings.warn(&subject, difference);
        }
        for (name, file) in files(target) {
            if let Err(error) = File::open(file) {
                findings.warn(
                    &subject,
                    format!("every worker must be able to read {file} ({name}); here: {error}"),
                );
            }
        }
    }
}

fn option<'t>(target: &'t Target, name: &str) -> Option<&'t str> {
    target.options.get(name).map(String::as_str).filter(|text| !text.is_empty())
}

/// The CA file of a driver that uses HTTPS.
fn api_ca_cert(target: &Target) -> Option<&str> {
    option(target, "api_ca_cert").filter(|file| *file != "changeme")
}

fn differences(target: &Target) -> Vec<String> {
    let get = |name| option(target, name);
    let unverified = |what: &str, ca_option: &str| {
        format!(
            "Designate did not check {what}, but Ordain does; if that fails, name a file with the server's own \
             certificate in {ca_option}"
        )
    };
    let mut found = Vec::new();
    match target.driver.as_str() {
        "bind9" => {
            if let Some(program) =
                get("rndc_bin_path").filter(|program| !Path::new(program).ends_with("rndc"))
            {
                found.push(format!(
                    "{program} (rndc_bin_path) is not run; the workers connect to rndc_host themselves"
                ));
            }
        }
        "pdns4" => {
            let is_https =
                get("api_endpoint").is_some_and(|url| url.to_ascii_lowercase().starts_with("https:"));
            if is_https && api_ca_cert(target).is_none() {
                found.push(unverified("the API's certificate", "api_ca_cert"));
            }
        }
        "nsd4" => {
            // Designate takes any other word than `true` as false.
            let is_off = |name| get(name).is_some_and(|text| !text.eq_ignore_ascii_case("true"));
            if is_off("verify_ssl") {
                found.push(unverified("NSD's certificate", "ca_certs"));
            } else if is_off("check_hostname") {
                found.push(unverified("the name in NSD's certificate", "ca_certs"));
            }
        }
        "infoblox" => {
            if api_ca_cert(target).is_none()
                && get("sslverify").is_none_or(|text| boolean(text) == Some(false))
            {
                found.push(unverified("the grid's certificate", "api_ca_cert"));
            }
            if get("multi_tenant").is_some_and(|text| text != "0" && boolean(text) == Some(false)) {
                found.push(String::from(
                    "Ordain takes multi_tenant as false, but Designate takes every value except 0 as true; set it to \
                     true if the grid has a view for each project",
                ));
            }
            let is_complete = |url: &str| url.starts_with("https://") && url.contains("/wapi/v");
            if get("wapi_host").is_none() && !get("wapi_url").is_none_or(is_complete) {
                found.push(String::from(
                    "Designate took only the host and version from wapi_url, but Ordain uses it as it is; write it as \
                     https://HOST/wapi/vVERSION",
                ));
            }
        }
        _ => {}
    }
    found
}

/// The files that the driver reads, with their options. Designate has other defaults, may read them as root, and skips
/// verification if PowerDNS's CA file is missing.
fn files(target: &Target) -> Vec<(&'static str, &str)> {
    let given = |name: &'static str| option(target, name).map(|file| (name, file));
    let or_default = |name: &'static str, default: &'static str| given(name).unwrap_or((name, default));
    match target.driver.as_str() {
        "bind9" => {
            let default =
                given("rndc_key_secret").is_none().then_some(("rndc_key_file", "/etc/bind/rndc.key"));
            given("rndc_config_file").or(given("rndc_key_file")).or(default).into_iter().collect()
        }
        "nsd4" => vec![
            or_default("ca_certs", "/etc/nsd/nsd_server.pem"),
            or_default("certfile", "/etc/nsd/nsd_control.pem"),
            or_default("keyfile", "/etc/nsd/nsd_control.key"),
        ],
        "infoblox" => {
            let ca_file =
                given("api_ca_cert").or(given("sslverify").filter(|(_, text)| boolean(text).is_none()));
            [ca_file, given("cert"), given("key")].into_iter().flatten().collect()
        }
        "pdns4" => api_ca_cert(target).map(|file| ("api_ca_cert", file)).into_iter().collect(),
        _ => Vec::new(),
    }
}
