//! Calls of the routines that users define.

use std::sync::Arc;

use aurora_datum::{CompositeField, Declared, Type};
use aurora_sql_catalog::{Object, Objects, Routine, TextCollation};

use crate::plan::{Expr, ExprKind, Slot};

/// A routine with the types that it has in one call.
#[derive(Clone, Debug)]
pub struct RoutineCall {
    pub object: Arc<Object>,
    /// The type of each parameter, the outputs included. It may be a domain.
    pub parameters: Vec<Type>,
    /// The type of the result, or of each row of a set.
    pub result: Type,
    /// The fields of a result that is a row, if they are known.
    pub columns: Vec<CompositeField>,
    /// The collation of the arguments, which the texts in the body have too. `None` for the database's.
    pub collation: Option<&'static TextCollation>,
    /// Set if a check or an index may store the call: all the objects that the routine can name there, without a session.
    pub embedded: Option<Arc<Objects>>,
    /// Set for an aggregate.
    pub fold: Option<Box<Fold>>,
    /// Set for a set in a select list. As in PostgreSQL, a SQL function then computes only the rows that are read.
    pub is_lazy: bool,
}

/// How a user's aggregate is computed.
///
/// Its call is planned as `array_agg(call)`, where the inner call packs the arguments into a record. So ORDER BY, DISTINCT,
/// FILTER, frames and spilling work as for any aggregate. The executor then folds those records instead of collecting them.
#[derive(Clone, Debug)]
pub struct Fold {
    pub state: Slot,
    pub arguments: Vec<Slot>,
    pub initial: Expr,
    /// The next state, from the slots above.
    pub step: Expr,
    /// Whether rows with a null are skipped. Without an initial state, the first value then becomes the state.
    pub is_strict: bool,
    pub result: Expr,
}

impl Fold {
    /// The fold that an aggregate with these arguments stands for.
    pub fn of(arguments: &[Expr]) -> Option<&Fold> {
        match &arguments.first()?.kind {
            ExprKind::Routine(call, _) => call.fold.as_deref(),
            _ => None,
        }
    }
}

impl RoutineCall {
    /// The call of a trigger function or of a DO block, which have no parameters.
    pub fn plain(object: Arc<Object>) -> RoutineCall {
        let is_trigger = object
            .as_routine()
            .is_some_and(|of| of.result == Declared::Trigger);
        RoutineCall {
            object,
            parameters: Vec::new(),
            result: if is_trigger { Type::Record } else { Type::Text },
            columns: Vec::new(),
            collation: None,
            embedded: None,
            fold: None,
            is_lazy: false,
        }
    }

    #[inline]
    pub fn routine(&self) -> &Routine {
        self.object.as_routine().expect("only a routine is called")
    }
}

impl Expr {
    /// The call and its arguments, if it calls a function that takes many rows at once.
    #[inline]
    pub fn as_batch_call(&self) -> Option<(&RoutineCall, &[Expr])> {
        let ExprKind::Routine(call, arguments) = &self.kind else {
            return None;
        };
        call.routine()
            .code
            .as_ref()?
            .takes_batches()
            .then_some((&**call, &arguments[..]))
    }
}

impl PartialEq for RoutineCall {
    fn eq(&self, other: &RoutineCall) -> bool {
        let is_definers =
            |call: &RoutineCall| call.object.as_routine().map(|of| of.is_security_definer);
        (self.object.oid, &self.parameters, &self.columns)
            == (other.object.oid, &other.parameters, &other.columns)
            // A view of MySQL's can call a function as another role.
            && self.object.rights.definer == other.object.rights.definer
            && is_definers(self) == is_definers(other)
            && self.collation == other.collation
    }
}

/// What a `CALL` runs once its arguments are computed.
#[derive(Debug)]
pub struct ProcedureCall {
    pub call: Arc<RoutineCall>,
    /// The position of each parameter among the written arguments.
    pub positions: Vec<Option<usize>>,
    /// A column for each output parameter, if there are any.
    pub columns: Option<Vec<super::OutputColumn>>,
}
