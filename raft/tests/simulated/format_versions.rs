//! Checks the version of every format that cluster nodes write against `tests/golden/shape_numbers.txt`.
//!
//! The encoding is positional, so any layout change is incompatible. A line such as `entries 2: …` holds a digest of
//! all types in that version, and a `bytes …` line holds one encoded value. Neither may change within a version, even
//! with `ORDAIN_BLESS=1`, which only adds lines. To change a format, raise `types::SCHEMA`, `command::SCHEMA` or
//! `machine::SCHEMA`, make `Command::schema` or the state report the version it needs, and keep reading the previous
//! version.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

#[path = "../../../tests/in_process/wire_shapes/explore.rs"]
mod explore;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    path::{Path, PathBuf},
    time::Duration,
};

use coordinator::{
    Epoch, Group, GroupName, Index, LockName, LockStatus, Member, MemberId, SessionId, WatchEvent,
    cluster::{
        ClusterId, FormatVersions, Identity, OperateError, OperationOutcome, Peer, Refusal, Request,
        messages::{
            AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
            SnapshotMeta, VoteRequest, VoteResponse,
        },
        types::{BatchReply, LeaderId, LogId, Membership, SCHEMA as FRAMES, StoredMembership, Vote},
    },
    command::{self, ActiveVersions, Command, Entry, Opening, Reply},
    machine::{self, Snapshot, State, apply},
};
use serde::{Serialize, de::DeserializeOwned};
use uuid::Uuid;

/// Lines of the golden file, keyed by label.
type Lines = BTreeMap<String, String>;

fn golden() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/shape_numbers.txt")
}

/// FNV-1a.
fn digest(lines: &BTreeSet<String>) -> u64 {
    let bytes = lines.iter().flat_map(|line| line.bytes().chain([0]));
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

/// The types of one format version.
#[derive(Default)]
struct Types(BTreeSet<String>);

impl Types {
    fn with<T: DeserializeOwned>(mut self) -> Self {
        let (shape, types) = explore::explore::<T>()
            .unwrap_or_else(|problem| panic!("{}: {problem}", std::any::type_name::<T>()));
        self.0.insert(format!("whole {shape}"));
        self.0.extend(types);
        self
    }

    fn add_to(self, lines: &mut Lines, what: &str, number: u16) {
        lines.insert(format!("{what} {number}"), format!("{:016x}", digest(&self.0)));
        for line in self.0 {
            let Some((name, shape)) = line.strip_prefix("type ").and_then(|line| line.split_once(' ')) else {
                continue;
            };
            let mut what = format!("type of {what} {number} {name}");
            // Two types may share a name.
            while lines.contains_key(&what) {
                what.push('\'');
            }
            lines.insert(what, shape.to_owned());
        }
    }
}

/// Describes all types of the newest format versions.
fn types() -> Lines {
    let mut lines = Lines::new();
    // The Raft engine's storage error type is recursive, so `Response` is left out. `formats.rs` checks its encoded
    // bytes instead.
    let answers = Types::default()
        .with::<AppendEntriesResponse>()
        .with::<VoteResponse>()
        .with::<InstallSnapshotResponse>()
        .with::<BatchReply>()
        .with::<(u16, State)>()
        .with::<Identity>()
        .with::<Result<OperationOutcome, OperateError>>()
        .with::<Refusal>()
        .with::<WatchEvent>()
        .with::<LockStatus>();
    answers.add_to(&mut lines, "answers", FRAMES);
    // Entries are versioned separately.
    type NoEntries = (Vote, Option<LogId>, Option<LogId>, Membership);
    let requests = Types::default().with::<NoEntries>().with::<SnapshotMeta>();
    requests.add_to(&mut lines, "engine", FRAMES);
    Types::default().with::<Entry>().with::<Reply>().add_to(&mut lines, "entries", command::SCHEMA);
    Types::default().with::<(u16, State, ActiveVersions)>().add_to(&mut lines, "states", machine::SCHEMA);
    lines
}

fn hex<T: Serialize>(value: &T) -> String {
    let bytes = bincode::serde::encode_to_vec(value, bincode::config::standard()).unwrap();
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn session(n: u128) -> SessionId {
    SessionId(Uuid::from_u128(n))
}

/// One command of each variant.
fn commands() -> Vec<Command> {
    let opening = Opening { session: session(1), ttl: Duration::from_millis(9_001) };
    let group = Group::sharded(GroupName::literal("group"), 8);
    let member = Member::new(MemberId::literal("member"), "node");
    vec![
        Command::Join { opening, group: group.clone(), member: Box::new(member) },
        Command::HandOver {
            session: session(1),
            group: group.name().clone(),
            epoch: Epoch::new(1, Index(7)),
        },
        Command::Acquire { opening, lock: LockName::literal("lock"), queue: true },
        Command::Renew { sessions: vec![session(1), session(2)] },
        Command::Close { session: session(1) },
        Command::Expire { session: session(1), seen_renewal: Index(300) },
        Command::Incarnate { incarnation: 3 },
        Command::Speak(ActiveVersions { entries: 2, states: 2 }),
    ]
}

fn snapshots() -> [Snapshot; 2] {
    let mut state = State::default();
    for (index, command) in (1..).zip(commands().into_iter().take(4)) {
        apply(&mut state, Index(index), &command);
    }
    let first = Snapshot::from(state.clone());
    apply(&mut state, Index(5), &Command::Speak(ActiveVersions { entries: 2, states: 2 }));
    [first, Snapshot::from(state)]
}

/// Sample requests, mostly those of the Raft engine.
fn frames() -> Vec<(&'static str, Request)> {
    let id = LogId::new(LeaderId { term: 5, node_id: 77 }, 1234);
    let peer = Peer { name: "name".to_owned(), address: "host:1".to_owned() };
    let membership = Membership::new(vec![BTreeSet::from([77])], BTreeMap::from([(77, peer)])).unwrap();
    let entries = vec![
        openraft::Entry { log_id: id, payload: openraft::EntryPayload::Blank },
        openraft::Entry { log_id: id, payload: openraft::EntryPayload::Membership(membership.clone()) },
    ];
    let last_membership = StoredMembership::new(Some(id), membership);
    let meta = SnapshotMeta { last_log_id: Some(id), last_membership, snapshot_id: "id".to_owned() };
    let vote = Vote::new_committed(5, 77);
    let append = AppendEntriesRequest { vote, prev_log_id: Some(id), entries, leader_commit: Some(id) };
    let install = InstallSnapshotRequest { vote, meta, offset: 9, data: vec![1, 2, 3], done: true };
    vec![
        ("append", Request::Append(append)),
        ("vote", Request::Vote(VoteRequest::new(vote, Some(id)))),
        ("snapshot", Request::Snapshot(install)),
        ("claim", Request::Claim(ClusterId(Uuid::from_u128(9)))),
    ]
}

/// One encoded value of each kind.
fn values() -> Lines {
    let mut lines = Lines::new();
    for command in commands() {
        let (name, entry) = (command.name(), Entry::from(command));
        lines.insert(format!("bytes entry {} {name}", entry.schema), hex(&entry));
    }
    for snapshot in snapshots() {
        lines.insert(format!("bytes state {}", snapshot.schema), hex(&snapshot));
    }
    for (name, request) in frames() {
        lines.insert(format!("bytes frame {FRAMES} {name}"), hex(&request));
    }
    lines
}

fn read() -> Lines {
    let text = std::fs::read_to_string(golden()).unwrap_or_default();
    text.lines()
        .map(|line| line.split_once(": ").unwrap_or((line.trim_end_matches(':'), "")))
        .map(|(what, is)| (what.to_owned(), is.to_owned()))
        .collect()
}

/// Returns the lines that changed within a version, and the labels missing from the golden file.
fn compare(known: &Lines, now: &Lines) -> (Vec<String>, Vec<String>) {
    let changed = now.iter().filter(|(what, is)| known.get(*what).is_some_and(|was| was != *is));
    let new = now.keys().filter(|what| !known.contains_key(*what));
    (changed.map(|(what, is)| format!("{what}: {is}")).collect(), new.cloned().collect())
}

#[test]
fn format_change_requires_version_bump() {
    let (mut known, mut now) = (read(), types());
    now.extend(values());
    let (changed, new) = compare(&known, &now);
    assert!(changed.is_empty(), "changed without a version bump:\n{}", changed.join("\n"));
    // An added or removed type changes the version's digest.
    if std::env::var_os("ORDAIN_BLESS").is_some() {
        known.extend(now);
        let text = known.iter().fold(String::new(), |text, (what, is)| text + what + ": " + is + "\n");
        std::fs::write(golden(), text).unwrap();
        return;
    }
    assert!(new.is_empty(), "run with ORDAIN_BLESS=1 to add:\n{}", new.join("\n"));
}

#[test]
fn current_and_previous_versions_round_trip() {
    let [first, second] = snapshots();
    assert_eq!((first.schema, second.schema), (1, 2));
    for (what, is) in read().iter().filter(|(what, _)| what.starts_with("bytes ")) {
        let bytes: Vec<u8> =
            (0..is.len()).step_by(2).map(|at| u8::from_str_radix(&is[at..at + 2], 16).unwrap()).collect();
        let again = match what.split(' ').nth(1) {
            Some("entry") => through::<Entry>(&bytes),
            Some("state") => through::<Snapshot>(&bytes),
            _ => through::<Request>(&bytes),
        };
        assert_eq!(&again, is, "{what}");
    }
    let of_the_next = {
        let mut bytes = bincode::serde::encode_to_vec(&second, bincode::config::standard()).unwrap();
        bytes[0] = 3;
        bincode::serde::decode_from_slice::<Snapshot, _>(&bytes, bincode::config::standard())
    };
    assert!(of_the_next.is_err_and(|error| error.to_string().contains("newer version")));
}

fn through<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> String {
    let (value, read): (T, usize) =
        bincode::serde::decode_from_slice(bytes, bincode::config::standard()).unwrap();
    assert_eq!(read, bytes.len());
    hex(&value)
}

/// Every version that this build claims to read has sample bytes in the golden file.
#[test]
fn every_readable_version_has_golden_bytes() {
    let known = read();
    let all = [
        ("frame", FormatVersions::OWN.frames),
        ("entry", FormatVersions::OWN.entries),
        ("state", FormatVersions::OWN.states),
    ];
    for (what, readable) in all {
        assert!(
            readable.newest - readable.oldest <= 1,
            "{what}: at most one previous version may be readable"
        );
        for number in readable.oldest..=readable.newest {
            let prefix = format!("bytes {what} {number}");
            assert!(known.keys().any(|line| line.starts_with(&prefix)), "{prefix}");
        }
    }
}

/// Tests the check itself: it must detect a field added without a version bump.
#[test]
fn added_field_is_detected() {
    mod first {
        #[derive(serde::Deserialize)]
        #[expect(dead_code, reason = "only its shape matters")]
        pub(crate) struct Thing {
            name: String,
        }
    }
    mod second {
        #[derive(serde::Deserialize)]
        #[expect(dead_code, reason = "only its shape matters")]
        pub(crate) struct Thing {
            name: String,
            ttl: Option<u32>,
        }
    }
    let (mut before, mut after, mut numbered) = (Lines::new(), Lines::new(), Lines::new());
    Types::default().with::<first::Thing>().add_to(&mut before, "things", 1);
    Types::default().with::<second::Thing>().add_to(&mut after, "things", 1);
    Types::default().with::<second::Thing>().add_to(&mut numbered, "things", 2);
    let (changed, _) = compare(&before, &after);
    assert!(changed.iter().any(|line| line.starts_with("things 1: ")), "{changed:?}");
    let (changed, new) = compare(&before, &numbered);
    assert!(changed.is_empty() && new.contains(&"things 2".to_owned()), "{changed:?} {new:?}");
}
