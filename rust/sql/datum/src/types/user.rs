//! Domains, composite types and the range types of users.
//!
//! A domain is only ever *declared*: for a column, a field or a cast. Its values have its [`Type::base`], so no operator or
//! function needs to know it, and the binder adds its constraints wherever a value enters it.

use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use rustc_hash::FxHashMap;

use super::{Modifier, Type};

/// One version of a type that a user has defined, other than an enum. Equal versions are the same object.
#[derive(Debug)]
pub struct UserType {
    /// Its object identifier.
    pub oid: u32,
    /// Its name, without a schema.
    pub name: String,
    /// What it consists of.
    pub definition: Definition,
    /// The names of its fields, which its values share.
    pub field_names: Arc<[String]>,
    pub(super) array_name: String,
    /// What an array type of it points to.
    pub(super) element: OnceLock<Type>,
}

/// What a [`UserType`] consists of.
#[derive(Clone, Debug, PartialEq)]
pub enum Definition {
    /// `CREATE DOMAIN`
    Domain(Domain),
    /// `CREATE TYPE ... AS (...)`
    Composite(Vec<CompositeField>),
    /// The columns that a table or a view has now.
    Row(Vec<CompositeField>),
    /// `CREATE TYPE ... AS RANGE`
    Range(UserRange),
    /// The multirange type that comes with this range type.
    Multirange(Type),
}

/// A range type. Its bounds stay as they are written, also among integers.
#[derive(Clone, Debug, PartialEq)]
pub struct UserRange {
    /// The type of its bounds, which is built in.
    pub element: Type,
    /// The object identifier of its multirange type.
    pub multirange_oid: u32,
    /// The name of that, without a schema.
    pub multirange_name: String,
    /// Its `subtype_diff`, which only the catalog reads.
    pub difference: Option<String>,
}

/// A type with constraints and a default.
#[derive(Clone, Debug, PartialEq)]
pub struct Domain {
    /// It may be another domain.
    pub base: Type,
    /// The modifier of the base.
    pub modifier: Modifier,
    /// Whether it refuses null.
    pub not_null: bool,
    /// The name of that constraint, unless the domain's name implies it.
    pub not_null_name: Option<String>,
    /// The comment on that constraint.
    pub not_null_comment: Option<String>,
    /// The default of the columns that have none of their own.
    pub default: Option<DomainExpr>,
    /// In the order of their names, which is the order in which they are tested.
    pub checks: Vec<DomainCheck>,
}

/// A CHECK constraint of a domain.
#[derive(Clone, Debug, PartialEq)]
pub struct DomainCheck {
    /// Its object identifier.
    pub oid: u32,
    /// Its name.
    pub name: String,
    /// A condition on `VALUE`.
    pub condition: DomainExpr,
    /// Whether all stored values are known to pass it.
    pub is_valid: bool,
    /// Its comment.
    pub comment: Option<String>,
}

/// An expression that can be bound without a session.
#[derive(Clone, Debug, PartialEq)]
pub struct DomainExpr {
    /// Its SQL text.
    pub text: String,
    /// The names in it of types that are not built in, each with what it stands for.
    pub types: Vec<(Vec<String>, Type)>,
}

impl DomainExpr {
    /// The type that a name in the text stands for.
    pub fn type_named(&self, parts: &[String]) -> Option<Type> {
        self.types
            .iter()
            .find(|(written, _)| written == parts)
            .map(|(_, ty)| *ty)
    }
}

/// A field of a composite type.
#[derive(Clone, Debug, PartialEq)]
pub struct CompositeField {
    /// Its name.
    pub name: String,
    /// As it is declared, so it may be a domain.
    pub ty: Type,
    /// The modifier of that type.
    pub modifier: Modifier,
    /// Its comment.
    pub comment: Option<String>,
}

impl CompositeField {
    /// A field without a comment.
    pub fn new(name: String, (ty, modifier): (Type, Modifier)) -> CompositeField {
        CompositeField {
            name,
            ty,
            modifier,
            comment: None,
        }
    }
}

impl Definition {
    /// The fields, if it is a composite type.
    pub fn fields(&self) -> Option<&[CompositeField]> {
        match self {
            Definition::Composite(fields) | Definition::Row(fields) => Some(fields),
            Definition::Domain(_) | Definition::Range(_) | Definition::Multirange(_) => None,
        }
    }

    /// The types that it names itself.
    pub fn parts_mut(&mut self) -> Vec<&mut Type> {
        match self {
            Definition::Composite(fields) | Definition::Row(fields) => {
                fields.iter_mut().map(|field| &mut field.ty).collect()
            }
            Definition::Range(range) => vec![&mut range.element],
            Definition::Multirange(range) => vec![range],
            Definition::Domain(Domain {
                base,
                default,
                checks,
                ..
            }) => {
                let exprs = checks
                    .iter_mut()
                    .map(|check| &mut check.condition)
                    .chain(default);
                exprs
                    .flat_map(|expr| &mut expr.types)
                    .map(|(_, ty)| ty)
                    .chain([base])
                    .collect()
            }
        }
    }

    /// As [`Definition::parts_mut`].
    pub fn parts(&self) -> Vec<Type> {
        self.clone().parts_mut().into_iter().map(|ty| *ty).collect()
    }
}

/// Types are `Copy`, so each version that the process has seen stays in memory.
static VERSIONS: Mutex<Option<FxHashMap<u32, Vec<&'static UserType>>>> = Mutex::new(None);

impl UserType {
    /// The type with this definition.
    pub fn intern(oid: u32, name: &str, definition: &Definition) -> Type {
        let mut versions = VERSIONS.lock().unwrap_or_else(PoisonError::into_inner);
        let versions = versions.get_or_insert_default().entry(oid).or_default();
        if let Some(known) = versions
            .iter()
            .rfind(|known| known.name == name && known.definition == *definition)
        {
            return Type::User(known);
        }
        let fields = definition.fields().unwrap_or_default();
        let new = Box::leak(Box::new(UserType {
            oid,
            name: name.to_owned(),
            definition: definition.clone(),
            field_names: fields.iter().map(|field| field.name.clone()).collect(),
            array_name: format!("_{name}"),
            element: OnceLock::new(),
        }));
        versions.push(new);
        Type::User(new)
    }
}

impl PartialEq for UserType {
    fn eq(&self, other: &UserType) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for UserType {}

impl Hash for UserType {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.oid.hash(state);
    }
}

impl Type {
    /// The OID of the enum, domain or composite type that this is, or is an array of.
    pub fn defined_oid(self) -> Option<u32> {
        match self.scalar() {
            Type::Enum(of) => Some(of.oid),
            Type::User(of) => Some(of.oid),
            _ => None,
        }
    }

    /// Whether a statement has created this type, or its element.
    pub fn is_defined(self) -> bool {
        self.defined_oid().is_some()
    }

    #[inline]
    pub(crate) fn definition(self) -> Option<&'static Definition> {
        match self {
            Type::User(of) => Some(&of.definition),
            _ => None,
        }
    }

    /// Its definition, if it is a domain.
    pub fn as_domain(self) -> Option<&'static Domain> {
        match self.definition() {
            Some(Definition::Domain(domain)) => Some(domain),
            _ => None,
        }
    }

    /// The domain that it is, or is an array of.
    pub fn scalar_domain(self) -> Option<&'static UserType> {
        match self.scalar() {
            ty @ Type::User(of) => ty.as_domain().map(|_| of),
            _ => None,
        }
    }

    /// Whether its values, their elements or their fields must pass the constraints of a domain.
    pub fn is_constrained(self) -> bool {
        match self.scalar().as_domain() {
            Some(domain) => {
                domain.not_null || !domain.checks.is_empty() || domain.base.is_constrained()
            }
            None => self
                .scalar()
                .fields()
                .is_some_and(|fields| fields.iter().any(|field| field.ty.is_constrained())),
        }
    }

    /// Its fields, if it is a composite type.
    pub fn fields(self) -> Option<&'static [CompositeField]> {
        self.definition()?.fields()
    }

    /// Whether it is a range type of `CREATE TYPE`, or its multirange type.
    pub fn is_user_range(self) -> bool {
        matches!(self, Type::User(of) if matches!(of.definition, Definition::Range(_) | Definition::Multirange(_)))
    }

    /// Whether it is the row type of a relation, or an array of that.
    pub fn is_row_type(self) -> bool {
        matches!(self.scalar().definition(), Some(Definition::Row(_)))
    }

    /// The type of its values: the base of a domain, also within an array. Any other type gives itself.
    pub fn base(self) -> Type {
        self.base_with(Modifier::None).0
    }

    /// The same with the modifier that the values have.
    pub fn base_with(self, modifier: Modifier) -> (Type, Modifier) {
        match self.scalar().as_domain() {
            Some(domain) => self.with_scalar(domain.base).base_with(domain.modifier),
            None => (self, modifier),
        }
    }

    /// The reverse of [`Type::base_with`]: a domain or its array type, if its values have this type.
    pub fn in_domain(
        self,
        modifier: Modifier,
        domain: Option<&'static UserType>,
    ) -> (Type, Modifier) {
        let mut candidates = domain
            .map(Type::User)
            .into_iter()
            .flat_map(|ty| [ty, self.with_scalar(ty)]);
        candidates
            .find(|ty| ty.base() == self)
            .map_or((self, modifier), |ty| (ty, Modifier::None))
    }

    /// Another type, or its array type if this is an array.
    pub fn with_scalar(self, scalar: Type) -> Type {
        self.element()
            .and_then(|_| scalar.array())
            .unwrap_or(scalar)
    }

    /// Whether it is the type with an OID, or is built from that.
    pub fn uses(self, oid: u32) -> bool {
        self.scalar().oid() == oid
            || matches!(self.scalar(), Type::User(of) if of.definition.parts().iter().any(|part| part.uses(oid)))
    }

    /// The same type, built from a new version of one that it uses.
    pub fn with_version(self, new: Type) -> Type {
        self.with_scalar(match self.scalar() {
            own if own.oid() == new.oid() => new,
            Type::User(of) => {
                let mut definition = of.definition.clone();
                for part in definition.parts_mut() {
                    *part = part.with_version(new);
                }
                UserType::intern(of.oid, &of.name, &definition)
            }
            own => own,
        })
    }
}
