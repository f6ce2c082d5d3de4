//! A fake OpenID Connect provider on loopback, with or without TLS. It enforces PKCE and single use of codes.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ordain_runtime::clock::Clock;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::wait::LIMIT;

pub(crate) const ACCESS_TOKEN: &str = "opaque-access-token";

pub(crate) type Fields = BTreeMap<String, String>;

#[derive(Debug, Clone)]
pub(crate) struct Provider {
    /// Ends with a slash, as Authentik's does.
    pub(crate) issuer: String,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The keys `discovery`, `id_token` and `userinfo` replace fields of those. `token_error` is an OAuth error
    /// code, `token_error_description` its text, and `userinfo_status` an HTTP status.
    script: Value,
    /// The authorization request of each unused code.
    codes: BTreeMap<String, Fields>,
    /// The form of the last token request, with its `authorization` header.
    token_request: Fields,
}

impl Provider {
    /// Serves until the test process ends. With `certificates`, a folder of `cert.pem` and `key.pem`, it uses TLS.
    pub(crate) fn start(at: SocketAddr, certificates: Option<&Path>) -> Self {
        let listener = TcpListener::bind(at).unwrap();
        let tls = certificates.map(|folder| {
            let chain = vec![CertificateDer::from_pem_file(folder.join("cert.pem")).unwrap()];
            let key = PrivateKeyDer::from_pem_file(folder.join("key.pem")).unwrap();
            let builder = ServerConfig::builder_with_provider(ordain_net::tls::provider());
            let builder = builder.with_safe_default_protocol_versions().unwrap();
            Arc::new(builder.with_no_client_auth().with_single_cert(chain, key).unwrap())
        });
        let scheme = if tls.is_some() { "https" } else { "http" };
        let provider = Self { issuer: format!("{scheme}://{at}/staff/"), state: Arc::default() };
        let serving = provider.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                client.set_read_timeout(Some(LIMIT)).unwrap();
                let _ = match tls.clone() {
                    Some(tls) => serving.serve(StreamOwned::new(ServerConnection::new(tls).unwrap(), client)),
                    None => serving.serve(client),
                };
            }
        });
        provider
    }

    pub(crate) fn script(&self, script: Value) {
        self.state.lock().script = script;
    }

    pub(crate) fn token_request(&self) -> Fields {
        self.state.lock().token_request.clone()
    }

    /// Does what the browser's visit to `url` would, and returns the code.
    pub(crate) fn authorize(&self, url: &str) -> String {
        let request = fields(url.strip_prefix(&format!("{}auth?", self.issuer)).unwrap());
        assert_eq!((&*request["response_type"], &*request["code_challenge_method"]), ("code", "S256"));
        let code = format!("code&={}", request["state"]);
        self.state.lock().codes.insert(code.clone(), request);
        code
    }

    fn serve(&self, client: impl Read + Write) -> std::io::Result<()> {
        let mut client = BufReader::new(client);
        let mut head = String::new();
        while client.read_line(&mut head)? > "\r\n".len() {}
        let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        let mut body = vec![0; header("content-length").map_or(0, |length| length.parse().unwrap())];
        client.read_exact(&mut body)?;
        let mut request = fields(&String::from_utf8_lossy(&body));
        request.extend(header("authorization").map(|value| ("authorization".to_owned(), value.to_owned())));
        let (status, body) = self.answer(head.split(' ').nth(1).unwrap_or_default(), request);
        let body = body.to_string();
        let head = format!("HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {}", body.len());
        client.get_mut().write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        client.get_mut().flush()
    }

    fn answer(&self, path: &str, request: Fields) -> (u64, Value) {
        let (issuer, mut state) = (&self.issuer, self.state.lock());
        let script = state.script.clone();
        let scripted = |part: &str, mut object: Value| {
            object.as_object_mut().unwrap().extend(script[part].as_object().cloned().unwrap_or_default());
            object
        };
        match path {
            "/staff/.well-known/openid-configuration" => {
                let document = json!({
                    "issuer": issuer,
                    "authorization_endpoint": format!("{issuer}auth"),
                    "token_endpoint": format!("{issuer}token"),
                    "userinfo_endpoint": format!("{issuer}userinfo"),
                });
                (200, scripted("discovery", document))
            }
            "/staff/token" => {
                let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(&request["code_verifier"]));
                let authorized = state.codes.remove(&request["code"]).filter(|authorized| {
                    authorized["code_challenge"] == challenge
                        && authorized["redirect_uri"] == request["redirect_uri"]
                });
                state.token_request = request;
                let (Some(authorized), None) = (authorized, script.get("token_error")) else {
                    return (
                        400,
                        json!({
                            "error": script["token_error"].as_str().unwrap_or("invalid_grant"),
                            "error_description": script["token_error_description"],
                        }),
                    );
                };
                let claims = json!({
                    "iss": issuer,
                    "aud": authorized["client_id"],
                    "sub": "u-17",
                    "exp": Clock::system().now().seconds() + 300,
                    "nonce": authorized["nonce"],
                    "groups": ["dns-web-member"],
                });
                let payload = URL_SAFE_NO_PAD.encode(scripted("id_token", claims).to_string());
                (200, json!({"id_token": format!("e30.{payload}.c2ln"), "access_token": ACCESS_TOKEN}))
            }
            "/staff/userinfo" if request["authorization"] == format!("Bearer {ACCESS_TOKEN}") => {
                let claims = json!({"sub": "u-17", "preferred_username": "ada"});
                (script["userinfo_status"].as_u64().unwrap_or(200), scripted("userinfo", claims))
            }
            _ => (404, Value::Null),
        }
    }
}

/// Decodes a query or a form.
pub(crate) fn fields(text: &str) -> Fields {
    let pairs = text.split('&').filter_map(|pair| pair.split_once('='));
    pairs
        .map(|(name, value)| (name.to_owned(), percent_decode_str(value).decode_utf8_lossy().into_owned()))
        .collect()
}
