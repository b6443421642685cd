//! The routines, policies and triggers that read the fields of a composite type. They know a field by its position.

use aurora_datum::{Error, Result, SqlState};
use aurora_sql_catalog::policies::Policy;
use aurora_sql_catalog::{Object, Trigger, Use, Used};
use aurora_sql_syntax::error::fail;

use crate::schema::Ddl;

impl Ddl<'_> {
    /// Refuses to drop or retype a field that a stored text reads. After a drop, the later fields move up.
    pub(super) fn release_field(
        &self,
        composite: &Object,
        (position, name): (u16, &str),
        is_dropped: bool,
    ) -> Result<()> {
        let (oid, ty) = (composite.oid, &composite.name.name);
        self.edit_uses(oid, &|user, uses| {
            let own = |of: &&mut Use| of.is_of_fields() && of.target == Used::Type(oid);
            let Some(Use { columns, .. }) = uses.iter_mut().find(own) else {
                return Ok(false);
            };
            match (columns.iter().any(|of| of.id == position && of.is_read), is_dropped) {
                (true, true) => fail(
                    SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                    format!("cannot drop field \"{name}\" of type \"{ty}\", because \"{user}\" depends on it; drop that first"),
                ),
                (true, false) => Err(Error::unsupported(format!(
                    "changing the type of field \"{name}\" while \"{user}\" reads it"
                ))),
                (false, true) => {
                    columns.retain(|of| of.id != position);
                    (columns.iter_mut()).for_each(|of| of.id -= u16::from(of.id > position));
                    Ok(true)
                }
                (false, false) => Ok(false),
            }
        })
    }

    /// Changes the uses of whatever names an OID. `edit` also gets the name of that, and tells whether it has changed them.
    fn edit_uses(&self, oid: u32, edit: &dyn Fn(&str, &mut [Use]) -> Result<bool>) -> Result<()> {
        for object in self.newest_objects()?.referring(oid) {
            if let Some(mut routine) = object.as_routine().cloned()
                && let Some(names) = &mut routine.names
                && edit(&object.name.name, &mut names.uses)?
            {
                self.store_changed_routine(object, routine)?;
            }
        }
        for table in self.lock_mentioning(oid, |_| true)? {
            for mut policy in Policy::all(&table)? {
                let mut is_changed = false;
                for condition in policy.using.iter_mut().chain(&mut policy.check) {
                    is_changed |= edit(&policy.name, &mut condition.uses)?;
                }
                if is_changed {
                    self.store_policy(&table, &policy)?;
                }
            }
            for mut trigger in Trigger::of_table(&table)? {
                if let Some(condition) = &mut trigger.condition
                    && edit(&trigger.name, &mut condition.uses)?
                {
                    self.set_table_trigger(&table.name, &trigger.name, Some(&trigger))?;
                }
            }
        }
        Ok(())
    }
}
