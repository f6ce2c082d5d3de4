//! Access rules, which restrict the requests that an application credential token may make.
//!
//! In a path pattern, `*` and `{name}` match one or more characters within a segment, `**` matches anything, and all
//! other characters are literal. Matching takes O(pattern length × path length).

/// A permitted combination of service, method and path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessRule {
    /// The service type, such as `dns`.
    pub service: String,
    /// The HTTP method, in upper case.
    pub method: String,
    pub path: PathPattern,
}

impl AccessRule {
    /// Returns true if the rule permits the request.
    #[must_use]
    pub fn covers(&self, service: &str, method: &str, path: &str) -> bool {
        self.service == service && self.method == method && self.path.matches(path)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathPattern(Vec<Part>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Literal(char),
    /// One character other than a slash.
    SegmentChar,
    /// Zero or more characters other than a slash.
    SegmentRest,
    Anything,
}

impl PathPattern {
    /// Parses a pattern. Every string is valid.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let (mut parts, mut rest) = (Vec::new(), text);
        while let Some(first) = rest.chars().next() {
            let after_name =
                rest.strip_prefix('{').and_then(|inner| inner.split_once('}')).map(|(_, after)| after);
            if let Some(after) = rest.strip_prefix("**") {
                parts.push(Part::Anything);
                rest = after;
            } else if let Some(after) = after_name.or_else(|| rest.strip_prefix('*')) {
                parts.extend([Part::SegmentChar, Part::SegmentRest]);
                rest = after;
            } else {
                parts.push(Part::Literal(first));
                rest = rest.strip_prefix(first).unwrap_or_default();
            }
        }
        Self(parts)
    }

    /// Returns true if the pattern matches the entire path.
    #[must_use]
    pub fn matches(&self, path: &str) -> bool {
        // NFA state set: `done[i]` is true if the first `i` parts can match the input so far.
        let mut done = vec![false; self.0.len() + 1];
        if let Some(first) = done.first_mut() {
            *first = true;
        }
        self.skip_empty_parts(&mut done);
        for c in path.chars() {
            let mut next = vec![false; done.len()];
            for (at, part) in self.0.iter().enumerate().filter(|(at, _)| done.get(*at) == Some(&true)) {
                let to = match part {
                    Part::Literal(literal) if *literal == c => at + 1,
                    Part::SegmentChar if c != '/' => at + 1,
                    Part::SegmentRest if c != '/' => at,
                    Part::Anything => at,
                    Part::Literal(_) | Part::SegmentChar | Part::SegmentRest => continue,
                };
                if let Some(reached) = next.get_mut(to) {
                    *reached = true;
                }
            }
            self.skip_empty_parts(&mut next);
            done = next;
        }
        done.last() == Some(&true)
    }

    /// Advances the state set over parts that can match the empty string.
    fn skip_empty_parts(&self, done: &mut [bool]) {
        for (at, part) in self.0.iter().enumerate() {
            let may_be_empty = matches!(part, Part::SegmentRest | Part::Anything);
            if may_be_empty
                && done.get(at) == Some(&true)
                && let Some(next) = done.get_mut(at + 1)
            {
                *next = true;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_match_segments_or_anything() {
        for (pattern, path, expected) in [
            ("/v2/zones", "/v2/zones", true),
            ("/v2/zones", "/v2/zones/", false),
            ("/v2/zones", "/v2/zones/1", false),
            ("/v2/zones/*", "/v2/zones/1", true),
            ("/v2/zones/*", "/v2/zones/", false),
            ("/v2/zones/*", "/v2/zones/1/recordsets", false),
            ("/v2/zones/{zone_id}/recordsets/{id}", "/v2/zones/1/recordsets/2", true),
            ("/v2/zones/{zone_id}/recordsets/{id}", "/v2/zones/1/x/recordsets/2", false),
            ("/v2/zones/**", "/v2/zones/1/recordsets", true),
            ("/v2/zones/**", "/v2/zones/", true),
            ("/v2/zones/**", "/v2/zones", false),
            ("/v2/**/recordsets", "/v2/zones/1/recordsets", true),
            ("/v2/z*s", "/v2/zones", true),
            ("/v2/z*s", "/v2/z/s", false),
            ("/v2/z***", "/v2/zo", true),
            ("/v2/z***", "/v2/z", false),
            ("/v2/zone.", "/v2/zones", false),
            ("/v2/{zones", "/v2/zones", false),
            ("**", "", true),
            ("", "/", false),
        ] {
            assert_eq!(PathPattern::new(pattern).matches(path), expected, "{pattern} {path}");
        }
    }

    #[test]
    fn many_wildcards_match_in_polynomial_time() {
        let pattern = PathPattern::new(&"**a".repeat(75));
        assert!(!pattern.matches(&"a/".repeat(2000)));
        assert!(pattern.matches(&"ab/a".repeat(2000)));
    }

    #[test]
    fn rule_matches_service_and_method() {
        let (service, method) = (String::from("dns"), String::from("GET"));
        let rule = AccessRule { service, method, path: PathPattern::new("/v2/**") };
        assert!(rule.covers("dns", "GET", "/v2/zones"));
        assert!(!rule.covers("dns", "POST", "/v2/zones"));
        assert!(!rule.covers("network", "GET", "/v2/zones"));
        assert!(!rule.covers("dns", "GET", "/admin/x"));
    }
}
