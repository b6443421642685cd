//! Recognizes the calls that read and assign MySQL's user variables while a statement runs.

use super::{Expr, ExprKind, Plan};

impl Expr {
    /// Whether it has MySQL's `@name := value`. Its results then depend on which rows it sees, and in what order.
    pub fn assigns_user_variable(&self) -> bool {
        self.contains(&|part| matches!(&part.kind, ExprKind::Call(function, _) if function.name == "assign_user_variable"))
    }

    /// The name of the variable, if it is a read of one.
    pub fn user_variable(&self) -> Option<&Expr> {
        match &self.kind {
            ExprKind::Call(function, arguments) if function.name.starts_with("user_variable_") => {
                arguments.first()
            }
            _ => None,
        }
    }

    pub fn reads_user_variable(&self) -> bool {
        self.contains(&|part| part.user_variable().is_some())
    }
}

impl Plan {
    /// Whether it is like `SELECT @rank := 0`.
    pub fn initializes_user_variables(&self) -> bool {
        matches!(self, Plan::Compute { input, .. } if matches!(&**input, Plan::Values { rows, .. } if rows.len() == 1))
            && self.contains(&Expr::assigns_user_variable)
            && self.outer_slots().is_empty()
    }

    /// A subquery that does runs for each row, as if it were correlated.
    pub fn reads_user_variable(&self) -> bool {
        self.contains(&|part| part.user_variable().is_some())
    }
}
