//! The relations of `pg_catalog`. They lack the columns that describe PostgreSQL's own storage.

use aurora_datum::{Array, Datum, Type};
use aurora_engine::Timing;
use rustc_hash::FxHashSet;

use super::definitions::{action_names, index_definition};
use super::directory::{
    Attribute, ConstraintKind, Directory, FIRST_VIEW, IndexPart, Relation, RelationKind,
};
use super::roles::PG_AUTHID;
use super::rows::{Cell, Declaration, Rows, relation, row};
use crate::catalog::{ObjectBody, USER};

const PG_TYPE: u32 = 1247;
const PG_CLASS: u32 = 1259;
const PG_DATABASE: u32 = 1262;
const PG_CONSTRAINT: u32 = 2606;
const PG_NAMESPACE: u32 = 2615;

const CATALOG_SCHEMA: u32 = 11;
const OWNER: u32 = 10;
const HEAP: u32 = 2;
const BTREE: u32 = 403;
const UTF8: i32 = 6;
const DEFAULT_TABLESPACE: u32 = 1663;
const COLLATIONS: [(u32, &str); 4] = [
    (100, "default"),
    (950, "C"),
    (951, "POSIX"),
    (962, "ucs_basic"),
];
const PATTERN_CLASSES: [(u32, &str, Type); 3] = [
    (4217, "text_pattern_ops", Type::Text),
    (4218, "varchar_pattern_ops", Type::Text),
    (4219, "bpchar_pattern_ops", Type::Char),
];

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_NAMESPACE, "pg_namespace", "oid:oid nspname:name nspowner:oid nspacl:text[]",
        |d| d.schemas().map(|(oid, name)| row![oid, name, OWNER, ()]).collect()),
    relation(PG_CLASS, "pg_class",
        "oid:oid relname:name relnamespace:oid reltype:oid reloftype:oid relowner:oid relam:oid reltablespace:oid \
         reltuples:float4 reltoastrelid:oid relhasindex:bool relisshared:bool relpersistence:\"char\" relkind:\"char\" \
         relnatts:int2 relchecks:int2 relhasrules:bool relhastriggers:bool relhassubclass:bool relrowsecurity:bool \
         relforcerowsecurity:bool relispopulated:bool relreplident:\"char\" relispartition:bool relacl:text[] \
         reloptions:text[] relpartbound:text",
        classes),
    relation(1249, "pg_attribute",
        "attrelid:oid attname:name atttypid:oid attlen:int2 attnum:int2 attndims:int4 atttypmod:int4 attnotnull:bool \
         atthasdef:bool attidentity:\"char\" attgenerated:\"char\" attisdropped:bool attislocal:bool attinhcount:int4 \
         attcollation:oid attacl:text[] attoptions:text[]",
        |d| attributes(d).map(|(of, number, a)| row![
            of.oid, a.name, a.ty.oid(), length(a.ty), number, i32::from(a.ty.element().is_some()), a.modifier.code(),
            a.not_null, a.default.is_some(), a.identity, "", false, true, 0, collation(a.ty), (), (),
        ]).collect()),
    relation(2604, "pg_attrdef", "oid:oid adrelid:oid adnum:int2 adbin:text",
        |d| attributes(d).filter_map(|(of, number, a)| Some(row![a.default_oid, of.oid, number, a.default.as_ref()?])).collect()),
    relation(PG_TYPE, "pg_type",
        "oid:oid typname:name typnamespace:oid typowner:oid typlen:int2 typtype:\"char\" typcategory:\"char\" \
         typispreferred:bool typisdefined:bool typdelim:\"char\" typrelid:oid typelem:oid typarray:oid typnotnull:bool \
         typbasetype:oid typtypmod:int4 typndims:int4 typcollation:oid typdefault:text typacl:text[]",
        types),
    relation(3501, "pg_enum", "enumtypid:oid enumsortorder:float4 enumlabel:name", |d| {
        let enums = d.own_objects().filter_map(|object| object.as_type()?.as_enum());
        enums.flat_map(|of| of.labels.iter().map(|label| row![of.oid, label.number as f32, label.text])).collect()
    }),
    relation(2610, "pg_index",
        "indexrelid:oid indrelid:oid indnatts:int2 indnkeyatts:int2 indisunique:bool indnullsnotdistinct:bool \
         indisprimary:bool indisexclusion:bool indimmediate:bool indisclustered:bool indisvalid:bool indisready:bool \
         indislive:bool indisreplident:bool indkey:int2[] indcollation:oid[] indclass:oid[] indoption:int2[] \
         indexprs:text indpred:text",
        indexes),
    relation(PG_CONSTRAINT, "pg_constraint",
        "oid:oid conname:name connamespace:oid contype:\"char\" condeferrable:bool condeferred:bool convalidated:bool \
         conrelid:oid contypid:oid conindid:oid conparentid:oid confrelid:oid confupdtype:\"char\" confdeltype:\"char\" \
         confmatchtype:\"char\" conislocal:bool coninhcount:int4 connoinherit:bool conkey:int2[] confkey:int2[] conbin:text",
        constraints),
    relation(2224, "pg_sequence",
        "seqrelid:oid seqtypid:oid seqstart:int8 seqincrement:int8 seqmax:int8 seqmin:int8 seqcache:int8 seqcycle:bool",
        |d| d.counters().map(|(of, counter)| (of, counter.sequence))
            .map(|(of, s)| row![of.oid, s.ty().oid(), s.start, s.increment, s.max, s.min, s.cache, s.cycles]).collect()),
    relation(2609, "pg_description", "objoid:oid classoid:oid objsubid:int4 description:text",
        |d| descriptions(d).filter(|of| ![PG_DATABASE, PG_AUTHID].contains(&of.class)).map(|of| row![of.oid, of.class, of.column, of.text]).collect()),
    relation(2396, "pg_shdescription", "objoid:oid classoid:oid description:text",
        |d| descriptions(d).filter(|of| [PG_DATABASE, PG_AUTHID].contains(&of.class)).map(|of| row![of.oid, of.class, of.text]).collect()),
    // It has only the dependencies of sequences on the columns that own them.
    relation(2608, "pg_depend", "classid:oid objid:oid objsubid:int4 refclassid:oid refobjid:oid refobjsubid:int4 deptype:\"char\"",
        |d| d.counters().filter_map(|(of, counter)| counter.owner.map(|(table, column)| row![
            PG_CLASS, of.oid, 0, PG_CLASS, table, column, if counter.is_identity { "i" } else { "a" },
        ])).collect()),
    relation(PG_DATABASE, "pg_database",
        "oid:oid datname:name datdba:oid encoding:int4 datlocprovider:\"char\" datistemplate:bool datallowconn:bool \
         datconnlimit:int4 dattablespace:oid datcollate:text datctype:text daticulocale:text datacl:text[]",
        |d| d.objects.all().filter(|of| matches!(of.body, ObjectBody::Database))
            .map(|of| row![of.oid, of.name.database, OWNER, UTF8, "c", false, true, -1, DEFAULT_TABLESPACE, "C", "C", (), ()]).collect()),
    relation(2601, "pg_am", "oid:oid amname:name amtype:\"char\"", |_| vec![row![HEAP, "heap", "t"], row![BTREE, "btree", "i"]]),
    relation(3456, "pg_collation", "oid:oid collname:name collnamespace:oid collowner:oid collisdeterministic:bool",
        |_| COLLATIONS.map(|(oid, name)| row![oid, name, CATALOG_SCHEMA, OWNER, true]).into()),
    relation(2616, "pg_opclass", "oid:oid opcmethod:oid opcname:name opcnamespace:oid opcowner:oid opcintype:oid opcdefault:bool", |_| {
        let class = |oid: u32, name: &str, ty: Type, is_default: bool| row![oid, BTREE, name, CATALOG_SCHEMA, OWNER, ty.oid(), is_default];
        let defaults = Type::built_in().map(|ty| class(default_class(ty), &format!("{}_ops", ty.name()), ty, true));
        defaults.chain(PATTERN_CLASSES.map(|(oid, name, ty)| class(oid, name, ty, false))).collect()
    }),
    relation(1213, "pg_tablespace", "oid:oid spcname:name spcowner:oid spcacl:text[] spcoptions:text[]",
        |_| vec![row![DEFAULT_TABLESPACE, "pg_default", OWNER, (), ()]]),
    // Clients join these, and there are no such objects.
    relation(2611, "pg_inherits", "inhrelid:oid inhparent:oid inhseqno:int4 inhdetachpending:bool", |_| Vec::new()),
    relation(3350, "pg_partitioned_table", "partrelid:oid partstrat:\"char\" partnatts:int2 partdefid:oid", |_| Vec::new()),
    relation(3541, "pg_range", "rngtypid:oid rngsubtype:oid rngmultitypid:oid", |_| Vec::new()),
    relation(2620, "pg_trigger", "oid:oid tgrelid:oid tgname:name tgenabled:\"char\" tgisinternal:bool tgconstraint:oid", |_| Vec::new()),
    relation(3079, "pg_extension", "oid:oid extname:name extowner:oid extnamespace:oid extversion:text", |_| Vec::new()),

    relation(FIRST_VIEW + 1, "pg_tables", "schemaname:name tablename:name tableowner:name tablespace:name hasindexes:bool", |d| {
        let indexed = indexed_tables(d);
        let tables = d.relations.iter().filter(|of| of.letter() == "r");
        tables.map(|of| row![of.name.schema, of.name.name, USER, (), indexed.contains(&of.oid)]).collect()
    }),
    relation(FIRST_VIEW + 2, "pg_views", "schemaname:name viewname:name viewowner:name definition:text",
        |d| d.relations.iter().filter(|of| of.letter() == "v").map(|of| row![of.name.schema, of.name.name, USER, d.view_definition(of)]).collect()),
    relation(FIRST_VIEW + 3, "pg_indexes", "schemaname:name tablename:name indexname:name tablespace:name indexdef:text",
        |d| d.indexes().map(|(of, index)| row![
            of.name.schema, d.relation(index.table).map(|table| &table.name.name), of.name.name, (), index_definition(d, of.oid, 0, false),
        ]).collect()),
    relation(FIRST_VIEW + 4, "pg_sequences",
        "schemaname:name sequencename:name sequenceowner:name data_type:regtype start_value:int8 min_value:int8 \
         max_value:int8 increment_by:int8 cycle:bool cache_size:int8",
        |d| d.counters().map(|(of, counter)| (of, counter.sequence)).map(|(of, s)| row![
            of.name.schema, of.name.name, USER, Datum::label(s.ty().oid().into(), s.ty().to_string()), s.start, s.min, s.max,
            s.increment, s.cycles, s.cache,
        ]).collect()),
    relation(FIRST_VIEW + 5, "pg_settings", "name:text setting:text",
        |d| d.settings.show_all().unwrap_or_default().iter().map(|(name, value)| row![name, value]).collect()),
];

/// Each column of each relation, with its number.
pub(super) fn attributes(d: &Directory) -> impl Iterator<Item = (&Relation, usize, &Attribute)> {
    d.relations.iter().flat_map(|of| {
        (1..)
            .zip(&of.attributes)
            .map(move |(number, attribute)| (of, number, attribute))
    })
}

fn length(ty: Type) -> i32 {
    match ty {
        Type::Bool | Type::Letter => 1,
        Type::Int2 => 2,
        Type::Int4 | Type::Float4 | Type::Date | Type::Oid | Type::Enum(_) => 4,
        _ if ty.is_object_name() => 4,
        Type::Int8 | Type::Float8 | Type::Time | Type::Timestamp | Type::TimestampTz => 8,
        Type::Interval | Type::Uuid => 16,
        Type::Name => 64,
        Type::Unknown => -2,
        _ => -1,
    }
}

fn collation(ty: Type) -> u32 {
    match ty.element().unwrap_or(ty) {
        Type::Text | Type::Varchar | Type::Char => COLLATIONS[0].0,
        Type::Name => COLLATIONS[1].0,
        _ => 0,
    }
}

/// The OID of the operator class of a type. PostgreSQL does not fix these.
fn default_class(ty: Type) -> u32 {
    5000 + if ty.as_enum().is_some() {
        Type::Text
    } else {
        ty
    }
    .oid()
}

fn indexed_tables(d: &Directory) -> FxHashSet<u32> {
    d.indexes().map(|(_, index)| index.table).collect()
}

fn classes(d: &Directory) -> Rows {
    let indexed = indexed_tables(d);
    let class = |of: &Relation| {
        let (rows, checks) = match &of.kind {
            RelationKind::Table(table) => (
                table
                    .definition
                    .statistics
                    .as_ref()
                    .map(|found| found.rows as f32),
                table.definition.checks.len(),
            ),
            _ => (None, 0),
        };
        let (method, identity) = match of.letter() {
            "r" => (HEAP, "d"),
            "i" => (BTREE, "n"),
            _ => (0, "n"),
        };
        row![
            of.oid,
            of.name.name,
            d.schema_oid(&of.name),
            0,
            0,
            OWNER,
            method,
            0,
            rows.unwrap_or(-1.0),
            0,
            indexed.contains(&of.oid),
            false,
            "p",
            of.letter(),
            of.attributes.len(),
            checks,
            of.letter() == "v",
            false,
            false,
            false,
            false,
            true,
            identity,
            false,
            (),
            (),
            (),
        ]
    };
    d.relations.iter().map(class).collect()
}

fn types(d: &Directory) -> Rows {
    let entry = |ty: Type| {
        let kind = match (ty, ty.category_letter()) {
            (Type::Enum(_), _) => "e",
            (_, "P" | "X") => "p",
            _ => "b",
        };
        let (element, array) = (
            ty.element()
                .or((ty == Type::Name).then_some(Type::Letter))
                .map_or(0, Type::oid),
            ty.array().filter(|array| *array != ty).map_or(0, Type::oid),
        );
        row![
            ty.oid(),
            ty.name(),
            d.schema_oid(&d.type_name(ty)),
            OWNER,
            length(ty),
            kind,
            ty.category_letter(),
            ty.is_preferred(),
            true,
            ",",
            0,
            element,
            array,
            false,
            0,
            -1,
            0,
            collation(ty),
            (),
            (),
        ]
    };
    d.types().map(entry).collect()
}

fn indexes(d: &Directory) -> Rows {
    let entries = d.indexes().map(|(of, index)| {
        let vector = |item: &dyn Fn(&IndexPart, Type) -> u32| {
            let items = index
                .parts
                .iter()
                .zip(&of.attributes)
                .map(|(part, attribute)| item(part, attribute.ty).datum());
            Datum::from(Array::from_zero(items.collect()))
        };
        let class = |part: &IndexPart, ty| {
            PATTERN_CLASSES
                .iter()
                .find(|of| Some(of.1) == part.class.as_deref())
                .map_or(default_class(ty), |of| of.0)
        };
        let expressions: Vec<&str> = index
            .parts
            .iter()
            .filter(|part| part.column == 0)
            .map(|part| part.text.as_str())
            .collect();
        row![
            of.oid,
            index.table,
            index.parts.len(),
            index.parts.len(),
            index.is_unique,
            false,
            index.is_primary,
            false,
            index.is_immediate,
            false,
            index.is_ready,
            true,
            true,
            false,
            vector(&|part, _| part.column as u32),
            vector(&|_, ty| collation(ty)),
            vector(&class),
            vector(&|part, _| u32::from(part.descending) | u32::from(part.nulls_first) << 1),
            (!expressions.is_empty()).then(|| expressions.join(", ")),
            index.condition.as_ref().map(|text| format!("({text})")),
        ]
    });
    entries.collect()
}

fn constraints(d: &Directory) -> Rows {
    let list = |numbers: &[usize]| {
        (!numbers.is_empty())
            .then(|| Datum::from(Array::new(numbers.iter().map(Cell::datum).collect())))
    };
    let entries = d.constraints.iter().map(|of| {
        let (letter, check) = match &of.kind {
            ConstraintKind::PrimaryKey => ("p", None),
            ConstraintKind::Unique => ("u", None),
            ConstraintKind::ForeignKey(..) => ("f", None),
            ConstraintKind::Check(text) => ("c", Some(format!("({text})"))),
        };
        let (parent, referred, [on_update, on_delete, matching]) = match &of.kind {
            ConstraintKind::ForeignKey(key, parent, referred) => (
                *parent,
                &referred[..],
                [
                    action_names(key.on_update).0,
                    action_names(key.on_delete).0,
                    "s",
                ],
            ),
            _ => (0, &[][..], [" "; 3]),
        };
        row![
            of.oid,
            of.name,
            d.relation(of.table).map(|table| d.schema_oid(&table.name)),
            letter,
            of.timing != Timing::Immediate,
            of.timing == Timing::Deferred,
            true,
            of.table,
            0,
            of.index,
            0,
            parent,
            on_update,
            on_delete,
            matching,
            true,
            0,
            check.is_none(),
            list(&of.columns),
            list(referred),
            check,
        ]
    });
    entries.collect()
}

/// A comment.
pub struct Described<'d> {
    pub oid: u32,
    /// The OID of the relation that lists the object.
    pub class: u32,
    /// 0 for the object itself.
    pub column: usize,
    pub text: &'d str,
}

/// All comments.
pub fn descriptions(d: &Directory) -> impl Iterator<Item = Described<'_>> {
    let objects = d.objects.all().filter_map(|of| match of.body {
        ObjectBody::Database => Some((of.oid, PG_DATABASE, 0, &of.comment)),
        ObjectBody::Role(_) => Some((of.oid, PG_AUTHID, 0, &of.comment)),
        _ if of.name.database != d.database() => None,
        ObjectBody::Schema => Some((of.oid, PG_NAMESPACE, 0, &of.comment)),
        ObjectBody::Enum(_) => Some((of.oid, PG_TYPE, 0, &of.comment)),
        ObjectBody::View(_) | ObjectBody::Sequence(..) => None,
    });
    let relations = d
        .relations
        .iter()
        .map(|of| (of.oid, PG_CLASS, 0, &of.comment));
    let columns =
        attributes(d).map(|(of, number, attribute)| (of.oid, PG_CLASS, number, &attribute.comment));
    let constraints = d
        .constraints
        .iter()
        .map(|of| (of.oid, PG_CONSTRAINT, 0, &of.comment));
    let all = objects.chain(relations).chain(columns).chain(constraints);
    all.filter_map(|(oid, class, column, text)| {
        Some(Described {
            oid,
            class,
            column,
            text: text.as_deref()?,
        })
    })
}
