//! Keeps the DNSSEC keys of an import with its job.
//!
//! Invariant: the keys are encrypted like those of a zone, and are deleted when the job ends.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::ids::TaskId;
use ordain_domain::zone::task::Task;
use ordain_store::repo::admin::secrets;
use ordain_store::repo::admin::stored_secrets::Kind;
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::imports::StartImport;
use crate::actors::central::api::parent::ForceImport;
use crate::actors::central::api::signing::StartSignedImport;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

/// Encrypts the choices for the job's stored input.
pub(super) async fn seal(tx: &mut dyn Tx, job: TaskId, choices: &Choices) -> Result<String, StoreError> {
    let text =
        serde_json::to_string(choices).map_err(|_| StoreError::corrupt("body", "cannot be encoded"))?;
    secrets::seal(tx, &Kind::ImportJob.context(job), &text, None).await
}

impl Handle<StartSignedImport> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        StartSignedImport { import, choices }: StartSignedImport,
    ) -> Result<Task, Fault> {
        self.start_signed_import(cx, import, choices, false).await
    }
}

impl Handle<ForceImport> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        ForceImport { import, choices }: ForceImport,
    ) -> Result<Open<Task>, Fault> {
        if let Some(choices) = choices {
            return self.start_signed_import(cx, import, choices, true).await.map(Open);
        }
        self.accept_import::<StartImport>(cx, import, None, true).await.map(Open)
    }
}

impl CentralService {
    async fn start_signed_import(
        &self,
        cx: &Cx,
        import: StartImport,
        choices: Choices,
        force: bool,
    ) -> Result<Task, Fault> {
        let own = Target::owned_by(cx.caller.project.as_ref());
        self.allow(cx, Rule::UpdateZoneDnssec, &own)?;
        if !choices.keys.is_empty() {
            self.allow(cx, Rule::ImportZoneDnssecKeys, &own)?;
        }
        choices
            .check_for_import(import.name.as_ref(), self.clock.now())
            .map_err(|reason| refusals::bad_request(&reason))?;
        self.accept_import::<StartSignedImport>(cx, import, Some(choices), force).await
    }

    /// The inverse of [`seal`].
    pub(super) async fn open_signing(&self, job: TaskId, sealed: &str) -> Result<Choices, Fault> {
        let context = Kind::ImportJob.context(job);
        let opened = self.store.read(|tx| Box::pin(async move { tx.vault().open(&context, sealed) }));
        let text = opened.await?;
        serde_json::from_str(&text).map_err(|_| Fault::internal("unknown", "the job's keys are damaged"))
    }
}
