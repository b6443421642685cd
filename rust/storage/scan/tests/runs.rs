//! Tests runs of leaves: which columns they cache, and that they agree with row-by-row evaluation at any selectivity.

use std::sync::Arc;

use aurora_page::{
    Column, Compression, DataType, LeafMut, LeafRef, ObjectId, OverflowRef, Page, PageId, Schema,
    SealedRef, Value, encode_key, encode_row, format_leaf, leaf_layout, seal_with,
};
use aurora_scan::expr::{Arithmetic, Comparison, Expr};
use aurora_scan::{Aggregate, AggregateFunction, Job, LeafRun, LeafView, Output, Partial, Plan};
use proptest::prelude::*;

const PAGE_BYTES: usize = 32 * 1024;

fn no_long(reference: OverflowRef) -> Result<Vec<u8>, String> {
    Err(format!("{reference:?} was asked for"))
}

/// A key, an optional string column, a nullable integer, an 8-bit integer and a 64-bit integer.
fn schema(texts: bool) -> Schema {
    let types = [
        DataType::Int64,
        DataType::Text,
        DataType::Int32,
        DataType::Int8,
        DataType::Int64,
    ];
    let columns = (0..).zip(types).map(|(id, data_type)| {
        Column::new(
            id,
            ["id", "text", "null", "small", "any"][usize::from(id)],
            data_type,
            id == 2,
        )
    });
    let columns = columns.filter(|column| texts || column.id != 1);
    Schema::keyed_by_first(1, columns.collect()).unwrap()
}

fn leaf_of(schema: &Schema, rows: &[Vec<Value>]) -> Page {
    let mut page = Page::empty(PageId(1), PAGE_BYTES);
    format_leaf(&mut page, ObjectId(1), &leaf_layout(schema, 200)).unwrap();
    // Insert in reverse, so that the slot order differs from the key order.
    for row in rows.iter().rev() {
        let (key, bytes) = (encode_key(schema, row).unwrap(), encode_row(schema, row));
        let mut leaf = LeafMut::new(&mut page).unwrap();
        let rank = leaf.view().search(&key).unwrap_err();
        leaf.insert(rank, &bytes).unwrap();
    }
    page
}

/// Calls `work` with leaves of `each` rows, alternately sealed and plain.
fn with_leaves<T>(
    schema: &Schema,
    rows: &[Vec<Value>],
    each: usize,
    work: impl FnOnce(&[LeafView<'_>]) -> T,
) -> T {
    let pages: Vec<Page> = rows
        .chunks(each)
        .map(|rows| leaf_of(schema, rows))
        .collect();
    let plain: Vec<LeafRef<'_>> = pages
        .iter()
        .map(|page| LeafRef::new(page).unwrap())
        .collect();
    let bytes = pages.iter().map(|page| seal_with(page, Compression::Never));
    let bytes: Vec<Vec<u8>> = bytes.collect();
    let sealed = bytes
        .iter()
        .map(|bytes| SealedRef::new(bytes, PageId(1)).unwrap());
    let sealed: Vec<SealedRef<'_>> = sealed.collect();
    let leaves = plain.iter().zip(&sealed).enumerate();
    let leaves = leaves.map(|(at, (plain, sealed))| match at % 2 {
        0 => LeafView::Sealed(sealed),
        _ => LeafView::Plain(plain),
    });
    work(&leaves.collect::<Vec<_>>())
}

fn numbers(count: i64) -> Vec<Vec<Value>> {
    let row = |n| {
        let text = Value::Text(format!("t{}", n % 3));
        vec![
            Value::Int(n),
            text,
            Value::Null,
            Value::Int(n % 7),
            Value::Int(n),
        ]
    };
    (0..count).map(row).collect()
}

fn largest(schema: &Schema, name: &str) -> Job {
    let function = AggregateFunction::Max;
    let of = Some(Expr::column(name));
    let output = Output::Groups {
        keys: Vec::new(),
        aggregates: vec![("m".to_owned(), Aggregate { function, of })],
    };
    let (filter, semi) = (Vec::new(), Vec::new());
    let plan = Plan {
        filter,
        semi,
        output,
    };
    Job::new(plan.bind(schema).unwrap(), None, 1 << 30)
}

#[test]
fn leaves_are_cut_into_runs_of_the_same_columns() {
    let schemas = [schema(true), schema(false)];
    with_leaves(&schemas[0], &numbers(400), 200, |leaves| {
        let leaves = leaves.repeat(30);
        assert_eq!(LeafRun::cut(&leaves), [0..21, 21..42, 42..60]);
        let alone = LeafRun::cut(&leaves[..1]);
        assert_eq!(alone.first(), Some(&(0..1)));
        assert_eq!(alone.len(), 1);
        assert!(LeafRun::cut(&[]).is_empty());
        let without: Vec<Vec<Value>> = numbers(1)
            .into_iter()
            .map(|row| [&row[..1], &row[2..]].concat())
            .collect();
        with_leaves(&schemas[1], &without, 1, |other| {
            let mixed = [&leaves[..3], &other[..1], &leaves[..2]].concat();
            assert_eq!(LeafRun::cut(&mixed), [0..3, 3..4, 4..6]);
            let run = LeafRun::new(&leaves[..3]).unwrap();
            let job = largest(&schemas[1], "id");
            assert!(
                run.is_prepared_for(&job) && !run.serves(&job),
                "of another schema"
            );
            assert_eq!(run.make(&job, &leaves[..3]), 0);
        });
    });
}

/// If the matching rows are contiguous, a run scans no more rows than a leaf-by-leaf scan.
#[test]
fn leaves_of_a_run_are_left_out_by_their_zones() {
    let (schema, rows) = (schema(true), numbers(1_200));
    let id = || Expr::column("id");
    for (low, high, leaves) in [(-5, -1, 0), (300, 300, 1), (140, 460, 4), (1_190, 2_000, 1)] {
        let filter = vec![
            id().compare(Comparison::Ge, Expr::int(low)),
            id().compare(Comparison::Le, Expr::int(high)),
        ];
        let plan = Plan {
            filter,
            ..plan(&["text"], 0)
        };
        let job = Arc::new(Job::new(plan.bind(&schema).unwrap(), None, 1 << 30));
        let mut together = Partial::new(job.clone());
        with_leaves(&schema, &rows, 150, |leaves| {
            let run = LeafRun::new(leaves).unwrap();
            run.make(&job, leaves);
            together.fold_run(&run, &mut no_long).unwrap();
        });
        let counters = together.counters;
        assert_eq!((counters.pages, counters.pages_skipped), (8, 8 - leaves));
        assert_eq!(counters.rows_scanned, leaves * 150);
        let wanted = rows
            .iter()
            .filter(|row| matches!(row[0], Value::Int(id) if id >= low && id <= high));
        assert_eq!(counters.rows_passed, wanted.count() as u64);
    }
}

/// A run caches numbers and low-cardinality strings. Other strings are read from the leaves.
#[test]
fn runs_cache_numbers_and_repeated_strings() {
    let schema = schema(true);
    let serves = |name: &str, rows: &[Vec<Value>]| {
        let job = largest(&schema, name);
        with_leaves(&schema, rows, 150, |leaves| {
            let run = LeafRun::new(leaves).unwrap();
            assert!(!run.is_prepared_for(&job) && !run.serves(&job) && run.bytes() == 0);
            let most = run.build_bytes_max(&job);
            assert_eq!(run.make(&job, leaves), run.bytes());
            assert!(run.bytes() <= most && run.build_bytes_max(&job) == 0);
            assert!(
                run.is_prepared_for(&job) && run.make(&job, leaves) == 0,
                "made once"
            );
            run.serves(&job).then(|| run.bytes())
        })
    };
    let mut rows = numbers(1_200);
    for (name, bytes) in [
        ("id", 2_400),
        ("text", 1_200),
        ("null", 150),
        ("small", 1_200),
    ] {
        let got = serves(name, &rows).unwrap();
        assert!((bytes..bytes + 500).contains(&got), "{name}: {got}");
    }
    for (n, row) in rows.iter_mut().enumerate() {
        row[1] = Value::Text(format!("{n}"));
    }
    assert_eq!(serves("text", &rows), None);
    assert!(serves("text", &rows[..1_000]).is_some());
}

fn rows() -> impl Strategy<Value = Vec<Vec<Value>>> {
    let ends = prop_oneof![
        Just((-20i64, 20i64)),
        Just((0, 1 << 20)),
        Just((-(1 << 40), 1 << 40)),
        Just((i64::MIN, i64::MAX)),
    ];
    (ends, 0u8..3, 1usize..5).prop_flat_map(|((low, high), nulls, texts)| {
        let text = prop::sample::select(["", "a", "b", "é", "long enough"][..texts].to_vec());
        let null = prop_oneof![
            u32::from(nulls) => Just(Value::Null),
            4 => (-200i64..200).prop_map(Value::Int),
        ];
        prop::collection::vec((text, null, any::<i8>(), low..=high), 60..500).prop_map(|rows| {
            let rows = (0..).zip(rows).map(|(id, (text, null, small, any))| {
                let (text, small) = (Value::Text(text.into()), Value::Int(small.into()));
                vec![Value::Int(id), text, null, small, Value::Int(any)]
            });
            rows.collect()
        })
    })
}

fn plan(keys: &[&str], least: i64) -> Plan {
    let column = Expr::column;
    let product = |a: Expr, b: Expr| a.arithmetic(Arithmetic::Mul, b);
    let discounted = product(
        column("any"),
        Expr::int(100).arithmetic(Arithmetic::Sub, column("small")),
    );
    let inputs = [
        (AggregateFunction::Sum, Some(column("small"))),
        (AggregateFunction::Sum, Some(discounted.clone())),
        (
            AggregateFunction::Sum,
            Some(product(discounted, column("small"))),
        ),
        (AggregateFunction::Mean, Some(column("small"))),
        (AggregateFunction::Count, Some(column("any"))),
        (AggregateFunction::Len, None),
    ];
    let aggregates = (0..)
        .zip(inputs)
        .map(|(n, (function, of)): (u8, _)| (n.to_string(), Aggregate { function, of }));
    Plan {
        filter: vec![column("small").compare(Comparison::Ge, Expr::int(least))],
        semi: Vec::new(),
        output: Output::Groups {
            keys: keys
                .iter()
                .map(|name| (format!("k{name}"), column(name)))
                .collect(),
            aggregates: aggregates.collect(),
        },
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// Covers selectivities from all rows to almost none, and results both within and beyond 64 bits.
    #[test]
    fn runs_give_what_rows_give(
        rows in rows(),
        each in 40usize..200,
        least in prop::sample::select(vec![-128i64, -127, -120, -100, 0, 125]),
        keys in prop::sample::subsequence(vec!["text", "small", "null"], 0..3),
    ) {
        let schema = schema(true);
        let job = Arc::new(Job::new(plan(&keys, least).bind(&schema).unwrap(), None, 1 << 30));
        let sorted = |partial: Partial| {
            let rows = partial.finish().map_err(|error| error.to_string())?;
            let mut texts: Vec<String> = rows.iter().map(|row| format!("{row:?}")).collect();
            texts.sort();
            Ok::<_, String>(texts)
        };
        let mut one_by_one = Partial::new(job.clone());
        for row in &rows {
            one_by_one.fold_row(row, &mut no_long).unwrap();
        }
        let (mut together, mut leaf_by_leaf) = (Partial::new(job.clone()), Partial::new(job.clone()));
        let is_one = with_leaves(&schema, &rows, each, |leaves| {
            for leaf in leaves {
                match leaf {
                    LeafView::Plain(leaf) => leaf_by_leaf.fold_leaf(leaf, None, &mut no_long).unwrap(),
                    LeafView::Sealed(leaf) => leaf_by_leaf.fold_sealed(leaf, &mut no_long).unwrap(),
                    LeafView::Patched(..) => unreachable!("leaves without changes"),
                }
            }
            let run = LeafRun::new(leaves);
            let run = run.filter(|run| run.make(&job, leaves) > 0 && run.serves(&job));
            run.map(|run| together.fold_run(&run, &mut no_long).unwrap())
        });
        let expected = (one_by_one.counters.rows_passed, sorted(one_by_one));
        prop_assert_eq!(leaf_by_leaf.counters.pages, rows.len().div_ceil(each) as u64);
        if is_one.is_some() {
            prop_assert_eq!(together.counters.pages, leaf_by_leaf.counters.pages);
            prop_assert_eq!((together.counters.rows_passed, sorted(together)), expected.clone(), "as one");
        }
        prop_assert_eq!((leaf_by_leaf.counters.rows_passed, sorted(leaf_by_leaf)), expected, "leaf by leaf");
    }
}
