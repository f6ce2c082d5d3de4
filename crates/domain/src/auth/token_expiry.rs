//! The end of a token's lifetime: when it can be renewed, and when it is a reported problem.
//!
//! Each project sees the ending of its own tokens in their list. The status reports only those that are the
//! operator's to renew.
//!
//! A renewal ends the problem. It returns if an old token made through the API is used more than a day after its renewal.
//!
//! Invariants:
//! - A renewal leaves the old token valid until its own expiry, so that its client can change without a gap.
//! - A token is reported only while it can be renewed.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::{ProjectId, StaticTokenId};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::suggestion::printable;
use crate::time::Timestamp;

const DAY: u64 = 86_400;
/// A token for a week or less is meant to end. The half day is a margin, because the client's clock sets the expiry.
pub const MAX_SHORT_LIFETIME: Duration = Duration::from_secs(7 * DAY + DAY / 2);
/// A token is reported at most this long before its expiry.
pub const REPORTED_BEFORE: Duration = Duration::from_secs(14 * DAY);
/// A token is reported for this long after its expiry.
pub const REPORTED_AFTER: Duration = Duration::from_secs(7 * DAY);
/// An earlier use before the expiry does not count. A certificate client uses its token only every 60 days.
const MAX_IDLE: Duration = Duration::from_secs(90 * DAY);
/// The time after a renewal in which a client may still use the old token.
const CHANGE_OVER: Duration = Duration::from_secs(DAY);

const API_FIX: &str = "have its project repeat the `ordain token create` that made it, with the same name, and \
                       give the client the new token. If the old one is no longer needed, revoke it by its id. \
                       `ordain token list --all-projects` shows all";
const STATIC_FIX: &str = "repeat the `ordain token create` that made it, with the same name, and give the client the new \
                          token. If it is no longer needed, run `ordain token revoke NAME --config FILE`, with \
                          `--keep-keys` if programs still use keys that it made";

/// A token near its expiry.
#[derive(Debug)]
pub struct EndingToken {
    pub id: StaticTokenId,
    pub name: String,
    pub project: Option<ProjectId>,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    pub usage: Usage,
}

/// What is known of a token's use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// The use of a static token is not recorded, so it counts as in use.
    Static,
    Recorded {
        last_used_at: Timestamp,
        renewed_at: Option<Timestamp>,
        successor_used_at: Option<Timestamp>,
    },
}

impl EndingToken {
    fn is_reported(&self, now: Timestamp) -> bool {
        let end = self.expires_at;
        let is_near = notice_at(self.created_at, end)
            .is_some_and(|start| (start..end.plus(REPORTED_AFTER)).contains(&now));
        let is_in_use = match self.usage {
            Usage::Static => true,
            Usage::Recorded { last_used_at, renewed_at: Some(at), successor_used_at } => {
                let has_moved_on =
                    successor_used_at.is_some_and(|used| used > last_used_at.plus(CHANGE_OVER));
                last_used_at > at.plus(CHANGE_OVER) && !has_moved_on
            }
            Usage::Recorded { last_used_at, renewed_at: None, .. } => last_used_at >= end.minus(MAX_IDLE),
        };
        is_near && is_in_use
    }

    fn describe(&self) -> String {
        let project = self.project.as_ref().map_or("-", ProjectId::as_str);
        let is_renewed = matches!(self.usage, Usage::Recorded { renewed_at: Some(_), .. });
        let remark = if is_renewed { ", used after its renewal" } else { "" };
        let end = self.expires_at.to_text();
        printable(&format!("{} of the project {project} (id {}, expiry {end}{remark})", self.name, self.id))
    }
}

/// Reports the tokens whose clients are about to be refused, or have just been. Tokens of one kind and state make one
/// entry, whose example is the first of them.
pub fn findings(tokens: &[EndingToken], now: Timestamp) -> Vec<Finding> {
    let mut groups = BTreeMap::new();
    for token in tokens.iter().filter(|token| token.is_reported(now)) {
        let state = if token.expires_at <= now { "have expired" } else { "expire soon" };
        let (_, count) = groups.entry((token.usage == Usage::Static, state)).or_insert((token, 0_usize));
        *count += 1;
    }
    let finding = |((is_static, state), (first, count)): ((bool, &str), (&EndingToken, usize))| {
        let (kind, fix) = if is_static { ("static tokens", STATIC_FIX) } else { ("tokens in use", API_FIX) };
        let subject = format!("{kind} that {state}");
        Finding::new(Check::Tokens, format!("{subject}: {count}, such as {}", first.describe()), fix)
            .about(subject)
    };
    groups.into_iter().map(finding).collect()
}

/// From when the holder of a token should renew it. `None` for one that is meant to end.
pub fn notice_at(created_at: Timestamp, expires_at: Timestamp) -> Option<Timestamp> {
    let notice = renewal_period(created_at, expires_at).min(REPORTED_BEFORE);
    (expires_at.since(created_at) > MAX_SHORT_LIFETIME).then(|| expires_at.minus(notice))
}

/// Whether a new token may take the name of one with these times: in the last third of its lifetime, and afterwards.
/// Before that, a second token of the name is more probably a mistake.
pub fn is_renewable(created_at: Timestamp, expires_at: Option<Timestamp>, now: Timestamp) -> bool {
    expires_at.is_some_and(|end| now >= end.minus(renewal_period(created_at, end)))
}

fn renewal_period(created_at: Timestamp, expires_at: Timestamp) -> Duration {
    expires_at.since(created_at) / 3
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: u64) -> Timestamp {
        Timestamp::default().plus(Duration::from_secs(number * 86_400))
    }

    #[test]
    fn token_is_renewable_from_the_last_third_of_its_lifetime() {
        for (expiry, today, expected) in [
            (Some(90), 0, false),
            (Some(90), 59, false),
            (Some(90), 60, true),
            (Some(90), 90, true),
            (Some(90), 900, true),
            (None, 900, false),
        ] {
            assert_eq!(is_renewable(day(0), expiry.map(day), day(today)), expected, "{expiry:?} {today}");
        }
    }

    fn token(name: &str, expiry: u64, usage: Usage) -> EndingToken {
        EndingToken {
            id: uuid::Uuid::nil().into(),
            name: name.into(),
            project: Some(ProjectId::new("shop")),
            created_at: day(0),
            expires_at: day(expiry),
            usage,
        }
    }

    fn used(last: u64, renewed: Option<u64>) -> Usage {
        Usage::Recorded { last_used_at: day(last), renewed_at: renewed.map(day), successor_used_at: None }
    }

    /// A token that was renewed on day 61.
    fn succeeded(last: u64, successor: u64) -> Usage {
        Usage::Recorded {
            last_used_at: day(last),
            renewed_at: Some(day(61)),
            successor_used_at: Some(day(successor)),
        }
    }

    #[test]
    fn only_a_long_lived_token_in_use_is_reported_near_its_expiry() {
        for (case, expiry, usage, today, expected) in [
            ("too early", 90, used(75, None), 75, false),
            ("two weeks before", 90, used(75, None), 76, true),
            ("just expired", 90, used(89, None), 96, true),
            ("long expired", 90, used(89, None), 97, false),
            ("used every 60 days", 90, used(40, None), 88, true),
            ("certificate client", 365, used(292, None), 351, true),
            ("idle for months", 365, used(270, None), 351, false),
            ("for a week", 7, used(6, None), 6, false),
            ("for a week, expired", 7, used(6, None), 8, false),
            ("not yet renewable", 9, used(5, None), 5, false),
            ("renewable", 9, used(5, None), 6, true),
            ("renewed", 90, used(80, Some(80)), 85, false),
            ("renewed, expired", 90, used(81, Some(80)), 91, false),
            ("renewed, but still used", 90, used(82, Some(80)), 85, true),
            ("changed over after a weekend", 90, succeeded(64, 85), 85, false),
            ("one of two clients changed over", 90, succeeded(84, 85), 85, true),
            ("static", 90, Usage::Static, 76, true),
            ("static, for a day", 1, Usage::Static, 1, false),
        ] {
            let token = token("ci", expiry, usage);
            assert_eq!(token.is_reported(day(today)), expected, "{case}");
            assert!(!expected || is_renewable(day(0), Some(token.expires_at), day(today)), "{case}");
        }
    }

    #[test]
    fn tokens_of_one_kind_and_state_make_one_entry() {
        let tokens = [
            token("gone", 84, used(83, None)),
            token("a\u{202e}", 90, used(83, None)),
            token("b", 91, used(83, None)),
            token("robot", 90, Usage::Static),
        ];
        let found = findings(&tokens, day(85));
        let starts =
            Vec::from_iter(found.iter().filter_map(|one| one.problem.split(" of the project shop").next()));
        let expected = [
            r"tokens in use that expire soon: 2, such as a\u{202e}",
            "tokens in use that have expired: 1, such as gone",
            "static tokens that expire soon: 1, such as robot",
        ];
        assert_eq!(starts, expected);
    }
}
