//! Runs the queries that functions get as text.

use std::sync::Arc;

use aurora_datum::{Declared, Type};
use aurora_sql_catalog::{
    FullName, Language, Object, ObjectBody, PG_CATALOG, Parameter, ParameterMode, Routine,
    RoutineKind,
};
use aurora_sql_plan::RoutineCall;

/// The body of a [`routine`] that gives the rows of the query in its argument.
pub(super) const ROWS_OF_ARGUMENT: &str = "BEGIN RETURN QUERY EXECUTE $1; END";

/// A function in PL/pgSQL, through which a query runs with the caller's transaction and privileges.
pub(super) fn routine(
    (oid, name): (u32, &str),
    parameters: &[Type],
    (result, returns_set): (Type, bool),
    source: &str,
) -> Arc<RoutineCall> {
    let parameter = |ty: &Type| Parameter {
        name: String::new(),
        mode: ParameterMode::In,
        ty: Declared::Exact(*ty),
        default: None,
    };
    let body = Routine {
        parameters: parameters.iter().map(parameter).collect(),
        result: Declared::Exact(result),
        returns_set,
        volatility: aurora_datum::Volatility::Stable,
        ..Routine::new(RoutineKind::Function, Language::PlPgSql, source.to_owned())
    };
    let object = Object::new(
        oid,
        FullName::new("", PG_CATALOG, name),
        ObjectBody::Routine(Arc::new(body)),
    );
    Arc::new(RoutineCall {
        parameters: parameters.to_vec(),
        result,
        ..RoutineCall::plain(Arc::new(object))
    })
}
