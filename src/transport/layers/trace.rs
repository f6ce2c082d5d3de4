//! Creates one tracing span per message, so that a handler's logs carry the request id.

use tracing::Span;

use crate::domain::ids::ProjectId;
use crate::transport::payload::Parcel;

/// The span for a message's handler. It has no parent, even if the handler runs inline in the sender's task.
pub(in crate::transport) fn span(service: &'static str, parcel: &Parcel) -> Span {
    tracing::info_span!(
        parent: None,
        "rpc",
        service,
        method = parcel.method.as_str(),
        request_id = %parcel.cx.request,
        trace_parent = %parcel.cx.trace,
        project_id = parcel.cx.caller.project.as_ref().map(ProjectId::as_str),
    )
}
