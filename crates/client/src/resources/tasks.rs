//! Imports and exports of zone files, which the server carries out as tasks.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::fields::nullable;
use super::path;
use super::zones::zone_path;
use crate::{Client, Error, List, Method, Request, Result, Status};

const IMPORTS: &str = "/v2/zones/tasks/imports";
const EXPORTS: &str = "/v2/zones/tasks/exports";

/// The task that makes a zone from a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Import {
    /// The task's id.
    pub id: String,
    /// PENDING, COMPLETE or ERROR.
    pub status: Status,
    /// The outcome in words.
    #[serde(deserialize_with = "nullable")]
    pub message: Option<String>,
    /// The new zone, once the task is COMPLETE.
    #[serde(deserialize_with = "nullable")]
    pub zone_id: Option<String>,
    /// The first errors in the file. Designate lists none.
    #[serde(default)]
    pub errors: Vec<Finding>,
    /// The first warnings about the file. Designate lists none.
    #[serde(default)]
    pub warnings: Vec<Finding>,
}

/// An error in a zone file, or a warning about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// `None` if it concerns the whole file.
    pub line: Option<u64>,
    /// What is wrong.
    pub message: String,
}

/// The task that writes a zone as a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Export {
    /// The task's id.
    pub id: String,
    /// PENDING, COMPLETE or ERROR.
    pub status: Status,
    /// The cause of an ERROR.
    #[serde(deserialize_with = "nullable")]
    pub message: Option<String>,
    /// The zone that is exported.
    pub zone_id: Option<String>,
}

impl Client {
    /// Imports a zone file, and returns the COMPLETE task. Its zone may still be PENDING.
    pub async fn import_zone(&self, file: impl Into<Vec<u8>>) -> Result<Import> {
        let started = self.start_import(file).await?;
        let import = self.wait_for_import(&started.id).await;
        let import = import
            .map_err(|cause| Error::ImportUnfinished { import_id: started.id, cause: Box::new(cause) })?;
        check("import", &import.status, import.message.as_deref())?;
        Ok(import)
    }

    /// Begins an import. The file must name its zone, with `$ORIGIN` or in its SOA record.
    pub async fn start_import(&self, file: impl Into<Vec<u8>>) -> Result<Import> {
        self.call(&Request::new(Method::POST, IMPORTS).zone_file(file)).await
    }

    /// Waits until an import is COMPLETE or in ERROR. In both cases it returns the task, which has the findings.
    pub async fn wait_for_import(&self, import_id: &str) -> Result<Import> {
        self.poll(&path(IMPORTS, import_id)).await?.ok_or(Error::Deleted("import"))
    }

    /// Lists the project's imports.
    pub fn imports(&self) -> List<Import> {
        self.list(IMPORTS, "imports").largest_pages()
    }

    /// Deletes the task of an import, but not its zone.
    pub async fn delete_import(&self, import_id: &str) -> Result<()> {
        self.call::<IgnoredAny>(&Request::new(Method::DELETE, path(IMPORTS, import_id))).await.map(drop)
    }

    /// Returns a zone as a zone file.
    pub async fn export_zone(&self, zone_id: &str) -> Result<String> {
        let export = self.start_export(zone_id).await?;
        let file = self.download_export(&export.id).await;
        // A task that remains does no harm, so a failure here must not cost the file.
        drop(self.delete_export(&export.id).await);
        file
    }

    /// Begins an export.
    pub async fn start_export(&self, zone_id: &str) -> Result<Export> {
        self.call(&Request::new(Method::POST, format!("{}/tasks/export", zone_path(zone_id)))).await
    }

    /// Waits for an export, and returns its file.
    pub async fn download_export(&self, export_id: &str) -> Result<String> {
        let task = path(EXPORTS, export_id);
        let export: Export = self.poll(&task).await?.ok_or(Error::Deleted("export"))?;
        check("export", &export.status, export.message.as_deref())?;
        let request = Request::get(format!("{task}/export")).accepting_zone_file();
        String::from_utf8(self.send(&request).await?.into()).map_err(|cause| request.unexpected(cause))
    }

    /// Lists the project's exports.
    pub fn exports(&self) -> List<Export> {
        self.list(EXPORTS, "exports").largest_pages()
    }

    /// Deletes the task of an export.
    pub async fn delete_export(&self, export_id: &str) -> Result<()> {
        self.call::<IgnoredAny>(&Request::new(Method::DELETE, path(EXPORTS, export_id))).await.map(drop)
    }
}

fn check(task: &'static str, status: &Status, message: Option<&str>) -> Result<()> {
    match status {
        Status::Complete => Ok(()),
        _ => Err(Error::TaskFailed { task, message: message.unwrap_or_default().to_owned() }),
    }
}
