//! The functions that the embedding program has given one handle of a database. They are never stored.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use aurora_datum::{Context, Datum, Declared, Result, Type, Volatility};
use parking_lot::RwLock;

use super::{Language, Parameter, ParameterMode, Routine, RoutineKind};
use crate::catalog::{FullName, HostTables, Object, ObjectBody};

pub trait HostCode: Send + Sync + std::fmt::Debug {
    /// Gives one value of type `result` for each list of arguments.
    fn call(&self, rows: &[Vec<Datum>], result: Type, context: &Context) -> Result<Vec<Datum>>;

    /// Whether it is worth collecting rows for it.
    fn takes_batches(&self) -> bool;
}

pub struct HostFunction {
    /// The names and the types.
    pub parameters: Vec<(String, Declared)>,
    /// A call may leave out the parameters after so many.
    pub required: usize,
    pub result: Type,
    pub is_deterministic: bool,
    pub code: Arc<dyn HostCode>,
}

#[derive(Debug, Default)]
pub struct HostFunctions {
    /// A function has one overload for each number of arguments.
    overloads: RwLock<Vec<Arc<Object>>>,
    version: AtomicU32,
    /// The tables that the program has given the same handle.
    pub tables: HostTables,
}

impl HostFunctions {
    /// Changes whenever the functions or the tables do, so that cached plans are made again.
    #[inline]
    pub fn version(&self) -> u32 {
        (self.version.load(Ordering::Acquire)).wrapping_add(self.tables.version())
    }

    pub fn named(&self, name: &str) -> Vec<Arc<Object>> {
        if self.version() == 0 {
            return Vec::new();
        }
        self.overloads
            .read()
            .iter()
            .filter(|of| of.name.name == name)
            .cloned()
            .collect()
    }

    /// Adds, replaces or removes a function. Returns whether there was one of that name.
    pub fn set(&self, name: &str, function: Option<&HostFunction>) -> bool {
        let mut all = self.overloads.write();
        let old = Vec::from_iter(all.extract_if(.., |of| of.name.name == name));
        let oid = u32::MAX - self.version.fetch_add(1, Ordering::AcqRel);
        for routine in function.into_iter().flat_map(HostFunction::overloads) {
            all.push(Arc::new(Object::new(
                oid,
                FullName::new("", "", name),
                ObjectBody::Routine(Arc::new(routine)),
            )));
        }
        // Dropping the old code may run more code of the program.
        drop(all);
        !old.is_empty()
    }
}

impl HostFunction {
    fn overloads(&self) -> impl Iterator<Item = Routine> {
        let parameter = |(name, ty): &(String, Declared)| Parameter {
            name: name.clone(),
            mode: ParameterMode::In,
            ty: *ty,
            default: None,
        };
        (self.required..=self.parameters.len()).map(move |count| Routine {
            parameters: self.parameters[..count].iter().map(parameter).collect(),
            result: Declared::Exact(self.result),
            volatility: if self.is_deterministic {
                Volatility::Stable
            } else {
                Volatility::Volatile
            },
            code: Some(self.code.clone()),
            ..Routine::new(RoutineKind::Function, Language::Host, String::new())
        })
    }
}
