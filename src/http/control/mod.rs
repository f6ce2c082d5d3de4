//! The control port of `ordain dev --ephemeral`. `openapi.yaml` describes its operations.
//!
//! Invariants:
//! - By default it listens on loopback, and refuses every request that a web page can make a browser send. On a given
//!   address it refuses every request without the token, which a web page does not know.
//! - It only translates HTTP. What a control does is decided in the code that a test world uses too.

mod bodies;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::http::header::{HOST, HeaderMap, HeaderValue, ORIGIN};
use actix_web::middleware::from_fn;
use actix_web::{App, HttpRequest, HttpResponse, HttpServer, web};
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::publishing::Publishing;
use serde_json::{Value, json};
use subtle::ConstantTimeEq as _;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::Interceptor;
use super::auth::AUTH_TOKEN;
use super::middleware::connections::{Connections, in_use};
use super::server::DISCONNECT_TIMEOUT;
use crate::dns::fake_server::FakeServer;

const DOCUMENT: &str = include_str!("openapi.yaml");
const MAX_BODY_BYTES: usize = 1 << 20;
const MAX_FAULTS: usize = 1000;
const MAX_QUEUED_COMMANDS: usize = 16;
/// A test may pause in a debugger, and its client should not meet a closed connection afterwards.
const KEEP_ALIVE: Duration = Duration::from_secs(3600);
/// For the head of a request, and again for its body.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// What only the owner of the deployment can do.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Command {
    SetPublishing(Publishing),
    AwaitServed,
    /// Waits briefly for earlier changes, and does not fail.
    Settle,
    SkipTime(Duration),
    SaveSeed,
    Reset,
}

/// Each command comes with the sender for its outcome, which is the server's time afterwards.
pub(crate) type Commands = mpsc::Receiver<Job>;
type Job = (Command, oneshot::Sender<Result<Timestamp, String>>);

#[derive(Debug)]
struct Port {
    interceptor: Interceptor,
    nameservers: Vec<FakeServer>,
    token: Option<SecretToken>,
    commands: mpsc::Sender<Job>,
}

#[derive(Debug)]
struct Refusal(StatusCode, String);

/// Serves the given address with its token, or else a free port of loopback, until the actix system ends.
pub(crate) fn serve(
    interceptor: Interceptor,
    nameservers: Vec<FakeServer>,
    given: Option<(SocketAddr, SecretToken)>,
) -> io::Result<(SocketAddr, Commands)> {
    let (commands, receiver) = mpsc::channel(MAX_QUEUED_COMMANDS);
    let (address, token) = given.unzip();
    let port = web::Data::new(Port { interceptor, nameservers, token, commands });
    let listener = std::net::TcpListener::bind(address.unwrap_or((Ipv4Addr::LOCALHOST, 0).into()))?;
    let address = listener.local_addr()?;
    let app =
        move || App::new().app_data(port.clone()).default_service(web::to(answer)).wrap(from_fn(in_use));
    let connections = Arc::new(Connections::new(KEEP_ALIVE + CLIENT_TIMEOUT, Arc::default()));
    let opened = Arc::clone(&connections);
    let server = HttpServer::new(app)
        .on_connect(move |io, data| opened.opened(io, data))
        .workers(1)
        .keep_alive(KEEP_ALIVE)
        .client_request_timeout(CLIENT_TIMEOUT)
        .client_disconnect_timeout(DISCONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .disable_signals()
        .listen(listener)?
        .run();
    actix_rt::spawn(async move { connections.guard(server).await });
    Ok((address, receiver))
}

async fn answer(port: web::Data<Port>, request: HttpRequest, payload: web::Payload) -> HttpResponse {
    match port.handle(&request, payload).await {
        Ok(Some(body)) => HttpResponse::Ok().json(body),
        Ok(None) => HttpResponse::NoContent().finish(),
        Err(Refusal(status, message)) => {
            HttpResponse::build(status).json(json!({ "code": status.as_u16(), "message": message }))
        }
    }
}

impl Port {
    async fn handle(&self, request: &HttpRequest, payload: web::Payload) -> Result<Option<Value>, Refusal> {
        self.check_access(request.headers())?;
        let read = timeout(CLIENT_TIMEOUT, payload.to_bytes_limited(MAX_BODY_BYTES)).await;
        let late = |_| Refusal(StatusCode::REQUEST_TIMEOUT, "the body has not arrived in time".into());
        let body = match read.map_err(late)? {
            Ok(read) => read.map_err(|error| bad_request(error.to_string()))?,
            Err(_) => return Err(bad_request(format!("the body has more than {MAX_BODY_BYTES} bytes"))),
        };
        if let Some(rest) = request.path().strip_prefix("/nameservers/") {
            return self.handle_nameserver(request, rest, &body).await;
        }
        match (request.method().as_str(), request.path()) {
            ("GET", "/openapi.json") => return document().map(Some),
            ("GET", "/faults/unused") => return Ok(Some(bodies::faults(&self.interceptor.unused_faults()))),
            ("GET", "/requests") => {
                let requests =
                    self.interceptor.requests().map_err(|why| Refusal(StatusCode::CONFLICT, why))?;
                return Ok(Some(bodies::requests(&requests)));
            }
            ("POST", "/faults") => self.add_fault(&body)?,
            ("DELETE", "/faults") => self.interceptor.clear_faults(),
            ("DELETE", "/requests") => self.interceptor.clear_requests(),
            ("PUT", "/publishing") => _ = self.run(bodies::publishing(&body).map_err(bad_request)?).await?,
            ("POST", "/time/skip") => {
                let now = self.run(bodies::skip(&body).map_err(bad_request)?).await?;
                return Ok(Some(json!({ "time_ms": now.millis() })));
            }
            ("POST", "/publishing/wait") => {
                self.run(Command::AwaitServed)
                    .await
                    .map_err(|Refusal(_, why)| Refusal(StatusCode::CONFLICT, why))?;
            }
            ("DELETE", "/sessions") => {
                self.interceptor.end_sessions().map_err(|why| Refusal(StatusCode::CONFLICT, why.into()))?;
            }
            ("POST", "/seed") => _ = self.run(Command::SaveSeed).await?,
            ("POST", "/reset") => _ = self.run(Command::Reset).await?,
            _ => return Err(no_such_control(request)),
        }
        Ok(None)
    }

    fn check_access(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        let given = headers.get(AUTH_TOKEN).map(HeaderValue::as_bytes).unwrap_or_default();
        match &self.token {
            Some(token) if !bool::from(token.reveal().as_bytes().ct_eq(given)) => {
                let rule = "with --control, the controls need the server's token in X-Auth-Token";
                Err(Refusal(StatusCode::UNAUTHORIZED, rule.into()))
            }
            None if may_be_from_web_page(headers) => {
                let rule = "send no Origin or Sec-Fetch-Site, and use the host 127.0.0.1 or localhost, or start with --control";
                Err(Refusal(StatusCode::FORBIDDEN, format!("web pages cannot use the controls; {rule}")))
            }
            _ => Ok(()),
        }
    }

    /// `rest` is the path after `/nameservers/`.
    async fn handle_nameserver(
        &self,
        request: &HttpRequest,
        rest: &str,
        body: &[u8],
    ) -> Result<Option<Value>, Refusal> {
        let (number, part) = rest.split_once('/').unwrap_or((rest, ""));
        let index = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
        let Some(server) = index.and_then(|index| self.nameservers.get(index)) else {
            let known =
                format!("--nameservers gave this server {}, and numbers start at 1", self.nameservers.len());
            return Err(Refusal(
                StatusCode::NOT_FOUND,
                format!("there is no fake name server {number}: {known}"),
            ));
        };
        match (request.method().as_str(), part) {
            ("GET", "queries") => return Ok(Some(bodies::queries(&server.received_queries()))),
            ("DELETE", "queries") => server.clear_queries(),
            ("PATCH", "") => {
                let change = bodies::NameserverChange::parse(body).map_err(bad_request)?;
                // The test's set-up must not race with the trouble.
                if change.makes_trouble() {
                    self.run(Command::Settle).await?;
                }
                change.apply(server);
            }
            _ => return Err(no_such_control(request)),
        }
        Ok(None)
    }

    fn add_fault(&self, body: &[u8]) -> Result<(), Refusal> {
        let (selector, effect) = bodies::fault(body).map_err(bad_request)?;
        if self.interceptor.count_faults() >= MAX_FAULTS {
            return Err(Refusal(
                StatusCode::CONFLICT,
                format!("there are {MAX_FAULTS} faults; delete them first"),
            ));
        }
        self.interceptor.add_fault(selector, effect);
        Ok(())
    }

    async fn run(&self, command: Command) -> Result<Timestamp, Refusal> {
        let (done, outcome) = oneshot::channel();
        // A job that cannot be sent is dropped, which closes `outcome`.
        drop(self.commands.send((command, done)).await);
        let outcome = outcome.await.unwrap_or_else(|_| Err("the server is stopping".into()));
        outcome.map_err(|why| Refusal(StatusCode::INTERNAL_SERVER_ERROR, why))
    }
}

const fn bad_request(message: String) -> Refusal {
    Refusal(StatusCode::BAD_REQUEST, message)
}

fn no_such_control(request: &HttpRequest) -> Refusal {
    let message =
        format!("there is no control {} {}; /openapi.json lists them", request.method(), request.path());
    Refusal(StatusCode::NOT_FOUND, message)
}

fn document() -> Result<Value, Refusal> {
    let mut document: Value = serde_yaml_ng::from_str(DOCUMENT)
        .map_err(|error| Refusal(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    if let Some(version) = document.pointer_mut("/info/version") {
        *version = env!("CARGO_PKG_VERSION").into();
    }
    Ok(document)
}

/// A browser names the page in `Origin` or `Sec-Fetch-Site`, except for its own site. A page gets that exception
/// only by pointing its own name at loopback, which `Host` shows.
fn may_be_from_web_page(headers: &HeaderMap) -> bool {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let name = host.split(':').next().unwrap_or_default();
    !matches!(name, "127.0.0.1" | "localhost")
        || headers.contains_key(ORIGIN)
        || headers.get("sec-fetch-site").is_some_and(|site| site != "none")
}

#[cfg(test)]
mod tests {
    use ordain_runtime::clock::Shift;

    use super::*;

    #[actix_rt::test]
    async fn unfinished_body_times_out() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let (address, _commands) = serve(Interceptor::new(Shift::default()), Vec::new(), None).unwrap();
        let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
        let request = b"POST /faults HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{";
        stream.write_all(request).await.unwrap();
        let mut start = [0; 12];
        timeout(Duration::from_secs(60), stream.read_exact(&mut start)).await.unwrap().unwrap();
        assert_eq!(&start, b"HTTP/1.1 408");
    }

    #[test]
    fn only_programs_and_the_address_bar_pass() {
        for (lines, expected) in [
            ("host=127.0.0.1:4000", false),
            ("host=localhost:4000 sec-fetch-mode=cors", false),
            ("host=127.0.0.1:4000 sec-fetch-site=none", false),
            ("host=127.0.0.1:4000 origin=https://page.example", true),
            ("host=127.0.0.1:4000 origin=null", true),
            ("host=127.0.0.1:4000 sec-fetch-site=same-site", true),
            ("host=page.example:4000", true),
            ("host=localhost.page.example", true),
            ("accept=*/*", true),
        ] {
            let mut headers = HeaderMap::new();
            for (name, value) in lines.split(' ').filter_map(|line| line.split_once('=')) {
                headers.append(name.parse().unwrap(), value.parse().unwrap());
            }
            assert_eq!(may_be_from_web_page(&headers), expected, "{lines}");
        }
    }
}
