//! Questions over sockets: UDP first, TCP when asked for or when the answer is truncated.
//!
//! Every question over UDP has a socket of its own, thus a port of the system's random choosing, connected to the
//! server, so that the system drops what comes from elsewhere.
//!
//! Invariants: a datagram that is no answer to the question is passed over, waiting goes on (RFC 5452, section 9);
//! no more sockets at once than allowed, waiting for one counts against the question's time; a server that has not answered has a few
//! of them until it does, so that others do not wait for it. One that answers no NOTIFY may answer questions: each opcode has its own.

use std::collections::HashMap;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use hickory_proto::op::{Message, OpCode};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::exchange::{Ask, Exchange, ExchangeError, mismatch, written};
use super::transfer::{Arrived, TransferError, TransferLimits, Transfers, transfer_from};
use crate::dns::tsig::{AnswerError, Answers, SignedBy};
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;

/// Most sockets at once of one instance.
const MAX_SOCKETS: usize = 1024;
/// Most of them for messages of one opcode to a server that did not answer the last of these.
const FOR_SILENT: usize = 8;
/// Most servers and opcodes of which anything is known.
const MAX_SERVERS: usize = 4096;
/// No answer over UDP is larger: nobody is told that more could be received.
const MAX_DATAGRAM: usize = 4096;

/// Asks over the network.
#[derive(Debug)]
pub struct SocketExchange {
    sockets: Semaphore,
    servers: Mutex<HashMap<(HostPort, OpCode), Arc<Heard>>>,
}

/// What was heard of a server to messages of one opcode.
#[derive(Debug)]
struct Heard {
    is_silent: AtomicBool,
    sockets: Semaphore,
}

impl Default for SocketExchange {
    fn default() -> Self {
        Self { sockets: Semaphore::new(MAX_SOCKETS), servers: Mutex::default() }
    }
}

#[async_trait]
impl Exchange for SocketExchange {
    async fn exchange(&self, server: &HostPort, ask: &Ask) -> Result<Message, ExchangeError> {
        let (limit, heard): (Duration, _) =
            (ask.timeout, self.heard_of(server, ask.message.metadata.op_code));
        let mut has_begun = false;
        let asked = async {
            let _few = match heard.is_silent.load(Ordering::Relaxed) {
                true => heard.sockets.acquire().await.ok(),
                false => None,
            };
            self.ask(server, ask, &mut has_begun).await
        };
        let outcome = timeout(limit, asked).await;
        let outcome = outcome.unwrap_or(Err(ExchangeError::TimedOut { limit }));
        // Whose time was over in line says nothing of the server.
        if has_begun {
            let is_silent = matches!(outcome, Err(ExchangeError::TimedOut { .. }));
            heard.is_silent.store(is_silent, Ordering::Relaxed);
        }
        outcome
    }
}

#[async_trait]
impl Transfers for SocketExchange {
    async fn transfer(
        &self,
        master: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
        signed_by: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError> {
        transfer_from(master, zone, limits, signed_by).await
    }
}

impl SocketExchange {
    fn heard_of(&self, server: &HostPort, opcode: OpCode) -> Arc<Heard> {
        let (mut servers, of) = (self.servers.lock(), (server.clone(), opcode));
        if let Some(heard) = servers.get(&of) {
            return Arc::clone(heard);
        }
        if servers.len() >= MAX_SERVERS {
            servers.clear();
        }
        let heard =
            Arc::new(Heard { is_silent: AtomicBool::new(false), sockets: Semaphore::new(FOR_SILENT) });
        servers.insert(of, Arc::clone(&heard));
        heard
    }

    /// Asks as soon as there may be one more socket, and notes that it has begun.
    async fn ask(
        &self,
        server: &HostPort,
        ask: &Ask,
        has_begun: &mut bool,
    ) -> Result<Message, ExchangeError> {
        let (question, answers) = written(ask)?;
        let no_address = || ExchangeError::NoAddress { host: server.host.clone() };
        let _permit = self.sockets.acquire().await.map_err(|_| no_address())?;
        *has_begun = true;
        let found = tokio::net::lookup_host((server.host.as_str(), server.port)).await?;
        let addresses: Vec<SocketAddr> = found.collect();
        ask_any(&addresses, ask, &question, answers.as_ref()).await.unwrap_or_else(|| Err(no_address()))
    }
}

/// Asks one address after the other, since a server may listen on some of them only; `None` if there is none.
async fn ask_any(
    addresses: &[SocketAddr],
    ask: &Ask,
    question: &[u8],
    answers: Option<&Answers>,
) -> Option<Result<Message, ExchangeError>> {
    let limit = ask.timeout / u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);
    let mut outcome = None;
    for address in addresses {
        let asked = timeout(limit, ask_at(*address, ask, question, answers)).await;
        let answer = asked.unwrap_or(Err(ExchangeError::TimedOut { limit }));
        let is_answer = answer.is_ok();
        outcome = Some(answer);
        if is_answer {
            break;
        }
    }
    outcome
}

async fn ask_at(
    address: SocketAddr,
    ask: &Ask,
    question: &[u8],
    answers: Option<&Answers>,
) -> Result<Message, ExchangeError> {
    if !ask.tcp {
        let answer = over_udp(address, &ask.message, question, answers).await?;
        if !answer.metadata.truncation {
            return Ok(answer);
        }
    }
    over_tcp(address, &ask.message, question, answers.cloned()).await
}

async fn over_udp(
    server: SocketAddr,
    asked: &Message,
    question: &[u8],
    answers: Option<&Answers>,
) -> Result<Message, ExchangeError> {
    let local: SocketAddr = match server {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let socket = UdpSocket::bind(local).await?;
    socket.connect(server).await?;
    socket.send(question).await?;
    let mut buffer = [0; MAX_DATAGRAM];
    loop {
        let length = socket.recv(&mut buffer).await?;
        let octets = buffer.get(..length).unwrap_or_default();
        if let Ok(answer) = Message::from_vec(octets)
            && mismatch(asked, &answer).is_none()
        {
            match answers.cloned().map(|mut answers| answers.check(octets)) {
                None | Some(Ok(_)) => return Ok(answer),
                // What the server complains of in vain it would complain of again.
                Some(Err(source @ AnswerError::Rejected { .. })) => return Err(source.into()),
                // Anybody may have sent this (RFC 8945, section 5.4).
                Some(Err(_)) => {}
            }
        }
    }
}

async fn over_tcp(
    server: SocketAddr,
    asked: &Message,
    question: &[u8],
    answers: Option<Answers>,
) -> Result<Message, ExchangeError> {
    let mut stream = TcpStream::connect(server).await?;
    stream.set_nodelay(true)?;
    let length = u16::try_from(question.len())
        .map_err(|_| ExchangeError::Encode { reason: "it is longer than 65535 octets".to_owned() })?;
    let mut framed = length.to_be_bytes().to_vec();
    framed.extend_from_slice(question);
    stream.write_all(&framed).await?;
    let mut buffer = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut buffer).await?;
    let answer =
        Message::from_vec(&buffer).map_err(|error| ExchangeError::BadAnswer { reason: error.to_string() })?;
    match mismatch(asked, &answer) {
        None => {
            if let Some(mut answers) = answers {
                answers.check(&buffer)?;
            }
            Ok(answer)
        }
        Some(reason) => Err(ExchangeError::BadAnswer { reason: reason.to_owned() }),
    }
}

#[cfg(test)]
mod tests;
