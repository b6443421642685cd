//! Tests the functions that use Arrow's kernels. Page scans must agree with row-by-row evaluation, and short-circuited
//! rows must not raise errors. Where Arrow's semantics differ, ours must win, because stored indexes depend on them.

use std::sync::Arc;

use aurora_page::{
    Column, Compression, DataType, LeafRef, OverflowRef, PageId, Schema, SealedRef, Value,
    ValueRef, seal_with,
};
use aurora_scan::expr::{Arithmetic, Comparison, Datum, Expr, Function, Literal};
use aurora_scan::{
    Aggregate, AggregateFunction, Job, LeafRun, LeafView, Output, PageReader, PageView, Partial,
    Plan, ScanError,
};

use crate::shortcuts::leaf_of;

const MONEY: DataType = DataType::Decimal {
    precision: 12,
    scale: 2,
};

const COLUMNS: [(&str, DataType); 10] = [
    ("id", DataType::Int64),
    ("word", DataType::Text),
    ("digits", DataType::Text),
    ("small", DataType::Int8),
    ("price", MONEY),
    ("ratio", DataType::Float32),
    ("ok", DataType::Bool),
    ("day", DataType::Date),
    ("time", DataType::Time),
    ("at", DataType::Timestamp { zoned: true }),
];

fn schema() -> Schema {
    let column =
        |(id, (name, data_type)): (u16, (&str, DataType))| Column::new(id, name, data_type, id > 0);
    Schema::keyed_by_first(1, (0..).zip(COLUMNS).map(column).collect()).unwrap()
}

/// A test row. `word` repeats to get a dictionary, all non-key columns have nulls, and some `digits` are in overflow
/// pages.
fn row(id: i64) -> Vec<Value> {
    let n = id - 20;
    let mut row = vec![
        Value::Int(id),
        Value::Text(["1.5", "Été 1", "%1", "2020-02-29"][id as usize % 4].into()),
        match id % 9 {
            0 => Value::Overflow(OverflowRef {
                first: PageId(7),
                len: 3,
            }),
            _ => Value::Text((n * 37).to_string()),
        },
        Value::Int(n),
        Value::Decimal((n * 1_250).into()),
        Value::Float32(n as f32 * 0.3),
        Value::Bool(id % 3 == 0),
        Value::Date(n as i32 * 9_001),
        Value::Time(id * 1_999_999_900),
        Value::Timestamp(n * 987_654_321_012_345),
    ];
    if let column @ 1..10 = id as usize % 13 {
        row[column] = Value::Null;
    }
    row
}

fn long(_: OverflowRef) -> Result<Vec<u8>, String> {
    Ok(b"121".to_vec())
}

fn call<const N: usize>(function: Function, arguments: [Expr; N]) -> Expr {
    Expr::Call(function, arguments.into())
}

fn cast(of: Expr, to: DataType) -> Expr {
    Expr::Cast(Arc::new(of), to)
}

/// Asserts that every form of a page agrees with row-by-row evaluation. Returns whether evaluation succeeded.
fn agree(filter: Vec<Expr>, output: Output) -> bool {
    let schema = schema();
    let gives_rows = matches!(output, Output::Rows(_));
    let plan = Plan {
        filter,
        semi: Vec::new(),
        output,
    };
    let job = Arc::new(Job::new(plan.bind(&schema).unwrap(), None, 1 << 30));
    // Make the slot order differ from the key order.
    let rows: Vec<_> = (0..40).map(|slot| row(slot * 7 % 40)).collect();
    let page = leaf_of(&schema, 1, &rows);
    let bytes = seal_with(&page, Compression::Never);
    let leaf = LeafRef::new(&page).unwrap();
    let sealed = SealedRef::new(&bytes, PageId(1)).unwrap();
    let fold = |with: &dyn Fn(&mut Partial) -> Result<(), ScanError>| {
        let mut partial = Partial::new(job.clone());
        with(&mut partial).ok()?;
        let mut rows = partial.finish().unwrap();
        if !gives_rows {
            rows.sort_by_cached_key(|row| format!("{row:?}"));
        }
        Some(rows)
    };
    let expected = fold(&|all| (0..40).try_for_each(|id| all.fold_row(&row(id), &mut long)));
    // Compare as strings, so that NaN equals NaN.
    let check = |got| assert_eq!(format!("{got:?}"), format!("{expected:?}"), "{plan:?}");
    check(fold(&|all| all.fold_leaf(&leaf, None, &mut long)));
    check(fold(&|all| all.fold_sealed(&sealed, &mut long)));
    // A run needs at least two leaves.
    let leaves = [LeafView::Sealed(&sealed), LeafView::Sealed(&sealed)];
    let run = LeafRun::new(&leaves).unwrap();
    run.make(&job, &leaves);
    if run.serves(&job) {
        let twice = fold(&|all| (0..2).try_for_each(|_| all.fold_sealed(&sealed, &mut long)));
        let got = fold(&|all| all.fold_run(&run, &mut long));
        assert_eq!(format!("{got:?}"), format!("{twice:?}"), "{plan:?}");
    }
    if gives_rows && let Some(expected) = &expected {
        check_batch(&job, &PageView::Leaf(&leaf), expected);
        check_batch(&job, &PageView::Sealed(&sealed), expected);
    }
    expected.is_some()
}

fn check_batch(job: &Arc<Job>, page: &PageView<'_>, rows: &[Vec<Value>]) {
    let reader = PageReader::new(&schema(), Some(job.clone()));
    let (mut got, mut expected) = (reader.builder(99).unwrap(), reader.builder(99).unwrap());
    let mut left = reader.begin(page, 0..page.rows(), &mut long).unwrap();
    reader.append(&mut got, page, &mut left, &mut long).unwrap();
    for row in rows {
        let row: Vec<_> = row.iter().map(Value::as_ref).collect();
        expected.append_row(&row, &mut long).unwrap();
    }
    assert_eq!(got.finish().unwrap(), expected.finish().unwrap());
}

/// Checks an expression as an output column, a group key and, if boolean, a filter. Returns whether all succeeded.
fn agree_everywhere(expr: &Expr) -> bool {
    let named = || vec![("x".to_owned(), expr.clone())];
    let some = || vec![Expr::column("small").compare(Comparison::Ne, Expr::int(3))];
    let ids = Aggregate {
        function: AggregateFunction::Sum,
        of: Some(Expr::column("id")),
    };
    let by = |keys| Output::Groups {
        keys,
        aggregates: vec![("ids".to_owned(), ids.clone())],
    };
    let mut all = agree(some(), Output::Rows(named())) & agree(Vec::new(), by(named()));
    if expr.bind(&schema()).unwrap().expect_condition().is_ok() {
        all &= agree(vec![expr.clone()], by(Vec::new()));
        all &= agree(vec![Expr::Not(Arc::new(expr.clone()))], by(Vec::new()));
    }
    all
}

#[test]
fn pages_give_what_rows_give() {
    for (name, _) in COLUMNS {
        let of = || Expr::column(name);
        let mut exprs = COLUMNS.map(|(_, to)| cast(of(), to)).to_vec();
        let joined = cast(of(), DataType::Text).arithmetic(Arithmetic::Add, Expr::column("word"));
        exprs.push(call(
            Function::LengthBytes,
            [call(Function::Upper, [joined])],
        ));
        for (function, _) in Function::ALL {
            exprs.push(call(function, [of()]));
            let others = [
                Expr::column("word"),
                Expr::int(-2),
                Expr::Literal(Literal::Null),
            ];
            let others = ["1", "%1", "%1%1", "é_é%"]
                .map(Expr::text)
                .into_iter()
                .chain(others);
            exprs.extend(others.map(|other| call(function, [of(), other])));
        }
        for expr in exprs.iter().filter(|expr| expr.bind(&schema()).is_ok()) {
            agree_everywhere(expr);
        }
    }
}

#[test]
fn rows_that_are_not_needed_do_not_fail() {
    let is_date = || call(Function::Like, [Expr::column("word"), Expr::text("%-%-%")]);
    let year = || call(Function::Year, [cast(Expr::column("word"), DataType::Date)]);
    let is_late = || year().compare(Comparison::Gt, Expr::column("id"));
    let guarded = |when, then| Expr::Case([(when, then)].into(), None);
    let other = || Expr::Not(Arc::new(is_date()));
    assert!(!agree_everywhere(&year()));
    for expr in [
        is_date().and(is_late()),
        other().or(is_late()),
        cast(guarded(is_date(), year()), DataType::Text),
        Expr::Coalesce([guarded(other(), Expr::int(0)), year()].into()),
    ] {
        assert!(agree_everywhere(&expr), "{expr}");
    }
}

#[test]
fn texts_that_an_array_has_no_room_for_are_computed_too() {
    let joined = Expr::column("word").arithmetic(Arithmetic::Add, Expr::text("x".repeat(50_000)));
    assert!(agree_everywhere(&call(Function::LengthBytes, [joined])));
}

#[test]
fn our_semantics_override_those_of_arrow() {
    let text = Expr::text;
    let exact = |unscaled, scale| Expr::Literal(Literal::Exact { unscaled, scale });
    let float = |v| Expr::Literal(Literal::Float(v));
    let slice = |offset| {
        call(
            Function::Slice,
            [text("aéc"), Expr::int(offset), Expr::int(3)],
        )
    };
    let most = i128::MAX.to_string();
    for (expr, expected) in [
        (call(Function::Ilike, [text("ς"), text("σ")]), Some("false")),
        (slice(1), Some("éc")),
        (slice(-5), Some("a")),
        (exact(i128::MAX, 0), Some(&*most)),
        (cast(exact(125, 3), MONEY), Some("0.12")),
        (cast(exact(-199, 2), DataType::Int8), Some("-1")),
        (cast(float(128.0), DataType::Int8), None),
        (cast(float(1e300), DataType::Float32), Some("inf")),
        (cast(text("0.125"), MONEY), None),
        (cast(text("1e3"), DataType::Int64), Some("1000")),
        (cast(text("\u{a0}1e20"), DataType::Float64), Some("1e+20")),
        (cast(text(" 20-2-9"), DataType::Date), Some("0020-02-09")),
        (cast(text("2021-02-29"), DataType::Date), None),
        (cast(text("20200229"), DataType::Date), None),
        (cast(text("+2020-02-29"), DataType::Date), None),
        (cast(text("2020-02-29 01:00:00"), DataType::Date), None),
    ] {
        let bound = cast(expr, DataType::Text).bind(&schema()).unwrap();
        let got = bound.evaluate(&|_| ValueRef::Null).ok();
        let expected = expected.map(|text| Datum::Text(text.into()));
        assert_eq!(got, expected, "{}", bound.expr());
    }
}
