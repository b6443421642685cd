//! The relations of `pg_catalog` that have rows. A column that describes PostgreSQL's own storage has its usual default.
//!
//! The types `aclitem` and `pg_node_tree` are `text` here.

use aurora_datum::custom::Xid;
use aurora_datum::{Array, Datum, Type};
use aurora_engine::Timing;
use aurora_sql_catalog::materialized::is_populated;
use aurora_sql_catalog::partitions::parent_id;
use aurora_sql_catalog::policies::{ENABLED, FORCED};
use aurora_sql_catalog::tuning;

use super::collations::{PG_COLLATION, collations};
use super::comments::descriptions;
use super::definitions::{action_names, index_definition};
use super::dependencies::dependencies;
use super::directory::{
    Attribute, ConstraintKind, Directory, FIRST_VIEW, IndexPart, Referred, Relation, RelationKind,
};
use super::extensions::PLPGSQL_LANGUAGE;
use super::handlers::handler_oid;
use super::index_methods::{self, PG_AM, PG_OPCLASS, PG_OPFAMILY};
use super::oids::{
    DEFAULT_TABLESPACE, GLOBAL_TABLESPACE, HEAP, INTERNAL_LANGUAGE, OWNER, PG_ATTRDEF, PG_AUTHID,
    PG_CLASS, PG_CONSTRAINT, PG_DATABASE, PG_NAMESPACE, PG_REWRITE, PG_TYPE, index_method,
};
use super::operators::equality;
use super::policies::has_switch;
use super::procedures::SQL_LANGUAGE;
use super::row_types::row_types;
use super::rows::{Cell, Declaration, Rows, relation, row};
use super::settings::settings;
use super::shown::Style;
use super::tuning::parameter_array;
use super::types::{alignment, is_by_value, storage, types};

/// The relations whose objects belong to the whole cluster.
const SHARED: [u32; 2] = [PG_DATABASE, PG_AUTHID];
const UTF8: i32 = 6;
/// The OIDs of labels are numbered from here, and are not stable.
const FIRST_LABEL: u32 = 1 << 26;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(PG_NAMESPACE, "pg_namespace", "oid:oid nspname:name nspowner:oid nspacl:text[]",
        |d| d.schemas().map(|(oid, name)| row![oid, name, d.owner(oid), d.acl(oid)]).collect()),
    relation(PG_CLASS, "pg_class",
        "oid:oid relname:name relnamespace:oid reltype:oid reloftype:oid relowner:oid relam:oid relfilenode:oid reltablespace:oid \
         relpages:int4 reltuples:float4 relallvisible:int4 relallfrozen:int4 reltoastrelid:oid relhasindex:bool relisshared:bool \
         relpersistence:\"char\" relkind:\"char\" relnatts:int2 relchecks:int2 relhasrules:bool relhastriggers:bool \
         relhassubclass:bool relrowsecurity:bool relforcerowsecurity:bool relispopulated:bool relreplident:\"char\" \
         relispartition:bool relrewrite:oid relfrozenxid:xid relminmxid:xid relacl:text[] reloptions:text[] relpartbound:text",
        classes),
    relation(1249, "pg_attribute",
        "attrelid:oid attname:name atttypid:oid attlen:int2 attnum:int2 atttypmod:int4 attndims:int2 \
         attbyval:bool attalign:\"char\" attstorage:\"char\" attcompression:\"char\" attnotnull:bool \
         atthasdef:bool atthasmissing:bool attidentity:\"char\" attgenerated:\"char\" attisdropped:bool attislocal:bool \
         attinhcount:int2 attcollation:oid attstattarget:int2 attacl:text[] attoptions:text[] attfdwoptions:text[] attmissingval:text[]",
        |d| d.all_attributes().map(|(of, number, a)| row![
            of.oid, a.name, a.ty.oid(), a.ty.length(), number, a.modifier.code(), i32::from(a.ty.element().is_some()),
            is_by_value(a.ty), alignment(a.ty), d.tuned_column(of, number, tuning::STORAGE).unwrap_or(storage(a.ty)),
            d.tuned_column(of, number, tuning::COMPRESSION).unwrap_or(""), a.not_null,
            a.default.is_some(), a.missing.is_some(), a.identity, a.generated_in.map_or("", |_| if a.is_virtual { "v" } else { "s" }), false, !is_inherited(of), i32::from(is_inherited(of)), a.collation_oid(), d.statistics_target(of, number), d.column_rights(of, &a.name).and_then(|rights| d.acl_of(rights)), parameter_array(d.tuned_column(of, number, tuning::OPTIONS)), (), a.missing,
        ]).chain(super::system_columns::rows(d)).collect()),
    relation(PG_ATTRDEF, "pg_attrdef", "oid:oid adrelid:oid adnum:int2 adbin:text",
        |d| d.all_attributes().filter_map(|(of, number, a)| Some(row![a.default_oid, of.oid, number, d.held_default(a)?])).collect()),
    relation(PG_TYPE, "pg_type",
        "oid:oid typname:name typnamespace:oid typowner:oid typlen:int2 typbyval:bool typtype:\"char\" typcategory:\"char\" \
         typispreferred:bool typisdefined:bool typdelim:\"char\" typrelid:oid typsubscript:regproc typelem:oid typarray:oid \
         typinput:regproc typoutput:regproc typreceive:regproc typsend:regproc typmodin:regproc typmodout:regproc \
         typanalyze:regproc typalign:\"char\" typstorage:\"char\" typnotnull:bool typbasetype:oid typtypmod:int4 \
         typndims:int4 typcollation:oid typdefaultbin:text typdefault:text typacl:text[]",
        |d| types(d).into_iter().chain(super::valueless_types::rows()).chain(row_types(d)).collect()),
    relation(3501, "pg_enum", "oid:oid enumtypid:oid enumsortorder:float4 enumlabel:name", |d| {
        let enums = d.own_objects().filter_map(|object| object.as_type()?.as_enum());
        let labels = enums.flat_map(|of| of.labels.iter().map(move |label| (of, label)));
        (FIRST_LABEL..).zip(labels).map(|(oid, (of, label))| row![oid, of.oid, label.number as f32, label.text]).collect()
    }),
    // The rule of a view has the view's OID.
    relation(PG_REWRITE, "pg_rewrite",
        "oid:oid rulename:name ev_class:oid ev_type:\"char\" ev_enabled:\"char\" is_instead:bool ev_qual:text ev_action:text",
        |d| d.relations().filter_map(|of| Some(row![of.oid, "_RETURN", of.oid, "1", "O", true, "<>", of.stored_query()?.query])).collect()),
    // The executor adds the built-in functions, because it has some of them.
    relation(1255, "pg_proc",
        "oid:oid proname:name pronamespace:oid proowner:oid prolang:oid procost:float4 prorows:float4 provariadic:oid \
         prosupport:regproc prokind:\"char\" prosecdef:bool proleakproof:bool proisstrict:bool proretset:bool \
         provolatile:\"char\" proparallel:\"char\" pronargs:int2 pronargdefaults:int2 prorettype:oid proargtypes:oidvector \
         proallargtypes:oid[] proargmodes:\"char\"[] proargnames:text[] proargdefaults:text protrftypes:oid[] prosrc:text \
         probin:text prosqlbody:text proconfig:text[] proacl:text[]",
        |d| d.routines().map(|of| of.row()).collect()),
    relation(2612, "pg_language",
        "oid:oid lanname:name lanowner:oid lanispl:bool lanpltrusted:bool lanplcallfoid:oid laninline:oid lanvalidator:oid lanacl:text[]",
        |_| vec![row![INTERNAL_LANGUAGE, "internal", OWNER, false, false, 0, 0, handler_oid("fmgr_internal_validator"), ()],
            row![SQL_LANGUAGE, "sql", OWNER, false, true, 0, 0, 0, ()],
            row![PLPGSQL_LANGUAGE, "plpgsql", OWNER, true, true, 0, 0, 0, ()]]),
    relation(2610, "pg_index",
        "indexrelid:oid indrelid:oid indnatts:int2 indnkeyatts:int2 indisunique:bool indnullsnotdistinct:bool \
         indisprimary:bool indisexclusion:bool indimmediate:bool indisclustered:bool indisvalid:bool indcheckxmin:bool \
         indisready:bool indislive:bool indisreplident:bool indkey:int2vector indcollation:oidvector indclass:oidvector \
         indoption:int2vector indexprs:text indpred:text",
        indexes),
    relation(PG_CONSTRAINT, "pg_constraint",
        "oid:oid conname:name connamespace:oid contype:\"char\" condeferrable:bool condeferred:bool conenforced:bool convalidated:bool \
         conrelid:oid contypid:oid conindid:oid conparentid:oid confrelid:oid confupdtype:\"char\" confdeltype:\"char\" \
         confmatchtype:\"char\" conislocal:bool coninhcount:int2 connoinherit:bool conperiod:bool conkey:int2[] confkey:int2[] \
         conpfeqop:oid[] conppeqop:oid[] conffeqop:oid[] confdelsetcols:int2[] conexclop:oid[] conbin:text",
        |d| constraints(d).into_iter().chain(super::user_types::domain_constraints(d)).collect()),
    relation(2224, "pg_sequence",
        "seqrelid:oid seqtypid:oid seqstart:int8 seqincrement:int8 seqmax:int8 seqmin:int8 seqcache:int8 seqcycle:bool",
        |d| d.counters().map(|(of, counter)| (of, counter.sequence))
            .map(|(of, s)| row![of.oid, s.ty().oid(), s.start, s.increment, s.max, s.min, s.cache, s.cycles]).collect()),
    relation(2609, "pg_description", "objoid:oid classoid:oid objsubid:int4 description:text",
        |d| descriptions(d).filter(|of| !SHARED.contains(&of.class)).map(|of| row![of.oid, of.class, of.column, of.text]).collect()),
    relation(2396, "pg_shdescription", "objoid:oid classoid:oid description:text",
        |d| descriptions(d).filter(|of| SHARED.contains(&of.class)).map(|of| row![of.oid, of.class, of.text]).collect()),
    relation(2608, "pg_depend", "classid:oid objid:oid objsubid:int4 refclassid:oid refobjid:oid refobjsubid:int4 deptype:\"char\"",
        dependencies),
    relation(PG_DATABASE, "pg_database",
        "oid:oid datname:name datdba:oid encoding:int4 datlocprovider:\"char\" datistemplate:bool datallowconn:bool \
         dathasloginevt:bool datconnlimit:int4 datfrozenxid:xid datminmxid:xid dattablespace:oid datcollate:text datctype:text datlocale:text \
         daticurules:text datcollversion:text datacl:text[]",
        |d| d.objects.databases()
            .map(|of| (of, d.objects.database_collation(&of.name.database).and_then(|of| of.locale.icu_name())))
            .map(|(of, locale)| (of, locale, d.objects.libc_locales(&of.name.database)))
            .map(|(of, locale, [collate, ctype])| row![
                of.oid, of.name.database, of.rights.owner, UTF8, if locale.is_some() { "i" } else { "c" }, of.config.is_template,
                !of.config.refuses_connections, false, super::roles::connection_limit(of), Xid::FROZEN, Xid::FROZEN, DEFAULT_TABLESPACE,
                collate, ctype, locale, (), (), d.acl(of.oid),
            ]).collect()),
    relation(PG_AM, "pg_am", "oid:oid amname:name amhandler:regproc amtype:\"char\"", index_methods::methods),
    relation(PG_COLLATION, "pg_collation",
        "oid:oid collname:name collnamespace:oid collowner:oid collprovider:\"char\" collisdeterministic:bool collencoding:int4 \
         collcollate:text collctype:text colllocale:text collicurules:text collversion:text",
        collations),
    relation(PG_OPCLASS, "pg_opclass",
        "oid:oid opcmethod:oid opcname:name opcnamespace:oid opcowner:oid opcfamily:oid opcintype:oid opcdefault:bool opckeytype:oid",
        index_methods::classes),
    relation(PG_OPFAMILY, "pg_opfamily", "oid:oid opfmethod:oid opfname:name opfnamespace:oid opfowner:oid",
        index_methods::families),
    relation(1213, "pg_tablespace", "oid:oid spcname:name spcowner:oid spcacl:text[] spcoptions:text[]",
        |_| vec![row![DEFAULT_TABLESPACE, "pg_default", OWNER, (), ()], row![GLOBAL_TABLESPACE, "pg_global", OWNER, (), ()]]),

    relation(FIRST_VIEW + 1, "pg_tables",
        "schemaname:name tablename:name tableowner:name tablespace:name hasindexes:bool hasrules:bool hastriggers:bool rowsecurity:bool", |d| {
        let tables = d.relations().filter(|of| of.letter() == "r");
        tables.map(|of| row![of.name.schema, of.name.name, d.role_name(d.owner(of.oid)), is_shared(of).then_some("pg_global"), of.is_indexed(), false, is_linked(of) || d.has_triggers(of), has_switch(of, ENABLED)]).collect()
    }),
    relation(FIRST_VIEW + 2, "pg_views", "schemaname:name viewname:name viewowner:name definition:text",
        |d| d.relations().filter(|of| of.letter() == "v").map(|of| row![of.name.schema, of.name.name, d.role_name(d.owner(of.oid)), d.view_definition(of, Style::Plain)]).collect()),
    relation(FIRST_VIEW + 500, "pg_matviews",
        "schemaname:name matviewname:name matviewowner:name tablespace:name hasindexes:bool ispopulated:bool definition:text",
        |d| d.relations().filter(|of| of.letter() == "m").map(|of| row![
            of.name.schema, of.name.name, d.role_name(d.owner(of.oid)), (), of.is_indexed(), has_data(of), d.view_definition(of, Style::Plain),
        ]).collect()),
    relation(FIRST_VIEW + 3, "pg_indexes", "schemaname:name tablename:name indexname:name tablespace:name indexdef:text",
        |d| d.indexes().map(|(of, index)| row![
            of.name.schema, d.relation(index.table).map(|table| &table.name.name), of.name.name, (), index_definition(d, of.oid, 0, Style::Plain),
        ]).collect()),
    // The executor adds `last_value`.
    relation(FIRST_VIEW + 4, "pg_sequences",
        "schemaname:name sequencename:name sequenceowner:name data_type:regtype start_value:int8 min_value:int8 \
         max_value:int8 increment_by:int8 cycle:bool cache_size:int8 last_value:int8",
        |d| d.counters().map(|(of, counter)| (of, counter.sequence)).map(|(of, s)| row![
            of.name.schema, of.name.name, d.role_name(d.owner(of.oid)), Datum::label(s.ty().oid().into(), s.ty().to_string()), s.start, s.min, s.max,
            s.increment, s.cycles, s.cache,
        ]).collect()).live(),
    relation(FIRST_VIEW + 5, "pg_settings",
        "name:text setting:text unit:text category:text short_desc:text extra_desc:text context:text vartype:text source:text \
         min_val:text max_val:text enumvals:text[] boot_val:text reset_val:text sourcefile:text sourceline:int4 pending_restart:bool",
        settings).live(),
];

/// Whether a foreign key leads from or to it. PostgreSQL enforces those with triggers, so clients look for them only
/// in tables that have triggers.
fn is_linked(relation: &Relation) -> bool {
    matches!(&relation.kind, RelationKind::Table(table) if !table.references.is_empty() || !table.definition.referenced.is_empty())
}

/// Whether it has its columns from a partitioned table.
fn is_inherited(relation: &Relation) -> bool {
    relation
        .as_table()
        .is_some_and(|table| parent_id(table).is_some())
}

/// Whether it is a table of the catalog that has the same rows in every database.
fn is_shared(relation: &Relation) -> bool {
    const NAMES: &str = "pg_authid pg_auth_members pg_database pg_db_role_setting pg_parameter_acl pg_shdescription \
        pg_shseclabel pg_subscription pg_tablespace";
    matches!(relation.kind, RelationKind::BuiltIn)
        && NAMES.split(' ').any(|name| name == relation.name.name)
}

/// `reltuples`, if it is known: a table's rows at its last ANALYZE. A partial index has an unknown share of those.
fn analyzed_rows(d: &Directory, of: &Relation) -> Option<f32> {
    match &of.kind {
        RelationKind::Table(table) => Some(table.definition.statistics.as_ref()?.rows as f32),
        RelationKind::Index(index) if index.condition.is_none() => {
            analyzed_rows(d, d.relation(index.table)?)
        }
        RelationKind::Sequence(_) => Some(1.0),
        _ => None,
    }
}

fn has_data(relation: &Relation) -> bool {
    relation.as_table().is_none_or(|table| is_populated(table))
}

fn classes(d: &Directory) -> Rows {
    let class = |of: &Relation| {
        let checks = match &of.kind {
            RelationKind::Table(table) => table
                .definition
                .checks
                .iter()
                .filter(|check| !aurora_sql_catalog::partitions::is_hidden_check(&check.name))
                .count(),
            _ => 0,
        };
        let is_partitioned = d.is_partitioned(of);
        let is_stored = !is_partitioned
            && !matches!(
                of.kind,
                RelationKind::Composite | RelationKind::View(_) | RelationKind::BuiltIn
            );
        let frozen = if matches!(of.letter(), "r" | "m") {
            Xid::FROZEN
        } else {
            Xid(0)
        };
        let (method, identity) = match of.letter() {
            "r" if matches!(of.kind, RelationKind::BuiltIn) => (HEAP, "n"),
            "r" | "m" => (HEAP, d.tuned(of, tuning::REPLICA_IDENTITY).unwrap_or("d")),
            _ => (of.as_index().map_or(0, |of| index_method(&of.method)), "n"),
        };
        row![
            of.oid,
            of.name.name,
            d.schema_oid(&of.name),
            if matches!(of.letter(), "i" | "S") {
                0
            } else {
                of.oid
            },
            0,
            d.owner(of.oid),
            if is_partitioned && method == HEAP {
                0
            } else {
                method
            },
            if is_stored { of.file_number() } else { 0 },
            if is_shared(of) { GLOBAL_TABLESPACE } else { 0 },
            i32::from(of.letter() == "S"),
            analyzed_rows(d, of).unwrap_or(-1.0),
            0,
            0,
            0,
            of.is_indexed(),
            is_shared(of),
            d.persistence(of),
            match of.letter() {
                "r" if is_partitioned => "p",
                "i" if is_partitioned => "I",
                letter => letter,
            },
            of.attributes.len(),
            checks,
            matches!(of.letter(), "v" | "m"),
            is_linked(of) || d.has_triggers(of),
            is_partitioned && !d.partitions_of(of).is_empty(),
            has_switch(of, ENABLED),
            has_switch(of, FORCED),
            has_data(of),
            identity,
            d.parent_of(of).is_some(),
            0,
            frozen,
            frozen,
            d.acl(of.oid),
            of.as_view()
                .and_then(|view| view.options())
                .or_else(|| parameter_array(d.tuned(of, tuning::OPTIONS))),
            of.as_table().and_then(|table| d.partition_bound(table)),
        ]
    };
    d.relations().map(class).collect()
}

fn indexes(d: &Directory) -> Rows {
    let entries = d.indexes().map(|(of, index)| {
        let vector = |ty: Type, item: &dyn Fn(&IndexPart, &Attribute) -> u32| {
            let items = index
                .parts
                .iter()
                .zip(of.attributes.iter())
                .map(|(part, attribute)| i64::from(item(part, attribute)));
            Datum::vector(ty, items)
        };
        let expressions: Vec<String> = index
            .parts
            .iter()
            .filter(|part| part.column == 0)
            .map(|part| d.member_text(index.table, &part.text))
            .collect();
        row![
            of.oid,
            index.table,
            of.attributes.len(),
            index.parts.len(),
            index.is_unique,
            index.nulls_equal,
            index.is_primary,
            !index.operators.is_empty(),
            index.is_immediate,
            d.tuned(of, tuning::CLUSTERED).is_some(),
            index.is_ready
                && d.table_behind(of)
                    .is_none_or(|table| d.inventory.is_index_complete(table, &of.name.name)),
            false,
            true,
            true,
            d.tuned(of, tuning::REPLICA_IDENTITY).is_some(),
            Datum::vector(Type::Int2Vector, index.columns().map(|of| of as i64)),
            vector(Type::OidVector, &|_, of| of.collation_oid()),
            vector(Type::OidVector, &|part, of| index_methods::class_oid(
                &index.method,
                part.class.as_deref(),
                of.ty
            )),
            vector(Type::Int2Vector, &|part, _| u32::from(part.descending)
                | u32::from(part.nulls_first) << 1),
            (!expressions.is_empty()).then(|| expressions.join(", ")),
            index
                .condition
                .as_deref()
                .map(|text| d.member_text(index.table, text)),
        ]
    });
    entries.collect()
}

fn constraints(d: &Directory) -> Rows {
    let list = |numbers: &[usize]| {
        (!numbers.is_empty())
            .then(|| Datum::from(Array::new(numbers.iter().map(Cell::datum).collect())))
    };
    let entries = d.constraints().map(|of| {
        let (letter, check) = match &of.kind {
            ConstraintKind::PrimaryKey => ("p", None),
            ConstraintKind::NotNull => ("n", None),
            ConstraintKind::Trigger => ("t", None),
            ConstraintKind::Exclusion => ("x", None),
            ConstraintKind::Unique => ("u", None),
            ConstraintKind::ForeignKey(..) => ("f", None),
            ConstraintKind::Check(text) => ("c", Some(d.member_text(of.table, text))),
        };
        let (parent, index, referred, [on_update, on_delete, matching]) = match d.referred(of) {
            Some(Referred {
                key,
                table,
                index,
                columns,
            }) => (
                table,
                index,
                columns,
                [
                    action_names(key.on_update).0,
                    action_names(key.on_delete).0,
                    if of.state.is_full { "f" } else { "s" },
                ],
            ),
            None => (0, of.index, Vec::new(), [" "; 3]),
        };
        let equalities = |operands: fn(Type, Type) -> (Type, Type)| {
            let operators = referred.iter().zip(&of.columns).filter_map(|(key, own)| {
                let (left, right) = operands(
                    d.attribute(parent, *key)?.ty,
                    d.attribute(of.table, *own)?.ty,
                );
                Some(equality(left, right) as usize)
            });
            list(&Vec::from_iter(operators))
        };
        let operators = d
            .index(of.index)
            .into_iter()
            .flat_map(|index| &index.operators);
        let excluding = operators.zip(1..).filter_map(|(name, part)| {
            Some(super::operators::on_type(name, d.attribute(of.index, part)?.ty) as usize)
        });
        let (origin, is_on_row) = (d.parent_constraint(of), matches!(letter, "c" | "n"));
        row![
            of.oid,
            of.name,
            d.relation(of.table).map(|table| d.schema_oid(&table.name)),
            letter,
            of.timing != Timing::Immediate,
            of.timing == Timing::Deferred,
            !of.state.is_not_enforced,
            !of.state.is_not_valid,
            of.table,
            0,
            index,
            origin.filter(|_| !is_on_row).unwrap_or(0),
            parent,
            on_update,
            on_delete,
            matching,
            origin.is_none() || of.state.is_local,
            i32::from(origin.is_some()),
            !is_on_row && origin.is_none() || of.state.is_no_inherit,
            false,
            list(&of.columns),
            list(&referred),
            equalities(|parent, child| (parent, child)),
            equalities(|parent, _| (parent, parent)),
            equalities(|_, child| (child, child)),
            list(&of.state.delete_sets),
            list(&Vec::from_iter(excluding)),
            check,
        ]
    });
    entries.collect()
}
