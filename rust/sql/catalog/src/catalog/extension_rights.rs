//! The rights on the functions of extensions. Those functions are built in, so the extension's object holds their rights.

use aurora_datum::Function;

use super::members::signature_oid;
use super::objects::{Object, Objects};
use super::rights::Rights;

/// Stands for each function of an extension that has no rights of its own.
pub const OTHER_FUNCTIONS: u32 = 0;

/// The OID of an extension's function with so many parameters.
pub fn extension_function_oid(function: &Function, count: usize) -> Option<u32> {
    let name = [function.extension?, function.name].join(".");
    let lists = Vec::from_iter(function.parameter_lists());
    let list = lists.iter().find(|of| of.len() == count).or(lists.last())?;
    Some(signature_oid(&name, list.iter().map(|ty| ty.0)))
}

impl Object {
    /// Of an extension: the rights on one of its functions.
    pub fn function_rights(&self, oid: u32) -> Rights {
        let find = |oid| self.config.functions.iter().find(|of| of.0 == oid);
        let found = find(oid).or_else(|| find(OTHER_FUNCTIONS));
        found.map_or_else(Rights::default, |of| of.1.clone())
    }
}

impl Objects {
    /// The installed extension with a name, if any of its functions has other rights than the defaults.
    pub fn guarded_extension(&self, database: &str, name: &str) -> Option<&Object> {
        let extension = self.extension(database, name)?;
        (!extension.config.functions.is_empty()).then_some(&**extension)
    }
}
