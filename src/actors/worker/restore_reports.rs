//! Tracks the reports that a zone's task must make in case the database was restored.
//!
//! After a restore, central publishes no change of a zone until it knows what the name servers have. A worker is not
//! told of restores, so it reports more for each zone that looks as if it waits:
//! - A survey lists the copy on every server, and not only the copies that are ahead.
//! - The servers' answers are sent with the problems, even if those have not changed.

use ordain_domain::zone::status::{Progress, Status};

use crate::actors::central::api::work::PoolVersion;

#[derive(Debug, Default)]
pub(super) struct RestoreReports {
    needs_survey: bool,
    /// The pool's version at the last survey. A restore changes that version, so a further survey follows.
    surveyed: Option<PoolVersion>,
    needs_answers: bool,
}

impl RestoreReports {
    /// A zone may be waiting if central has left changes unpublished, or has put it in ERROR.
    pub(super) fn note_claim(&mut self, progress: Progress) {
        self.needs_answers = progress.is_unpublished();
        self.needs_survey = progress.is_unpublished() || progress.status == Status::Error;
    }

    pub(super) fn is_survey_due(&self, pool: PoolVersion) -> bool {
        self.needs_survey && self.surveyed != Some(pool)
    }

    pub(super) const fn note_survey_sent(&mut self, pool: PoolVersion) {
        self.surveyed = Some(pool);
    }

    pub(super) const fn are_answers_due(&self) -> bool {
        self.needs_answers
    }

    pub(super) const fn note_answers_sent(&mut self) {
        self.needs_answers = false;
    }
}

#[cfg(test)]
mod tests {
    use ordain_domain::time::Timestamp;

    use super::*;

    #[test]
    fn survey_is_due_once_per_pool_version_and_answers_once_per_claim() {
        let [before, after] = [1, 1001].map(|version| (Timestamp::default(), version));
        let published = Progress::created().published();
        for (progress, needs_survey, needs_answers) in [
            (published, false, false),
            (published.changed(), true, true),
            (Progress { status: Status::Error, ..published }, true, false),
        ] {
            let mut reports = RestoreReports::default();
            reports.note_claim(progress);
            assert_eq!(
                (reports.is_survey_due(before), reports.are_answers_due()),
                (needs_survey, needs_answers)
            );
            reports.note_survey_sent(before);
            reports.note_answers_sent();
            assert!(!reports.are_answers_due());
            reports.note_claim(progress);
            assert_eq!([before, after].map(|pool| reports.is_survey_due(pool)), [false, needs_survey]);
            assert_eq!(reports.are_answers_due(), needs_answers);
        }
    }
}
