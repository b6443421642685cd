//! A table's in-memory definition, and the system tables.

use std::sync::Arc;

use aurora_page::{
    DataType, EvolveError, Geometry, KeyBound, KeyBuf, KeyError, Lsn, ObjectId, PageId, Schema,
    Value, ValueError, decode_bound, decode_key, encode_key, encode_key_values,
};
use aurora_scan::expr::{EvalError, format_date, format_time, format_timestamp, format_uuid};

use crate::error::{Attempt, EngineError, Stop};
use crate::schema::constraints::{Check, Reference};
use crate::schema::counter::DraftCounter;
use crate::schema::definition::{Definition, IndexKind, Subject};
use crate::schema::enforcement::{
    FOREIGN_KEYS_DISABLED, HAS_TRIGGERS, NEEDS_SESSION, PARTITION_BY,
};
use crate::schema::generated::Generated;
use crate::schema::index::Index;
use crate::sync::atomic::{AtomicU64, Ordering};

/// Object ids below this are reserved for system tables.
pub(crate) const FIRST_USER_OBJECT: u64 = 16;

/// A table: one B+tree whose root page never moves.
#[derive(Clone, Debug)]
pub struct Table {
    /// Its object id, which is never reused within a timeline.
    pub id: ObjectId,
    /// Its name.
    pub name: String,
    /// Its columns and key.
    pub schema: Schema,
    /// The root page of its tree.
    pub root: PageId,
    /// The table does not exist at read points below this LSN.
    pub created: Lsn,
    /// The LSN from which the table has this name and these columns.
    pub since: Lsn,
    /// The definition's version, which increases with every change to the table's catalog row.
    pub version: u64,
    /// The stored definition, apart from the columns and the primary key.
    pub definition: Definition,
    /// Its indexes, in the order in which they were made.
    pub indexes: Vec<Arc<Index>>,
    /// Conditions that no row may make false.
    pub checks: Vec<Check>,
    /// Its foreign keys.
    pub references: Vec<Reference>,
    /// Its generated columns.
    pub generated: Vec<Generated>,
    /// Whether its writes check foreign keys and run their actions.
    pub enforces_foreign_keys: bool,
    /// Whether its writers must fire triggers.
    pub has_triggers: bool,
    /// Whether it has an exclusion constraint.
    pub has_exclusions: bool,
    /// Whether the table is partitioned. The SQL layer then stores its rows in separate tables, the partitions.
    pub is_partitioned: bool,
    /// The position of the auto-increment column.
    pub auto: Option<u16>,
    /// For an uncommitted rewrite of a table: the ids of the trees that it replaces. Their auto-increment counters
    /// advance with this table's, so that no value is reused after a rollback.
    pub earlier_counters: Vec<ObjectId>,
    /// If the transaction has set the auto-increment counter: its private counter, used instead of the stored one.
    pub draft_counter: Option<DraftCounter>,
    /// If this is an index's tree, the id of the indexed table.
    pub index_of: Option<ObjectId>,
    /// The LSN at which the table was dropped, if that happened after this definition was read.
    pub(crate) dropped: DropMark,
}

impl PartialEq for Table {
    /// Compares the stored fields. The others are derived from them.
    fn eq(&self, other: &Table) -> bool {
        let of = |table: &Table| (table.id, table.version, table.root, table.index_of);
        of(self) == of(other)
            && self.name == other.name
            && self.schema == other.schema
            && self.definition == other.definition
    }
}

impl Eq for Table {}
/// The LSN at which a table was dropped, shared by all copies of its definition. Table equality ignores it.
#[derive(Clone, Default, Debug)]
pub(crate) struct DropMark(Arc<AtomicU64>);

impl DropMark {
    pub fn set(&self, lsn: Lsn) {
        self.0.store(lsn.0, Ordering::Release);
    }

    /// Whether both marks share the same cell.
    pub fn is(&self, other: &DropMark) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The number of references to this mark.
    pub fn holders(&self) -> usize {
        Arc::strong_count(&self.0)
    }

    /// Undoes the drop, after a backtrack.
    pub fn clear(&self) {
        self.0.store(0, Ordering::Release);
    }

    /// The LSN of the commit that dropped the table.
    #[inline]
    pub fn get(&self) -> Option<Lsn> {
        match self.0.load(Ordering::Acquire) {
            0 => None,
            lsn => Some(Lsn(lsn)),
        }
    }
}

impl PartialEq for DropMark {
    fn eq(&self, _: &DropMark) -> bool {
        true
    }
}

impl Eq for DropMark {}

impl Table {
    /// Creates a placeholder definition, such as one for a view. It has no tree, so its rows must never be read or
    /// written.
    pub fn stand_in(name: String, schema: Schema) -> Table {
        Table::plain(ObjectId(u64::MAX), name, schema, PageId(0), Lsn::NONE)
    }

    /// Creates a table definition with only columns and a primary key.
    pub(crate) fn plain(
        id: ObjectId,
        name: String,
        schema: Schema,
        root: PageId,
        created: Lsn,
    ) -> Table {
        Table {
            id,
            name,
            schema,
            root,
            created,
            since: created,
            version: 1,
            definition: Definition::default(),
            indexes: Vec::new(),
            checks: Vec::new(),
            references: Vec::new(),
            generated: Vec::new(),
            enforces_foreign_keys: true,
            has_triggers: false,
            has_exclusions: false,
            is_partitioned: false,
            auto: None,
            index_of: None,
            dropped: DropMark::default(),
            earlier_counters: Vec::new(),
            draft_counter: None,
        }
    }

    /// Returns this table with `definition` installed, and its indexes, constraints and generated columns rebuilt from
    /// it.
    pub(crate) fn defined(
        self,
        version: u64,
        mut definition: Definition,
    ) -> Result<Table, EngineError> {
        let table = Table { version, ..self };
        let mut annotations = std::mem::take(&mut definition.annotations);
        annotations.retain(|(subject, _), _| match subject {
            Subject::Table => true,
            Subject::Column(id) => table.schema.columns().iter().any(|column| column.id == *id),
            Subject::Member(name) => definition.has_member(name),
        });
        definition.annotations = annotations;
        let indexes = definition
            .indexes
            .iter()
            .map(|def| Index::resolve(&table, def).map(Arc::new))
            .collect::<Result<Vec<_>, _>>()?;
        let checks = definition.checks.iter();
        let mut checks = checks
            .map(|def| Check::resolve(&table, def))
            .collect::<Result<Vec<_>, _>>()?;
        checks.extend(definition.implied_checks(&table)?);
        let references = definition.references.iter();
        let references = references
            .map(|def| Reference::resolve(&table, &definition, &indexes, def))
            .collect::<Result<_, _>>()?;
        let auto = definition
            .auto
            .map(|id| column_of(&table, id, "an auto-increment column"));
        Ok(Table {
            auto: auto.transpose()?,
            generated: definition.generated_columns(&table)?,
            is_partitioned: definition
                .annotation(Subject::Table, PARTITION_BY)
                .is_some(),
            has_exclusions: definition
                .indexes
                .iter()
                .any(|def| def.kind == IndexKind::Exclusion),
            has_triggers: definition
                .annotations
                .keys()
                .any(|(_, label)| label == HAS_TRIGGERS || label == NEEDS_SESSION),
            enforces_foreign_keys: definition
                .annotation(Subject::Table, FOREIGN_KEYS_DISABLED)
                .is_none(),
            definition,
            indexes,
            checks,
            references,
            ..table
        })
    }

    /// An id that survives truncation, rewrites and renames. `id` changes with the tree.
    pub fn stable_id(&self) -> ObjectId {
        self.definition.origin.unwrap_or(self.id)
    }

    /// Whether a row change needs index maintenance or constraint checks.
    pub fn has_indexes_or_constraints(&self) -> bool {
        !self.indexes.is_empty()
            || !self.checks.is_empty()
            || !self.definition.referenced.is_empty()
    }

    /// Looks up an index by name.
    pub fn index(&self, name: &str) -> Option<&Arc<Index>> {
        self.indexes.iter().find(|index| index.name() == name)
    }

    /// Returns the object ids of the table and of its indexes.
    pub(crate) fn objects(&self) -> impl Iterator<Item = ObjectId> + '_ {
        std::iter::once(self.id).chain(self.indexes.iter().map(|index| index.tree.id))
    }

    /// Whether the table was dropped after this definition was looked up.
    #[inline]
    pub fn is_dropped(&self) -> bool {
        self.dropped.get().is_some()
    }

    /// Rejects a read point at which the table has been dropped. Its pages may still look valid until they are reused.
    #[inline]
    pub(crate) fn check_not_dropped(&self, at: Lsn) -> Result<(), EngineError> {
        match self.dropped.get() {
            Some(dropped) if dropped <= at => Err(EngineError::TableDropped {
                table: self.name.clone(),
                dropped,
            }),
            _ => Ok(()),
        }
    }

    /// Rejects a read point before the commit that gave the table this tree. Until then, the tree held the uncommitted
    /// rows of a schema change.
    #[inline]
    pub(crate) fn check_adopted(&self, at: Lsn) -> Result<(), EngineError> {
        match at >= self.definition.adopted {
            true => Ok(()),
            false if self.stable_id() == self.id => Err(EngineError::unknown_table(&self.name, at)),
            false => Err(schema_changed(self, self.definition.adopted)),
        }
    }

    /// Encodes the primary key of a full row.
    pub fn key_of(&self, row: &[Value]) -> Result<KeyBuf, EngineError> {
        encode_key(&self.schema, row).map_err(|source| self.key_error(source))
    }

    /// Encodes a key from the values of all key columns, or a range bound from the leading ones.
    pub fn key(&self, values: &[Value]) -> Result<KeyBuf, EngineError> {
        encode_key_values(&self.schema, values).map_err(|source| self.key_error(source))
    }

    /// Decodes a complete primary key into its column values.
    pub fn key_values(&self, key: &[u8]) -> Result<Vec<Value>, EngineError> {
        decode_key(&self.schema, key).map_err(|source| self.key_error(source))
    }

    /// The error for a value that does not fit its column.
    pub(crate) fn value_error(&self, source: ValueError) -> EngineError {
        let table = self.name.clone();
        EngineError::Value { table, source }
    }

    /// Adds the table's name to a key encoding error.
    pub(crate) fn key_error(&self, source: KeyError) -> EngineError {
        let table = self.name.clone();
        EngineError::Key { table, source }
    }

    /// Adds the table's name to a schema change error.
    pub(crate) fn alter_error(&self, source: EvolveError) -> EngineError {
        let table = self.name.clone();
        EngineError::Alter { table, source }
    }

    /// The error of a SQL call in the check, the index or the generated column called `member`.
    pub fn call_error(&self, member: &str, source: &EvalError) -> EngineError {
        let state = if let EvalError::Sql { state, .. } = source {
            *state
        } else {
            "XX000"
        };
        EngineError::SqlCall {
            table: self.name.clone(),
            member: member.to_owned(),
            state: state.to_owned(),
            message: source.to_string(),
        }
    }

    /// The error for concurrent writes that conflict with a load of this table.
    pub(crate) fn load_conflict(&self) -> EngineError {
        let table = self.name.clone();
        EngineError::LoadConflict { table }
    }

    /// The error for a row that was changed at `by`, after `snapshot`.
    pub(crate) fn write_conflict(&self, key: &[u8], snapshot: Lsn, by: Lsn) -> EngineError {
        self.write_conflict_on(self.show_key(key), snapshot, by)
    }

    /// The indexes of its exclusion constraints.
    pub fn exclusions(&self) -> impl Iterator<Item = &Index> {
        self.indexes
            .iter()
            .map(|index| &**index)
            .filter(|index| index.is_exclusion())
    }

    /// As [`Table::write_conflict`], with the key already formatted.
    pub(crate) fn write_conflict_on(&self, key: String, snapshot: Lsn, by: Lsn) -> EngineError {
        EngineError::WriteConflict {
            table: self.name.clone(),
            key,
            snapshot,
            by,
            writer: None,
        }
    }

    /// The error for an index that cannot be used at `at`. `got` says why.
    pub(crate) fn unknown_index(&self, index: &str, at: Lsn, got: &'static str) -> Stop {
        let (table, index) = (self.name.clone(), index.to_owned());
        Stop::from(EngineError::UnknownIndex {
            table,
            index,
            at,
            got,
        })
    }

    /// The error for a foreign key that references a `key` which `parent` lacks.
    pub(crate) fn parent_missing(
        &self,
        constraint: &str,
        parent: &Table,
        key: String,
        values: &[Value],
    ) -> EngineError {
        let reference = self
            .references
            .iter()
            .filter(|of| of.def.name == constraint);
        EngineError::ParentMissing {
            parts: self.display_cells(reference.flat_map(|of| &of.columns).copied(), values),
            table: self.name.clone(),
            constraint: constraint.to_owned(),
            parent: parent.name.clone(),
            key,
        }
    }

    /// The error for a stored definition that decodes but is inconsistent with the table.
    pub(crate) fn corrupt_definition(&self, expected: String, got: impl ToString) -> EngineError {
        EngineError::Definition {
            table: self.name.clone(),
            offset: 0,
            expected,
            got: got.to_string(),
        }
    }

    /// Returns the table's next version, with `change` applied to its definition.
    pub(crate) fn redefined(&self, change: impl FnOnce(&mut Definition)) -> Attempt<Table> {
        let mut definition = self.definition.clone();
        change(&mut definition);
        Ok(self.clone().defined(self.version + 1, definition)?)
    }

    /// Formats a key for a message.
    pub fn show_key(&self, key: &[u8]) -> String {
        match decode_key(&self.schema, key) {
            Ok(values) => {
                let types = self
                    .schema
                    .key()
                    .iter()
                    .map(|part| self.schema.key_column(*part).data_type);
                let shown: Vec<String> = values
                    .iter()
                    .zip(types)
                    .map(|(value, data_type)| show_value(value, data_type))
                    .collect();
                format!("({})", shown.join(", "))
            }
            Err(_) => self.show_bound(key),
        }
    }

    /// Formats a range bound, which is a key prefix, for a message.
    fn show_bound(&self, key: &[u8]) -> String {
        let KeyBound { values, begun } = decode_bound(&self.schema, key);
        let mut shown: Vec<String> = values.iter().map(show).collect();
        shown.extend(begun.map(|text| format!("{}...", show(&Value::Text(text)))));
        format!("({})", shown.join(", "))
    }

    /// Whether the column at this position is a part of the primary key.
    pub fn is_key(&self, position: u16) -> bool {
        self.key_columns().any(|key| key == position)
    }

    pub(crate) fn key_columns(&self) -> impl Iterator<Item = u16> + '_ {
        self.schema.key().iter().map(|part| part.column)
    }
}

/// The position of the column of this id.
pub(crate) fn column_of(table: &Table, id: u16, what: &str) -> Result<u16, EngineError> {
    let columns = table.schema.columns();
    let position = columns.iter().position(|column| column.id == id);
    let missing =
        || table.corrupt_definition(format!("{what} of the table"), format!("column id {id}"));
    position.map(|position| position as u16).ok_or_else(missing)
}

/// Formats a value of this type for a message.
pub(crate) fn show_value(value: &Value, data_type: DataType) -> String {
    match (value, data_type) {
        (Value::Decimal(unscaled), DataType::Decimal { scale, .. }) => {
            aurora_scan::decimal::format_decimal(*unscaled, scale)
        }
        (value, _) => show(value),
    }
}

/// Formats a tuple of values for a message.
pub(crate) fn show_values(values: &[Value]) -> String {
    let shown: Vec<String> = values.iter().map(show).collect();
    format!("({})", shown.join(", "))
}

/// Formats a value for a message, truncating a long one.
fn show(value: &Value) -> String {
    const CHARS_MAX: usize = 40;
    let text = match value {
        Value::Null => "null".to_owned(),
        Value::Bool(v) => v.to_string(),
        Value::Int(v) => v.to_string(),
        Value::Float32(v) => v.to_string(),
        Value::Float64(v) => v.to_string(),
        Value::Decimal(v) => v.to_string(),
        Value::Date(v) => format_date(i64::from(*v)),
        Value::Time(v) => format_time(*v),
        Value::Timestamp(v) => format_timestamp(*v),
        Value::Text(v) | Value::Json(v) => format!("{v:?}"),
        Value::Bytes(v) => format!("b\"{}\"", v.escape_ascii()),
        Value::Uuid(v) => format_uuid(*v),
        Value::Overflow(v) => format!("{} bytes", v.len),
    };
    match text.char_indices().nth(CHARS_MAX) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text,
    }
}

/// The tables that the engine keeps for itself. Their roots are the first pages of the first extents of segment 0.
pub(crate) struct System {
    /// The catalog. Maps a table's name to its id, root page, state (live or dropped), schema, version, definition and
    /// [`Table::since`] LSN.
    pub tables: Arc<Table>,
    /// Maps each idempotency token to its commit time.
    pub tokens: Arc<Table>,
    /// Lists the extents of user tables and indexes. Maps (object id, first extent) to the number of consecutive
    /// extents and the id of the bulk load that holds them, or 0.
    pub extents: Arc<Table>,
    /// Maps a table's id to its first unreserved auto-increment value.
    pub sequences: Arc<Table>,
}

/// Columns of `aurora.tables`.
pub(crate) mod tables_column {
    pub const ID: usize = 1;
    pub const ROOT: usize = 2;
    pub const STATE: usize = 3;
    pub const SCHEMA: usize = 4;
    pub const VERSION: usize = 5;
    pub const DEFINITION: usize = 6;
    pub const SINCE: usize = 7;
}

/// Columns of `aurora.extents`.
pub(crate) mod extents_column {
    pub const FIRST: usize = 1;
    pub const COUNT: usize = 2;
    pub const LOAD: usize = 3;
}

impl System {
    /// The system tables of a volume of this geometry.
    pub fn new(geometry: Geometry) -> Result<System, EngineError> {
        let table = |id: u64, name: &str, columns: &[(&str, DataType)], keys: usize| {
            let schema = Schema::not_null(columns, keys).map_err(|source| EngineError::Schema {
                table: name.to_owned(),
                source,
            })?;
            let root = PageId(geometry.page_range(id - 1).start);
            let (id, name, created) = (ObjectId(id), name.to_owned(), Lsn::NONE);
            Ok::<_, EngineError>(Arc::new(Table::plain(id, name, schema, root, created)))
        };
        use DataType::{Bytes, Int8, Int64, Text};
        let tables = [
            ("name", Text),
            ("id", Int64),
            ("root", Int64),
            ("state", Int8),
            ("schema", Bytes),
            ("version", Int64),
            ("definition", Bytes),
            ("since", Int64),
        ];
        let tokens = [("token", Text), ("time_us", Int64)];
        let extents = [
            ("object", Int64),
            ("first", Int64),
            ("count", Int64),
            ("load", Int64),
        ];
        let sequences = [("object", Int64), ("next", Int64)];
        Ok(System {
            tables: table(1, "aurora.tables", &tables, 1)?,
            tokens: table(2, "aurora.tokens", &tokens, 1)?,
            extents: table(3, "aurora.extents", &extents, 2)?,
            sequences: table(4, "aurora.sequences", &sequences, 1)?,
        })
    }

    /// Returns all system tables, in the order of their extents.
    pub fn all(&self) -> [&Arc<Table>; 4] {
        [&self.tables, &self.tokens, &self.extents, &self.sequences]
    }
}

/// Fails unless `table` is the definition that the transaction's earlier writes used.
pub(crate) fn same_definition(written: &Table, table: &Table) -> Attempt<()> {
    if written.since == table.since {
        return Ok(());
    }
    Err(schema_changed(table, written.since.max(table.since)).into())
}

pub(crate) fn schema_changed(table: &Table, by: Lsn) -> EngineError {
    EngineError::SchemaChanged {
        table: table.name.clone(),
        since: table.since,
        by,
    }
}
