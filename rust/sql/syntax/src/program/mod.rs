//! The bodies of routines, in a form that is the same for every language.
//!
//! A parser resolves variables and labels to numbers, and leaves expressions and SQL statements as text.
//!
//! | module | contents |
//! |---|---|
//! | `tree` | programs and their statements |
//! | `conditions` | the names of error conditions |
//! | `lexer` | tokens with their places in the text |
//! | `scopes` | which variable a name stands for |
//! | `sql` | bodies in SQL |
//! | `plpgsql` | bodies in PL/pgSQL |
//! | `mysql` | the bodies of MySQL's stored programs |

mod conditions;
mod lexer;
pub mod mysql;
mod plpgsql;
mod scopes;
mod sql;
mod tree;

pub use conditions::{condition_codes, is_state_code};
pub use plpgsql::parse_plpgsql;
pub use sql::parse_sql_body;
pub use tree::{
    ASSIGNED_PART, Action, Block, Condition, Diagnostic, Handler, Header, IntoClause, Iteration,
    Label, Opening, Precedence, Program, Query, Raise, RaiseOption, Reference, Returns, Sql, SqlId,
    Step, Target, TriggerVariable, Variable, VariableId, VariableType,
};
