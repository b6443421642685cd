//! Builds the families of tables, views and sequences.
//!
//! The engine's ids are wider than an OID, and constraints have none. So the OID of a table or of a part of one is a hash
//! of the table's stable id and the part's name. The rare collision is resolved in the order of the tables' creation.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Array, Context, Datum, Modifier, Type, format_type};
use aurora_engine::{Subject, Table};
use aurora_sql_catalog::{
    ColumnDefault, FullName, Object, ObjectBody, Sequence, Serial, SqlColumn, column_subject,
    declared_type, hashed_oid, note, position_of_id,
};
use aurora_sql_syntax::{relation_oids, type_of, with_types, with_usual_case};

use super::entries::{Attribute, BuiltIn, Counter, Relation, RelationKind};
use super::family::{ARRAY_TYPE_OFFSET, Claim, Family, Moves, Origin};
use super::members::named_text;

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

pub(super) fn numbers_of(table: &Table, positions: &[impl Into<usize> + Copy]) -> Vec<usize> {
    positions.iter().map(|at| number_of(table, *at)).collect()
}

pub(super) fn noted(table: &Table, subject: Subject, label: &str) -> Option<String> {
    table
        .definition
        .annotation(subject, label)
        .map(str::to_owned)
}

/// A stored text whose built-in types and functions have their usual names.
pub(in crate::system) fn with_usual_types(stored: &str) -> String {
    with_types(&with_usual_case(stored), &|data_type, _| {
        let (ty, modifier) = type_of(data_type, &|_| Ok(None)).ok()?;
        Some(format_type(ty, modifier))
    })
}

/// A constant default, as PostgreSQL shows it. That of an enum lacks its type.
fn literal(value: &Datum, column: &SqlColumn) -> String {
    let text = value.to_text(&Context::default()).unwrap_or_default();
    let is_number =
        (text.trim_start_matches('-').bytes()).all(|byte| byte.is_ascii_digit() || byte == b'.');
    match value {
        Datum::Bool(value) => value.to_string(),
        Datum::Int(_) | Datum::Numeric(_) | Datum::Float4(_) | Datum::Float8(_) if is_number => {
            text
        }
        _ if column.ty.is_defined() => format!("'{}'", text.replace('\'', "''")),
        _ => format!(
            "'{}'::{}",
            text.replace('\'', "''"),
            format_type(column.ty, Modifier::None)
        ),
    }
}

/// See [`Attribute::missing`].
fn missing_value(table: &Table, position: usize, column: &SqlColumn) -> Option<Datum> {
    let initial = Some(table.schema.initial(position)).filter(|value| !value.is_null())?;
    let value = column.to_datum(initial.as_ref()).ok()?;
    let text = value.to_text(&Context::default()).unwrap_or_default();
    Some(Array::new(vec![Datum::text(text)]).into())
}

/// A default without the zeros that its column's scale has added. The note may be that of an earlier default.
fn as_written(table: &Table, position: usize, shown: String) -> String {
    let is_same = |written: &String| {
        shown.find('.').is_some_and(|point| point <= written.len())
            && shown
                .strip_prefix(written.as_str())
                .is_some_and(|rest| rest.trim_matches(['.', '0']).is_empty())
    };
    let written =
        noted(table, column_subject(table, position), note::DEFAULT_DIGITS).filter(is_same);
    written.unwrap_or(shown)
}

/// The family of a table while its parts are added.
pub(super) struct Builder<'t> {
    pub table: &'t Table,
    pub name: FullName,
    pub family: Family,
    moves: &'t Moves,
}

impl Family {
    pub(super) fn of_built_in(of: &'static BuiltIn, position: u64) -> Family {
        let (mut family, kind) = (
            Family::new((Origin::BuiltIn, position)),
            RelationKind::BuiltIn,
        );
        let name = FullName::new("", of.schema, of.function.name);
        family.add(of.oid, name, kind, &of.attributes[..], None);
        family.with_keys(None)
    }

    pub(super) fn of_table(table: &Arc<Table>, moves: &Moves) -> Family {
        let mut builder = Builder {
            table,
            name: FullName::of_stored(&table.name),
            family: Family::new((Origin::Table, table.stable_id().0)),
            moves,
        };
        let oid = builder.oid("table", "");
        let attributes: Vec<_> = (0..table.schema.columns().len())
            .filter_map(|position| builder.attribute(position))
            .collect();
        builder.family.add(
            oid,
            builder.name.clone(),
            RelationKind::Table(table.clone()),
            attributes,
            noted(table, Subject::Table, note::COMMENT),
        );
        builder.add_serial();
        builder.add_indexes();
        builder.add_rules();
        builder.family.array_type = Some(builder.oid("array", ""));
        builder.add_not_nulls();
        builder.family.with_keys(None)
    }

    /// `None` unless it is a view, a sequence or a composite type. `table_of` gives the family of the table with a stable id.
    pub(super) fn of_object<'f>(
        object: &Arc<Object>,
        table_of: &dyn Fn(u64) -> Option<&'f Family>,
    ) -> Option<Family> {
        let mut family = Family::new((Origin::Object, object.oid.into()));
        let (name, comment) = (object.name.clone(), object.comment.clone());
        if let ObjectBody::Sequence(_, owner) = &object.body {
            let mut counter = Counter::of(object)?;
            let owner = owner.and_then(|(id, column)| {
                let owner = table_of(id)?;
                let table = owner.table()?;
                let position = position_of_id(table, column)?;
                Some((owner.head(), number_of(table, position)))
            });
            if let Some((table, number)) = owner {
                counter.owner = Some((table.oid, number));
                counter.is_identity = table
                    .attribute(number)
                    .is_some_and(|of| of.sequence == Some(object.oid));
            }
            family.add_sequence(object.oid, name, counter, comment);
        } else if let Some(fields) = object.as_type().and_then(Type::fields) {
            let attributes = fields.iter().map(|field| Attribute {
                comment: field.comment.clone(),
                ..Attribute::new(&field.name, field.ty, field.modifier)
            });
            family.add(
                object.oid,
                name,
                RelationKind::Composite,
                Vec::from_iter(attributes),
                None,
            );
        } else {
            let attributes = object.as_view()?.columns.iter().map(|column| {
                let (ty, modifier) =
                    declared_type(&column.ty).unwrap_or((Type::Unknown, Modifier::None));
                Attribute {
                    default: column.default.clone(),
                    default_oid: aurora_sql_catalog::signature_oid(
                        &column.name,
                        [object.oid].into_iter(),
                    ),
                    comment: column.comment.clone(),
                    ..Attribute::new(&column.name, ty, modifier)
                }
            });
            let kind = RelationKind::View(object.clone());
            family.add(object.oid, name, kind, Vec::from_iter(attributes), comment);
        }
        Some(family.with_keys(Some(object)))
    }

    pub(super) fn add(
        &mut self,
        oid: u32,
        name: FullName,
        kind: RelationKind,
        attributes: impl Into<Cow<'static, [Attribute]>>,
        comment: Option<String>,
    ) {
        self.relations.push(Relation {
            oid,
            name,
            kind,
            attributes: attributes.into(),
            comment,
        });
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
}

impl Builder<'_> {
    /// The OID of the table, or of its part of one kind and name.
    pub fn oid(&mut self, kind: &'static str, name: &str) -> u32 {
        let claims = &mut self.family.claims;
        if let Some(claim) = claims.iter().find(|of| of.kind == kind && of.name == name) {
            return claim.oid;
        }
        let hashed = match kind {
            "array" => hashed_oid(self.table, "table", "") + ARRAY_TYPE_OFFSET,
            _ => hashed_oid(self.table, kind, name),
        };
        let oid = self.moves.get(&claims.len()).copied().unwrap_or(hashed);
        claims.push(Claim {
            kind,
            name: name.to_owned(),
            hashed,
            oid,
            is_member: !self.family.relations.is_empty(),
        });
        oid
    }

    /// `None` for a hidden column.
    fn attribute(&mut self, position: usize) -> Option<Attribute> {
        let table = self.table;
        if table.declaration(position).is_some_and(|of| of.hidden) {
            return None;
        }
        // A column that SQL cannot read must fail only the statements on its table.
        let Ok(column) = SqlColumn::of(table, position) else {
            let name = &table.schema.columns()[position].name;
            return Some(Attribute::new(name, Type::Unknown, Modifier::None));
        };
        let sequence = match &column.default {
            ColumnDefault::Auto { .. } => Some(self.oid("sequence", "")),
            ColumnDefault::Expression(text) if column.generated.is_some() => {
                relation_oids(text).pop()
            }
            _ => None,
        };
        let is_identity = || Serial::of(table).is_some_and(|serial| serial.is_identity);
        let written = noted(table, column_subject(table, position), note::DEFAULT_TEXT)
            .and_then(|text| Some(with_usual_types(text.strip_prefix(&column.default_key())?)));
        let (default, identity) = match &column.default {
            ColumnDefault::None | ColumnDefault::Value(_)
                if written.is_some() && column.generation.is_none() =>
            {
                (written, "")
            }
            ColumnDefault::None => (
                column
                    .generation
                    .as_ref()
                    .map(|of| with_usual_types(&named_text(table, &of.text))),
                "",
            ),
            ColumnDefault::Value(value) => (
                Some(as_written(table, position, literal(value, &column))),
                "",
            ),
            ColumnDefault::Expression(_) if column.generated == Some(true) => (None, "a"),
            ColumnDefault::Expression(_) if column.generated.is_some() => (None, "d"),
            ColumnDefault::Expression(text) => (Some(with_usual_types(text)), ""),
            ColumnDefault::Auto { always: true } => (None, "a"),
            ColumnDefault::Auto { .. } if is_identity() => (None, "d"),
            ColumnDefault::Auto { .. } => (
                sequence.map(|oid| format!("nextval('{oid}'::regclass)")),
                "",
            ),
        };
        Some(Attribute {
            not_null: !column.nullable || aurora_sql_catalog::NotNull::has_check(table, position),
            missing: missing_value(table, position, &column),
            generated_in: column.generation.is_some().then(|| self.oid("table", "")),
            // MySQL's dialect and Python can index it. A dump must then declare it as stored.
            is_virtual: column.is_virtual && !table.indexes.iter().any(|of| of.reads(position)),
            collation: column.collation,
            default_oid: if default.is_some() {
                self.oid("default", &column.name)
            } else {
                0
            },
            default,
            lacks_type: matches!(column.default, ColumnDefault::Value(_)) && column.ty.is_defined(),
            identity,
            sequence,
            comment: noted(table, column_subject(table, position), note::COMMENT),
            ..Attribute::new(&column.name, column.declared().0, column.declared().1)
        })
    }

    fn add_serial(&mut self) {
        let table = self.table;
        let Some(serial) = Serial::of(table) else {
            return;
        };
        let (owner, number) = (self.family.head(), number_of(table, serial.position));
        let counter = Counter {
            sequence: Sequence::counting(owner.attributes[number - 1].ty, serial.start),
            table: table.name.clone(),
            owner: Some((owner.oid, number)),
            is_identity: serial.is_identity,
        };
        let subject = column_subject(table, serial.position);
        let comment = noted(table, subject, note::SEQUENCE_COMMENT);
        let (oid, name) = (self.oid("sequence", ""), self.name.sibling(&serial.name));
        self.family.add_sequence(oid, name, counter, comment);
    }
}
