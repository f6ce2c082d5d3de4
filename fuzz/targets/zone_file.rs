//! Fuzzes zone file parsing. A parsed file must round-trip through the writer, and an import must store
//! every record that it counted in a form that can be read and exported.
#![no_main]

use std::sync::atomic::AtomicBool;

use libfuzzer_sys::fuzz_target;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::import::{Apex, Import, Rules};
use ordain_domain::dns::zonefile::{
    ZoneFile, decode, parse, read_stored, to_zone_file, write_header, write_record,
};
use ordain_domain::tenancy::quota::Quotas;

fn written(file: &ZoneFile) -> String {
    let mut text = String::new();
    write_header(&mut text, &file.origin, file.default_ttl.unwrap_or(Ttl::ZERO)).expect("infallible write");
    for record in &file.records {
        write_record(&mut text, &record.name, record.ttl, &record.data).expect("infallible write");
    }
    text
}

fn import(text: &str, given: Option<&Name>) {
    let Ok(apex) = Apex::find(text, given) else { return };
    let mut rules = Rules::default();
    rules.quotas = Quotas::default();
    let (import, report) = Import::check(text.to_owned(), &apex, &rules, &AtomicBool::new(false));
    assert_eq!(import.is_some(), report.errors.total() == 0);
    let Some(mut import) = import else { return };
    let sets = import.next_sets(usize::MAX, usize::MAX);
    assert_eq!(sets.len() as u64, import.size().sets);
    assert_eq!(sets.iter().map(|set| set.records.len() as u64).sum::<u64>(), import.size().records);
    for set in &sets {
        assert!(set.name.is_within(apex.name()));
        for record in &set.records {
            let line = format!("{} 1 {} {}", set.name, set.kind, to_zone_file(set.kind, record));
            let exported =
                parse(&line, Some(&Name::root())).unwrap_or_else(|error| panic!("{error}\n{line}"));
            assert_eq!(exported.records[0].data, read_stored(set.kind, record).expect("a row can be read"));
        }
    }
}

fuzz_target!(|bytes: &[u8]| {
    let Ok(text) = decode(bytes.to_vec()) else { return };
    let (text, origin) = (text.as_str(), Name::parse("example.org.").expect("a name"));
    for origin in [None, Some(&origin)] {
        import(text, origin);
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
