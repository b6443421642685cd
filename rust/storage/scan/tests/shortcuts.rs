//! Compares scan optimisations with row-by-row evaluation: substring search across a column's buffer, zone map
//! skipping, minimum and maximum from zone maps, the top-N cutoff, and vectorized date and time fields.

use std::sync::Arc;

use aurora_page::{
    Column, Compression, DataType, LeafMut, LeafRef, ObjectId, OverflowRef, Page, PageId, Schema,
    SealedRef, Value, encode_key, encode_row, format_leaf, leaf_capacity, leaf_layout, seal_with,
};
use aurora_scan::expr::{Comparison, Expr, Function, Literal};
use aurora_scan::{Aggregate, AggregateFunction, Job, Output, Partial, Plan, RowOrder, ZoneMap};
use proptest::prelude::*;

const PAGE_BYTES: usize = 32 * 1024;

fn no_long(reference: OverflowRef) -> Result<Vec<u8>, String> {
    Err(format!("{reference:?} was asked for"))
}

fn schema() -> Schema {
    let columns = vec![
        Column::new(0, "id", DataType::Int64, false),
        Column::new(1, "text", DataType::Text, true),
        Column::new(2, "day", DataType::Date, true),
        Column::new(3, "at", DataType::Timestamp { zoned: true }, false),
        Column::new(4, "number", DataType::Int64, false),
    ];
    Schema::keyed_by_first(1, columns).unwrap()
}

/// A leaf of rows with ascending keys.
pub(crate) fn leaf_of(schema: &Schema, id: u64, rows: &[Vec<Value>]) -> Page {
    let mut page = Page::empty(PageId(id), PAGE_BYTES);
    let capacity = leaf_capacity(schema, PAGE_BYTES, 40).unwrap().min(300);
    format_leaf(&mut page, ObjectId(1), &leaf_layout(schema, capacity)).unwrap();
    for row in rows {
        let key = encode_key(schema, row).unwrap();
        let bytes = encode_row(schema, row);
        let mut leaf = LeafMut::new(&mut page).unwrap();
        let rank = leaf.view().search(&key).unwrap_err();
        leaf.insert(rank, &bytes).unwrap();
    }
    page
}

/// Uses a tiny alphabet with one multi-byte letter, so that matches often cross the boundary between two strings.
fn text() -> impl Strategy<Value = Value> {
    prop_oneof![
        1 => Just(Value::Null),
        9 => "[abé]{0,6}".prop_map(Value::Text),
    ]
}

fn rows() -> impl Strategy<Value = Vec<Vec<Value>>> {
    let number = prop_oneof![
        -40i64..40,
        Just(i64::MIN),
        Just(i64::MAX),
        -3_000_000i64..3_000_000
    ];
    let day = prop_oneof![
        1 => Just(Value::Null),
        8 => (-800_000i32..800_000).prop_map(Value::Date),
        1 => any::<i32>().prop_map(Value::Date),
    ];
    let us = prop_oneof![
        any::<i64>(),
        -5_000_000_000_000_000i64..5_000_000_000_000_000
    ];
    let row = (text(), day, us, number);
    prop::collection::vec(row, 1..160).prop_map(|rows| {
        let rows = (0..).zip(rows).map(|(id, (text, day, us, number))| {
            vec![
                Value::Int(id),
                text,
                day,
                Value::Timestamp(us),
                Value::Int(number),
            ]
        });
        rows.collect()
    })
}

fn condition() -> impl Strategy<Value = Expr> {
    let literal = |number: i64| {
        Expr::Literal(Literal::Exact {
            unscaled: number.into(),
            scale: 0,
        })
    };
    let part = prop::sample::select(vec![
        Function::Year,
        Function::Month,
        Function::Day,
        Function::Weekday,
        Function::Quarter,
        Function::OrdinalDay,
        Function::Week,
        Function::IsoYear,
    ]);
    let time = prop::sample::select(vec![
        Function::Hour,
        Function::Minute,
        Function::Second,
        Function::Millisecond,
        Function::Microsecond,
    ]);
    let span = prop::sample::select(vec!["1d", "3w", "1mo", "5mo", "1q", "7y"]);
    let search = prop::sample::select(vec![
        Function::Like,
        Function::Ilike,
        Function::StartsWith,
        Function::EndsWith,
        Function::Contains,
        Function::Matches,
    ]);
    let comparison = prop::sample::select(vec![Comparison::Eq, Comparison::Lt, Comparison::Ge]);
    let list = prop::collection::vec(prop_oneof![-50i64..50, any::<i64>()], 1..6);
    prop_oneof![
        (search, "[abé%]{0,5}|[abÉ_%]{1,4}", any::<bool>()).prop_map(
            |(function, pattern, negated)| {
                let arguments = [Expr::column("text"), Expr::text(pattern)];
                let found = Expr::Call(function, arguments.into());
                if negated {
                    Expr::Not(Arc::new(found))
                } else {
                    found
                }
            }
        ),
        (time, comparison.clone(), 0i64..60).prop_map(move |(part, comparison, number)| {
            Expr::Call(part, [Expr::column("at")].into()).compare(comparison, literal(number))
        }),
        (
            part,
            comparison.clone(),
            any::<bool>(),
            prop_oneof![0i64..32, 1900i64..2100]
        )
            .prop_map(move |(part, comparison, day, number)| {
                let of = Expr::column(if day { "day" } else { "at" });
                Expr::Call(part, [of].into()).compare(comparison, literal(number))
            }),
        (
            span,
            any::<bool>(),
            comparison.clone(),
            -200_000i32..200_000
        )
            .prop_map(move |(span, is_day, comparison, day)| {
                let (of, least) = match is_day {
                    true => ("day", Literal::Date(day)),
                    false => (
                        "at",
                        Literal::Timestamp {
                            us: i64::from(day) * 86_400_000_000,
                            zoned: true,
                        },
                    ),
                };
                // Guard against dates outside the supported years, which cannot be truncated.
                let year = Expr::Call(Function::Year, [Expr::column(of)].into());
                let is_early = year.clone().compare(Comparison::Lt, literal(9_000));
                let is_late = year.compare(Comparison::Gt, literal(10));
                let arguments = [Expr::column(of), Expr::text(span)];
                let begins = Expr::Call(Function::Truncate, arguments.into());
                let compared = begins.compare(comparison, Expr::Literal(least));
                is_early.and(is_late).and(compared)
            }),
        (comparison, -45i64..45).prop_map(move |(comparison, number)| {
            Expr::column("number").compare(comparison, literal(number))
        }),
        list.prop_map(move |list| {
            let list = list.into_iter().map(|number| Literal::Exact {
                unscaled: number.into(),
                scale: 0,
            });
            Expr::In(Arc::new(Expr::column("number")), list.collect())
        }),
    ]
}

fn output() -> impl Strategy<Value = (Output, Option<RowOrder>)> {
    let named = |name: &str, function, of: &str| {
        let of = Some(Expr::column(of));
        (name.to_owned(), Aggregate { function, of })
    };
    let ends = Output::Groups {
        keys: Vec::new(),
        aggregates: vec![
            named("a", AggregateFunction::Min, "number"),
            named("b", AggregateFunction::Max, "number"),
            named("c", AggregateFunction::Max, "day"),
            named("d", AggregateFunction::Min, "at"),
            named("e", AggregateFunction::Max, "text"),
            named("f", AggregateFunction::Count, "number"),
        ],
    };
    let by = move |key: Expr| Output::Groups {
        keys: vec![("k".to_owned(), key)],
        aggregates: vec![named("n", AggregateFunction::Max, "id")],
    };
    let top = ((0usize..3), any::<bool>(), 1usize..5).prop_map(|(first, descending, rows)| {
        let columns = ["number", "day", "text"].map(|name| (name.to_owned(), Expr::column(name)));
        let id = ("id".to_owned(), Expr::column("id"));
        let output = Output::Rows(columns.into_iter().chain([id]).collect());
        let by = vec![(first, descending), (3, false)];
        let limit = Some(rows);
        (output, Some(RowOrder { by, limit }))
    });
    prop_oneof![
        Just((ends, None)),
        Just((by(Expr::column("number")), None)),
        prop::sample::select(vec![
            (Function::Year, "day"),
            (Function::Date, "at"),
            (Function::Hour, "at"),
        ])
        .prop_map(move |(part, of)| (by(Expr::Call(part, [Expr::column(of)].into())), None)),
        top,
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(800))]

    #[test]
    fn optimisations_do_not_change_results(
        rows in rows(),
        cuts in prop::collection::vec(any::<prop::sample::Index>(), 0..4),
        filter in prop::collection::vec(condition(), 0..3),
        (output, top) in output(),
    ) {
        let schema = schema();
        let is_top = top.is_some();
        // Repeat the rows, so that the top-N buffer fills up and sets a cutoff.
        let again = if is_top { 12 } else { 1 };
        let job = Arc::new(Job::new(Plan { filter, semi: Vec::new(), output }.bind(&schema).unwrap(), top, 1 << 30));
        let mut places: Vec<usize> = cuts.iter().map(|cut| cut.index(rows.len())).collect();
        places.extend([0, rows.len()]);
        places.sort_unstable();
        places.dedup();
        let parts = places.windows(2).map(|pair| &rows[pair[0]..pair[1]]);
        let pages: Vec<Page> = (0..).zip(parts).map(|(id, part)| leaf_of(&schema, id, part)).collect();
        let bytes: Vec<Vec<u8>> = pages.iter().map(|page| seal_with(page, Compression::Never)).collect();
        let sealed: Vec<SealedRef<'_>> = (0..).zip(&bytes).map(|(id, bytes)| SealedRef::new(bytes, PageId(id)).unwrap()).collect();

        let (mut by_row, mut by_leaf, mut by_sealed) = (Partial::new(job.clone()), Partial::new(job.clone()), Partial::new(job.clone()));
        let mut in_parts = Partial::new(job.clone());
        let zones = ZoneMap::of(&sealed).unwrap();
        for _ in 0..again {
            for row in &rows {
                by_row.fold_row(row, &mut no_long).unwrap();
            }
            for page in &pages {
                by_leaf.fold_leaf(&LeafRef::new(page).unwrap(), None, &mut no_long).unwrap();
            }
            if job.may_pass(&zones) {
                for leaf in &sealed {
                    by_sealed.fold_sealed(leaf, &mut no_long).unwrap();
                }
            } else {
                by_sealed.skip(&zones);
            }
            for leaf in &sealed {
                let mut part = Partial::new(job.clone());
                part.fold_sealed(leaf, &mut no_long).unwrap();
                in_parts.merge(part).unwrap();
            }
        }
        prop_assert_eq!(by_sealed.counters.pages, (pages.len() * again) as u64);
        prop_assert_eq!(by_sealed.counters.rows_passed, by_row.counters.rows_passed);
        let texts = |partial: Partial| {
            let rows = partial.finish().unwrap();
            let mut texts: Vec<String> = rows.iter().map(|row| format!("{row:?}")).collect();
            if !is_top {
                texts.sort();
            }
            texts
        };
        let expected = texts(by_row);
        prop_assert_eq!(&texts(by_leaf), &expected, "plain");
        prop_assert_eq!(&texts(by_sealed), &expected, "sealed");
        prop_assert_eq!(&texts(in_parts), &expected, "merged");
    }
}
