//! Record data tests: API validation rules, RFC test vectors and round trips.

mod api_rules;
mod round_trips;
mod vectors;

use super::*;

/// Parses API text and returns its canonical form.
fn printed(rtype: RecordType, text: &str) -> String {
    match RData::parse(rtype, text) {
        Ok(data) => data.to_string(),
        Err(error) => panic!("{rtype} {text:?}: {error}"),
    }
}

/// Asserts that every text parses and round-trips through text and wire format.
fn accepts(rtype: RecordType, texts: &[&str]) {
    for text in texts {
        let data = RData::parse(rtype, text).unwrap_or_else(|error| panic!("{text:?}: {error}"));
        assert_eq!(RData::parse(rtype, &data.to_string()).as_ref(), Ok(&data), "{text:?}");
        assert_eq!(RData::from_wire(rtype, &data.to_wire()).as_ref(), Ok(&data), "{text:?}");
    }
}

fn rejects(rtype: RecordType, texts: &[&str]) {
    for text in texts {
        assert!(RData::parse(rtype, text).is_err(), "{rtype} accepted {text:?}");
    }
}
