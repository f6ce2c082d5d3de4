//! Makes a saved version of a transferred zone, with what the transfer does not show.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::to_text;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::problems::local_copy::Unserved;
use ordain_domain::zone::Zone;
use ordain_domain::zone::alias::PLACEHOLDER;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recovery::{Served, ServedSet};
use ordain_store::repo::{recovery, zone_states, zones};
use ordain_store::{StoreError, Tx};

use super::Sighting;
use crate::dns::client::{Arrived, ArrivedSet};

/// Returns the version, and why it has no records if the transfer has failed.
pub(super) async fn of(
    tx: &mut dyn Tx,
    sighting: &Sighting,
    arrived: &Result<Arrived, String>,
) -> Result<(Served, Option<String>), StoreError> {
    let Sighting { pool, name, serial, note, .. } = sighting;
    let stored = zones::by_name(tx, name).await?.into_iter().find(|zone| zone.pool_id == *pool);
    let is_same = |zone: &&Zone| note.as_ref().is_none_or(|note| note.id == zone.id);
    let found_at = stored.as_ref().filter(is_same).map(|zone| zone.progress.published);
    let gap = match note {
        Some(note) => recovery::gap_of(tx, note.position).await?,
        None => None,
    };
    let (id, generation, ttl, unserved) = match (note, stored) {
        (Some(note), _) => {
            (note.id, note.generation, Some(note.default_ttl), Unserved::from_comments(&note.unserved))
        }
        (None, Some(zone)) => {
            let unserved = zone_states::unserved(tx, &[zone.id]).await?.remove(&zone.id).unwrap_or_default();
            (zone.id, zone.progress.published, Some(zone.ttl), unserved)
        }
        (None, None) => (ZoneId::random(), Generation::FIRST, None, Unserved::default()),
    };
    let Unserved { project, aliases, masters } = unserved;
    let soa_ttl = arrived.as_ref().map(|arrived| arrived.soa_ttl).ok();
    let mut served = Served {
        id,
        pool_id: *pool,
        name: name.clone(),
        project,
        serial: *serial,
        generation,
        default_ttl: ttl.or(soa_ttl).unwrap_or(Ttl::ZERO),
        is_signed: false,
        is_secondary: !masters.is_empty(),
        masters,
        sets: Vec::new(),
        found_at,
        lost_at: gap.map(|gap| gap.noticed_at),
    };
    let arrived = match arrived {
        Ok(arrived) => arrived,
        Err(failure) => return Ok((served, Some(failure.clone()))),
    };
    let records = vec![RData::Soa(arrived.soa.clone())];
    let soa = ArrivedSet { name: name.clone(), kind: RecordType::Soa, ttl: arrived.soa_ttl, records };
    for set in arrived.sets.iter().chain([&soa]) {
        add(&mut served, set);
    }
    // An alias without addresses is served as a placeholder, unless its name has other records.
    let stands_in = |set: &ServedSet| set.kind == RecordType::Ptr && set.records == [PLACEHOLDER];
    let is_served = |sets: &[ServedSet], name: &Name| {
        sets.iter()
            .find(|set| set.name == *name && !set.kind.is_signing_data())
            .is_some_and(|set| set.kind != RecordType::Cname)
    };
    for (name, set) in aliases {
        if is_served(&served.sets, &name) {
            let kind = RecordType::ALIAS;
            served.sets.push(ServedSet {
                name,
                kind,
                ttl: set.ttl,
                records: set.records,
                is_of_child: false,
            });
        }
    }
    if !served.is_secondary {
        served.sets.retain(|set| !stands_in(set));
    }
    Ok((served, None))
}

fn add(served: &mut Served, set: &ArrivedSet) {
    let ArrivedSet { name, kind, ttl, records } = set;
    if kind.is_signing_data() && !served.is_secondary {
        if *kind != RecordType::DNSKEY {
            return;
        }
        served.is_signed = true;
    }
    served.sets.push(ServedSet {
        name: name.clone(),
        kind: *kind,
        ttl: Some(*ttl).filter(|ttl| *ttl != served.default_ttl),
        records: records.iter().map(to_text).collect(),
        // Applying the version finds that out.
        is_of_child: false,
    });
}
