//! What the statements on tables are parsed into.

use sqlparser::ast;

use super::partitions::{PartitionBound, PartitionKey};
use super::statistics::StatisticsStatement;
use super::triggers::{TriggerMode, TriggerStatement};
use crate::syntax::object_tree::{ObjectAction, ObjectKind, Path};

/// It may contain expressions, so it must be dropped on a large stack.
#[derive(Debug)]
pub enum TableStatement {
    Create(CreateTable),
    Alter(AlterTable),
    Refresh(Refresh),
    Trigger(TriggerStatement),
    Statistics(StatisticsStatement),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Persistence {
    #[default]
    Permanent,
    Unlogged,
    Temporary,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnCommit {
    PreserveRows,
    DeleteRows,
    Drop,
}

/// The names and values in `WITH (...)`.
pub type StorageParameters = Vec<(String, String)>;

#[derive(Debug, Default)]
pub struct CreateTable {
    pub name: Path,
    pub persistence: Persistence,
    /// IF NOT EXISTS.
    pub is_optional: bool,
    pub elements: Vec<Element>,
    pub parameters: StorageParameters,
    pub on_commit: Option<OnCommit>,
    pub partition_by: Option<PartitionKey>,
    /// The parent and the bound. Its `elements` then only add to the parent's.
    pub partition_of: Option<(Path, PartitionBound<ast::Expr>)>,
    /// Set for CREATE TABLE AS and SELECT INTO.
    pub source: Option<TableSource>,
    /// Whether it is a materialized view of that query.
    pub is_materialized: bool,
    /// Set if one of those is explained: an EXPLAIN with the same options, whose own query means nothing.
    pub explain: Option<Box<ast::Statement>>,
}

#[derive(Debug)]
pub struct TableSource {
    /// The names of the first columns.
    pub names: Vec<String>,
    pub query: Box<ast::Statement>,
    pub has_data: bool,
}

/// An item in the parentheses of CREATE TABLE.
#[derive(Clone, Debug)]
pub enum Element {
    Column(Box<ast::ColumnDef>, Clauses),
    Constraint(Box<ast::TableConstraint>, Clauses),
    /// `NOT NULL column`, with the constraint's name if it has one.
    NotNull(ast::Ident, Option<String>),
    /// With what it includes, in lower case and with ALL spelled out.
    Like(Path, Vec<&'static str>),
}

/// The clauses of a column or a constraint for which `sqlparser` has no place.
#[derive(Clone, Debug, Default)]
pub struct Clauses {
    pub is_not_valid: bool,
    pub is_no_inherit: bool,
    /// The columns after ON DELETE SET NULL or SET DEFAULT.
    pub delete_sets: Vec<String>,
    /// Those of a key's index.
    pub parameters: StorageParameters,
    pub storage: Option<String>,
    pub compression: Option<String>,
    /// ADD CONSTRAINT ... NOT NULL is read as SET NOT NULL with this name.
    pub not_null_name: Option<String>,
}

/// REFRESH MATERIALIZED VIEW.
#[derive(Debug)]
pub struct Refresh {
    pub name: Path,
    pub is_concurrent: bool,
    pub has_data: bool,
}

#[derive(Debug)]
pub struct AlterTable {
    /// A table, which stands for any relation, or a kind of view.
    pub kind: ObjectKind,
    pub name: Path,
    /// IF EXISTS.
    pub is_optional: bool,
    /// Whether its partitions stay as they are.
    pub is_only: bool,
    pub actions: Vec<TableAction>,
}

#[derive(Debug)]
pub enum TableAction {
    AttachPartition(Path, PartitionBound<ast::Expr>),
    DetachPartition {
        name: Path,
        is_concurrent: bool,
    },
    /// With the column, and whether it has IF EXISTS.
    DropExpression(String, bool),
    SetExpression(String, Box<ast::Expr>),
    Parsed(Box<ast::AlterTableOperation>, Clauses),
    Object(Box<ObjectAction>),
    AlterConstraint(String, Option<ast::ConstraintCharacteristics>),
    /// ENABLE TRIGGER or DISABLE TRIGGER.
    SwitchTriggers {
        which: Triggers,
        mode: TriggerMode,
    },
}

#[derive(Debug)]
pub enum Triggers {
    /// It includes those with which PostgreSQL enforces foreign keys.
    All,
    User,
    Named(String),
}

/// An action that only tunes PostgreSQL's storage or planner.
#[derive(Debug)]
pub enum Tuning {
    Parameters(ParameterChange),
    Column(String, ColumnTuning),
    SetUnlogged(bool),
    RowSecurity(bool),
    ForceRowSecurity(bool),
    /// `None` stands for SET WITHOUT CLUSTER.
    ClusterOn(Option<String>),
    /// The letter of `relreplident`, and the index of USING INDEX.
    ReplicaIdentity(&'static str, Option<String>),
    /// It asks for what every table has, such as the default tablespace.
    Unchanged,
}

#[derive(Debug)]
pub enum ColumnTuning {
    Parameters(ParameterChange),
    Statistics(i64),
    Storage(String),
    Compression(String),
}

#[derive(Debug)]
pub enum ParameterChange {
    Set(StorageParameters),
    Reset(Vec<String>),
}

impl TableStatement {
    /// The keywords that name it.
    pub fn tag(&self) -> &'static str {
        match self {
            TableStatement::Create(create) => create.tag(),
            TableStatement::Alter(alter) => match alter.kind {
                ObjectKind::View => "ALTER VIEW",
                ObjectKind::MaterializedView => "ALTER MATERIALIZED VIEW",
                _ => "ALTER TABLE",
            },
            TableStatement::Refresh(_) => "REFRESH MATERIALIZED VIEW",
            TableStatement::Trigger(statement) => statement.tag(),
            TableStatement::Statistics(statement) => statement.tag,
        }
    }

    /// The query that fills a new table.
    pub fn query(&self) -> Option<&ast::Statement> {
        match self {
            TableStatement::Create(create) => Some(&create.source.as_ref()?.query),
            _ => None,
        }
    }
}

impl CreateTable {
    /// Its command tag, unless it inserts rows.
    pub fn tag(&self) -> &'static str {
        match self.source {
            Some(_) if self.is_materialized => "CREATE MATERIALIZED VIEW",
            Some(_) => "CREATE TABLE AS",
            None => "CREATE TABLE",
        }
    }
}
