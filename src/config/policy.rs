//! Settings of who may do what.

use std::path::PathBuf;
use std::time::Duration;

use super::parse::reader::Section;
use super::parse::setting::choices;
use crate::domain::auth::policy::Defaults;

/// `[policy]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyConfig {
    /// File whose rules replace the built-in ones of the same names.
    pub file: Option<PathBuf>,
    /// Folders of more such files.
    pub dirs: Vec<PathBuf>,
    /// How the built-in rules are read.
    pub defaults: Defaults,
    /// How servers are asked that rules name.
    pub remote_content_type: QuestionForm,
    /// How long one of them may take.
    pub remote_timeout: Duration,
    /// Whose certificates they are known by; those of the system if unset.
    pub remote_ca_file: Option<PathBuf>,
}

choices! {
    /// How a question to a policy server is written.
    QuestionForm {
        /// The fields of a form, each of them JSON.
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
                "File whose rules replace the built-in ones of the same names: YAML in the language of oslo.policy.",
            ),
            dirs: s.get(
                "dirs",
                Vec::new(),
                "Folders of more such files (*.yaml, *.yml, *.json), read after it and in the order of their names; the last rule of a name counts.",
            ),
            defaults: Defaults {
                enforce_scope: s.get(
                    "enforce_scope",
                    true,
                    "Tokens for a domain or the whole cloud are refused where one for a project is wanted.",
                ),
                tell_roles_apart: s.get(
                    "enforce_new_defaults",
                    true,
                    "The built-in rules tell reader, member and admin apart; false: whoever owns a thing may do everything with it.",
                ),
            },
            remote_content_type: s.get(
                "remote_content_type",
                QuestionForm::Form,
                "How the servers of http: and https: checks are asked.",
            ),
            remote_timeout: s.get(
                "remote_timeout",
                Duration::from_secs(5),
                "Time for such a server to answer; without an answer requests get 503.",
            ),
            remote_ca_file: s.optional(
                "remote_ca_file",
                &PathBuf::from("/etc/ordain/policy-ca.pem"),
                "Authorities that their certificates must be from; unset, those of the system.",
            ),
        }
    }
}
