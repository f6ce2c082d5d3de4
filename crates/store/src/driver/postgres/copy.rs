//! Bulk inserts with COPY, which is several times faster than multi-row INSERT.
//!
//! Invariants: every value is type-checked against its column before anything is sent.

use std::pin::pin;

use deadpool_postgres::Object;
use tokio_postgres::binary_copy::BinaryCopyInWriter;
use tokio_postgres::types::{ToSql, Type};

use super::batch::Failed;
use crate::value::Value;

/// Inserts the rows within the connection's current transaction.
pub(super) async fn rows_into(
    connection: &Object,
    table: &str,
    columns: &[&str],
    rows: &[Vec<Value>],
) -> Result<(), Failed> {
    let columns = columns.join(", ");
    let example = format!("SELECT {columns} FROM {table}");
    let example = connection.prepare_cached(&example).await.map_err(Failed::Prepare)?;
    let types: Vec<Type> = example.columns().iter().map(|column| column.type_().clone()).collect();
    let fits = |row: &Vec<Value>| {
        row.len() == types.len() && row.iter().zip(&types).all(|(value, ty)| value.fits(ty))
    };
    if !rows.iter().all(fits) {
        return Err(Failed::Misfit(format!("{table} expects column types {types:?}")));
    }
    let copy = format!("COPY {table} ({columns}) FROM STDIN (FORMAT binary)");
    let sink = connection.copy_in(&copy).await.map_err(Failed::Prepare)?;
    let mut writer = pin!(BinaryCopyInWriter::new(sink, &types));
    for row in rows {
        let values: Vec<_> = row.iter().map(|value| value as &(dyn ToSql + Sync)).collect();
        writer.as_mut().write(&values).await.map_err(|error| Failed::Step(0, error))?;
    }
    writer.finish().await.map_err(|error| Failed::Step(0, error))?;
    Ok(())
}
