//! Pauses all requests to a target whose API limits their rate.
//!
//! The length of a pause comes from the first of these headers: `Retry-After`; `X-RateLimit-Next` or
//! `Akamai-RateLimit-Next`; `X-Ratelimit-Limit` with `X-Ratelimit-Period`, as the time that four requests take at
//! that rate. A pause lasts at least 250 ms, and doubles up to 30 seconds while the target serves no request. A
//! worker also pauses when `X-Ratelimit-Remaining` falls below 4.
//!
//! Invariants: a pause is never shortened, and never longer than [`MAX_PAUSE`]. Times in headers are read against the
//! response's `Date`, so the clocks may differ.

use std::time::Duration;

use hyper::StatusCode;
use hyper::header::HeaderMap;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use ordain_runtime::sync::backoff::Backoff;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// The least pause after a 429. It doubles until a request is served.
const FIRST_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(30);
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// The requests that may be in flight when a pause begins, and that are sent together when it ends.
const BURST: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct RateLimit(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    paused_until: Option<Instant>,
    /// Grows with each pause that ends in another 429.
    backoff: Option<Backoff>,
}

impl RateLimit {
    /// The end of the latest pause.
    pub(super) fn paused_until(&self) -> Option<Instant> {
        self.0.lock().paused_until
    }

    /// Returns when a request may be sent.
    pub(super) async fn wait(&self) {
        while let Some(end) = self.paused_until().filter(|end| *end > Instant::now()) {
            sleep_until(end).await;
        }
    }

    /// Begins a pause if the response is a 429, or says that the limit is nearly used up.
    pub(super) fn observe(&self, status: StatusCode, headers: &HeaderMap) {
        let (mut state, now) = (self.0.lock(), Instant::now());
        let is_refused = status == StatusCode::TOO_MANY_REQUESTS;
        let mut pause = advised_pause(headers, is_refused);
        if !is_refused {
            state.backoff = None;
        } else if state.paused_until.is_none_or(|end| end <= now) {
            let backoff = state.backoff.get_or_insert_with(|| Backoff::new(FIRST_BACKOFF, MAX_BACKOFF));
            pause = pause.max(Some(backoff.next_delay()));
        }
        state.paused_until = state.paused_until.max(pause.map(|pause| now + pause.min(MAX_PAUSE)));
    }
}

fn advised_pause(headers: &HeaderMap, is_refused: bool) -> Option<Duration> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let number = |name: &str| text(name)?.parse::<u32>().ok();
    let seconds = |name: &str| number(name).map(|seconds| Duration::from_secs(seconds.into()));
    let date = |name: &str| DateTimeParser::new().parse_timestamp(text(name)?).ok();
    let until = |time: Timestamp| Duration::try_from(time.duration_since(date("date")?)).ok();
    if !is_refused && number("x-ratelimit-remaining")? >= BURST {
        return None;
    }
    let retry_after = seconds("retry-after").or_else(|| until(date("retry-after")?));
    // Akamai names the time of the next request.
    let next = || until(text("x-ratelimit-next").or_else(|| text("akamai-ratelimit-next"))?.parse().ok()?);
    // NS1 describes a bucket that refills evenly.
    let refill = || (seconds("x-ratelimit-period")? * BURST).checked_div(number("x-ratelimit-limit")?);
    retry_after.or_else(next).or_else(refill)
}

#[cfg(test)]
mod tests {
    use hyper::header::{HeaderName, HeaderValue};

    use super::*;

    fn pause(limit: &RateLimit, status: u16, headers: &[(&'static str, &'static str)]) -> Option<u128> {
        let headers = headers.iter().chain(&[("date", "Wed, 21 Oct 2015 07:28:00 GMT")]);
        let headers: HeaderMap = headers
            .map(|&(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)))
            .collect();
        limit.observe(StatusCode::from_u16(status).unwrap(), &headers);
        limit.paused_until().map(|end| (end - Instant::now()).as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn headers_set_the_pause() {
        let first = |status, headers: &[_]| pause(&RateLimit::default(), status, headers);
        assert_eq!(first(429, &[("retry-after", "7")]), Some(7000));
        assert_eq!(first(429, &[("retry-after", "Wed, 21 Oct 2015 07:28:09 GMT")]), Some(9000));
        assert_eq!(first(429, &[("retry-after", "86400")]), Some(300_000));
        assert_eq!(first(429, &[("retry-after", "soon")]), Some(250));
        assert_eq!(first(429, &[("x-ratelimit-next", "2015-10-21T07:28:01.500Z")]), Some(1500));
        let bucket = |limit, left| {
            [("x-ratelimit-limit", limit), ("x-ratelimit-period", "300"), ("x-ratelimit-remaining", left)]
        };
        assert_eq!(first(200, &bucket("600", "3")), Some(2000));
        assert_eq!(first(200, &bucket("600", "4")), None);
        assert_eq!(first(200, &bucket("0", "0")), None);
    }

    #[tokio::test(start_paused = true)]
    async fn pause_doubles_until_a_request_is_served() {
        let limit = RateLimit::default();
        for expected in [250, 500, 1000] {
            assert_eq!([pause(&limit, 429, &[]), pause(&limit, 429, &[])], [Some(expected); 2]);
            limit.wait().await;
        }
        pause(&limit, 200, &[]);
        assert_eq!(pause(&limit, 429, &[]), Some(250));
    }
}
