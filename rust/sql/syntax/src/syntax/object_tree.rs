//! What the statements of `objects` are parsed into.

use std::fmt;

use aurora_datum::Type;
use sqlparser::ast::DataType;

use super::databases::DatabaseOptions;
use super::keys::CollationSource;
use super::keys::text_search::{SearchAction, SearchOption};
use super::roles::{RoleName, RoleStatement};
use super::routines::RoutineStatement;
use super::subscriptions::SubscriptionStatement;
use super::tables::{Maintenance, Persistence, PolicyStatement, PublicationStatement, Tuning};
use super::user_types::{DomainAction, FieldAction, RangeOptions};

/// The parts of a name that may be qualified.
pub type Path = Vec<String>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ObjectKind {
    Database,
    Schema,
    Extension,
    Table,
    View,
    Sequence,
    Type,
    /// Only statements have this kind. A stored domain is a type.
    Domain,
    Index,
    Publication,
    Collation,
    Role,
    /// Also a procedure or an aggregate.
    Function,
    MaterializedView,
    SearchConfiguration,
    SearchDictionary,
    Subscription,
}

pub(super) const KINDS: [(&str, ObjectKind); 17] = [
    ("database", ObjectKind::Database),
    ("schema", ObjectKind::Schema),
    ("extension", ObjectKind::Extension),
    ("table", ObjectKind::Table),
    ("view", ObjectKind::View),
    ("sequence", ObjectKind::Sequence),
    ("type", ObjectKind::Type),
    ("domain", ObjectKind::Domain),
    ("index", ObjectKind::Index),
    ("publication", ObjectKind::Publication),
    ("collation", ObjectKind::Collation),
    ("role", ObjectKind::Role),
    ("function", ObjectKind::Function),
    ("materialized view", ObjectKind::MaterializedView),
    ("text search configuration", ObjectKind::SearchConfiguration),
    ("text search dictionary", ObjectKind::SearchDictionary),
    ("subscription", ObjectKind::Subscription),
];

impl ObjectKind {
    pub fn is_of_text_search(self) -> bool {
        matches!(
            self,
            ObjectKind::SearchConfiguration | ObjectKind::SearchDictionary
        )
    }
}

impl fmt::Display for ObjectKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(KINDS[*self as usize].0)
    }
}

#[derive(Debug)]
pub enum ObjectStatement {
    /// `is_optional` stands for IF NOT EXISTS.
    Create {
        name: Path,
        is_optional: bool,
        what: Creation,
    },
    /// `is_optional` stands for IF EXISTS.
    Alter {
        kind: ObjectKind,
        name: Path,
        is_optional: bool,
        action: ObjectAction,
    },
    /// For a database, `cascade` stands for FORCE.
    Drop {
        kind: ObjectKind,
        names: Vec<Path>,
        is_optional: bool,
        cascade: bool,
        /// Dropping an index blocks no reader in either form.
        is_concurrent: bool,
    },
    Comment {
        kind: ObjectKind,
        name: Path,
        part: Option<Part>,
        text: Option<String>,
    },
    Maintenance(Maintenance),
    Policy(PolicyStatement),
    Publication(PublicationStatement),
    Role(RoleStatement),
    Routine(RoutineStatement),
    Subscription(SubscriptionStatement),
}

#[derive(Debug)]
pub enum Creation {
    Database(DatabaseOptions),
    /// With its owner, if one is named.
    Schema(Option<RoleName>, Vec<super::SchemaElement>),
    Extension {
        schema: Option<String>,
        version: Option<String>,
    },
    Collation(CollationSource),
    /// A configuration or a dictionary.
    Search(ObjectKind, Vec<SearchOption>),
    Sequence(SequenceOptions),
    Enum(Vec<String>),
    Composite(Vec<FieldAction>),
    Range(Box<RangeOptions>),
    Domain(Box<(DataType, Vec<DomainAction>)>),
}

#[derive(Debug)]
pub enum ObjectAction {
    /// Names the index of a partition.
    AttachIndex(Path),
    Rename(String),
    SetSchema(String),
    SetOwner(RoleName),
    /// With the version, if one is named.
    UpdateExtension(Option<String>),
    Tune(Tuning),
    Search(SearchAction),
    Sequence(SequenceOptions),
    /// `beside` has a label, and whether the new one follows it.
    AddLabel {
        label: String,
        is_optional: bool,
        beside: Option<(String, bool)>,
    },
    RenameLabel(String, String),
    Domain(DomainAction),
    Fields(Vec<FieldAction>),

    AlterIdentity {
        column: String,
        always: Option<bool>,
        options: SequenceOptions,
    },
    /// ADD GENERATED with SEQUENCE NAME, which the parser lacks.
    AddIdentity {
        column: String,
        always: bool,
        sequence: Path,
        options: SequenceOptions,
    },
    DropIdentity {
        column: String,
        is_optional: bool,
    },
}

/// The part of a relation that a comment is about.
#[derive(Debug)]
pub enum Part {
    Column(String),
    Constraint(String),
}

/// The options that are given. An inner `None` stands for NO MINVALUE, NO MAXVALUE, a bare RESTART or OWNED BY NONE.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct SequenceOptions {
    pub ty: Option<Type>,
    pub increment: Option<i64>,
    pub min: Option<Option<i64>>,
    pub max: Option<Option<i64>>,
    pub start: Option<i64>,
    pub restart: Option<Option<i64>>,
    pub cache: Option<i64>,
    pub cycles: Option<bool>,
    pub persistence: Option<Persistence>,
    pub owner: Option<Option<Path>>,
}

impl ObjectStatement {
    /// Its command tag.
    pub fn tag(&self) -> String {
        let (verb, kind) = match self {
            ObjectStatement::Create { what, .. } => ("create", what.kind()),
            ObjectStatement::Alter { kind, .. } => ("alter", *kind),
            ObjectStatement::Drop { kind, .. } => ("drop", *kind),
            ObjectStatement::Comment { .. } => return "COMMENT".to_owned(),
            ObjectStatement::Maintenance(statement) => return statement.tag.to_owned(),
            ObjectStatement::Routine(statement) => return statement.tag(),
            ObjectStatement::Policy(statement) => return statement.tag().to_owned(),
            ObjectStatement::Publication(statement) => return statement.tag().to_owned(),
            ObjectStatement::Role(statement) => return statement.tag().to_owned(),
            ObjectStatement::Subscription(statement) => return statement.tag().to_owned(),
        };
        format!("{verb} {kind}").to_ascii_uppercase()
    }
}

impl Creation {
    fn kind(&self) -> ObjectKind {
        match self {
            Creation::Database(_) => ObjectKind::Database,
            Creation::Schema(..) => ObjectKind::Schema,
            Creation::Extension { .. } => ObjectKind::Extension,
            Creation::Collation(_) => ObjectKind::Collation,
            Creation::Search(kind, _) => *kind,
            Creation::Sequence(_) => ObjectKind::Sequence,
            Creation::Domain(_) => ObjectKind::Domain,
            Creation::Composite(_) | Creation::Range(_) | Creation::Enum(_) => ObjectKind::Type,
        }
    }
}
