//! Directed tests for election and restart defects that the simulation found.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use coordinator::Replica as _;
use coordinator::cluster::messages::VoteRequest;
use coordinator::cluster::types::{ClusterId, NodeId, Vote};
use coordinator::cluster::{Call, Node, Refusal, Request, Response, Serve, Timing};
use coordinator::testing::{LIMIT, Machines};
use tokio::time::{sleep, timeout};

use crate::support::{LOCK, acquire, others, token};

/// Serves a node's requests, and records each vote that `candidate` announces along with the vote it holds at that moment.
#[derive(Debug)]
struct VoteRecorder {
    node: Arc<Node>,
    candidate: Arc<Node>,
    votes: Mutex<Vec<[Vote; 2]>>,
}

#[async_trait]
impl Serve for VoteRecorder {
    fn admit(&self, cluster: Option<ClusterId>, to: Option<NodeId>) -> Result<(), Refusal> {
        self.node.admit(cluster, to)
    }

    async fn serve(&self, call: Call) -> Response {
        if let Request::Yield(announced) = call.request {
            // No node grants the lowest vote, and the refusal carries the node's own.
            let request = Request::Vote(VoteRequest::new(Vote::new(0, 0), None));
            let probe = Call { cluster: call.cluster, from: call.to, to: call.from, request };
            let Response::Vote(Ok(refusal)) = self.candidate.serve(probe).await else { panic!("no vote") };
            self.votes.lock().unwrap().push([announced, refusal.vote]);
        }
        self.node.serve(call).await
    }

    fn closed(&self, peer: NodeId) {
        self.node.closed(peer);
    }
}

/// If an uncast vote comes back to the candidate, the Raft engine takes the candidate for the leader.
#[tokio::test(start_paused = true)]
async fn a_candidate_casts_its_vote_before_announcing_it() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let (node, candidate) = (machines.node(leader), machines.node((leader + 1) % 3));
    let recorder =
        Arc::new(VoteRecorder { node: node.clone(), candidate: candidate.clone(), votes: Mutex::default() });
    machines.net.attach(machines.machines[leader].peer.address.clone(), node.id(), recorder.clone());
    node.transfer(Some(candidate.id())).await.unwrap();
    let votes = recorder.votes.lock().unwrap();
    assert!(!votes.is_empty());
    assert!(votes.iter().all(|[announced, held]| held >= announced), "{votes:?}");
}

/// Serves a node's requests, but delays replication. A leader's first empty heartbeats pass immediately.
#[derive(Debug)]
struct SlowReplication(Arc<Node>);

#[async_trait]
impl Serve for SlowReplication {
    fn admit(&self, cluster: Option<ClusterId>, to: Option<NodeId>) -> Result<(), Refusal> {
        self.0.admit(cluster, to)
    }

    async fn serve(&self, call: Call) -> Response {
        if let Request::Append(append) = &call.request
            && (append.prev_log_id.is_some() || !append.entries.is_empty())
        {
            // Longer than the pause before a read is retried, shorter than the timeout of this request.
            sleep(Timing::default().heartbeat * 3 / 4).await;
        }
        self.0.serve(call).await
    }

    fn closed(&self, peer: NodeId) {
        self.0.closed(peer);
    }
}

/// The commit index reaches the disk only with the next entry, so after a power cut the leader's own may be too low.
#[tokio::test(start_paused = true)]
async fn the_first_read_after_a_power_cut_sees_the_last_grant() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let followers = others(&machines, leader);
    // An earlier grant takes the commit index on disk past the first entry of the term.
    token(machines.node(leader)).await;
    let lease = acquire(machines.node(leader)).await;
    // The leader goes last, or the followers would elect another.
    for number in followers.iter().copied().chain([leader]) {
        machines.kill(number, true).await;
    }
    // A quorum confirms the leader before the leader learns how much of its log is committed.
    for number in followers {
        machines.start(number).await;
        let (node, address) = (machines.node(number), machines.machines[number].peer.address.clone());
        machines.net.attach(address, node.id(), Arc::new(SlowReplication(node.clone())));
    }
    machines.start(leader).await;
    let first_read = async {
        loop {
            match machines.node(leader).inspect(&LOCK).await {
                Ok(status) => return status,
                Err(_) => sleep(Duration::from_millis(1)).await,
            }
        }
    };
    let status = timeout(LIMIT, first_read).await.unwrap();
    assert_eq!(status.holder.map(|(_, token)| token), Some(lease.token()));
}

/// A leader may have sent entries that it had not written. If it resumed its term, it would reuse their log ids.
#[tokio::test(start_paused = true)]
async fn a_restarted_leader_does_not_lead_without_an_election() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    machines.net.isolate(&machines.machines[leader].peer.address);
    machines.kill(leader, true).await;
    machines.start(leader).await;
    for _ in 0..10 {
        sleep(Timing::default().heartbeat).await;
        assert_eq!(machines.node(leader).leader(), None);
    }
}
