//! Tests of peer authentication and version negotiation.
use super::*;
use crate::cluster::Readable;

fn own(cluster: &str, node: Option<u64>, secret: Option<&str>) -> Credentials {
    Credentials {
        me: Party { cluster: cluster.into(), of: None, node, name: "n".into() },
        secret: secret.map(|secret| Secret::new(secret.as_bytes()).unwrap()),
        within_tls: false,
        protocol: Protocol::OWN,
    }
}

/// Requires no entry or snapshot version of the peer.
fn no_requirement(_: &Party) -> Option<ActiveVersions> {
    None
}

const SECRET: Option<&str> = Some("a secret of this cluster");

fn admit_all(_: &Party) -> Result<(), Refused> {
    Ok(())
}

async fn run_handshake(
    caller: &Credentials,
    server: &Credentials,
) -> (Result<Party, HandshakeError>, Result<Party, HandshakeError>) {
    let (near, far) = tokio::io::duplex(64);
    let (called, answered) = tokio::join!(
        call(near, caller, 100, no_requirement),
        answer(far, server, 100, admit_all, no_requirement)
    );
    (called.map(|secured| secured.peer), answered.map(|secured| secured.peer))
}

#[tokio::test]
async fn peers_authenticate_and_sign_frames() {
    let (one, two) = (own("c", Some(1), SECRET), own("c", Some(2), SECRET));
    let (near, far) = tokio::io::duplex(1024);
    let (called, answered) = tokio::join!(
        call(near, &one, 100, no_requirement),
        answer(far, &two, 100, admit_all, no_requirement)
    );
    let (mut called, mut answered) = (called.unwrap(), answered.unwrap());
    assert_eq!((called.peer.node, answered.peer.node), (Some(2), Some(1)));
    for text in [b"a", b"b"] {
        let mut out = BytesMut::new();
        called.seal.write(text, &mut out);
        assert_eq!(out.len(), 4 + 1 + 16, "the frame carries an HMAC");
        called.writer.write_all(&out).await.unwrap();
        assert_eq!(&answered.reader.next().await.unwrap()[..], text);
    }
    // A frame signed for the opposite direction is rejected.
    let mut out = BytesMut::new();
    answered.seal.write(b"x", &mut out);
    called.writer.write_all(&out).await.unwrap();
    assert!(matches!(answered.reader.next().await, Err(FrameError::Forged)));
}

#[tokio::test]
async fn rejection_reason_reaches_both_sides() {
    let server = own("c", Some(2), SECRET);
    let cases = [
        (own("d", Some(1), SECRET), Refused::Cluster),
        (own("c", Some(1), Some("some other secret")), Refused::Secret),
        (own("c", Some(1), None), Refused::Secret),
        (own("c", Some(2), SECRET), Refused::Node),
    ];
    for (caller, why) in cases {
        let (called, answered) = run_handshake(&caller, &server).await;
        assert!(matches!(answered, Err(HandshakeError::WeRefuse(reason)) if reason == why), "{why:?}");
        assert!(matches!(called, Err(HandshakeError::TheyRefuse(reason)) if reason == why), "{why:?}");
    }
    assert!(run_handshake(&own("c", None, SECRET), &server).await.1.is_ok(), "a client needs no node id");
}

#[tokio::test]
async fn same_name_with_different_cluster_id_is_rejected() {
    let mut one = own("c", Some(1), SECRET);
    let mut two = own("c", Some(2), SECRET);
    one.me.of = Some(Uuid::from_u128(1));
    assert!(run_handshake(&one, &two).await.0.is_ok(), "a new disk may join");
    two.me.of = Some(Uuid::from_u128(2));
    assert!(matches!(run_handshake(&one, &two).await.0, Err(HandshakeError::TheyRefuse(Refused::Cluster))));
}

#[tokio::test]
async fn server_without_secret_is_rejected() {
    let (near, far) = tokio::io::duplex(4096);
    let caller = own("c", Some(1), SECRET);
    let impostor = async {
        let mut exchange = Exchange::over(far);
        exchange.receive::<Hello>().await.unwrap();
        let me = Party { cluster: "c".into(), of: None, node: Some(2), name: "liar".into() };
        exchange.send(&Challenge::Go { version: 1, me, nonce: [0; 32] }).await.unwrap();
        let (Proof(proof), _) = exchange.receive().await.unwrap();
        // Without the secret, the server can only echo the caller's proof.
        exchange.send(&Verdict::Welcome(proof)).await.unwrap();
    };
    let (called, ()) = tokio::join!(call(near, &caller, 100, no_requirement), impostor);
    assert!(matches!(called, Err(HandshakeError::WeRefuse(Refused::Secret))));
}

#[tokio::test]
async fn replayed_proof_is_rejected() {
    let server = own("c", Some(2), SECRET);
    // Record a valid handshake, then replay it.
    let (near, far) = tokio::io::duplex(4096);
    let caller = own("c", Some(1), SECRET);
    let mut messages = Vec::new();
    let record = async {
        let mut exchange = Exchange::over(far);
        let (_, hello) = exchange.receive::<Hello>().await.unwrap();
        let me = server.me.clone();
        exchange.send(&Challenge::Go { version: 1, me, nonce: [7; 32] }).await.unwrap();
        let (_, proof) = exchange.receive::<Proof>().await.unwrap();
        messages.extend([hello, proof]);
    };
    let (_, ()) = tokio::join!(call(near, &caller, 100, no_requirement), record);

    let (near, far) = tokio::io::duplex(4096);
    let replay = async {
        let mut exchange = Exchange::over(near);
        for messages in messages {
            let mut out = BytesMut::new();
            exchange.seal.write(&messages, &mut out);
            exchange.writer.write_all(&out).await.unwrap();
        }
        let _ = exchange.receive::<Challenge>().await;
        exchange.receive::<Verdict>().await.map(|received| received.0)
    };
    let (answered, verdict) = tokio::join!(answer(far, &server, 100, admit_all, no_requirement), replay);
    assert!(matches!(answered, Err(HandshakeError::WeRefuse(Refused::Secret))));
    assert!(matches!(verdict, Ok(Verdict::Refused(Refused::Secret))));
}

/// Pairs builds with different format versions in a cluster that writes `active`.
#[tokio::test]
async fn incompatible_formats_are_reported_to_both_sides() {
    let build = |frames, entries, node| {
        let shapes = FormatVersions { frames, entries, states: Readable::new(1, 1) };
        Credentials { protocol: Protocol { versions: VERSIONS, shapes }, ..own("c", node, SECRET) }
    };
    let before = |node| {
        let protocol = Protocol { versions: (1, 1), shapes: FormatVersions::FIRST };
        Credentials { protocol, ..own("c", node, SECRET) }
    };
    let (old, both, new) = (Readable::new(1, 1), Readable::new(1, 2), Readable::new(2, 3));
    let newer = ActiveVersions { entries: 2, states: 1 };
    let server = build(both, both, Some(2));
    let cases = [
        ("same build", build(both, both, Some(1)), Some(newer), Some(2)),
        ("previous build", build(old, both, Some(1)), Some(newer), Some(1)),
        ("next build", build(new, new, Some(1)), Some(newer), Some(2)),
        ("handshake version 1", before(Some(1)), None, Some(1)),
        ("frame version too new", build(Readable::new(3, 4), both, Some(1)), None, None),
        ("entry version unsupported", build(both, old, Some(1)), Some(newer), None),
        ("entry version unsupported by handshake version 1", before(Some(1)), Some(newer), None),
    ];
    for (what, caller, active, frames) in cases {
        let (near, far) = tokio::io::duplex(64);
        let known = |_: &Party| active;
        let (called, answered) = tokio::join!(
            call(near, &caller, 100, no_requirement),
            answer(far, &server, 100, admit_all, known)
        );
        let Some(frames) = frames else {
            let theirs = caller.protocol.shapes;
            let wanted = |found: Incompatible| found.theirs == theirs && found.own == server.protocol.shapes;
            let refused = matches!(answered, Err(HandshakeError::Incompatible(found)) if wanted(found));
            assert!(refused, "{what}");
            let reported = match called {
                Err(HandshakeError::Incompatible(found)) => found.theirs == server.protocol.shapes,
                // A version 1 peer only knows this reason.
                Err(HandshakeError::TheyRefuse(Refused::Version)) => caller.protocol.versions == (1, 1),
                _ => false,
            };
            assert!(reported, "{what}");
            continue;
        };
        let (called, answered) = (called.unwrap(), answered.unwrap());
        assert_eq!((called.frames, answered.frames), (frames, frames), "{what}");
        assert_eq!(answered.shapes, caller.protocol.shapes, "{what}");
    }
}

/// Pins the handshake's wire format. Changing it requires a new handshake version.
#[test]
fn handshake_wire_format_is_stable() {
    let me = Party { cluster: "c".into(), of: Some(Uuid::from_u128(5)), node: Some(77), name: "n".into() };
    let hello = Hello { magic: MAGIC, versions: (1, 2), me: me.clone(), keyed: true, nonce: [7; 32] };
    let shapes = FormatVersions {
        frames: Readable::new(1, 2),
        entries: Readable::new(3, 4),
        states: Readable::new(5, 6),
    };
    let party = "0163011000000000000000000000000000000005014d016e";
    let (nonce, code) = ("07".repeat(32), "08".repeat(32));
    let hex = |bytes: Bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let messages = [
        (hex(encode(&hello).unwrap()), format!("636f6f72646e0d0a0102{party}01{nonce}")),
        (
            hex(encode(&Challenge::Go { version: 2, me, nonce: [7; 32] }).unwrap()),
            format!("0002{party}{nonce}"),
        ),
        (hex(encode(&Challenge::Refused(Refused::Busy)).unwrap()), "0107".to_owned()),
        (hex(encode(&Proof([8; 32])).unwrap()), code.clone()),
        (hex(encode(&Verdict::Welcome([8; 32])).unwrap()), format!("00{code}")),
        (hex(encode(&Verdict::Refused(Refused::Secret)).unwrap()), "0101".to_owned()),
        (hex(encode(&Offer::Go(shapes)).unwrap()), "00010203040506".to_owned()),
        (hex(encode(&Offer::Refused(shapes)).unwrap()), "01010203040506".to_owned()),
    ];
    for (is, was) in messages {
        assert_eq!(is, was);
    }
    assert_eq!(decode::<Offer>(&encode(&Offer::Go(shapes)).unwrap()).map(|_| ()).ok(), Some(()));
}
