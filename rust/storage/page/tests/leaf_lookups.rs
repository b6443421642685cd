//! Checks searches in large leaves, and in their excerpts, against a sorted list of keys.

use crate::{common, typed};

use aurora_page::*;
use proptest::prelude::*;

/// A leaf with as many of the rows as fit, inserted in the order given, and their sorted keys.
fn filled(schema: &Schema, rows: &[Vec<Value>]) -> (Page, Vec<KeyBuf>) {
    let mut page = common::leaf(schema, 64 << 10, rows.len().max(1) as u16);
    let mut keys: Vec<KeyBuf> = Vec::new();
    for row in rows {
        if let Ok(key) = encode_key(schema, row)
            && let Err(rank) = keys.binary_search(&key)
            && (LeafMut::new(&mut page)
                .unwrap()
                .insert(rank, &encode_row(schema, row)))
            .is_ok()
        {
            keys.insert(rank, key);
        }
    }
    page.stamp(VolumeId(3), Lsn(8));
    page.stamp(VolumeId(3), Lsn(9));
    (page, keys)
}

/// Searches for every prefix of each key, and for the keys next to it.
fn check_searches(page: &Page, keys: &[KeyBuf]) {
    let leaf = LeafRef::new(page).unwrap();
    let check = |key: &[u8]| {
        let expected = keys.binary_search_by(|other| other[..].cmp(key));
        assert_eq!(leaf.search(key), expected, "{key:02x?}");
    };
    for key in keys {
        for end in 1..=key.len().min(40) {
            for change in [0, 1, u8::MAX] {
                let mut near = key[..end].to_vec();
                near[end - 1] = near[end - 1].wrapping_add(change);
                check(&near);
            }
        }
        check(key);
        check(&[&key[..], &[0]].concat());
    }
    check(&[]);
}

/// Returns whether the leaf could be cut.
fn check_excerpts(page: &Page, excerpt_bytes: usize) -> bool {
    let leaf = LeafRef::new(page).unwrap();
    let Some(excerpts) = leaf.excerpts(excerpt_bytes, usize::MAX) else {
        return false;
    };
    let mut rows = Vec::new();
    for excerpt in &excerpts {
        let header = |page: &Page| {
            (
                page.id(),
                page.object(),
                page.origin(),
                page.lsn(),
                page.schema_version(),
            )
        };
        assert_eq!(
            (header(excerpt), excerpt.bytes().len()),
            (header(page), excerpt_bytes)
        );
        let part = LeafRef::new(excerpt).unwrap();
        part.verify().unwrap();
        rows.extend((0..part.len()).map(|rank| part.row_bytes(rank)));
    }
    assert_eq!(
        rows,
        Vec::from_iter((0..leaf.len()).map(|rank| leaf.row_bytes(rank)))
    );
    true
}

#[test]
fn dense_and_skewed_numbers_in_every_direction() {
    let types = [DataType::Int16, DataType::Int32, DataType::Int64];
    for (parts, flags) in [
        (1, 0),
        (1, 2),
        (3, 0),
        (3, 0b1001),
        (3, 0b11_0110),
        (3, 0b11_1111),
    ] {
        let flag = |column: u16, bit: u16| flags >> (2 * column + bit) & 1 == 1;
        let column = |at: u16| {
            common::column(
                at + 1,
                &format!("c{at}"),
                types[usize::from(at + 1) % 3],
                flag(at, 0),
            )
        };
        let part = |column: u16| KeyPart {
            column,
            descending: flag(column, 1),
        };
        let schema = Schema::new(
            1,
            (0..3).map(column).collect(),
            (0..parts).map(part).collect(),
        )
        .unwrap();
        let spreads: [fn(i64) -> [i64; 3]; 3] = [
            |n| [n - 99, 0, 0],
            |n| [n * n * n, n % 3, 1],
            |n| [-4, n / 40, n % 40],
        ];
        for spread in spreads {
            let row = |n: i64| {
                let value = |at: u16| match flag(at, 0) && n % 17 == i64::from(at) {
                    true => Value::Null,
                    false => Value::Int(spread(n)[usize::from(at)]),
                };
                (0..3).map(value).collect()
            };
            let rows: Vec<Vec<Value>> = (0..200).map(|n| row(n * 77 % 200)).collect();
            let (page, keys) = filled(&schema, &rows);
            check_searches(&page, &keys);
            assert!(check_excerpts(&page, 1024));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn any_schema((schema, rows) in typed::schema(6).prop_flat_map(|schema| {
        let rows = prop::collection::vec(typed::row(&schema), 0..60);
        (Just(schema), rows)
    })) {
        let (page, keys) = filled(&schema, &rows);
        check_searches(&page, &keys);
        check_excerpts(&page, 1024);
        prop_assert!(check_excerpts(&page, 64 << 10));
    }
}
