//! The definition of a table, apart from its columns and key: indexes, constraints, defaults.

use std::collections::BTreeMap;

use aurora_page::{DataType, Lsn, ObjectId, PageId};
use serde::{Deserialize, Serialize};

use crate::schema::declarations::Declaration;
use crate::schema::statistics::Statistics;

/// Whether an index can be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IndexState {
    /// Writers keep it; rows that are older are still being added.
    Building,
    /// It has every row, at read points after this LSN.
    Ready(Lsn),
}

/// One column of an index, or an expression.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IndexPart {
    /// The column's id, which stays when others come and go; 0 for an expression.
    pub column: u16,
    /// The encoded expression, if it is one; its columns are named by id.
    pub expr: Option<Vec<u8>>,
    /// Largest first.
    pub descending: bool,
    /// Its keys have a mark for null although the column takes none any more: they are as they were made.
    pub null_mark: bool,
}

/// An index as the catalogue has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IndexDef {
    /// Its number, of the same sequence as those of tables.
    pub id: ObjectId,
    /// The root page of its tree.
    pub root: PageId,
    /// Its name, unique within the table.
    pub name: String,
    /// Its columns, most significant first.
    pub parts: Vec<IndexPart>,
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

/// What becomes of rows whose parent is deleted, or changes the values that they refer to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum ReferenceAction {
    /// The parent's change is an error.
    Restrict,
    /// They are deleted too, or get the new values.
    Cascade,
    /// Their columns become null.
    SetNull,
    /// The parent's change is an error if they still have no parent when the constraint is checked.
    #[default]
    NoAction,
    /// Their columns get their stored defaults.
    SetDefault,
}

/// A foreign key: the columns hold the key of a row of the parent, or a null.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReferenceDef {
    /// Its name, unique within the table, and that of the table's index by the columns.
    pub name: String,
    /// The parent's name. Renaming a table changes the definitions of all tables that are linked to it.
    pub parent: String,
    /// The parent's unique index that it refers to; `None` for the primary key.
    pub parent_index: Option<String>,
    /// What becomes of the rows when their parent is deleted.
    pub on_delete: ReferenceAction,
    /// What becomes of the rows when their parent changes its key.
    pub on_update: ReferenceAction,
    /// When it is checked.
    pub timing: Timing,
    /// Ids of the columns, in the order of the parent's key.
    pub columns: Vec<u16>,
}

/// What an annotation is about. The annotation is dropped with it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Subject {
    /// The table itself.
    Table,
    /// The column with this id.
    Column(u16),
    /// The index, check or foreign key with this name.
    Member(String),
}

/// Texts such as comments, by subject and label. The engine reads only the few whose labels it defines.
pub type Annotations = BTreeMap<(Subject, String), String>;

/// What a column is where a row does not say.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DefaultDef {
    /// The column's id.
    pub column: u16,
    /// The type that the column had when it got the default; it may be a wider one by now.
    pub data_type: DataType,
    /// The encoded value; null for none.
    pub value: Vec<u8>,
}

/// Everything of a table beside columns and key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Definition {
    /// Its indexes, in the order in which they were made.
    pub indexes: Vec<IndexDef>,
    /// Its checks.
    pub checks: Vec<CheckDef>,
    /// The id of the column that is numbered where a row does not say.
    pub auto: Option<u16>,
    /// Its foreign keys.
    pub references: Vec<ReferenceDef>,
    /// Names of the tables with foreign keys to this one, each once.
    pub referenced: Vec<String>,
    /// Defaults, of a column one at the most.
    pub defaults: Vec<DefaultDef>,
    /// SQL declarations, by column id.
    pub declarations: BTreeMap<u16, Declaration>,
    /// The name of the primary key constraint, unless it is `<table>_pkey`.
    pub key_name: Option<String>,
    /// What the last analysis has found.
    pub statistics: Option<Statistics>,
    /// See `Table::stable_id`.
    pub origin: Option<ObjectId>,
    /// The first read point at which its tree is the table's. Before, it was a scratch table's. Set only with `origin`.
    pub adopted: Lsn,
    /// What SQL records about the table and its parts.
    pub annotations: Annotations,
}

impl Definition {
    /// The text with this label about a subject.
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

    /// The table called `child` refers to this one.
    pub(crate) fn note_child(&mut self, child: &str) {
        if !self.referenced.iter().any(|name| name == child) {
            self.referenced.push(child.to_owned());
        }
    }

    /// The table called `child` refers to this one no more.
    pub(crate) fn forget_child(&mut self, child: &str) {
        self.referenced.retain(|name| name != child);
    }
}

impl IndexPart {
    /// Whether it is the column of this id.
    pub fn is_column(&self, id: u16) -> bool {
        self.expr.is_none() && self.column == id
    }
}

impl IndexDef {
    /// Whether it uses more than the first release can store.
    pub(crate) fn is_extended(&self) -> bool {
        self.filter.is_some() || self.timing != Timing::Immediate
    }
}

impl ReferenceDef {
    /// Whether it uses more than the first release can store.
    pub(crate) fn is_extended(&self) -> bool {
        use ReferenceAction::{NoAction, SetDefault};
        matches!(self.on_delete, NoAction | SetDefault)
            || (&self.parent_index, self.on_update, self.timing)
                != (&None, NoAction, Timing::Immediate)
    }
}
