//! Decides whether a failed request is sent again, and when.

use std::time::{Duration, SystemTime};

use hyper::StatusCode;
use hyper::header::{HeaderMap, RETRY_AFTER};

use crate::Error;

const FIRST_DELAY: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(5);

/// The attempts of one request.
#[derive(Debug)]
pub(crate) struct Attempts {
    retries_left: u32,
    backoff: Duration,
}

impl Attempts {
    /// `retries` is 0 for a request that is not safe to repeat.
    pub(crate) const fn new(retries: u32) -> Self {
        Self { retries_left: retries, backoff: FIRST_DELAY }
    }

    /// The time before the next attempt, or `None` if there is to be none.
    pub(crate) fn delay_after(&mut self, error: &Error, retry_after: Option<Duration>) -> Option<Duration> {
        if error.is_passing() {
            self.retries_left = self.retries_left.checked_sub(1)?;
        } else if error.status() != Some(StatusCode::TOO_MANY_REQUESTS) {
            return None;
        }
        let delay = self.backoff.max(retry_after.unwrap_or_default());
        self.backoff = MAX_DELAY.min(self.backoff * 2);
        Some(delay)
    }
}

/// Reads `Retry-After`, which is a number of seconds or a date (RFC 9110, section 10.2.3).
#[expect(clippy::disallowed_methods, reason = "the client has no simulated clock")]
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?;
    let until_date = || httpdate::parse_http_date(text).ok()?.duration_since(SystemTime::now()).ok();
    text.parse().ok().map(Duration::from_secs).or_else(until_date)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ApiError, HttpError};

    fn refusal(status: u16) -> Error {
        let status = status.try_into().unwrap();
        Error::Api(ApiError { status, retry_after: None, body: serde_json::Value::Null })
    }

    fn no_answer(cause: HttpError) -> Error {
        Error::NoAnswer { url: String::new(), cause }
    }

    #[test]
    fn only_passing_failures_are_repeated() {
        let broken = || no_answer(HttpError::Failed { reason: String::new() });
        for (error, retries, expected) in [
            (refusal(429), 0, vec![100, 200, 400, 800, 1600]),
            (refusal(503), 3, vec![100, 200, 400]),
            (refusal(504), 0, vec![]),
            (broken(), 2, vec![100, 200]),
            (broken(), 0, vec![]),
            (no_answer(HttpError::NotConnected { reason: String::new() }), 1, vec![100]),
            (no_answer(HttpError::Timeout { limit: MAX_DELAY }), 3, vec![]),
            (refusal(500), 3, vec![]),
            (refusal(409), 3, vec![]),
        ] {
            let mut attempts = Attempts::new(retries);
            let delays = std::iter::from_fn(|| attempts.delay_after(&error, None)).take(5);
            assert_eq!(Vec::from_iter(delays.map(|delay| delay.as_millis())), expected, "{error:?}");
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let read = |text: &str| retry_after(&HeaderMap::from_iter([(RETRY_AFTER, text.parse().unwrap())]));
        assert_eq!(read("7"), Some(Duration::from_secs(7)));
        assert!(read("Fri, 01 Jan 2100 00:00:00 GMT").unwrap() > Duration::from_secs(86_400));
        assert_eq!([read("Sat, 01 Jan 2000 00:00:00 GMT"), read("soon")], [None; 2]);
        assert_eq!(Attempts::new(0).delay_after(&refusal(429), read("7")), read("7"));
    }
}
