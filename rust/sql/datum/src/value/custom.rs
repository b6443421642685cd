//! The values of the types in [`crate::custom`].

use std::any::Any;
use std::cmp::Ordering;
use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use super::Datum;
use crate::error::Result;
use crate::time::Context;
use crate::types::{Modifier, Type};

/// The operations on a value of a custom type. It must also implement `Ord` and `Hash`, as SQL's order and equality.
pub trait CustomValue: Any + Debug + Send + Sync {
    /// Its type.
    fn ty(&self) -> Type;

    /// Its text. A column stores the text of the default context, so reading that must give an identical value.
    fn text(&self, context: &Context) -> Result<String>;

    /// The text that a cast gives, if that is another.
    fn cast_to_text(&self, context: &Context) -> Result<String> {
        self.text(context)
    }

    /// Appends its binary form. The default is the text.
    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        context.styles.encoding.encode(&self.text(context)?, out)
    }

    /// Appends bytes that compare as the values do. One key may be a prefix of another. Indexes store these bytes, so they
    /// must never change.
    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()>;

    /// The text by which a collation sorts it, if one does.
    fn collated_text(&self) -> Option<&str> {
        None
    }

    /// The start of its sort key, if PostgreSQL's comparisons ignore the rest.
    fn unweighted_key(&self) -> Option<&[u8]> {
        None
    }

    /// The texts from whose hashes PostgreSQL computes that of the value, if it does so.
    fn hashed_parts(&self) -> Option<Vec<&str>> {
        None
    }

    /// What `to_json` gives, unless that is its text as a string.
    fn to_json(&self) -> Option<Result<Datum>> {
        None
    }

    /// The memory that it points to.
    fn heap_bytes(&self) -> usize {
        0
    }

    /// The value fitted to a length or a precision, if that changes it.
    fn fit(&self, _modifier: Modifier, _is_explicit: bool) -> Result<Option<Datum>> {
        Ok(None)
    }
}

/// `Ord` and `Hash` in a form that a trait object can have.
trait Ordered: CustomValue {
    fn compare(&self, other: &dyn CustomValue) -> Ordering;
    fn hash_to(&self, state: &mut dyn Hasher);
}

impl<T: CustomValue + Ord + Hash> Ordered for T {
    fn compare(&self, other: &dyn CustomValue) -> Ordering {
        match (other as &dyn Any).downcast_ref::<T>() {
            Some(other) => Ord::cmp(self, other),
            None => self.ty().oid().cmp(&other.ty().oid()),
        }
    }

    fn hash_to(&self, mut state: &mut dyn Hasher) {
        self.hash(&mut state);
    }
}

/// A value of any custom type.
#[derive(Clone, Debug)]
pub struct Custom(Arc<dyn Ordered>);

impl Custom {
    pub(super) fn compare(&self, other: &Custom) -> Ordering {
        self.0.compare(&**other)
    }

    pub(super) fn hash_to(&self, state: &mut dyn Hasher) {
        self.0.hash_to(state);
    }
}

impl Deref for Custom {
    type Target = dyn CustomValue;

    fn deref(&self) -> &dyn CustomValue {
        &*self.0
    }
}

impl Datum {
    /// A value of a custom type.
    pub fn custom(value: impl CustomValue + Ord + Hash) -> Datum {
        Datum::Custom(Custom(Arc::new(value)))
    }

    /// The contents, if this is a custom value that `T` represents.
    pub fn downcast<T: CustomValue>(&self) -> Option<&T> {
        match self {
            Datum::Custom(value) => (&**value as &dyn Any).downcast_ref(),
            _ => None,
        }
    }

    /// The contents of a custom value whose type is known.
    pub(crate) fn get<T: CustomValue>(&self) -> &T {
        self.downcast().unwrap_or_else(|| self.mistyped())
    }
}
