//! The update keys of zones.
//!
//! Invariants:
//! - A key is returned only while its project owns the zone. A transfer under an earlier release has left its
//!   rows behind.
//! - The rows of a deleted zone stay until its purge, for an undelete. They can only be listed on request, and deleted.
//! - Secrets are stored encrypted, and errors never contain them.

use std::collections::{HashMap, HashSet};

use ordain_domain::auth::creator::Creator;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::tsig_key::TsigSecret;
use ordain_domain::ids::{UpdateKeyId, ZoneId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest, Scope};
use ordain_domain::zone::Zone;
use ordain_domain::zone::update::key::{Grant, UpdateKey};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::secrets;
use crate::repo::admin::stored_secrets::Kind;
use crate::repo::list::{List, owned};
use crate::row::Row;
use crate::sql::Query;
use crate::table::{Table, columns, statement};
use crate::value::{Value, args, json};

columns! {
    UpdateKey in "update_keys" as "k";
    fixed { zone_id, project_id, name, algorithm, created_at }
    inserted(key, encrypted: String, creator: Creator) {
        created_by = creator.id,
        created_by_name = creator.name,
        token_created_by = creator.token_created_by,
        name_key = name_key(&key.name),
        secret = encrypted,
        // An unrestricted grant is stored as the JSON text `null`, not as NULL.
        names = json(&key.grant.names)?,
        types = json(&key.grant.types)?,
    }
    given { grant: Grant }
}

const COLUMNS: &str = statement!(UpdateKey::COLUMNS, ", k.names, k.types");
const CREATOR: &str = "k.created_by, k.created_by_name, k.token_created_by";
const LISTED: &str = statement!(COLUMNS, ", z.name AS zone_name, ", CREATOR);
/// With the keys of deleted zones.
const KEPT: &str = "update_keys k JOIN zones z ON z.id = k.zone_id AND z.project_id = k.project_id";
const FROM: &str = statement!(KEPT, " AND z.deleted = '0' AND z.action <> 'DELETE'");
/// The unique constraint on zone and key name.
pub const TAKEN: &str = "update_keys_zone_id_name_key";

/// Inserts a key. Violates [`TAKEN`] if the zone has one whose name differs only in case or the final dot.
pub async fn insert(
    tx: &mut dyn Tx,
    key: &UpdateKey,
    secret: &TsigSecret,
    creator: &Creator,
) -> Result<(), StoreError> {
    let encrypted = secrets::seal(tx, &Kind::UpdateKey.context(key.id), secret.reveal(), None).await?;
    tx.run(UpdateKey::INSERT, key.values((encrypted, creator.clone()))?).await.map(drop)
}

pub async fn count(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    tx.count(format!("SELECT count(*) AS n FROM {FROM} WHERE k.zone_id = $1"), args![zone]).await
}

/// Returns those of the keys that belong to the zone.
pub async fn get_all(
    tx: &mut dyn Tx,
    zone: ZoneId,
    ids: impl IntoIterator<Item = UpdateKeyId> + Send,
) -> Result<Vec<UpdateKey>, StoreError> {
    let mut query = Query::new(&format!("SELECT {COLUMNS} FROM {FROM} WHERE k.zone_id = "));
    query.bind(zone).push(" AND k.id IN ").bind_set(ids.into_iter().map(Value::from).collect());
    tx.rows(query.sql, query.args).await?.iter_mut().map(read).collect()
}

/// Returns a key of the zone, even if that is deleted.
pub async fn get_kept(
    tx: &mut dyn Tx,
    zone: ZoneId,
    id: UpdateKeyId,
) -> Result<Option<UpdateKey>, StoreError> {
    let sql = format!("SELECT {COLUMNS} FROM {KEPT} WHERE k.zone_id = $1 AND k.id = $2");
    tx.row(sql, args![zone, id]).await?.as_mut().map(read).transpose()
}

/// Returns the creators of those of the keys that belong to the zone.
pub async fn creators(
    tx: &mut dyn Tx,
    zone: ZoneId,
    ids: &[UpdateKeyId],
) -> Result<Vec<(UpdateKeyId, Creator)>, StoreError> {
    let mut query = Query::new(&format!("SELECT k.id, {CREATOR} FROM {FROM} WHERE k.zone_id = "));
    query.bind(zone).push(" AND k.id IN ").bind_set(ids.iter().copied().map(Value::from).collect());
    let mut rows = tx.rows(query.sql, query.args).await?;
    rows.iter_mut().map(|row| Ok((row.id("id")?, read_creator(row)?))).collect()
}

/// Returns a key with its secret.
pub async fn with_secret(
    tx: &mut dyn Tx,
    id: UpdateKeyId,
) -> Result<Option<(UpdateKey, TsigSecret)>, StoreError> {
    let row = tx.row(format!("SELECT {COLUMNS}, k.secret FROM {FROM} WHERE k.id = $1"), args![id]).await?;
    row.map(|row| read_with_secret(tx, row)).transpose()
}

/// Returns the keys called `key_name` of all zones that enclose `name`, with their zones' names and their secrets,
/// the closest zone first. A key that cannot be decrypted is logged and skipped.
pub async fn enclosing(
    tx: &mut dyn Tx,
    key_name: &Name,
    name: &Name,
) -> Result<Vec<(Name, UpdateKey, TsigSecret)>, StoreError> {
    let zones = std::iter::successors(Some(name.clone()), Name::parent).map(|zone| Value::from(zone.key()));
    let mut query = Query::new(&format!(
        "SELECT {COLUMNS}, k.secret, z.name AS zone_name FROM {FROM} WHERE k.name_key = "
    ));
    query.bind(name_key(key_name.as_str())).push(" AND z.name_key IN ").bind_set(zones.collect());
    let mut keys = Vec::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        let zone = row.name("zone_name")?;
        match read_with_secret(tx, row) {
            Ok((key, secret)) => keys.push((zone, key, secret)),
            Err(error) => tracing::error!(%zone, %error, "skipping unreadable update key"),
        }
    }
    keys.sort_by_key(|(zone, ..)| std::cmp::Reverse(zone.label_count()));
    Ok(keys)
}

/// True if another zone with the name of `zone` has a key with this name and secret.
pub async fn same_name_zone_has(
    tx: &mut dyn Tx,
    zone: &Zone,
    key_name: &str,
    secret: &TsigSecret,
) -> Result<bool, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS}, k.secret FROM {FROM} WHERE k.name_key = $1 AND z.name_key = $2 AND z.id <> $3"
    );
    let rows = tx.rows(sql, args![name_key(key_name), zone.name.key(), zone.id]).await?;
    // A key that cannot be decrypted verifies no request.
    Ok(rows.into_iter().any(|row| read_with_secret(tx, row).is_ok_and(|(_, theirs)| theirs == *secret)))
}

/// Deletes those keys of an undeleted zone that another zone of its name has got since.
pub async fn delete_ambiguous(tx: &mut dyn Tx, zone: &Zone) -> Result<(), StoreError> {
    let sql = format!("SELECT {COLUMNS}, k.secret FROM {FROM} WHERE k.zone_id = $1");
    for row in tx.rows(sql, args![zone.id]).await? {
        if let Ok((key, secret)) = read_with_secret(tx, row)
            && same_name_zone_has(tx, zone, &key.name, &secret).await?
        {
            delete(tx, key.id).await?;
        }
    }
    Ok(())
}

/// Returns the keys `k` that meet the condition, also those of deleted zones, and their copies.
///
/// A copy has the project, the name and the secret of an earlier key. Whoever made the first key knows that secret, and
/// whoever made a copy does not, so only the first key brings the others with it.
pub(crate) async fn with_copies(
    tx: &mut dyn Tx,
    condition: &Query,
) -> Result<HashSet<UpdateKeyId>, StoreError> {
    let mut query = Query::new(&format!("SELECT k.id FROM {KEPT} WHERE "));
    query.append(condition);
    let rows = tx.rows(query.sql, query.args).await?;
    let mut found =
        rows.into_iter().map(|mut row| row.id("id")).collect::<Result<HashSet<UpdateKeyId>, _>>()?;
    let mut query = Query::new(&format!(
        "SELECT {COLUMNS}, k.secret FROM {KEPT} WHERE (k.project_id, k.name_key) IN \
         (SELECT k.project_id, k.name_key FROM update_keys k WHERE "
    ));
    query.append(condition).push(")");
    let mut families: HashMap<_, Vec<UpdateKey>> = HashMap::new();
    for row in tx.rows(query.sql, query.args).await? {
        // A key that cannot be decrypted verifies no request.
        if let Ok((key, secret)) = read_with_secret(tx, row) {
            let family = (key.project_id.clone(), name_key(&key.name), secret.reveal().to_owned());
            families.entry(family).or_default().push(key);
        }
    }
    for keys in families.values() {
        let first = keys.iter().map(|key| key.created_at).min();
        if keys.iter().any(|key| Some(key.created_at) == first && found.contains(&key.id)) {
            found.extend(keys.iter().map(|key| key.id));
        }
    }
    Ok(found)
}

/// Returns a page of the zone's keys. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    zone: ZoneId,
    name: Option<&str>,
    page: &PageRequest<NamedSortKey>,
) -> Result<Page<UpdateKey>, StoreError> {
    let sort = sort_column(page.sort_key);
    let mut of_zone = Query::new(" WHERE k.zone_id = ");
    of_zone.bind(zone);
    let list = List { columns: COLUMNS, from: FROM, id: "k.id", sort, former: of_zone.clone() };
    let dialect = tx.dialect();
    let name = name.map(name_key);
    let mut matching = of_zone.clone();
    matching.and_text(dialect, "k.name_key", name.as_deref());
    let (mut rows, total) = list.page(tx, of_zone, matching, page).await?;
    Ok(Page { items: rows.iter_mut().map(read).collect::<Result<_, _>>()?, total: Some(total) })
}

/// Returns a page of the keys in `scope`, with their zones' names and their creators.
pub async fn find_all(
    tx: &mut dyn Tx,
    scope: &Scope,
    with_deleted_zones: bool,
    page: &PageRequest<NamedSortKey>,
) -> Result<Vec<(UpdateKey, Name, Creator)>, StoreError> {
    // The tombstone of a key has its zone, but no project.
    let former = owned("(SELECT z.project_id FROM zones z WHERE z.id = k.zone_id)", scope);
    let from = if with_deleted_zones { KEPT } else { FROM };
    let list = List { columns: LISTED, from, id: "k.id", sort: sort_column(page.sort_key), former };
    let visible = owned("k.project_id", scope);
    let mut rows = list.rows(tx, visible.clone(), visible, page).await?;
    rows.iter_mut().map(|row| Ok((read(row)?, row.name("zone_name")?, read_creator(row)?))).collect()
}

const fn sort_column(key: NamedSortKey) -> &'static str {
    match key {
        NamedSortKey::CreatedAt | NamedSortKey::UpdatedAt => "k.created_at",
        NamedSortKey::Id => "k.id",
        NamedSortKey::Name => "k.name_key",
    }
}

pub async fn delete(tx: &mut dyn Tx, id: UpdateKeyId) -> Result<(), StoreError> {
    tx.defer("DELETE FROM update_keys WHERE id = $1", args![id]).await
}

pub async fn delete_all(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.defer("DELETE FROM update_keys WHERE zone_id = $1", args![zone]).await
}

/// The form in which key names are compared.
pub fn name_key(name: &str) -> String {
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

fn read(row: &mut Row) -> Result<UpdateKey, StoreError> {
    let grant = Grant { names: row.json("names")?, types: row.json("types")? };
    UpdateKey::decode(row, (grant,))
}

fn read_creator(row: &mut Row) -> Result<Creator, StoreError> {
    Ok(Creator {
        id: row.text_opt("created_by")?,
        name: row.text_opt("created_by_name")?,
        token_created_by: row.text_opt("token_created_by")?,
    })
}

fn read_with_secret(tx: &dyn Tx, mut row: Row) -> Result<(UpdateKey, TsigSecret), StoreError> {
    let key = read(&mut row)?;
    let secret = tx.vault().open(&Kind::UpdateKey.context(key.id), &row.text("secret")?)?;
    Ok((key, TsigSecret::new(secret)))
}
