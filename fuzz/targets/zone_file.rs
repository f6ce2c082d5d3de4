//! Fuzzes zone file parsing. A parsed file must round-trip through the writer.
#![no_main]

use libfuzzer_sys::fuzz_target;
use ordain::domain::dns::name::Name;
use ordain::domain::dns::ttl::Ttl;
use ordain::domain::dns::zonefile::{ZoneFile, parse, write_header, write_record};

fn written(file: &ZoneFile) -> String {
    let mut text = String::new();
    write_header(&mut text, &file.origin, file.default_ttl.unwrap_or(Ttl::ZERO)).expect("infallible write");
    for record in &file.records {
        write_record(&mut text, &record.name, record.ttl, &record.data).expect("infallible write");
    }
    text
}

fuzz_target!(|text: &str| {
    let origin = Name::parse("example.org.").expect("a name");
    for origin in [None, Some(&origin)] {
        let Ok(file) = parse(text, origin) else { continue };
        let first = written(&file);
        let again = parse(&first, None).unwrap_or_else(|error| panic!("{error}\n{first}"));
        assert_eq!(again.records.len(), file.records.len(), "{first}");
        for (one, other) in file.records.iter().zip(&again.records) {
            assert_eq!((one.name.as_str(), one.data.to_wire()), (other.name.as_str(), other.data.to_wire()));
            assert!(one.ttl.is_none() || one.ttl == other.ttl, "{first}");
        }
        assert_eq!(written(&again), written(&parse(&written(&again), None).expect("written")));
    }
});
