//! Sends a zone file to central in parts.
//!
//! Invariant: about one part is buffered, however large the file is.

use std::collections::BTreeMap;

use bytes::BytesMut;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::{explain_nul, is_utf16};
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::ids::TaskId;
use ordain_domain::zone::task::Task;

use crate::actors::central::api::imports::{AddImportPart, DiscardUpload, StartImport};
use crate::actors::central::api::parent::ForceImport;
use crate::actors::central::api::signing::StartSignedImport;
use crate::http::context::Ctx;
use crate::http::error::ApiError;

/// Bytes after which a part is sent.
const PART_BYTES: usize = 1 << 20;

pub(super) struct Upload<'c> {
    ctx: &'c Ctx,
    id: TaskId,
    /// The number of parts sent.
    parts: u32,
    buffer: BytesMut,
    is_utf16: bool,
}

impl<'c> Upload<'c> {
    pub(super) fn new(ctx: &'c Ctx) -> Self {
        Self { ctx, id: TaskId::random(), parts: 0, buffer: BytesMut::new(), is_utf16: false }
    }

    pub(super) async fn push(&mut self, bytes: &[u8]) -> Result<(), ApiError> {
        for bytes in bytes.chunks(PART_BYTES) {
            if self.buffer.len() >= PART_BYTES {
                let part = self.take_part()?;
                self.ctx.central_with_new_deadline(part).await?;
            }
            self.buffer.extend_from_slice(bytes);
        }
        Ok(())
    }

    pub(super) async fn start(
        &mut self,
        name: Option<Name>,
        attributes: BTreeMap<String, String>,
        signing: Option<Choices>,
        force: bool,
    ) -> Result<Task, ApiError> {
        let import = StartImport { last: self.take_part()?, name, attributes };
        match signing {
            choices if force => {
                Ok(self.ctx.central_with_new_deadline(ForceImport { import, choices }).await?.into_inner())
            }
            Some(choices) => self.ctx.central_with_new_deadline(StartSignedImport { import, choices }).await,
            None => self.ctx.central_with_new_deadline(import).await,
        }
    }

    /// Deletes the stored parts. If that fails, central deletes them later.
    pub(super) async fn discard(&self) {
        // A single part is stored with its job or not at all, and a refused first part is not worth a second call.
        if self.parts > 1 {
            drop(self.ctx.central_with_new_deadline(DiscardUpload { id: self.id }).await);
        }
    }

    fn take_part(&mut self) -> Result<AddImportPart, ApiError> {
        let (bytes, part) = (std::mem::take(&mut self.buffer).freeze(), self.parts);
        self.parts += 1;
        self.is_utf16 |= part == 0 && is_utf16(&bytes);
        if !self.is_utf16 && bytes.contains(&0) {
            return Err(ApiError::bad_request(explain_nul(&bytes)));
        }
        Ok(AddImportPart { id: self.id, part, bytes })
    }
}
