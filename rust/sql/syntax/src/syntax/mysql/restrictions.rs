//! The statements that a stored program cannot run. A function or a trigger runs within a statement, and so must not end the
//! transaction.

use aurora_datum::{Error, Result, SqlState};

use super::SessionStatement;
use super::ddl::Statement;
use super::ddl::programs::{ProgramAction, ProgramKind};

fn refusal(number: u16, message: impl Into<String>) -> Result<()> {
    Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message).mysql(number))
}

fn no_commit() -> Result<()> {
    refusal(
        1422,
        "Explicit or implicit commit is not allowed in stored function or trigger.",
    )
}

impl SessionStatement {
    pub fn check_in_function(&self) -> Result<()> {
        use SessionStatement as S;
        match self {
            S::Set { assignments, .. }
                if assignments
                    .iter()
                    .any(|(of, _)| of.name == "autocommit" && of.scope != super::Scope::User) =>
            {
                refusal(
                    1445,
                    "Not allowed to set autocommit from a stored function or trigger",
                )
            }
            S::Prepare { .. } | S::Execute { .. } | S::Deallocate(_) => refusal(
                1336,
                "Dynamic SQL is not allowed in stored function or trigger",
            ),
            S::Set { .. }
            | S::SelectInto { .. }
            | S::Do(_)
            | S::Kill { .. }
            | S::Show(_)
            | S::Savepoint(_)
            | S::Release(_)
            | S::RollbackTo(_) => Ok(()),
            _ => no_commit(),
        }
    }
}

impl Statement {
    pub fn check_in_program(&self, is_procedure: bool) -> Result<()> {
        match self {
            Statement::Program(of) if matches!(of.action, ProgramAction::Create(_)) => refusal(
                1303,
                format!(
                    "Can't create a {} from within another stored routine",
                    of.kind.keyword()
                ),
            ),
            Statement::Program(of) if of.kind != ProgramKind::Trigger => refusal(
                1357,
                format!(
                    "Can't drop or alter a {} from within another stored routine",
                    of.kind.keyword()
                ),
            ),
            Statement::CreateTable {
                is_temporary: true, ..
            }
            | Statement::DropTemporary { .. } => Ok(()),
            _ if is_procedure => Ok(()),
            _ => no_commit(),
        }
    }
}
