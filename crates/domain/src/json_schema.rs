//! The JSON schemas of values that the REST API shows as they are.

/// Implements `JsonSchema` with a schema that stands in place, instead of behind a reference.
macro_rules! inline_schema {
    ($name:ident => $schema:expr) => {
        impl schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                $schema
            }
        }
    };
}
pub(crate) use inline_schema;
