//! Valid and invalid AXFR streams.

use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::NULL;
use hickory_proto::rr::{Name as HickoryName, RData as HickoryData, Record, RecordType as HickoryType};
use hickory_proto::serialize::txt::Parser;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::to_stored;
use proptest::prelude::*;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Duration, Instant};

use super::stream::read_zone;
use super::*;

const ID: u16 = 7;
const LIMITS: TransferLimits = TransferLimits {
    wait: Duration::from_secs(10),
    total: Duration::from_secs(60),
    octets: 100_000,
    records: 100,
};
const SOA: &str = "@ 300 SOA ns admin 5 3600 600 86400 60";
const NS: &str = "@ 300 NS ns";

fn origin() -> Name {
    Name::parse("example.org.").unwrap()
}

/// The records of these lines, in their order.
fn records(lines: &[&str]) -> Vec<Record> {
    let origin = HickoryName::from_ascii("example.org.").unwrap();
    let read = |line: &&str| {
        let (_, sets) = Parser::new(line.to_string(), None, Some(origin.clone())).parse().unwrap();
        sets.values()
            .flat_map(|set| set.records_without_rrsigs().cloned().collect::<Vec<_>>())
            .collect::<Vec<_>>()
    };
    lines.iter().flat_map(read).collect()
}

/// A good message with these records.
fn answer(records: Vec<Record>) -> Message {
    let mut message = Message::new(ID, MessageType::Response, OpCode::Query);
    message.metadata.authoritative = true;
    message.add_query(Query::query(HickoryName::from_ascii("Example.org.").unwrap(), HickoryType::AXFR));
    message.insert_answers(records);
    message
}

fn of(lines: &[&str]) -> Vec<u8> {
    answer(records(lines)).to_vec().unwrap()
}

fn framed(messages: &[Vec<u8>]) -> Vec<u8> {
    let frame =
        |message: &Vec<u8>| [&u16::try_from(message.len()).unwrap().to_be_bytes()[..], message].concat();
    messages.iter().flat_map(frame).collect()
}

/// Runs a transfer from a master that sends these octets and then closes the connection or stays silent.
async fn sent(octets: Vec<u8>, closes: bool, limits: TransferLimits) -> Result<Arrived, TransferError> {
    let (ours, mut theirs) = tokio::io::duplex(1 << 20);
    let master = async move {
        let mut request = vec![0; usize::from(theirs.read_u16().await.unwrap())];
        theirs.read_exact(&mut request).await.unwrap();
        let request = Message::from_vec(&request).unwrap();
        assert_eq!((request.metadata.id, request.queries[0].query_type()), (ID, HickoryType::AXFR));
        // The client may already have closed the connection.
        let _ = theirs.write_all(&octets).await;
        if !closes {
            tokio::time::sleep(Duration::from_secs(1000)).await;
        }
    };
    let zone = origin();
    let reading = read_zone(ours, &zone, ID, &limits, Instant::now() + limits.total, None);
    tokio::select! {
        outcome = reading => outcome,
        // The stream is closed by the end of the master; what it sent is still to be read.
        () = async { master.await; std::future::pending::<()>().await } => unreachable!(),
    }
}

async fn arrives(messages: &[Vec<u8>]) -> Result<Arrived, TransferError> {
    sent(framed(messages), true, LIMITS).await
}

async fn error(messages: &[Vec<u8>]) -> String {
    arrives(messages).await.unwrap_err().to_string()
}

fn lines(arrived: &Arrived) -> Vec<String> {
    let line = |set: &ArrivedSet| {
        let data: Vec<_> = set.records.iter().map(to_stored).collect();
        format!("{} {} {} {}", set.name, set.ttl, set.kind, data.join(" | "))
    };
    arrived.sets.iter().map(line).collect()
}

#[tokio::test(start_paused = true)]
async fn a_zone_arrives_in_one_message_or_in_many() {
    let zone = [
        SOA,
        NS,
        "www 60 A 192.0.2.1",
        "WWW 30 A 192.0.2.2",
        "www 60 A 192.0.2.1",
        "mail 60 MX 10 www",
        "_sip._tcp 60 SRV 1 2 3 www",
        "*.w 60 TXT \"a b\" c",
        SOA,
    ];
    let together = arrives(&[of(&zone)]).await.unwrap();
    assert_eq!(
        (together.soa.serial.number(), together.soa.refresh, together.soa_ttl.seconds()),
        (5, 3600, 300)
    );
    assert_eq!(
        lines(&together),
        [
            "example.org. 300 NS ns.example.org.",
            "www.example.org. 30 A 192.0.2.1 | 192.0.2.2",
            "mail.example.org. 60 MX 10 www.example.org.",
            "_sip._tcp.example.org. 60 SRV 1 2 3 www.example.org.",
            "*.w.example.org. 60 TXT \"a b\" \"c\"",
        ]
    );
    let mut one_by_one: Vec<Message> = zone.iter().map(|line| answer(records(&[line]))).collect();
    for later in &mut one_by_one[1..] {
        later.queries.clear();
        later.metadata.authoritative = false;
    }
    let one_by_one: Vec<_> = one_by_one.iter().map(|message| message.to_vec().unwrap()).collect();
    assert_eq!(arrives(&one_by_one).await.unwrap(), together);
    // Signatures of RRsets with different TTLs.
    let rrsig = |ttl, covered| {
        let data = [&[0, covered, 13, 2, 0, 0, 0, 60][..], &[0; 8], &[0, 1, 0, 0xaa]].concat();
        let data = HickoryData::Unknown { code: HickoryType::Unknown(46), rdata: NULL::with(data) };
        Record::from_rdata(HickoryName::from_ascii("example.org.").unwrap(), ttl, data)
    };
    let mut signed = records(&[SOA, NS, SOA]);
    signed.splice(2..2, [rrsig(0, 51), rrsig(60, 2)]);
    let signed = arrives(&[answer(signed).to_vec().unwrap()]).await.unwrap();
    assert_eq!((signed.sets[1].ttl.seconds(), signed.sets[1].records.len()), (60, 2));
    // The client does not wait for anything after the closing SOA.
    assert_eq!(sent(framed(&[of(&zone)]), false, LIMITS).await.unwrap(), together);
}

#[tokio::test(start_paused = true)]
async fn unknown_types_arrive_with_names_decompressed() {
    let mut message = of(&[SOA, NS]);
    let mut add = |kind: u16, data: &[u8]| {
        message.extend([0xc0, 12]);
        message.extend(kind.to_be_bytes());
        message.extend([0, 1, 0, 0, 0, 60]);
        message.extend(u16::try_from(data.len()).unwrap().to_be_bytes());
        message.extend(data);
    };
    add(43, &[0x12, 0x34, 8, 2]);
    add(65280, &[]);
    add(18, &[0, 1, 0xc0, 12]);
    message[7] += 3;
    let arrived = arrives(&[message, of(&[SOA])]).await.unwrap();
    assert_eq!(
        lines(&arrived)[1..],
        [
            "Example.org. 60 DS \\# 4 12340802",
            "Example.org. 60 TYPE65280 \\# 0",
            "Example.org. 60 AFSDB \\# 15 0001074578616d706c65036f726700",
        ]
    );
    assert_eq!(arrived.sets[1].kind, RecordType::Other(43));
}

#[tokio::test(start_paused = true)]
async fn records_outside_the_zone_are_skipped() {
    let (glue, parent) = ("notexample.org. 60 A 192.0.2.1", "org. 300 SOA ns admin 5 3600 600 86400 60");
    let arrived = arrives(&[of(&[SOA, glue, NS, parent, "www 60 A 192.0.2.2", SOA])]).await.unwrap();
    assert_eq!(lines(&arrived), ["example.org. 300 NS ns.example.org.", "www.example.org. 60 A 192.0.2.2"]);
    assert_eq!(error(&[of(&[SOA, NS]), of(&[glue; 100])]).await, "more than 100 records");
}

#[tokio::test(start_paused = true)]
async fn invalid_zones_are_refused() {
    for (messages, reason) in [
        (vec![of(&[NS, SOA])], "not a zone: the first record is not a SOA"),
        (vec![of(&[SOA, SOA])], "not a zone: it has no NS record"),
        (vec![of(&[SOA, NS, SOA, NS])], "not a zone: records follow the closing SOA"),
        (
            vec![of(&[SOA, NS, "@ 300 SOA ns admin 6 3600 600 86400 60"])],
            "not a zone: the closing SOA differs from the first",
        ),
        (
            vec![of(&[SOA, NS, "sub 300 SOA ns admin 5 3600 600 86400 60", SOA])],
            "not a zone: a SOA record is below the zone's name",
        ),
        (vec![of(&["www.example.net. 60 A 192.0.2.1", SOA, NS, SOA])], "www.example.net. is not in the zone"),
        (vec![of(&[SOA, NS])], "ended before its last record, after 2 records"),
        (vec![], "ended before its last record, after 0 records"),
        (vec![of(&[SOA]), of(&[]), of(&[NS, SOA])], "malformed message: it holds no records"),
    ] {
        assert_eq!(error(&messages).await, reason);
    }
}

#[tokio::test(start_paused = true)]
async fn mismatched_responses_are_refused() {
    let changed = |change: fn(&mut Message)| {
        let mut message = answer(records(&[SOA, NS, SOA]));
        change(&mut message);
        message.to_vec().unwrap()
    };
    for (message, reason) in [
        (changed(|m| m.metadata.response_code = ResponseCode::Refused), "the master answered Query Refused"),
        (
            changed(|m| m.metadata.response_code = ResponseCode::NotAuth),
            "the master answered Not Authoritative",
        ),
        (changed(|m| m.metadata.id = 8), "response does not match the request: id mismatch"),
        (
            changed(|m| m.metadata.message_type = MessageType::Query),
            "response does not match the request: QR bit is not set",
        ),
        (changed(|m| m.queries.clear()), "response does not match the request: question mismatch"),
        (changed(|m| m.metadata.truncation = true), "malformed message: it is truncated"),
    ] {
        let actual = error(&[message]).await;
        assert!(actual.starts_with(reason.split(" answered").next().unwrap()), "{actual}: {reason}");
    }
    // Knot DNS sends no AA bit.
    let plain = changed(|m| m.metadata.authoritative = false);
    arrives(&[plain]).await.unwrap();
    // A master may give up in the middle.
    let failed = changed(|m| {
        m.metadata.response_code = ResponseCode::ServFail;
        m.answers.clear();
    });
    let outcome = arrives(&[of(&[SOA, NS]), failed]).await;
    assert!(matches!(outcome, Err(TransferError::Refused { code: ResponseCode::ServFail })), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn malformed_messages_are_reported() {
    let good = of(&[SOA, NS, "www 60 A 192.0.2.1", SOA]);
    // A record in the middle: its class, its type, its length.
    let found = good.windows(4).position(|octets| octets == [192, 0, 2, 1]).unwrap();
    let with = |at: usize, octet: u8| {
        let mut message = good.clone();
        message[at] = octet;
        message
    };
    for (message, reason) in [
        (with(found - 7, 3), "a record is not of class IN"),
        (with(found - 9, 252), "a record has a meta-type"),
        (with(found - 1, 3), "a record's data is invalid for its type"),
        (with(found - 2, 255), "a record is longer than the message"),
        (good[..good.len() - 3].to_vec(), "a record is longer than the message"),
        (good[..11].to_vec(), "it ends early"),
        (vec![], "it ends early"),
    ] {
        assert_eq!(error(&[message]).await, format!("malformed message: {reason}"));
    }
    // A name that points at itself, or ahead.
    let mut looping = of(&[SOA, NS]);
    let at = u8::try_from(looping.len()).unwrap();
    looping.extend([0xc0, at, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 192, 0, 2, 1]);
    looping[7] += 1;
    assert_eq!(error(&[looping]).await, "malformed message: a name does not point backwards");
}

#[tokio::test(start_paused = true)]
async fn time_and_size_are_limited() {
    let begun = Instant::now();
    let silent = sent(framed(&[of(&[SOA, NS])]), false, LIMITS).await;
    assert!(matches!(silent, Err(TransferError::TimedOut { limit }) if limit == LIMITS.wait), "{silent:?}");
    assert_eq!(begun.elapsed(), LIMITS.wait);
    // Half a message is no progress.
    let half = sent(framed(&[of(&[SOA, NS])])[..20].to_vec(), false, LIMITS).await;
    assert!(matches!(half, Err(TransferError::TimedOut { .. })), "{half:?}");

    let hosts: Vec<String> = (0..LIMITS.records).map(|n| format!("h{n} 60 A 192.0.2.1")).collect();
    let all: Vec<&str> = [SOA, NS].into_iter().chain(hosts.iter().map(String::as_str)).chain([SOA]).collect();
    assert_eq!(error(&[of(&all)]).await, "more than 100 records");
    let fewer = TransferLimits { octets: 200, ..LIMITS };
    let outcome = sent(framed(&[of(&all[..3]), of(&all[3..])]), true, fewer).await;
    assert!(outcome.unwrap_err().to_string().starts_with("more than 200 octets"));
    // Small on the wire, large once decompressed.
    let long = vec!["x".repeat(60); 3].join(".");
    let hosts: Vec<String> = (0..90).map(|n| format!("{long} {n} NS {long}")).collect();
    let all: Vec<&str> = [SOA, NS].into_iter().chain(hosts.iter().map(String::as_str)).chain([SOA]).collect();
    let fewer = TransferLimits { octets: 20_000, ..LIMITS };
    let outcome = sent(framed(&[of(&all)]), true, fewer).await;
    assert_eq!(outcome.unwrap_err().to_string(), "more than 20000 octets of text");
}

#[tokio::test(start_paused = true)]
async fn slow_master_hits_total_timeout() {
    let (ours, mut theirs) = tokio::io::duplex(1 << 16);
    let first = framed(&[of(&[SOA, NS])]);
    let dripping = async move {
        theirs.write_all(&first).await.unwrap();
        for n in 0..=u32::MAX {
            tokio::time::sleep(Duration::from_secs(9)).await;
            let host = format!("h{n} 60 A 192.0.2.1");
            if theirs.write_all(&framed(&[of(&[&host])])).await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    };
    let begun = Instant::now();
    let zone = origin();
    let reading = read_zone(ours, &zone, ID, &LIMITS, begun + LIMITS.total, None);
    let outcome = tokio::select! { outcome = reading => outcome, () = dripping => unreachable!() };
    assert!(
        matches!(outcome, Err(TransferError::TimedOut { limit }) if limit == LIMITS.total),
        "{outcome:?}"
    );
    assert_eq!(begun.elapsed(), LIMITS.total);
}

proptest! {
    #[test]
    fn corrupt_messages_never_panic(
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut message = of(&[SOA, NS, "www 60 A 192.0.2.1", "mail 60 MX 10 www", SOA]);
        for (at, octet) in changes {
            let at = at.index(message.len());
            message[at] = octet;
        }
        message.truncate(cut.index(message.len()) + 1);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let _ = runtime.block_on(arrives(&[message]));
    }
}

#[tokio::test]
async fn master_without_ixfr_is_asked_for_axfr() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let master = &HostPort::new("127.0.0.1", listener.local_addr().unwrap().port());
    let serve = async {
        for kind in [HickoryType::IXFR, HickoryType::AXFR] {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = vec![0; usize::from(stream.read_u16().await.unwrap())];
            stream.read_exact(&mut request).await.unwrap();
            let request = Message::from_vec(&request).unwrap();
            assert_eq!(request.queries[0].query_type(), kind);
            let mut response = answer(records(&[SOA, NS, SOA]));
            response.metadata.id = request.metadata.id;
            if kind == HickoryType::IXFR {
                assert!(matches!(&request.authorities[0].data, HickoryData::SOA(soa) if soa.serial == 4));
                response.metadata.response_code = ResponseCode::NotImp;
            }
            stream.write_all(&framed(&[response.to_vec().unwrap()])).await.unwrap();
        }
    };
    let (zone, known) = (&origin(), Some(Serial::new(4)));
    let request =
        Fetch { master, zone, limits: &LIMITS, signed_by: None, known, incremental: true, tls: None };
    let (fetched, ()) = tokio::join!(fetch(request, &[]), serve);
    assert!(matches!(fetched, Ok(Fetched::Zone(zone)) if zone.soa.serial == Serial::new(5)));
}

#[tokio::test]
async fn transfer_leaves_from_the_name_servers_address_and_a_refusal_names_it() {
    const OWN: &str = "127.0.0.7";
    const SYSTEM: &str = "127.0.0.1";
    let accepts = Some(ResponseCode::NoError);
    let refuses = Some(ResponseCode::Refused);
    let closes = None;
    let refusal =
        |sources: &str| Err(format!("the master answered Query Refused to a transfer from {sources}"));
    for (sources, connections, expected) in [
        (vec![OWN], vec![(OWN, accepts)], Ok(())),
        (vec![OWN], vec![(OWN, refuses), (SYSTEM, accepts)], Ok(())),
        (vec![OWN], vec![(OWN, closes), (SYSTEM, accepts)], Ok(())),
        (vec![OWN], vec![(OWN, refuses), (SYSTEM, refuses)], refusal("127.0.0.7 and 127.0.0.1")),
        (vec![OWN], vec![(OWN, refuses), (SYSTEM, closes)], refusal(OWN)),
        (vec!["0.0.0.0", "::1"], vec![(SYSTEM, refuses)], refusal(SYSTEM)),
    ] {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let master = &HostPort::new("127.0.0.1", listener.local_addr().unwrap().port());
        let serve = async {
            for (source, code) in &connections {
                let (mut stream, peer) = listener.accept().await.unwrap();
                assert_eq!(peer.ip().to_string(), *source);
                let mut request = vec![0; usize::from(stream.read_u16().await.unwrap())];
                stream.read_exact(&mut request).await.unwrap();
                let Some(code) = code else { continue };
                let mut response = answer(records(&[SOA, NS, SOA]));
                response.metadata.id = Message::from_vec(&request).unwrap().metadata.id;
                response.metadata.response_code = *code;
                stream.write_all(&framed(&[response.to_vec().unwrap()])).await.unwrap();
            }
        };
        let zone = &origin();
        let request = Fetch {
            master,
            zone,
            limits: &LIMITS,
            signed_by: None,
            known: None,
            incremental: false,
            tls: None,
        };
        let sources = Vec::from_iter(sources.iter().map(|ip| ip.parse().unwrap()));
        let (fetched, served) =
            tokio::join!(fetch(request, &sources), tokio::time::timeout(LIMITS.wait, serve));
        served.unwrap();
        assert_eq!(fetched.map(drop).map_err(|error| error.to_string()), expected, "{connections:?}");
    }
}
