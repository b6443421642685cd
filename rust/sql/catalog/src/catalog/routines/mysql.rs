//! What is stored about MySQL's procedures, functions and triggers.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_syntax::mysql::ddl::programs::ProgramKind;
use aurora_sql_syntax::tables::{TriggerEvent, TriggerTiming};
use serde::{Deserialize, Serialize};

use super::{Routine, RoutineKind};
use crate::catalog::mysql::notes::Declared;
use crate::catalog::{FullName, Object, Objects, Rights, SqlColumn};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredProgram {
    /// As it was written. The object of a routine has it in lower case.
    pub name: String,
    /// The name of its definer. In an earlier release's program, the name that it had at the creation.
    #[serde(default)]
    pub definer: String,
    pub parameter_text: String,
    /// Those of the parameters, of a function's result, and of the body's declarations.
    pub types: Vec<Declared>,
    pub trigger: Option<(TriggerTiming, TriggerEvent)>,
    /// The names of the functions that it may call.
    pub calls: Vec<Vec<String>>,
    pub is_deterministic: bool,
    pub data_access: String,
    /// The settings at its creation. It runs with this mode and this connection collation.
    pub sql_mode: String,
    pub connection_collation: String,
    pub database_collation: String,
    pub created_us: i64,
    pub altered_us: i64,
}

/// A trigger of MySQL has its body in place of a function, so the body follows the table through any schema change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TriggerBody {
    pub routine: Routine,
    /// Earlier releases stored the OID of its definer. Without one, the definer goes by its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub definer: Option<u32>,
    /// A table's triggers fire in this order, after those that call a function.
    pub position: u32,
}

impl TriggerBody {
    /// They say which role it runs as.
    pub fn rights(&self) -> Rights {
        let named = self.routine.mysql.as_ref().map_or("", |of| &of.definer);
        self.definer
            .map_or_else(|| Rights::defined_by(named), Rights::owned_by)
    }
}

impl StoredProgram {
    /// A variable converts and compares values as a column of its type does.
    pub fn column(&self, index: usize, name: &str) -> Result<SqlColumn> {
        let missing = || {
            Error::new(
                SqlState::DATA_CORRUPTED,
                "a stored program lacks the type of a variable; create it again",
            )
        };
        SqlColumn::declared_as(name, self.types.get(index).ok_or_else(missing)?.clone())
    }
}

impl SqlColumn {
    /// A nullable column of one of MySQL's types, which belongs to no table.
    pub fn declared_as(name: &str, declared: Declared) -> Result<SqlColumn> {
        let (ty, modifier) = declared.ty.sql_type();
        let mut column = SqlColumn::new(name.to_owned(), ty, modifier)?;
        column.mysql = Some(Arc::new(declared));
        Ok(column)
    }
}

impl Routine {
    pub fn program_kind(&self) -> Option<ProgramKind> {
        match self.kind {
            RoutineKind::Function if self.result == aurora_datum::Declared::Trigger => {
                Some(ProgramKind::Trigger)
            }
            RoutineKind::Function if !self.returns_set => Some(ProgramKind::Function),
            RoutineKind::Procedure => Some(ProgramKind::Procedure),
            _ => None,
        }
    }
}

impl Objects {
    /// The routines of any language that a name in MySQL's dialect stands for. Only PostgreSQL's dialect can overload one.
    pub fn stored_routines(&self, kind: ProgramKind, name: &FullName) -> Vec<Arc<Object>> {
        let mut all = self.routines_at(&name.sibling(&name.name.to_lowercase()));
        all.retain(|of| of.as_routine().and_then(Routine::program_kind) == Some(kind));
        all
    }

    /// The one among them that MySQL's dialect has created.
    pub fn stored_program(&self, kind: ProgramKind, name: &FullName) -> Option<Arc<Object>> {
        self.stored_routines(kind, name)
            .into_iter()
            .find(|of| of.as_routine().is_some_and(|of| of.mysql.is_some()))
    }
}

pub fn no_program(kind: ProgramKind, name: &FullName) -> Error {
    let message = format!(
        "{} {}.{} does not exist",
        kind.keyword(),
        name.database,
        name.name
    );
    Error::new(SqlState::UNDEFINED_FUNCTION, message).mysql(if kind == ProgramKind::Trigger {
        1360
    } else {
        1305
    })
}
