//! `/metrics`, in Prometheus's text format. It has no authentication.

use actix_web::http::Method;
use actix_web::{HttpRequest, HttpResponse, web};
use ordain_runtime::telemetry::metrics::{CONTENT_TYPE, Metrics};

use super::openapi::Operation;
use super::root::not_allowed;
use super::routes::Routes;

/// Mounts the route, unless metrics are disabled.
pub(super) fn configure(metrics: &Metrics, config: &mut web::ServiceConfig) {
    if metrics.is_enabled() {
        config.app_data(web::Data::new(metrics.clone()));
        routes().register(config);
    }
}

pub(super) fn routes() -> Routes {
    let mut routes = Routes::with_prefix("");
    routes.at("/metrics", scrape).described(Method::GET, || {
        Operation::new("getMetrics", "Returns this process's Prometheus metrics").text(200, "text/plain")
    });
    routes
}

async fn scrape(request: HttpRequest, metrics: web::Data<Metrics>) -> HttpResponse {
    if request.method() != Method::GET {
        return not_allowed("GET");
    }
    match metrics.encode() {
        Ok(text) => HttpResponse::Ok().content_type(CONTENT_TYPE).body(text),
        Err(error) => {
            tracing::error!(%error, "failed to encode the metrics");
            HttpResponse::InternalServerError().finish()
        }
    }
}
