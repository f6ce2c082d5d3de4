//! Tests of rejected peers and requests.
use super::*;

#[tokio::test]
async fn foreign_peers_are_rejected_and_counted() {
    let far = far().await;
    let other = near("d", security(Some(SECRET))).await;
    let guess = near("c", security(Some("some other secret"))).await;
    let bare = near("c", Security::default()).await;
    for outsider in [&other, &guess, &bare] {
        let answer = ask(outsider, &far.peer, Request::ReadIndex).await;
        assert!(matches!(answer, Err(LinkError::Unreachable { .. })), "{answer:?}");
    }
    counted(&far.network, |counts| counts.refused_cluster == 1 && counts.refused_secret == 2).await;
    assert_eq!(far.network.counts().accepted, 0);

    // Same cluster name, different cluster id.
    let disk = near("c", security(Some(SECRET))).await;
    let call = Call { cluster: Some(ClusterId(Uuid::from_u128(2))), ..call(Request::ReadIndex) };
    assert!(matches!(disk.call(&far.peer, call, LIMIT).await, Err(LinkError::Unreachable { .. })));
    counted(&far.network, |counts| counts.refused_cluster == 2).await;
}

#[tokio::test]
async fn request_for_another_node_is_rejected() {
    let far = far().await;
    let near = near("c", security(Some(SECRET))).await;
    let call = Call { to: Some(8), ..call(Request::ReadIndex) };
    let answer = near.call(&far.peer, call, LIMIT).await.unwrap();
    assert!(matches!(answer, Response::Refused(Refusal::OtherNode { node: 7 })), "{answer:?}");
    assert_eq!(far.network.counts().refused_node, 1);
}

#[tokio::test]
async fn foreign_or_missing_certificate_is_rejected() {
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let [here, there] = [&folders[0], &folders[1]].map(|folder| {
        let (issuer, pem) = authority();
        certificates(folder.path(), &issuer, &pem)
    });
    let far = far_with(Security { secret: None, tls: Some(there) }, Limits::default()).await;
    let outsider = near("c", Security { secret: None, tls: Some(here) }).await;
    assert!(ask(&outsider, &far.peer, Request::ReadIndex).await.is_err());
    counted(&far.network, |counts| counts.refused_certificate == 1).await;
    assert_eq!(outsider.counts().refused_certificate, 1);
    let plain = near("c", Security::default()).await;
    assert!(ask(&plain, &far.peer, Request::ReadIndex).await.is_err());
    counted(&far.network, |counts| counts.refused_certificate == 2).await;
}

#[tokio::test]
async fn unusable_tls_file_is_named_in_the_error() {
    let folder = tempfile::tempdir().unwrap();
    let (issuer, pem) = authority();
    let files = certificates(folder.path(), &issuer, &pem);
    std::fs::write(&files.key, "no key").unwrap();
    let security = Security { secret: None, tls: Some(files) };
    let error = Network::new("c".into(), "near".into(), security).await.unwrap_err();
    assert!(error.to_string().contains("key.pem"), "{error}");
}

#[tokio::test]
async fn pending_handshakes_are_limited_and_time_out() {
    let limits = Limits { pending_handshakes: 2, ..Limits::default() };
    let far = far_with(security(Some(SECRET)), limits).await;
    let mut mute = Vec::new();
    for _ in 0..4 {
        mute.push(TcpStream::connect(&far.peer.address).await.unwrap());
    }
    counted(&far.network, |counts| counts.refused_busy == 2).await;
    counted(&far.network, |counts| counts.refused_slow == 2).await;
    let near = near("c", security(Some(SECRET))).await;
    answered(&near, &far.peer).await;
}

#[tokio::test]
async fn excess_requests_are_rejected_as_overloaded() {
    let limits = Limits { requests: 4, ..Limits::default() };
    let far = far_with(security(Some(SECRET)), limits).await;
    let near = near("c", security(Some(SECRET))).await;
    answered(&near, &far.peer).await;
    let follow = || ask(&near, &far.peer, Request::Follow { after: Index(0), wait: LIMIT });
    let waiting = futures::future::select_all((0..5).map(|_| Box::pin(follow())));
    let (refused, ..) = timeout(LIMIT, waiting).await.unwrap();
    assert!(matches!(refused, Err(LinkError::Unreachable { .. })), "{refused:?}");
    // Raft traffic is unaffected.
    let vote = Request::Vote(crate::cluster::messages::VoteRequest::new(openraft::Vote::new(1, 3), None));
    assert!(matches!(ask(&near, &far.peer, vote).await, Ok(Response::Done)));
    assert_eq!(far.network.counts().overloaded, 1);
}

#[tokio::test]
async fn incompatible_build_is_rejected_and_counted() {
    let far = far().await;
    let newer = FormatVersions { frames: Readable::new(8, 9), ..FormatVersions::OWN };
    let of = |shapes| Network::of_another_build("c".into(), "near".into(), security(Some(SECRET)), shapes);
    let outsider = of(Some(newer)).await.unwrap();
    let refused = ask(&outsider, &far.peer, Request::ReadIndex).await;
    let why = Incompatible { own: newer, theirs: FormatVersions::OWN, spoken: ActiveVersions::default() };
    assert_eq!(refused.err(), Some(LinkError::Incompatible { peer: far.peer.clone(), why }));
    counted(&far.network, |counts| counts.refused_version == 1).await;
    assert_eq!((outsider.counts().refused_version, far.network.counts().accepted), (1, 0));
    // A peer that advertises nothing is assumed to support only the first versions.
    answered(&of(None).await.unwrap(), &far.peer).await;
    assert_eq!(far.network.shapes(3), Some(FormatVersions::FIRST));
    answered(&near("c", security(Some(SECRET))).await, &far.peer).await;
    assert_eq!(far.network.shapes(3), Some(FormatVersions::OWN), "the latest offer wins");
}

/// Once the cluster writes newer formats, an older build is rejected as a node but still served as a client.
#[tokio::test]
async fn old_node_is_rejected_after_format_upgrade() {
    let (node, _server, peer) = fuzz::member("alone").await;
    let old_build =
        Network::of_another_build("c".into(), "before".into(), security(Some(SECRET)), None).await.unwrap();
    // Before bootstrap, the older build is accepted as a node.
    let identify = || call(Request::Identify);
    assert!(matches!(old_build.call(&peer, identify(), LIMIT).await, Ok(Response::Identity(_))));
    let made = timeout(LIMIT, node.operate(Operation::Init { peers: Vec::new() })).await;
    assert!(matches!(made, Ok(Ok(OperationOutcome::Initialized(_)))), "{made:?}");
    let newest = ActiveVersions { entries: crate::command::SCHEMA, states: crate::machine::SCHEMA };
    timeout(LIMIT, async {
        while node.spoken() != newest {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await
    .unwrap();
    let again =
        Network::of_another_build("c".into(), "before".into(), security(Some(SECRET)), None).await.unwrap();
    let refused = again.call(&peer, identify(), LIMIT).await;
    let mentions_version = |reason: &str| reason.contains(&Refused::Version.to_string());
    assert!(
        matches!(&refused, Err(LinkError::Unreachable { reason, .. }) if mentions_version(reason)),
        "{refused:?}"
    );
    let client = Network::of_another_build("c".into(), "client".into(), security(Some(SECRET)), None);
    let client_call = Call { from: None, ..identify() };
    assert!(matches!(client.await.unwrap().call(&peer, client_call, LIMIT).await, Ok(Response::Identity(_))));
    assert!(near("c", security(Some(SECRET))).await.call(&peer, identify(), LIMIT).await.is_ok());
    node.stop().await;
}
