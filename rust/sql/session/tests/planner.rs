//! Where conditions go, and which indexes and joins are chosen.

use aurora_sql_plan::{Join, JoinKind, Plan, Scan};

use crate::shop::{operators, planned};

fn scans(plan: &Plan) -> Vec<&Scan> {
    let all = operators(plan).into_iter();
    all.filter_map(|operator| match operator {
        Plan::Scan(scan) => Some(&**scan),
        _ => None,
    })
    .collect()
}

fn joins(plan: &Plan) -> Vec<&Join> {
    let all = operators(plan).into_iter();
    all.filter_map(|operator| match operator {
        Plan::Join(join) => Some(&**join),
        _ => None,
    })
    .collect()
}

fn tables(plan: &Plan) -> Vec<&str> {
    let names = scans(plan).into_iter().map(|scan| scan.table.short_name());
    names.collect()
}

fn scan_of<'p>(plan: &'p Plan, table: &str) -> &'p Scan {
    let mut all = scans(plan).into_iter();
    all.find(|scan| scan.table.short_name() == table).unwrap()
}

/// The index through which a query reads its first table.
fn index_for(text: &str) -> Option<String> {
    let plan = planned(text);
    let index = scans(&plan)[0].access.searches[0].index.as_ref();
    index.map(|index| index.def.name.clone())
}

fn sorts(text: &str) -> bool {
    let plan = planned(text);
    let mut all = operators(&plan).into_iter();
    all.any(|operator| matches!(operator, Plan::Sort { .. }))
}

#[test]
fn an_equality_on_the_key_is_a_lookup_even_through_a_view() {
    for relation in ["orders", "large_orders"] {
        let plan = planned(&format!("SELECT * FROM {relation} WHERE id = 7"));
        let scan = scan_of(&plan, "orders");
        assert!(scan.access.is_key_lookup(&scan.table), "{relation}");
    }
}

#[test]
fn an_index_serves_a_narrow_condition_but_no_wide_one() {
    let narrow = index_for("SELECT * FROM orders WHERE customer = 7");
    assert_eq!(narrow.as_deref(), Some("by_customer"));
    assert_eq!(index_for("SELECT * FROM orders WHERE customer > 7"), None);
}

#[test]
fn a_range_is_estimated_from_the_value_of_a_constant_expression() {
    let narrow = index_for("SELECT * FROM orders WHERE customer > abs(-498)");
    assert_eq!(narrow.as_deref(), Some("by_customer"));
    let wide = index_for("SELECT * FROM orders WHERE customer > abs(-2)");
    assert_eq!(wide, None);
}

#[test]
fn a_partial_index_needs_its_condition() {
    let proven = index_for("SELECT * FROM orders WHERE weight = 70 AND state = 'open'");
    assert_eq!(proven.as_deref(), Some("open_by_weight"));
    assert_eq!(index_for("SELECT * FROM orders WHERE weight = 70"), None);
}

#[test]
fn an_index_on_an_expression_serves_only_that_expression() {
    let same = index_for("SELECT * FROM customers WHERE lower(name) = 'customer 7'");
    assert_eq!(same.as_deref(), Some("by_name"));
    let other = index_for("SELECT * FROM customers WHERE upper(name) = 'CUSTOMER 7'");
    assert_eq!(other, None);
}

#[test]
fn the_order_of_a_tree_replaces_a_sort() {
    assert!(!sorts("SELECT * FROM orders ORDER BY id DESC LIMIT 3"));
    assert!(!sorts("SELECT * FROM orders ORDER BY customer LIMIT 3"));
    assert!(sorts("SELECT * FROM orders ORDER BY amount LIMIT 3"));
}

#[test]
fn a_scan_reads_only_the_columns_that_are_used() {
    let plan = planned("SELECT amount FROM (SELECT * FROM orders) o");
    let columns = &scan_of(&plan, "orders").columns;
    assert_eq!(Vec::from_iter(columns.iter().map(|of| of.0)), [2]);
}

#[test]
fn a_filter_above_a_join_moves_to_its_scan() {
    let plan = planned(
        "SELECT * FROM orders o JOIN customers c ON c.id = o.customer WHERE o.state = 'paid'",
    );
    assert_eq!(scan_of(&plan, "orders").conditions.len(), 1);
    let mut all = operators(&plan).into_iter();
    assert!(!all.any(|operator| matches!(operator, Plan::Filter { .. })));
}

#[test]
fn a_filter_from_a_sample_is_estimated_closely() {
    let plan = planned("SELECT * FROM orders WHERE amount * 2 < 50");
    let rows = scan_of(&plan, "orders").rows;
    assert!((1000.0..1500.0).contains(&rows), "{rows} in place of 1250");
}

#[test]
fn a_filter_stays_above_a_limit() {
    let plan = planned("SELECT * FROM (SELECT * FROM orders LIMIT 9) o WHERE state = 'paid'");
    assert!(scan_of(&plan, "orders").conditions.is_empty());
}

#[test]
fn a_left_join_becomes_inner_only_if_a_filter_rejects_its_nulls() {
    let kind_with = |filter: &str| {
        let from = "customers c LEFT JOIN regions r ON r.id = c.region";
        joins(&planned(&format!("SELECT * FROM {from} WHERE {filter}")))[0].kind
    };
    assert_eq!(kind_with("r.name = 'region 1'"), JoinKind::Inner);
    assert_eq!(kind_with("r.name IS NULL"), JoinKind::Left);
}

#[test]
fn a_left_join_that_adds_no_rows_and_no_columns_is_dropped() {
    let plan = planned("SELECT c.name FROM customers c LEFT JOIN regions r ON r.id = c.region");
    assert_eq!(tables(&plan), ["customers"]);
}

#[test]
fn a_hash_join_keeps_the_smaller_side_in_any_written_order() {
    for from in ["orders o, customers c", "customers c, orders o"] {
        let plan = planned(&format!("SELECT * FROM {from} WHERE c.id = o.customer"));
        let join = joins(&plan)[0];
        assert_eq!(join.keys.len(), 1, "{from}");
        assert_eq!(tables(&join.right), ["customers"], "{from}");
    }
}

#[test]
fn joins_start_at_the_one_row_and_follow_its_keys() {
    let plan = planned(
        "SELECT * FROM regions r, customers c, orders o \
         WHERE r.id = c.region AND c.id = o.customer AND o.id = 7",
    );
    assert_eq!(tables(&plan), ["orders", "customers", "regions"]);
    let scan = scan_of(&plan, "customers");
    assert!(scan.access.is_key_lookup(&scan.table));
}

#[test]
fn not_exists_becomes_an_anti_join() {
    let plan = planned(
        "SELECT * FROM orders o WHERE NOT EXISTS (SELECT 1 FROM customers c WHERE c.id = o.weight)",
    );
    assert_eq!(joins(&plan)[0].kind, JoinKind::Anti);
}
