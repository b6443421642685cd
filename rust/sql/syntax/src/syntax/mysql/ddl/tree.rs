//! What MySQL's schema changes are parsed into. An expression or a query stays text, so no tree here is deep.

use sqlparser::ast::ReferentialAction;

use super::partitions::PartitionAction;
use super::programs::{ProgramKind, ProgramStatement};
use crate::syntax::RoleOptions;

/// A table or a view, with or without its database.
pub type Path = Vec<String>;

/// `is_optional` stands for IF EXISTS or IF NOT EXISTS.
#[derive(Debug)]
pub enum Statement {
    CreateDatabase {
        name: String,
        is_optional: bool,
        encoding: Encoding,
    },
    AlterDatabase(Option<String>, Encoding),
    DropDatabase {
        name: String,
        is_optional: bool,
    },
    CreateTable {
        name: Path,
        is_temporary: bool,
        is_optional: bool,
        actions: Vec<Action>,
        source: Option<Source>,
    },
    AlterTable(Path, Vec<Action>, Methods),
    RenameTables(Vec<(Path, Path)>),
    Truncate(Path),
    /// Extends a column of the table that has this name in the engine. No text is parsed into it.
    ExtendColumn {
        table: String,
        column: String,
    },
    /// Gives such a table the collation with a number, if a source's log had left that out. No text is parsed into it.
    LearnCollation {
        table: String,
        collation: u16,
    },
    Maintain(Maintenance, Vec<Path>),
    Drop {
        is_view: bool,
        names: Vec<Path>,
        is_optional: bool,
    },
    DropTemporary {
        names: Vec<Path>,
        is_optional: bool,
    },
    View(ViewDefinition),
    Program(ProgramStatement),
    Account(AccountStatement),
}

/// What CHECK TABLE or one of its relatives does.
#[derive(Clone, PartialEq, Debug)]
pub enum Maintenance {
    Analyze,
    /// ANALYZE TABLE with UPDATE HISTOGRAM or DROP HISTOGRAM.
    Histograms {
        columns: Vec<String>,
        is_drop: bool,
    },
    Check,
    Checksum,
    Optimize,
    Repair,
    /// One of the others, as an action of ALTER TABLE. Without names, it is for all partitions.
    Partitions(Box<Maintenance>, Vec<String>),
}

/// What a new table is made from.
#[derive(Debug)]
pub enum Source {
    Like(Path),
    Query(String),
}

#[derive(Debug)]
pub struct ViewDefinition {
    pub name: Path,
    pub may_exist: bool,
    pub must_exist: bool,
    /// ALTER VIEW keeps this and the next, unless it gives them.
    pub definer: Option<Account>,
    pub is_invoker: Option<bool>,
    /// Set for WITH CHECK OPTION: whether that is CASCADED.
    pub cascades_check: Option<bool>,
    pub columns: Vec<String>,
    pub query: String,
}

/// The names of a character set and of a collation, as far as they are given.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Encoding {
    pub charset: Option<String>,
    pub collation: Option<String>,
}

/// A part of CREATE TABLE or ALTER TABLE.
#[derive(Debug)]
pub enum Action {
    AddColumn(ColumnDefinition),
    /// With its old name.
    ChangeColumn(String, ColumnDefinition),
    RenameColumn(String, String),
    SetDefault(String, Option<DefaultClause>),
    AddKey(KeyDefinition),
    AddForeignKey(ForeignKeyDefinition),
    AddCheck {
        name: Option<String>,
        condition: String,
        is_enforced: bool,
    },
    EnforceCheck(String, bool),
    RenameKey(String, String),
    /// Of a column or a key.
    SetInvisible(Member, String, bool),
    Drop(Member, String),
    Rename(Path),
    SetEncoding(Encoding),
    /// CONVERT TO, which changes the columns too.
    Convert(Encoding),
    SetComment(String),
    SetEngine(String),
    SetRowFormat(Option<String>),
    SetNextNumber(u64),
    Partitions(PartitionAction),
}

/// The clauses of ALTER TABLE that say how MySQL is to make the change.
#[derive(Clone, Debug, Default)]
pub struct Methods {
    /// The words after ALGORITHM and LOCK in upper case, unless they are DEFAULT.
    pub algorithm: Option<String>,
    pub lock: Option<String>,
    /// FORCE
    pub rebuilds: bool,
    /// ORDER BY
    pub sorts: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Member {
    Column,
    Key,
    ForeignKey,
    Check,
    /// A unique key, a foreign key or a check.
    Constraint,
}

#[derive(Debug, Default)]
pub struct ColumnDefinition {
    pub name: String,
    /// The usual one of the type's names, in lower case.
    pub type_name: &'static str,
    pub arguments: Vec<u64>,
    pub labels: Vec<String>,
    pub unsigned: bool,
    pub zero_fill: bool,
    pub encoding: Encoding,
    /// The attribute BINARY, which asks for the character set's binary collation.
    pub is_binary: bool,
    pub nullable: Option<bool>,
    pub default: Option<DefaultClause>,
    /// The digits of ON UPDATE CURRENT_TIMESTAMP.
    pub on_update: Option<u64>,
    pub is_auto: bool,
    /// The expression of a generated column.
    pub generation: Option<String>,
    pub is_stored: bool,
    pub is_invisible: bool,
    pub comment: String,
    /// `DECLARED AS`, with which a dump names the SQL type of another interface's column.
    pub sql_type: Option<String>,
    pub place: Option<Place>,
}

#[derive(Debug)]
pub enum Place {
    First,
    After(String),
}

#[derive(Debug)]
pub enum DefaultClause {
    Null,
    Literal(String),
    /// CURRENT_TIMESTAMP, with its digits.
    Now(u64),
    Expression(String),
}

#[derive(Debug, Default)]
pub struct KeyDefinition {
    pub name: Option<String>,
    pub is_primary: bool,
    pub is_unique: bool,
    pub is_fulltext: bool,
    pub has_ngrams: bool,
    pub parts: Vec<KeyPart>,
    pub comment: String,
    pub names_method: bool,
    pub is_invisible: bool,
}

#[derive(Debug, Default)]
pub struct KeyPart {
    /// A column's name, or an expression.
    pub text: String,
    pub is_expression: bool,
    pub prefix: Option<u64>,
    pub descending: bool,
}

#[derive(Debug)]
pub struct ForeignKeyDefinition {
    pub name: Option<String>,
    pub key_name: Option<String>,
    pub columns: Vec<String>,
    pub parent: Path,
    pub parent_columns: Vec<String>,
    pub on_delete: Option<ReferentialAction>,
    pub on_update: Option<ReferentialAction>,
}

/// The name of the role that an account is. `None` stands for the current user.
pub type Account = Option<String>;

#[derive(Debug)]
pub enum AccountStatement {
    /// The options list the default roles, which are granted too.
    Create(Vec<(Account, RoleOptions)>, bool),
    Alter(Vec<(Account, RoleOptions)>, bool),
    Drop(Vec<Account>, bool),
    Rename(Vec<(Account, Account)>),
    /// GRANT or REVOKE of roles.
    Membership(Vec<Account>, Grantees),
    /// The privileges have their names in upper case.
    Privileges(Vec<String>, Level, Grantees),
    RevokeAll(Vec<Account>),
    /// The default roles of some users. With the flag, a user need not exist.
    DefaultRoles(RoleChoice, Vec<Account>, bool),
}

/// Some of the roles that were granted to a user.
#[derive(Clone, Debug)]
pub enum RoleChoice {
    Default,
    AllExcept(Vec<Account>),
    Only(Vec<Account>),
}

#[derive(Debug)]
pub struct Grantees {
    pub is_revoke: bool,
    pub accounts: Vec<Account>,
    /// WITH GRANT OPTION or WITH ADMIN OPTION.
    pub with_option: bool,
    /// `BY NAME`, with which a dump grants on something that it has yet to create.
    pub is_by_name: bool,
}

/// What a privilege is for.
#[derive(Debug)]
pub enum Level {
    Cluster,
    /// Without a name, the session's.
    Database(Option<String>),
    Table(Path),
    Routine(ProgramKind, Path),
}

impl Statement {
    /// Whether it waits for the open transactions that have read its tables.
    pub fn awaits_readers(&self) -> bool {
        matches!(
            self,
            Statement::AlterTable(..)
                | Statement::RenameTables(_)
                | Statement::Truncate(_)
                | Statement::Drop { .. }
                | Statement::DropDatabase { .. }
        )
    }

    /// Whether it is `CREATE TABLE ... SELECT`, the only schema change that takes parameters.
    pub fn runs_query(&self) -> bool {
        matches!(
            self,
            Statement::CreateTable {
                source: Some(Source::Query(_)),
                ..
            }
        )
    }

    /// Its command tag.
    pub fn tag(&self) -> &'static str {
        match self {
            Statement::CreateDatabase { .. } => "CREATE DATABASE",
            Statement::AlterDatabase(..) => "ALTER DATABASE",
            Statement::DropDatabase { .. } => "DROP DATABASE",
            Statement::CreateTable { .. } => "CREATE TABLE",
            Statement::AlterTable(..)
            | Statement::ExtendColumn { .. }
            | Statement::LearnCollation { .. } => "ALTER TABLE",
            Statement::RenameTables(_) => "RENAME TABLE",
            Statement::Truncate(_) => "TRUNCATE TABLE",
            Statement::Maintain(..) => "ANALYZE",
            Statement::Drop { is_view: true, .. } => "DROP VIEW",
            Statement::Drop { .. } | Statement::DropTemporary { .. } => "DROP TABLE",
            Statement::View(_) => "CREATE VIEW",
            Statement::Program(statement) => statement.tag(),
            Statement::Account(statement) => match statement {
                AccountStatement::Create(..) => "CREATE USER",
                AccountStatement::Alter(..) | AccountStatement::DefaultRoles(..) => "ALTER USER",
                AccountStatement::Drop(..) => "DROP USER",
                AccountStatement::Rename(_) => "RENAME USER",
                AccountStatement::Membership(_, to) | AccountStatement::Privileges(_, _, to)
                    if !to.is_revoke =>
                {
                    "GRANT"
                }
                _ => "REVOKE",
            },
        }
    }
}
