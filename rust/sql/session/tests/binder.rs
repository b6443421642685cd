//! Names, types and the errors of statements that have no meaning.

use aurora_datum::{Datum, SqlState, Type};
use aurora_sql_plan::ExprKind;

use crate::shop::{bound, plan_of};

fn names(text: &str) -> Vec<String> {
    let columns = bound(text).unwrap().columns.take().unwrap();
    columns.into_iter().map(|column| column.name).collect()
}

fn types(text: &str) -> Vec<Type> {
    let columns = bound(text).unwrap().columns.take().unwrap();
    columns.into_iter().map(|column| column.ty).collect()
}

#[track_caller]
fn assert_refused(text: &str, state: SqlState) {
    assert_eq!(bound(text).unwrap_err().state(), state, "{text}");
}

#[test]
fn a_star_gives_the_columns_in_their_order() {
    assert_eq!(names("SELECT * FROM customers"), ["id", "region", "name"]);
    assert_eq!(names("SELECT * FROM large_orders"), ["id", "customer"]);
}

#[test]
fn a_column_of_using_comes_first_and_once() {
    let text = "SELECT * FROM customers JOIN regions USING (name)";
    assert_eq!(names(text), ["name", "id", "region", "id"]);
}

#[test]
fn a_result_is_named_after_its_alias_column_or_function() {
    let text = "SELECT id AS key, name, lower(name), id + 1 FROM regions";
    assert_eq!(names(text), ["key", "name", "lower", "?column?"]);
}

#[test]
fn operators_and_aggregates_widen_their_types() {
    let text = "SELECT customer + 1, customer + id, customer * amount, customer > 1 FROM orders";
    let expected = [Type::Int4, Type::Int8, Type::Numeric, Type::Bool];
    assert_eq!(types(text), expected);
    let text = "SELECT sum(customer), sum(id), count(*), max(state) FROM orders";
    let expected = [Type::Int8, Type::Numeric, Type::Int8, Type::Text];
    assert_eq!(types(text), expected);
}

#[test]
fn the_branches_of_a_union_get_a_common_type() {
    let text = "SELECT id FROM regions UNION SELECT amount FROM orders";
    assert_eq!(types(text), [Type::Numeric]);
}

#[test]
fn a_parameter_takes_the_type_of_its_use() {
    let statement = bound("UPDATE orders SET state = $2 WHERE id = $1").unwrap();
    assert_eq!(statement.parameters, [Type::Int8, Type::Text]);
}

#[test]
fn calls_find_the_functions_of_users_and_of_the_executor() {
    let text = "SELECT twice(id), pg_backend_pid(), current_setting('TimeZone') FROM regions";
    assert_eq!(types(text), [Type::Int4, Type::Int4, Type::Text]);
}

#[test]
fn a_cast_of_a_constant_is_computed() {
    let statement = bound("SELECT 2.5::int").unwrap();
    let plan = plan_of(&statement);
    assert!(plan.contains(&|expr| expr.kind == ExprKind::Constant(Datum::Int(3))));
    assert!(!plan.contains(&|expr| matches!(expr.kind, ExprKind::Cast(_))));
}

#[test]
fn an_inner_column_hides_an_outer_one() {
    let text = "SELECT (SELECT id FROM orders), (SELECT region FROM orders) FROM customers";
    assert_eq!(types(text), [Type::Int8, Type::Int4]);
}

#[test]
fn a_name_that_two_tables_have_is_ambiguous() {
    let text = "SELECT name FROM customers, regions";
    assert_refused(text, SqlState::AMBIGUOUS_COLUMN);
    assert_refused("SELECT 1 FROM orders, orders", SqlState::DUPLICATE_ALIAS);
}

#[test]
fn an_unknown_name_is_refused_by_its_kind() {
    assert_refused("SELECT 1 FROM missing", SqlState::UNDEFINED_TABLE);
    assert_refused("SELECT missing FROM orders", SqlState::UNDEFINED_COLUMN);
    assert_refused("SELECT missing(1)", SqlState::UNDEFINED_FUNCTION);
}

#[test]
fn an_alias_hides_the_name_of_its_table() {
    assert_refused("SELECT orders.id FROM orders o", SqlState::UNDEFINED_TABLE);
}

#[test]
fn operands_of_the_wrong_type_are_refused() {
    let text = "SELECT id + name FROM regions";
    assert_refused(text, SqlState::UNDEFINED_FUNCTION);
    let text = "SELECT 1 FROM regions WHERE id";
    assert_refused(text, SqlState::DATATYPE_MISMATCH);
}

#[test]
fn a_column_must_be_grouped_or_follow_from_a_grouped_key() {
    assert_eq!(names("SELECT name FROM customers GROUP BY id"), ["name"]);
    let text = "SELECT name FROM customers GROUP BY region";
    assert_refused(text, SqlState::GROUPING_ERROR);
}
