//! `[policy]`: authorization settings.

use std::path::PathBuf;
use std::time::Duration;

use super::parse::reader::Section;
use super::parse::setting::choices;
use crate::domain::auth::policy::Defaults;

/// `[policy]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyConfig {
    /// YAML file of oslo.policy rules that override the built-in rules of the same name.
    pub file: Option<PathBuf>,
    /// Directories of additional policy files.
    pub dirs: Vec<PathBuf>,
    /// Options for the built-in rules.
    pub defaults: Defaults,
    /// Encoding of requests for http: and https: policy checks.
    pub remote_content_type: QuestionForm,
    /// Timeout for an http: or https: policy check.
    pub remote_timeout: Duration,
    /// PEM file of CA certificates trusted for https: policy checks, instead of the system's.
    pub remote_ca_file: Option<PathBuf>,
}

choices! {
    /// The encoding of requests to a policy server.
    QuestionForm {
        /// Form fields, each holding JSON.
        Form = "application/x-www-form-urlencoded",
        /// One JSON object.
        Json = "application/json",
    } later {}
}

impl PolicyConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        Self {
            file: s.optional(
                "file",
                &PathBuf::from("/etc/ordain/policy.yaml"),
                "YAML file of oslo.policy rules that override the built-in rules of the same name.",
            ),
            dirs: s.get(
                "dirs",
                Vec::new(),
                "Directories of additional policy files. Their *.yaml, *.yml and *.json files are read \
                 after file, in name order; the last definition of a rule wins.",
            ),
            defaults: Defaults {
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
            },
            remote_content_type: s.get(
                "remote_content_type",
                QuestionForm::Form,
                "Encoding of requests for http: and https: policy checks. Either \
                 application/x-www-form-urlencoded or application/json.",
            ),
            remote_timeout: s.get(
                "remote_timeout",
                Duration::from_secs(5),
                "Timeout for an http: or https: policy check. On timeout the API request gets 503.",
            ),
            remote_ca_file: s.optional(
                "remote_ca_file",
                &PathBuf::from("/etc/ordain/policy-ca.pem"),
                "PEM file of CA certificates trusted for https: policy checks, instead of the system's.",
            ),
        }
    }
}
