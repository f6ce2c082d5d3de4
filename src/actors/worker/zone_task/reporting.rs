//! How a zone's task tells central what its propagation has found.

use std::time::Duration;

use ordain_domain::ids::NameserverId;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::status::Outcome;
use ordain_runtime::telemetry::traces::Span;

use super::{PROBLEM_INTERVAL, ZoneTask, context_within};
use crate::actors::central::api::propagation::ReportProblems;
use crate::actors::central::api::status::ReportZone;
use crate::actors::worker::propagate::propagation::Report;
use crate::transport::Cx;

impl ZoneTask {
    /// Records a result, and returns the spans that it ends.
    fn observe(&mut self, report: Report, took: Option<Duration>) -> Vec<Span> {
        let outcome = match report.outcome {
            Outcome::Propagated => "propagated",
            Outcome::Failed => "failed",
            Outcome::NoZone => "no_zone",
        };
        if let Some(instruments) = self.core.telemetry.metrics.instruments() {
            instruments.propagation(outcome, took);
        }
        let mut spans = match &mut self.propagation {
            Some((_, propagation)) => propagation.observer.take_spans(report.generation),
            None => std::mem::take(&mut self.spans),
        };
        for span in &mut spans {
            span.set("ordain.outcome", outcome);
            if report.outcome != Outcome::Propagated {
                span.fail(outcome);
            }
        }
        spans
    }

    /// Reports the outcome and each name server's answer to central.
    pub(super) async fn report(&mut self, report: Report) {
        let Report { generation, outcome } = report;
        let took = self.since.take().filter(|_| outcome == Outcome::Propagated).map(|since| since.elapsed());
        // The throttle takes a long time for load, which the wait for a failed server is not.
        let has_met_failure = self
            .propagation
            .as_ref()
            .is_some_and(|(_, running)| running.has_failed_over() || running.has_left_server_behind());
        if let Some(took) = took
            && !has_met_failure
        {
            self.core.throttle.record_latency(took);
        }
        let spans = self.observe(report, took);
        // The outcome must not reach central before the newer copies do. If those cannot be reported, nothing is, and
        // the recovery task repeats the propagation.
        if !self.report_newer_copies().await {
            return;
        }
        // The problems are reported before the outcome, so that a zone is never in ERROR without its reason.
        self.report_problems(generation, outcome != Outcome::Propagated).await;
        let zone_id = self.guard.zone();
        let message = ReportZone { zone_id, generation, outcome, answers: self.answers() };
        let central = &self.core.central;
        let cx = context_within(&spans);
        // A report joins a list of reports unless it is traced or is about a deletion. A list carries no trace, and
        // central ends a deletion in a transaction of its own.
        let stored = if spans.is_empty() && self.published.is_some() {
            self.core.reports.send(central, &cx, message).await
        } else {
            central.call(&cx, message).await
        };
        if let Err(fault) = stored {
            tracing::warn!(%zone_id, %generation, %fault, "failed to report propagation result to central");
        }
    }

    /// Reports the servers that are ahead, if there are any. Returns false if central did not get that.
    pub(super) async fn report_newer_copies(&mut self) -> bool {
        let (Some((bound_pool, propagation)), Some((name, serial))) = (&self.propagation, &self.published)
        else {
            return true;
        };
        let ctx = &self.core.ctx;
        let zone_id = self.guard.zone();
        let answers = propagation.answers();
        let surveys = self.restore_reports.is_survey_due(bound_pool.version());
        let copies = if surveys {
            ctx.survey_copies(&bound_pool.pool, name, *serial, &answers).await
        } else {
            ctx.newer_copies(&bound_pool.pool, name, *serial, &answers).await
        };
        let reported = ctx.report_newer_copies(vec![(zone_id, copies)]).await;
        if surveys && reported.is_ok() {
            self.restore_reports.note_survey_sent(bound_pool.version());
        }
        reported
            .inspect_err(|fault| tracing::warn!(%zone_id, %fault, "failed to report a newer copy to central"))
            .is_ok()
    }

    /// Reports the propagation's problems if they have changed. With `lagging`, a server that only lags has one too.
    pub(super) async fn report_problems(&mut self, generation: Generation, lagging: bool) {
        let Some((_, propagation)) = &self.propagation else { return };
        let zone_id = self.guard.zone();
        let problems = propagation.problems(lagging);
        if problems == self.problems && !(lagging && self.restore_reports.are_answers_due()) {
            return;
        }
        let message =
            ReportProblems { zone_id, generation, problems: problems.clone(), answers: self.answers() };
        match self.core.central.call(&Cx::system(PROBLEM_INTERVAL), message).await {
            Ok(()) => {
                self.problems = problems;
                self.restore_reports.note_answers_sent();
            }
            Err(fault) => {
                tracing::debug!(%zone_id, %fault, "failed to report propagation problems to central");
            }
        }
    }

    fn answers(&self) -> Vec<(NameserverId, Answer)> {
        let Some((bound_pool, propagation)) = &self.propagation else { return Vec::new() };
        bound_pool.pool.nameservers.iter().map(|server| server.id).zip(propagation.answers()).collect()
    }
}
