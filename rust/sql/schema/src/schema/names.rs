//! The names of tables, indexes, constraints and columns.

use std::sync::Arc;

use aurora_datum::{Error, Modifier, Result, SqlState, Type};
use aurora_engine::{Annotations, IndexSpec, SchemaChange, Subject, Table};
use aurora_sql_catalog::error::{OrSql, already_exists, part_of_catalog};
use aurora_sql_catalog::{
    Catalog, FullName, NAMESAKE_SUFFIX, NotNull, PG_TEMP, SqlColumn, generated_name, has_key,
    is_system_schema, is_unique_constraint, key_name, missing, no_relation, note, short_name,
    tuning, visible_column, visible_indexes,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{
    ObjectKind, is_reserved, name_of, name_parts, position, refuse, split_names, with_relations,
};
use aurora_sql_system::{Inventory, RelationKind};
use rustc_hash::FxHashSet;
use sqlparser::ast;

use super::objects::no_column;
use super::tables::{Tuned, parameter_text};
use super::{Ddl, reject};

/// The names that are taken, as a statement on one table sees them.
pub(super) struct Names<'a> {
    ddl: Ddl<'a>,
    /// The table's name in the engine.
    stored: String,
    /// Tables, indexes, views and sequences share one namespace.
    inventory: Arc<Inventory>,
    /// The names that the statement has taken in that namespace.
    relations: FxHashSet<String>,
    /// The constraints and indexes of the table itself.
    own: FxHashSet<String>,
    table: String,
    /// What the table's definition must record about the new parts.
    pub notes: Annotations,
}

impl<'a> Names<'a> {
    /// `table` is a name in the engine.
    fn new(ddl: Ddl<'a>, table: &str) -> Result<Names<'a>> {
        let inventory = ddl.inventory()?;
        let mut own = FxHashSet::default();
        if let Some(table) = inventory.tables.get(table) {
            let indexes = table.indexes.iter().map(|index| index.name().to_owned());
            let checks = table.definition.checks.iter().map(|of| of.name.clone());
            let key = has_key(table).then(|| key_name(table));
            own.extend(indexes.chain(checks).chain(key));
        }
        Ok(Names {
            ddl,
            stored: table.to_owned(),
            inventory,
            relations: FxHashSet::default(),
            own,
            table: short_name(table).to_owned(),
            notes: Annotations::new(),
        })
    }

    /// Whether no relation has a name. It waits for a transaction that is giving the name to one, and keeps others from that.
    fn reserve(&mut self, name: &str) -> Result<bool> {
        if !self.has_relation(name) {
            let before = self.ddl.catalog()?.at;
            self.ddl
                .try_lock(&FullName::of_stored(&self.stored).sibling(name).stored())?;
            if self.ddl.catalog()?.at != before {
                self.inventory = self.ddl.inventory()?;
            }
        }
        Ok(!self.has_relation(name))
    }

    pub fn note(&mut self, member: &str, label: &str, text: String) {
        self.note_on(Subject::Member(member.to_owned()), label, text);
    }

    pub fn note_on(&mut self, subject: Subject, label: &str, text: String) {
        self.notes.insert((subject, label.to_owned()), text);
    }

    /// Names a primary key that orders the rows, and notes the parameters of its index.
    pub fn claim_key(
        &mut self,
        given: Option<String>,
        parameters: &[(String, String)],
    ) -> Result<String> {
        let text = parameter_text(Tuned::Index, parameters)?;
        self.notes
            .extend(text.map(|text| (tuning::key_note(tuning::OPTIONS), text)));
        self.claim(given, &[], "pkey")
    }

    /// Names the sequence of a new serial or identity column, which has this id.
    pub fn claim_sequence(&mut self, (id, column): (u16, &str), is_identity: bool) -> Result<()> {
        let name = self.claim(None, &[column], "seq")?;
        if let Some(rights) = self.ddl.first_serial_rights(&self.stored)? {
            self.note_on(Subject::Column(id), note::SEQUENCE_RIGHTS, rights);
        }
        self.note_on(Subject::Column(id), note::SEQUENCE, name);
        if is_identity {
            self.note_on(Subject::Column(id), note::IDENTITY, String::new());
        }
        Ok(())
    }

    pub fn has_relation(&self, name: &str) -> bool {
        let full = FullName::of_stored(&self.stored).sibling(name);
        self.relations.contains(name) || self.inventory.named(&full).next().is_some()
    }

    pub fn claim_relation(&mut self, name: &str) -> Result<()> {
        self.ddl
            .require_create(&FullName::of_stored(&self.stored).sibling(""))?;
        if self.reserve(name)? {
            self.relations.insert(name.to_owned());
            return Ok(());
        }
        already_exists(SqlState::DUPLICATE_TABLE, "relation", name)
    }

    /// Takes the given name for a constraint or an index, or else generates PostgreSQL's.
    pub fn claim(
        &mut self,
        given: Option<String>,
        columns: &[&str],
        suffix: &str,
    ) -> Result<String> {
        let is_relation = matches!(suffix, "pkey" | "key" | "idx" | "seq");
        let is_given = given.is_some();
        let columns = columns.join("_");
        let (mut name, mut number) = (
            given.unwrap_or_else(|| generated_name(&self.table, &columns, suffix)),
            0,
        );
        while !is_given
            && (self.own.contains(&name)
                || self.has_relation(&name)
                || is_relation && !self.reserve(&name)?)
        {
            number += 1;
            name = generated_name(&self.table, &columns, &format!("{suffix}{number}"));
        }
        if is_relation {
            self.claim_relation(&name)?;
        }
        let member = self.member_for(&name, suffix)?;
        let is_not_null = is_given
            && !matches!(suffix, "idx" | "seq")
            && (self.inventory.tables.get(&self.stored))
                .is_some_and(|table| NotNull::named(table, &name).is_some());
        if is_not_null || !self.own.insert(member.clone()) {
            return repeated_constraint(SqlState::DUPLICATE_OBJECT, &name, &self.table);
        }
        Ok(member)
    }

    /// The name in the engine for a new part of a kind. A plain index may have the name of a check or of a foreign key.
    fn member_for(&mut self, name: &str, suffix: &str) -> Result<String> {
        let marked = format!("{name}{NAMESAKE_SUFFIX}");
        let Some(table) = self.inventory.tables.get(&self.stored) else {
            return Ok(name.to_owned());
        };
        let is_index = visible_indexes(table).any(|index| index.name() == name)
            && !is_unique_constraint(table, name);
        match suffix {
            "idx" if table.definition.has_member(name) => {
                self.ddl.change(
                    &self.stored,
                    SchemaChange::RenameMember(name.to_owned(), marked),
                )?;
                self.own.remove(name);
            }
            "check" | "fkey" | "key" | "pkey" if is_index || self.own.contains(&marked) => {
                return Ok(marked);
            }
            _ => {}
        }
        Ok(name.to_owned())
    }
}

pub(super) fn repeated_constraint<T>(state: SqlState, name: &str, table: &str) -> Result<T> {
    fail(
        state,
        format!("constraint \"{name}\" for relation \"{table}\" already exists"),
    )
}

/// What would create a table's finished indexes again.
pub(super) fn index_specs(table: &Table) -> Vec<IndexSpec> {
    visible_indexes(table)
        .filter(|index| index.is_ready())
        .map(|index| index.spec())
        .collect()
}

/// Refuses a name that one of the columns has.
pub(super) fn check_new_column(columns: &[SqlColumn], name: &str) -> Result<()> {
    match columns.iter().find(|column| column.name == name) {
        None => Ok(()),
        Some(column) if column.hidden => fail(
            SqlState::DUPLICATE_COLUMN,
            format!("\"{name}\" is the name of the table's hidden key; choose another name"),
        ),
        Some(_) => already_exists(SqlState::DUPLICATE_COLUMN, "column", name),
    }
}

impl<'a> Ddl<'a> {
    pub(super) fn names(&self, table: &str) -> Result<Names<'a>> {
        Names::new(*self, table)
    }

    /// Locks the name of a new relation, and returns the names that are taken then.
    pub(super) fn lock_name(&self, name: &FullName) -> Result<Names<'a>> {
        self.edit().lock(&name.stored()).or_sql()?;
        self.names(&name.stored())
    }

    /// Stores the notes about the new parts of an existing table.
    pub(super) fn store_notes(&self, table: &str, names: Names<'_>) -> Result<()> {
        names
            .notes
            .into_iter()
            .try_for_each(|((subject, label), text)| {
                self.annotate(table, subject, &label, Some(text))
            })
    }

    /// The name in the engine of the table that a statement names. There need not be one.
    pub(super) fn table_name(&self, name: &ast::ObjectName) -> Result<String> {
        self.stored_name(&name_parts(name)?)
    }

    /// The same for the parent in a foreign key of `table`, which may be just being created.
    pub(super) fn parent_name(&self, table: &str, name: &ast::ObjectName) -> Result<String> {
        let candidates = self
            .objects()?
            .candidates(self.path(), &name_parts(name)?)?;
        let found = self.table_name(name)?;
        let exists = self.catalog()?.table(&found)?.is_some();
        let first = candidates
            .iter()
            .map(FullName::stored)
            .find(|stored| stored == table || exists && *stored == found);
        Ok(first.unwrap_or(found))
    }

    pub(super) fn stored_name(&self, parts: &[String]) -> Result<String> {
        self.check_not_host_table(parts)?;
        let (objects, catalog) = (self.objects()?, self.catalog()?);
        objects.check_schema(self.path(), parts)?;
        let candidates = objects.candidates(self.path(), parts)?;
        for name in &candidates {
            if aurora_sql_system::relation(&name.schema, &name.name).is_some() {
                return Err(part_of_catalog(&name.name));
            }
            if catalog.table(&name.stored())?.is_some() || objects.named(name).is_some() {
                return self.path().check_not_foreign(name).map(|()| name.stored());
            }
        }
        let first = candidates
            .iter()
            .find(|name| !is_system_schema(&name.schema));
        first
            .map(FullName::stored)
            .ok_or_else(|| no_relation(&parts.join(".")))
    }

    /// The full name of a new object. Its schema cannot be dropped until the transaction ends.
    pub(super) fn new_full_name(&self, parts: &[String]) -> Result<FullName> {
        let (objects, (given, name)) = (
            self.binding(|names| Ok(names.objects.clone()))?,
            self.path().split(parts)?,
        );
        let Some(schema) = given
            .map(str::to_owned)
            .or_else(|| objects.schemas(self.path(), false).into_iter().next())
        else {
            return fail(
                SqlState::INVALID_SCHEMA_NAME,
                match self.path().database == aurora_sql_catalog::MAINTENANCE_DATABASE {
                    true => {
                        "no schema of search_path exists; connect to the database \"aurora\", or create a database"
                    }
                    false => "no schema of search_path exists; create one, or name a schema",
                },
            );
        };
        if is_system_schema(&schema) {
            return fail(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("schema {schema} cannot be changed; use another schema"),
            );
        }
        refuse(&[(
            schema == PG_TEMP || self.path().name(&schema, "").is_temporary(),
            "a temporary schema for anything but a new table, view or sequence",
        )])?;
        self.require_create(&self.path().name(&schema, ""))?;
        self.share_object(
            objects
                .named(&self.path().name(&schema, ""))
                .ok_or_else(|| missing(ObjectKind::Schema, &schema))?,
        )?;
        Ok(self.path().name(&schema, name))
    }

    /// The type that a column is declared with. An enum cannot change until the transaction ends.
    pub(super) fn type_of(&self, data_type: &ast::DataType) -> Result<(Type, Modifier)> {
        aurora_sql_syntax::type_of(data_type, &|parts| match self
            .objects()?
            .find_type(self.path(), parts)?
        {
            Some(object) => Ok(self.share_type(object)?.type_called(parts)),
            None => self.find_row_type(parts),
        })
    }

    /// A text to be stored, with OIDs in place of the names in its literals of types like `regclass`.
    pub(super) fn with_oids(&self, text: &str) -> Result<String> {
        let text = &aurora_sql_syntax::with_object_literals(text, &|name, ty| {
            let cast = format!(
                "{}::{}::oid",
                aurora_sql_syntax::string_literal(name),
                ty.name()
            );
            let tree = aurora_sql_syntax::parse_expr(&cast).ok()?;
            let (value, slots) = self.bind_on_row(&tree, "", &[], false).ok()?;
            let found = self
                .evaluating(slots, |evaluate| evaluate(&value, &[]))
                .ok()?;
            let oid: u32 = found.to_text(self.context)?.parse().ok()?;
            // The name of anything built in cannot change.
            (ty == Type::RegClass || self.objects().ok()?.get(oid).is_some())
                .then(|| oid.to_string())
        });
        with_relations(text, |name| {
            let find = || {
                let directory = self.directory()?;
                let relation = match name.parse() {
                    Ok(oid) => directory.relation(oid),
                    Err(_) => split_names(name, '.')
                        .map(|parts| directory.find(&parts))
                        .transpose()?
                        .flatten(),
                };
                let relation = relation.ok_or_else(|| no_relation(name))?;
                Ok::<_, Error>(match &relation.kind {
                    RelationKind::Sequence(counter) => (relation.oid, Some(counter.table.clone())),
                    _ => (relation.oid, None),
                })
            };
            // The sequence may be dropped or replaced during the wait for its lock.
            let (mut found, mut held) = (find()?, None);
            while let Some(counter) = found
                .1
                .take()
                .filter(|counter| held.as_ref() != Some(counter))
            {
                self.share(&counter)?;
                (found, held) = (find()?, Some(counter));
            }
            Ok(found.0.to_string())
        })
    }

    /// The name that an identifier gives to a new object.
    pub(super) fn new_name(&self, ident: &ast::Ident) -> Result<String> {
        if is_reserved(ident) || ident.quote_style == Some('\'') {
            let message = format!(
                "syntax error at or near \"{ident}\"; put it in double quotes to use it as a name"
            );
            return Err(
                Error::new(SqlState::SYNTAX_ERROR, message).at(position(self.text, ident.span))
            );
        }
        Ok(name_of(ident))
    }

    pub(super) fn new_parts(&self, name: &ast::ObjectName) -> Result<Vec<String>> {
        match &name.0[..] {
            [ast::ObjectNamePart::Identifier(ident)] => Ok(vec![self.new_name(ident)?]),
            _ => name_parts(name),
        }
    }

    /// The new name of something that stays in its schema.
    pub(super) fn new_short_name(&self, name: &ast::ObjectName) -> Result<String> {
        reject(&[(name.0.len() > 1, "a schema in this name")])?;
        Ok(self.new_parts(name)?.concat())
    }

    pub(super) fn position(&self, columns: &[SqlColumn], ident: &ast::Ident) -> Result<usize> {
        let name = name_of(ident);
        visible_column(columns, &name)
            .ok_or_else(|| no_column(&name).at(position(self.text, ident.span)))
    }

    /// The positions of a list of columns, each of which may appear once.
    pub(super) fn positions(
        &self,
        columns: &[SqlColumn],
        idents: &[ast::Ident],
    ) -> Result<Vec<usize>> {
        let mut positions = Vec::new();
        for ident in idents {
            let position = self.position(columns, ident)?;
            if positions.contains(&position) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{}\" is listed twice", name_of(ident)),
                );
            }
            positions.push(position);
        }
        Ok(positions)
    }
}
