//! A private Keystone: real, from PyPI, with its own database, keys and port on 127.0.0.1.
//!
//! Invariants: a started Keystone answers once `start` returns; it is stopped by its pid when the value is dropped; every
//! wait is bounded. A test fails if Keystone cannot be installed.

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ordain_runtime::clock::Clock;
use ring::hmac;
use serde_json::{Value, json};

use super::client::{Client as _, Scope as _};
use super::ports::free_port;
use super::signals;

/// Maximum number of readiness polls during startup.
const LOOKS: u32 = 6000;
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(crate) struct Keystone {
    folder: PathBuf,
    pub(crate) at: SocketAddr,
    lifetime: u32,
    process: Option<Child>,
}

impl Keystone {
    /// Starts a Keystone whose tokens expire after `lifetime` seconds.
    pub(crate) fn start(folder: &Path, lifetime: u32) -> Self {
        let folder = folder.join("keystone");
        let mut keystone = Self { folder, at: free_port(), lifetime, process: None };
        let prepared = keystone.script("prepare").output().unwrap();
        assert!(prepared.status.success(), "{}", String::from_utf8_lossy(&prepared.stderr));
        keystone.start_again();
        keystone
    }

    /// Restarts Keystone with its existing data.
    pub(crate) fn start_again(&mut self) {
        self.process = Some(self.script("run").spawn().unwrap());
        for _ in 0..LOOKS {
            if TcpStream::connect(self.at).is_ok() && self.at.get("/v3").status == 200 {
                return;
            }
            let ended = self.process.as_mut().unwrap().try_wait().unwrap();
            assert!(ended.is_none(), "keystone ended:\n{}", self.log());
            thread::sleep(PAUSE);
        }
        panic!("keystone does not start:\n{}", self.log());
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Suspends the process with SIGSTOP.
    pub(crate) fn pause(&self) {
        self.signal("-STOP");
    }

    /// Resumes the process with SIGCONT.
    pub(crate) fn resume(&self) {
        self.signal("-CONT");
    }

    fn signal(&self, signal: &str) {
        assert!(signals::signal(signal, self.process.as_ref().unwrap().id()));
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}/v3", self.at)
    }

    /// Issues a token for a user whose password is "secret". A null `scope` gives an unscoped token.
    pub(crate) fn token(&self, user: &str, scope: &Value) -> String {
        let user = json!({"name": user, "domain": {"id": "default"}, "password": "secret"});
        let mut auth = json!({"identity": {"methods": ["password"], "password": {"user": user}}});
        auth["scope"] = if scope.is_null() { json!("unscoped") } else { scope.clone() };
        let reply = self.at.post("/v3/auth/tokens", json!({ "auth": auth })).is(201);
        reply.header("X-Subject-Token").unwrap().to_owned()
    }

    /// Issues a project-scoped token.
    pub(crate) fn project_token(&self, user: &str, project: &str) -> String {
        self.token(user, &in_project(project))
    }

    /// Has the holder of `token` create an EC2 credential, and exchanges that for a token.
    pub(crate) fn ec2_token(&self, token: &str, user: &str, project: &str) -> String {
        let (path, scope) = (format!("/v3/users/{user}/credentials/OS-EC2"), json!({"tenant_id": project}));
        let made = self.at.with_token(token).post(&path, &scope).is(201);
        let made = made.body["credential"].clone();
        // Signature version 0 covers only the action and the time stamp.
        let now = Clock::system().now().seconds();
        let now = jiff::Timestamp::from_second(now).unwrap().to_string();
        let key =
            hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, made["secret"].as_str().unwrap().as_bytes());
        let signed = json!({"credentials": {
            "access": made["access"],
            "signature": STANDARD.encode(hmac::sign(&key, format!("Test{now}").as_bytes())),
            "params": {"SignatureVersion": "0", "Action": "Test", "Timestamp": now},
            "host": "localhost", "verb": "GET", "path": "/",
        }});
        let admin = self.project_token("admin", "admin");
        let reply = self.at.with_token(&admin).post("/v3/ec2tokens", &signed).is(200);
        reply.header("X-Subject-Token").unwrap().to_owned()
    }

    /// Sends a request as the administrator and returns the response body.
    pub(crate) fn admin(&self, method: &str, path: &str, body: Option<&Value>) -> Value {
        let token = self.token("admin", &in_project("admin"));
        self.at.with_token(&token).request(method, &format!("/v3{path}"), body).succeeds().body
    }

    /// Creates a project and returns its id.
    pub(crate) fn make_project(&self, name: &str) -> String {
        let made = self.admin("POST", "/projects", Some(&json!({"project": {"name": name}})));
        made["project"]["id"].as_str().unwrap().to_owned()
    }

    /// Creates a user with the password "secret" and `roles` on `project`. Returns the user's id.
    pub(crate) fn make_user(&self, name: &str, project: &str, roles: &[&str]) -> String {
        let made = self.admin("POST", "/users", Some(&json!({"user": {"name": name, "password": "secret"}})));
        let user = made["user"]["id"].as_str().unwrap().to_owned();
        for role in roles {
            let role = self.role(role);
            self.admin("PUT", &format!("/projects/{project}/users/{user}/roles/{role}"), None);
        }
        user
    }

    /// Returns the id of a role, creating the role if needed.
    pub(crate) fn role(&self, name: &str) -> String {
        let found = self.admin("GET", &format!("/roles?name={name}"), None);
        match found["roles"][0]["id"].as_str() {
            Some(id) => id.to_owned(),
            None => {
                let made = self.admin("POST", "/roles", Some(&json!({"role": {"name": name}})));
                made["role"]["id"].as_str().unwrap().to_owned()
            }
        }
    }

    fn script(&self, what: &str) -> Command {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/lib/keystone.sh");
        let mut command = Command::new(script);
        command.arg(what).arg(&self.folder).arg(self.at.port().to_string());
        command.env("ORDAIN_KEYSTONE_EXPIRATION", self.lifetime.to_string());
        command.stdin(Stdio::null());
        command
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.folder.join("server.log")).unwrap_or_default()
    }
}

impl Drop for Keystone {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The scope of a token for a project.
pub(crate) fn in_project(name: &str) -> Value {
    json!({"project": {"name": name, "domain": {"id": "default"}}})
}
