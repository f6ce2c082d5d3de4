//! The kinds of request that queue apart within a project. The kind is known before the body is read.

use actix_web::http::Method;
use ordain_domain::page::FEW_ITEMS;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::http) enum Kind {
    Read,
    /// A small page of recordsets, which may have to wait as a large page once its size is known.
    Recordsets,
    /// A page of more than [`FEW_ITEMS`], or of many bytes.
    LargePage,
    Write,
    /// A change set, or a write through the PowerDNS API.
    ChangeSet,
    Plan,
    Import,
    /// The deletion of a token.
    Revocation,
    /// A plan or an import that has a zone or a large file in memory, or the response that it made of them.
    LargeBody,
}

/// The kinds of one class together get one share of central's permits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Class {
    Read,
    Write,
    Revocation,
}

impl Kind {
    /// `path` is the one that the router matches. `items` is the page size that the request asks for, or 0.
    pub(super) fn of(method: &Method, path: &str, items: u64) -> Self {
        let last_segment = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        if method == Method::GET {
            return match last_segment {
                _ if items > FEW_ITEMS => Self::LargePage,
                "recordsets" | "record_matches" => Self::Recordsets,
                _ => Self::Read,
            };
        }
        if method == Method::DELETE && path.starts_with("/v2/tokens/") {
            return Self::Revocation;
        }
        match last_segment {
            _ if path.starts_with("/api/") => Self::ChangeSet,
            "changesets" => Self::ChangeSet,
            "plan" | "plans" => Self::Plan,
            "imports" => Self::Import,
            _ => Self::Write,
        }
    }

    pub(super) const fn class(self) -> Class {
        match self {
            Self::Read | Self::Recordsets | Self::LargePage => Class::Read,
            // A plan changes nothing, but its slow upload must not stop the project's reads.
            Self::Write | Self::ChangeSet | Self::Plan | Self::Import | Self::LargeBody => Class::Write,
            Self::Revocation => Class::Revocation,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn method_path_and_page_size_decide_the_kind() {
        for (method, path, items, kind) in [
            (Method::GET, "/v2/zones", 32, Kind::Read),
            (Method::GET, "/v2/zones/tasks/imports", 0, Kind::Read),
            (Method::GET, "/v2/zones/1/recordsets/2", 0, Kind::Read),
            (Method::GET, "/v2/zones/1/recordsets", 32, Kind::Recordsets),
            (Method::GET, "/v2/record_matches", 0, Kind::Recordsets),
            (Method::GET, "/v2/zones/1/recordsets", 33, Kind::LargePage),
            (Method::POST, "/v2/zones/1/recordsets", 33, Kind::Write),
            (Method::POST, "/v2/zones/1/changesets", 0, Kind::ChangeSet),
            (Method::PATCH, "/api/v1/servers/localhost/zones/plan", 0, Kind::ChangeSet),
            (Method::POST, "/v2/zones/1/plans", 0, Kind::Plan),
            (Method::POST, "/v2/zones/tasks/plan/", 0, Kind::Plan),
            (Method::POST, "/v2/zones/tasks/imports", 0, Kind::Import),
            (Method::DELETE, "/v2/tokens/1", 0, Kind::Revocation),
            (Method::GET, "/v2/tokens/1", 0, Kind::Read),
            (Method::POST, "/v2/tokens", 0, Kind::Write),
        ] {
            assert_eq!(Kind::of(&method, path, items), kind, "{method} {path}");
        }
    }
}
