//! Marks: named situations in the product's code, for which the simulator's scripts wait.
//!
//! A script injects a fault when a run reaches a mark, and fails if the run never does. Without the feature `planted`
//! a mark and its condition compile to nothing. `grep -rn 'mark!' rust` lists them.

#[cfg(feature = "planted")]
use std::cell::RefCell;

/// Notes that the code has reached a situation. Removing the line changes nothing in the product.
///
/// - `mark!("a fence is refused");`
/// - `mark!("a fence is refused", id);` also names the node, by its `NodeId`.
/// - `mark!("a fence is refused" if epoch > 1, id);` has a condition, which only a scripted run evaluates.
#[macro_export]
macro_rules! mark {
    ($name:literal $(if $condition:expr)? $(, $node:expr)?) => {
        if $crate::mark::is_recording() $(&& $condition)? {
            $crate::mark::reach($name, None$(.or(Some($node.0)))?);
        }
    };
}

/// A mark's name, and the number of its node.
#[cfg(feature = "planted")]
pub type Reached = (&'static str, Option<u16>);

#[cfg(feature = "planted")]
thread_local! {
    static REACHED: RefCell<Option<Vec<Reached>>> = const { RefCell::new(None) };
}

/// Starts or stops recording the marks of this thread.
#[cfg(feature = "planted")]
pub fn record(is_on: bool) {
    REACHED.set(is_on.then(Vec::new));
}

/// The marks that this thread has reached since the last call.
#[cfg(feature = "planted")]
pub fn take() -> Vec<Reached> {
    REACHED.with_borrow_mut(|reached| reached.as_mut().map(std::mem::take).unwrap_or_default())
}

/// Whether this thread records marks: never, in a build without the feature `planted`.
#[inline(always)]
pub fn is_recording() -> bool {
    #[cfg(feature = "planted")]
    return REACHED.with_borrow(Option::is_some);
    #[cfg(not(feature = "planted"))]
    false
}

/// Records a mark. [`mark!`](crate::mark!) calls this.
#[cfg_attr(not(feature = "planted"), expect(unused_variables))]
pub fn reach(name: &'static str, node: Option<u16>) {
    #[cfg(feature = "planted")]
    REACHED.with_borrow_mut(|reached| reached.iter_mut().for_each(|all| all.push((name, node))));
}
