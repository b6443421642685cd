//! Which object uses which, character sets and collations.

use aurora_datum::{Datum, Type};
use aurora_sql_catalog::PG_CATALOG;
use aurora_sql_syntax::Mentions;

use super::Viewer;
use crate::system::directory::{ConstraintKind, Directory, FIRST_VIEW};
use crate::system::information_schema::{columns, has_rows, of_relation};
use crate::system::rows::{Declaration, Rows, relation, row};
use crate::system::select;
use crate::system::stored_text::present_name;

const FIRST: u32 = FIRST_VIEW + 1440;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST, "information_schema_catalog_name", "catalog_name:name", |d| vec![row![d.database()]]),
    relation(FIRST + 1, "character_sets",
        "character_set_catalog:name character_set_schema:name character_set_name:name character_repertoire:name \
         form_of_use:name default_collate_catalog:name default_collate_schema:name default_collate_name:name",
        |d| vec![row![(), (), "UTF8", "UCS", "UTF8", d.database(), PG_CATALOG, "ucs_basic"]]),
    relation(FIRST + 2, "collations",
        "collation_catalog:name collation_schema:name collation_name:name pad_attribute:varchar",
        |d| collations(d, row!["NO PAD"])),
    relation(FIRST + 3, "collation_character_set_applicability",
        "collation_catalog:name collation_schema:name collation_name:name character_set_catalog:name \
         character_set_schema:name character_set_name:name",
        |d| collations(d, row![(), (), "UTF8"])),
    relation(FIRST + 4, "column_udt_usage",
        "udt_catalog:name udt_schema:name udt_name:name table_catalog:name table_schema:name table_name:name \
         column_name:name",
        columns_of_own_types),
    relation(FIRST + 5, "constraint_table_usage",
        "table_catalog:name table_schema:name table_name:name constraint_catalog:name constraint_schema:name \
         constraint_name:name",
        |d| d.constraints().filter(|of| !matches!(of.kind, ConstraintKind::Check(..) | ConstraintKind::NotNull | ConstraintKind::Trigger | ConstraintKind::Exclusion)).filter_map(|of| {
            let used = d.relation(d.referred(of).map_or(of.table, |parent| parent.table)).filter(|used| Viewer::of(d).owns(used.oid))?;
            Some(of_relation(d, used, row![d.database(), d.relation(of.table)?.name.schema, of.name]))
        }).collect()),
    relation(FIRST + 6, "data_type_privileges",
        "object_catalog:name object_schema:name object_name:name object_type:varchar dtd_identifier:name",
        |d| columns(d).map(|(of, number, _)| of_relation(d, of, row!["TABLE", number.to_string()])).collect()),
    relation(FIRST + 7, "element_types",
        "object_catalog:name object_schema:name object_name:name object_type:varchar collection_type_identifier:name \
         data_type:varchar character_maximum_length:int4 character_octet_length:int4 character_set_catalog:name \
         character_set_schema:name character_set_name:name collation_catalog:name collation_schema:name \
         collation_name:name numeric_precision:int4 numeric_precision_radix:int4 numeric_scale:int4 \
         datetime_precision:int4 interval_type:varchar interval_precision:int4 udt_catalog:name \
         udt_schema:name udt_name:name scope_catalog:name scope_schema:name scope_name:name maximum_cardinality:int4 \
         dtd_identifier:name",
        |d| columns(d).filter_map(|(of, number, column)| {
            let ty = column.ty.element()?;
            Some(of_relation(d, of, row![
                "TABLE", number.to_string(), data_type(d, ty), d.database(), d.type_name(ty).schema, ty.name(), format!("a{number}"),
            ]))
        }).collect())
        .filling("object_catalog object_schema object_name object_type collection_type_identifier data_type udt_catalog udt_schema \
            udt_name dtd_identifier"),
    relation(FIRST + 8, "view_table_usage",
        "view_catalog:name view_schema:name view_name:name table_catalog:name table_schema:name table_name:name",
        |d| used_by_views(d, false)),
    relation(FIRST + 9, "view_column_usage",
        "view_catalog:name view_schema:name view_name:name table_catalog:name table_schema:name table_name:name \
         column_name:name",
        |d| used_by_views(d, true)),
    relation(FIRST + 10, "column_column_usage",
        "table_catalog:name table_schema:name table_name:name column_name:name dependent_column:name",
        used_by_generated_columns),
];

/// A type as the column `data_type` shows it.
pub(super) fn data_type(d: &Directory, ty: Type) -> String {
    match ty {
        Type::Array(_) => "ARRAY".to_owned(),
        _ if d.type_name(ty).schema == PG_CATALOG => ty.to_string(),
        _ => "USER-DEFINED".to_owned(),
    }
}

/// The columns whose type the current user owns. For a domain, its base type counts.
fn columns_of_own_types(d: &Directory) -> Rows {
    let viewer = Viewer::of(d);
    let all = d.all_attributes().filter(|(of, ..)| has_rows(of));
    all.filter_map(|(of, _, column)| {
        let ty = d.type_with(column.ty.oid()).unwrap_or(column.ty).base();
        viewer.owns(ty.scalar().oid()).then(|| {
            let udt = row![d.database(), d.type_name(ty).schema, ty.name()];
            [udt, of_relation(d, of, row![column.name])].concat()
        })
    })
    .collect()
}

/// The directory of the relations that the current user owns.
fn owned(d: &Directory) -> Directory {
    let viewer = Viewer::of(d);
    d.among(
        d.families()
            .filter(|of| viewer.owns(of.head().oid))
            .cloned()
            .collect(),
    )
}

fn collations(d: &Directory, rest: Vec<Datum>) -> Rows {
    let all = select(d, "pg_collation", ["collnamespace", "collname"]).into_iter();
    all.map(|[schema, name]| {
        [
            row![d.database(), d.schema_name(&schema), name],
            rest.clone(),
        ]
        .concat()
    })
    .collect()
}

fn used_by_views(d: &Directory, by_column: bool) -> Rows {
    let (viewer, mut rows) = (Viewer::of(d), Rows::new());
    for of in d.relations() {
        let mut own = Rows::new();
        for used in of.as_view().into_iter().flat_map(|view| &view.uses) {
            let Some(table) = d
                .used_relation(used)
                .filter(|table| has_rows(table) && viewer.owns(table.oid))
            else {
                continue;
            };
            let row = |rest| of_relation(d, of, of_relation(d, table, rest));
            if by_column {
                let read = used.columns.iter().filter(|column| column.is_read);
                own.extend(
                    read.map(|column| {
                        row(row![present_name(table, used, column.id, &column.name)])
                    }),
                );
            } else {
                own.push(row(Vec::new()));
            }
        }
        own.sort();
        own.dedup();
        rows.append(&mut own);
    }
    rows
}

fn used_by_generated_columns(d: &Directory) -> Rows {
    let (owned, mut rows) = (owned(d), Rows::new());
    for (of, _, column) in columns(&owned).filter(|(.., column)| column.generated_in.is_some()) {
        let named = Mentions::of(column.default.as_deref().unwrap_or_default());
        let used = of
            .attributes
            .iter()
            .filter(|other| other.generated_in.is_none() && named.has_word(&other.name));
        rows.extend(used.map(|used| of_relation(d, of, row![used.name, column.name])));
    }
    rows
}
