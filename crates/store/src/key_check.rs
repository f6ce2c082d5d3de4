//! Checks a process's `[secrets] keys` against its database.
//!
//! Invariant: only [`admit`] writes, and only a key's first check value.

use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;

use super::repo::admin::secret_keys::{self, Comparison, Recorded};
pub use super::repo::admin::secret_keys::{Disagreement, Role};
use super::repo::admin::secrets::describe;
use super::repo::admin::stored_secrets::{self, Filter};
use super::{Store, StoreError, Tx};

/// The schema version that added the check values.
const CHECK_VALUES_SINCE: u32 = 23;

/// Returns why a starting process must not serve. Otherwise a writer records its new keys.
pub async fn admit(store: &Store, role: Role) -> Result<Option<Disagreement>, StoreError> {
    let comparison = store.read(|tx| {
        Box::pin(async move {
            let recorded = secret_keys::recorded(tx).await?;
            secret_keys::compare(tx, &recorded, role).await
        })
    });
    let Comparison { disagreements, unrecorded } = comparison.await?;
    if disagreements.is_empty() && !unrecorded.is_empty() && role == Role::Writer {
        return store.transact(|tx| Box::pin(secret_keys::register(tx, |_| true))).await;
    }
    Ok(disagreements.into_iter().next())
}

/// Returns how an admitted process has come to disagree, by keys that others have recorded since.
pub async fn recheck(store: &Store, role: Role) -> Result<Option<Disagreement>, StoreError> {
    let found = store.read(|tx| {
        Box::pin(async move {
            let recorded = secret_keys::recorded(tx).await?;
            if recorded.is_empty() {
                return Ok(None);
            }
            Ok(secret_keys::compare(tx, &recorded, role).await?.disagreements.into_iter().next())
        })
    });
    found.await
}

/// Returns each problem that a central with these keys would have. Reads
/// every secret, and changes nothing.
pub async fn check_keys(store: &Store) -> Result<Vec<Finding>, StoreError> {
    let Secrets { problems, advice, .. } = unreadable_secrets(store).await?;
    Ok(problems.into_iter().chain(advice).collect())
}

/// What the keys can do with a database's secrets.
#[derive(Debug)]
pub struct Secrets {
    pub count: usize,
    /// Why a central would not start, or could not use a secret.
    pub problems: Vec<Finding>,
    advice: Option<Finding>,
}

/// Like [`check_keys`], but a secret in plain text is no problem.
pub async fn unreadable_secrets(store: &Store) -> Result<Secrets, StoreError> {
    let has_check_values = store.schema_version().await? >= Some(CHECK_VALUES_SINCE);
    store.read(|tx| Box::pin(problems(tx, has_check_values))).await
}

async fn problems(tx: &mut dyn Tx, has_check_values: bool) -> Result<Secrets, StoreError> {
    let recorded = if has_check_values { secret_keys::recorded(tx).await? } else { Recorded::new() };
    let disagreements = secret_keys::compare(tx, &recorded, Role::Writer).await?.disagreements;
    let mut problems: Vec<Finding> = disagreements.iter().map(Disagreement::finding).collect();
    let secrets = stored_secrets::find(tx, Filter::All).await?;
    let (readable, unreadable): (Vec<_>, Vec<_>) =
        secrets.iter().partition(|secret| secret.is_readable(tx.vault()));
    if let Some(example) = unreadable.first() {
        problems.push(Finding::new(
            Check::Secrets,
            format!(
                "no key in [secrets] keys opens {} of the {} secrets, such as the {}",
                unreadable.len(),
                secrets.len(),
                describe(example),
            ),
            "add the key that encrypted them under a new name and run `ordain db seal`, which also lists them, or \
             replace them",
        ));
    }
    let plain = readable.iter().filter(|secret| secret.key_name().is_none()).count();
    let advice = (plain > 0 && tx.vault().has_keys()).then(|| {
        let problem = format!(
            "the database has {plain} of its {} secrets in plain text, although [secrets] keys is set",
            secrets.len(),
        );
        Finding::new(Check::Secrets, problem, "run `ordain db seal`")
    });
    Ok(Secrets { count: secrets.len(), problems, advice })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Vault;
    use crate::value::args;

    fn vault(keys: &[(&str, u8)]) -> Vault {
        Vault::new(keys.iter().map(|(name, octet)| ((*name).to_owned(), [*octet; 32])))
    }

    #[tokio::test]
    async fn each_problem_is_reported_and_nothing_is_recorded() {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        let with = |keys: &[(&str, u8)]| store.clone().with_vault(vault(keys));
        assert!(check_keys(&with(&[("a", 9)])).await.unwrap().is_empty());
        for keys in [&[][..], &[("a", 1)], &[("a", 2)]] {
            let id = uuid::Uuid::from_u128(rand::random());
            let secret = vault(keys).seal(&format!("tsig_keys.secret.{id}"), "hunter2").unwrap();
            let sql = "INSERT INTO tsig_keys (id, name, algorithm, secret, scope, resource_id, version, \
                       created_at) VALUES ($1, $2, 'hmac-sha256', $3, 'POOL', $1, 1, 1)";
            let row = args![id, id.to_string(), secret];
            store.transact(|tx| Box::pin(tx.run(sql, row.clone()))).await.unwrap();
        }
        assert_eq!(admit(&with(&[("a", 1)]), Role::Writer).await, Ok(None));
        for (keys, expected) in [
            (&[("a", 1), ("b", 2)][..], &["1 of its 3 secrets in plain text"][..]),
            (&[("a", 1)], &["opens 1 of the 3 secrets", "in plain text"]),
            (&[("a", 9)], &["the key a in [secrets] keys is not", "opens 2 of the 3", "in plain text"]),
            (&[], &["has none of the keys", "opens 2 of the 3"]),
        ] {
            let found = check_keys(&with(keys)).await.unwrap();
            assert_eq!(found.len(), expected.len(), "{found:?}");
            assert!(
                found.iter().zip(expected).all(|(found, part)| found.problem.contains(part)),
                "{found:?}"
            );
        }
        assert_eq!(store.read(|tx| Box::pin(secret_keys::recorded(tx))).await.unwrap().len(), 1);
    }
}
