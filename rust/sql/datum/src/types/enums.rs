//! Enum types, and the values that are a number with a name.

use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use rustc_hash::FxHashMap;

use super::Type;

/// A number that is shown as text: a label of an enum with its rank, or the name of an object with its OID.
#[derive(Debug)]
pub struct Label {
    /// What it compares by.
    pub number: i64,
    /// What it is shown as.
    pub text: String,
}

/// One version of an enum type. Equal versions are the same object.
#[derive(Debug)]
pub struct EnumType {
    /// Its object identifier.
    pub oid: u32,
    /// Its name, without a schema.
    pub name: String,
    /// Its values in order.
    pub labels: Vec<Arc<Label>>,
    pub(crate) array_name: String,
    /// What an array type of it points to.
    pub(crate) element: OnceLock<Type>,
}

/// An array type's OID is its element's plus this. Those of enums are below it.
pub(crate) const ARRAY_OID_OFFSET: u32 = 1 << 27;

/// Types are `Copy`, so each version that the process has seen stays in memory.
static VERSIONS: Mutex<Option<FxHashMap<u32, Vec<&'static EnumType>>>> = Mutex::new(None);

impl EnumType {
    /// The type with these labels.
    pub fn intern(oid: u32, name: &str, labels: &[String]) -> &'static EnumType {
        let mut versions = VERSIONS.lock().unwrap_or_else(PoisonError::into_inner);
        let versions = versions.get_or_insert_default().entry(oid).or_default();
        let is_same = |known: &&&EnumType| known.name == name && known.texts().eq(labels);
        if let Some(known) = versions.iter().rfind(is_same) {
            return known;
        }
        let label = |(number, text): (i64, &String)| {
            Arc::new(Label {
                number,
                text: text.clone(),
            })
        };
        let new = Box::leak(Box::new(EnumType {
            oid,
            name: name.to_owned(),
            labels: (1..).zip(labels).map(label).collect(),
            array_name: format!("_{name}"),
            element: OnceLock::new(),
        }));
        versions.push(new);
        new
    }

    /// The OID of the enum, given its own or that of its array type.
    pub fn element_oid(oid: u32) -> u32 {
        oid.checked_sub(ARRAY_OID_OFFSET).unwrap_or(oid)
    }

    /// Its labels in order.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        self.labels.iter().map(|label| &label.text)
    }
}

impl PartialEq for EnumType {
    fn eq(&self, other: &EnumType) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for EnumType {}

impl Hash for EnumType {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.oid.hash(state);
    }
}
