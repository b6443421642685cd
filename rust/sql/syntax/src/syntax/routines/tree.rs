//! What the statements on routines are parsed into.

use std::fmt;

use aurora_datum::Volatility;
use serde::{Deserialize, Serialize};
use sqlparser::ast::DataType;

use crate::syntax::object_tree::{ObjectAction, Path};
use crate::syntax::privileges::Privileges;
use crate::syntax::roles::{Granting, SettingChange};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum RoutineKind {
    Function,
    Procedure,
    Aggregate,
    /// Its name is its symbol, and its parameters are its operands.
    Operator,
    /// Its name is [`CAST_NAME`], and its parameters have the source type and the target type.
    Cast,
}

/// Casts belong to no schema, so they are the overloads of this name in `pg_catalog`.
pub const CAST_NAME: &str = "::";

impl RoutineKind {
    /// Whether it only gives a function another syntax.
    pub fn is_operation(self) -> bool {
        matches!(self, RoutineKind::Operator | RoutineKind::Cast)
    }
}

/// Where a cast applies. Each context includes the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Debug, Serialize, Deserialize)]
pub enum CastContext {
    Explicit,
    Assignment,
    Implicit,
}

impl fmt::Display for RoutineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RoutineKind::Function => "function",
            RoutineKind::Procedure => "procedure",
            RoutineKind::Aggregate => "aggregate",
            RoutineKind::Operator => "operator",
            RoutineKind::Cast => "cast",
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ParameterMode {
    In,
    Out,
    InOut,
    Variadic,
    /// A column of RETURNS TABLE.
    Table,
}

impl ParameterMode {
    pub fn is_input(self) -> bool {
        !matches!(self, ParameterMode::Out | ParameterMode::Table)
    }

    pub fn is_output(self) -> bool {
        !matches!(self, ParameterMode::In | ParameterMode::Variadic)
    }
}

/// How the body of a routine was written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum BodyForm {
    Quoted,
    Return,
    Atomic,
}

#[derive(Debug)]
pub struct RoutineStatement {
    /// `None` for ROUTINE, which stands for any kind.
    pub kind: Option<RoutineKind>,
    pub action: RoutineAction,
}

#[derive(Debug)]
pub enum RoutineAction {
    Create(Box<NewRoutine>),
    Alter(Signature, Box<ObjectAction>),
    SetOptions(Signature, RoutineOptions),
    Drop {
        is_optional: bool,
        signatures: Vec<Signature>,
        cascade: bool,
    },
    Comment(Signature, Option<String>),
    /// GRANT or REVOKE on the listed routines, and on all those of the listed schemas.
    Grant {
        privileges: Option<Privileges>,
        signatures: Vec<Signature>,
        schemas: Vec<String>,
        how: Granting,
    },
}

/// Names a routine. The parameters may be left out if the name has no other overload.
#[derive(Debug)]
pub struct Signature {
    pub name: Path,
    pub parameters: Option<Vec<NewParameter>>,
}

#[derive(Debug)]
pub enum TypeName {
    Plain(DataType),
    /// `table.column%TYPE`
    OfColumn(Path),
}

#[derive(Debug)]
pub struct NewParameter {
    pub name: String,
    pub mode: ParameterMode,
    pub ty: TypeName,
    pub default: Option<String>,
}

#[derive(Debug, Default)]
pub struct NewRoutine {
    pub name: Path,
    pub replaces: bool,
    /// The columns of RETURNS TABLE are the last ones.
    pub parameters: Vec<NewParameter>,
    pub result: Option<TypeName>,
    pub returns_set: bool,
    pub language: Option<String>,
    pub body: Option<(BodyForm, String)>,
    pub options: RoutineOptions,
    pub aggregate: NewAggregate,
    /// The function of an operator or a cast.
    pub function: Option<Signature>,
    pub cast_context: Option<CastContext>,
}

/// The options that are given.
#[derive(Debug, Default)]
pub struct RoutineOptions {
    pub volatility: Option<Volatility>,
    pub is_strict: Option<bool>,
    pub is_security_definer: Option<bool>,
    pub is_leakproof: Option<bool>,
    pub parallel: Option<char>,
    pub cost: Option<f32>,
    pub rows: Option<f32>,
    pub settings: Vec<SettingChange>,
}

/// The options of CREATE AGGREGATE that are stored.
#[derive(Debug, Default)]
pub struct NewAggregate {
    pub transition: Option<Path>,
    pub state: Option<TypeName>,
    pub initial: Option<String>,
    pub finish: Option<Path>,
    pub finish_takes_arguments: bool,
    pub combine: Option<Path>,
}

impl RoutineStatement {
    /// Its command tag.
    pub fn tag(&self) -> String {
        let verb = match &self.action {
            RoutineAction::Create(_) => "create",
            RoutineAction::Alter(..) | RoutineAction::SetOptions(..) => "alter",
            RoutineAction::Drop { .. } => "drop",
            RoutineAction::Comment(..) => return "COMMENT".to_owned(),
            RoutineAction::Grant { how, .. } if how.is_revoke => return "REVOKE".to_owned(),
            RoutineAction::Grant { .. } => return "GRANT".to_owned(),
        };
        let kind = self
            .kind
            .map_or("routine".to_owned(), |kind| kind.to_string());
        format!("{verb} {kind}").to_ascii_uppercase()
    }
}
