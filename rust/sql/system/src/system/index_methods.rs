//! Index methods and their operator classes in the catalog.

use aurora_datum::index::{METHODS, OperatorClass};
use aurora_datum::{Declared, Type, quoted};

use super::directory::Directory;
use super::handlers::handler;
use super::oids::{BTREE, CATALOG_SCHEMA, HEAP, OWNER, index_method};
use super::rows::{Rows, row};
use super::types::{operator_class, operator_classes};

pub(super) const PG_AM: u32 = 2601;
pub(super) const PG_OPCLASS: u32 = 2616;
pub(super) const PG_OPFAMILY: u32 = 2753;
/// The OIDs of the classes lie below those of users' objects.
const FIRST_CLASS: u32 = 16_000;

/// The rows of `pg_am`.
pub(super) fn methods(d: &Directory) -> Rows {
    let mut rows = vec![row![HEAP, "heap", handler("heap_tableam_handler"), "t"]];
    for method in METHODS
        .iter()
        .filter(|of| schema_of(d, of.extension).is_some())
    {
        let stem = match method.name {
            "btree" => "bt",
            "spgist" => "spg",
            name => name,
        };
        rows.push(row![
            method.oid,
            method.name,
            handler(&format!("{stem}handler")),
            "i"
        ]);
    }
    rows
}

/// The schema of an extension's objects, or of the built-in ones. `None` if the extension is not installed.
fn schema_of(d: &Directory, extension: Option<&str>) -> Option<u32> {
    extension.map_or(Some(CATALOG_SCHEMA), |name| {
        Some(d.schema_oid(&d.extension(name)?.name))
    })
}

/// The rows of `pg_opclass`. Each class is its own family.
#[rustfmt::skip]
pub(super) fn classes(d: &Directory) -> Rows {
    let ordered = operator_classes().map(|(oid, name, ty, is_default)| row![oid, BTREE, name, CATALOG_SCHEMA, OWNER, oid, ty, is_default, 0]);
    let others = (FIRST_CLASS..).zip(OperatorClass::all()).filter_map(|(oid, of)| {
        let schema = schema_of(d, of.extension)?;
        let input = Declared::pseudo(of.input).or_else(|| Type::named_anywhere(of.input).map(Declared::Exact))?;
        Some(row![oid, index_method(of.method), of.name, schema, OWNER, oid, input.oid(), of.is_default, 0])
    });
    ordered.chain(others).collect()
}

/// The rows of `pg_opfamily`, whose columns are the first of `pg_opclass`.
pub(super) fn families(d: &Directory) -> Rows {
    const COLUMNS: usize = 5;
    classes(d)
        .iter()
        .map(|class| class[..COLUMNS].into())
        .collect()
}

/// The catalog and the OID of each method, class and family of an extension. `pg_dump` leaves such members out.
pub(super) fn members_of(extension: &str) -> Vec<(u32, u32)> {
    let methods = METHODS.iter().filter(|of| of.extension == Some(extension));
    let classes = (FIRST_CLASS..)
        .zip(OperatorClass::all())
        .filter(|(_, of)| of.extension == Some(extension));
    let classes = classes.flat_map(|(oid, _)| [(PG_OPCLASS, oid), (PG_OPFAMILY, oid)]);
    methods.map(|of| (PG_AM, of.oid)).chain(classes).collect()
}

/// The class of an index's part, unless a B-tree implements it. `declared` may end with the class's parameters.
pub(super) fn class_of(
    method: &str,
    declared: Option<&str>,
    ty: Type,
) -> Option<&'static OperatorClass> {
    match declared {
        Some(text) => OperatorClass::named(method, text.split(' ').next()?),
        None => OperatorClass::default_for(method, ty.base()),
    }
}

/// The OID of the class of an index's part.
pub(super) fn class_oid(method: &str, declared: Option<&str>, ty: Type) -> u32 {
    let position = class_of(method, declared, ty)
        .and_then(|own| OperatorClass::all().position(|of| std::ptr::eq(of, own)));
    position.map_or_else(
        || operator_class(declared, ty),
        |position| FIRST_CLASS + position as u32,
    )
}

impl Directory {
    /// A declared class, with its schema if the search path lacks that.
    pub(super) fn class_text(&self, method: &str, declared: &str) -> String {
        let extension = class_of(method, Some(declared), Type::Unknown)
            .and_then(|class| self.extension(class.extension?));
        match extension.filter(|of| !self.is_visible(&of.name, |_| false)) {
            Some(of) => format!("{}.{declared}", quoted(&of.name.schema)),
            None => declared.to_owned(),
        }
    }
}
