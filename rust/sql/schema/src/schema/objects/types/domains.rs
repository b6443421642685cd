//! CREATE DOMAIN and ALTER DOMAIN.

use aurora_datum::{Definition, Domain, DomainCheck, DomainExpr, Error, Result, SqlState, Type};
use aurora_sql_binder::{bind_domain_check, bind_domain_default};
use aurora_sql_catalog::{Object, SqlColumn, domain_not_null};
use aurora_sql_syntax::DomainAction;
use aurora_sql_syntax::error::fail;
use sqlparser::ast;

use crate::schema::Ddl;

/// A domain that is being changed, with its name.
struct Draft<'a>(Domain, &'a str);

impl<'a> Draft<'a> {
    fn of(object: &'a Object) -> Result<Draft<'a>> {
        match object.as_type().and_then(Type::as_domain) {
            Some(domain) => Ok(Draft(domain.clone(), &object.name.name)),
            None => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("{} is not a domain", object.name.name),
            ),
        }
    }

    fn check(&mut self, name: &str) -> Result<&mut DomainCheck> {
        let missing = format!(
            "constraint \"{name}\" of domain \"{}\" does not exist",
            self.1
        );
        let found = self.0.checks.iter_mut().find(|check| check.name == name);
        found.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, missing))
    }

    fn is_not_null_called(&self, name: &str) -> bool {
        domain_not_null(self.1, &self.0).is_some_and(|own| own == name)
    }

    fn drop_not_null(&mut self) {
        (
            self.0.not_null,
            self.0.not_null_name,
            self.0.not_null_comment,
        ) = (false, None, None);
    }

    /// The given name for a check, or else a free one.
    fn new_name(&self, given: Option<&String>) -> Result<String> {
        let is_taken = |name: &String| {
            self.0.checks.iter().any(|check| check.name == *name) || self.is_not_null_called(name)
        };
        match given {
            Some(name) if is_taken(name) => fail(
                SqlState::DUPLICATE_OBJECT,
                format!(
                    "constraint \"{name}\" for domain \"{}\" already exists",
                    self.1
                ),
            ),
            Some(name) => Ok(name.clone()),
            None => {
                let numbered =
                    (1..=self.0.checks.len()).map(|number| format!("{}_check{number}", self.1));
                let mut names = [format!("{}_check", self.1)].into_iter().chain(numbered);
                Ok(names.find(|name| !is_taken(name)).unwrap_or_default())
            }
        }
    }

    /// A column of its base, which must be able to have one.
    fn column(&self) -> Result<SqlColumn> {
        SqlColumn::new(self.1.to_owned(), self.0.base, self.0.modifier)
    }

    fn finish(mut self) -> Definition {
        self.0
            .checks
            .sort_by(|one, other| one.name.cmp(&other.name));
        Definition::Domain(self.0)
    }
}

impl Ddl<'_> {
    pub(in crate::schema) fn create_domain(
        &self,
        name: &[String],
        base: &ast::DataType,
        clauses: &[DomainAction],
    ) -> Result<()> {
        let name = self.new_full_name(name)?;
        self.claim_type(&name)?;
        let (base, modifier) = self.type_of(base)?;
        if matches!(base.category_letter(), "P" | "X") {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("\"{base}\" is not a valid base type for a domain"),
            );
        }
        let default = base.as_domain().and_then(|base| base.default.clone());
        let mut draft = Draft(
            Domain {
                base,
                modifier,
                not_null: false,
                not_null_name: None,
                not_null_comment: None,
                default,
                checks: Vec::new(),
            },
            &name.name,
        );
        draft.column()?;
        clauses
            .iter()
            .try_for_each(|clause| self.change_domain(&mut draft, clause))?;
        self.create_type(name.clone(), draft.finish())
    }

    pub(in crate::schema) fn alter_domain(
        &self,
        object: &Object,
        action: &DomainAction,
    ) -> Result<()> {
        let mut draft = Draft::of(object)?;
        self.change_domain(&mut draft, action)?;
        self.redefine(object, draft.finish(), false)
    }

    pub(in crate::schema) fn comment_on_check(
        &self,
        object: &Object,
        name: &str,
        text: Option<String>,
    ) -> Result<()> {
        let mut draft = Draft::of(object)?;
        match draft.is_not_null_called(name) {
            true => draft.0.not_null_comment = text,
            false => draft.check(name)?.comment = text,
        }
        self.redefine(object, draft.finish(), false)
    }

    /// The stored form of a default for a column of a domain's base.
    pub(in crate::schema) fn domain_default(
        &self,
        text: &str,
        base: &SqlColumn,
    ) -> Result<DomainExpr> {
        let mut expr = self.binding(|names| bind_domain_default(names, text.to_owned(), base))?;
        expr.text = self.with_oids(&expr.text)?;
        Ok(expr)
    }

    /// The same for a check.
    pub(in crate::schema) fn domain_check(&self, text: &str, base: Type) -> Result<DomainExpr> {
        let mut expr = self.binding(|names| bind_domain_check(names, text.to_owned(), base))?;
        expr.text = self.with_oids(&expr.text)?;
        Ok(expr)
    }

    fn change_domain(&self, draft: &mut Draft<'_>, action: &DomainAction) -> Result<()> {
        match action {
            DomainAction::SetDefault(Some(text)) if text != "NULL" => {
                draft.0.default = Some(self.domain_default(text, &draft.column()?)?);
            }
            DomainAction::SetDefault(_) => draft.0.default = None,
            DomainAction::SetNotNull(_) if draft.0.not_null => {}
            DomainAction::SetNotNull(name) => {
                let name = name.as_ref().map(|name| draft.new_name(Some(name)));
                (draft.0.not_null, draft.0.not_null_name) = (true, name.transpose()?);
            }
            DomainAction::DropNotNull => draft.drop_not_null(),
            DomainAction::DropCheck { name, .. } if draft.is_not_null_called(name) => {
                draft.drop_not_null()
            }
            DomainAction::RenameCheck(name, to) if draft.is_not_null_called(name) => {
                draft.0.not_null_name = Some(draft.new_name(Some(to))?)
            }
            DomainAction::Validate(name) if draft.is_not_null_called(name) => {
                return fail(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!(
                        "constraint \"{name}\" of domain \"{}\" is not a check constraint",
                        draft.1
                    ),
                );
            }
            DomainAction::AddCheck {
                name,
                condition,
                is_valid,
            } => {
                let name = draft.new_name(name.as_ref())?;
                let condition = self.domain_check(condition, draft.0.base)?;
                draft.0.checks.push(DomainCheck {
                    oid: self.new_oid(&self.path().name("", ""))?,
                    name,
                    condition,
                    is_valid: *is_valid,
                    comment: None,
                });
            }
            DomainAction::DropCheck { name, is_optional } => match draft.check(name).map(drop) {
                Ok(()) => draft.0.checks.retain(|check| check.name != *name),
                Err(missing) if *is_optional => self.settings.notify_skipped(missing),
                missing => return missing,
            },
            DomainAction::RenameCheck(name, to) => {
                draft.check(name)?.name = draft.new_name(Some(to))?
            }
            DomainAction::Validate(name) => draft.check(name)?.is_valid = true,
        }
        Ok(())
    }
}
