//! CREATE TABLE ... LIKE.
//!
//! The parts of the source are declared again from the text that the catalog shows for them. So the source can be any
//! relation with columns, and the copies get their own names and sequences.

use aurora_datum::{Result, SqlState, quoted};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::partitions::is_hidden_check;
use aurora_sql_catalog::{
    FullName, Guarded, NotNull, column_subject, has_key, is_unique_constraint, key_name, note,
    tuning, visible_column, visible_indexes,
};
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::tables::{Element, parse_element};
use aurora_sql_system::{
    Attribute, Directory, RelationKind, Style, constraint_definition, index_body,
};

use crate::schema::Ddl;

/// One LIKE clause.
pub(in crate::schema) struct Likeness {
    directory: Directory,
    source: u32,
    included: Vec<&'static str>,
}

impl Likeness {
    fn includes(&self, option: &str) -> bool {
        self.included.contains(&option)
    }

    fn table(&self) -> Option<&Table> {
        self.directory
            .relation(self.source)?
            .as_table()
            .map(AsRef::as_ref)
    }

    fn constraint(&self, table: &Table, name: &str) -> String {
        let oid = self.directory.constraint_oid(table, name);
        oid.and_then(|oid| constraint_definition(&self.directory, oid, Style::Written))
            .unwrap_or_default()
    }

    /// The names of the checks to be copied.
    fn checks<'t>(&self, table: &'t Table) -> impl Iterator<Item = &'t String> {
        let names = table.definition.checks.iter().map(|check| &check.name);
        names.filter(move |name| self.includes("constraints") && !is_hidden_check(name))
    }

    /// The columns, the checks and the primary key.
    pub fn elements(&self) -> Result<Vec<Element>> {
        let not_nulls = self.table().map(NotNull::all_of).unwrap_or_default();
        let mut texts = Vec::from_iter(
            self.directory
                .attributes(self.source)
                .iter()
                .map(|column| self.column(column, &not_nulls)),
        );
        if let Some(table) = self.table() {
            for name in self.checks(table) {
                let text = self.constraint(table, name);
                texts.push(format!("CONSTRAINT {} {text}", quoted(name)));
            }
            if has_key(table) && self.includes("indexes") {
                texts.push(self.constraint(table, &key_name(table)));
            }
        }
        texts.iter().map(|text| parse_element(text)).collect()
    }

    fn column(&self, column: &Attribute, not_nulls: &[NotNull]) -> String {
        let directory = &self.directory;
        let mut words = vec![
            quoted(&column.name),
            directory.type_text(column.ty, column.modifier),
        ];
        let is_own = |of: &&NotNull| {
            self.table()
                .is_some_and(|table| of.column(table) == column.name)
        };
        words.extend(
            not_nulls
                .iter()
                .find(is_own)
                .map(|of| format!("CONSTRAINT {}", quoted(&of.name))),
        );
        words.extend(column.not_null.then(|| "NOT NULL".to_owned()));
        let kind = if column.is_virtual {
            "VIRTUAL"
        } else {
            "STORED"
        };
        words.extend(
            column
                .collation
                .map(|of| format!("COLLATE {}", directory.collation_text(of))),
        );
        words.extend(directory.default_text(column).and_then(|text| {
            match column.generated_in {
                Some(_) => self
                    .includes("generated")
                    .then(|| format!("GENERATED ALWAYS AS ({text}) {kind}")),
                None => self.includes("defaults").then(|| format!("DEFAULT {text}")),
            }
        }));
        if !column.identity.is_empty()
            && self.includes("identity")
            && let Some(counter) = column
                .sequence
                .and_then(|oid| directory.relation(oid)?.as_counter())
        {
            let (of, when) = (
                counter.sequence,
                if column.identity == "a" {
                    "ALWAYS"
                } else {
                    "BY DEFAULT"
                },
            );
            words.push(format!(
                "GENERATED {when} AS IDENTITY (INCREMENT {} MINVALUE {} MAXVALUE {} START {} CACHE {} {})",
                of.increment, of.min, of.max, of.start, of.cache, if of.cycles { "CYCLE" } else { "NO CYCLE" },
            ));
        }
        words.join(" ")
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn likeness(
        &self,
        name: &[String],
        included: &[&'static str],
    ) -> Result<Likeness> {
        let directory = self.directory()?;
        let source = self.relation_in(&directory, name)?;
        self.path().check_not_foreign(&source.name)?;
        match &source.kind {
            RelationKind::Table(table) => self.require_on(table, Privileges::SELECT)?,
            RelationKind::View(view) => self
                .authority()?
                .require(Guarded::Object(view.clone()), Privileges::SELECT)?,
            RelationKind::Index(_) | RelationKind::Sequence(_) => {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!(
                        "relation \"{}\" is invalid in LIKE clause",
                        source.name.name
                    ),
                );
            }
            RelationKind::Composite | RelationKind::BuiltIn => {}
        }
        Ok(Likeness {
            source: source.oid,
            included: included.to_vec(),
            directory,
        })
    }

    /// Gives the new table what can only be added once it exists: indexes and notes.
    pub(in crate::schema) fn complete_likeness(&self, name: &str, like: &Likeness) -> Result<()> {
        let new = self.table(name)?;
        let subject_of = |column: &str| {
            visible_column(&new.columns, column)
                .map(|position| column_subject(new.table(), position))
        };
        for column in like
            .directory
            .attributes(like.source)
            .iter()
            .filter(|_| like.includes("comments"))
        {
            if let Some(subject) = subject_of(&column.name).filter(|_| column.comment.is_some()) {
                self.annotate(name, subject, note::COMMENT, column.comment.clone())?;
            }
        }
        let Some(source) = like.table() else {
            return Ok(());
        };
        let copy = |option: &str, label: &str, from: Subject, to: Subject| match source
            .definition
            .annotation(from, label)
        {
            Some(text) if like.includes(option) => {
                self.annotate(name, to, label, Some(text.to_owned()))
            }
            _ => Ok(()),
        };
        for column in source.schema.columns() {
            if let Some(to) = subject_of(&column.name) {
                let from = Subject::Column(column.id);
                copy("comments", note::NOT_NULL_COMMENT, from.clone(), to.clone())?;
                copy("storage", tuning::STORAGE, from.clone(), to.clone())?;
                copy("compression", tuning::COMPRESSION, from, to)?;
            }
        }
        let member = |name: &str| Subject::Member(name.to_owned());
        for check in like.checks(source) {
            copy("comments", note::COMMENT, member(check), member(check))?;
        }
        if !like.includes("indexes") {
            return Ok(());
        }
        let copy_index_comment = |from, to| copy("comments", note::INDEX_COMMENT, from, to);
        copy_index_comment(Subject::Table, Subject::Table)?;
        let full = FullName::of_stored(name);
        let target = format!("{}.{}", quoted(&full.schema), quoted(&full.name));
        for index in visible_indexes(source).filter(|index| index.is_ready()) {
            self.run_generated(&if is_unique_constraint(source, index.name()) {
                format!(
                    "ALTER TABLE {target} ADD {}",
                    like.constraint(source, index.name())
                )
            } else {
                let body = like
                    .directory
                    .index_oid(source, index.name())
                    .and_then(|oid| index_body(&like.directory, oid));
                format!(
                    "CREATE {} INDEX ON {target} {}",
                    if index.def.unique { "UNIQUE" } else { "" },
                    body.unwrap_or_default()
                )
            })?;
            if let Some(added) = self.table(name)?.table().indexes.last() {
                copy_index_comment(member(index.name()), member(added.name()))?;
            }
        }
        Ok(())
    }
}
