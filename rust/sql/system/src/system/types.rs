//! What the catalog says about types, their collations and their operator classes.

use std::sync::LazyLock;

use aurora_datum::Type;

use super::directory::Directory;
use super::handlers::{conversions, handler, modifier_handlers, subscript_handler};
use super::rows::{Rows, row};

const DEFAULT_COLLATION: u32 = 100;
const C_COLLATION: u32 = 950;
const PATTERN_CLASSES: [(u32, &str, Type); 3] = [
    (4217, "text_pattern_ops", Type::Text),
    (4218, "varchar_pattern_ops", Type::Text),
    (4219, "bpchar_pattern_ops", Type::Char),
];

pub(super) fn is_by_value(ty: Type) -> bool {
    (1..=8).contains(&ty.length())
}

pub(super) fn alignment(ty: Type) -> &'static str {
    let ty = ty.base();
    match (ty, ty.scalar().length()) {
        (Type::Custom(of), _) => of.alignment,
        _ if ty
            .scalar()
            .bound_type()
            .is_some_and(|bound| alignment(bound) != "d") =>
        {
            "i"
        }
        (Type::Array(Type::Custom(of)), _) if of.alignment == "d" => "d",
        (Type::Array(Type::Custom(_)), _) => "i",
        (_, 8)
        | (Type::Interval | Type::Record | Type::Array(Type::Interval | Type::Record), _) => "d",
        (Type::Bool | Type::Letter | Type::Name | Type::Uuid | Type::Unknown, _) => "c",
        (Type::Int2, _) => "s",
        (Type::User(_) | Type::Array(Type::User(_)), _) => "d",
        _ => "i",
    }
}

pub(super) fn storage(ty: Type) -> &'static str {
    let ty = ty.base();
    match ty {
        Type::Numeric => "m",
        Type::Custom(of) => of.storage,
        _ if ty.length() == -1 && !ty.is_vector() => "x",
        _ => "p",
    }
}

pub(super) fn collation(ty: Type) -> u32 {
    let ty = ty.base();
    match ty.scalar() {
        Type::Text | Type::Varchar | Type::Char => DEFAULT_COLLATION,
        Type::Name => C_COLLATION,
        ty @ Type::Custom(_) if ty.category_letter() == "S" => DEFAULT_COLLATION,
        _ => 0,
    }
}

/// The OID of the operator class of a type. PostgreSQL does not fix these.
fn default_class(ty: Type) -> u32 {
    let ty = ty.base();
    5000 + if ty.is_defined() { Type::Text } else { ty }.oid()
}

/// The name of the operator class that an index has for a type unless it names another.
pub fn default_class_name(ty: Type) -> String {
    let family = match (ty, ty.category_letter()) {
        (Type::Varchar, _) => "text",
        (_, "A") => "array",
        (_, "C") => "record",
        (_, "E") => "enum",
        (_, "I") => "inet",
        (_, "R") => "range",
        _ => ty.name(),
    };
    format!("{family}_ops")
}

/// The OID of an index's operator class.
pub(super) fn operator_class(name: Option<&str>, ty: Type) -> u32 {
    let name = name.map_or_else(|| default_class_name(ty), str::to_owned);
    let named = operator_classes().find(|of| of.1 == name);
    named.map_or_else(|| default_class(ty), |of| of.0)
}

/// Each has its OID, its name, the OID of its type, and whether it is that type's default.
pub(super) fn operator_classes() -> impl Iterator<Item = &'static (u32, String, u32, bool)> {
    const POLYMORPHIC: [(u32, &str, u32); 3] = [
        (4220, "array_ops", 2277),
        (4221, "enum_ops", 3500),
        (4222, "range_ops", 3831),
    ];
    static ALL: LazyLock<Vec<(u32, String, u32, bool)>> = LazyLock::new(|| {
        let types = Type::built_in()
            .chain(Type::of_extensions())
            .filter(|ty| ty.is_comparable());
        let own = types.map(|ty| {
            let name = format!("{}_ops", ty.name());
            let is_default = name == default_class_name(ty);
            (default_class(ty), name, ty.oid(), is_default)
        });
        own.chain(POLYMORPHIC.map(|(oid, name, ty)| (oid, name.to_owned(), ty, true)))
            .chain(PATTERN_CLASSES.map(|(oid, name, ty)| (oid, name.to_owned(), ty.oid(), false)))
            .collect()
    });
    ALL.iter()
}

/// The rows of `pg_type`.
#[rustfmt::skip]
pub(super) fn types(d: &Directory) -> Rows {
    let entry = |ty: Type| {
        let kind = match (ty, ty.category_letter()) {
            (Type::Enum(_), _) => "e",
            (Type::User(_), _) if !ty.is_user_range() => if ty.as_domain().is_some() { "d" } else { "c" },
            (_, "R") => if ty.is_multirange() { "m" } else { "r" },
            (_, "P" | "X") => "p",
            _ => "b",
        };
        let ([input, output, receive, send], [modifier_in, modifier_out]) = (conversions(ty), modifier_handlers(ty));
        let element = ty.vector_as_array().element().or((ty == Type::Name).then_some(Type::Letter));
        let (array, analyze) = (ty.array().filter(|array| *array != ty), handler(ty.element().map_or("", |_| "array_typanalyze")));
        let domain = ty.as_domain();
        let default = domain.and_then(|of| d.domain_default(of));
        row![
            ty.oid(), ty.name(), d.schema_oid(&d.type_name(ty)), d.owner(ty.scalar().oid()), ty.length(), is_by_value(ty), kind, ty.category_letter(),
            ty.is_preferred() || ty == Type::Oid, true, ",", ty.fields().map_or(0, |_| ty.oid()), subscript_handler(ty), element.map_or(0, Type::oid), array.map_or(0, Type::oid),
            input, output, receive, send, modifier_in, modifier_out, analyze, alignment(ty), storage(ty), domain.is_some_and(|of| of.not_null),
            domain.map_or(0, |of| of.base.oid()), domain.map_or(-1, |of| of.modifier.code()), i32::from(domain.is_some_and(|of| of.base.element().is_some())),
            collation(ty), default, default, d.objects.get(ty.oid()).and_then(|of| d.acl(of.oid)),
        ]
    };
    d.types().map(entry).collect()
}
