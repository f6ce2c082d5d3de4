//! Says what the current task is doing, and for which projects, so that the store can name the cause of a slow write.
//!
//! A log span cannot do this: it is disabled at the level `warn`, and metrics cannot read it.

use std::cell::RefCell;

use crate::domain::ids::ProjectId;

/// As many as share a batch.
const MAX_PROJECTS: usize = 32;

struct Operation {
    name: &'static str,
    projects: RefCell<Vec<ProjectId>>,
}

tokio::task_local! {
    static CURRENT: Operation;
}

/// Runs `work` as the operation `name`. Tasks that it spawns are not part of it.
pub(crate) fn scope<F: Future>(
    name: &'static str,
    project: Option<ProjectId>,
    work: F,
) -> impl Future<Output = F::Output> {
    CURRENT.scope(Operation { name, projects: RefCell::new(Vec::from_iter(project)) }, work)
}

/// Adds a project that the current operation works for.
pub(crate) fn add_project(project: Option<&ProjectId>) {
    let _outside_an_operation = CURRENT.try_with(|operation| {
        let mut projects = operation.projects.borrow_mut();
        let is_new = |project: &&ProjectId| projects.len() < MAX_PROJECTS && !projects.contains(project);
        let new = project.filter(is_new).cloned();
        projects.extend(new);
    });
}

/// The name of the current operation, and its projects separated by commas.
pub(crate) fn current() -> (&'static str, String) {
    let read = |operation: &Operation| {
        let projects = operation.projects.borrow();
        (operation.name, Vec::from_iter(projects.iter().map(ProjectId::as_str)).join(","))
    };
    CURRENT.try_with(read).unwrap_or(("other", String::new()))
}
