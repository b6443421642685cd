//! `pg_depend`, from which `pg_dump` takes the order of a restore.

use aurora_datum::{Declared, Type};
use aurora_sql_catalog::text_search::UNACCENT;
use aurora_sql_catalog::{FullName, RoutineKind, Use, Used, View};
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{Mentions, ObjectKind, marked_types, object_oids, relation_oids};

use super::collations::PG_COLLATION;
use super::directory::{ConstraintKind, Directory, Relation, RelationKind};
use super::extensions::{PG_EXTENSION, PG_LANGUAGE, PG_PROC, PLPGSQL_EXTENSION, PLPGSQL_LANGUAGE};
use super::index_methods::members_of;
use super::oids::{
    PG_ATTRDEF, PG_CLASS, PG_CONSTRAINT, PG_NAMESPACE, PG_REWRITE, PG_TRIGGER, PG_TYPE,
};
use super::policies::PG_POLICY;
use super::procedures::Defined;
use super::rows::{Rows, row};
use super::standard::text_search::{PG_TS_CONFIG, PG_TS_DICT, PG_TS_TEMPLATE};
use super::stored_text::present_name;

/// The relation of the catalog that lists an object, the object's OID, and the number of its column or 0.
type Address = (u32, u32, usize);

/// The object must be dropped first, or with CASCADE.
const NORMAL: &str = "n";
/// It is dropped with the other.
const AUTOMATIC: &str = "a";
/// It is a part of the other.
const INTERNAL: &str = "i";
/// It belongs to the other, which is an extension.
const MEMBER: &str = "e";

struct Dependencies<'d> {
    directory: &'d Directory,
    found: Vec<(Address, Address, &'static str)>,
}

pub(super) fn dependencies(directory: &Directory) -> Rows {
    let mut all = Dependencies {
        directory,
        found: Vec::new(),
    };
    for ty in directory.own_objects().flat_map(|object| object.types()) {
        let own = (PG_TYPE, ty.oid(), 0);
        all.add_schema(own, &directory.type_name(ty));
        all.add((PG_TYPE, ty.array().map_or(0, Type::oid), 0), own, INTERNAL);
        all.add_type(own, ty);
    }
    directory
        .relations()
        .for_each(|relation| all.add_relation(relation));
    all.add_constraints();
    for (table, oid, policy) in directory.policies() {
        all.add((PG_POLICY, oid, 0), (PG_CLASS, table.oid, 0), AUTOMATIC);
        policy
            .conditions()
            .for_each(|of| all.add_rule((PG_POLICY, oid, 0), of));
    }
    directory
        .routines()
        .chain(directory.operations(RoutineKind::Operator))
        .chain(directory.operations(RoutineKind::Cast))
        .for_each(|of| all.add_routine(of));
    for object in directory.own_objects() {
        let dictionaries = object.search_mapping().iter().flatten();
        for oid in dictionaries.filter(|oid| directory.objects.get(**oid).is_some()) {
            all.add((PG_TS_CONFIG, object.oid, 0), (PG_TS_DICT, *oid, 0), NORMAL);
        }
    }
    all.add_triggers();
    all.add_extensions();
    all.found.sort_unstable();
    all.found.dedup();
    let rows = all.found.into_iter();
    rows.map(|(own, other, kind)| row![own.0, own.1, own.2, other.0, other.1, other.2, kind])
        .collect()
}

impl Dependencies<'_> {
    fn add(&mut self, own: Address, other: Address, kind: &'static str) {
        self.found.push((own, other, kind));
    }

    fn add_schema(&mut self, own: Address, name: &FullName) {
        let schema = self.directory.schema_oid(name);
        self.add(own, (PG_NAMESPACE, schema, 0), NORMAL);
    }

    fn add_columns(&mut self, own: Address, table: u32, columns: &[usize], kind: &'static str) {
        for column in if columns.is_empty() { &[0] } else { columns } {
            self.add(own, (PG_CLASS, table, *column), kind);
        }
    }

    /// What a stored text has the OIDs of.
    fn add_named(&mut self, own: Address, text: &str) {
        self.add_calls(own, marked_routines(text));
        self.add_literals(own, text);
    }

    fn add_literals(&mut self, own: Address, text: &str) {
        for oid in relation_oids(text) {
            self.add(own, (PG_CLASS, oid, 0), NORMAL);
        }
        for oid in object_oids(text) {
            let class = match self.directory.objects.get(oid).map(|of| of.kind()) {
                Some(ObjectKind::Function)
                    if self
                        .directory
                        .objects
                        .get(oid)
                        .is_some_and(|of| of.is_operation()) =>
                {
                    super::oids::PG_OPERATOR
                }
                Some(ObjectKind::Function) => PG_PROC,
                Some(ObjectKind::Schema) => PG_NAMESPACE,
                Some(ObjectKind::Collation) => super::collations::PG_COLLATION,
                Some(ObjectKind::SearchConfiguration) => PG_TS_CONFIG,
                Some(ObjectKind::SearchDictionary) => PG_TS_DICT,
                Some(_) => PG_TYPE,
                None => continue,
            };
            self.add(own, (class, oid, 0), NORMAL);
        }
    }

    /// The types that an expression of a table names.
    fn add_marked(&mut self, own: Address, text: &str) {
        self.add_calls(own, marked_routines(text));
        for oid in marked_types(text) {
            let is_configuration = self
                .directory
                .objects
                .get(oid)
                .is_some_and(|of| of.kind().is_of_text_search());
            self.add(
                own,
                (
                    if is_configuration {
                        PG_TS_CONFIG
                    } else {
                        PG_TYPE
                    },
                    oid,
                    0,
                ),
                NORMAL,
            );
        }
    }

    fn add_calls(&mut self, own: Address, routines: Vec<u32>) {
        for oid in routines {
            self.add(own, (self.directory.routine_class(oid), oid, 0), NORMAL);
        }
    }

    fn add_routine(&mut self, of: Defined<'_>) {
        let own = (of.d.routine_class(of.object.oid), of.object.oid, 0);
        self.add_schema(own, &of.object.name);
        self.add_calls(own, of.routine.callees());
        if of.language().0 == PLPGSQL_LANGUAGE {
            self.add(own, (PG_LANGUAGE, PLPGSQL_LANGUAGE, 0), NORMAL);
        }
        for ty in of
            .routine
            .types()
            .filter(|ty| ty.is_defined() || ty.extension().is_some())
        {
            self.add(own, (PG_TYPE, of.type_oid(Declared::Exact(ty)), 0), NORMAL);
        }
        for text in of.routine.stored_texts() {
            self.add_literals(own, text);
        }
        if let Some(names) = &of.routine.names {
            return self.add_uses(own, &of.routine.source, &names.uses);
        }
        for oid in &of.routine.uses {
            let class = if of.d.type_with(*oid).is_some() {
                PG_TYPE
            } else {
                PG_CLASS
            };
            self.add(own, (class, *oid, 0), NORMAL);
        }
    }

    fn add_triggers(&mut self) {
        let directory = self.directory;
        for (on, trigger) in directory.triggers() {
            let own = (PG_TRIGGER, trigger.oid, 0);
            self.add(own, (PG_CLASS, on.oid, 0), AUTOMATIC);
            for column in on.trigger_columns(trigger.named_columns()) {
                self.add(own, (PG_CLASS, on.oid, column), NORMAL);
            }
            for needed in trigger
                .references()
                .into_iter()
                .filter_map(|oid| directory.objects.get(oid))
            {
                if needed.as_routine().is_some() {
                    self.add_calls(own, vec![needed.oid]);
                } else if let Some(ty) = needed.as_type() {
                    self.add(own, (PG_TYPE, ty.oid(), 0), NORMAL);
                }
            }
            if let Some(constraint) = &trigger.constraint {
                self.add((PG_CONSTRAINT, constraint.oid, 0), own, INTERNAL);
            }
        }
    }

    fn add_extensions(&mut self) {
        let directory = self.directory;
        self.add(
            (PG_LANGUAGE, PLPGSQL_LANGUAGE, 0),
            (PG_EXTENSION, PLPGSQL_EXTENSION, 0),
            MEMBER,
        );
        for of in directory.objects.extensions(directory.database()) {
            let own = (PG_EXTENSION, of.oid, 0);
            self.add_schema(own, &of.name);
            for ty in of.types() {
                self.add((PG_TYPE, ty.oid(), 0), own, MEMBER);
            }
            for (catalog, oid) in members_of(&of.name.name) {
                self.add((catalog, oid, 0), own, MEMBER);
            }
            for member in directory.objects.extension_members(of) {
                let catalog = match (member.as_view(), member.as_type()) {
                    (Some(_), _) => PG_CLASS,
                    (_, Some(_)) => PG_TYPE,
                    _ => PG_PROC,
                };
                self.add((catalog, member.oid, 0), own, MEMBER);
            }
            if of.name.name == UNACCENT {
                self.add((PG_TS_DICT, of.oid, 0), own, MEMBER);
                self.add((PG_TS_TEMPLATE, of.oid, 0), own, MEMBER);
            }
        }
    }

    /// The fields of a composite type are those of its relation.
    fn add_type(&mut self, own: Address, ty: Type) {
        if let Some(range) = ty.as_user_range() {
            self.add((PG_TYPE, range.multirange_oid, 0), own, INTERNAL);
        }
        let Some(domain) = ty.as_domain() else { return };
        if Type::built_in().all(|built_in| built_in != domain.base.scalar()) {
            self.add(own, (PG_TYPE, domain.base.oid(), 0), NORMAL);
        }
        let checks = domain
            .checks
            .iter()
            .map(|check| ((PG_CONSTRAINT, check.oid, 0), &check.condition));
        for (part, expr) in checks.chain(domain.default.iter().map(|default| (own, default))) {
            if part != own {
                self.add(part, own, AUTOMATIC);
            }
            self.add_named(part, &expr.text);
            for (_, used) in &expr.types {
                self.add(part, (PG_TYPE, used.oid(), 0), NORMAL);
            }
        }
    }

    fn add_relation(&mut self, relation: &Relation) {
        let (directory, own) = (self.directory, (PG_CLASS, relation.oid, 0));
        match &relation.kind {
            RelationKind::BuiltIn => return,
            RelationKind::Index(index) => {
                let mut keys = directory.constraints_near(relation.oid);
                match keys.find(|of| of.index == relation.oid) {
                    Some(key) => self.add(own, (PG_CONSTRAINT, key.oid, 0), INTERNAL),
                    None => {
                        let columns = Vec::from_iter(index.columns());
                        self.add_columns(own, index.table, &columns, AUTOMATIC);
                        for text in index
                            .parts
                            .iter()
                            .map(|part| &part.text)
                            .chain(&index.condition)
                        {
                            self.add_marked(own, text);
                        }
                    }
                }
                return;
            }
            RelationKind::Sequence(counter) => {
                if let Some((table, column)) = counter.owner {
                    self.add(
                        own,
                        (PG_CLASS, table, column),
                        if counter.is_identity {
                            INTERNAL
                        } else {
                            AUTOMATIC
                        },
                    );
                }
            }
            RelationKind::Composite => self.add(own, (PG_TYPE, relation.oid, 0), INTERNAL),
            RelationKind::Table(_) | RelationKind::View(_) => {}
        }
        self.add_schema(own, &relation.name);
        if let Some((_, array)) = directory.row_type(relation.oid) {
            self.add((PG_TYPE, relation.oid, 0), own, INTERNAL);
            self.add((PG_TYPE, array, 0), (PG_TYPE, relation.oid, 0), INTERNAL);
        }
        for (number, attribute) in (1..).zip(relation.attributes.iter()) {
            let column = (PG_CLASS, relation.oid, number);
            if attribute.ty.is_defined() || attribute.ty.extension().is_some() {
                self.add(column, (PG_TYPE, attribute.ty.oid(), 0), NORMAL);
            }
            if let Some(collation) = attribute.collation.filter(|of| !of.is_predefined()) {
                self.add(column, (PG_COLLATION, collation.oid, 0), NORMAL);
            }
            if let Some(text) = &attribute.default {
                let default = (PG_ATTRDEF, attribute.default_oid, 0);
                self.add(
                    default,
                    column,
                    attribute.generated_in.map_or(AUTOMATIC, |_| INTERNAL),
                );
                self.add_named(default, text);
                self.add_marked(default, text);
            }
        }
        if let Some(view) = relation.stored_query().as_deref() {
            self.add((PG_REWRITE, relation.oid, 0), own, INTERNAL);
            self.add_rule((PG_REWRITE, relation.oid, 0), view);
        }
    }

    fn add_rule(&mut self, own: Address, view: &View) {
        self.add_named(own, &view.query);
        self.add_uses(own, &view.query, &view.uses);
    }

    fn add_uses(&mut self, own: Address, text: &str, uses: &[Use]) {
        let (directory, mentions) = (self.directory, Mentions::of(text));
        for used in uses {
            if let Used::Type(oid) = used.target {
                let oid = directory
                    .objects
                    .get(oid)
                    .and_then(|of| of.type_called(&used.written))
                    .map_or(oid, Type::oid);
                self.add(own, (PG_TYPE, oid, 0), NORMAL);
            }
            let Some(relation) = directory
                .used_relation(used)
                .filter(|of| !matches!(of.kind, RelationKind::BuiltIn))
            else {
                continue;
            };
            let read = used
                .columns
                .iter()
                .filter(|column| column.is_read)
                .filter_map(|column| {
                    let name = present_name(relation, used, column.id, &column.name)?;
                    Some(relation.attributes.iter().position(|of| of.name == *name)? + 1)
                });
            let read: Vec<usize> = read.collect();
            self.add_columns(own, relation.oid, &read, NORMAL);
            // A query that groups by a key may read the other columns too, and ON CONFLICT looks for a key. So that must
            // be restored first.
            for key in directory.constraints_near(relation.oid) {
                let is_primary = matches!(key.kind, ConstraintKind::PrimaryKey);
                let is_grouped =
                    is_primary && mentions.has_word("group") && read.len() > key.columns.len();
                let is_arbiter = (is_primary || matches!(key.kind, ConstraintKind::Unique))
                    && own.0 == PG_PROC
                    && mentions.has_word("conflict");
                if key.table == relation.oid
                    && (is_grouped || is_arbiter)
                    && key.columns.iter().all(|column| read.contains(column))
                {
                    self.add(own, (PG_CONSTRAINT, key.oid, 0), NORMAL);
                }
            }
        }
    }

    fn add_constraints(&mut self) {
        for of in self.directory.constraints() {
            let own = (PG_CONSTRAINT, of.oid, 0);
            self.add_columns(own, of.table, &of.columns, AUTOMATIC);
            if let ConstraintKind::Check(text) = &of.kind {
                self.add_marked(own, text);
            }
            if let Some(referred) = self.directory.referred(of) {
                self.add_columns(own, referred.table, &referred.columns, NORMAL);
                self.add(own, (PG_CLASS, referred.index, 0), NORMAL);
            }
        }
    }
}
