//! Applies the actions of CREATE TABLE and ALTER TABLE to a design.

use aurora_datum::Result;
use aurora_sql_catalog::mysql::MySqlCheck;
use aurora_sql_syntax::mysql::ddl::{Action, Member};
use aurora_sql_syntax::refuse;

use super::design::{Design, no_check};
use super::types::collation_of;
use super::{fault, is_same_name};
use crate::schema::Ddl;
use crate::schema::create::check_width;

/// MySQL applies all actions of a statement at once. This order has the same effect.
fn pass(action: &Action) -> u8 {
    match action {
        Action::Drop(Member::Column, _) => 1,
        Action::Drop(..) | Action::SetEncoding(_) | Action::Convert(_) => 0,
        Action::AddKey(_) | Action::AddForeignKey(_) | Action::AddCheck { .. } => 3,
        Action::Partitions(_) => 4,
        _ => 2,
    }
}

impl Ddl<'_> {
    /// Applies the actions on columns, and then the others. `between` may add more columns.
    pub(super) fn edit_design(
        &self,
        design: &mut Design,
        actions: &[Action],
        between: impl FnOnce(&mut Design) -> Result<()>,
    ) -> Result<()> {
        let mut actions = Vec::from_iter(actions);
        actions.sort_by_key(|action| pass(action));
        let (first, last) = actions.split_at(actions.partition_point(|action| pass(action) < 3));
        first
            .iter()
            .try_for_each(|action| self.act_on_design(design, action))?;
        between(design)?;
        first
            .iter()
            .try_for_each(|action| self.declare_generation(design, action))?;
        self.add_implicit_default(design);
        last.iter()
            .try_for_each(|action| self.act_on_design(design, action))
    }

    fn act_on_design(&self, design: &mut Design, action: &Action) -> Result<()> {
        match action {
            Action::AddColumn(def) => {
                check_width(design.columns.len() + 1)?;
                let mut column = self.mysql_column(def, Some(&design.name), design.collation)?;
                column.id = design.new_id()?;
                design.insert(column, def.place.as_ref(), design.columns.len())?;
            }
            Action::ChangeColumn(old, def) => {
                let (at, mut new) = (
                    design.position(old)?,
                    self.mysql_column(def, Some(&design.name), design.collation)?,
                );
                if design.columns[at].is_virtual() != (def.generation.is_some() && !def.is_stored) {
                    return fault(
                        3106,
                        "A column cannot become VIRTUAL or stop being so; drop it and add it again",
                    );
                }
                // A legacy collation stays until the column gets another, or its table is converted.
                let before = design.columns[at].sql.collation();
                if before.current() == new.sql.collation().current() {
                    new.declare(|of| of.collation = before);
                }
                design.replace(at, new, def.place.as_ref())?;
            }
            Action::RenameColumn(old, new) => {
                let at = design.position(old)?;
                let old = std::mem::replace(&mut design.columns[at].sql.name, new.clone());
                design.follow_name(&old, new);
            }
            Action::SetDefault(name, clause) => {
                let at = design.position(name)?;
                self.set_mysql_default(&mut design.columns[at], clause.as_ref())?;
            }
            Action::AddKey(def) => design.add_key(def)?,
            Action::AddForeignKey(def) => {
                let parent =
                    self.in_database(&design.name.database, |ddl| ddl.full_name(&def.parent))?;
                design.add_foreign_key(def, parent)?;
                self.ignore_without_innodb(design);
            }
            Action::AddCheck {
                name,
                condition,
                is_enforced,
            } => {
                let check = MySqlCheck {
                    name: name.clone().unwrap_or_default(),
                    condition: design.row_text(condition)?,
                    is_enforced: *is_enforced,
                    member: None,
                    is_adopted: false,
                };
                design.checks.push(check);
            }
            Action::EnforceCheck(name, is_enforced) => {
                let found = design
                    .checks
                    .iter_mut()
                    .find(|of| is_same_name(&of.name, name));
                let check = found.ok_or_else(|| no_check(name))?;
                check.is_adopted &= *is_enforced;
                check.is_enforced = *is_enforced;
            }
            Action::SetInvisible(Member::Column, name, is_invisible) => {
                let at = design.position(name)?;
                refuse(&[(
                    design.columns[at].sql.mysql.is_none(),
                    "SET INVISIBLE, in place of MODIFY, on a column of another interface",
                )])?;
                design.columns[at].declare(|of| of.is_invisible = *is_invisible);
            }
            Action::SetInvisible(_, name, is_invisible) => {
                let key = design.key_named(name)?;
                refuse(&[(
                    key.is_adopted && *is_invisible,
                    "hiding an index of another interface",
                )])?;
                key.is_invisible = *is_invisible;
            }
            Action::RenameKey(old, new) => {
                let key = design.key_named(old)?;
                (key.name, key.is_implicit) = (new.clone(), false);
            }
            Action::Drop(Member::Column, name) => design.drop_column(name)?,
            Action::Drop(member, name) => design.drop_member(*member, name)?,
            Action::SetEncoding(encoding) | Action::Convert(encoding) => {
                design.collation = collation_of(self, encoding)?.unwrap_or(design.collation);
                if matches!(action, Action::Convert(_)) {
                    self.check_logged_labels(design)?;
                    design.has_assumed_collation = false;
                    design.convert(design.collation, self.logged().is_some())?;
                }
            }
            Action::SetEngine(name) => {
                self.set_engine(design, name)?;
            }
            Action::Partitions(action) => self.change_partitions(design, action)?,
            Action::SetComment(comment) => design.comment.clone_from(comment),
            Action::SetRowFormat(format) => design.row_format.clone_from(format),
            Action::SetNextNumber(next) => {
                design.next_auto_value = Some(i64::try_from(*next).unwrap_or(i64::MAX));
            }
            // The caller renames the table after its other changes.
            Action::Rename(_) => {}
        }
        Ok(())
    }
}
