//! The request body that says how a zone is signed, alone or as part of an import.
//!
//! Invariant: no error quotes a value, which may be a private key.

use ordain_domain::dnssec::key::Secret;
use ordain_domain::dnssec::move_in::{Choices, KeyFiles};
use ordain_domain::dnssec::{Algorithm, Denial, Scheme};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, Input, field, put};
use crate::http::extract::value::bad_value;

/// The fields present in a body.
#[derive(Default)]
pub(super) struct Given {
    pub(super) enabled: Option<bool>,
    pub(super) choices: Choices,
}

/// A key pair in the file format of BIND, or with a private key in PEM format.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "DnssecKeyFiles")]
pub(crate) struct GivenKey {
    /// The text of the `.key` file. An import finds the record of a PEM key in its zone file.
    #[serde(default)]
    dnskey: String,
    /// The text of the `.private` or `.pem` file. It is never returned.
    private: String,
}

pub(super) const FIELDS: FieldSet<Given> = FieldSet {
    resource: "dnssec",
    read_only: &[],
    fields: &[
        field("enabled").required().set(|to, input| {
            put(
                &mut to.enabled,
                input.value.as_bool().ok_or_else(|| bad_value("enabled must be true or false")),
            )
        }),
        field("denial")
            .set(|to, input| put(&mut to.choices.denial, choice(input, Denial::NAMES, Denial::from_text))),
        field("algorithm").set(|to, input| {
            put(&mut to.choices.algorithm, choice(input, Algorithm::NAMES, Algorithm::from_text))
        }),
        field("key_scheme")
            .set(|to, input| put(&mut to.choices.scheme, choice(input, Scheme::NAMES, Scheme::from_text))),
        field("keys").typed::<Vec<GivenKey>>("All keys of the previous signer, for an unsigned zone.").set(
            |to, input| {
                let files = |GivenKey { dnskey, private }| KeyFiles { dnskey, private: Secret(private) };
                let given = list(input, "objects with the strings dnskey and private")?;
                to.choices.keys = given.into_iter().map(files).collect();
                Ok(())
            },
        ),
        field("extra_dnskeys").set(|to, input| put(&mut to.choices.extra, list(input, "DNSKEY records"))),
    ],
};

pub(super) fn choice<T>(
    input: Input<'_>,
    names: &[&str],
    read: fn(&str) -> Option<T>,
) -> Result<T, ApiError> {
    let known = input.value.as_str().and_then(read);
    known.ok_or_else(|| bad_value(format_args!("{} must be one of {}", input.spec.name, names.join(", "))))
}

fn list<T: DeserializeOwned>(input: Input<'_>, items: &str) -> Result<Vec<T>, ApiError> {
    Vec::deserialize(input.value)
        .map_err(|_| bad_value(format_args!("{} must be a list of {items}", input.spec.name)))
}

/// Reads the member `dnssec` of an import, in which `enabled` is true by default.
pub(crate) fn of_import(object: &Object) -> Result<Option<Choices>, ApiError> {
    let Given { enabled, choices } = FIELDS.read(object)?;
    Ok((enabled != Some(false)).then_some(choices))
}
