//! Tests of zones that are updated together.

use super::*;

#[tokio::test(start_paused = true)]
async fn one_read_updates_and_withdraws_zones_and_leaves_a_large_change_to_itself() {
    let fx = Fixture::new().await;
    let mut ids = Vec::new();
    for n in 0..20 {
        ids.push(fx.create(&format!("z{n}.example."), 1).await);
    }
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    for n in 0..300 {
        fx.change(ids[7], &format!("new{n}.z7.example."), Some("192.0.2.7")).await;
    }
    for (n, id) in ids.iter().enumerate() {
        fx.change(*id, &format!("w0.z{n}.example."), Some(&format!("198.51.100.{n}"))).await;
        fx.publish(*id).await;
    }
    fx.change(ids[5], "w0.z5.example.", Some("203.0.113.5")).await;
    fx.mark_gone(ids[3]).await;
    let before = mdns.loader.counts();
    join_all(ids.iter().map(|id| nudge(&mdns, *id))).await;
    for n in 0..20 {
        let expected = if n == 3 { "Refused".to_owned() } else { format!("198.51.100.{n}") };
        assert_eq!(addresses(&mdns, &format!("w0.z{n}.example.")).await, expected);
    }
    assert_eq!(addresses(&mdns, "new299.z7.example.").await, "192.0.2.7");
    let after = mdns.loader.counts();
    assert_eq!((after.update_batches, after.by_journal, after.in_full), (1, 19, before.in_full));
}
