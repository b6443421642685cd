//! What is known about the values of stored columns, and what follows for groups and for the keys of joins.

use aurora_datum::{Datum, Result, Type};
use aurora_page::ObjectId;
use aurora_sql_plan::{Expr, ExprKind, Plan, Scan, Slot};

use crate::optimize::Optimizer;
use crate::optimize::estimates::estimate::{LIST_LENGTH, TABLE_ROWS_MIN};
use crate::optimize::estimates::frequencies::Frequencies;

/// The assumed number of distinct values of a column without statistics.
pub(in crate::optimize) const DISTINCT_DEFAULT: f64 = 50.0;
/// The counts of ANALYZE are used until the table has grown or shrunk by this factor.
const ANALYZED_FACTOR_MAX: f64 = 1.5;

#[derive(Clone)]
pub(in crate::optimize) struct ColumnEstimate {
    /// The table that it is about. Partitions share their slots.
    table: Option<ObjectId>,
    /// The first slot of its scan, which tells two scans of one table apart.
    scan: Slot,
    table_rows: f64,
    distinct: Option<f64>,
    frequencies: Option<Frequencies>,
    /// Whether it is one of several columns of the primary key.
    is_key_part: bool,
}

/// About the most values that the form of a computed key allows, such as 12 for a month.
fn possible_values(key: &Expr) -> Option<f64> {
    match &key.kind {
        ExprKind::Slot(_) => None,
        _ if key.ty == Type::Bool => Some(2.0),
        ExprKind::Cast(of) => possible_values(of),
        ExprKind::Case(parts) => {
            let (otherwise, branches) = parts.split_last()?;
            let results = branches.iter().skip(1).step_by(2).chain([otherwise]);
            results
                .map(|result| matches!(result.kind, ExprKind::Constant(_)).then_some(1.0))
                .sum()
        }
        ExprKind::Call(function, arguments) => {
            let [first, second] = &arguments[..] else {
                return None;
            };
            match (function.name, &first.kind, &second.kind) {
                (
                    "%" | "mod" | "mysql__mod_integer",
                    _,
                    ExprKind::Constant(Datum::Int(divisor)),
                ) => Some((*divisor as f64).abs().max(1.0)),
                ("extract" | "date_part", ExprKind::Constant(Datum::Text(field)), _) => {
                    match &**field {
                        "quarter" => Some(4.0),
                        "dow" | "isodow" => Some(7.0),
                        "month" => Some(12.0),
                        "hour" => Some(24.0),
                        "day" => Some(31.0),
                        _ => None,
                    }
                }
                _ => None,
            }
        }
        _ => None,
    }
}

impl Optimizer<'_> {
    /// Notes what is known about the columns of a union of partitions.
    pub(in crate::optimize) fn note_partitions(&mut self, union: &Plan) -> Result<()> {
        /// A column with more distinct values than this share of a partition's rows is assumed to have others in each partition.
        const OWN_VALUES_SHARE: f64 = 0.5;
        let (mut scans, mut rows, mut largest) = (Vec::new(), 0.0, None::<(f64, &Scan)>);
        union.walk(&mut |plan| {
            if let Plan::Scan(scan) = plan {
                scans.push(&**scan);
            }
        });
        if self.is_simple {
            return Ok(());
        }
        for scan in scans {
            let own = self.table_size(scan)?;
            rows += own;
            largest = largest
                .filter(|(most, _)| *most >= own)
                .or(Some((own, scan)));
        }
        let Some((_, scan)) = largest else {
            return Ok(());
        };
        let own = self.table_rows(scan)?;
        let rows = own.max(rows);
        for (_, slot) in &scan.columns {
            if let Some(column) = self.columns.get_mut(slot) {
                (column.table, column.table_rows) = (None, rows);
                column.distinct = column.distinct.map(|count| {
                    if count > own * OWN_VALUES_SHARE {
                        count * rows / own
                    } else {
                        count
                    }
                });
            }
        }
        Ok(())
    }

    /// Notes what is known about the columns of a scan. Returns the rows of its table.
    pub(in crate::optimize) fn table_rows(&mut self, scan: &Scan) -> Result<f64> {
        if let Some(known) = scan
            .columns
            .first()
            .and_then(|(_, slot)| self.columns.get(slot))
            .filter(|known| known.table == Some(scan.table.table().id))
        {
            return Ok(known.table_rows);
        }
        let rows = self.table_size(scan)?;
        let sample = match rows > TABLE_ROWS_MIN {
            true => self.sample(scan)?,
            false => None,
        };
        // A sample has read more pages than that estimate.
        let rows = sample.as_ref().map_or(rows, |sample| sample.rows);
        let table_rows = rows.max(TABLE_ROWS_MIN);
        let (table, key) = (scan.table.table(), scan.table.key());
        for (position, slot) in &scan.columns {
            let id = table.schema.columns()[*position].id;
            let is_unique = key == [*position]
                || table.indexes.iter().any(|index| {
                    index.def.unique && matches!(&index.def.parts[..], [part] if part.is_column(id))
                });
            let analyzed = table.definition.statistics.iter().filter(|analyzed| {
                let factor = rows / analyzed.rows as f64;
                factor.max(factor.recip()) <= ANALYZED_FACTOR_MAX
            });
            let frequencies = (sample.as_ref()).map(|of| of.columns[*position].frequencies.clone());
            let counted = analyzed
                .flat_map(|analyzed| &analyzed.columns)
                .find(|column| column.column == id)
                .map(|column| column.distinct.max(1) as f64)
                .or_else(|| Some(frequencies.as_ref()?.values.min(rows)));
            let distinct = if is_unique { Some(table_rows) } else { counted };
            self.columns.insert(
                *slot,
                ColumnEstimate {
                    table: Some(table.id),
                    scan: scan.columns[0].1,
                    table_rows,
                    distinct,
                    frequencies,
                    is_key_part: key.contains(position),
                },
            );
        }
        Ok(table_rows)
    }

    /// The number of groups that rows form by some keys.
    pub(in crate::optimize) fn groups<'e>(
        &self,
        rows: f64,
        keys: impl IntoIterator<Item = &'e Expr>,
    ) -> f64 {
        // The columns of one table have no more combinations than it has rows.
        let (mut groups, mut tables) = (1.0, Vec::<(Slot, f64)>::new());
        for key in keys {
            let values = match self.frequencies(key).filter(Frequencies::is_skewed) {
                Some(frequencies) => frequencies.values_among(rows),
                None => possible_values(key)
                    .into_iter()
                    .fold(self.distinct(key), f64::min),
            };
            let Some(column) = self.column(key) else {
                groups *= values;
                continue;
            };
            match tables.iter_mut().find(|(scan, _)| *scan == column.scan) {
                Some((_, known)) => *known = (*known * values).min(column.table_rows),
                None => tables.push((column.scan, values)),
            }
        }
        rows.min(groups * tables.iter().map(|(_, values)| values).product::<f64>())
    }

    /// Notes that slots are copies of the columns that they are computed from, where that is so.
    pub(in crate::optimize) fn note_copies(&mut self, columns: &[(Slot, Expr)]) {
        for (slot, value) in columns {
            if let Some(column) = self.column(value).cloned() {
                self.columns.insert(*slot, column);
            }
        }
    }

    /// Notes that rows are grouped by some slots, whose common values are then no longer common.
    pub(in crate::optimize) fn note_grouped(&mut self, slots: impl IntoIterator<Item = Slot>) {
        for slot in slots {
            if let Some(column) = self.columns.get_mut(&slot) {
                column.frequencies = None;
            }
        }
    }

    /// The distinct values of an expression that is a stored column.
    pub(in crate::optimize) fn column_distinct(&self, expr: &Expr) -> Option<f64> {
        self.column(expr).map(|_| self.distinct(expr))
    }

    /// The rows of the table and the distinct values of an expression that is a stored column.
    pub(in crate::optimize) fn column_size(&self, expr: &Expr) -> Option<(f64, f64)> {
        Some((self.column(expr)?.table_rows, self.distinct(expr)))
    }

    /// The frequencies of an expression that is a sampled column.
    pub(in crate::optimize) fn frequencies(&self, expr: &Expr) -> Option<Frequencies> {
        let column = self.columns.get(&expr.as_slot()?)?;
        Some(Frequencies {
            values: column.distinct?,
            ..column.frequencies.clone()?
        })
    }

    fn column(&self, expr: &Expr) -> Option<&ColumnEstimate> {
        // This cast keeps all values apart. MySQL's `BIGINT UNSIGNED` needs it to meet an auto-increment key.
        let slot = match &expr.kind {
            ExprKind::Cast(of) if of.ty.is_integer() && expr.ty == Type::Numeric => of.as_slot(),
            _ => expr.as_slot(),
        };
        self.columns.get(&slot?)
    }

    pub(in crate::optimize) fn distinct(&self, expr: &Expr) -> f64 {
        let column = match &expr.kind {
            ExprKind::Call(function, text)
                if matches!(
                    function.name,
                    "lower" | "upper" | "mysql__lower_in" | "mysql__upper_in" | "collation_key"
                ) =>
            {
                &text[0]
            }
            _ => expr,
        };
        match self.column(column) {
            Some(ColumnEstimate {
                distinct: Some(distinct),
                ..
            }) => *distinct,
            Some(ColumnEstimate {
                table_rows,
                is_key_part: true,
                ..
            }) => table_rows / LIST_LENGTH,
            _ => DISTINCT_DEFAULT,
        }
    }

    /// The number of distinct values that the keys of a join have, of which each pair of rows matches one.
    pub(in crate::optimize) fn join_values(
        &self,
        keys: &[(&Expr, &Expr)],
        rows: (f64, f64),
    ) -> f64 {
        let (mut values, mut most) = (1.0, 1.0_f64);
        for (position, (left, right)) in keys.iter().enumerate() {
            // Two keys with a common side are, as a rule, one key that is stated twice.
            if keys[..position]
                .iter()
                .any(|(a, b)| a == left || b == right)
            {
                continue;
            }
            let column = |key: &Expr| self.column(key.collated().unwrap_or(key));
            let sides = [(column(left), rows.0), (column(right), rows.1)];
            let table_rows =
                sides.map(|(column, rows)| column.map_or(rows, |column| column.table_rows));
            let smaller = table_rows[0].min(table_rows[1]);
            let known = sides
                .iter()
                .filter_map(|(column, _)| column.as_ref()?.distinct)
                .reduce(f64::max);
            let is_key = sides
                .iter()
                .any(|(column, _)| column.is_none_or(|column| column.is_key_part));
            let skewed = |key: &Expr| self.frequencies(key).filter(Frequencies::is_skewed);
            let effective = (skewed(left).zip(skewed(right)))
                .map(|(left, right)| left.share_of_pairs(&right).recip());
            // A key is usually that of the smaller table, and the other side refers to it.
            let own = effective.or(known).unwrap_or(if is_key {
                smaller
            } else {
                smaller.min(DISTINCT_DEFAULT)
            });
            values *= own;
            most = most.max(own).max(smaller);
        }
        values.clamp(1.0, most)
    }
}
