//! Says what the current task is doing, and for which projects. The store uses that to name the cause of a slow write, and
//! to limit a tenant's reads.
//!
//! A log span cannot do this: it is disabled at the level `warn`, and metrics cannot read it.

use std::cell::RefCell;

use ordain_domain::ids::ProjectId;
use tokio::time::Instant;

/// As many as share a batch.
const MAX_PROJECTS: usize = 32;

struct Operation {
    name: &'static str,
    projects: RefCell<Vec<ProjectId>>,
    tenant: Option<Tenant>,
}

/// The caller of a request that a service did not start by itself.
#[derive(Debug, Clone)]
pub struct Tenant {
    pub project: Option<ProjectId>,
    /// `None` for a write, which may have to finish what it has committed, and so checks its deadline itself.
    pub deadline: Option<Instant>,
}

tokio::task_local! {
    static CURRENT: Operation;
}

/// Runs `work` as the operation `name`. Tasks that it spawns are not part of it.
pub fn scope<F: Future>(
    name: &'static str,
    project: Option<ProjectId>,
    work: F,
) -> impl Future<Output = F::Output> {
    scope_of_request(name, project, None, work)
}

/// Like [`scope`], for the handler of a message, which may be a tenant's.
pub fn scope_of_request<F: Future>(
    name: &'static str,
    project: Option<ProjectId>,
    tenant: Option<Tenant>,
    work: F,
) -> impl Future<Output = F::Output> {
    CURRENT.scope(Operation { name, projects: RefCell::new(Vec::from_iter(project)), tenant }, work)
}

/// The tenant whose request the current task handles.
pub fn tenant() -> Option<Tenant> {
    CURRENT.try_with(|operation| operation.tenant.clone()).ok().flatten()
}

/// Adds a project that the current operation works for.
pub fn add_project(project: Option<&ProjectId>) {
    let _outside_an_operation = CURRENT.try_with(|operation| {
        let mut projects = operation.projects.borrow_mut();
        let is_new = |project: &&ProjectId| projects.len() < MAX_PROJECTS && !projects.contains(project);
        let new = project.filter(is_new).cloned();
        projects.extend(new);
    });
}

/// The name of the current operation, and its projects separated by commas.
pub fn current() -> (&'static str, String) {
    let read = |operation: &Operation| {
        let projects = operation.projects.borrow();
        (operation.name, Vec::from_iter(projects.iter().map(ProjectId::as_str)).join(","))
    };
    CURRENT.try_with(read).unwrap_or(("other", String::new()))
}
