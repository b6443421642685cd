//! What only tunes PostgreSQL's storage or planner, as the catalog shows it.

use std::sync::Arc;

use aurora_datum::{Array, Datum, Type, quoted};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::tuning::{self, StatisticsObject};
use aurora_sql_catalog::{FullName, column_subject, column_with_id, hashed_oid};
use aurora_sql_syntax::{unparenthesized, with_column_names};

use super::definitions::qualified;
use super::directory::{Directory, FIRST_VIEW, Relation, RelationKind};
use super::rows::{Declaration, relation, row};
use super::shown::Style;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(3381, "pg_statistic_ext",
        "oid:oid stxrelid:oid stxname:name stxnamespace:oid stxowner:oid stxkeys:int2vector stxstattarget:int2 \
         stxkind:\"char\"[] stxexprs:text",
        |d| d.statistics_objects().map(|of| row![
            of.oid, of.relation.oid, of.name.name, d.schema_oid(&of.name), d.owner(of.relation.oid),
            Datum::vector(Type::Int2Vector, of.columns().map(|(number, _)| number as i64)),
            Some(of.object.target).filter(|target| *target >= 0), of.kinds(),
            Some(of.expressions().join(", ")).filter(|text| !text.is_empty()),
        ]).collect()),
    // ANALYZE measures single columns only, so these three have no figures.
    relation(3429, "pg_statistic_ext_data",
        "stxoid:oid stxdinherit:bool stxdndistinct:text stxddependencies:text stxdmcv:text stxdexpr:text[]",
        |d| owned_statistics(d).filter(StatisticsEntry::is_analyzed).map(|of| row![of.oid, false]).collect())
        .filling("stxoid stxdinherit").live(),
    relation(FIRST_VIEW + 222, "pg_stats_ext",
        "schemaname:name tablename:name statistics_schemaname:name statistics_name:name statistics_owner:name \
         attnames:name[] exprs:text[] kinds:\"char\"[] inherited:bool n_distinct:text dependencies:text \
         most_common_vals:text[] most_common_val_nulls:bool[] most_common_freqs:float8[] \
         most_common_base_freqs:float8[]",
        |d| owned_statistics(d).filter(StatisticsEntry::is_analyzed).map(|of| [of.names(d), row![
            of.columns().next().map(|_| text_array(of.columns().map(|(_, name)| name.to_owned()))),
            of.object.expressions.first().map(|_| text_array(of.shown_expressions(d))), of.kinds(), false,
        ]].concat()).collect())
        .filling("schemaname tablename statistics_schemaname statistics_name statistics_owner attnames exprs kinds inherited").live(),
    relation(FIRST_VIEW + 223, "pg_stats_ext_exprs",
        "schemaname:name tablename:name statistics_schemaname:name statistics_name:name statistics_owner:name expr:text \
         inherited:bool null_frac:float4 avg_width:int4 n_distinct:float4 most_common_vals:text[] \
         most_common_freqs:float4[] histogram_bounds:text[] correlation:float4 most_common_elems:text[] \
         most_common_elem_freqs:float4[] elem_count_histogram:float4[]",
        |d| owned_statistics(d).flat_map(|of| {
            Vec::from_iter(of.shown_expressions(d)).into_iter().map(move |text| [of.names(d), row![text, of.is_analyzed().then_some(false)]].concat())
        }).collect())
        .filling("schemaname tablename statistics_schemaname statistics_name statistics_owner expr inherited").live(),
];

/// What CREATE STATISTICS has made.
pub struct StatisticsEntry<'d> {
    pub oid: u32,
    pub name: FullName,
    pub table: &'d Arc<Table>,
    pub object: StatisticsObject,
    relation: &'d Relation,
}

/// The statistics objects on the current user's tables.
fn owned_statistics(d: &Directory) -> impl Iterator<Item = StatisticsEntry<'_>> {
    let user = d.settings.identity.current().oid;
    d.statistics_objects().filter(move |of| {
        d.objects
            .has_privileges_in(user, d.owner(of.relation.oid), d.database())
    })
}

fn text_array(items: impl Iterator<Item = String>) -> Datum {
    Array::new(items.map(Datum::text).collect()).into()
}

/// The text of a note with parameters, as an array.
pub(super) fn parameter_array(text: Option<&str>) -> Option<Datum> {
    Some(text_array(text?.split(',').map(str::to_owned)))
}

impl Directory {
    fn stored_table(&self, oid: u32) -> Option<&Table> {
        self.relation(oid)?.as_table().map(AsRef::as_ref)
    }

    /// The text of a note about a table or an index.
    pub(super) fn tuned<'d>(&'d self, of: &'d Relation, label: &str) -> Option<&'d str> {
        match &of.kind {
            RelationKind::Table(table) => table.definition.annotation(Subject::Table, label),
            RelationKind::Index(index) => {
                tuning::of_index(self.stored_table(index.table)?, &of.name.name, label)
            }
            _ => None,
        }
    }

    /// The text of a note about the column with this number.
    pub(super) fn tuned_column<'d>(
        &'d self,
        of: &'d Relation,
        number: usize,
        label: &str,
    ) -> Option<&'d str> {
        match &of.kind {
            // Few tables have such a note, and the search for a column takes longer than this one.
            RelationKind::Table(table)
                if table
                    .definition
                    .annotations
                    .keys()
                    .any(|(_, own)| own == label) =>
            {
                let position = table.schema.column_index(&of.attribute(number)?.name)?;
                table
                    .definition
                    .annotation(column_subject(table, position), label)
            }
            RelationKind::Index(_) if label == tuning::STATISTICS => {
                self.tuned(of, &tuning::part_statistics(number))
            }
            _ => None,
        }
    }

    /// `attstattarget`, which is null for the default.
    pub(super) fn statistics_target(&self, of: &Relation, number: usize) -> Option<i32> {
        self.tuned_column(of, number, tuning::STATISTICS)
            .and_then(|text| text.parse().ok())
            .filter(|target| *target >= 0)
    }

    /// `relpersistence`. An index and an owned sequence follow their table.
    pub(super) fn persistence(&self, of: &Relation) -> &'static str {
        let table = match &of.kind {
            _ if of.name.is_temporary() => return "t",
            RelationKind::Table(table) => return tuning::persistence(table),
            RelationKind::Sequence(counter) if counter.sequence.is_unlogged => return "u",
            RelationKind::Sequence(counter) => counter.owner.map(|(table, _)| table),
            RelationKind::Index(index) => Some(index.table),
            _ => None,
        };
        table
            .and_then(|oid| self.stored_table(oid))
            .map_or("p", tuning::persistence)
    }

    /// The WITH clause of an index, if it has parameters.
    pub(super) fn parameter_clause(&self, index: u32) -> String {
        let Some(text) = self
            .relation(index)
            .and_then(|of| self.tuned(of, tuning::OPTIONS))
        else {
            return String::new();
        };
        let items = tuning::parameters(text).map(|(name, value)| match quoted(value) == value {
            true => format!("{name}={value}"),
            false => format!("{name}='{value}'"),
        });
        format!(" WITH ({})", Vec::from_iter(items).join(", "))
    }

    /// One whose schema or column was dropped no longer exists.
    pub fn statistics_objects(&self) -> impl Iterator<Item = StatisticsEntry<'_>> {
        let tables = self
            .families()
            .filter_map(|family| Some((family.head(), family.table()?)));
        tables.flat_map(move |(relation, table)| {
            StatisticsObject::all_of(table).filter_map(move |object| {
                let schema = match object.schema {
                    Some(oid) => &self.objects.get(oid)?.name,
                    None => &relation.name,
                };
                Some(StatisticsEntry {
                    oid: hashed_oid(table, "statistics", &object.label()),
                    name: schema.sibling(&object.name),
                    table,
                    object,
                    relation,
                })
            })
        })
    }

    pub fn statistics_object(&self, oid: u32) -> Option<StatisticsEntry<'_>> {
        self.statistics_objects().find(|of| of.oid == oid)
    }
}

impl StatisticsEntry<'_> {
    fn is_analyzed(&self) -> bool {
        let statistics = self.table.definition.statistics.as_ref();
        self.object.target != 0 && statistics.is_some_and(|of| of.rows > 0)
    }

    /// Its table's name, its own and its owner's, as the views begin their rows.
    fn names(&self, d: &Directory) -> Vec<Datum> {
        let (table, owner) = (&self.relation.name, d.role_name(d.owner(self.relation.oid)));
        row![
            table.schema,
            table.name,
            self.name.schema,
            self.name.name,
            owner
        ]
    }

    fn kinds(&self) -> Datum {
        text_array(self.object.kinds.chars().map(String::from))
    }

    fn column_name(&self, id: u16) -> Option<&str> {
        Some(&column_with_id(self.table, id)?.name)
    }

    /// The numbers and the names of its columns.
    fn columns(&self) -> impl Iterator<Item = (usize, &str)> {
        let all = (1..).zip(self.relation.attributes.iter().map(|of| of.name.as_str()));
        all.filter(move |(_, name)| {
            self.object
                .columns
                .iter()
                .any(|id| self.column_name(*id) == Some(*name))
        })
    }

    fn expressions(&self) -> Vec<String> {
        let named = |text: &String| with_column_names(text, &|id| self.column_name(id).map(quoted));
        self.object.expressions.iter().map(named).collect()
    }

    pub fn shown_expressions(&self, d: &Directory) -> impl Iterator<Item = String> {
        let shown = |text: String| d.shown_expression(&text, self.relation.oid, Style::Plain);
        self.expressions().into_iter().map(shown)
    }

    /// What follows ON in its statement.
    pub fn parts(&self, d: &Directory) -> String {
        let columns = self.columns().map(|(_, name)| quoted(name));
        let keys = self.expressions().into_iter();
        let keys =
            keys.map(|text| d.shown_key(&unparenthesized(&text), self.relation.oid, Style::Pretty));
        Vec::from_iter(columns.chain(keys)).join(", ")
    }

    pub fn is_visible(&self, directory: &Directory) -> bool {
        directory.is_visible(&self.name, |name| {
            directory.statistics_objects().any(|of| of.name == *name)
        })
    }

    /// The statement that creates it.
    pub fn definition(&self, directory: &Directory) -> String {
        let kinds = StatisticsObject::KINDS
            .iter()
            .filter(|(_, letter)| self.object.kinds.contains(*letter));
        let kinds = Vec::from_iter(kinds.map(|(word, _)| *word));
        let kinds = match kinds.len() {
            1 | 2 => format!(" ({})", kinds.join(", ")),
            _ => String::new(),
        };
        format!(
            "CREATE STATISTICS {}{kinds} ON {} FROM {}",
            qualified(&self.name),
            self.parts(directory),
            directory.relation_text(self.relation.oid)
        )
    }
}
