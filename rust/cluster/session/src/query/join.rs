//! Semi and anti joins. The other side becomes a set of keys that is pushed down with the filter.
//!
//! The other side may have joins of its own, to any depth, and joins may share it. So nothing here recurses.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::{Array, ArrayRef};
use arrow_schema::{ArrowError, DataType as Arrow, FieldRef};
use aurora_page::{DataType, Schema, ValueRef};
use aurora_runtime::plural;
use aurora_scan::expr::{ColumnName, Datum, Expr, ExprError, Kind};
use aurora_scan::{KeySet, KeySetBuilder, SemiJoin, each_row, from_arrow_field, join_key};

use crate::error::{Error, Result, comma_separated};
use crate::query::scan::{Grouped, Scan};
use crate::step::{Waiter, block};

/// A key set larger than this fraction of the memory limit stays at the instance, and only a Bloom
/// filter of it is pushed down.
const PUSHED_SHARE: usize = 64;
/// The longest chain of joins, after one another or nested. Each step may copy all those before it.
const CHAIN_MAX: usize = 2048;

/// For each key, the kind of the other side's values and the kind in which they are compared.
type KeyKinds = Vec<(Kind, Kind)>;

/// The condition of a join.
pub struct JoinOn {
    /// Keys over the scan's current columns.
    pub left: Vec<Expr>,
    /// Keys over the other side's columns.
    pub right: Vec<Expr>,
    /// Whether to keep the rows that have no match, instead of those that have one.
    pub anti: bool,
}

/// A join step of a scan.
#[derive(Clone)]
pub(super) struct Join {
    /// Keys over the table's columns.
    on: Vec<Expr>,
    kinds: KeyKinds,
    anti: bool,
    other: Other,
    /// The other side, for `explain`.
    name: String,
    /// The length of the longest chain of joins that ends with this one.
    chain: usize,
}

#[derive(Clone)]
enum Other {
    /// Arrow data, read when the step was added.
    Keys(Arc<KeySet>),
    /// Columns of a scan, read when the query runs.
    Scan(Arc<Scan>, Vec<usize>),
}

impl Scan {
    /// Keeps the rows that have a match in another scan, or those that have none.
    ///
    /// Both sides are read at one snapshot. A [floating](Scan::floating) side moves to the other's.
    pub fn join(mut self, waiter: impl Waiter, other: &Scan, on: &JoinOn) -> Result<Scan> {
        self.check_join(on)?;
        if !self.txn.database().is(other.txn.database()) {
            let fault = "the other scan belongs to another cluster; join its Arrow data instead";
            return Err(Error::misused(
                "join",
                fault,
                "a scan of the same cluster",
                "one of another cluster",
            ));
        }
        if self.floats && !other.floats {
            self = self.at_snapshot_of(waiter, other)?;
        }
        other.check_same_snapshot(waiter, &self)?;
        let (other, columns) = other.at_snapshot_of(waiter, &self)?.join_keys(&on.right)?;
        let output = other.output()?;
        let kind = |column: &usize| Kind::of(output.columns()[*column].data_type);
        let (left, kinds) = self.bind_keys(on, &columns.iter().map(kind).collect::<Vec<_>>())?;
        let join = Join {
            on: left,
            kinds,
            anti: on.anti,
            chain: self.next_chain().max(other.next_chain()),
            name: format!(
                "{} of table {:?}",
                comma_separated(&on.right),
                other.table_name()
            ),
            other: Other::Scan(Arc::new(other), columns),
        };
        self.with_join(join)
    }

    /// As [`Scan::join`], with Arrow data as the other side. The data is read now.
    ///
    /// `field` describes the arrays: a struct is a table, and any other type is a single key
    /// column. `name` describes the data in `explain`.
    pub fn join_arrow(
        self,
        waiter: impl Waiter,
        (field, name): (FieldRef, &str),
        arrays: impl Iterator<Item = Result<ArrayRef, ArrowError>> + Send,
        on: &JoinOn,
    ) -> Result<Scan> {
        self.check_join(on)?;
        let (fields, columns) = match field.data_type() {
            Arrow::Struct(fields) => {
                let names: Vec<&str> = fields.iter().map(|field| field.name().as_str()).collect();
                let columns = columns_of(&on.right, &names)?;
                let fields = columns.iter().map(|column| fields[*column].clone());
                (fields.collect(), Some(columns))
            }
            _ => (vec![field], None),
        };
        let (mut right, mut types) = (Vec::new(), Vec::new());
        for field in &fields {
            let data_type = match field.data_type() {
                Arrow::Null => None,
                _ => Some(from_arrow_field(field).map_err(unreadable)?),
            };
            right.push(data_type.map_or(Kind::Null, Kind::of));
            // Untyped values are all null and match nothing, so any type reads them.
            types.push(data_type.unwrap_or(DataType::Int64));
        }
        let (left, kinds) = self.bind_keys(on, &right)?;
        let memory = self.query.memory_bytes();
        let mut builder = KeySetBuilder::new(kinds.clone(), memory);
        let keys = block(waiter, |_| {
            for array in arrays {
                add_array(
                    (&mut builder, &left),
                    &array.map_err(unreadable)?,
                    columns.as_deref(),
                    &types,
                )?;
            }
            Ok(builder.finish(memory / PUSHED_SHARE))
        })?;
        let chain = self.next_chain();
        self.with_join(Join {
            chain,
            on: left,
            kinds,
            anti: on.anti,
            other: Other::Keys(Arc::new(keys)),
            name: format!("{} of {name}", comma_separated(&on.right)),
        })
    }

    /// As [`Scan::join_arrow`], with a list of integers as the other side. That is quickest if they are sorted.
    pub fn join_integers(self, column: &str, (keys, name): (&[i64], &str)) -> Result<Scan> {
        let on = JoinOn {
            left: vec![Expr::column(column)],
            right: vec![Expr::column(column)],
            anti: false,
        };
        self.check_join(&on)?;
        let (left, kinds) = self.bind_keys(&on, &[Kind::Int])?;
        let chain = self.next_chain();
        self.with_join(Join {
            chain,
            on: left,
            kinds,
            anti: false,
            other: Other::Keys(Arc::new(KeySet::of_integers(keys))),
            name: format!("{} of {name}", comma_separated(&on.right)),
        })
    }

    /// The length of the chain that a further join with this scan has at least.
    fn next_chain(&self) -> usize {
        self.joins.last().map_or(0, |join| join.chain) + 1
    }

    fn with_join(mut self, join: Join) -> Result<Scan> {
        if join.chain > CHAIN_MAX {
            let expected = format!("at most {CHAIN_MAX} joins after one another or nested");
            return Err(Error::invalid("join", expected, join.chain));
        }
        let query = self.query.without_conditions();
        query.prepare(self.definition(), vec![join.unread()])?;
        self.joins.push(Arc::new(join));
        Ok(self)
    }

    /// The joins of this scan and of their other sides, each once and after those that it depends
    /// on, with the scan that has it.
    fn all_joins(&self) -> Vec<(&Scan, &Arc<Join>)> {
        let (mut all, mut seen) = (Vec::new(), HashSet::new());
        let mut path = vec![(self, 0)];
        while let Some((scan, next)) = path.pop() {
            let Some(join) = scan.joins.get(next) else {
                continue;
            };
            if !seen.contains(&Arc::as_ptr(join)) {
                let is_seen = |join: &Arc<Join>| seen.contains(&Arc::as_ptr(join));
                if let Other::Scan(other, _) = &join.other
                    && !other.joins.iter().all(is_seen)
                {
                    path.extend([(scan, next), (&**other, 0)]);
                    continue;
                }
                seen.insert(Arc::as_ptr(join));
                all.push((scan, join));
            }
            path.push((scan, next + 1));
        }
        all
    }

    /// Reads the other sides of the joins, innermost first.
    pub(super) fn read_joins(&self, waiter: impl Waiter) -> Result<Vec<SemiJoin>> {
        let all = self.all_joins();
        // The keys of a join are freed after their last use.
        let mut uses: HashMap<*const Join, usize> = HashMap::new();
        let inner = all.iter().flat_map(|(_, join)| join.inner());
        for join in inner.chain(&self.joins) {
            *uses.entry(Arc::as_ptr(join)).or_default() += 1;
        }
        let mut read: HashMap<*const Join, SemiJoin> = HashMap::new();
        for (scan, join) in all {
            waiter.check_interrupt()?;
            let mut inner = Vec::new();
            for used in join.inner().iter().map(Arc::as_ptr) {
                inner.push(read[&used].clone());
                if *uses.entry(used).and_modify(|left| *left -= 1).or_default() == 0 {
                    read.remove(&used);
                }
            }
            let keys = join.read(waiter, inner, scan.query.memory_bytes())?;
            read.insert(Arc::as_ptr(join), keys);
        }
        let own = self.joins.iter().map(Arc::as_ptr);
        Ok(own.map(|join| read[&join].clone()).collect())
    }

    /// Checks what does not depend on the other side. Call it before taking a stream that can be read only once.
    pub fn check_join(&self, on: &JoinOn) -> Result<()> {
        self.check_ungrouped("join")?;
        if on.left.is_empty() || on.left.len() != on.right.len() {
            let expected = "the same number of key columns on both sides, at least one";
            let got = format!("{} and {}", on.left.len(), plural(on.right.len(), "column"));
            return Err(Error::invalid("join", expected, got));
        }
        Ok(())
    }

    /// Resolves the left keys, and finds the kind in which each is compared with its right key.
    fn bind_keys(&self, on: &JoinOn, right: &[Kind]) -> Result<(Vec<Expr>, KeyKinds)> {
        if right.len() != on.left.len() {
            let expected = plural(on.left.len(), "column") + " of the other side";
            return Err(Error::invalid("join", expected, right.len()));
        }
        let bind = |(left, right): (&Expr, &Kind)| {
            let left = self.query.resolve(self.definition(), left)?;
            // `add_keys` gives the other side's texts the same form.
            if let Some(call) = self
                .query
                .row_typing(self.definition())
                .equality_call(&left)
                && *right == Kind::Text
            {
                return Ok((Expr::Sql(call, [left].into()), (Kind::Bytes, Kind::Bytes)));
            }
            let (key, kind) = join_key(&left, self.schema(), *right)
                .map_err(|error| Error::expression(format!("join: {left}"), error))?;
            Ok((key, (*right, kind)))
        };
        on.left.iter().zip(right).map(bind).collect()
    }

    /// A scan that yields these keys, and their positions in its result.
    fn join_keys(self, keys: &[Expr]) -> Result<(Scan, Vec<usize>)> {
        if self.query.is_collected() || self.query.limit.is_some() {
            let columns = columns_of(keys, &names_of(&self.output()?))?;
            return Ok((self, columns));
        }
        // Grouping removes duplicate keys where the rows are stored.
        let resolve = |(index, key)| {
            Ok((
                format!("key{index}"),
                self.query.resolve(self.definition(), key)?,
            ))
        };
        let keys: Vec<_> = keys
            .iter()
            .enumerate()
            .map(resolve)
            .collect::<Result<_>>()?;
        let columns = (0..keys.len()).collect();
        Ok((Grouped { scan: self, keys }.aggregate(&[])?, columns))
    }

    /// Rejects a scan whose rows would differ at the snapshot of `left`, unless it floats.
    fn check_same_snapshot(&self, waiter: impl Waiter, left: &Scan) -> Result<()> {
        if self.floats || Arc::ptr_eq(&self.txn, &left.txn) {
            return Ok(());
        }
        let (ours, writable) = self.inspect(waiter, |txn| (txn.snapshot(), txn.is_writable()))?;
        let theirs = left.inspect(waiter, |txn| txn.snapshot())?;
        let got = match writable {
            true => "one of another transaction".to_owned(),
            false if ours == theirs => return Ok(()),
            false => format!("one of LSN {}", ours.0),
        };
        let expected = format!("a scan of the same snapshot (LSN {})", theirs.0);
        let fault = "the scans read different snapshots; take both from one view or transaction, or from db.scan without at=";
        Err(Error::misused("join", fault, expected, got))
    }

    /// This scan and the other sides of its joins, in the transaction of `target`.
    fn at_snapshot_of(&self, waiter: impl Waiter, target: &Scan) -> Result<Scan> {
        if Arc::ptr_eq(&self.txn, &target.txn) {
            return Ok(self.clone());
        }
        let mut moved = HashMap::new();
        for (_, join) in self.all_joins() {
            if let Other::Scan(other, columns) = &join.other {
                let other = Arc::new(other.moved_to(waiter, target, &moved)?);
                let mut new = Join::clone(join);
                new.other = Other::Scan(other, columns.clone());
                moved.insert(Arc::as_ptr(join), Arc::new(new));
            }
        }
        self.moved_to(waiter, target, &moved)
    }

    /// This scan in the transaction of `target`. `moved` has its joins with scans, which are there already.
    fn moved_to(
        &self,
        waiter: impl Waiter,
        target: &Scan,
        moved: &HashMap<*const Join, Arc<Join>>,
    ) -> Result<Scan> {
        let mut scan = self.clone();
        for join in &mut scan.joins {
            if let Some(new) = moved.get(&Arc::as_ptr(join)) {
                *join = new.clone();
            }
        }
        if let Some(table) = target.txn.replacement(waiter, &self.table)? {
            scan.table = Arc::new(table);
        }
        (scan.txn, scan.floats) = (target.txn.clone(), target.floats);
        Ok(scan)
    }
}

impl Drop for Scan {
    fn drop(&mut self) {
        let mut joins = std::mem::take(&mut self.joins);
        while let Some(join) = joins.pop() {
            if let Some(Other::Scan(other, _)) = Arc::into_inner(join).map(|join| join.other)
                && let Some(mut other) = Arc::into_inner(other)
            {
                joins.append(&mut other.joins);
            }
        }
    }
}

impl Join {
    /// A join whose other side has been read.
    pub fn of_keys(SemiJoin { on, anti, keys }: SemiJoin) -> Join {
        Join {
            on,
            // Only the reading of the other side needs them.
            kinds: Vec::new(),
            anti,
            other: Other::Keys(keys),
            name: "the keys of a partition".into(),
            chain: 1,
        }
    }

    /// The joins of the other side.
    fn inner(&self) -> &[Arc<Join>] {
        match &self.other {
            Other::Keys(_) => &[],
            Other::Scan(other, _) => &other.joins,
        }
    }

    /// The join with an empty set in place of a scan that has not been read, for type checking.
    pub fn unread(&self) -> SemiJoin {
        let kinds = self.kinds.iter().map(|(_, kind)| *kind);
        self.with_keys(match &self.other {
            Other::Keys(keys) => keys.clone(),
            Other::Scan(..) => Arc::new(KeySet::empty(kinds.collect())),
        })
    }

    /// Reads the other side, given the keys of its own joins.
    fn read(&self, waiter: impl Waiter, inner: Vec<SemiJoin>, memory: usize) -> Result<SemiJoin> {
        let Other::Scan(scan, columns) = &self.other else {
            return Ok(self.unread());
        };
        let mut answer =
            scan.answer_prepared(waiter, &scan.query.prepare(scan.definition(), inner)?)?;
        let mut builder = KeySetBuilder::new(self.kinds.clone(), memory);
        while let Some(rows) = answer.next_rows(waiter)? {
            block(waiter, |_| {
                for row in &rows {
                    let values = columns.iter().map(|column| row[*column].as_ref());
                    add_keys(&mut builder, &self.on, values)?;
                }
                Ok(())
            })?;
        }
        let keys = block(waiter, |_| Ok(builder.finish(memory / PUSHED_SHARE)))?;
        Ok(self.with_keys(Arc::new(keys)))
    }

    fn with_keys(&self, keys: Arc<KeySet>) -> SemiJoin {
        SemiJoin {
            on: self.on.clone(),
            anti: self.anti,
            keys,
        }
    }

    /// Its line in `explain`, with the size of the key set if that is known.
    pub fn describe(&self, read: Option<&SemiJoin>) -> String {
        let how = if self.anti { "anti" } else { "semi" };
        let on = comma_separated(&self.on);
        let mut text = format!("{how} join (pushed down): {on} in {}", self.name);
        let keys = match (&self.other, read) {
            (Other::Keys(keys), _) => Some(keys),
            (_, read) => read.map(|read| &read.keys),
        };
        if let Some(keys) = keys {
            let (form, check) = match keys.is_filter() {
                true => ("a Bloom filter", ", checked exactly on the compute node"),
                false => ("an exact set", ""),
            };
            let (count, bytes) = (keys.len(), keys.pushed_bytes());
            text += &format!(
                ": {} as {form} of {}{check}",
                plural(count, "key"),
                plural(bytes, "byte")
            );
        }
        text
    }
}

fn names_of(schema: &Schema) -> Vec<&str> {
    schema
        .columns()
        .iter()
        .map(|column| &*column.name)
        .collect()
}

/// The positions of the other side's columns that `keys` name.
fn columns_of(keys: &[Expr], names: &[&str]) -> Result<Vec<usize>> {
    let position = |key: &Expr| {
        let Expr::Column(ColumnName::Name(name)) = key else {
            let expected = "the name of a column of the other side";
            return Err(Error::invalid("join", expected, key));
        };
        names.iter().position(|of| of == name).ok_or_else(|| {
            let (name, expected) = (name.clone(), comma_separated(names));
            Error::expression(
                "join: the other side",
                ExprError::UnknownColumn { name, expected },
            )
        })
    };
    keys.iter().map(position).collect()
}

fn unreadable(error: impl ToString) -> Error {
    Error::JoinInput(error.to_string())
}

/// Lets `each_row` report a type that it cannot read.
struct Unreadable(Error);

impl From<String> for Unreadable {
    fn from(error: String) -> Unreadable {
        Unreadable(unreadable(error))
    }
}

/// Adds a row of the other side. Where the key in `on` is a sort key, it adds the sort key of the value.
fn add_keys<'v>(
    builder: &mut KeySetBuilder,
    on: &[Expr],
    values: impl Iterator<Item = ValueRef<'v>>,
) -> Result<()> {
    if on.iter().all(|key| key.as_key().is_none()) {
        return Ok(builder.add(values)?);
    }
    let convert = |(key, value): (&Expr, ValueRef<'v>)| match (key.as_key(), value) {
        (Some((call, _)), ValueRef::Text(text)) => {
            let key = call.compute(vec![Datum::Text(text.into())]);
            key.and_then(|key| key.into_value(DataType::Bytes))
        }
        _ => Ok(value.to_owned()),
    };
    let keys: Result<Vec<_>, _> = on.iter().zip(values).map(convert).collect();
    let keys = keys.map_err(|source| Error::Evaluation {
        context: "join: the other side".to_owned(),
        source,
    })?;
    Ok(builder.add(keys.iter().map(|key| key.as_ref()))?)
}

fn add_array(
    (builder, on): (&mut KeySetBuilder, &[Expr]),
    array: &ArrayRef,
    columns: Option<&[usize]>,
    types: &[DataType],
) -> Result<()> {
    let arrays: Vec<&dyn Array> = match columns {
        Some(columns) => {
            let table = array.as_struct();
            columns
                .iter()
                .map(|column| table.column(*column).as_ref())
                .collect()
        }
        None => vec![array.as_ref()],
    };
    let columns: Vec<(DataType, &dyn Array)> = types.iter().copied().zip(arrays).collect();
    let added = each_row(&columns, |values| {
        add_keys(builder, on, values.iter().copied()).map_err(Unreadable)
    });
    added.map_err(|Unreadable(error)| error)
}
