//! The checks that can find a problem, with their names and levels. The manual's list of problems is made from this table.
//!
//! # Adding a reported problem
//!
//! 1. Add a row to `watched` in this file, among those of its level. Nothing that a tenant can cause is critical. Run
//!    the tests with `ORDAIN_BLESS=1` to update `docs/reference/diagnostics.md`.
//! 2. Return a `Finding`, with its fix, from `FindingsReader::read` in `src/actors/central/admin/findings.rs`. Every
//!    reader then shows it.
//! 3. Add a row to the table of failures in `tests/status/table.py`.

use serde::{Deserialize, Serialize};

/// How grave a problem is. The value is the exit code of a Nagios plugin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Level {
    Ok = 0,
    Warning = 1,
    Critical = 2,
    Unknown = 3,
}

impl Level {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
            Self::Unknown => "UNKNOWN",
        }
    }
}

macro_rules! checks {
    (watched { $($check:ident $name:literal $level:ident $when:literal;)* } others { $($other:ident $other_name:literal;)* }) => {
        /// A kind of problem. It is sent and shown by its name, which never changes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(from = "String", into = "&str")]
        pub enum Check {
            $(#[doc = $when] $check,)*
            $($other,)*
        }

        impl Check {
            /// The checks that a running deployment makes by itself, each with when it finds a problem.
            pub const WATCHED: &[(Self, &str)] = &[$((Self::$check, $when),)*];

            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$check => $name,)*
                    $(Self::$other => $other_name,)*
                }
            }

            pub const fn level(self) -> Level {
                match self {
                    $(Self::$check => Level::$level,)*
                    _ => Level::Warning,
                }
            }
        }

        /// The name of a check that only a later release has gives [`Check::Deployment`].
        impl From<String> for Check {
            fn from(name: String) -> Self {
                match name.as_str() {
                    $($name => Self::$check,)*
                    $($other_name => Self::$other,)*
                    _ => Self::Deployment,
                }
            }
        }
    };
}

checks! {
    // In the order in which problems are listed. Nothing that a tenant can cause is critical.
    watched {
        Waiting "waiting" Critical
            "The process refuses to serve, because its database is empty, a copy or the wrong one, its secrets key does not fit, or it was removed from the cluster.";
        Dns "DNS" Critical "Ordain is stopped, starting or behind on this host, or a cut-off edge has expired zones.";
        Database "database" Critical "The database cannot be reached or written, or its disk is full.";
        Broker "broker" Critical "RabbitMQ cannot be reached, refuses the login, or has a memory or disk alarm.";
        Service "service" Critical "Ordain is not running, or a service other than the sink has no instance that is UP.";
        OpenApi "open API" Critical "An api has `[auth] strategy = \"none\"`, while another demands authentication.";
        Host "host" Critical
            "All services are missing on a host that is one of the name servers, such as one of a cluster's equal hosts.";
        NameServer "name server" Critical
            "A name server has not answered, or has not served its zones, for a minute.";
        TsigKey "TSIG key" Critical
            "For a minute, the key that a name server's `tsigkey_id` names has been missing, or the server has rejected it.";
        LostKeys "lost keys" Critical "A name server has DNSSEC keys that a restore has lost.";
        Signatures "signatures" Critical
            "DNSSEC signatures expire within five days or are dated in the future, or a name server's answers fail validation.";
        Instance "instance" Warning
            "One or all services are missing on one of several hosts, or the last sink has stopped.";
        Health "health" Warning "A condition of a process's `/healthcheck` has failed for 30 seconds.";
        Coordinator "coordinator" Warning
            "For a minute, a Raft member has not answered, has not been a voter or has had a disk error, or there has been \
             no leader. Or the producers are not in one Raft cluster.";
        Task "task" Warning
            "A periodic task has failed for a minute, although its process is healthy. Or `[producer] enabled_tasks` omits `recovery`.";
        Propagation "propagation" Warning
            "For a minute, a name server has lacked a change, or a target has not accepted a command.";
        PoolProbe "pool check" Warning
            "Two [hourly checks](#hourly-checks) in a row have found that a server cannot take changes, or cannot be found.";
        OutsideSecondary "outside secondary" Warning
            "For a minute after a change, a server in `also_notifies` has been silent, has refused NOTIFY for a zone that it serves, or \
             has stayed behind.";
        NsNames "NS names" Warning
            "A name server in the NS records has not joined the pool, or its zone gives it no address or an unlisted one.";
        Listeners "listeners" Warning "The host lacks an address that Ordain listens on.";
        Disk "disk" Warning
            "The disk of SQLite, the coordinator or a state folder has less than 10 % and less than 200 MiB free.";
        LocalCopy "local copy" Warning
            "A central or mdns lacks a writable state folder. Or the local copy is unusable, or was replaced within ten minutes.";
        Recovery "recovery" Warning
            "The database has gone back. `ordain db recover` lists the zones.";
        Certificates "certificates" Warning "A certificate has expired or soon will, or its file cannot be used.";
        Tokens "tokens" Warning
            "A static token, or an admin project's token in use, expires within 14 days or has expired within 7. Tokens for a week or less are left out.";
        Files "files" Warning "The last reload of a process has failed, as its next start probably would.";
        Backup "backup" Warning "The last backup is older than `[backup] max_age`.";
        Standby "standby" Warning "`[database] url` has several servers, but for a minute the last standby has been gone, or commits have not waited for one.";
        Clock "clock" Warning "Clocks differ by more than 10 seconds, or one has skipped a day.";
        Settings "settings" Warning "A setting that must agree differs between hosts, five minutes after their last restart.";
        Policy "policy" Warning "The policy differs between processes, five minutes after its last change.";
        PoolFile "pool file" Warning
            "A central's pool file is outdated, or has not been reloaded a minute after the pool has changed. Or a \
             file was edited although the database keeps the pools.";
        Overdue "overdue" Warning
            "A change, the refresh of a secondary zone or the lookup of an ALIAS has waited five minutes for a worker.";
        SecondaryZones "secondary zones" Warning
            "A secondary zone has missed three refreshes, or its refreshes fail and a quarter of its expiry time has passed. \
             Or an [hourly check](#hourly-checks) has found that its signatures are about to expire.";
        Delegation "delegation" Warning
            "A zone is no longer delegated here, its parent has a wrong DS record or wrong glue, or no check gets an \
             answer. It needs `[delegation] check_interval`.";
        Aliases "aliases" Warning
            "An ALIAS has no addresses, or three lookups of its target in a row have failed or found none.";
        DeadLetters "dead letters" Warning "The sink's [dead-letter queue](sink.md#dead-letters) has events.";
        Zones "zones" Warning "A zone is in ERROR, and no problem above is the cause.";
    }
    // Only `ordain doctor` and a starting process make these.
    others {
        Authentication "authentication";
        ControlChannel "control channel";
        Copy "copy";
        DatabaseIdentity "database identity";
        Deployment "deployment";
        FailOver "fail-over";
        Layout "layout";
        Masters "masters";
        Pools "pools";
        RateLimit "rate limit";
        Secrets "secrets";
        SingleSignOn "single sign-on";
        Transfers "transfers";
        User "user";
    }
}

impl Check {
    /// True for the problems during which a process cannot make or answer other checks.
    pub const fn stops_a_process(self) -> bool {
        matches!(self, Self::Waiting | Self::Database | Self::Broker | Self::Service)
    }
}

impl From<Check> for &str {
    fn from(check: Check) -> Self {
        check.name()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gravest_checks_come_first() {
        assert!(Check::WATCHED.is_sorted_by_key(|(check, _)| std::cmp::Reverse(check.level())));
    }

    #[test]
    fn reference_lists_every_watched_check() {
        const HEAD: &str = "| Problem | Level | When |\n|---|---|---|\n";
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/diagnostics.md");
        let page = std::fs::read_to_string(path).unwrap();
        let (before, rest) = page.split_once(HEAD).unwrap();
        let (listed, after) = rest.split_once("\n\n").unwrap();
        let row = |(check, when): &(Check, &str)| {
            format!("| `{}` | {} | {when} |", check.name(), check.level().as_str())
        };
        let rows = Vec::from_iter(Check::WATCHED.iter().map(row)).join("\n");
        if std::env::var_os("ORDAIN_BLESS").is_some() {
            std::fs::write(path, format!("{before}{HEAD}{rows}\n\n{after}")).unwrap();
        } else {
            assert_eq!(listed, rows, "run this test with ORDAIN_BLESS=1");
        }
    }
}
