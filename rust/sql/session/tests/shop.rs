//! The tables of a shop in an in-memory cluster, and the plans of statements on them.

use std::sync::LazyLock;

use aurora_datum::{Context, Result};
use aurora_runtime::{Cluster, OpenOptions};
use aurora_session::{Database, Thread, Via};
use aurora_sql::{Request, Session, SqlDatabase, install_sql_calls};
use aurora_sql_binder::{Namespace, bind};
use aurora_sql_catalog::{EngineCatalog, SearchPath};
use aurora_sql_plan::{Action, Plan, Statement};
use aurora_sql_planner::{SampleCache, Statistics, Values, optimize};
use aurora_sql_syntax::{Parsed, parse, with_large_stack};

const SETUP: &[&str] = &[
    "CREATE TABLE regions (id int PRIMARY KEY, name text)",
    "CREATE TABLE customers (id int PRIMARY KEY, region int, name text)",
    "CREATE TABLE orders (id bigint PRIMARY KEY, customer int, amount numeric(8, 2), state text, weight int)",
    "CREATE INDEX by_customer ON orders (customer)",
    "CREATE INDEX open_by_weight ON orders (weight) WHERE state = 'open'",
    "CREATE INDEX by_name ON customers (lower(name))",
    "CREATE VIEW large_orders AS SELECT id, customer FROM orders WHERE amount > 90",
    "CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END'",
    "INSERT INTO regions SELECT n, 'region ' || n FROM generate_series(0, 4) n",
    "INSERT INTO customers SELECT n, n % 5, 'Customer ' || n FROM generate_series(0, 499) n",
    "INSERT INTO orders SELECT n, n % 500, n % 100, CASE n % 10 WHEN 0 THEN 'open' ELSE 'paid' END, n \
     FROM generate_series(0, 4999) n",
];

/// No test changes it, so all share it.
static SHOP: LazyLock<Database> = LazyLock::new(|| {
    install_sql_calls();
    let db = Database::new(Cluster::open(OpenOptions::memory()).unwrap());
    let mut session = Session::new(SqlDatabase::new(db.clone()));
    for text in SETUP {
        session.run(Request::new(text, &[], &Thread)).unwrap();
    }
    db
});

/// A statement as the binder leaves it.
pub fn bound(text: &str) -> Result<Statement> {
    let (catalog, path) = (
        EngineCatalog::seen_by(&SHOP, None, Thread)?,
        SearchPath::default(),
    );
    with_large_stack(|| {
        let Parsed::Sql(tree) = parse(text)? else {
            panic!("only a query or a data change has a plan: {text}");
        };
        bind(text, &tree, &Namespace::new(&catalog, &path)?, &[])
    })
}

/// The operators that the planner chooses for a query.
pub fn planned(text: &str) -> Plan {
    let mut statement = bound(text).unwrap();
    let statistics = Statistics {
        db: Some(&SHOP),
        waiter: Via(&Thread),
        samples: &SampleCache::default(),
    };
    let values = Values {
        parameters: None,
        context: &Context::default(),
    };
    optimize(&mut statement, statistics, values, Default::default(), None).unwrap();
    plan_of(&statement).clone()
}

pub fn plan_of(statement: &Statement) -> &Plan {
    match &statement.action {
        Action::Query(query) => &query.plan,
        Action::Change(change) => &change.source.plan,
    }
}

/// All operators, each before its inputs.
pub fn operators(plan: &Plan) -> Vec<&Plan> {
    let mut all = Vec::new();
    plan.walk(&mut |operator| all.push(operator));
    all
}
