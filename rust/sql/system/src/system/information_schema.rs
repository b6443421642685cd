//! The views of `information_schema` about tables, their columns and their constraints.

use aurora_datum::{Modifier, Type};
use aurora_engine::Timing;
use aurora_sql_catalog::FullName;
use aurora_sql_syntax::tables::TriggerEvent::{Delete, Insert, Update};

use super::definitions::action_names;
use super::directory::{
    Attribute, Constraint, ConstraintKind, Directory, FIRST_VIEW, Relation, RelationKind,
};
use super::rows::{Declaration, Rows, relation, row};
use super::shown::Style;
use super::standard::Viewer;

const FIRST: u32 = FIRST_VIEW + 1001;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST, "schemata",
        "catalog_name:name schema_name:name schema_owner:name default_character_set_catalog:name \
         default_character_set_schema:name default_character_set_name:name sql_path:varchar",
        |d| schemas(d).map(|(oid, name)| row![d.database(), name, d.role_name(d.owner(oid))]).collect())
        .filling("catalog_name schema_name schema_owner"),
    relation(FIRST + 1, "tables",
        "table_catalog:name table_schema:name table_name:name table_type:varchar self_referencing_column_name:name \
         reference_generation:varchar user_defined_type_catalog:name user_defined_type_schema:name \
         user_defined_type_name:name is_insertable_into:varchar is_typed:varchar commit_action:varchar",
        |d| relations(d).map(|of| of_relation(d, of, row![
            if of.name.is_temporary() { "LOCAL TEMPORARY" } else if of.letter() == "r" { "BASE TABLE" } else { "VIEW" }, yes(is_writable(of)), yes(false),
        ])).collect())
        .filling("table_catalog table_schema table_name table_type is_insertable_into is_typed"),
    relation(FIRST + 2, "columns",
        "table_catalog:name table_schema:name table_name:name column_name:name ordinal_position:int4 \
         column_default:varchar is_nullable:varchar data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 numeric_precision:int4 numeric_precision_radix:int4 numeric_scale:int4 \
         datetime_precision:int4 interval_type:varchar interval_precision:int4 character_set_catalog:name \
         character_set_schema:name character_set_name:name collation_catalog:name collation_schema:name \
         collation_name:name domain_catalog:name domain_schema:name domain_name:name udt_catalog:name udt_schema:name \
         udt_name:name scope_catalog:name scope_schema:name scope_name:name maximum_cardinality:int4 \
         dtd_identifier:name is_self_referencing:varchar is_identity:varchar identity_generation:varchar \
         identity_start:varchar identity_increment:varchar identity_maximum:varchar identity_minimum:varchar \
         identity_cycle:varchar is_generated:varchar generation_expression:varchar is_updatable:varchar",
        |d| columns(d).map(|(of, number, attribute)| column(d, of, number, attribute)).collect())
        .filling("table_catalog table_schema table_name column_name ordinal_position column_default is_nullable data_type \
             character_maximum_length numeric_precision numeric_precision_radix numeric_scale datetime_precision \
             collation_catalog collation_schema collation_name domain_catalog domain_schema \
             domain_name udt_catalog udt_schema udt_name is_identity identity_generation identity_start \
             identity_increment is_generated generation_expression is_updatable character_octet_length dtd_identifier \
             is_self_referencing identity_maximum identity_minimum identity_cycle interval_type"),
    relation(FIRST + 3, "views",
        "table_catalog:name table_schema:name table_name:name view_definition:varchar check_option:varchar \
         is_updatable:varchar is_insertable_into:varchar is_trigger_updatable:varchar is_trigger_deletable:varchar \
         is_trigger_insertable_into:varchar",
        |d| relations(d).filter(|of| of.letter() == "v")
            .map(|of| of_relation(d, of, row![Viewer::of(d).owns(of.oid).then(|| d.view_definition(of, Style::Plain)), check_option(of), yes(is_writable(of)), yes(is_writable(of)),
                yes(of.has_instead_trigger(Update)), yes(of.has_instead_trigger(Delete)), yes(of.has_instead_trigger(Insert))])).collect()),
    relation(FIRST + 4, "sequences",
        "sequence_catalog:name sequence_schema:name sequence_name:name data_type:varchar numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 start_value:varchar minimum_value:varchar maximum_value:varchar \
         increment:varchar cycle_option:varchar",
        |d| d.counters().filter(|(of, counter)| !counter.is_identity && Viewer::of(d).sees(of)).map(|(of, counter)| (of, counter.sequence)).map(|(of, s)| named(&of.name, row![
            s.ty().to_string(), digits(s.ty(), Modifier::None)[0], 2, 0, s.start.to_string(), s.min.to_string(), s.max.to_string(),
            s.increment.to_string(), yes(s.cycles),
        ])).collect()),
    relation(FIRST + 5, "table_constraints",
        "constraint_catalog:name constraint_schema:name constraint_name:name table_catalog:name table_schema:name \
         table_name:name constraint_type:varchar is_deferrable:varchar initially_deferred:varchar enforced:varchar \
         nulls_distinct:varchar",
        |d| constraints(d).filter(|(_, table, _)| Viewer::of(d).may_change(table)).map(|(name, table, of)| named(&name, named(&table.name, row![
            kind_words(&of.kind), yes(of.timing != Timing::Immediate), yes(of.timing == Timing::Deferred), yes(!of.state.is_not_enforced),
            matches!(of.kind, ConstraintKind::Unique).then(|| yes(!has_equal_nulls(d, of))),
        ]))).collect()),
    relation(FIRST + 6, "key_column_usage",
        "constraint_catalog:name constraint_schema:name constraint_name:name table_catalog:name table_schema:name \
         table_name:name column_name:name ordinal_position:int4 position_in_unique_constraint:int4",
        key_columns),
    relation(FIRST + 7, "constraint_column_usage",
        "table_catalog:name table_schema:name table_name:name column_name:name constraint_catalog:name \
         constraint_schema:name constraint_name:name",
        used_columns),
    relation(FIRST + 8, "referential_constraints",
        "constraint_catalog:name constraint_schema:name constraint_name:name unique_constraint_catalog:name \
         unique_constraint_schema:name unique_constraint_name:name match_option:varchar update_rule:varchar delete_rule:varchar",
        |d| constraints(d).filter_map(|(name, table, of)| {
            let referred = d.referred(of).filter(|_| Viewer::of(d).may_change(table))?;
            Some(named(&name, named(&d.relation(referred.index)?.name, row![
                if of.state.is_full { "FULL" } else { "NONE" }, action_names(referred.key.on_update).1, action_names(referred.key.on_delete).1,
            ])))
        }).collect()),
    relation(FIRST + 9, "check_constraints", "constraint_catalog:name constraint_schema:name constraint_name:name check_clause:varchar",
        |d| constraints(d).filter_map(|(name, table, of)| match &of.kind {
            ConstraintKind::NotNull if Viewer::of(d).owns(of.table) => {
                Some(named(&name, row![format!("{} IS NOT NULL", table.attribute(*of.columns.first()?)?.name)]))
            }
            ConstraintKind::Check(_) if Viewer::of(d).owns(of.table) => Some(named(&name, row![check_clause(d, of.oid)])),
            _ => None,
        }).chain(d.domain_checks().filter(|(of, _)| Viewer::of(d).owns(of.oid))
            .map(|(of, check)| named(&of.name.sibling(&check.name), row![check_clause(d, check.oid)])))
            .chain(d.domain_not_nulls().filter(|(of, ..)| Viewer::of(d).owns(of.oid))
                .map(|(of, _, name)| named(&of.name.sibling(&name), row!["VALUE IS NOT NULL"]))).collect()),
];

fn check_clause(d: &Directory, oid: u32) -> Option<String> {
    let definition = super::constraint_definition(d, oid, Style::Plain)?;
    Some(
        definition
            .strip_prefix("CHECK (")?
            .rsplit_once(')')?
            .0
            .to_owned(),
    )
}

type Row = Vec<aurora_datum::Datum>;

fn schemas(d: &Directory) -> impl Iterator<Item = (u32, &str)> {
    let viewer = Viewer::of(d);
    d.schemas().filter(move |(oid, _)| viewer.sees_schema(*oid))
}

fn relations(d: &Directory) -> impl Iterator<Item = &Relation> {
    let viewer = Viewer::of(d);
    d.relations()
        .filter(move |of| has_rows(of) && viewer.sees(of))
}

/// The columns of tables and views that the current user sees, each with its number.
pub(super) fn columns(d: &Directory) -> impl Iterator<Item = (&Relation, usize, &Attribute)> {
    let viewer = Viewer::of(d);
    d.all_attributes()
        .filter(move |(of, _, column)| has_rows(of) && viewer.sees_column(of, &column.name))
}

pub(super) fn parts(name: &FullName) -> Row {
    row![name.database, name.schema, name.name]
}

/// A row that begins with the three parts of a name.
fn named(name: &FullName, rest: Row) -> Row {
    [parts(name), rest].concat()
}

/// The same for a relation, which may be one of those that all databases share.
pub(super) fn of_relation(d: &Directory, of: &Relation, rest: Row) -> Row {
    let mut row = row![d.database(), of.name.schema, of.name.name];
    row.extend(rest);
    row
}

/// A row that begins with the full name of a table and the name of its column.
fn of_column(table: &Relation, number: usize, rest: Row) -> Row {
    let name = table.attribute(number).map(|column| &column.name);
    [parts(&table.name), row![name], rest].concat()
}

pub(super) fn yes(holds: bool) -> &'static str {
    if holds { "YES" } else { "NO" }
}

pub(super) fn has_rows(relation: &Relation) -> bool {
    matches!(relation.letter(), "r" | "v")
}

fn is_stored(relation: &Relation) -> bool {
    matches!(relation.kind, RelationKind::Table(_))
}

fn is_writable(relation: &Relation) -> bool {
    is_stored(relation)
        || relation
            .as_view()
            .is_some_and(|view| !view.writable.is_empty())
}

fn check_option(relation: &Relation) -> String {
    let option = relation.as_view().and_then(|view| view.check_option);
    option
        .map_or("none", |option| option.name())
        .to_ascii_uppercase()
}

/// The precision of a number, its radix and its scale.
pub fn digits(ty: Type, modifier: Modifier) -> [Option<i32>; 3] {
    match (ty, modifier) {
        (Type::Int2, _) => [16, 2, 0].map(Some),
        (Type::Int4, _) => [32, 2, 0].map(Some),
        (Type::Int8, _) => [64, 2, 0].map(Some),
        (Type::Float4, _) => [Some(24), Some(2), None],
        (Type::Float8, _) => [Some(53), Some(2), None],
        (Type::Numeric, Modifier::Numeric { precision, scale }) => {
            [precision.into(), 10, scale.into()].map(Some)
        }
        (Type::Numeric, _) => [None, Some(10), None],
        _ => [None; 3],
    }
}

pub(super) fn standard_type_name(ty: Type) -> String {
    match ty {
        Type::Array(_) => "ARRAY".to_owned(),
        _ if ty.is_defined() || ty.extension().is_some() => "USER-DEFINED".to_owned(),
        _ => ty.to_string(),
    }
}

/// The most characters or bits of a value, its most bytes, and its digits of a second.
pub fn lengths(ty: Type, modifier: Modifier) -> (Option<u32>, Option<u32>, Option<i32>) {
    let (length, fraction) = match (ty, modifier) {
        (Type::Varchar | Type::Char, Modifier::Length(length)) => (Some(length), None),
        (Type::Array(_), _) => (None, None),
        (_, Modifier::Precision(digits) | Modifier::Fields(_, Some(digits))) => {
            (None, Some(i32::from(digits)))
        }
        (Type::Time | Type::Timestamp | Type::TimestampTz | Type::Interval, _) => (None, Some(6)),
        (_, Modifier::Bits(length)) => (Some(length), None),
        (Type::Custom(_), _) if ty.category_letter() == "D" => (None, Some(6)),
        _ => (None, (ty == Type::Date).then_some(0)),
    };
    // A character of UTF-8 has up to four bytes.
    let octets = matches!(ty, Type::Text | Type::Varchar | Type::Char)
        .then(|| length.map_or(1 << 30, |length| 4 * length));
    (length, octets, fraction)
}

/// The fields of an interval, such as `DAY TO SECOND(3)`.
pub fn interval_type(ty: Type, modifier: Modifier) -> Option<String> {
    let (Type::Interval, Modifier::Fields(fields, digits)) = (ty, modifier) else {
        return None;
    };
    let precision = digits
        .map(|digits| format!("({digits})"))
        .unwrap_or_default();
    Some(fields.name().to_ascii_uppercase() + &precision)
}

fn column(d: &Directory, of: &Relation, number: usize, attribute: &Attribute) -> Row {
    let Attribute {
        name,
        ty,
        modifier,
        identity,
        ..
    } = attribute;
    let ty = d.type_with(ty.oid()).unwrap_or(*ty);
    let (domain, refuses_null) = (
        ty.as_domain().map(|_| d.type_name(ty)),
        ty.as_domain().is_some_and(|of| of.not_null),
    );
    let (ty, modifier) = ty
        .as_domain()
        .map_or((ty, modifier), |of| (of.base, &of.modifier));
    let (data_type, (length, octets, fraction)) = (standard_type_name(ty), lengths(ty, *modifier));
    let [precision, radix, scale] = digits(ty, *modifier);
    let default = d.shown_default(attribute, Style::Plain);
    let is_generated = attribute.generated_in.is_some();
    let collation = attribute.collation.map(|of| d.collation_name(of));
    let sequence = attribute
        .sequence
        .filter(|_| !identity.is_empty())
        .and_then(|oid| Some(d.relation(oid)?.as_counter()?.sequence));
    of_relation(
        d,
        of,
        row![
            name,
            number,
            default.as_ref().filter(|_| !is_generated),
            yes(!attribute.not_null && !refuses_null),
            data_type,
            length,
            precision,
            radix,
            scale,
            fraction,
            collation.as_ref().map(|of| &of.database),
            collation.as_ref().map(|of| &of.schema),
            collation.as_ref().map(|of| &of.name),
            domain.as_ref().map(|of| &of.database),
            domain.as_ref().map(|of| &of.schema),
            domain.as_ref().map(|of| &of.name),
            d.database(),
            d.type_name(ty).schema,
            ty.name(),
            yes(sequence.is_some()),
            sequence.map(|_| if *identity == "a" {
                "ALWAYS"
            } else {
                "BY DEFAULT"
            }),
            sequence.map(|of| of.start.to_string()),
            sequence.map(|of| of.increment.to_string()),
            if is_generated { "ALWAYS" } else { "NEVER" },
            default.as_ref().filter(|_| is_generated),
            yes(is_stored(of)
                || of
                    .as_view()
                    .is_some_and(|view| view.writable.contains(&(number - 1)))),
            octets,
            number.to_string(),
            yes(false),
            sequence.map(|of| of.max.to_string()),
            sequence.map(|of| of.min.to_string()),
            yes(sequence.is_some_and(|of| of.cycles)),
            interval_type(ty, *modifier),
        ],
    )
}

/// Each constraint with its full name and its table.
fn constraints(d: &Directory) -> impl Iterator<Item = (FullName, &Relation, &Constraint)> {
    d.constraints()
        .filter(|of| !matches!(of.kind, ConstraintKind::Trigger | ConstraintKind::Exclusion))
        .filter_map(|of| {
            d.relation(of.table)
                .map(|table| (table.name.sibling(&of.name), table, of))
        })
}

fn has_equal_nulls(d: &Directory, of: &Constraint) -> bool {
    d.index(of.index).is_some_and(|index| index.nulls_equal)
}

fn kind_words(kind: &ConstraintKind) -> &'static str {
    match kind {
        ConstraintKind::PrimaryKey => "PRIMARY KEY",
        ConstraintKind::Unique => "UNIQUE",
        ConstraintKind::Exclusion => "EXCLUDE",
        ConstraintKind::Trigger => "TRIGGER",
        ConstraintKind::Check(_) | ConstraintKind::NotNull => "CHECK",
        ConstraintKind::ForeignKey(..) => "FOREIGN KEY",
    }
}

fn key_columns(d: &Directory) -> Rows {
    let (viewer, mut rows) = (Viewer::of(d), Rows::new());
    for (name, table, of) in constraints(d)
        .filter(|(.., of)| !matches!(of.kind, ConstraintKind::Check(_) | ConstraintKind::NotNull))
    {
        // A foreign key has its columns in the order of the parent's key.
        let is_foreign = matches!(of.kind, ConstraintKind::ForeignKey(..));
        for (place, number) in (1_usize..).zip(&of.columns) {
            let places = row![place, is_foreign.then_some(place)];
            if table
                .attribute(*number)
                .is_some_and(|column| viewer.sees_column(table, &column.name))
            {
                rows.push(named(&name, of_column(table, *number, places)));
            }
        }
    }
    rows
}

fn used_columns(d: &Directory) -> Rows {
    let (viewer, mut rows) = (Viewer::of(d), Rows::new());
    for (name, table, of) in constraints(d) {
        let (table, columns) = match d.referred(of) {
            Some(referred) => (
                d.relation(referred.table).unwrap_or(table),
                referred.columns,
            ),
            None => (table, of.columns.clone()),
        };
        if viewer.owns(table.oid) {
            rows.extend(
                columns
                    .into_iter()
                    .map(|number| of_column(table, number, parts(&name))),
            );
        }
    }
    rows
}
