//! CREATE TYPE ... AS (...) and the changes of its fields.

use aurora_datum::{CompositeField, Definition, Error, Modifier, Result, SqlState, Type};
use aurora_sql_catalog::error::{OrSql, already_exists, repeated_column};
use aurora_sql_catalog::{FullName, Object, SqlColumn, short_name};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{DomainAction, FieldAction};
use sqlparser::ast;

use super::has_type;
use crate::schema::Ddl;
use crate::schema::create::check_width;
use crate::schema::objects::dependents::view_with_type;
use crate::schema::objects::sequences::no_column;

fn fields_of(object: &Object) -> Result<Vec<CompositeField>> {
    match object.as_type().and_then(Type::fields) {
        Some(fields) => Ok(fields.to_vec()),
        None => fail(
            SqlState::WRONG_OBJECT_TYPE,
            format!("\"{}\" is not a composite type", object.name.name),
        ),
    }
}

fn field<'f>(fields: &'f mut [CompositeField], name: &str) -> Result<&'f mut CompositeField> {
    fields
        .iter_mut()
        .find(|field| field.name == name)
        .ok_or_else(|| no_column(name))
}

fn free_name(fields: &[CompositeField], name: &str) -> Result<String> {
    match fields.iter().any(|field| field.name == name) {
        true => repeated_column(name),
        false => Ok(name.to_owned()),
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn create_composite(
        &self,
        name: &[String],
        actions: &[FieldAction],
    ) -> Result<()> {
        let (name, mut fields) = (self.new_full_name(name)?, Vec::new());
        self.claim_type(&name)?;
        self.claim_composite(&name)?;
        actions
            .iter()
            .try_for_each(|action| self.change_fields(&mut fields, action))?;
        self.create_type(name, Definition::Composite(fields))
    }

    /// A composite type is also a relation.
    pub(in crate::schema) fn claim_composite(&self, name: &FullName) -> Result<()> {
        self.edit().lock(&name.stored()).or_sql()?;
        match self
            .directory()?
            .named(name)
            .map(|relation| relation.letter())
        {
            Some("r" | "v") => already_exists(SqlState::DUPLICATE_OBJECT, "type", &name.name),
            _ => self.names(&name.stored())?.claim_relation(&name.name),
        }
    }

    /// Each action is stored by itself, so that a field that is dropped and added again loses its values.
    pub(in crate::schema) fn alter_composite(
        &self,
        object: &Object,
        actions: &[FieldAction],
    ) -> Result<()> {
        let mut fields = fields_of(object)?;
        for action in actions {
            let count = fields.len();
            if let FieldAction::Drop { name, .. } | FieldAction::Retype(name, _) = action
                && let Some(at) = fields.iter().position(|of| of.name == *name)
            {
                let is_dropped = matches!(action, FieldAction::Drop { .. });
                self.release_field(object, (at as u16, name), is_dropped)?;
            }
            self.change_fields(&mut fields, action)?;
            object.as_type().map_or(Ok(()), |ty| {
                self.check_unread(ty, matches!(action, FieldAction::Retype(..)))
            })?;
            self.redefine(
                object,
                Definition::Composite(fields.clone()),
                fields.len() != count,
            )?;
        }
        Ok(())
    }

    pub(in crate::schema) fn comment_on_field(
        &self,
        object: &Object,
        name: &str,
        text: Option<String>,
    ) -> Result<()> {
        let mut fields = fields_of(object)?;
        field(&mut fields, name)?.comment = text;
        self.redefine(object, Definition::Composite(fields), false)
    }

    /// Drops a field of a composite type, or a check of a domain.
    pub(in crate::schema) fn drop_type_part(&self, oid: u32, name: String) -> Result<()> {
        let Some(object) = self.objects()?.get(oid).cloned() else {
            return Ok(());
        };
        if object.as_view().is_some() {
            return self.set_view_default(&object, &name, None);
        }
        match object.as_domain() {
            Some(_) => self.alter_domain(
                &object,
                &DomainAction::DropCheck {
                    name,
                    is_optional: false,
                },
            ),
            None => self.alter_composite(
                &object,
                &[FieldAction::Drop {
                    name,
                    is_optional: false,
                }],
            ),
        }
    }

    fn change_fields(&self, fields: &mut Vec<CompositeField>, action: &FieldAction) -> Result<()> {
        match action {
            FieldAction::Add(name, ty) => fields.push(CompositeField::new(
                free_name(fields, name)?,
                self.field_type(ty)?,
            )),
            FieldAction::Drop { name, is_optional } => match field(fields, name).map(drop) {
                Ok(()) => fields.retain(|field| field.name != *name),
                Err(missing) if *is_optional => self.settings.notify_skipped(missing),
                missing => return missing,
            },
            FieldAction::Retype(name, ty) => {
                let field = field(fields, name)?;
                (field.ty, field.modifier) = self.field_type(ty)?;
            }
            FieldAction::Rename(name, to) => field(fields, name)?.name = free_name(fields, to)?,
        }
        check_width(fields.len())
    }

    /// A field can have the types that a column can.
    fn field_type(&self, written: &ast::DataType) -> Result<(Type, Modifier)> {
        let (ty, modifier) = self.type_of(written)?;
        SqlColumn::new(String::new(), ty, modifier).map(|_| (ty, modifier))
    }

    /// Views, checks and index expressions are stored as text, in which a field is known by its name or its place in `ROW`.
    /// A change that `converts` values is refused while any column has the type.
    pub(super) fn check_unread(&self, changed: Type, converts: bool) -> Result<()> {
        let refuse = |user: String| {
            Err(Error::unsupported(format!(
                "this change of type \"{}\" while {user} uses it",
                changed.name()
            ))
            .with_hint("drop that first"))
        };
        let directory = self.directory_of_all_sessions()?;
        if let Some(view) = view_with_type(&directory, changed.oid()) {
            return refuse(format!("view \"{view}\""));
        }
        for ty in directory
            .objects
            .with_referring(changed.oid())
            .filter_map(|other| other.as_type())
            .filter(|ty| ty.uses(changed.oid()))
        {
            if ty
                .as_domain()
                .is_some_and(|domain| domain.default.is_some() || !domain.checks.is_empty())
            {
                return refuse(format!("a check or the default of domain {ty}"));
            }
        }
        if let Some(users) = self.lock_type_users(changed.oid())?.first() {
            return refuse(format!(
                "an expression of table \"{}\"",
                short_name(&users.table.name)
            ));
        }
        for table in self.lock_mentioning(changed.oid(), |table| has_type(table, changed.oid()))? {
            let columns = &self.table(&table.name)?.columns;
            let is_computed = |position: usize| {
                columns[position].ty.uses(changed.oid())
                    && super::super::enums::is_computed_from(&table, position)
            };
            if converts {
                return refuse(format!("a column of table \"{}\"", short_name(&table.name)));
            } else if (0..columns.len()).any(is_computed) {
                return refuse(format!(
                    "a check, an index or a generated column of table \"{}\"",
                    short_name(&table.name)
                ));
            }
        }
        Ok(())
    }
}
