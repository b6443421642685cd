//! What lets an operator that runs for many outer rows find its rows in a hash table.

use aurora_datum::Type;
use aurora_sql_syntax::recurse;

use crate::plan::{Comparison, Expr, ExprKind, Plan, Quantifier, SlotSet};

/// Each search needs an index of all rows.
const SEARCHES_MAX: usize = 8;

/// The part of a correlated scan that is the same in every run.
#[derive(Clone, Debug, PartialEq)]
pub struct Rescan {
    /// The scan without the conditions in `tested`.
    pub rows: Plan,
    /// The positions of the scan's conditions that each run tests on those rows.
    pub tested: Vec<usize>,
    /// The expected number of rows in the table.
    pub table_rows: f64,
    /// Whether each run reads all those rows. Otherwise its ranges depend on the outer row, as for `id < outer.id`.
    pub has_fixed_ranges: bool,
}

/// What a run wants of a key. The expressions read only the outer row.
#[derive(Clone, Copy)]
pub enum Wanted<'e> {
    Equal(&'e Expr),
    /// As an equality, but null finds null.
    Same(&'e Expr),
    /// Any element of this array.
    Element(&'e Expr),
    /// The key is an array, which must have this element.
    Holding(&'e Expr),
    /// The key is a condition, which must hold.
    True,
}

/// One search of a hash table.
///
/// `g.home = t.id OR g.away = t.id` needs two. So does `a.code = b.code OR a.code IS NULL AND b.code IS NULL`. If `b` is
/// the outer row, the second of those has the key `a.code IS NULL` and the guard `b.code IS NULL`.
#[derive(Clone)]
pub struct KeySearch<'e> {
    /// At most one of them wants an element, and an array is the only key. Without keys, it finds all rows.
    pub keys: Vec<(&'e Expr, Wanted<'e>)>,
    /// Conditions on the outer row. It finds no row unless they hold.
    pub guards: Vec<&'e Expr>,
}

impl<'e> KeySearch<'e> {
    /// Searches that together find every row which meets the conditions, and perhaps others. `own` has the slots of those
    /// rows. The result is empty if no condition compares a key with the outer row.
    pub fn covering(conditions: impl IntoIterator<Item = &'e Expr>, own: &SlotSet) -> Vec<Self> {
        let each = conditions.into_iter().map(|of| Self::of(of, own));
        let (single, several): (Vec<_>, Vec<_>) = each
            .filter(|of| of.iter().any(Self::compares))
            .partition(|of| of.len() == 1);
        // One index takes less time and memory than several.
        let chosen = if single.is_empty() { several } else { single };
        Self::of_all(chosen.into_iter())
    }

    fn compares(&self) -> bool {
        (self.keys.iter()).any(|(_, wanted)| !matches!(wanted, Wanted::True))
    }

    fn wants_element(&self) -> bool {
        (self.keys.iter()).any(|(_, wanted)| matches!(wanted, Wanted::Element(_)))
    }

    /// Whether its key is an array, whose elements the index must have.
    pub fn has_array_key(&self) -> bool {
        matches!(self.keys[..], [(_, Wanted::Holding(_))])
    }

    /// Whether one search can do the work of both.
    fn fits_with(&self, other: &Self) -> bool {
        self.keys.is_empty()
            || other.keys.is_empty()
            || !(self.has_array_key()
                || other.has_array_key()
                || self.wants_element() && other.wants_element())
    }

    /// The searches for the rows that meet several conditions. It ignores a condition whose searches do not fit in.
    fn of_all(conditions: impl Iterator<Item = Vec<Self>>) -> Vec<Self> {
        conditions.fold(Vec::new(), |all, more| {
            if all.is_empty() {
                return more;
            }
            let pairs = all.iter().flat_map(|a| more.iter().map(move |b| (a, b)));
            if !(1..=SEARCHES_MAX).contains(&(all.len() * more.len()))
                || !pairs.clone().all(|(a, b)| a.fits_with(b))
            {
                // An array takes the most memory, and its elements are often few and common.
                let prefers_more = !more.is_empty() && all.iter().any(Self::has_array_key);
                return if prefers_more && more.iter().all(Self::compares) {
                    more
                } else {
                    all
                };
            }
            Vec::from_iter(pairs.map(|(a, b)| KeySearch {
                keys: [&a.keys[..], &b.keys].concat(),
                guards: [&a.guards[..], &b.guards].concat(),
            }))
        })
    }

    /// The searches for the rows that meet any of several conditions.
    fn of_any(conditions: impl Iterator<Item = Vec<Self>>) -> Vec<Self> {
        let mut all = Vec::new();
        for more in conditions {
            if more.is_empty() || all.len() + more.len() > SEARCHES_MAX {
                return Vec::new();
            }
            all.extend(more);
        }
        all
    }

    /// The result is empty if only a test of each row can find those that meet the condition.
    fn of(condition: &'e Expr, own: &SlotSet) -> Vec<Self> {
        let is_plain =
            |expr: &Expr| !expr.has_subquery() && !expr.has_routine() && !expr.is_volatile();
        let is_outer = |expr: &Expr| expr.slots().is_disjoint(own) && is_plain(expr);
        let is_own = |expr: &Expr| expr.slots().is_subset(own) && is_plain(expr);
        let search = |keys, guards| vec![KeySearch { keys, guards }];
        let keyed = |key: &'e Expr, value: &'e Expr, wanted: fn(&'e Expr) -> Wanted<'e>| {
            (is_own(key) && is_outer(value)).then(|| search(vec![(key, wanted(value))], Vec::new()))
        };
        let either = |a: &'e Expr, b: &'e Expr, wanted: fn(&'e Expr) -> Wanted<'e>| {
            (keyed(a, b, wanted).or_else(|| keyed(b, a, wanted))).unwrap_or_default()
        };
        let of_part = |part: &'e Expr| recurse(|| Self::of(part, own));
        match &condition.kind {
            _ if condition.ty != Type::Bool => Vec::new(),
            _ if is_outer(condition) => search(Vec::new(), vec![condition]),
            _ if is_own(condition) => search(vec![(condition, Wanted::True)], Vec::new()),
            ExprKind::And(parts) => Self::of_all(parts.iter().map(of_part)),
            ExprKind::Or(parts) => Self::of_any(parts.iter().map(of_part)),
            ExprKind::Compare(Comparison::Eq, a, b) => either(a, b, Wanted::Equal),
            ExprKind::Same(a, b) => either(a, b, Wanted::Same),
            ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, value, array) => {
                let searches = keyed(value, array, Wanted::Element);
                let searches = searches.or_else(|| match array.as_list() {
                    Some(items) => {
                        let each = items.iter().map(|item| either(value, item, Wanted::Equal));
                        Some(Self::of_any(each))
                    }
                    None => keyed(array, value, Wanted::Holding),
                });
                searches.unwrap_or_default()
            }
            _ => Vec::new(),
        }
    }
}

impl Expr {
    /// Whether its value follows from the slots alone, however often and in whatever order it is computed.
    pub fn depends_only_on_slots(&self) -> bool {
        !self.is_volatile()
            && !self.reads_user_variable()
            && !self.contains(&Expr::is_xmin)
            && !self.has_operator(&|plan| matches!(plan, Plan::Lock { .. }))
    }
}
