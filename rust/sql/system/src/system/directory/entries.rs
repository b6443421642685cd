//! What the directory knows about relations, their columns and their constraints.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Datum, Function, Modifier, Type};
use aurora_engine::{ReferenceDef, Table, Timing};
use aurora_sql_catalog::materialized::{is_materialized, query_of};
use aurora_sql_catalog::{
    FullName, Object, ObjectBody, Sequence, TextCollation, View, has_key, hashed_oid,
    internal_name, visible_indexes,
};

/// The OID of the first view of the catalog itself.
pub const FIRST_VIEW: u32 = 12_000;

/// A relation of the catalog itself.
pub struct BuiltIn {
    pub oid: u32,
    pub schema: &'static str,
    /// Gives its rows. The last column is `tableoid`, which is not among its attributes.
    pub function: &'static Function,
    pub attributes: Vec<Attribute>,
}

pub struct Relation {
    pub oid: u32,
    pub name: FullName,
    pub kind: RelationKind,
    /// Their numbers count from 1.
    pub attributes: Cow<'static, [Attribute]>,
    pub comment: Option<String>,
}

pub enum RelationKind {
    Table(Arc<Table>),
    View(Arc<Object>),
    Sequence(Counter),
    Index(IndexEntry),
    /// The fields of a composite type, with its OID.
    Composite,
    BuiltIn,
}

/// A sequence, and where its state is.
#[derive(Clone)]
pub struct Counter {
    pub sequence: Sequence,
    /// The name of the table whose auto-increment column counts.
    pub table: String,
    /// The OID of the table that owns it, and the number of the column.
    pub owner: Option<(u32, usize)>,
    pub is_identity: bool,
}

impl Counter {
    pub fn of(object: &Object) -> Option<Counter> {
        let ObjectBody::Sequence(sequence, _) = object.body else {
            return None;
        };
        Some(Counter {
            sequence,
            table: internal_name(object.oid),
            owner: None,
            is_identity: false,
        })
    }
}

pub struct IndexEntry {
    pub table: u32,
    pub is_unique: bool,
    pub is_primary: bool,
    pub is_immediate: bool,
    pub is_ready: bool,
    pub parts: Vec<IndexPart>,
    pub condition: Option<String>,
    /// The numbers of the columns of INCLUDE.
    pub included: Vec<usize>,
    pub nulls_equal: bool,
    pub method: String,
    /// The operator of each part, if the index is an exclusion constraint.
    pub operators: Vec<String>,
}

impl IndexEntry {
    /// The numbers of the columns of its parts, then those of INCLUDE.
    pub fn columns(&self) -> impl Iterator<Item = usize> {
        let parts = self.parts.iter().map(|part| part.column);
        parts.chain(self.included.iter().copied())
    }
}

pub struct IndexPart {
    /// The number of the column; 0 for an expression.
    pub column: usize,
    pub text: String,
    pub descending: bool,
    pub nulls_first: bool,
    pub class: Option<String>,
    /// Set if it is not that of the value.
    pub collation: Option<&'static TextCollation>,
    /// Set for an expression whose type SQL has noted.
    pub ty: Option<Type>,
}

#[derive(Clone)]
pub struct Attribute {
    pub name: String,
    pub ty: Type,
    pub modifier: Modifier,
    pub not_null: bool,
    /// As it is stored, with the OIDs of sequences.
    pub default: Option<String>,
    /// Whether the default is a literal that still lacks the name of its enum, which depends on the search path.
    pub lacks_type: bool,
    /// For a generated column, whose expression is its `default`: the OID of its table.
    pub generated_in: Option<u32>,
    pub is_virtual: bool,
    /// `None` for that of its type.
    pub collation: Option<&'static TextCollation>,
    /// `a` for ALWAYS, `d` for BY DEFAULT, or empty.
    pub identity: &'static str,
    /// The OID of its identity's sequence, or of the table's counter.
    pub sequence: Option<u32>,
    /// The OID of its row in `pg_attrdef`.
    pub default_oid: u32,
    /// For a column that was added in place: an array with the text of its value in the older rows.
    pub missing: Option<Datum>,
    pub comment: Option<String>,
}

impl Attribute {
    pub fn new(name: &str, ty: Type, modifier: Modifier) -> Attribute {
        Attribute {
            name: name.to_owned(),
            ty,
            modifier,
            not_null: false,
            default: None,
            lacks_type: false,
            generated_in: None,
            is_virtual: false,
            collation: None,
            identity: "",
            sequence: None,
            default_oid: 0,
            missing: None,
            comment: None,
        }
    }
}

pub struct Constraint {
    pub oid: u32,
    pub name: String,
    pub table: u32,
    pub kind: ConstraintKind,
    pub columns: Vec<usize>,
    /// Its own index; 0 for a check and a foreign key.
    pub index: u32,
    pub timing: Timing,
    pub state: ConstraintState,
    pub comment: Option<String>,
}

/// The further clauses of a check or a foreign key.
#[derive(Default)]
pub struct ConstraintState {
    pub is_not_valid: bool,
    pub is_not_enforced: bool,
    pub is_no_inherit: bool,
    /// Whether a partition has declared it, although its parent has it too.
    pub is_local: bool,
    pub is_full: bool,
    /// The numbers of the columns after ON DELETE SET NULL or SET DEFAULT.
    pub delete_sets: Vec<usize>,
}

pub enum ConstraintKind {
    PrimaryKey,
    Unique,
    Exclusion,
    Trigger,
    NotNull,
    Check(String),
    ForeignKey(ReferenceDef),
}

/// What a foreign key refers to.
pub struct Referred<'d> {
    pub key: &'d ReferenceDef,
    /// The OIDs of the parent and of its index.
    pub table: u32,
    pub index: u32,
    /// The numbers of the parent's columns.
    pub columns: Vec<usize>,
}

impl Relation {
    /// The column with this number. The Python API can also constrain a hidden one, which has none.
    pub fn attribute(&self, number: usize) -> Option<&Attribute> {
        self.attributes.get(number.checked_sub(1)?)
    }

    /// Its `relfilenode`, if it stores anything. That of a table changes when the table gets a new tree.
    pub fn file_number(&self) -> u32 {
        match self.as_table().filter(|of| of.id != of.stable_id()) {
            Some(table) => hashed_oid(table, "file", &table.id.0.to_string()),
            None => self.oid,
        }
    }

    /// Whether it is a table with an index.
    pub fn is_indexed(&self) -> bool {
        matches!(&self.kind, RelationKind::Table(table) if has_key(table) || visible_indexes(table).next().is_some())
    }

    pub fn as_table(&self) -> Option<&Arc<Table>> {
        match &self.kind {
            RelationKind::Table(table) => Some(table),
            _ => None,
        }
    }

    pub fn as_index(&self) -> Option<&IndexEntry> {
        match &self.kind {
            RelationKind::Index(index) => Some(index),
            _ => None,
        }
    }

    pub fn as_counter(&self) -> Option<&Counter> {
        match &self.kind {
            RelationKind::Sequence(counter) => Some(counter),
            _ => None,
        }
    }

    /// Whether one of its columns has an enum or an array of one.
    pub fn has_enums(&self) -> bool {
        self.attributes.iter().any(|of| of.ty.is_defined())
    }

    pub fn as_view(&self) -> Option<&View> {
        match &self.kind {
            RelationKind::View(object) => object.as_view(),
            _ => None,
        }
    }

    /// The query of a view or of a materialized view.
    pub fn stored_query(&self) -> Option<Cow<'_, View>> {
        self.as_view()
            .map(Cow::Borrowed)
            .or_else(|| query_of(self.as_table()?).map(Cow::Owned))
    }

    /// Its `relkind`.
    pub fn letter(&self) -> &'static str {
        match self.kind {
            RelationKind::BuiltIn if self.oid >= FIRST_VIEW => "v",
            RelationKind::Table(ref table) if is_materialized(table) => "m",
            RelationKind::Table(_) | RelationKind::BuiltIn => "r",
            RelationKind::View(_) => "v",
            RelationKind::Sequence(_) => "S",
            RelationKind::Index(_) => "i",
            RelationKind::Composite => "c",
        }
    }
}
