//! GRANT and REVOKE on the functions of extensions.

use std::sync::Arc;

use aurora_datum::{Result, overloads};
use aurora_sql_catalog::{
    Grant, Guarded, OTHER_FUNCTIONS, Object, RoutineKind, extension_function_oid,
};
use aurora_sql_plan::executor::external_overloads;
use aurora_sql_syntax::routines::Signature;
use aurora_sql_syntax::{Granting, Privileges, Securable};

use crate::schema::Ddl;
use crate::schema::objects::grants::apply;

impl Ddl<'_> {
    /// The extension and the OID of the function that a signature names, unless a stored routine has that signature.
    pub(super) fn extension_function(
        &self,
        kind: Option<RoutineKind>,
        signature: &Signature,
    ) -> Result<Option<(Arc<Object>, u32)>> {
        if kind == Some(RoutineKind::Procedure) || self.find_routine(kind, signature).is_ok() {
            return Ok(None);
        }
        let inputs = signature.parameters.as_ref().map(|all| {
            let inputs = all.iter().filter(|of| of.mode.is_input());
            inputs
                .map(|of| Ok(self.declared(&of.ty)?.described().0))
                .collect::<Result<Vec<u32>>>()
        });
        let (inputs, objects, mut found) = (inputs.transpose()?, self.objects()?, Vec::new());
        for name in objects.candidates(self.path(), &signature.name)? {
            for function in overloads(&name.name)
                .iter()
                .chain(external_overloads(&name.name))
            {
                let installed = function
                    .extension
                    .and_then(|of| objects.extension(&name.database, of));
                let Some(extension) = installed.filter(|of| of.name.schema == name.schema) else {
                    continue;
                };
                for list in function.parameter_lists() {
                    if inputs
                        .as_ref()
                        .is_none_or(|given| list.iter().map(|ty| &ty.0).eq(given))
                    {
                        let oid = extension_function_oid(function, list.len());
                        found.extend(oid.map(|oid| (extension.clone(), oid)));
                    }
                }
            }
        }
        Ok(found.pop().filter(|_| found.is_empty()))
    }

    /// Takes away what a role was granted on the functions of the database's extensions.
    pub(in crate::schema) fn revoke_on_extensions(&self, role: u32) -> Result<()> {
        let objects = self.objects()?;
        for extension in objects.extensions(&self.path().database) {
            if extension
                .config
                .functions
                .iter()
                .any(|of| of.1.mentions(role))
                && self
                    .authority()?
                    .owns(&Guarded::Object(extension.clone()))?
            {
                let mut changed = Object::clone(extension);
                for (_, rights) in &mut changed.config.functions {
                    rights.revoke_all(Securable::Function, role);
                }
                self.store(&changed)?;
            }
        }
        Ok(())
    }

    /// Grants or revokes EXECUTE on one function of an extension, or on all.
    pub(super) fn change_extension_rights(
        &self,
        extension: &Object,
        function: Option<u32>,
        how: &Granting,
    ) -> Result<()> {
        let extension = self.share_object(extension)?;
        self.authority()?
            .require_owner(&Guarded::Object(extension.clone()))?;
        self.allow_format_17()?;
        let (mut changed, key) = (
            Object::clone(&extension),
            function.unwrap_or(OTHER_FUNCTIONS),
        );
        let all = &mut changed.config.functions;
        if all.iter().all(|of| of.0 != key) {
            all.push((key, extension.function_rights(key)));
        }
        for grantee in self.grantees(how)? {
            for (_, rights) in all
                .iter_mut()
                .filter(|of| function.is_none() || of.0 == key)
            {
                let grant = Grant {
                    grantee,
                    grantor: rights.owner,
                    privileges: Privileges::EXECUTE,
                    options: Privileges::EXECUTE,
                };
                apply(how, grant, Securable::Function, rights)?;
            }
        }
        self.store(&changed)
    }
}
