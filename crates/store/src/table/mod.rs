//! Maps a struct to a table. [`columns`] names each column once, and yields the SELECT list, INSERT, UPDATE and the row
//! decoder.
//!
//! Invariants: all SQL text here is built at compile time.
//!
//! To add a column, write the migration for both engines and name the field in one section of the macro. A new type
//! of field needs a line in `column.rs`.

mod column;
pub(super) mod text;

use ordain_domain::time::Timestamp;

pub(super) use self::column::Column;
pub(super) use self::text::statement;
use super::driver::Tx;
use super::error::StoreError;
use super::row::Row;
use super::value::{Value, args};

/// A struct that is stored as one row of a table whose key is `id`. Implement it with [`columns`].
pub(super) trait Table: Sized + Send + Sync {
    /// The table and its alias.
    const FROM: &'static str;
    /// The SELECT list that [`Self::decode`] reads.
    const COLUMNS: &'static str;
    /// The expressions that sort by id, by `created_at` and by `updated_at`.
    const SORT_KEYS: [&'static str; 3];
    /// Selects the row whose id is `$1`.
    const GET: &'static str;
    /// The columns of [`Self::values`].
    const INSERTED: &'static [&'static str];
    /// The same, separated by commas.
    const INSERT_LIST: &'static str;
    /// Inserts one row of [`Self::values`].
    const INSERT: &'static str;
    /// `column = ?, ` for each of [`Self::changes`], for use in [`statement`].
    const ASSIGNMENTS: &'static str;
    /// The fields that the caller passes to [`Self::decode`].
    type Given;
    /// What the caller passes to [`Self::values`].
    type Extra;

    fn decode(row: &mut Row, given: Self::Given) -> Result<Self, StoreError>;
    fn values(&self, extra: Self::Extra) -> Result<Vec<Value>, StoreError>;
    /// Appends the values of the mutable columns to `args`.
    fn changes(&self, args: Vec<Value>) -> Result<Vec<Value>, StoreError>;
}

/// A table whose updates use optimistic locking on `version`.
pub(super) trait Versioned: Table {
    /// Names the row in errors.
    const NOUN: &'static str;
    /// Takes [`update_args`].
    const UPDATE: &'static str;

    fn id_and_version(&self) -> (Value, u64);
    /// Increments the version and sets `updated_at`.
    fn mark_updated(&mut self, now: Timestamp);
}

/// Implements [`Table`], and with `versioned` also [`Versioned`]. The field `id` is implied. A column has the name of
/// its field, unless the field is followed by `as column`. The sections come in this order:
///
/// | Section | Holds | SELECT | INSERT | UPDATE |
/// |---|---|---|---|---|
/// | `fixed` | fields | yes | yes | |
/// | `mutable` | fields | yes | yes | yes |
/// | `nested field: Type` | the fields of an inner struct | yes | yes | yes |
/// | `selected` | fields, each optionally `= "SQL"` | yes | | |
/// | `inserted(row, extra: Type)` | `column = expression`, for columns without a field | | yes | |
/// | `given` | `field: Type`, for fields without a column | | | |
macro_rules! columns {
    (
        $kind:ident in $table:literal as $alias:literal $(, versioned $noun:literal)?;
        fixed { $($fixed:ident $(as $fixed_as:ident)?),* $(,)? }
        $(mutable { $($mutable:ident $(as $mutable_as:ident)?),+ $(,)? })?
        $(nested $outer:ident: $inner_kind:ident { $($inner:ident $(as $inner_as:ident)?),+ $(,)? })*
        $(selected { $($selected:ident $(= $sql:literal)?),+ $(,)? })?
        $(inserted($this:ident $(, $extra:ident: $extra_kind:ty)*) { $($derived:ident = $value:expr),+ $(,)? })?
        $(given { $($given:ident: $given_kind:ty),+ $(,)? })?
    ) => { const _: () = {
        use $crate::table::{Column, Table, columns, statement};
        use $crate::{Row, StoreError, Value};

        columns!(@sql $alias;
            fixed $(columns!(@name $fixed $($fixed_as)?)),*;
            mutable $($(columns!(@name $mutable $($mutable_as)?),)+)? $($(columns!(@name $inner $($inner_as)?),)+)*;
            selected $($(columns!(@select $alias $selected $($sql)?)),+)?;
            inserted $($(stringify!($derived)),+)?
        );

        impl Table for $kind {
            const FROM: &'static str = concat!($table, " ", $alias);
            const COLUMNS: &'static str = COLUMNS;
            const SORT_KEYS: [&'static str; 3] = [
                concat!($alias, ".id"),
                concat!($alias, ".created_at"),
                concat!("COALESCE(", $alias, ".updated_at, -1)"),
            ];
            const GET: &'static str = statement!("SELECT ", COLUMNS, " FROM ", $kind::FROM, " WHERE ", $alias, ".id = $1");
            const INSERTED: &'static [&'static str] = INSERTED;
            const INSERT_LIST: &'static str = INSERT_LIST;
            const INSERT: &'static str = statement!("INSERT INTO ", $table, " (", INSERT_LIST, ") VALUES (", PARAMETERS, ")");
            const ASSIGNMENTS: &'static str = ASSIGNMENTS;
            type Given = ($($($given_kind,)+)?);
            type Extra = ($($($extra_kind,)*)?);

            fn decode(row: &mut Row, ($($($given,)+)?): Self::Given) -> Result<Self, StoreError> {
                Ok(Self {
                    id: Column::read(row, "id")?,
                    $($fixed: Column::read(row, columns!(@name $fixed $($fixed_as)?))?,)*
                    $($($mutable: Column::read(row, columns!(@name $mutable $($mutable_as)?))?,)+)?
                    $($outer: $inner_kind { $($inner: Column::read(row, columns!(@name $inner $($inner_as)?))?),+ },)*
                    $($($selected: Column::read(row, stringify!($selected))?,)+)?
                    $($($given,)+)?
                })
            }

            fn values(&self, ($($($extra,)*)?): Self::Extra) -> Result<Vec<Value>, StoreError> {
                let mut values = Vec::with_capacity(INSERTED.len());
                values.extend([Column::value(&self.id)? $(, Column::value(&self.$fixed)?)*]);
                $(
                    let $this = self;
                    values.extend([$(Value::from($value)),+]);
                )?
                self.changes(values)
            }

            #[allow(unused_mut, reason = "some tables have no mutable column")]
            fn changes(&self, mut args: Vec<Value>) -> Result<Vec<Value>, StoreError> {
                $(args.extend([$(Column::value(&self.$mutable)?),+]);)?
                $(args.extend([$(Column::value(&self.$outer.$inner)?),+]);)*
                Ok(args)
            }
        }

        $(impl $crate::table::Versioned for $kind {
            const NOUN: &'static str = $noun;
            const UPDATE: &'static str = statement!(
                "UPDATE ", $table, " SET ", ASSIGNMENTS,
                "updated_at = $1, version = version + 1 WHERE id = $2 AND version = $3",
            );

            fn id_and_version(&self) -> (Value, u64) {
                (self.id.into(), self.version)
            }

            fn mark_updated(&mut self, now: ordain_domain::time::Timestamp) {
                self.version += 1;
                self.updated_at = Some(now);
            }
        })?
    }; };
    (
        @sql $alias:literal;
        fixed $($fixed:expr),*; mutable $($mutable:expr,)*; selected $($selected:expr),*; inserted $($derived:expr),*
    ) => {
        const COLUMNS: &str = concat!(
            $alias, ".id" $(, ", ", $alias, ".", $fixed)* $(, ", ", $alias, ".", $mutable)* $(, ", ", $selected)*
        );
        const INSERTED: &[&str] = &["id" $(, $fixed)* $(, $derived)* $(, $mutable)*];
        const INSERT_LIST: &str = concat!("id" $(, ", ", $fixed)* $(, ", ", $derived)* $(, ", ", $mutable)*);
        const PARAMETERS: &str = concat!(
            "?" $(, columns!(@parameter $fixed))* $(, columns!(@parameter $derived))* $(, columns!(@parameter $mutable))*
        );
        const ASSIGNMENTS: &str = concat!($($mutable, " = ?, "),*);
    };
    (@name $field:ident) => { stringify!($field) };
    (@name $field:ident $column:ident) => { stringify!($column) };
    (@select $alias:literal $field:ident) => { concat!($alias, ".", stringify!($field)) };
    (@select $alias:literal $field:ident $sql:literal) => { concat!($sql, " AS ", stringify!($field)) };
    (@parameter $column:expr) => { ", ?" };
}
pub(super) use columns;

/// Decodes a row of [`Table::COLUMNS`]. Fields without a column get their default.
pub(super) fn read<T: Table<Given: Default>>(mut row: Row) -> Result<T, StoreError> {
    T::decode(&mut row, T::Given::default())
}

/// Returns the row with this id.
pub(super) async fn get<T: Table<Given: Default>>(
    tx: &mut dyn Tx,
    id: Value,
) -> Result<Option<T>, StoreError> {
    tx.row(T::GET, vec![id]).await?.map(read).transpose()
}

pub(super) async fn insert<T: Table<Extra = ()>>(tx: &mut dyn Tx, item: &T) -> Result<(), StoreError> {
    tx.run(T::INSERT, item.values(())?).await.map(drop)
}

/// The arguments of [`Versioned::UPDATE`].
pub(super) fn update_args<T: Versioned>(item: &T, now: Timestamp) -> Result<Vec<Value>, StoreError> {
    let (id, version) = item.id_and_version();
    item.changes(args![now, id, version])
}

/// Saves the mutable columns, incrementing the version and setting `updated_at` to `now`. Fails with
/// [`StoreError::Retry`] if the row changed since it was read.
pub(super) async fn update<T: Versioned>(
    tx: &mut dyn Tx,
    item: &mut T,
    now: Timestamp,
) -> Result<(), StoreError> {
    if tx.run(T::UPDATE, update_args(item, now)?).await? == 0 {
        return Err(tx.stale(T::NOUN));
    }
    item.mark_updated(now);
    Ok(())
}
