//! Renames the label of an enum in the stored definitions that use it.
//!
//! Their texts have the label in a string literal, which may as well be a plain text. The binder tells the two apart:
//! after the rename, a literal of the enum's type is invalid unless it is replaced.

use aurora_datum::{
    Declared, Definition, Domain, DomainCheck, DomainExpr, Error, Modifier, Result, SqlState, Type,
    UserType,
};
use aurora_engine::Table;
use aurora_sql_binder::{bind_domain_rules, bind_trigger_condition, with_stored_constants};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::query_of;
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::{
    BodyForm, ColumnDefault, FullName, Object, ObjectBody, Routine, SqlColumn, Trigger,
    TriggerCondition, TriggerTarget, View, internal_name,
};
use aurora_sql_syntax::{parse_expr, statements, with_literals};
use aurora_sql_system::StoredText;

use crate::schema::Ddl;
use crate::schema::recompute::Member;

/// The old label and the new one.
type Labels<'a> = (&'a str, &'a str);

/// With up to so many occurrences of a label in one text, all their combinations are tried.
const COMBINED_MAX: usize = 8;

/// The expression of a generated column or a computed default, while its column is without it.
struct ColumnText {
    table: String,
    column: String,
    text: String,
    is_generated: bool,
}

fn has_label(text: &str, labels: Labels<'_>) -> bool {
    with_literals(text, labels, &[]).1 > 0
}

/// The positions of the columns whose types are built from the one with an OID.
pub(super) fn columns_using(table: &Table, oid: u32) -> Vec<usize> {
    let uses = |at: &usize| SqlColumn::of(table, *at).is_ok_and(|of| of.declared().0.uses(oid));
    (0..table.schema.columns().len()).filter(uses).collect()
}

/// Replaces those occurrences of the old label that the text of `owner` cannot keep.
fn relabelled(
    owner: &str,
    text: &str,
    labels: Labels<'_>,
    is_valid: impl Fn(&str) -> Result<bool>,
) -> Result<String> {
    let (mut best, count) = with_literals(text, labels, &[]);
    if count == 0 || is_valid(text)? {
        return Ok(text.to_owned());
    }
    if count <= COMBINED_MAX {
        // Another enum may have the same label. Each set comes after its subsets, so the first valid one is the least.
        for replaced in 1..1_u32 << count {
            let kept = Vec::from_iter((0..count).filter(|number| replaced & (1 << number) == 0));
            let tried = with_literals(text, labels, &kept).0;
            if is_valid(&tried)? {
                return Ok(tried);
            }
        }
    } else if is_valid(&best)? {
        let mut kept = Vec::new();
        for number in 0..count {
            kept.push(number);
            let tried = with_literals(text, labels, &kept).0;
            if is_valid(&tried)? {
                best = tried;
            } else {
                kept.pop();
            }
        }
        return Ok(best);
    }
    let what = format!("renaming a label in the form that \"{owner}\" has");
    Err(Error::unsupported(what).with_hint("drop that first, and create it again afterwards"))
}

impl Ddl<'_> {
    /// Stores an enum that has the second label in place of the first. The expressions that use it are taken away while its
    /// columns are rewritten.
    pub(super) fn store_relabelled(&self, renamed: &Object, labels: Labels<'_>) -> Result<()> {
        let members = self.members_with_enum(renamed.oid)?;
        let statements = self.withdraw(&members)?;
        let columns = self.withdraw_column_texts(renamed.oid)?;
        let domains = self.withdraw_domain_texts(renamed.oid, labels)?;
        self.store_type(renamed, true)?;
        for (oid, old) in domains {
            self.restore_domain(oid, old, labels)?;
        }
        for column in &columns {
            self.restore_column(column, labels)
                .map_err(Error::without_position)?;
        }
        for (member, text) in members.iter().zip(statements) {
            // A row may have the old label as a text that the check casts.
            let suffix = if member.is_valid_check() {
                " NOT VALID"
            } else {
                ""
            };
            let text = relabelled(&member.name, &text, labels, |text| {
                self.has_valid_literals(&format!("{text}{suffix}"))
            })?;
            member.declare_unchanged(*self, &text)?;
        }
        self.relabel_triggers(labels)?;
        self.relabel_views(labels)?;
        self.relabel_materialized(labels)?;
        self.relabel_policies(labels)?;
        self.relabel_routines(labels)
    }

    fn can_bind(&self, stored: StoredText<'_>) -> bool {
        self.binding(|names| with_stored_constants(names, stored))
            .is_ok()
    }

    fn relabel_policies(&self, labels: Labels<'_>) -> Result<()> {
        let has_it = |of: &Policy| of.conditions().any(|of| has_label(&of.query, labels));
        let tables = self.lock_all(|table| {
            FullName::of_stored(&table.name).database == self.path().database
                && Policy::listed(table).iter().any(has_it)
        })?;
        for table in tables {
            for mut policy in Policy::all(&table)?.into_iter().filter(has_it) {
                for condition in policy.using.iter_mut().chain(&mut policy.check) {
                    condition.query =
                        relabelled(&policy.name, &condition.query, labels, |query| {
                            Ok(self.can_bind(StoredText::Policy(&View {
                                query: query.to_owned(),
                                ..View::clone(condition)
                            })))
                        })?;
                }
                self.store_policy(&table, &policy)?;
            }
        }
        Ok(())
    }

    fn relabel_routines(&self, labels: Labels<'_>) -> Result<()> {
        let objects = self.objects()?;
        for object in (objects.all()).filter(|of| of.name.database == self.path().database) {
            let has_it = |of: &&Routine| of.stored_texts().any(|text| has_label(text, labels));
            let Some(mut routine) = object.as_routine().filter(has_it).cloned() else {
                continue;
            };
            let name = &object.name.name;
            for parameter in &mut routine.parameters {
                let ty = match parameter.ty {
                    Declared::Exact(ty) if ty.is_defined() => {
                        Declared::Exact(objects.type_with(ty.oid()).unwrap_or(ty))
                    }
                    ty => ty,
                };
                if let Some(text) = &mut parameter.default {
                    *text = relabelled(name, text, labels, |text| {
                        Ok(self.parameter_default(text, ty).is_ok())
                    })?;
                }
            }
            if routine.form != BodyForm::Quoted && has_label(&routine.source, labels) {
                let texts = statements(&routine.source).map(|text| {
                    relabelled(name, text.trim().trim_end_matches(';'), labels, |text| {
                        Ok(self.can_bind(StoredText::Statement(object, text)))
                    })
                });
                let texts: Vec<String> = texts.collect::<Result<_>>()?;
                routine.source = texts.join(";\n");
            }
            self.store_changed_routine(object, routine)?;
        }
        Ok(())
    }

    fn relabel_triggers(&self, labels: Labels<'_>) -> Result<()> {
        let has_it = |of: &Trigger| {
            of.parent.is_none()
                && of
                    .condition
                    .as_ref()
                    .is_some_and(|of| has_label(&of.text, labels))
        };
        let tables = self.lock_all(|table| {
            FullName::of_stored(&table.name).database == self.path().database
                && Trigger::of_table(table).iter().flatten().any(has_it)
        })?;
        for target in tables.into_iter().map(TriggerTarget::Table) {
            for old in target.triggers()?.into_iter().filter(has_it) {
                let Some(condition) = &old.condition else {
                    continue;
                };
                let with_text = |text: &str| TriggerCondition {
                    text: text.to_owned(),
                    ..condition.clone()
                };
                let text = relabelled(&old.name, &condition.text, labels, |text| {
                    Ok(bind_trigger_condition(
                        &self.catalog()?,
                        self.path(),
                        &target,
                        &with_text(text),
                    )
                    .is_ok())
                })?;
                self.set_trigger(
                    &target,
                    &old.name,
                    Some(Trigger {
                        condition: Some(with_text(&text)),
                        ..old.clone()
                    }),
                )?;
            }
        }
        Ok(())
    }

    fn relabel_materialized(&self, labels: Labels<'_>) -> Result<()> {
        let name_of = |table: &Table| aurora_sql_catalog::FullName::of_stored(&table.name);
        let has_it = |table: &Table| {
            query_of(table).filter(|view| {
                name_of(table).database == self.path().database && has_label(&view.query, labels)
            })
        };
        for table in self.lock_all(|table| has_it(table).is_some())? {
            let (name, view) = (name_of(&table), has_it(&table).unwrap_or_default());
            let with_query = |query: &str| View {
                query: query.to_owned(),
                ..view.clone()
            };
            let query = relabelled(&name.name, &view.query, labels, |query: &str| {
                Ok(self.can_bind_query(name.clone(), with_query(query)))
            })?;
            self.store_materialized_query(&table, &with_query(&query))?;
        }
        Ok(())
    }

    fn relabel_views(&self, labels: Labels<'_>) -> Result<()> {
        let objects = self.objects()?;
        let mut waiting = Vec::from_iter(objects.all().filter_map(|object| {
            let view = object.as_view().filter(|view| !view.is_mysql)?;
            let is_here = object.name.database == self.path().database;
            (is_here && has_label(&view.query, labels)).then_some((object, view))
        }));
        // A view is valid only once those that it reads are, so one that fails is tried again after the others.
        loop {
            let (count, mut failure) = (waiting.len(), None);
            for (object, view) in std::mem::take(&mut waiting) {
                let store = |query: &str| {
                    self.store(&object.with_body(ObjectBody::View(View {
                        query: query.to_owned(),
                        ..view.clone()
                    })))
                };
                let is_valid = |query: &str| store(query).map(|()| self.can_bind_view(object));
                match relabelled(&object.name.name, &view.query, labels, is_valid) {
                    Err(error) if error.state() == SqlState::FEATURE_NOT_SUPPORTED => {
                        waiting.push((object, view));
                        failure = Some(error);
                    }
                    query => store(&query?)?,
                }
            }
            if waiting.len() == count {
                return failure.map_or(Ok(()), Err);
            }
        }
    }

    /// Removes the expressions of the generated columns and computed defaults that use an enum.
    fn withdraw_column_texts(&self, oid: u32) -> Result<Vec<ColumnText>> {
        let (users, mut texts) = (self.lock_type_users(oid)?, Vec::new());
        let affected = |table: &Table| {
            let mut positions = columns_using(table, oid);
            let own = users.iter().filter(|of| of.table.name == table.name);
            positions.extend(own.flat_map(|of| &of.columns));
            for generated in &table.generated {
                if generated
                    .expr
                    .columns()
                    .iter()
                    .any(|read| positions.contains(read))
                {
                    positions.push(generated.position);
                }
            }
            positions
        };
        for table in self.lock_all(|table| !affected(table).is_empty())? {
            let mut alteration = self.altering(self.lock(&table.name)?);
            for position in affected(&table) {
                let column = alteration.table.columns[position].clone();
                let text = match (&column.generation, column.default) {
                    (Some(generation), _) => {
                        alteration.drop_expression(&column.name, false)?;
                        alteration.generation_text(generation)?
                    }
                    (None, ColumnDefault::Expression(text)) => {
                        alteration.set_default(position, ColumnDefault::None)?;
                        text
                    }
                    _ => continue,
                };
                texts.push(ColumnText {
                    table: table.name.clone(),
                    column: column.name,
                    text,
                    is_generated: column.generation.is_some(),
                });
            }
        }
        Ok(texts)
    }

    fn restore_column(&self, old: &ColumnText, labels: Labels<'_>) -> Result<()> {
        let mut alteration = self.altering(self.lock(&old.table)?);
        let position =
            alteration.position_of(&sqlparser::ast::Ident::with_quote('"', &old.column))?;
        let mut column = alteration.table.columns[position].clone();
        if !old.is_generated {
            let text = relabelled(&old.column, &old.text, labels, |text| {
                Ok(self.bound_default(text, &column).is_ok())
            })?;
            return alteration.set_default(position, ColumnDefault::Expression(text));
        }
        let bind = |text: &str| alteration.generation_for(position, &column, &parse_expr(text)?);
        let text = relabelled(
            &old.column,
            &old.text,
            labels,
            |text| Ok(bind(text).is_ok()),
        )?;
        column.generation = Some(bind(&text)?);
        alteration.rewrite_column(position, column, None)
    }

    /// Removes the checks and the default of each domain that may name the label. Returns those domains as they were.
    fn withdraw_domain_texts(
        &self,
        oid: u32,
        labels: Labels<'_>,
    ) -> Result<Vec<(u32, &'static Domain)>> {
        let (objects, mut domains) = (self.newest_objects()?, Vec::new());
        for object in objects.with_referring(oid) {
            let Some(domain) = object
                .as_type()
                .filter(|ty| ty.uses(oid))
                .and_then(Type::as_domain)
            else {
                continue;
            };
            let checks = domain.checks.iter().map(|check| &check.condition);
            if checks
                .chain(&domain.default)
                .any(|expr| has_label(&expr.text, labels))
            {
                self.edit_domain(object.oid, |domain, _| {
                    (domain.checks, domain.default) = (Vec::new(), None);
                    Ok(())
                })?;
                domains.push((object.oid, domain));
            }
        }
        Ok(domains)
    }

    fn restore_domain(&self, oid: u32, old: &Domain, labels: Labels<'_>) -> Result<()> {
        let objects = self.objects()?;
        self.edit_domain(oid, |domain, name| {
            let bare = domain.clone();
            // `place` puts the expression into a domain that has no other.
            let renew = |expr: &mut DomainExpr, place: &dyn Fn(&mut Domain, DomainExpr)| {
                for (_, ty) in &mut expr.types {
                    *ty = objects.type_with(ty.oid()).unwrap_or(*ty);
                }
                let text = relabelled(name, &expr.text, labels, |text| {
                    let (mut tried, text) = (bare.clone(), text.to_owned());
                    place(
                        &mut tried,
                        DomainExpr {
                            text,
                            ..expr.clone()
                        },
                    );
                    let tried = UserType::intern(oid, name, &Definition::Domain(tried));
                    Ok(self.bind_domain(tried).is_ok())
                });
                text.map(|text| expr.text = text)
            };
            (domain.checks, domain.default) = (old.checks.clone(), old.default.clone());
            for (check, old) in domain.checks.iter_mut().zip(&old.checks) {
                renew(&mut check.condition, &|tried, condition| {
                    tried.checks.push(DomainCheck {
                        condition,
                        ..old.clone()
                    })
                })?;
            }
            match &mut domain.default {
                Some(default) => renew(default, &|tried, default| tried.default = Some(default)),
                None => Ok(()),
            }
        })
    }

    /// Changes the newest version of a domain. `edit` also gets its name.
    pub(in crate::schema) fn edit_domain(
        &self,
        oid: u32,
        edit: impl FnOnce(&mut Domain, &str) -> Result<()>,
    ) -> Result<()> {
        self.edit().lock(&internal_name(oid)).or_sql()?;
        let objects = self.newest_objects()?;
        if let Some(object) = objects.get(oid)
            && let Some(mut domain) = object.as_domain().cloned()
        {
            edit(&mut domain, &object.name.name)?;
            self.redefine(object, Definition::Domain(domain), false)?;
        }
        Ok(())
    }

    /// Binds the checks and the default of a domain.
    fn bind_domain(&self, domain: Type) -> Result<()> {
        let column = SqlColumn::new(String::new(), domain, Modifier::None)?;
        if let Some(default) = column.domain_default() {
            self.bound_default(&default.text, &column)?;
        }
        self.binding(|names| bind_domain_rules(names, &column, 0, &mut 1))
            .map(drop)
    }

    /// What cannot stay while the columns of an enum are rewritten. The foreign keys come last.
    fn members_with_enum(&self, oid: u32) -> Result<Vec<Member>> {
        let users = self.lock_type_users(oid)?;
        let mut members = Vec::from_iter(users.iter().flat_map(|of| of.to_members()));
        for table in self.lock_mentioning(oid, |table| !columns_using(table, oid).is_empty())? {
            let alteration = self.altering(self.lock(&table.name)?);
            for position in columns_using(&table, oid) {
                let rekeys = !table.definition.referenced.is_empty()
                    || table
                        .indexes
                        .iter()
                        .any(|index| super::enums::computes_from(&table, index, position));
                for member in alteration.members_on(position, rekeys)? {
                    if members.iter().all(|known| {
                        (&known.table.name, &known.name) != (&member.table.name, &member.name)
                    }) {
                        members.push(member);
                    }
                }
            }
        }
        members.sort_by_key(Member::is_foreign_key);
        Ok(members)
    }

    /// Tries a statement, and undoes it.
    fn has_valid_literals(&self, statement: &str) -> Result<bool> {
        let savepoint = self.txn.savepoint(self.waiter, None).or_sql()?;
        let tried = self.run_generated(statement);
        self.txn
            .leave_savepoint(self.waiter, savepoint, true)
            .or_sql()?;
        Ok(!tried.is_err_and(|error| error.state() == SqlState::INVALID_TEXT_REPRESENTATION))
    }
}
