//! ZooKeeper, following its own lock recipe: a lock is an ephemeral znode, deleted to release it. Waiters create
//! sequential znodes and each watches its predecessor. An uncontended lock skips the queue.
use std::{path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    sync::watch,
    time::{sleep, timeout},
};

use crate::{
    load::within,
    process::{Process, free_ports},
    system::{Client, Held, Standby, System},
    zookeeper_rpc::Session,
};

const PAUSE: Duration = Duration::from_millis(5);
const LIMIT: Duration = Duration::from_secs(2);
/// Parent znodes of the locks and the members.
const FOLDERS: [&str; 2] = ["/shared", "/members"];

pub struct ZooKeeper {
    processes: Vec<Process>,
    addresses: Vec<String>,
    has_folders: bool,
}

impl ZooKeeper {
    pub async fn start(folder: &Path) -> Self {
        let ports = free_ports(9);
        let servers: String = (0..3)
            .map(|at| format!("server.{}=127.0.0.1:{}:{}\n", at + 1, ports[at + 3], ports[at + 6]))
            .collect();
        let start = |at: usize| {
            let data = folder.join(format!("n{at}"));
            std::fs::create_dir_all(&data).expect("a folder");
            std::fs::write(data.join("myid"), format!("{}\n", at + 1)).expect("its number");
            let settings = format!(
                "tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\nadmin.enableServer=false\n\
                 4lw.commands.whitelist=srvr\nforceSync=yes\ndataDir={}\nclientPort={}\n\
                 clientPortAddress=127.0.0.1\n{servers}",
                data.display(),
                ports[at]
            );
            let file = data.join("zoo.cfg");
            std::fs::write(&file, settings).expect("its settings");
            let words = [
                "java",
                "-cp",
                "/usr/share/java/zookeeper.jar",
                "-Dlog4j.rootLogger=WARN",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                file.to_str().expect("a name"),
            ];
            Process::start(words.map(str::to_owned).to_vec(), &folder.join(format!("log-{at}")))
        };
        let processes = (0..3).map(start).collect();
        let addresses = ports.iter().take(3).map(|port| format!("127.0.0.1:{port}")).collect();
        Self { processes, addresses, has_folders: false }
    }

    async fn role(&self, at: usize) -> Option<String> {
        let ask = async {
            let mut stream = TcpStream::connect(&self.addresses[at]).await.ok()?;
            stream.write_all(b"srvr").await.ok()?;
            let mut text = String::new();
            stream.read_to_string(&mut text).await.ok()?;
            Some(text.lines().find_map(|line| line.strip_prefix("Mode: "))?.to_owned())
        };
        timeout(LIMIT, ask).await.ok()?
    }

    /// Index of the leader, if all nodes are serving.
    async fn agreed(&self) -> Option<usize> {
        let mut roles = Vec::new();
        for at in 0..3 {
            roles.push(self.role(at).await?);
        }
        roles.iter().position(|role| role == "leader")
    }
}

#[async_trait]
impl System for ZooKeeper {
    fn name(&self) -> &'static str {
        "ZooKeeper"
    }

    fn processes(&mut self) -> &mut [Process] {
        &mut self.processes
    }

    async fn client(&mut self) -> Arc<dyn Client> {
        let leader = self.leader().await;
        let session = Session::begin(&self.addresses[leader], LIMIT).await.expect("a session");
        if !std::mem::replace(&mut self.has_folders, true) {
            for folder in FOLDERS {
                session.create(folder, false, false).await.expect("a folder");
            }
        }
        Arc::new(Connection { session: Arc::new(session), address: self.addresses[leader].clone() })
    }

    async fn leader(&mut self) -> usize {
        within("a leader", async {
            loop {
                match self.agreed().await {
                    Some(leader) => return leader,
                    None => sleep(PAUSE * 4).await,
                }
            }
        })
        .await
    }

    async fn whole(&mut self) {
        self.leader().await;
    }

    async fn standby(&mut self) -> Box<dyn Standby> {
        let leader = self.leader().await;
        let others = (0..3).filter(|at| *at != leader).map(|at| self.addresses[at].clone());
        Box::new(Survivors(others.collect()))
    }
}

/// Addresses of the followers. They close all connections while there is no leader, so each attempt reconnects.
struct Survivors(Vec<String>);

#[async_trait]
impl Standby for Survivors {
    async fn first_grant(&mut self, lock: &str) {
        let grant = |at: usize| {
            let (address, path) = (self.0[at].clone(), format!("/{lock}-{at}"));
            async move {
                loop {
                    if let Ok(session) = Session::begin(&address, LIMIT).await
                        && let Ok(Ok(_)) = timeout(LIMIT, session.create(&path, true, false)).await
                    {
                        return;
                    }
                    sleep(PAUSE).await;
                }
            }
        };
        // The first grant counts.
        tokio::select! {
            () = grant(0) => {}
            () = grant(1) => {}
        }
    }
}

struct Connection {
    session: Arc<Session>,
    address: String,
}

#[async_trait]
impl Client for Connection {
    async fn acquire(&self, lock: &str, _: usize) -> Held {
        Held::Key(self.session.create(&format!("/{lock}"), true, false).await.expect("a lock"))
    }

    async fn lease(&self, lock: &str, _: usize) -> Held {
        // Only sessions expire, so each lease needs its own session.
        let session = Session::begin(&self.address, LIMIT).await.expect("a session");
        session.create(&format!("/{lock}"), true, false).await.expect("a lock");
        Held::Session(Box::new(session))
    }

    async fn queue(&self, lock: &str, _: usize) -> Held {
        let path =
            self.session.create(&format!("/{lock}/n-"), true, true).await.expect("a place in the queue");
        let me = path.rsplit('/').next().expect("a name").to_owned();
        loop {
            let mut queue = self.session.children(&format!("/{lock}")).await.expect("the queue");
            queue.sort_unstable();
            let place = queue.iter().position(|name| *name == me).expect("a place");
            let Some(before) = place.checked_sub(1) else { return Held::Key(path) };
            if let Some(gone) =
                self.session.watch(&format!("/{lock}/{}", queue[before])).await.expect("a watch")
            {
                gone.await.expect("the session stays open");
            }
        }
    }

    async fn give(&self, held: Held) {
        match held {
            Held::Key(path) => self.session.delete(&path).await.expect("the znode still exists"),
            Held::Session(session) => session.end().await.expect("the session is closed"),
            Held::Lease(_) | Held::Membership(_) | Held::Granted(_) => panic!("not a ZooKeeper handle"),
        }
    }

    async fn join(&self, group: &str, member: &str) -> Held {
        Held::Key(self.session.create(&format!("/{group}/{member}"), true, false).await.expect("a membership"))
    }

    async fn watch(&self, group: &str) -> watch::Receiver<usize> {
        let (session, path) = (self.session.clone(), format!("/{group}"));
        let (tell, told) = watch::channel(0);
        tokio::spawn(async move {
            while let Ok((members, changed)) = session.watch_children(&path).await {
                if tell.send(members.len()).is_err() || changed.await.is_err() {
                    return;
                }
            }
        });
        told
    }
}
