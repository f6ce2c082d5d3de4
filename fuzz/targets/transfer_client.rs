//! Fuzzes the zone transfer client. Any input must terminate, and an accepted transfer must be a valid zone.
#![no_main]

use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use ordain::internal::dns::client::{TransferLimits, fuzzing};
use ordain_domain::dns::name::Name;

fuzz_target!(|octets: &[u8]| {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    let zone = Name::parse("example.org.").expect("a name");
    let (wait, total) = (Duration::from_secs(5), Duration::from_secs(5));
    let limits = TransferLimits { wait, total, octets: 1 << 16, records: 200 };
    // Try the input both as length-prefixed frames and as a single bare message.
    let length = u16::try_from(octets.len()).unwrap_or(u16::MAX).to_be_bytes();
    for octets in [octets.to_vec(), [&length, octets].concat()] {
        let id = u16::from_be_bytes([*octets.get(2).unwrap_or(&0), *octets.get(3).unwrap_or(&0)]);
        let Ok(arrived) = runtime.block_on(fuzzing::read_from(&octets, &zone, id, &limits)) else { continue };
        assert!(arrived.sets.iter().map(|set| set.records.len()).sum::<usize>() < 200);
        for set in &arrived.sets {
            assert!(set.name.is_within(&zone) && !set.records.is_empty());
            assert!(set.records.iter().all(|data| data.record_type() == set.kind));
        }
    }
});
