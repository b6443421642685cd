//! The trees through which a scan can read its table: which ranges of each cover its rows, and in which order.

use std::sync::Arc;

use aurora_datum::Type;
use aurora_engine::{Index, IndexSource};
use aurora_page::DataType;
use aurora_scan::expr::{ColumnName, Expr as Stored, Function};
use aurora_sql_catalog::{SqlTable, TextPart};
use aurora_sql_plan::stored::KeyForm;
use aurora_sql_plan::{Comparison, Expr, ExprKind, Range, Reordered, Restriction, Scan, SortKey};

use crate::optimize::scans::facts::{Fact, Subject, is_own, subject_of};
use crate::optimize::scans::implied::ordered_enum;

/// A part of a tree's key.
struct Part {
    subject: Subject,
    /// If it holds only the first characters of a text, the whole text or its collation key.
    whole: Option<Subject>,
    /// If it holds the keys of a value, that value and how they are made.
    keyed: Option<(Subject, KeyForm)>,
    stored: DataType,
    /// Whether its stored values sort as SQL's do.
    is_ordered: bool,
    descending: bool,
    nullable: bool,
}

/// The primary key or an index.
pub(in crate::optimize) struct Path {
    pub index: Option<Arc<Index>>,
    /// The first parts of its key, as far as they can be searched. The primary key follows the parts of an index.
    parts: Vec<Part>,
    /// Whether those are all.
    is_whole: bool,
    /// The number of parts whose values leave at most one row.
    unique_parts: usize,
}

/// A range, and the facts that it comes from: one for each point, then one for each bound.
pub(in crate::optimize) struct Found<'f> {
    pub range: Range,
    pub facts: Vec<&'f Fact>,
}

/// How a path gives the order of some keys.
#[derive(Clone, Default)]
pub(in crate::optimize) struct Order {
    /// The number of keys that it gives.
    pub sorted: usize,
    /// `None` if they are constant, and else whether the tree must be read backwards.
    pub reverse: Option<bool>,
    pub reordered: Vec<Reordered>,
}

/// For each part of a tree's key, the position of the table's column that it holds as it is, if it does.
pub(in crate::optimize) fn key_columns(
    table: &SqlTable,
    index: Option<&Index>,
) -> Vec<Option<usize>> {
    let own = index
        .into_iter()
        .flat_map(Index::parts)
        .map(|(source, _)| match source {
            IndexSource::Column(position) => Some(usize::from(*position)),
            IndexSource::Expr(_) => None,
        });
    let mut columns: Vec<_> = own.collect();
    for position in table.key() {
        if !columns.contains(&Some(position)) {
            columns.push(Some(position));
        }
    }
    columns
}

impl Part {
    /// Whether the stored values are equal where the values of an expression of this type are.
    fn holds(&self, subject: &Subject, ty: Type) -> bool {
        let is_number =
            self.stored.int_range().is_some() || matches!(self.stored, DataType::Decimal { .. });
        self.subject == *subject
            && match (subject, ty, self.stored) {
                (Subject::Column(_), ..) => true,
                (_, Type::Int2 | Type::Int4 | Type::Int8 | Type::Numeric, _) => is_number,
                (_, Type::Text | Type::Varchar, DataType::Text)
                | (_, Type::Bytea, DataType::Bytes)
                | (_, Type::Bool, DataType::Bool)
                | (_, Type::Date, DataType::Date)
                | (_, Type::Uuid, DataType::Uuid)
                | (_, Type::Time, DataType::Time)
                | (_, Type::Float8, DataType::Float64)
                | (_, Type::Timestamp, DataType::Timestamp { zoned: false })
                | (_, Type::TimestampTz, DataType::Timestamp { zoned: true }) => true,
                _ => false,
            }
    }

    fn has(&self, fact: &Fact) -> bool {
        self.holds(&fact.subject, fact.expr.ty)
            || self.key_form(&fact.subject, fact.expr.ty).is_some()
    }

    /// How it makes its keys, if it holds those of a subject.
    fn key_form(&self, subject: &Subject, ty: Type) -> Option<&KeyForm> {
        let (own, form) = self.keyed.as_ref()?;
        (own == subject && form.takes(ty)).then_some(form)
    }

    /// Whether it holds a subject, or keys that sort as that does.
    fn follows(&self, subject: &Subject, ty: Type) -> bool {
        self.holds(subject, ty)
            || self
                .key_form(subject, ty)
                .is_some_and(|form| form.rule.is_plain())
    }

    /// What a fact that it has says about its stored values.
    fn restriction(&self, fact: &Fact) -> Restriction {
        match (
            self.key_form(&fact.subject, fact.expr.ty),
            fact.restriction.clone(),
        ) {
            (Some(form), Restriction::Compare(how, value)) => {
                Restriction::Compare(how, form.rule.key(value))
            }
            (Some(form), Restriction::Same(value)) => Restriction::Same(form.rule.key(value)),
            (Some(form), Restriction::Any(array)) => Restriction::Any(form.rule.keys(array)),
            (_, same) => same,
        }
    }

    fn point<'f>(&self, facts: &[&'f Fact]) -> Option<(&'f Fact, Restriction)> {
        let own = || facts.iter().copied().filter(|fact| self.has(fact));
        let single = own().find(|fact| fact.restriction.is_single());
        let list = || own().find(|fact| matches!(fact.restriction, Restriction::Any(_)));
        if let Some(fact) = single.or_else(list) {
            return Some((fact, self.restriction(fact)));
        }
        let whole = self.whole.as_ref()?;
        let mut others = facts.iter().filter(|fact| fact.subject == *whole);
        others.find_map(|fact| Some((*fact, point_for_prefix(fact)?)))
    }

    fn is_bounded_by(&self, fact: &Fact) -> bool {
        match fact.restriction {
            Restriction::Compare(..) => {
                self.is_ordered && self.follows(&fact.subject, fact.expr.ty)
            }
            Restriction::NotNull => self.nullable && self.has(fact),
            Restriction::StartsWith(_) => {
                let is_text = match &self.subject {
                    Subject::Computed(Stored::Call(Function::CollationKey, text)) => {
                        self.whole.is_some() || matches!(**text, [Stored::Column(_), ..])
                    }
                    _ => self.stored == DataType::Text && self.is_ordered,
                };
                is_text && (self.has(fact) || self.whole.as_ref() == Some(&fact.subject))
            }
            _ => false,
        }
    }
}

/// What a fact about a whole text says about its first characters.
fn point_for_prefix(fact: &Fact) -> Option<Restriction> {
    let text = |value: &Expr| match fact.subject {
        Subject::Column(_) => Some(value.clone()),
        Subject::Computed(_) => value.collated().cloned(),
    };
    let texts = match &fact.restriction {
        Restriction::Same(null) if *null == Expr::null(null.ty) => {
            return Some(fact.restriction.clone());
        }
        Restriction::Compare(Comparison::Eq, value) => text(value)?,
        Restriction::Any(array) => match &array.kind {
            ExprKind::Array(items) => {
                let texts = items.iter().map(text).collect::<Option<_>>()?;
                Expr::new(ExprKind::Array(texts), Type::Array(&Type::Text))
            }
            _ => text(array)?,
        },
        _ => return None,
    };
    Some(Restriction::Whole(texts))
}

impl Path {
    pub fn new(table: &SqlTable, index: Option<&Arc<Index>>) -> Path {
        let schema = &index.map_or(table.table(), |index| &index.tree).schema;
        let part = |(place, position): (usize, Option<usize>)| {
            let key = schema.key()[place];
            let (subject, whole, is_ordered) = match position {
                Some(position) => {
                    let column =
                        Some(&table.columns[position]).filter(|column| column.is_searchable())?;
                    (Subject::Column(position), None, column.is_native())
                }
                None => {
                    let source = index?.parts().nth(place)?.0;
                    let IndexSource::Expr(bound) = source else {
                        return None;
                    };
                    let cut = TextPart::of(source).filter(|part| part.chars.is_some());
                    let whole = cut.and_then(|part| whole_text(table, part));
                    (Subject::Computed(bound.expr().clone()), whole, true)
                }
            };
            Some(Part {
                keyed: keyed_value(table, &subject),
                subject,
                whole,
                stored: schema.key_column(key).data_type,
                is_ordered,
                descending: key.descending,
                nullable: schema.key_column(key).nullable,
            })
        };
        let columns = key_columns(table, index.map(Arc::as_ref));
        let parts: Vec<_> = columns.into_iter().enumerate().map_while(part).collect();
        Path {
            is_whole: parts.len() == schema.key().len(),
            unique_parts: match index {
                Some(index) if index.def.unique => index.def.parts.len(),
                _ => schema.key().len(),
            },
            index: index.cloned(),
            parts,
        }
    }

    /// The narrowest range that covers the rows for which all facts hold.
    pub fn range<'f>(&self, facts: &[&'f Fact]) -> Found<'f> {
        let (mut range, mut used) = (Range::default(), Vec::new());
        for part in &self.parts {
            if let Some((fact, point)) = part.point(facts) {
                range.points.push(point);
                used.push(fact);
                continue;
            }
            for fact in facts.iter().filter(|fact| part.is_bounded_by(fact)) {
                range.bounds.push(part.restriction(fact));
                used.push(*fact);
            }
            break;
        }
        Found { range, facts: used }
    }

    pub fn is_partial(&self) -> bool {
        self.index.as_ref().is_some_and(|of| of.filter().is_some())
    }

    /// Adds the other facts about the points of a range. `a IN (1, 2) AND a > 1` then reads only the entries of 2.
    pub fn add_filters(&self, found: &mut Found<'_>, facts: &[&Fact]) {
        for (place, part) in self.parts[..found.range.points.len()].iter().enumerate() {
            for &fact in facts {
                let applies = match fact.restriction {
                    _ if std::ptr::eq(fact, found.facts[place]) => false,
                    Restriction::Compare(Comparison::Eq, _)
                    | Restriction::Same(_)
                    | Restriction::Any(_) => part.has(fact),
                    Restriction::Compare(..) => part.is_bounded_by(fact),
                    _ => false,
                };
                if applies {
                    found.range.filters.push((place, part.restriction(fact)));
                }
            }
        }
    }

    /// Whether a range has at most one row for each of its combinations of values. A unique index can have many nulls.
    pub fn is_unique(&self, range: &Range) -> bool {
        let may_find_many = |(point, part): (&Restriction, &Part)| match point {
            Restriction::Same(value) => part.nullable && !value.is_non_null_constant(),
            _ => false,
        };
        range.points.len() >= self.unique_parts
            && !range.points.iter().zip(&self.parts).any(may_find_many)
    }

    /// How far the rows for which all facts hold come in the order of some keys. Many rows are equal in the first
    /// `tied_keys` of them.
    pub fn order(&self, scan: &Scan, facts: &[Fact], keys: &[SortKey], tied_keys: usize) -> Order {
        let constants = || facts.iter().filter(|fact| fact.restriction.is_single());
        let parts = self.parts.iter().enumerate();
        let mut varying = parts.filter(|(_, part)| !constants().any(|fact| part.has(fact)));
        let mut order = Order::default();
        for (position, key) in keys.iter().enumerate() {
            let subject = subject_of(scan, ordered_enum(scan, &key.value).unwrap_or(&key.value));
            if key.value.is_standalone()
                || constants().any(|fact| Some(&fact.subject) == subject.as_ref())
            {
                // A constant key splits no ties, so it counts only with the keys after it.
                if position + 1 == keys.len() {
                    order.sorted = keys.len();
                }
                continue;
            }
            let Some((place, part)) = varying.next() else {
                // No two rows tie in a whole key.
                if self.is_whole && keys[position..].iter().all(|key| is_own(scan, &key.value)) {
                    order.sorted = keys.len();
                }
                break;
            };
            let backwards = key.descending != part.descending;
            let is_next = subject.is_some_and(|subject| part.follows(&subject, key.value.ty));
            let labels = match (&part.subject, key.value.ty) {
                (Subject::Column(_), Type::Enum(labels)) => Some(labels),
                _ => None,
            };
            if !is_next || !part.is_ordered && labels.is_none() || order.reverse == Some(!backwards)
            {
                break;
            }
            let excludes_null =
                |fact: &Fact| part.has(fact) && !matches!(fact.restriction, Restriction::Same(_));
            // The engine sorts null as the smallest value.
            let moves_nulls = part.nullable
                && key.nulls_first == key.descending
                && !facts.iter().any(excludes_null);
            if moves_nulls || labels.is_some() {
                // The scan seeks several times for each value of the keys before, so a few ties are better sorted.
                if order.reverse.is_some() && position > tied_keys {
                    break;
                }
                order.reordered.push(Reordered {
                    place,
                    moves_nulls,
                    labels,
                });
            }
            (order.sorted, order.reverse) = (position + 1, Some(backwards));
        }
        order
    }
}

pub(in crate::optimize) fn keyed_value(
    table: &SqlTable,
    part: &Subject,
) -> Option<(Subject, KeyForm)> {
    let Subject::Computed(part) = part else {
        return None;
    };
    Subject::of(table, part.as_key()?.1.clone()).zip(KeyForm::of(part))
}

/// What a query compares in place of a part that has only the first characters of a column.
fn whole_text(table: &SqlTable, part: TextPart) -> Option<Subject> {
    let id = table.table().schema.columns()[part.column].id;
    let column = Stored::Column(ColumnName::Id(id));
    table.columns[part.column]
        .is_native()
        .then(|| match part.order {
            Some(order) => Subject::Computed(order.key_of(column)),
            None => Subject::Column(part.column),
        })
}
