//! Each project's share of the requests that run. Its backlog waits here, and not ahead of other projects in central's
//! queue.
//!
//! A waiting request delays only its own kind, such as large pages, plans, imports or change sets.
//!
//! A request needs two permits. That of its [`Kind`] bounds the bodies and responses in memory. That of its [`Class`]
//! bounds the project's part of central's permits.
//!
//! Two more permits concern the body. One token or user has only a few uploads in progress, so that its unfinished ones
//! leave permits to the rest of its project. And only a few requests have a large body in parsed form.
//!
//! A project counts as alone once the process has had only its requests for 2 s. Its share is then seven eighths of
//! the permits. A response of more than 64 KiB keeps its permit until the client has read it, or the connection has
//! timed out.
//!
//! A search, large write, delegation check or lookup of masters for which central has no room also waits in the API,
//! and gets 503 at its deadline. Meanwhile, the project's new requests for that operation start 0.2 s later. Central
//! has room for 16 large writes of a project. The length of a token's patterns counts towards the size of each item.
//!
//! Invariants:
//! - A project's reads and writes count apart, so that writes to a locked zone, or slow uploads, do not stop its reads.
//! - A project that is alone gets larger shares. Running requests cannot be stopped, so even then neither its reads nor
//!   its writes by themselves take all of central's permits.
//! - Revocations count apart, and each user runs one at a time. So no token can delay its own revocation.

use std::time::Duration;

use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::ProjectId;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit, Refusal, Ticket};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::kind::{Class, Kind};

/// The requests of one project and [`Kind`] that run or wait. Further ones get 429.
pub(in crate::http) const MAX_ADMITTED: usize = 1024;
/// The large pages that one project gets at a time. Each can take megabytes, and is serialised on a thread that other
/// projects' requests share.
const MAX_LARGE_PAGES: usize = 4;
/// The large bodies that one project has at a time, including the plans that its clients have yet to read.
const MAX_LARGE_BODIES: usize = 2;
/// The requests that have a large body in parsed form, which can take forty times its size. Half of them are reserved
/// for the projects and kinds that have none.
const MAX_PARSED: usize = 16;
/// The same for one project and kind.
const MAX_PARSED_OF_KIND: usize = 4;
/// The revocations that one project runs at a time.
const MAX_REVOCATIONS: usize = 4;
/// A project is alone once all requests of this period were its own.
const ALONE_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(in crate::http) struct Shares {
    by_kind: FairLimit,
    by_class: FairLimit,
    uploads: FairLimit,
    parsed: FairLimit,
    /// The share of a project that is alone.
    larger: usize,
    smaller: usize,
    latest: Mutex<Latest>,
}

/// The project of the latest request, and since when there has been no other.
#[derive(Debug)]
struct Latest {
    project: Option<ProjectId>,
    since: Instant,
}

impl Shares {
    /// `permits` is the number of messages that central handles concurrently.
    pub(in crate::http) fn new(permits: usize) -> Self {
        Self {
            by_kind: FairLimit::new(Limits { admitted_per_key: MAX_ADMITTED, ..Limits::NONE }),
            by_class: FairLimit::new(Limits::NONE),
            uploads: FairLimit::new(Limits::NONE),
            parsed: FairLimit::with_reserve(Limits { running: MAX_PARSED, ..Limits::NONE }),
            larger: (permits - permits.div_ceil(8)).max(1),
            smaller: permits.div_ceil(2).max(1),
            latest: Mutex::new(Latest { project: None, since: Instant::now() }),
        }
    }

    /// Admits a new request to the queue of its kind, unless that is full.
    pub(super) fn admit(&self, caller: &Identity, kind: Kind) -> Result<Ticket, Refusal> {
        self.by_kind.admit_with_limit(&queue(caller, kind), self.limit_of(kind))
    }

    /// Waits for a permit of `kind`, for a request that was admitted before.
    pub(super) async fn kind_permit(&self, caller: &Identity, kind: Kind) -> Permit {
        self.by_kind.take(queue(caller, kind), self.limit_of(kind)).await
    }

    /// Waits until the caller's project may run one more request of `class`.
    pub(super) async fn class_permit(&self, caller: &Identity, class: Class) -> Permit {
        let project = caller.project.as_ref();
        let is_alone = self.note_and_check_alone(project);
        let share = match class {
            Class::Revocation => MAX_REVOCATIONS,
            Class::Read | Class::Write if is_alone => self.larger,
            Class::Read | Class::Write => self.smaller,
        };
        self.by_class.take((project, class), share).await
    }

    /// Waits until the caller may send one more body of `kind`.
    pub(super) async fn upload_permit(&self, caller: &Identity, kind: Kind) -> Permit {
        let sender = (&caller.project, caller.token_id(), &caller.user);
        self.uploads.take((sender, kind), self.smaller.div_ceil(4)).await
    }

    /// Waits until the caller's project may have one more large body of `kind` in parsed form.
    pub(super) async fn parsing_permit(&self, caller: &Identity, kind: Kind) -> Permit {
        self.parsed.take((&caller.project, kind), MAX_PARSED_OF_KIND).await
    }

    const fn limit_of(&self, kind: Kind) -> usize {
        match kind {
            Kind::LargePage => MAX_LARGE_PAGES,
            Kind::LargeBody => MAX_LARGE_BODIES,
            Kind::Revocation => 1,
            _ => self.larger,
        }
    }

    /// Records a request of `project`, and returns whether that project is alone.
    fn note_and_check_alone(&self, project: Option<&ProjectId>) -> bool {
        let now = Instant::now();
        let mut latest = self.latest.lock();
        if latest.project.as_ref() != project {
            *latest = Latest { project: project.cloned(), since: now };
        }
        now >= latest.since + ALONE_AFTER
    }
}

/// The key of the queue in which a request waits for the permit of its kind.
fn queue(caller: &Identity, kind: Kind) -> (Option<&ProjectId>, Kind, Option<&str>) {
    let user = caller.user.as_deref().filter(|_| kind == Kind::Revocation);
    (caller.project.as_ref(), kind, user)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::task::unconstrained;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn share_is_larger_while_a_project_is_alone() {
        for class in [Class::Read, Class::Write] {
            let shares = Shares::new(64);
            let count = |project: &str| {
                let caller = Identity { project: Some(ProjectId::new(project)), ..Identity::default() };
                let take = || unconstrained(shares.class_permit(&caller, class)).now_or_never();
                Vec::from_iter(std::iter::from_fn(take)).len()
            };
            assert_eq!(count("a"), 32);
            tokio::time::advance(ALONE_AFTER).await;
            assert_eq!([count("a"), count("b"), count("a")], [56, 32, 32]);
        }
    }
}
