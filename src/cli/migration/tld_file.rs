//! Imports TLDs from a CSV file, in which each line has a name and optionally a description.
//!
//! Invariant: a TLD is validated and announced as by the API. A refused line does not stop the others.

use ordain::internal::actors::central::pools::apply::Notices;
use ordain_config::Settings;
use ordain_domain::dns::hostname::check_tld;
use ordain_domain::ids::TldId;
use ordain_domain::tenancy::tld::Tld;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::tlds;
use ordain_store::{Store, StoreError};

const MAX_DESCRIPTION_CHARS: usize = 160;

/// Adds the TLDs of `text` and returns their number. `refused` gets each other line, after Designate's word for the cause.
///
/// # Errors
/// If the database fails. The TLDs added until then stay.
pub(crate) async fn import_tlds(
    config: &Settings,
    store: &Store,
    text: &str,
    delimiter: u8,
    mut refused: impl FnMut(&str),
) -> Result<u64, StoreError> {
    let (notices, mut added) = (Notices::new(&config.notifications, &config.node.host), 0);
    let reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(delimiter)
        .from_reader(text.as_bytes());
    for line in reader.into_records() {
        let line = match line {
            Ok(line) => line,
            Err(error) => {
                refused(&format!("InvalidLine --> {error}"));
                continue;
            }
        };
        let cause = match parse(&line) {
            Ok(tld) if insert(store, &notices, &tld).await? => {
                added += 1;
                continue;
            }
            Ok(_) => "DuplicateTld",
            Err(cause) => cause,
        };
        refused(&format!("{cause} --> {:?}", line.iter().collect::<Vec<_>>()));
    }
    Ok(added)
}

fn parse(line: &csv::StringRecord) -> Result<Tld, &'static str> {
    let (name, description) = (line.get(0).unwrap_or_default(), line.get(1).filter(|text| !text.is_empty()));
    if line.len() > 2 {
        return Err("InvalidLine");
    }
    check_tld(name).map_err(|_| "InvalidTld")?;
    if description.is_some_and(|text| text.chars().count() > MAX_DESCRIPTION_CHARS || text.contains('\0')) {
        return Err("InvalidDescription");
    }
    Ok(Tld {
        id: TldId::random(),
        name: name.to_owned(),
        description: description.map(str::to_owned),
        version: 1,
        created_at: Clock::system().now(),
        updated_at: None,
    })
}

/// Returns false if the name is taken.
async fn insert(store: &Store, notices: &Notices, tld: &Tld) -> Result<bool, StoreError> {
    let inserted = store.transact(|tx| {
        Box::pin(async move {
            tlds::insert(tx, tld).await?;
            notices.emit_tld_created(tx, tld).await
        })
    });
    match inserted.await {
        Err(StoreError::Unique { constraint }) if constraint == tlds::TAKEN => Ok(false),
        other => other.map(|()| true),
    }
}
