//! A stand-in for `uwsgi FILE.ini`, with which deployment tools start Designate's API.
//!
//! Invariant: an option that is not listed here is an error. uWSGI has many ways to open a socket, ask for TLS or
//! include a file, and none may be lost silently.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;

use clap::Parser;
use ordain::deployment::ServiceName;
use ordain_config::ValidationError;
use ordain_config::load::ConfigError;

use super::LogOptions;
use crate::cli::serve::Serve;
use crate::cli::{self, Configured};

/// Options for uWSGI's processes, buffers and own log, which have no counterpart.
const IGNORED: &str = "add-header buffer-size chunked-input-limit die-on-term disable-logging enable-threads \
    exit-on-reload harakiri hook-master-start http-auto-chunked http-chunked-input http-keepalive http-raw-body \
    http-timeout lazy-apps listen log-x-forwarded-for logfile-chmod logfile-chown logto logto2 master max-requests \
    need-app plugin plugins plugins-dir post-buffering processes procname-prefix-spaced socket-timeout static-map \
    stats-http threads thunder-lock worker-reload-mercy workers";

/// Run Ordain's API as designate-api does, on the address and with the certificate of a uWSGI file.
#[derive(Debug, Parser)]
#[command(name = "uwsgi", display_name = "uwsgi (Ordain)", version, max_term_width = 110)]
pub(super) struct Uwsgi {
    /// uWSGI's ini file.
    #[arg(value_name = "FILE", required_unless_present = "ini", conflicts_with = "ini")]
    file: Option<PathBuf>,
    /// The same as FILE.
    #[arg(long, value_name = "FILE")]
    ini: Option<PathBuf>,
    #[command(flatten)]
    from: Configured,
}

impl Uwsgi {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let path = self.file.or(self.ini).unwrap_or_default();
        let text = std::fs::read_to_string(&path)
            .map_err(|source| ConfigError::Unreadable { path: path.clone(), source })?;
        let is_root = nix::unistd::geteuid().is_root();
        let mut listeners = Listeners { is_root, ..Listeners::default() };
        listeners.read_file(&path.to_string_lossy(), text.trim_start_matches('\u{feff}'));
        // uWSGI takes any option from a variable too.
        for (name, value) in std::env::vars_os() {
            let name = name.to_string_lossy();
            if let Some(key) = name.strip_prefix("UWSGI_") {
                listeners.read(&name, &key.to_lowercase().replace('_', "-"), &value.to_string_lossy());
            }
        }
        if !listeners.errors.is_empty() {
            return Err(ConfigError::Mistakes { mistakes: listeners.errors }.into());
        }
        listeners.warnings.iter().for_each(cli::warn);
        let mut from = self.from.with_designate_defaults();
        from.set("api.listen", listeners.addresses.join(","));
        if let Some((cert_file, key_file)) = listeners.tls {
            from.set("api.tls_cert_file", cert_file);
            from.set("api.tls_key_file", key_file);
        }
        Serve::one(ServiceName::Api, from, LogOptions::default()).run()
    }
}

#[derive(Debug, Default)]
struct Listeners {
    is_root: bool,
    addresses: Vec<String>,
    /// The certificate and key files of all addresses.
    tls: Option<(String, String)>,
    warnings: Vec<String>,
    errors: Vec<ValidationError>,
}

impl Listeners {
    fn read_file(&mut self, name: &str, text: &str) {
        let mut section = "";
        for (number, line) in (1_usize..).zip(text.lines().map(str::trim)) {
            if line.starts_with('[') {
                section = line;
            } else if section == "[uwsgi]" && !line.is_empty() && !line.starts_with(['#', ';']) {
                let (key, value) = line.split_once('=').unwrap_or((line, ""));
                self.read(&format!("{name}:{number}: {}", key.trim()), key.trim(), value.trim());
            }
        }
        if self.addresses.is_empty() && self.errors.is_empty() {
            let problem = String::from("[uwsgi] has none of http, http-socket, https and https-socket");
            self.errors.push(ValidationError { path: name.to_owned(), problem });
        }
    }

    fn read(&mut self, place: &str, key: &str, value: &str) {
        let outcome = match key {
            "http" | "http-socket" | "http11-socket" => self.listen(value, None),
            "https" | "https-socket" => match value.split(',').collect::<Vec<_>>().as_slice() {
                &[address, cert, key] => self.listen(address, Some((cert.to_owned(), key.to_owned()))),
                _ => {
                    Err("expected ADDRESS,CERTIFICATE,KEY; ciphers and client certificates are not supported")
                }
            },
            "module" | "wsgi-file" if value.contains("designate") => Ok(()),
            "module" | "wsgi-file" => {
                Err("this is Ordain's stand-in for uWSGI, which runs only Designate's API")
            }
            "uid" | "gid" if self.is_root => {
                Err("the stand-in does not change its user; start it as that user")
            }
            // Without root, uWSGI ignores them too.
            "uid" | "gid" => Ok(()),
            // Other routing actions can restrict access.
            "route-user-agent" if value.ends_with(" donotlog:") => Ok(()),
            "stats" => {
                self.warnings.push(format!("{place} has no effect: nothing listens on {value}"));
                Ok(())
            }
            _ if IGNORED.split(' ').any(|ignored| ignored == key) => Ok(()),
            _ => Err("Ordain's stand-in for uWSGI does not support this option"),
        };
        if let Err(problem) = outcome {
            self.errors.push(ValidationError { path: place.to_owned(), problem: problem.to_owned() });
        }
    }

    fn listen(&mut self, address: &str, tls: Option<(String, String)>) -> Result<(), &'static str> {
        if !self.addresses.is_empty() && tls != self.tls {
            return Err("all addresses must be plain HTTP, or all HTTPS with the same certificate");
        }
        let address = if address.starts_with(':') { format!("0.0.0.0{address}") } else { address.to_owned() };
        let found = address.to_socket_addrs().ok().and_then(|found| found.min_by_key(SocketAddr::is_ipv6));
        self.addresses
            .push(found.ok_or("expected :PORT, or HOST:PORT with a host that resolves")?.to_string());
        self.tls = tls;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(options: &str) -> Listeners {
        let mut listeners = Listeners { is_root: true, ..Listeners::default() };
        listeners.read_file("u.ini", &format!("[uwsgi]\n{options}\n[other]\nsocket = :1"));
        listeners
    }

    #[test]
    fn reads_addresses_and_reports_the_stats_socket() {
        let plain = read("; note\n  http-socket=:9001\r\nhttp = [::1]:9002\nmaster\nstats = 0.0.0.0:1717");
        assert_eq!(plain.addresses, ["0.0.0.0:9001", "[::1]:9002"]);
        assert_eq!(plain.warnings, ["u.ini:6: stats has no effect: nothing listens on 0.0.0.0:1717"]);
        assert!(plain.errors.is_empty() && plain.tls.is_none(), "{plain:?}");
        let secure = read("https = 192.0.2.1:9001,/c.pem,/k.pem\nmodule = designate.wsgi.api:application");
        assert!(secure.errors.is_empty(), "{secure:?}");
        assert_eq!(secure.tls, Some(("/c.pem".to_owned(), "/k.pem".to_owned())));
    }

    #[test]
    fn refuses_what_it_cannot_honour() {
        for (options, expected) in [
            ("master = true", "u.ini: [uwsgi] has none of"),
            ("http = :1\nhttps = :2,c,k", "u.ini:3: https: all addresses"),
            ("https = :2,c,k\nhttp = :1", "u.ini:3: http: all addresses"),
            ("https = :1,c,k\nhttps = :2,d,k", "u.ini:3: https: all addresses"),
            ("https = :1,c,k,HIGH,!ca.pem", "client certificates"),
            ("https = :1", "expected ADDRESS,CERTIFICATE,KEY"),
            ("http-socket = /run/api.sock", "expected :PORT"),
            ("http = :1\nsocket = :2", "u.ini:3: socket: Ordain's stand-in"),
            ("http = :1\nhttps2 = addr=:2,cert=c,key=k", "does not support"),
            ("http = :1\nini = tls.ini", "does not support"),
            ("http = :1\nroute-user-agent = .* break:403", "does not support"),
            ("http = :1\nmodule = nova.wsgi.osapi_compute:application", "only Designate's API"),
            ("http = :1\nuid = designate", "start it as that user"),
        ] {
            let errors: Vec<_> = read(options).errors.iter().map(ToString::to_string).collect();
            assert!(errors.len() == 1 && errors[0].contains(expected), "{options}: {errors:?}");
        }
    }
}
