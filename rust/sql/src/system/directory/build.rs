//! Collects the tables, views and sequences of a database.
//!
//! The engine's ids are wider than an OID, and constraints have none. So the OID of a table or of a part of one is a hash
//! of the table's stable id and the part's name. The rare collision is resolved in the order of the tables' creation.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Context, Datum, Modifier, Result, Type};
use aurora_engine::{Subject, Table};
use rustc_hash::{FxHashMap, FxHashSet};

use super::Directory;
use super::entries::{Attribute, BuiltIn, Counter, Relation, RelationKind};
use crate::catalog::{
    Catalog, ColumnDefault, FullName, Object, ObjectBody, Sequence, Serial, SqlColumn,
    column_subject, declared_type, note,
};
use crate::settings::Settings;
use crate::syntax::relation_oids;

/// The number of the column at a position. That of a hidden column is 0.
pub(super) fn number_of(table: &Table, position: impl Into<usize>) -> usize {
    let (position, is_visible) = (position.into(), |at: &usize| {
        table.declaration(*at).is_none_or(|of| !of.hidden)
    });
    if is_visible(&position) {
        (0..=position).filter(is_visible).count()
    } else {
        0
    }
}

pub(super) fn noted(table: &Table, subject: Subject, label: &str) -> Option<String> {
    table
        .definition
        .annotation(subject, label)
        .map(str::to_owned)
}

/// A constant default, as PostgreSQL shows it.
fn literal(directory: &Directory, value: &Datum, column: &SqlColumn) -> String {
    let text = value.to_text(&Context::default()).unwrap_or_default();
    let is_number = text
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    match value {
        Datum::Bool(value) => value.to_string(),
        Datum::Int(_) | Datum::Numeric(_) | Datum::Float4(_) | Datum::Float8(_) if is_number => {
            text
        }
        _ => format!(
            "'{}'::{}",
            text.replace('\'', "''"),
            directory.type_text(column.ty, Modifier::None)
        ),
    }
}

impl Directory {
    pub(in crate::system) fn new(
        catalog: &dyn Catalog,
        settings: Arc<Settings>,
        built_in: &'static [BuiltIn],
    ) -> Result<Directory> {
        let (objects, path) = (catalog.objects()?.0, settings.path.clone());
        let mut directory = Directory {
            searched: objects.schemas(&path, true),
            settings,
            objects: objects.clone(),
            relations: Vec::new(),
            constraints: Vec::new(),
            by_oid: FxHashMap::default(),
            by_name: FxHashMap::default(),
            hashed: FxHashMap::default(),
            taken: FxHashSet::default(),
        };
        for of in built_in {
            let name = path.name(of.schema, of.function.name);
            directory.add(
                of.oid,
                name,
                RelationKind::BuiltIn,
                &of.attributes[..],
                None,
            );
        }
        let mut tables = catalog.tables()?;
        tables.retain(|table| {
            let name = FullName::of_stored(&table.name);
            name.database == path.database && objects.has_schema(&path, &name.schema)
        });
        tables.sort_by_key(|table| table.stable_id());
        // The names of tables come first, because the Python API does not keep them apart from others.
        let names = tables
            .iter()
            .map(|table| directory.add_table(table))
            .collect::<Result<Vec<_>>>()?;
        for object in objects
            .all()
            .filter(|object| object.name.database == path.database)
        {
            directory.add_object(object, &tables);
        }
        for (table, name) in tables.iter().zip(&names) {
            directory.add_serial(table, name);
            directory.add_indexes(table, name);
            directory.add_rules(table, &tables);
        }
        Ok(directory)
    }

    /// The OID of a table, or of its part of one kind and name.
    pub(super) fn oid(&mut self, table: &Table, kind: &'static str, name: &str) -> u32 {
        let id = table.stable_id().0;
        *self
            .hashed
            .entry((id, kind, name.to_owned()))
            .or_insert_with(|| {
                let mut oid = crate::catalog::hashed_oid(table, kind, name);
                while !self.taken.insert(oid) {
                    oid += 1;
                }
                oid
            })
    }

    pub(super) fn add(
        &mut self,
        oid: u32,
        name: FullName,
        kind: RelationKind,
        attributes: impl Into<Cow<'static, [Attribute]>>,
        comment: Option<String>,
    ) {
        self.by_oid.insert(oid, self.relations.len());
        self.by_name
            .entry(name.clone())
            .or_insert(self.relations.len());
        self.relations.push(Relation {
            oid,
            name,
            kind,
            attributes: attributes.into(),
            comment,
        });
    }

    fn add_table(&mut self, table: &Arc<Table>) -> Result<FullName> {
        let (oid, mut attributes) = (self.oid(table, "table", ""), Vec::new());
        let is_identity = Serial::of(table).is_some_and(|serial| serial.is_identity);
        for position in 0..table.schema.columns().len() {
            let column = SqlColumn::of(table, position)?;
            if column.hidden {
                continue;
            }
            let sequence = match &column.default {
                ColumnDefault::Auto { .. } => Some(self.oid(table, "sequence", "")),
                ColumnDefault::Expression(text) if column.generated.is_some() => {
                    relation_oids(text).pop()
                }
                _ => None,
            };
            let (default, identity) = match &column.default {
                ColumnDefault::None => (None, ""),
                ColumnDefault::Value(value) => (Some(literal(self, value, &column)), ""),
                ColumnDefault::Expression(_) if column.generated == Some(true) => (None, "a"),
                ColumnDefault::Expression(_) if column.generated.is_some() => (None, "d"),
                ColumnDefault::Expression(text) => {
                    (Some(self.with_type_names(text, &|_, _| None)), "")
                }
                ColumnDefault::Auto { always: true } => (None, "a"),
                ColumnDefault::Auto { .. } if is_identity => (None, "d"),
                ColumnDefault::Auto { .. } => (
                    sequence.map(|oid| format!("nextval('{oid}'::regclass)")),
                    "",
                ),
            };
            attributes.push(Attribute {
                not_null: !column.nullable,
                default_oid: if default.is_some() {
                    self.oid(table, "default", &column.name)
                } else {
                    0
                },
                default,
                identity,
                sequence,
                comment: noted(table, column_subject(table, position), note::COMMENT),
                ..Attribute::new(&column.name, column.ty, column.modifier)
            });
        }
        let name = FullName::of_stored(&table.name);
        self.add(
            oid,
            name.clone(),
            RelationKind::Table(table.clone()),
            attributes,
            noted(table, Subject::Table, note::COMMENT),
        );
        Ok(name)
    }

    fn add_object(&mut self, object: &Arc<Object>, tables: &[Arc<Table>]) {
        let (name, comment) = (object.name.clone(), object.comment.clone());
        if let Some(view) = object.as_view() {
            let attributes = view.columns.iter().map(|column| {
                let (ty, modifier) =
                    declared_type(&column.ty).unwrap_or((Type::Unknown, Modifier::None));
                Attribute {
                    comment: column.comment.clone(),
                    ..Attribute::new(&column.name, ty, modifier)
                }
            });
            self.add(
                object.oid,
                name,
                RelationKind::View(object.clone()),
                attributes.collect::<Vec<_>>(),
                comment,
            );
        } else if let (Some(counter), ObjectBody::Sequence(_, owner)) =
            (Counter::of(object), &object.body)
        {
            let owner = owner.and_then(|(id, column)| {
                let table = tables.iter().find(|table| table.stable_id().0 == id)?;
                let position = table
                    .schema
                    .columns()
                    .iter()
                    .position(|own| own.id == column)?;
                Some((self.oid(table, "table", ""), number_of(table, position)))
            });
            let is_identity = owner.is_some_and(|(table, number)| {
                self.attribute(table, number)
                    .is_some_and(|of| of.sequence == Some(object.oid))
            });
            self.add_sequence(
                object.oid,
                name,
                Counter {
                    owner,
                    is_identity,
                    ..counter
                },
                comment,
            );
        }
    }

    fn add_sequence(
        &mut self,
        oid: u32,
        name: FullName,
        counter: Counter,
        comment: Option<String>,
    ) {
        let columns = [
            ("last_value", Type::Int8),
            ("log_cnt", Type::Int8),
            ("is_called", Type::Bool),
        ];
        let attributes = columns.map(|(name, ty)| Attribute {
            not_null: true,
            ..Attribute::new(name, ty, Modifier::None)
        });
        self.add(
            oid,
            name,
            RelationKind::Sequence(counter),
            Vec::from(attributes),
            comment,
        );
    }

    fn add_serial(&mut self, table: &Table, name: &FullName) {
        let Some(serial) = Serial::of(table) else {
            return;
        };
        let (owner, number) = (
            self.oid(table, "table", ""),
            number_of(table, serial.position),
        );
        let counter = Counter {
            sequence: Sequence::counting(self.attributes(owner)[number - 1].ty, serial.start),
            table: table.name.clone(),
            owner: Some((owner, number)),
            is_identity: serial.is_identity,
        };
        let (oid, comment) = (
            self.oid(table, "sequence", ""),
            noted(
                table,
                column_subject(table, serial.position),
                note::SEQUENCE_COMMENT,
            ),
        );
        self.add_sequence(oid, name.sibling(&serial.name), counter, comment);
    }
}
