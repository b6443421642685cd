//! Publications, as the catalog shows them.

use std::sync::Arc;

use aurora_datum::{Array, Datum, Type};
use aurora_engine::Table;
use aurora_sql_catalog::publications::{Listing, Outline, Publication, is_publishable};
use aurora_sql_catalog::{Object, column_with_id, hashed_oid, signature_oid};
use aurora_sql_syntax::parenthesized;

use super::directory::{Directory, FIRST_VIEW, Relation, named_text, with_usual_types};
use super::rows::{Declaration, Rows, relation, row};
use super::shown::Style;

pub(super) const PG_PUBLICATION: u32 = 6104;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_PUBLICATION, "pg_publication",
        "oid:oid pubname:name pubowner:oid puballtables:bool pubinsert:bool pubupdate:bool pubdelete:bool \
         pubtruncate:bool pubviaroot:bool pubgencols:\"char\"",
        |d| d.objects.publications(d.database()).map(|(object, of)| row![
            object.oid, object.name.name, object.rights.owner, of.has_all_tables, of.operations[0], of.operations[1],
            of.operations[2], of.operations[3], of.is_via_root, if of.has_generated { "s" } else { "n" },
        ]).collect()),
    relation(6237, "pg_publication_namespace", "oid:oid pnpubid:oid pnnspid:oid",
        |d| d.objects.publications(d.database()).flat_map(|(object, of)| {
            let schemas = of.schemas.iter().filter(|oid| d.objects.get(**oid).is_some());
            schemas.map(move |oid| row![signature_oid("publication", [object.oid, *oid].into_iter()), object.oid, *oid])
        }).collect()),
    relation(6106, "pg_publication_rel", "oid:oid prpubid:oid prrelid:oid prqual:text prattrs:int2vector",
        |d| tables(d).flat_map(|(of, table)| Listing::all(table).map(move |(publication, listing)| row![
            hashed_oid(table, "publication", &publication.to_string()), publication, of.oid, filter_text(table, &listing),
            listed_columns(of, table, &listing).as_deref().map(vector),
        ])).collect()),
    relation(FIRST_VIEW + 502, "pg_publication_tables",
        "pubname:name schemaname:name tablename:name attnames:name[] rowfilter:text",
        |d| d.objects.publications(d.database()).flat_map(|(object, _)| published(d, &[object])).map(|of| {
            let names = of.columns.iter().map(|number| Datum::text(of.table.attributes[number - 1].name.as_str()));
            row![
                of.publication.name.name, of.table.name.schema, of.table.name.name, Datum::from(Array::new(names.collect())),
                of.filter.as_ref().map(|text| d.with_session_constants(&d.shown_expression(text, of.table.oid, Style::Plain))),
            ]
        }).collect()),
];

fn tables(d: &Directory) -> impl Iterator<Item = (&Relation, &Arc<Table>)> {
    d.relations().filter_map(|of| Some((of, of.as_table()?)))
}

fn vector(numbers: &[usize]) -> Datum {
    Datum::vector(Type::Int2Vector, numbers.iter().map(|of| *of as i64))
}

fn filter_text(table: &Table, listing: &Listing) -> Option<String> {
    let text = named_text(table, &listing.filter.as_ref()?.text);
    Some(parenthesized(&with_usual_types(&text)))
}

/// The numbers of the columns in a column list.
fn listed_columns(relation: &Relation, table: &Table, listing: &Listing) -> Option<Vec<usize>> {
    let number = |id: &u16| {
        let name = &column_with_id(table, *id)?.name;
        Some(relation.attributes.iter().position(|of| of.name == *name)? + 1)
    };
    Some(
        listing
            .columns
            .as_ref()?
            .iter()
            .filter_map(number)
            .collect(),
    )
}

/// A table as which a publication sends changes.
struct Published<'d> {
    publication: &'d Object,
    table: &'d Relation,
    /// The stable ids of its ancestors.
    ancestors: Vec<u64>,
    columns: Vec<usize>,
    filter: Option<String>,
}

fn published_as<'d>(
    d: &'d Directory,
    (object, publication): (&'d Object, &Publication),
    (relation, table): (&'d Relation, &Arc<Table>),
) -> Option<Published<'d>> {
    if !is_publishable(table) || table.is_partitioned && !publication.is_via_root {
        return None;
    }
    let line = std::iter::successors(Some(table), |of| d.inventory.parent_table(of));
    let line = Vec::from_iter(line.map(|of| Outline::of(of)));
    let line = Vec::from_iter(&line);
    let placement = publication.place(object.oid, &line, &|of| d.objects.schema_of(of));
    let listing = placement.filter(|of| of.level == 0)?.listing;
    let usual = || {
        let all = (1..).zip(relation.attributes.iter());
        let sent = all.filter(|(_, of)| {
            of.generated_in.is_none() || publication.has_generated && !of.is_virtual
        });
        sent.map(|(number, _)| number).collect()
    };
    Some(Published {
        publication: object,
        table: relation,
        ancestors: line[1..].iter().map(|of| of.id).collect(),
        columns: (listing.and_then(|of| listed_columns(relation, table, of))).unwrap_or_else(usual),
        filter: listing.and_then(|of| filter_text(table, of)),
    })
}

/// The tables of some publications, without the partitions that one of them sends as an ancestor.
fn published<'d>(d: &'d Directory, publications: &[&'d Arc<Object>]) -> Vec<Published<'d>> {
    let mut all = Vec::new();
    for object in publications.iter().copied() {
        if let Some(publication) = object.as_publication() {
            all.extend(tables(d).filter_map(|table| published_as(d, (object, publication), table)));
        }
    }
    let ids = all.iter().filter_map(|of| of.table.as_table());
    let ids = rustc_hash::FxHashSet::from_iter(ids.map(|of| of.stable_id().0));
    all.retain(|of| !of.ancestors.iter().any(|id| ids.contains(id)));
    all
}

/// The rows of `pg_get_publication_tables`.
pub fn publication_tables<'d>(d: &'d Directory, publications: &[&'d Arc<Object>]) -> Rows {
    let all = published(d, publications).into_iter();
    all.map(|of| {
        row![
            of.publication.oid,
            of.table.oid,
            vector(&of.columns),
            of.filter
        ]
    })
    .collect()
}
