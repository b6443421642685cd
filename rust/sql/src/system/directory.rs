//! All objects of one database, as the catalog shows them.
//!
//! The engine's ids are wider than an OID, and constraints have none. So the OID of a table or of a part of one is a hash
//! of the table's stable id and the part's name. The rare collision is resolved in the order of the tables' creation.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Function, Modifier, Result, Type, format_type, quoted};
use aurora_engine::{Index, IndexSource, ReferenceDef, Subject, Table, Timing};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::catalog::{
    Catalog, ColumnDefault, FullName, INFORMATION_SCHEMA, Object, ObjectBody, Objects, PG_CATALOG,
    Sequence, Serial, SqlColumn, column_subject, declared_type, has_key, internal_name,
    is_unique_constraint, note, visible_indexes,
};
use crate::settings::Settings;
use crate::syntax::{relation_oids, with_column_names};

pub(super) const FIRST_VIEW: u32 = 12_000;
const SYSTEM_SCHEMAS: [(u32, &str); 2] = [(11, PG_CATALOG), (13_000, INFORMATION_SCHEMA)];

/// A relation of the catalog itself.
pub(super) struct BuiltIn {
    pub oid: u32,
    pub schema: &'static str,
    pub function: &'static Function,
}

pub struct Relation {
    pub oid: u32,
    pub name: FullName,
    pub kind: RelationKind,
    /// Their numbers count from 1.
    pub attributes: Vec<Attribute>,
    pub comment: Option<String>,
}

pub enum RelationKind {
    Table(Arc<Table>),
    View(Arc<Object>),
    Sequence(Counter),
    Index(IndexEntry),
    BuiltIn,
}

/// A sequence, and where its state is.
#[derive(Clone)]
pub struct Counter {
    pub sequence: Sequence,
    /// The name of the table whose auto-increment column counts.
    pub table: String,
    /// The OID of the table that owns it, and the number of the column.
    pub owner: Option<(u32, usize)>,
    pub is_identity: bool,
}

impl Counter {
    pub fn of(object: &Object) -> Option<Counter> {
        let ObjectBody::Sequence(sequence, _) = object.body else {
            return None;
        };
        Some(Counter {
            sequence,
            table: internal_name(object.oid),
            owner: None,
            is_identity: false,
        })
    }
}

pub struct IndexEntry {
    pub table: u32,
    pub is_unique: bool,
    pub is_primary: bool,
    pub is_immediate: bool,
    pub is_ready: bool,
    pub parts: Vec<IndexPart>,
    pub condition: Option<String>,
}

pub struct IndexPart {
    /// The number of the column; 0 for an expression.
    pub column: usize,
    pub text: String,
    pub descending: bool,
    pub nulls_first: bool,
    pub class: Option<String>,
}

#[derive(Clone)]
pub struct Attribute {
    pub name: String,
    pub ty: Type,
    pub modifier: Modifier,
    pub not_null: bool,
    /// As it is stored, with the OIDs of sequences.
    pub default: Option<String>,
    /// `a` for ALWAYS, `d` for BY DEFAULT, or empty.
    pub identity: &'static str,
    /// The OID of its identity's sequence, or of the table's counter.
    pub sequence: Option<u32>,
    /// The OID of its row in `pg_attrdef`.
    pub default_oid: u32,
    pub comment: Option<String>,
}

impl Attribute {
    fn new(name: &str, ty: Type, modifier: Modifier) -> Attribute {
        Attribute {
            name: name.to_owned(),
            ty,
            modifier,
            not_null: false,
            default: None,
            identity: "",
            sequence: None,
            default_oid: 0,
            comment: None,
        }
    }
}

pub struct Constraint {
    pub oid: u32,
    pub name: String,
    pub table: u32,
    pub kind: ConstraintKind,
    pub columns: Vec<usize>,
    /// Its own index, or the one that a foreign key refers to; 0 for a check.
    pub index: u32,
    pub timing: Timing,
    pub comment: Option<String>,
}

pub enum ConstraintKind {
    PrimaryKey,
    Unique,
    Check(String),
    /// With the OID of the parent, and the numbers of its columns.
    ForeignKey(ReferenceDef, u32, Vec<usize>),
}

pub struct Directory {
    pub settings: Arc<Settings>,
    pub objects: Arc<Objects>,
    pub relations: Vec<Relation>,
    pub(super) constraints: Vec<Constraint>,
    /// The schemas that are searched, in order.
    searched: Vec<String>,
    by_oid: FxHashMap<u32, usize>,
    by_name: FxHashMap<FullName, usize>,
    hashed: FxHashMap<(u64, &'static str, String), u32>,
    taken: FxHashSet<u32>,
}

/// The number of the column at a position. That of a hidden column is 0.
fn number_of(table: &Table, position: impl Into<usize>) -> usize {
    let (position, is_visible) = (position.into(), |at: &usize| {
        table.declaration(*at).is_none_or(|of| !of.hidden)
    });
    if is_visible(&position) {
        (0..=position).filter(is_visible).count()
    } else {
        0
    }
}

fn noted(table: &Table, subject: Subject, label: &str) -> Option<String> {
    table
        .definition
        .annotation(subject, label)
        .map(str::to_owned)
}

/// The text of a member's expression, if SQL has declared it.
fn member_text(table: &Table, member: &str, label: &str) -> Option<String> {
    let name_of = |id| {
        table
            .schema
            .columns()
            .iter()
            .find(|column| column.id == id)
            .map(|column| quoted(&column.name))
    };
    noted(table, Subject::Member(member.to_owned()), label)
        .map(|text| with_column_names(&text, &name_of))
}

/// A constant default, as PostgreSQL shows it.
fn literal(value: &Datum, column: &SqlColumn) -> String {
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
            format_type(column.ty, Modifier::None)
        ),
    }
}

impl Directory {
    pub(super) fn new(
        catalog: &dyn Catalog,
        settings: Arc<Settings>,
        built_in: &[BuiltIn],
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
        for BuiltIn {
            oid,
            schema,
            function,
        } in built_in
        {
            let attributes = function
                .columns
                .iter()
                .map(|(name, ty)| Attribute::new(name, *ty, Modifier::None));
            directory.add(
                *oid,
                path.name(schema, function.name),
                RelationKind::BuiltIn,
                attributes.collect(),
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
    fn oid(&mut self, table: &Table, kind: &'static str, name: &str) -> u32 {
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

    fn add(
        &mut self,
        oid: u32,
        name: FullName,
        kind: RelationKind,
        attributes: Vec<Attribute>,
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
            attributes,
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
                ColumnDefault::Value(value) => (Some(literal(value, &column)), ""),
                ColumnDefault::Expression(_) if column.generated == Some(true) => (None, "a"),
                ColumnDefault::Expression(_) if column.generated.is_some() => (None, "d"),
                ColumnDefault::Expression(text) => (Some(text.clone()), ""),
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
                attributes.collect(),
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
            attributes.into(),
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

    fn add_indexes(&mut self, table: &Table, name: &FullName) {
        let owner = self.oid(table, "table", "");
        if has_key(table) {
            let parts = table
                .schema
                .key()
                .iter()
                .map(|part| column_part(table, part.column, part.descending));
            let entry = IndexEntry {
                table: owner,
                is_unique: true,
                is_primary: true,
                is_immediate: true,
                is_ready: true,
                parts: parts.collect(),
                condition: None,
            };
            let key_name = crate::catalog::key_name(table);
            let (index, columns) = (
                self.oid(table, "index", ""),
                entry.parts.iter().map(|part| part.column).collect(),
            );
            let (oid, comment) = (
                self.oid(table, "constraint", ""),
                noted(table, Subject::Table, note::KEY_COMMENT),
            );
            self.add_index(
                index,
                name.sibling(&key_name),
                entry,
                noted(table, Subject::Table, note::INDEX_COMMENT),
            );
            self.constraints.push(Constraint {
                oid,
                name: key_name,
                table: owner,
                kind: ConstraintKind::PrimaryKey,
                columns,
                index,
                timing: Timing::Immediate,
                comment,
            });
        }
        for index in visible_indexes(table) {
            let (oid, entry) = (
                self.oid(table, "index", index.name()),
                index_entry(table, owner, index),
            );
            let noted = |label| noted(table, Subject::Member(index.name().to_owned()), label);
            if is_unique_constraint(table, index.name()) {
                let columns = entry.parts.iter().map(|part| part.column).collect();
                self.add_constraint(
                    (table, index.name()),
                    ConstraintKind::Unique,
                    columns,
                    oid,
                    index.def.timing,
                );
            }
            self.add_index(
                oid,
                name.sibling(index.name()),
                entry,
                noted(note::INDEX_COMMENT),
            );
        }
    }

    fn add_index(&mut self, oid: u32, name: FullName, entry: IndexEntry, comment: Option<String>) {
        let attribute = |part: &IndexPart| match self.attribute(entry.table, part.column) {
            Some(column) => Attribute::new(&column.name, column.ty, column.modifier),
            None => Attribute::new("expr", Type::Unknown, Modifier::None),
        };
        let attributes = entry.parts.iter().map(attribute).collect();
        self.add(oid, name, RelationKind::Index(entry), attributes, comment);
    }

    fn add_rules(&mut self, table: &Table, tables: &[Arc<Table>]) {
        for check in table.checks.iter().filter(|check| !check.is_implied) {
            let kind = ConstraintKind::Check(
                member_text(table, &check.name, note::CONDITION)
                    .unwrap_or_else(|| check.text(table)),
            );
            let columns = check
                .condition
                .columns()
                .iter()
                .map(|position| number_of(table, *position))
                .collect();
            self.add_constraint((table, &check.name), kind, columns, 0, Timing::Immediate);
        }
        for key in &table.references {
            let Some(parent) = tables.iter().find(|parent| parent.name == key.def.parent) else {
                continue;
            };
            let index = key.def.parent_index.as_deref();
            let referred = parent
                .referred_columns(index)
                .unwrap_or_default()
                .into_iter()
                .map(|position| number_of(parent, position));
            let kind = ConstraintKind::ForeignKey(
                key.def.clone(),
                self.oid(parent, "table", ""),
                referred.collect(),
            );
            let columns = key
                .columns
                .iter()
                .map(|position| number_of(table, *position))
                .collect();
            let index = self.oid(parent, "index", index.unwrap_or_default());
            self.add_constraint((table, &key.def.name), kind, columns, index, key.def.timing);
        }
    }

    fn add_constraint(
        &mut self,
        (table, name): (&Table, &str),
        kind: ConstraintKind,
        columns: Vec<usize>,
        index: u32,
        timing: Timing,
    ) {
        let (oid, owner) = (
            self.oid(table, "constraint", name),
            self.oid(table, "table", ""),
        );
        let comment = noted(table, Subject::Member(name.to_owned()), note::COMMENT);
        self.constraints.push(Constraint {
            oid,
            name: name.to_owned(),
            table: owner,
            kind,
            columns,
            index,
            timing,
            comment,
        });
    }

    pub fn database(&self) -> &str {
        &self.settings.path.database
    }

    pub fn relation(&self, oid: u32) -> Option<&Relation> {
        self.by_oid.get(&oid).map(|at| &self.relations[*at])
    }

    pub fn attributes(&self, oid: u32) -> &[Attribute] {
        self.relation(oid)
            .map_or(&[], |relation| &relation.attributes)
    }

    /// The column of a relation with this number. The Python API can also constrain a hidden one, which has none.
    pub(super) fn attribute(&self, oid: u32, number: usize) -> Option<&Attribute> {
        self.attributes(oid).get(number.checked_sub(1)?)
    }

    pub fn named(&self, name: &FullName) -> Option<&Relation> {
        self.by_name.get(name).map(|at| &self.relations[*at])
    }

    pub fn constraint_oid(&self, table: &Table, name: &str) -> Option<u32> {
        let table = self.table_oid(table)?;
        self.constraints
            .iter()
            .find(|of| of.table == table && of.name == name)
            .map(|of| of.oid)
    }

    /// The Python API names indexes within each table, so another relation may have the same name.
    pub fn index_oid(&self, table: &Table, name: &str) -> Option<u32> {
        let table = self.table_oid(table)?;
        let is_it = |of: &&Relation| {
            of.name.name == name
                && matches!(&of.kind, RelationKind::Index(index) if index.table == table)
        };
        Some(self.relations.iter().find(is_it)?.oid)
    }

    fn table_oid(&self, table: &Table) -> Option<u32> {
        let is_it =
            |of: &&Relation| matches!(&of.kind, RelationKind::Table(own) if own.name == table.name);
        Some(self.relations.iter().find(is_it)?.oid)
    }

    /// The relation that a name stands for.
    pub fn find(&self, parts: &[String]) -> Result<Option<&Relation>> {
        Ok(self
            .objects
            .candidates(&self.settings.path, parts)?
            .iter()
            .find_map(|name| self.named(name)))
    }

    /// Whether the search finds an object by its short name. `exists` tells whether there is one of its kind with a name.
    pub(super) fn is_visible(&self, name: &FullName, exists: impl Fn(&FullName) -> bool) -> bool {
        let mut schemas = self.searched.iter();
        schemas.find(|schema| {
            **schema == name.schema || exists(&self.settings.path.name(schema, &name.name))
        }) == Some(&name.schema)
    }

    /// The stored objects of this database.
    pub fn own_objects(&self) -> impl Iterator<Item = &Arc<Object>> {
        self.objects
            .all()
            .filter(|object| object.name.database == self.database())
    }

    pub fn schemas(&self) -> impl Iterator<Item = (u32, &str)> {
        let stored = self
            .own_objects()
            .filter(|object| matches!(object.body, ObjectBody::Schema));
        SYSTEM_SCHEMAS
            .into_iter()
            .map(|(oid, name)| (oid, name as &str))
            .chain(stored.map(|object| (object.oid, object.name.schema.as_str())))
    }

    pub(super) fn schema_oid(&self, name: &FullName) -> u32 {
        let stored = self
            .objects
            .named(&name.sibling(""))
            .map(|schema| schema.oid);
        stored
            .or(SYSTEM_SCHEMAS
                .iter()
                .find(|(_, own)| *own == name.schema)
                .map(|(oid, _)| *oid))
            .unwrap_or(0)
    }

    /// All types, with their array types.
    pub(super) fn types(&self) -> impl Iterator<Item = Type> {
        let scalars =
            Type::built_in().chain(self.own_objects().filter_map(|object| object.as_type()));
        scalars.flat_map(|ty| [Some(ty), ty.array()]).flatten()
    }

    pub fn type_with(&self, oid: u32) -> Option<Type> {
        match self.objects.get(oid) {
            Some(object) => object.as_type(),
            None => self.types().find(|ty| ty.oid() == oid),
        }
    }

    /// The present name of a type, or of the elements of an array type.
    pub(super) fn type_name(&self, ty: Type) -> FullName {
        let stored = ty.as_enum().and_then(|of| self.objects.get(of.oid));
        stored.map_or_else(
            || {
                self.settings
                    .path
                    .name(PG_CATALOG, ty.element().unwrap_or(ty).name())
            },
            |object| object.name.clone(),
        )
    }

    /// All sequences.
    pub fn counters(&self) -> impl Iterator<Item = (&Relation, &Counter)> {
        self.relations
            .iter()
            .filter_map(|relation| match &relation.kind {
                RelationKind::Sequence(counter) => Some((relation, counter)),
                _ => None,
            })
    }

    pub(super) fn indexes(&self) -> impl Iterator<Item = (&Relation, &IndexEntry)> {
        self.relations
            .iter()
            .filter_map(|relation| match &relation.kind {
                RelationKind::Index(index) => Some((relation, index)),
                _ => None,
            })
    }
}

impl Relation {
    /// Its `relkind`.
    pub(super) fn letter(&self) -> &'static str {
        match self.kind {
            RelationKind::BuiltIn if self.oid >= FIRST_VIEW => "v",
            RelationKind::Table(_) | RelationKind::BuiltIn => "r",
            RelationKind::View(_) => "v",
            RelationKind::Sequence(_) => "S",
            RelationKind::Index(_) => "i",
        }
    }
}

fn column_part(table: &Table, position: u16, descending: bool) -> IndexPart {
    let text = quoted(&table.schema.columns()[usize::from(position)].name);
    IndexPart {
        column: number_of(table, position),
        text,
        descending,
        nulls_first: descending,
        class: None,
    }
}

fn index_entry(table: &Table, owner: u32, index: &Index) -> IndexEntry {
    let part = |(at, (source, descending)): (usize, (&IndexSource, bool))| {
        let noted = |label: String| noted(table, Subject::Member(index.name().to_owned()), &label);
        let (nulls_first, class) = (
            descending != noted(note::nulls_moved(at)).is_some(),
            noted(note::operator_class(at)),
        );
        match source {
            IndexSource::Column(position) => IndexPart {
                nulls_first,
                class,
                ..column_part(table, *position, descending)
            },
            IndexSource::Expr(expr) => {
                let text = member_text(table, index.name(), &note::expression(at))
                    .unwrap_or_else(|| expr.expr().with_names(&table.schema).to_string());
                IndexPart {
                    column: 0,
                    text,
                    descending,
                    nulls_first,
                    class,
                }
            }
        }
    };
    IndexEntry {
        table: owner,
        is_unique: index.def.unique,
        is_primary: false,
        is_immediate: index.def.timing == Timing::Immediate,
        is_ready: index.is_ready(),
        parts: index.parts().enumerate().map(part).collect(),
        condition: index.filter().map(|filter| {
            member_text(table, index.name(), note::CONDITION)
                .unwrap_or_else(|| filter.expr().with_names(&table.schema).to_string())
        }),
    }
}
