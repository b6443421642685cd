//! Compares page scans with row-by-row evaluation on random schemas, rows and expressions. Plain leaves, sealed leaves
//! and split row ranges must all give the same result.

use crate::batches::leaf_with;
use crate::typed;

use std::sync::Arc;

use aurora_page::{
    Column, Compression, DATE_DAYS, DataType, KeyBuf, LeafMut, LeafRef, OverflowRef, Page, PageId,
    PatchedLeaf, Schema, SealedRef, Value, encode_changes, encode_row, seal_with,
};
use aurora_scan::expr::{Arithmetic, Comparison, Expr, Kind, Literal};
use aurora_scan::{
    Aggregate, AggregateFunction, BoundPlan, Fraction, Interpolation, Job, KeySetBuilder, LeafRun,
    LeafView, Output, PageView, Partial, Plan, RowOrder, ScanError, SemiJoin, decode_row, sort_key,
    sort_rows,
};
use proptest::prelude::*;

const ID: PageId = PageId(9);
const MEMORY: usize = 1 << 30;

fn leaf_of(schema: &Schema, rows: &[Vec<Value>], delete_every: usize) -> Page {
    let mut page = leaf_with(schema, rows, 300);
    // Create dead slots, which still hold their old values.
    let mut rank = 0;
    while delete_every > 1 && rank < LeafRef::new(&page).unwrap().len() {
        LeafMut::new(&mut page).unwrap().delete(rank).unwrap();
        rank += delete_every;
    }
    page
}

fn no_long(reference: OverflowRef) -> Result<Vec<u8>, String> {
    Err(format!("{reference:?} was asked for"))
}

/// A constant that is comparable with the column. Exact numbers are perturbed, and integers may get decimal places.
fn literal_of(column: &Column) -> BoxedStrategy<Literal> {
    let data_type = column.data_type;
    (typed::value_of(data_type), -1..=1i128, 0..3u8)
        .prop_map(move |(value, by, digits)| match (value, data_type) {
            (Value::Bool(v), _) => Literal::Bool(v),
            (Value::Int(v), _) => Literal::Exact {
                unscaled: (i128::from(v) + by) * 10i128.pow(digits.into()) + i128::from(digits),
                scale: digits,
            },
            (Value::Decimal(v), DataType::Decimal { scale, .. }) => Literal::Exact {
                unscaled: v.saturating_add(by),
                scale,
            },
            (Value::Float32(v), _) => Literal::Float(v.into()),
            (Value::Float64(v), _) => Literal::Float(v),
            (Value::Date(v), _) => Literal::Date(v),
            (Value::Time(v), _) => Literal::Time(v),
            (Value::Timestamp(us), DataType::Timestamp { zoned }) => {
                Literal::Timestamp { us, zoned }
            }
            (Value::Text(v), _) => Literal::Text(v),
            (Value::Bytes(v), _) => Literal::Bytes(v),
            (Value::Uuid(v), _) => Literal::Uuid(v),
            _ => Literal::Null,
        })
        .boxed()
}

pub(crate) fn comparison() -> impl Strategy<Value = Comparison> {
    prop::sample::select(vec![
        Comparison::Eq,
        Comparison::Ne,
        Comparison::Lt,
        Comparison::Le,
        Comparison::Gt,
        Comparison::Ge,
    ])
}

fn condition(schema: &Schema) -> BoxedStrategy<Expr> {
    let columns = schema.columns().to_vec();
    let simple = prop::sample::select(columns).prop_flat_map(|column| {
        let name = column.name.clone();
        let list = prop::collection::vec(literal_of(&column), 0..4);
        (
            comparison(),
            literal_of(&column),
            list,
            0..7u8,
            any::<bool>(),
        )
            .prop_map(move |(comparison, literal, list, which, mirrored)| {
                let (column, literal) = (Expr::column(name.clone()), Expr::Literal(literal));
                match which {
                    0 => Expr::IsNull(Arc::new(column)),
                    1 => Expr::In(Arc::new(column), list.into()),
                    2 => Expr::Not(Arc::new(column.compare(comparison, literal))),
                    3 => Expr::Not(Arc::new(Expr::In(Arc::new(column), list.into()))),
                    _ if mirrored => literal.compare(comparison, column),
                    _ => column.compare(comparison, literal),
                }
            })
    });
    simple
        .prop_recursive(2, 4, 2, |inner| {
            (inner.clone(), inner, 0..4u8).prop_map(|(a, b, which)| match which {
                0 => a.and(b),
                1 => a.or(b),
                2 => Expr::Not(Arc::new(a.and(b))),
                _ => Expr::Not(Arc::new(a.or(b))),
            })
        })
        .boxed()
}

fn value_expr(schema: &Schema) -> BoxedStrategy<Expr> {
    let columns = schema.columns().to_vec();
    let leaf = prop::sample::select(columns).prop_map(|column| Expr::column(column.name));
    let constant = (-3..100i128, 0..3u8)
        .prop_map(|(unscaled, scale)| Expr::Literal(Literal::Exact { unscaled, scale }));
    prop_oneof![4 => leaf, 1 => constant]
        .prop_recursive(2, 6, 2, |inner| {
            let operator = prop::sample::select(vec![
                Arithmetic::Add,
                Arithmetic::Sub,
                Arithmetic::Mul,
                Arithmetic::Mod,
                Arithmetic::FloorDiv,
            ]);
            (operator, inner.clone(), inner).prop_map(|(o, a, b)| a.arithmetic(o, b))
        })
        .boxed()
}

fn share(of: f64) -> Fraction {
    Fraction::new(of).unwrap()
}

fn function() -> impl Strategy<Value = AggregateFunction> {
    prop::sample::select(vec![
        AggregateFunction::Len,
        AggregateFunction::Count,
        AggregateFunction::Sum,
        AggregateFunction::Min,
        AggregateFunction::Max,
        AggregateFunction::Mean,
        AggregateFunction::CountDistinct,
        AggregateFunction::Variance,
        AggregateFunction::StdDev,
        AggregateFunction::ApproxDistinct,
        AggregateFunction::Quantile(share(0.3), Interpolation::Linear),
        AggregateFunction::Quantile(share(0.9), Interpolation::Nearest),
        AggregateFunction::ApproxQuantile(share(0.5)),
    ])
}

#[derive(Debug, Clone)]
struct Case {
    schema: Schema,
    rows: Vec<Vec<Value>>,
    filter: Vec<Expr>,
    keys: Vec<Expr>,
    aggregates: Vec<(AggregateFunction, Expr)>,
    delete_every: usize,
    semi: Vec<Semi>,
}

/// A semi-join whose keys are taken from some of the test's own rows.
#[derive(Debug, Clone)]
struct Semi {
    columns: Vec<prop::sample::Index>,
    rows: Vec<prop::sample::Index>,
    anti: bool,
    /// Whether a Bloom filter is pushed down.
    filter: bool,
}

fn semi() -> impl Strategy<Value = Semi> {
    let indexes = |len| prop::collection::vec(any::<prop::sample::Index>(), len);
    (indexes(1..3), indexes(0..6), any::<bool>(), any::<bool>()).prop_map(
        |(columns, rows, anti, filter)| Semi {
            columns,
            rows,
            anti,
            filter,
        },
    )
}

fn case() -> impl Strategy<Value = Case> {
    typed::schema(6).prop_flat_map(|schema| {
        // Draw values from a small pool, to get dictionaries, duplicate keys and constant columns.
        let rows = prop::collection::vec(typed::row(&schema), 1..12).prop_flat_map(|pool| {
            let picked = prop::collection::vec(
                prop::collection::vec(any::<prop::sample::Index>(), 6),
                0..120,
            );
            picked.prop_map(move |picks| {
                picks
                    .iter()
                    .map(|pick| {
                        (0..pool[0].len())
                            .map(|column| pool[pick[column].index(pool.len())][column].clone())
                            .collect()
                    })
                    .collect::<Vec<Vec<Value>>>()
            })
        });
        (
            rows,
            prop::collection::vec(condition(&schema), 0..3),
            prop::collection::vec(value_expr(&schema), 0..3),
            prop::collection::vec((function(), value_expr(&schema)), 0..4),
            prop::sample::select(vec![0usize, 2, 5]),
            prop::collection::vec(semi(), 0..2),
            Just(schema),
        )
            .prop_map(
                |(rows, filter, keys, aggregates, delete_every, semi, schema)| Case {
                    schema,
                    rows,
                    filter,
                    keys,
                    aggregates,
                    delete_every,
                    semi,
                },
            )
    })
}

impl Case {
    /// Builds the plan, omitting expressions that fail type checking.
    fn plan(&self, grouped: bool) -> Option<BoundPlan> {
        let binds = |expr: &&Expr| {
            expr.bind(&self.schema)
                .is_ok_and(|bound| bound.data_type().is_some())
        };
        let filter = self
            .filter
            .iter()
            .filter(|expr| {
                expr.bind(&self.schema)
                    .is_ok_and(|bound| bound.expect_condition().is_ok())
            })
            .cloned()
            .collect();
        let keys: Vec<(String, Expr)> = self
            .keys
            .iter()
            .filter(binds)
            .enumerate()
            .map(|(index, expr)| (format!("k{index}"), expr.clone()))
            .collect();
        let output = if grouped {
            let one = |index: usize, function, of: Option<Expr>| {
                (format!("a{index}"), Aggregate { function, of })
            };
            let mut aggregates = vec![one(0, AggregateFunction::Len, None)];
            for (function, of) in &self.aggregates {
                let more = one(aggregates.len(), *function, Some(of.clone()));
                let alone = Output::Groups {
                    keys: Vec::new(),
                    aggregates: vec![more.clone()],
                };
                let plan = Plan {
                    filter: Vec::new(),
                    semi: Vec::new(),
                    output: alone,
                };
                if plan.bind(&self.schema).is_ok() {
                    aggregates.push(more);
                }
            }
            Output::Groups { keys, aggregates }
        } else if keys.is_empty() {
            return None;
        } else {
            Output::Rows(keys)
        };
        let semi = self.semi.iter().map(|semi| self.join(semi)).collect();
        Some(
            Plan {
                filter,
                semi,
                output,
            }
            .bind(&self.schema)
            .unwrap(),
        )
    }

    fn join(&self, semi: &Semi) -> SemiJoin {
        let columns = self.schema.columns();
        let picked = semi.columns.iter().map(|index| index.index(columns.len()));
        let picked: Vec<usize> = picked.collect();
        let kinds = picked
            .iter()
            .map(|column| Kind::of(columns[*column].data_type));
        let mut keys = KeySetBuilder::new(kinds.map(|kind| (kind, kind)).collect(), MEMORY);
        for row in semi.rows.iter().filter(|_| !self.rows.is_empty()) {
            let row = &self.rows[row.index(self.rows.len())];
            keys.add(picked.iter().map(|column| row[*column].as_ref()))
                .unwrap();
        }
        let names = picked.iter().map(|column| columns[*column].name.clone());
        SemiJoin {
            on: names.map(Expr::column).collect(),
            anti: semi.anti,
            keys: Arc::new(keys.finish(if semi.filter { 0 } else { MEMORY })),
        }
    }
}

/// The result in a canonical order, for comparison.
fn sorted(partial: Result<Partial, ScanError>) -> Result<Vec<String>, String> {
    let rows = partial
        .and_then(Partial::finish)
        .map_err(|error| match error {
            // The execution path determines which failing row is reached first.
            ScanError::Eval { .. } => "eval".to_owned(),
            other => other.to_string(),
        })?;
    let mut texts: Vec<String> = rows.iter().map(|row| format!("{row:?}")).collect();
    texts.sort();
    Ok(texts)
}

fn fold(
    job: &Arc<Job>,
    with: impl FnOnce(&mut Partial) -> Result<(), ScanError>,
) -> Result<Partial, ScanError> {
    let mut partial = Partial::new(job.clone());
    with(&mut partial)?;
    Ok(partial)
}

/// Combines the leaves into a run, if a run can hold every column that the plan reads.
fn run_of(job: &Job, leaves: &[LeafView<'_>]) -> Option<LeafRun> {
    let run = LeafRun::new(leaves)?;
    assert!(!run.is_prepared_for(job) || job.plan().columns().is_empty());
    assert_eq!(run.make(job, leaves), run.bytes());
    assert!(run.is_prepared_for(job));
    run.serves(job).then_some(run)
}

/// Applies random inserts, deletes, truncations and updates to a sealed leaf. Returns the patched leaf and its rows.
fn patched_of(
    schema: &Schema,
    sealed: &SealedRef<'_>,
    changes: &[(u8, usize, Vec<Value>)],
) -> (PatchedLeaf, Vec<Vec<Value>>) {
    let mut leaf = PatchedLeaf::new(sealed.clone().into_owned(), changes.len()).unwrap();
    for (which, at, row) in changes {
        let (len, bytes) = (leaf.len(), encode_row(schema, row));
        let at = at % (len + 1);
        // A failed change leaves the leaf unusable, so apply it to a clone.
        let mut next = leaf.clone();
        let done = match which {
            0 => next.insert(at, [&bytes[..]]),
            1 => next.delete(at),
            2 => next.truncate(len - len.min(at % 3)),
            _ => {
                let is_key = |column: u16| schema.key().iter().any(|part| part.column == column);
                let changes = (0u16..).zip(row.iter().cloned());
                let changes: Vec<_> = changes.filter(|(column, _)| !is_key(*column)).collect();
                next.update(at, &encode_changes(schema, &changes))
            }
        };
        if done.is_ok() {
            leaf = next;
        }
    }
    let page = leaf.unseal().unwrap();
    let plain = LeafRef::new(&page).unwrap();
    let rows = (0..plain.len()).map(|rank| plain.row(rank)).collect();
    (leaf, rows)
}

/// Folds a page in three parts and spills after each, then merges the spilled groups in hash order.
fn spill_and_reload(job: &Arc<Job>, leaf: &LeafRef<'_>) -> Result<Partial, ScanError> {
    let mut given: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
    let mut partial = Partial::new(job.clone());
    let cuts = [0, leaf.len() / 3, leaf.len() / 2, leaf.len()];
    for cut in cuts.windows(2) {
        partial.fold_leaf(leaf, Some(cut[0]..cut[1]), &mut no_long)?;
        if partial.is_over(0) {
            partial.drain_encoded(|hash, row| {
                given.push((hash.to_vec(), row.to_vec()));
                Ok::<(), ScanError>(())
            })?;
        }
    }
    given.sort();
    partial.merge_encoded_groups(given.iter().map(|(_, row)| &row[..]))?;
    for (_, row) in &given {
        let cut = Partial::new(job.clone()).merge_encoded_groups([&row[..row.len() - 1]]);
        assert!(cut.is_err(), "a group that is cut off is none");
    }
    Ok(partial)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn pages_give_what_rows_give(case in case(), grouped in prop::bool::weighted(0.8)) {
        let Some(plan) = case.plan(grouped) else { return Ok(()) };
        let job = Arc::new(Job::new(plan, None, MEMORY));
        let page = leaf_of(&case.schema, &case.rows, case.delete_every);
        let leaf = LeafRef::new(&page).unwrap();
        let rows: Vec<Vec<Value>> = (0..leaf.len()).map(|rank| leaf.row(rank)).collect();
        let expected = sorted(fold(&job, |partial| {
            rows.iter().try_for_each(|row| partial.fold_row(row, &mut no_long))
        }));
        let plain = sorted(fold(&job, |partial| partial.fold_leaf(&leaf, None, &mut no_long)));
        prop_assert_eq!(&plain, &expected, "plain");
        let bytes = seal_with(&page, Compression::Never);
        let sealed = SealedRef::new(&bytes, ID).unwrap();
        let packed = sorted(fold(&job, |partial| partial.fold_sealed(&sealed, &mut no_long)));
        prop_assert_eq!(&packed, &expected, "sealed");
        let leaves = [LeafView::Plain(&leaf), LeafView::Sealed(&sealed)];
        if let Some(run) = run_of(&job, &leaves) {
            let one_by_one = sorted(fold(&job, |partial| {
                rows.iter().chain(&rows).try_for_each(|row| partial.fold_row(row, &mut no_long))
            }));
            let together = sorted(fold(&job, |partial| partial.fold_run(&run, &mut no_long)));
            prop_assert_eq!(&together, &one_by_one, "plain and sealed in one run");
        }
        let middle = leaf.len() / 3;
        let parts = sorted((|| {
            let mut first = fold(&job, |partial| partial.fold_leaf(&leaf, Some(middle..leaf.len()), &mut no_long))?;
            let second = fold(&job, |partial| partial.fold_leaf(&leaf, Some(0..middle), &mut no_long))?;
            first.merge(second)?;
            Ok(first)
        })());
        prop_assert_eq!(&parts, &expected, "in two parts");
        if grouped && !case.keys.is_empty() {
            let spilled = sorted(spill_and_reload(&job, &leaf));
            prop_assert_eq!(&spilled, &expected, "given away and taken back");
        }
        for view in [PageView::Leaf(&leaf), PageView::Sealed(&sealed)] {
            let Ok(passing) = job.passing_ranks(&view, 0..leaf.len(), &mut no_long) else {
                continue;
            };
            let passes: Result<Vec<bool>, _> = rows.iter().map(|row| job.passes(row, &mut no_long)).collect();
            if let Ok(passes) = passes {
                let expected: Vec<usize> = (0..rows.len()).filter(|rank| passes[*rank]).collect();
                prop_assert_eq!(passing, expected);
            }
        }
    }
}

/// The sort keys of rows. In these, 0 equals -0 and all NaNs are equal.
fn sort_keys(job: &Job, rows: &[Vec<Value>]) -> Vec<KeyBuf> {
    let order = job.order().unwrap();
    let key = |row: &Vec<Value>| {
        let mut key = KeyBuf::new();
        sort_key(row, &order.by, job.types(), &mut key);
        key
    };
    rows.iter().map(key).collect()
}

fn changed_case() -> impl Strategy<Value = (Case, Vec<(u8, usize, Vec<Value>)>)> {
    case().prop_flat_map(|case| {
        let row = typed::row(&case.schema);
        let changes = prop::collection::vec((0..7u8, 0..400usize, row), 0..9);
        (Just(case), changes)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    /// Scans the patched leaf alone, and in a run together with the original leaf.
    #[test]
    fn patched_pages_give_what_their_rows_give(
        (case, changes) in changed_case(),
        grouped in prop::bool::weighted(0.8),
        limit in 1..20usize,
    ) {
        let Some(plan) = case.plan(grouped) else { return Ok(()) };
        let job = Arc::new(Job::new(plan, None, MEMORY));
        let page = leaf_of(&case.schema, &case.rows, case.delete_every);
        let bytes = seal_with(&page, Compression::Never);
        let sealed = SealedRef::new(&bytes, ID).unwrap();
        let (leaf, rows) = patched_of(&case.schema, &sealed, &changes);
        let patches = LeafRef::new(leaf.patches()).unwrap();
        let each = |partial: &mut Partial, rows: &[Vec<Value>]| {
            rows.iter().try_for_each(|row| partial.fold_row(row, &mut no_long))
        };

        let patched = fold(&job, |partial| partial.fold_patched(&leaf, &patches, &mut no_long));
        if let Ok(partial) = &patched {
            let counters = partial.counters;
            prop_assert_eq!((counters.pages, counters.pages_sealed, counters.pages_patched), (1, 0, 1));
            let is_skipped = counters.rows_scanned == 0 && !rows.is_empty();
            prop_assert_eq!(counters.pages_skipped, u64::from(is_skipped));
            prop_assert!(counters.rows_scanned <= rows.len() as u64);
        }
        prop_assert_eq!(sorted(patched), sorted(fold(&job, |partial| each(partial, &rows))), "with patches");

        let leaves = [LeafView::Patched(&leaf, &patches), LeafView::Sealed(&sealed)];
        if let Some(run) = run_of(&job, &leaves) {
            let plain = LeafRef::new(&page).unwrap();
            let before: Vec<Vec<Value>> = (0..plain.len()).map(|rank| plain.row(rank)).collect();
            let one_by_one = fold(&job, |partial| {
                each(partial, &rows)?;
                each(partial, &before)
            });
            let together = fold(&job, |partial| partial.fold_run(&run, &mut no_long));
            prop_assert_eq!(sorted(together), sorted(one_by_one), "in a run");
        }

        if !grouped {
            let by = (0..job.types().len()).map(|column| (column, column % 2 == 1)).collect();
            let order = Some(RowOrder { by, limit: Some(limit) });
            let job = Arc::new(Job::new(case.plan(false).unwrap(), order, MEMORY));
            let patched = fold(&job, |partial| partial.fold_patched(&leaf, &patches, &mut no_long));
            let one_by_one = fold(&job, |partial| each(partial, &rows));
            if let (Ok(patched), Ok(one_by_one)) = (patched, one_by_one) {
                let (got, expected) = (patched.finish().unwrap(), one_by_one.finish().unwrap());
                prop_assert_eq!(sort_keys(&job, &got), sort_keys(&job, &expected), "the first rows");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    /// Spilled rows sort correctly by their keys, with and without a limit.
    #[test]
    fn spilled_rows_keep_their_sort_order(
        case in case(),
        by in prop::collection::vec((any::<prop::sample::Index>(), any::<bool>()), 1..3),
        limit in prop::option::of(0..40usize),
    ) {
        let Some(plan) = case.plan(false) else { return Ok(()) };
        let columns = plan.output().columns().len();
        let by = by.iter().map(|(column, descending)| (column.index(columns), *descending));
        // Break ties with all columns, because the order of tied rows is unspecified.
        let by = by.chain((0..columns).map(|column| (column, false))).collect();
        let job = Arc::new(Job::new(plan, Some(RowOrder { by, limit }), MEMORY));
        let page = leaf_of(&case.schema, &case.rows, case.delete_every);
        let leaf = LeafRef::new(&page).unwrap();
        let Ok(whole) = fold(&job, |partial| partial.fold_leaf(&leaf, None, &mut no_long)) else { return Ok(()) };

        let mut given = Vec::new();
        let mut partial = Partial::new(job.clone());
        for cut in [0, leaf.len() / 3, leaf.len() / 2, leaf.len()].windows(2) {
            partial.fold_leaf(&leaf, Some(cut[0]..cut[1]), &mut no_long).unwrap();
            partial.drain_encoded(|key, row| {
                given.push((key.to_vec(), given.len(), row.to_vec()));
                Ok::<(), ScanError>(())
            }).unwrap();
            prop_assert_eq!((partial.buffered_row_count(), partial.bytes()), (0, 0));
        }
        given.sort();
        let rows = given.iter().take(limit.unwrap_or(usize::MAX));
        let rows: Vec<Vec<Value>> = rows.map(|(_, _, row)| decode_row(job.types().iter().copied(), row).unwrap()).collect();
        prop_assert_eq!(sort_keys(&job, &rows), sort_keys(&job, &whole.finish().unwrap()));
    }
}

fn numbers(count: i64) -> (Schema, Page) {
    let schema = typed_schema();
    let rows: Vec<Vec<Value>> = (0..count)
        .map(|n| {
            vec![
                Value::Int(n),
                Value::Int(n % 7),
                Value::Text(format!("t{}", n % 3)),
            ]
        })
        .collect();
    let page = leaf_of(&schema, &rows, 0);
    (schema, page)
}

fn typed_schema() -> Schema {
    let column = |id: u16, name: &str, data_type| Column::new(id, name, data_type, false);
    let columns = vec![
        column(1, "id", DataType::Int64),
        column(2, "n", DataType::Int32),
        column(3, "t", DataType::Text),
    ];
    Schema::keyed_by_first(1, columns).unwrap()
}

/// Aggregates return positive zero, regardless of the order in which 0.0 and -0.0 are scanned.
#[test]
fn zeros_give_one_answer_in_whatever_order() {
    let column = |id, name: &str, data_type| Column::new(id, name, data_type, false);
    let columns = vec![
        column(1, "id", DataType::Int64),
        column(2, "x", DataType::Float64),
    ];
    let schema = Schema::keyed_by_first(1, columns).unwrap();
    let row = |id, x| vec![Value::Int(id), Value::Float64(x)];
    let functions = [
        AggregateFunction::Sum,
        AggregateFunction::Min,
        AggregateFunction::Max,
        AggregateFunction::Mean,
        AggregateFunction::Variance,
        AggregateFunction::Quantile(share(0.0), Interpolation::Lower),
        AggregateFunction::Quantile(share(0.5), Interpolation::Linear),
        AggregateFunction::Quantile(share(1.0), Interpolation::Higher),
        AggregateFunction::ApproxQuantile(share(0.0)),
        AggregateFunction::ApproxQuantile(share(1.0)),
    ];
    let of = Some(Expr::column("x"));
    let aggregates = functions.map(|function| {
        let of = of.clone();
        (format!("{function:?}"), Aggregate { function, of })
    });
    let plan = Plan {
        filter: Vec::new(),
        semi: Vec::new(),
        output: Output::Groups {
            keys: Vec::new(),
            aggregates: aggregates.into(),
        },
    };
    for (first, second) in [(0.0, -0.0), (-0.0, 0.0), (-0.0, -0.0)] {
        let page = leaf_of(&schema, &[row(1, first), row(2, second)], 0);
        let job = Arc::new(Job::new(plan.bind(&schema).unwrap(), None, MEMORY));
        let mut partial = Partial::new(job);
        let leaf = LeafRef::new(&page).unwrap();
        partial.fold_leaf(&leaf, None, &mut no_long).unwrap();
        let results = partial.finish().unwrap().remove(0);
        for (function, result) in functions.iter().zip(results) {
            let told = format!("{function:?} of {first:?} and {second:?}: {result:?}");
            assert!(
                matches!(result, Value::Float64(x) if x.to_bits() == 0),
                "{told}"
            );
        }
    }
}

/// Like row-by-row evaluation, page scans reject out-of-range dates and format a float32 with its shortest digits.
#[test]
fn pages_refuse_dates_and_shorten_floats_as_rows_do() {
    let column = |id, name: &str, data_type| Column::new(id, name, data_type, false);
    let columns = vec![
        column(1, "day", DataType::Date),
        column(2, "x", DataType::Float32),
    ];
    let schema = Schema::keyed_by_first(1, columns).unwrap();
    let last = *DATE_DAYS.end();
    let days = last - 40..=last;
    let rows: Vec<Vec<Value>> = days
        .map(|day| vec![Value::Date(day), Value::Float32(0.1)])
        .collect();
    let page = leaf_of(&schema, &rows, 0);
    let bytes = seal_with(&page, Compression::Never);
    let leaf = LeafRef::new(&page).unwrap();
    let sealed = SealedRef::new(&bytes, ID).unwrap();
    let later = |by| Expr::column("day").arithmetic(Arithmetic::Add, Expr::int(by));
    let text = Expr::Cast(Arc::new(Expr::column("x")), DataType::Text);
    for (expr, expected) in [
        (later(0), Ok(Value::Date(last))),
        (later(1), Err("eval".to_owned())),
        (text, Ok(Value::Text("0.1".into()))),
    ] {
        let largest = Aggregate {
            function: AggregateFunction::Max,
            of: Some(expr),
        };
        let plan = Plan {
            filter: Vec::new(),
            semi: Vec::new(),
            output: Output::Groups {
                keys: Vec::new(),
                aggregates: vec![("largest".into(), largest)],
            },
        };
        let job = Arc::new(Job::new(plan.bind(&schema).unwrap(), None, MEMORY));
        let expected = expected.map(|value| vec![format!("{:?}", [value])]);
        let one_by_one = fold(&job, |partial| {
            rows.iter()
                .try_for_each(|row| partial.fold_row(row, &mut no_long))
        });
        assert_eq!(sorted(one_by_one), expected, "rows");
        let plain = fold(&job, |partial| partial.fold_leaf(&leaf, None, &mut no_long));
        assert_eq!(sorted(plain), expected, "plain");
        let packed = fold(&job, |partial| partial.fold_sealed(&sealed, &mut no_long));
        assert_eq!(sorted(packed), expected, "sealed");
    }
}

#[test]
fn zone_maps_skip_pages_that_cannot_pass() {
    let (schema, page) = numbers(200);
    let bytes = seal_with(&page, Compression::Never);
    let sealed = SealedRef::new(&bytes, ID).unwrap();
    let leaf = LeafRef::new(&page).unwrap();
    let count = |condition: Expr| {
        let plan = Plan {
            filter: vec![condition],
            semi: Vec::new(),
            output: Output::Groups {
                keys: Vec::new(),
                aggregates: vec![(
                    "n".into(),
                    Aggregate {
                        function: AggregateFunction::Len,
                        of: None,
                    },
                )],
            },
        };
        let job = Arc::new(Job::new(plan.bind(&schema).unwrap(), None, MEMORY));
        let mut partial = Partial::new(job);
        partial.fold_sealed(&sealed, &mut no_long).unwrap();
        partial.fold_leaf(&leaf, None, &mut no_long).unwrap();
        let skipped = partial.counters.pages_skipped;
        (partial.finish().unwrap()[0][0].clone(), skipped)
    };
    let id = |comparison, n| Expr::column("id").compare(comparison, Expr::int(n));
    assert_eq!(count(id(Comparison::Lt, 0)), (Value::Int(0), 2));
    assert_eq!(count(id(Comparison::Gt, 199)), (Value::Int(0), 2));
    assert_eq!(count(id(Comparison::Ge, 199)), (Value::Int(2), 0));
    assert_eq!(count(id(Comparison::Eq, 1000)), (Value::Int(0), 2));
    let text = |comparison, t: &str| Expr::column("t").compare(comparison, Expr::text(t));
    assert_eq!(count(text(Comparison::Eq, "u")), (Value::Int(0), 2));
    assert_eq!(count(text(Comparison::Eq, "t1")), (Value::Int(134), 0));
    assert_eq!(count(text(Comparison::Lt, "t")), (Value::Int(0), 2));
    assert_eq!(count(text(Comparison::Lt, "t0")), (Value::Int(0), 0));
}

#[test]
fn the_first_rows_are_those_of_a_full_sort() {
    let (schema, page) = numbers(300);
    let leaf = LeafRef::new(&page).unwrap();
    let plan = Plan {
        filter: Vec::new(),
        semi: Vec::new(),
        output: Output::Rows(vec![
            ("n".into(), Expr::column("n")),
            ("id".into(), Expr::column("id")),
        ]),
    };
    let run = |order: Option<RowOrder>| {
        let job = Arc::new(Job::new(plan.bind(&schema).unwrap(), order, MEMORY));
        let mut partial = Partial::new(job);
        for _ in 0..12 {
            partial.fold_leaf(&leaf, None, &mut no_long).unwrap();
        }
        partial.finish().unwrap()
    };
    let by = vec![(0, true), (1, false)];
    let mut all = run(None);
    sort_rows(&mut all, &by);
    all.truncate(50);
    let limit = Some(50);
    assert_eq!(run(Some(RowOrder { by, limit })), all);
}

#[test]
fn memory_is_bounded() {
    let (schema, page) = numbers(300);
    let plan = |output| Plan {
        filter: Vec::new(),
        semi: Vec::new(),
        output,
    };
    let leaf = LeafRef::new(&page).unwrap();
    let id = || vec![("id".to_owned(), Expr::column("id"))];
    // An aggregate without keys cannot spill.
    let distinct = Output::Groups {
        keys: Vec::new(),
        aggregates: vec![(
            "n".to_owned(),
            Aggregate {
                function: AggregateFunction::CountDistinct,
                of: Some(Expr::column("id")),
            },
        )],
    };
    let distinct = plan(distinct).bind(&schema).unwrap();
    let error = Partial::new(Arc::new(Job::new(distinct, None, 1_000)))
        .fold_leaf(&leaf, None, &mut no_long)
        .unwrap_err();
    assert!(matches!(error, ScanError::Memory { limit: 1_000, got } if got > 1_000));
    let groups = plan(Output::Groups {
        keys: id(),
        aggregates: Vec::new(),
    });
    let groups = Arc::new(Job::new(groups.bind(&schema).unwrap(), None, 5_000));
    let mut partial = Partial::new(groups);
    partial.fold_leaf(&leaf, None, &mut no_long).unwrap();
    assert!(partial.is_over(5_000), "{}", partial.bytes());
    let mut given = 0;
    let gave = partial.drain_encoded(|_, _| -> Result<(), ScanError> {
        given += 1;
        Ok(())
    });
    assert_eq!((gave, given, partial.is_over(0)), (Ok(()), 300, false));
}
