//! The indexes, checks, foreign keys and annotations that the engine needs for a design.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::{
    Annotations, CheckSpec, IndexOn, IndexSpec, ReferenceSpec, Subject, Table, TableSpec,
};
use aurora_scan::collation::Order;
use aurora_scan::expr::{ColumnName, Expr, Literal};
use aurora_sql_catalog::mysql::notes::{self, CheckNote, TableNote};
use aurora_sql_catalog::mysql::{KeyKind, MySqlForeignKey, MySqlKey, MySqlKeyPart};
use aurora_sql_catalog::{FullName, note};
use aurora_sql_system::Inventory;
use rustc_hash::FxHashSet;

use super::columns::Column;
use super::design::Design;
use super::fault;
use super::references::Link;
use super::types::limit;
use crate::schema::Ddl;
use crate::schema::rewrite::renumber_columns;

/// It leaves room for a number in the engine's limit.
const NAME_BYTES_MAX: usize = 90;

/// Its specs have the ids of columns in place of their positions, so they can be compared across a change of columns.
#[derive(Default)]
pub(super) struct Members {
    pub indexes: Vec<IndexSpec>,
    pub checks: Vec<CheckSpec>,
    pub references: Vec<ReferenceSpec>,
    pub notes: Annotations,
}

impl Members {
    pub fn of(table: &Table) -> Members {
        let spec = TableSpec::of(table);
        let members = Members {
            indexes: spec.indexes,
            checks: spec.checks,
            references: spec.references,
            notes: spec.annotations,
        };
        members.renumbered(|position| table.schema.columns()[usize::from(position)].id)
    }

    pub fn renumbered(mut self, number: impl Fn(u16) -> u16) -> Members {
        renumber_columns(&mut self.indexes, &mut self.references, number);
        self
    }

    fn note(&mut self, member: &str, label: &str, text: String) {
        self.notes
            .insert((Subject::Member(member.to_owned()), label.to_owned()), text);
    }

    /// Whether an index is unique on these parts.
    fn is_target(index: &IndexSpec, parts: &[(IndexOn, bool)]) -> bool {
        let own = index.parts.iter().map(|(on, _)| on);
        index.unique && index.filter.is_none() && own.eq(parts.iter().map(|(on, _)| on))
    }

    fn add_target(
        &mut self,
        name: &str,
        parts: Vec<(IndexOn, bool)>,
        ids: &[u16],
        design: &Design,
    ) {
        self.indexes.push(IndexSpec {
            parts,
            ..IndexSpec::by(name, &[], true)
        });
        let key = design.unique_key(ids).map_or("", |key| &key.name);
        self.note(name, notes::TARGET, notes::text(&key));
    }
}

/// Gives members their names in the engine.
///
/// MySQL has a namespace for each kind of member in each table. The engine has one for a table, and PostgreSQL's clients
/// need an index to differ from all relations of its schema. So a member gets its MySQL name only if that is free.
pub(super) struct MemberNames {
    table: FullName,
    inventory: Arc<Inventory>,
    taken: FxHashSet<String>,
}

impl MemberNames {
    pub fn keep_all(&mut self, table: &Table) {
        let indexes = table.indexes.iter().map(|index| index.name().to_owned());
        self.taken
            .extend(indexes.chain(table.checks.iter().map(|check| check.name.clone())));
    }

    pub fn claim(&mut self, wanted: &str) -> String {
        let short = |name: &str| aurora_datum::truncated(name, NAME_BYTES_MAX).to_owned();
        let qualified = short(&format!("{}_{wanted}", self.table.name));
        let numbered = (2..).map(|number| format!("{qualified}_{number}"));
        let mut names = [short(wanted), qualified.clone()]
            .into_iter()
            .chain(numbered);
        let stored = self.table.stored();
        let is_free = |name: &String| !self.inventory.has_other(&self.table.sibling(name), &stored);
        names
            .find(|name| is_free(name) && self.taken.insert(name.clone()))
            .unwrap_or_default()
    }
}

fn other_name(name: &str, member: &str) -> Option<String> {
    (name != member).then(|| name.to_owned())
}

/// Whether the index that the engine keeps for a foreign key is all that a key needs.
fn can_share(design: &Design, key: &MySqlKey, reference: &ReferenceSpec) -> bool {
    let columns = &reference.columns;
    let is_plain = |id: &u16| {
        design
            .column(*id)
            .is_some_and(|column| column.order().is_none() || !reference.keys.is_empty())
    };
    (key.kind, key.is_adopted) == (KeyKind::Plain, false)
        && !key.is_fulltext
        && key
            .parts
            .iter()
            .cloned()
            .eq(columns.iter().copied().map(MySqlKeyPart::whole))
        && columns.iter().all(is_plain)
}

impl Ddl<'_> {
    pub(super) fn member_names(
        &self,
        stored: &str,
        current: Option<&Table>,
    ) -> Result<MemberNames> {
        let (own, mut taken) = (FullName::of_stored(stored), FxHashSet::default());
        taken.extend([format!("{}_pkey", own.name), own.name.clone()]);
        taken.extend(current.and_then(|table| table.definition.key_name.clone()));
        Ok(MemberNames {
            table: own,
            inventory: self.inventory()?,
            taken,
        })
    }

    /// Raises the feature level if an earlier release would misread the table.
    pub(super) fn allow_format_for(&self, design: &Design) -> Result<()> {
        if design.needs_format_16() {
            self.allow_format_16()?;
        }
        let is_new = |column: &Column| {
            column
                .sql
                .collation()
                .order()
                .is_some_and(|order| order != Order::ICU)
                || column.sql.is_invisible()
                || column.sql.mysql_generated().is_some()
        };
        let mut parts = design.keys.iter().flat_map(|key| &key.parts);
        let has_expression = parts.any(|part| part.prefix.is_some() || part.column().is_none());
        match has_expression
            || !design.checks.is_empty()
            || design.columns.iter().any(is_new)
            || design.collation.is_recent()
        {
            true => self.allow_format_14(),
            false => Ok(()),
        }
    }

    /// What a complete design needs. The members that `current` has keep their names.
    pub(super) fn members_for(
        &self,
        design: &mut Design,
        current: Option<&Table>,
    ) -> Result<Members> {
        self.allow_format_for(design)?;
        let links = self.link(design, current)?;
        self.bind_generations(design, current.is_some())?;
        let targets = current
            .map(|table| self.needed_by_children(design, table))
            .transpose()?;
        let old = current.map(Members::of).unwrap_or_default();
        let mut names = self.member_names(&design.name.stored(), current)?;
        let keys = design.keys.iter().filter_map(|key| key.member.clone());
        let keys = keys.filter(|name| old.indexes.iter().any(|index| index.name == *name));
        let foreign_keys = design
            .foreign_keys
            .iter()
            .filter_map(|key| key.member.clone());
        let checks = design
            .checks
            .iter()
            .filter_map(|check| check.member.clone());
        let limits = design
            .columns
            .iter()
            .filter_map(|of| notes::limit_of(current?, of.id));
        let targeted = targets.iter().flatten().map(|(name, _)| name.clone());
        let kept = keys.chain(foreign_keys).chain(checks).chain(targeted);
        names.taken.extend(kept.chain(limits.map(str::to_owned)));
        let mut plan = Plan {
            ddl: self,
            design,
            names,
            new: Members::default(),
            old,
        };
        plan.describe();
        let own_targets = plan.add_references(links);
        plan.add_keys(&targets.unwrap_or_default())?;
        plan.point_to_own_keys(own_targets);
        plan.add_checks(current)?;
        self.add_partitioning(plan.design, current, &mut plan.new)?;
        if plan.design.needs_format_17(&plan.new) {
            self.allow_format_17()?;
        }
        Ok(plan.new)
    }
}

struct Plan<'p> {
    ddl: &'p Ddl<'p>,
    design: &'p Design,
    names: MemberNames,
    old: Members,
    new: Members,
}

impl Plan<'_> {
    /// Notes the table and its columns. The annotations of other interfaces stay.
    fn describe(&mut self) {
        let (design, all) = (self.design, &mut self.new.notes);
        let members = (design.keys.iter().map(|of| &of.member))
            .chain(design.foreign_keys.iter().map(|of| &of.member))
            .chain(design.checks.iter().map(|of| &of.member));
        *all = self.old.notes.clone();
        all.retain(|(subject, label), _| {
            let is_kept = match subject {
                Subject::Member(name) => members.clone().any(|kept| kept.as_ref() == Some(name)),
                _ => true,
            };
            is_kept && !label.starts_with(notes::PREFIX)
        });
        let mut set = |subject, label: &str, text: String| {
            let about = (subject, label.to_owned());
            _ = if text.is_empty() {
                all.remove(&about)
            } else {
                all.insert(about, text)
            };
        };
        let table = TableNote {
            collation: design.collation,
            row_format: design.row_format.clone(),
            engine: design.engine.clone(),
            has_assumed_collation: design.has_assumed_collation,
        };
        set(Subject::Table, notes::TABLE, notes::text(&table));
        set(Subject::Table, note::COMMENT, design.comment.clone());
        let comment = design.primary_key().map(|key| key.comment.clone());
        set(
            Subject::Table,
            note::INDEX_COMMENT,
            comment.unwrap_or_default(),
        );
        for column in &design.columns {
            let subject = Subject::Column(column.id);
            let declared = column.declared().map(|of| notes::text(&of));
            set(subject.clone(), notes::COLUMN, declared.unwrap_or_default());
            set(subject, note::COMMENT, column.comment.clone());
        }
    }

    fn add_references(&mut self, links: Vec<Link>) -> Vec<Option<Vec<u16>>> {
        let pairs = self.design.foreign_keys.iter().zip(links);
        let add = |(key, mut link): (&MySqlForeignKey, Link)| {
            link.spec.name = key
                .member
                .clone()
                .unwrap_or_else(|| self.names.claim(&key.name));
            link.note.name = other_name(&key.name, &link.spec.name);
            self.new
                .note(&link.spec.name, notes::REFERENCE, notes::text(&link.note));
            self.new.references.push(link.spec);
            link.own_target
        };
        pairs.map(add).collect()
    }

    /// `targets` are the unique indexes that other tables refer to. They must stay as they are.
    fn add_keys(&mut self, targets: &[(String, Vec<u16>)]) -> Result<()> {
        let (design, mut shared) = (self.design, Vec::new());
        for (rank, key) in design.keys.iter().enumerate() {
            let old = self
                .old
                .indexes
                .iter()
                .find(|of| key.member.as_ref() == Some(&of.name));
            let mut references = self.new.references.iter();
            let host =
                references.find(|of| !shared.contains(&of.name) && can_share(design, key, of));
            let member = if let Some(host) = host {
                shared.push(host.name.clone());
                host.name.clone()
            } else {
                let mut index = match old.filter(|_| key.is_adopted) {
                    Some(old) => old.clone(),
                    None => self.ddl.index_for(design, key)?,
                };
                let is_plain = index
                    .parts
                    .iter()
                    .all(|(on, _)| matches!(on, IndexOn::Column(_)));
                if key.kind == KeyKind::Primary && is_plain && design.is_ordered_by_key() {
                    continue;
                }
                let is_free = |old: &&IndexSpec| {
                    targets.iter().all(|(target, _)| *target != old.name)
                        || Members::is_target(&index, &old.parts)
                };
                let wanted = match key.kind {
                    KeyKind::Primary => &format!("{}_primary", design.name.name),
                    _ => &key.name,
                };
                let kept = old.filter(is_free).map(|old| old.name.clone());
                index.name = kept.unwrap_or_else(|| self.names.claim(wanted));
                let name = index.name.clone();
                self.new.indexes.push(index);
                name
            };
            if key.is_invisible {
                self.new.note(&member, notes::INVISIBLE, "yes".to_owned());
            }
            if !key.is_adopted {
                let name = other_name(&key.name, &member).unwrap_or_default();
                self.new.note(
                    &member,
                    notes::KEY,
                    notes::text(&MySqlKey {
                        name,
                        rank,
                        ..key.clone()
                    }),
                );
            }
        }
        for (name, ids) in targets {
            if self.new.indexes.iter().all(|index| index.name != *name)
                && let Some(old) = self.old.indexes.iter().find(|old| old.name == *name)
            {
                self.new.add_target(name, old.parts.clone(), ids, design);
            }
        }
        Ok(())
    }

    fn point_to_own_keys(&mut self, own_targets: Vec<Option<Vec<u16>>>) {
        for (at, ids) in own_targets.into_iter().enumerate() {
            let Some(ids) = ids else { continue };
            let is_collated = !self.new.references[at].keys.is_empty();
            let part = |id: &u16| match self.design.column(*id).and_then(Column::order) {
                Some(order) if is_collated => {
                    IndexOn::Expr(order.key_of(Expr::Column(ColumnName::Id(*id))))
                }
                _ => IndexOn::Column(*id),
            };
            let parts = Vec::from_iter(ids.iter().map(|id| (part(id), false)));
            let found = self
                .new
                .indexes
                .iter()
                .find(|index| Members::is_target(index, &parts));
            let name = found.map(|index| index.name.clone()).unwrap_or_else(|| {
                let name = self
                    .names
                    .claim(&format!("{}_target", self.new.references[at].name));
                self.new.add_target(&name, parts, &ids, self.design);
                name
            });
            self.new.references[at].parent_index = Some(name);
        }
    }

    fn add_checks(&mut self, current: Option<&Table>) -> Result<()> {
        for column in &self.design.columns {
            let Some(condition) = limit(&column.sql, column.id) else {
                continue;
            };
            let kept = current.and_then(|table| notes::limit_of(table, column.id));
            let wanted = format!("{}_{}", column.name(), column.ty.name());
            let name = kept.map_or_else(|| self.names.claim(&wanted), str::to_owned);
            self.new.note(&name, notes::LIMIT, column.id.to_string());
            self.new.checks.push(CheckSpec { name, condition });
        }
        for check in &self.design.checks {
            let name = check
                .member
                .clone()
                .unwrap_or_else(|| self.names.claim(&check.name));
            if let Some(old) = self
                .old
                .checks
                .iter()
                .find(|old| check.is_adopted && old.name == name)
            {
                self.new.checks.push(old.clone());
                continue;
            }
            let is_auto = |id| self.design.column(id).is_some_and(Column::is_auto);
            if check.condition.columns().any(is_auto) {
                let message = format!(
                    "Check constraint '{}' cannot refer to an auto-increment column.",
                    check.name
                );
                return fault(3818, message);
            }
            let (mut condition, _) = self.ddl.stored_for(self.design, &check.condition, true)?;
            if !check.is_enforced {
                condition = Expr::Literal(Literal::Bool(true));
            }
            let note = CheckNote {
                name: other_name(&check.name, &name),
                condition: check.condition.clone(),
                is_enforced: check.is_enforced,
            };
            self.new.note(&name, notes::CHECK, notes::text(&note));
            self.new.checks.push(CheckSpec { name, condition });
        }
        Ok(())
    }
}
