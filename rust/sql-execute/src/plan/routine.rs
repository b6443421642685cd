//! Calls of the routines that users define.

use std::sync::Arc;

use aurora_datum::{CompositeField, Declared, Type};

use crate::catalog::{Object, Objects, Routine};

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
    /// Set in a check or an index, where no session exists: all the objects that the routine can name.
    pub embedded: Option<Arc<Objects>>,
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
            embedded: None,
        }
    }

    pub fn routine(&self) -> &Routine {
        self.object.as_routine().expect("only a routine is called")
    }
}

impl PartialEq for RoutineCall {
    fn eq(&self, other: &RoutineCall) -> bool {
        (self.object.oid, &self.parameters, &self.columns)
            == (other.object.oid, &other.parameters, &other.columns)
    }
}
