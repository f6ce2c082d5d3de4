//! Plain DNS queries to a name server.

use std::time::Duration;

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use ordain::internal::dns::client::{DnsRequest, Exchange as _, SocketExchange};
use ordain_domain::dns::host_port::HostPort;

/// How long to wait for one answer.
const LIMIT: Duration = Duration::from_secs(5);

/// Sends one query. Panics if there is no response.
pub(crate) async fn ask(server: &HostPort, name: &str, kind: RecordType, tcp: bool) -> Message {
    let mut message = Message::query();
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    let asked = SocketExchange::default()
        .exchange(server, &DnsRequest { message, tcp, signed_by: None, timeout: LIMIT })
        .await;
    asked.unwrap_or_else(|error| panic!("{name} {kind} at {server}: {error}"))
}

/// Returns the answer's record data as sorted text, or the RCODE if it is not NOERROR.
pub(crate) async fn answer(
    server: &HostPort,
    name: &str,
    kind: RecordType,
    tcp: bool,
) -> Result<Vec<String>, ResponseCode> {
    let message = ask(server, name, kind, tcp).await;
    match message.metadata.response_code {
        ResponseCode::NoError => {
            let mut data: Vec<String> =
                message.answers.iter().map(|record| record.data.to_string()).collect();
            data.sort();
            Ok(data)
        }
        code => Err(code),
    }
}
