//! `[policy]`: authorization settings.

use std::path::PathBuf;
use std::time::Duration;

use ordain_domain::auth::policy::Defaults;

use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::choices;

section! {
    /// `[policy]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct PolicyConfig {
        /// YAML file of oslo.policy rules that override the built-in rules of the same name.
        pub file: Option<PathBuf> = optional("/etc/ordain/policy.yaml");
        /// Directories of additional policy files. Their *.yaml, *.yml and *.json files are read after file,
        /// in name order; the last definition of a rule wins.
        pub dirs: Vec<PathBuf> = get(Vec::new());
        /// Options for the built-in rules.
        pub defaults: Defaults = custom(|s, _, _| read_defaults(s));
        /// Encoding of requests for http: and https: policy checks. Either application/x-www-form-urlencoded
        /// or application/json.
        pub remote_content_type: QuestionForm = get(QuestionForm::Form);
        /// Timeout for an http: or https: policy check. On timeout the API request gets 503.
        pub remote_timeout: Duration = get(Duration::from_secs(5));
        /// PEM file of CA certificates trusted for https: policy checks, instead of the system's.
        pub remote_ca_file: Option<PathBuf> = optional("/etc/ordain/policy-ca.pem");
    }
}

choices! {
    /// The encoding of requests to a policy server.
    QuestionForm {
        /// Form fields, each holding JSON.
        Form = "application/x-www-form-urlencoded",
        /// One JSON object.
        Json = "application/json",
    }
}

fn read_defaults(s: &mut Section<'_>) -> Defaults {
    Defaults {
        enforce_scope: s.get(
            "enforce_scope",
            true,
            "Reject domain-scoped and system-scoped tokens for rules that require project scope.",
        ),
        tell_roles_apart: s.get(
            "enforce_new_defaults",
            true,
            "Use built-in rules that distinguish the reader, member and admin roles. If false, any \
             user of the owning project has full access to a resource.",
        ),
    }
}
