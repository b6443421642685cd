//! The definition of a table, apart from its columns and key: indexes, constraints, defaults.

use std::collections::BTreeMap;

use aurora_page::{DataType, Lsn, ObjectId, PageId};
use serde::{Deserialize, Serialize};

use crate::schema::declarations::Declaration;
use crate::schema::statistics::Statistics;

/// Whether an index can be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IndexState {
    /// Commits maintain the index, but existing rows are still being added.
    Building,
    /// The index is complete at read points after this LSN.
    Ready(Lsn),
}

/// One column of an index, or an expression.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IndexPart {
    /// The column's id, which is stable across schema changes; 0 for an expression.
    pub column: u16,
    /// The encoded expression, if it is one; its columns are named by id.
    pub expr: Option<Vec<u8>>,
    /// Whether the part sorts in descending order.
    pub descending: bool,
    /// The keys keep their null marker although the column has become NOT NULL, so the index needs no rewrite.
    pub null_mark: bool,
}

/// How an index derives its entries from a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum IndexKind {
    /// A row has one entry, with the values of the parts.
    #[default]
    Ordered,
    /// Each part computes a list of keys, and a row has an entry for each key.
    Inverted,
    /// The only part is a vector, and the tree holds a graph or lists for nearest-neighbor search.
    Vector(aurora_vector::IndexOptions),
    /// An inverted index that also enforces an exclusion constraint.
    Exclusion,
}

impl IndexKind {
    /// Whether a row can have many entries.
    #[inline]
    pub fn is_inverted(self) -> bool {
        matches!(self, IndexKind::Inverted | IndexKind::Exclusion)
    }
}

/// The stored definition of an index.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IndexDef {
    /// Its object id, from the same sequence as table ids.
    pub id: ObjectId,
    /// The root page of its tree.
    pub root: PageId,
    /// Its name, unique within the table.
    pub name: String,
    /// Its columns, most significant first.
    pub parts: Vec<IndexPart>,
    /// How it derives its entries.
    pub kind: IndexKind,
    /// Whether two rows may not have the same values, unless one of them is null.
    pub unique: bool,
    /// Whether a unique index treats null as a value like any other.
    pub nulls_equal: bool,
    /// Whether it can be read.
    pub state: IndexState,
    /// The encoded condition of a partial index; its columns are named by id.
    pub filter: Option<Vec<u8>>,
    /// When uniqueness is checked.
    pub timing: Timing,
    /// The versions of the [`aurora_scan::expr::Rules`] with which its keys were computed. `None` if it depends on none,
    /// or is from a release that did not store them.
    pub stamp: Option<String>,
}

/// A condition that no row may make false.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CheckDef {
    /// Its name, unique within the table.
    pub name: String,
    /// The encoded expression; its columns are named by id.
    pub expr: Vec<u8>,
}

/// When a constraint is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Timing {
    /// With each write.
    #[default]
    Immediate,
    /// With each write, unless the transaction defers it.
    Deferrable,
    /// At the commit, unless the transaction asks for it earlier.
    Deferred,
}

/// A foreign key's action on the child rows when their parent is deleted or its referenced values change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum ReferenceAction {
    /// The parent's change is an error.
    Restrict,
    /// The children are deleted too, or get the new values.
    Cascade,
    /// The children's columns become null.
    SetNull,
    /// The parent's change is an error if children are still orphaned when the constraint is checked.
    #[default]
    NoAction,
    /// The children's columns get their stored defaults.
    SetDefault,
}

/// A foreign key: the columns hold the key of a row of the parent, or a null.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReferenceDef {
    /// The foreign key's name, unique within the table. Its supporting index has the same name.
    pub name: String,
    /// The parent's name. Renaming a table changes the definitions of all tables that are linked to it.
    pub parent: String,
    /// The parent's unique index that it refers to; `None` for the primary key.
    pub parent_index: Option<String>,
    /// The `ON DELETE` action.
    pub on_delete: ReferenceAction,
    /// The `ON UPDATE` action.
    pub on_update: ReferenceAction,
    /// When it is checked.
    pub timing: Timing,
    /// Ids of the columns, in the order of the parent's key.
    pub columns: Vec<u16>,
}

/// The object that an annotation belongs to. The annotation is dropped with it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Subject {
    /// The table itself.
    Table,
    /// The column with this id.
    Column(u16),
    /// The index, check or foreign key with this name.
    Member(String),
}

/// Free-form metadata such as SQL comments, keyed by subject and label. The engine interprets only the few labels that
/// it defines.
pub type Annotations = BTreeMap<(Subject, String), String>;

/// A column's stored default value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DefaultDef {
    /// The column's id.
    pub column: u16,
    /// The type that the column had when it got the default; it may be a wider one by now.
    pub data_type: DataType,
    /// The encoded value; null for none.
    pub value: Vec<u8>,
}

/// A table's definition, apart from its columns and primary key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Definition {
    /// Its indexes, in the order in which they were made.
    pub indexes: Vec<IndexDef>,
    /// Its checks.
    pub checks: Vec<CheckDef>,
    /// The id of the auto-increment column.
    pub auto: Option<u16>,
    /// Its foreign keys.
    pub references: Vec<ReferenceDef>,
    /// Names of the tables with foreign keys to this one, each once.
    pub referenced: Vec<String>,
    /// The defaults, at most one per column.
    pub defaults: Vec<DefaultDef>,
    /// SQL declarations, by column id.
    pub declarations: BTreeMap<u16, Declaration>,
    /// The name of the primary key constraint, unless it is `<table>_pkey`.
    pub key_name: Option<String>,
    /// The result of the last analysis.
    pub statistics: Option<Statistics>,
    /// The table's original object id, which survives truncations and rewrites. `None` means the current id.
    pub origin: Option<ObjectId>,
    /// For a tree that DDL built as a hidden scratch table: the LSN at which it became this table's tree. It must not
    /// be read at earlier LSNs. Stored only if `origin` is set.
    pub adopted: Lsn,
    /// The SQL layer's annotations on the table and its parts.
    pub annotations: Annotations,
}

impl Definition {
    /// Looks up the annotation with this subject and label.
    pub fn annotation(&self, subject: Subject, label: &str) -> Option<&str> {
        self.annotations
            .get(&(subject, label.to_owned()))
            .map(String::as_str)
    }

    /// Whether an index, a check or a foreign key has this name.
    pub fn has_member(&self, name: &str) -> bool {
        self.indexes.iter().any(|index| index.name == name)
            || self.checks.iter().any(|check| check.name == name)
    }

    /// Records that the table `child` references this one.
    pub(crate) fn note_child(&mut self, child: &str) {
        if !self.referenced.iter().any(|name| name == child) {
            self.referenced.push(child.to_owned());
        }
    }

    /// Records that the table `child` no longer references this one.
    pub(crate) fn forget_child(&mut self, child: &str) {
        self.referenced.retain(|name| name != child);
    }
}

impl IndexPart {
    /// Whether this part is the plain column with this id.
    pub fn is_column(&self, id: u16) -> bool {
        self.expr.is_none() && self.column == id
    }
}

impl IndexDef {
    /// Whether the index is partial, deferrable or not ordered, which the first release's format cannot store.
    pub(crate) fn is_extended(&self) -> bool {
        self.filter.is_some() || self.timing != Timing::Immediate || self.kind != IndexKind::Ordered
    }
}

impl ReferenceDef {
    /// Whether the foreign key has options that the first release's format cannot store.
    pub(crate) fn is_extended(&self) -> bool {
        use ReferenceAction::{NoAction, SetDefault};
        matches!(self.on_delete, NoAction | SetDefault)
            || (&self.parent_index, self.on_update, self.timing)
                != (&None, NoAction, Timing::Immediate)
    }
}
