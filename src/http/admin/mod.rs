//! `/admin`: operator-only extensions, each enabled separately. With none enabled, `/admin` is not mounted.

mod quotas;
mod reports;

use actix_web::dev::HttpServiceFactory;
use actix_web::middleware::from_fn;
use actix_web::web;
use ordain_config::AdminExtension;

use super::context::DnsCtx;
use super::extract::path_id::ZonePath;
use super::middleware::pipeline;
use super::openapi::Operation;
use super::routes::Routes;
use super::v2::{HandlerResult, method_not_allowed, no_such_path, zone_file};
use crate::actors::central::api::tasks::ExportOf;

/// The route table of the enabled extensions.
pub(super) fn routes(extensions: &[AdminExtension]) -> Routes {
    let has = |extension| extensions.contains(&extension);
    let mut routes = Routes::with_prefix("/admin");
    if has(AdminExtension::Reports) {
        reports::routes(&mut routes);
    }
    if has(AdminExtension::Quotas) {
        quotas::routes(&mut routes);
    }
    if has(AdminExtension::Zones) {
        routes.at("/zones/export/{zone_id}", method_not_allowed).get(export, || {
            Operation::new("adminExportZone", "Exports a zone as a zone file").text(200, "text/dns")
        });
    }
    routes
}

/// Builds the actix scope for [`routes`], wrapped in the request pipeline.
pub(super) fn scope(extensions: &[AdminExtension]) -> impl HttpServiceFactory + use<> {
    let routes = routes(extensions);
    web::scope("/admin")
        .wrap(from_fn(pipeline::run))
        .configure(move |config| routes.register(config))
        .default_service(web::to(no_such_path))
}

async fn export(DnsCtx(ctx): DnsCtx, path: ZonePath) -> HandlerResult {
    ctx.require_admin().await?;
    zone_file(ctx, ExportOf::Zone(path.zone_id)).await
}
