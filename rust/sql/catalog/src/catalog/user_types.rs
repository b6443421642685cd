//! Domains and composite types as JSON. Each holds a copy of the types that it is built from, so it can be read by itself.

use aurora_datum::{
    CompositeField, Definition, Domain, DomainCheck, DomainExpr, Modifier, Type, UserRange,
    UserType,
};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::storage::{declared_type, type_declaration};

/// The start of the names of the checks by which the engine enforces a column's domain. The catalog hides them.
pub const DOMAIN_CHECK_PREFIX: &str = "aurora.domain.";

/// Whether a check of a table enforces a domain.
pub fn is_domain_check(name: &str) -> bool {
    name.starts_with(DOMAIN_CHECK_PREFIX)
}

#[derive(Serialize, Deserialize)]
pub(super) enum StoredType {
    /// As [`type_declaration`] writes it.
    Plain(String),
    User {
        oid: u32,
        name: String,
        is_array: bool,
        definition: Box<StoredDefinition>,
    },
}

#[derive(Serialize, Deserialize)]
pub(super) enum StoredDefinition {
    Domain {
        base: StoredType,
        not_null: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        not_null_name: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        not_null_comment: Option<String>,
        default: Option<StoredExpr>,
        checks: Vec<StoredCheck>,
    },
    Composite(Vec<StoredField>),
    Row(Vec<StoredField>),
    Range {
        element: StoredType,
        multirange_oid: u32,
        multirange_name: String,
        difference: Option<String>,
    },
    Multirange(StoredType),
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredCheck {
    oid: u32,
    name: String,
    condition: StoredExpr,
    is_valid: bool,
    comment: Option<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct StoredExpr(String, Vec<(Vec<String>, StoredType)>);

/// The name, the type and the comment.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredField(String, StoredType, Option<String>);

impl StoredType {
    pub fn of(ty: Type, modifier: Modifier) -> StoredType {
        match ty.scalar() {
            Type::User(of) => StoredType::User {
                oid: of.oid,
                name: of.name.clone(),
                is_array: ty.element().is_some(),
                definition: Box::new(StoredDefinition::of(&of.definition)),
            },
            _ => StoredType::Plain(type_declaration(ty, modifier)),
        }
    }

    pub fn read(self) -> Option<(Type, Modifier)> {
        match self {
            StoredType::Plain(text) => declared_type(&text),
            StoredType::User {
                oid,
                name,
                is_array,
                definition,
            } => {
                let ty = UserType::intern(oid, &name, &definition.read()?);
                Some((if is_array { ty.array()? } else { ty }, Modifier::None))
            }
        }
    }
}

impl StoredExpr {
    fn of(expr: &DomainExpr) -> StoredExpr {
        let types = expr
            .types
            .iter()
            .map(|(name, ty)| (name.clone(), StoredType::of(*ty, Modifier::None)));
        StoredExpr(expr.text.clone(), types.collect())
    }

    fn read(self) -> Option<DomainExpr> {
        let types = self
            .1
            .into_iter()
            .map(|(name, ty)| Some((name, ty.read()?.0)));
        Some(DomainExpr {
            text: self.0,
            types: types.collect::<Option<_>>()?,
        })
    }
}

impl StoredDefinition {
    fn of(definition: &Definition) -> StoredDefinition {
        let field = |of: &CompositeField| {
            StoredField(
                of.name.clone(),
                StoredType::of(of.ty, of.modifier),
                of.comment.clone(),
            )
        };
        let check = |of: &DomainCheck| StoredCheck {
            oid: of.oid,
            name: of.name.clone(),
            condition: StoredExpr::of(&of.condition),
            is_valid: of.is_valid,
            comment: of.comment.clone(),
        };
        match definition {
            Definition::Composite(fields) => {
                StoredDefinition::Composite(fields.iter().map(field).collect())
            }
            Definition::Row(fields) => StoredDefinition::Row(fields.iter().map(field).collect()),
            Definition::Range(range) => StoredDefinition::Range {
                element: StoredType::of(range.element, Modifier::None),
                multirange_oid: range.multirange_oid,
                multirange_name: range.multirange_name.clone(),
                difference: range.difference.clone(),
            },
            Definition::Multirange(range) => {
                StoredDefinition::Multirange(StoredType::of(*range, Modifier::None))
            }
            Definition::Domain(domain) => StoredDefinition::Domain {
                base: StoredType::of(domain.base, domain.modifier),
                not_null: domain.not_null,
                not_null_name: domain.not_null_name.clone(),
                not_null_comment: domain.not_null_comment.clone(),
                default: domain.default.as_ref().map(StoredExpr::of),
                checks: domain.checks.iter().map(check).collect(),
            },
        }
    }

    fn read(self) -> Option<Definition> {
        let field = |StoredField(name, ty, comment)| {
            Some(CompositeField {
                comment,
                ..CompositeField::new(name, ty.read()?)
            })
        };
        let check = |of: StoredCheck| {
            Some(DomainCheck {
                oid: of.oid,
                name: of.name,
                condition: of.condition.read()?,
                is_valid: of.is_valid,
                comment: of.comment,
            })
        };
        Some(match self {
            StoredDefinition::Composite(fields) => {
                Definition::Composite(fields.into_iter().map(field).collect::<Option<_>>()?)
            }
            StoredDefinition::Range {
                element,
                multirange_oid,
                multirange_name,
                difference,
            } => Definition::Range(UserRange {
                element: element.read()?.0,
                multirange_oid,
                multirange_name,
                difference,
            }),
            StoredDefinition::Multirange(range) => Definition::Multirange(range.read()?.0),
            StoredDefinition::Row(fields) => {
                Definition::Row(fields.into_iter().map(field).collect::<Option<_>>()?)
            }
            StoredDefinition::Domain {
                base,
                not_null,
                not_null_name,
                not_null_comment,
                default,
                checks,
            } => {
                let (base, modifier) = base.read()?;
                let default = default.map_or(Some(None), |default| default.read().map(Some))?;
                Definition::Domain(Domain {
                    base,
                    modifier,
                    not_null,
                    not_null_name,
                    not_null_comment,
                    default,
                    checks: checks.into_iter().map(check).collect::<Option<_>>()?,
                })
            }
        })
    }
}

pub(super) fn serialize<S: Serializer>(definition: &Definition, to: S) -> Result<S::Ok, S::Error> {
    StoredDefinition::of(definition).serialize(to)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Definition, D::Error> {
    StoredDefinition::deserialize(from)?
        .read()
        .ok_or_else(|| D::Error::custom("a type is unknown to this release"))
}
