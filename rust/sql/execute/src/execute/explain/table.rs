//! A plan as MySQL's table, with a row for each table that it reads. Tools look there for the key and the number of rows.

use std::collections::VecDeque;

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::FullName;
use aurora_sql_catalog::mysql::{KeyKind, MySqlKey, MySqlTable};
use aurora_sql_plan::{
    Action, Change, ChangeKind, ConflictAction, Expr, ExprKind, OutputColumn, Plan, Range,
    Restriction, Scan, Search, SetKind, Statement, Subquery,
};
use aurora_sql_syntax::recurse;

const COLUMNS: [(&str, Type); 12] = [
    ("id", Type::Int8),
    ("select_type", Type::Text),
    ("table", Type::Text),
    ("partitions", Type::Text),
    ("type", Type::Text),
    ("possible_keys", Type::Text),
    ("key", Type::Text),
    ("key_len", Type::Text),
    ("ref", Type::Text),
    ("rows", Type::Int8),
    ("filtered", Type::Float8),
    ("Extra", Type::Text),
];

/// The columns of MySQL's EXPLAIN.
pub fn table_columns() -> Vec<OutputColumn> {
    let column = |(name, ty): (&str, Type)| OutputColumn {
        ty,
        ..OutputColumn::text(name)
    };
    COLUMNS.map(column).into()
}

/// The values of all rows.
pub(in crate::execute) fn table_values(statement: &Statement) -> Result<Vec<Datum>> {
    let mut table = Table {
        statement,
        rows: Vec::new(),
        waiting: VecDeque::new(),
        blocks: 1,
        shared: Vec::new(),
        scans: Vec::new(),
    };
    match &statement.action {
        Action::Query(query) => table.block(&query.plan, FIRST)?,
        Action::Change(change) => table.change(change)?,
    }
    while let Some((plan, block)) = table.waiting.pop_front() {
        table.block(plan, block)?;
    }
    for row in &mut table.rows {
        if row.block == FIRST && table.blocks > 1 {
            row.block.kind = "PRIMARY";
        }
    }
    Ok(table.rows.into_iter().flat_map(Row::values).collect())
}

/// The statement itself, a subquery, or a further input of a set operation.
#[derive(Clone, Copy, Default, PartialEq)]
struct Block {
    id: i64,
    kind: &'static str,
}

const FIRST: Block = Block {
    id: 1,
    kind: "SIMPLE",
};

/// An empty text or list is shown as null.
#[derive(Default)]
struct Row {
    block: Block,
    table: String,
    method: &'static str,
    possible_keys: Vec<String>,
    keys: Vec<String>,
    key_bytes: Vec<String>,
    compared_with: Vec<String>,
    /// The rows that are read, and those that pass.
    estimate: Option<(f64, f64)>,
    notes: Vec<&'static str>,
}

impl Row {
    fn whole(block: Block, table: impl Into<String>) -> Row {
        Row {
            block,
            table: table.into(),
            method: "ALL",
            ..Row::default()
        }
    }

    fn without_table(block: Block, note: &'static str) -> Row {
        Row {
            block,
            notes: vec![note],
            ..Row::default()
        }
    }

    fn values(self) -> [Datum; 12] {
        let text = |text: &str| match text {
            "" => Datum::Null,
            _ => Datum::text(text),
        };
        let (rows, percent) = self
            .estimate
            .map_or((Datum::Null, Datum::Null), |(read, passed)| {
                let percent = (passed / read * 1e4).round() / 1e2;
                (Datum::Int(read.round() as i64), Datum::Float8(percent))
            });
        [
            Datum::Int(self.block.id),
            text(self.block.kind),
            text(&self.table),
            Datum::Null,
            text(self.method),
            text(&self.possible_keys.join(",")),
            text(&self.keys.join(",")),
            text(&self.key_bytes.join(",")),
            text(&self.compared_with.join(",")),
            rows,
            percent,
            text(&self.notes.join("; ")),
        ]
    }
}

struct Table<'p> {
    statement: &'p Statement,
    rows: Vec<Row>,
    waiting: VecDeque<(&'p Plan, Block)>,
    blocks: i64,
    /// The position of each shared query that has been met, and the id of its block.
    shared: Vec<(usize, i64)>,
    /// The scans so far, each with the position of its row.
    scans: Vec<(&'p Scan, usize)>,
}

impl<'p> Table<'p> {
    /// Returns the id of the new block.
    fn add_block(&mut self, plan: &'p Plan, kind: &'static str) -> i64 {
        self.blocks += 1;
        let id = self.blocks;
        self.waiting.push_back((plan, Block { id, kind }));
        id
    }

    fn add_subqueries(&mut self, exprs: impl IntoIterator<Item = &'p Expr>) {
        fn collect<'e>(expr: &'e Expr, found: &mut Vec<&'e Subquery>) {
            // A scan has a condition both in its list and in its ranges.
            if let ExprKind::Subquery(subquery) = &expr.kind
                && !found.contains(&&**subquery)
            {
                found.push(subquery);
            }
            expr.each_operand(&mut |operand| recurse(|| collect(operand, found)));
        }
        let mut found = Vec::new();
        for expr in exprs {
            collect(expr, &mut found);
        }
        for subquery in found {
            let kind = match subquery.outer.is_empty() {
                true => "SUBQUERY",
                false => "DEPENDENT SUBQUERY",
            };
            self.add_block(&subquery.query.plan, kind);
        }
    }

    fn block(&mut self, plan: &'p Plan, block: Block) -> Result<()> {
        let first = self.rows.len();
        self.operator(plan, block)?;
        if self.rows.len() == first {
            self.rows.push(Row::without_table(block, "No tables used"));
        }
        Ok(())
    }

    fn change(&mut self, change: &'p Change) -> Result<()> {
        let (target, mut kind) = (&change.target.table, change.kind.verb());
        if let ChangeKind::Insert { on_conflict, .. } = &change.kind {
            if (on_conflict.iter()).any(|of| matches!(of.action, ConflictAction::Replace)) {
                kind = "REPLACE";
            }
            self.rows
                .push(Row::whole(Block { kind, ..FIRST }, target.short_name()));
            return self.operator(&change.source.plan, FIRST);
        }
        self.block(&change.source.plan, FIRST)?;
        if let Some((_, at)) = (self.scans.iter()).find(|of| of.0.table.name() == target.name()) {
            self.rows[*at].block.kind = kind;
        }
        if let ChangeKind::Update { assignments, .. } = &change.kind {
            self.add_subqueries(assignments.iter().map(|(_, value)| value));
        }
        Ok(())
    }

    fn operator(&mut self, plan: &'p Plan, block: Block) -> Result<()> {
        let (first, mut inputs) = (self.rows.len(), plan.inputs());
        match plan {
            Plan::Scan(scan) => {
                let row = self.scan(scan, block)?;
                self.scans.push((&**scan, first));
                self.rows.push(row);
            }
            Plan::Host(scan) => self.rows.push(Row::whole(block, &scan.alias)),
            Plan::Functions { calls, .. } => {
                let rows = calls.iter().map(|of| Row::whole(block, of.function.name));
                self.rows.extend(rows);
            }
            Plan::Shared { index, .. } => {
                let id = self.shared_block(*index);
                self.rows.push(Row::whole(block, format!("<derived{id}>")));
            }
            Plan::WithScan { .. } | Plan::WorkTable { .. } => {
                self.rows.push(Row::whole(block, "<derived>"));
            }
            Plan::With { .. } => {
                self.add_block(inputs.remove(0), "DEPENDENT DERIVED");
            }
            Plan::Set { .. } | Plan::Recursive { .. } => {
                for input in inputs.split_off(inputs.len().min(1)) {
                    self.add_block(input, operation_of(plan));
                }
            }
            _ => {}
        }
        for input in inputs {
            recurse(|| self.operator(input, block))?;
        }
        self.add_subqueries(plan.exprs());
        self.add_note(plan, first);
        Ok(())
    }

    fn shared_block(&mut self, index: usize) -> i64 {
        if let Some((_, id)) = self.shared.iter().find(|of| of.0 == index) {
            return *id;
        }
        let statement = self.statement;
        let id = self.add_block(&statement.shared[index].plan, "DERIVED");
        self.shared.push((index, id));
        id
    }

    /// Notes the work of an operator in the first or the last row of its inputs, which begin at `first`.
    fn add_note(&mut self, plan: &Plan, first: usize) {
        let rows = &mut self.rows[first..];
        let (row, note) = match plan {
            Plan::Filter { .. } => (rows.last_mut(), "Using where"),
            Plan::Join(join) if !join.keys.is_empty() => {
                (rows.last_mut(), "Using join buffer (hash join)")
            }
            Plan::Aggregate(of) if of.presorted.len() < of.keys.len() => {
                (rows.first_mut(), "Using temporary")
            }
            Plan::Distinct { .. } => (rows.first_mut(), "Using temporary"),
            Plan::Sort { .. } => (rows.first_mut(), "Using filesort"),
            _ => return,
        };
        if let Some(row) = row.filter(|row| !row.notes.contains(&note)) {
            row.notes.push(note);
        }
    }

    fn scan(&self, scan: &Scan, block: Block) -> Result<Row> {
        let access = &scan.access;
        if access.searches.is_empty() {
            return Ok(Row::without_table(block, "Impossible WHERE"));
        }
        let declared = MySqlTable::of(scan.table.table(), &|_| None)?;
        let mut row = Row::whole(block, alias_of(scan));
        let passed = scan.rows.max(1.0);
        row.estimate = Some((scan.rows_read.max(passed), passed));
        for search in &access.searches {
            let depth = search.depth();
            let is_whole = depth == 0 && search.index.is_none() && !access.ordered;
            let Some(key) = key_of(scan, search, &declared).filter(|_| !is_whole) else {
                continue;
            };
            row.method = match (&search.ranges[..], access.searches.len()) {
                (_, 2..) => "index_merge",
                _ if access.probes.is_some() => "fulltext",
                _ if depth == 0 => "index",
                ([range], _) => self.method_of(range, key, &mut row.compared_with),
                _ => "range",
            };
            let parts = if depth == 0 { key.parts.len() } else { depth };
            row.keys.push(key.name.clone());
            (row.key_bytes).push(declared.searched_bytes(key, parts).to_string());
        }
        let is_searched = !matches!(row.method, "ALL" | "index");
        let possible = (declared.keys.iter())
            .filter(|key| is_searched && row.keys.contains(&key.name) || is_tested(scan, key));
        row.possible_keys = possible.map(|key| key.name.clone()).collect();
        let is_filtered =
            row.compared_with.is_empty() || access.conditions.len() < scan.conditions.len();
        let notes = [
            (is_filtered && !scan.conditions.is_empty(), "Using where"),
            (access.reverse, "Backward index scan"),
            (access.entry_columns.is_some(), "Using index"),
        ];
        row.notes
            .extend(notes.iter().filter(|of| of.0).map(|of| of.1));
        Ok(row)
    }

    /// Sets `compared_with` if the range has only equalities.
    fn method_of(
        &self,
        range: &Range,
        key: &MySqlKey,
        compared_with: &mut Vec<String>,
    ) -> &'static str {
        let values = range.points.iter().map(|point| match point {
            Restriction::Compare(_, value) | Restriction::Same(value) => Some(value),
            Restriction::Whole(value) if value.ty.element().is_none() => Some(value),
            _ => None,
        });
        let values: Option<Vec<&Expr>> = values.collect();
        let Some(values) = values.filter(|_| range.bounds.is_empty()) else {
            return "range";
        };
        *compared_with = values.iter().map(|value| self.name_of(value)).collect();
        let finds_null = |point: &Restriction| matches!(point, Restriction::Same(_));
        let is_unique = key.kind != KeyKind::Plain
            && values.len() >= key.parts.len()
            && !range.points.iter().any(finds_null);
        match is_unique {
            false => "ref",
            true if values.iter().all(|value| value.slots().is_empty()) => "const",
            true => "eq_ref",
        }
    }

    /// What the column `ref` shows for a value.
    fn name_of(&self, value: &Expr) -> String {
        let slots = Vec::from_iter(value.slots());
        let column = self.scans.iter().find_map(|(scan, _)| {
            let [slot] = slots[..] else { return None };
            let name = &scan.table.columns[scan.position_of(slot)?].name;
            let database = FullName::of_stored(scan.table.name()).database;
            Some(format!("{database}.{}.{name}", alias_of(scan)))
        });
        let is_computed = value
            .contains(&|part| part.collated().is_none() && matches!(part.kind, ExprKind::Call(..)));
        match column {
            _ if slots.is_empty() => "const".to_owned(),
            Some(column) if !is_computed => column,
            _ => "func".to_owned(),
        }
    }
}

fn operation_of(plan: &Plan) -> &'static str {
    match plan {
        Plan::Set { kind, .. } if *kind == SetKind::Intersect => "INTERSECT",
        Plan::Set { kind, .. } if *kind == SetKind::Except => "EXCEPT",
        _ => "UNION",
    }
}

fn alias_of(scan: &Scan) -> &str {
    match scan.alias == scan.table.name() {
        true => scan.table.short_name(),
        false => &scan.alias,
    }
}

fn key_of<'t>(scan: &Scan, search: &Search, declared: &'t MySqlTable) -> Option<&'t MySqlKey> {
    let name = search.mysql_name(&scan.table);
    declared.keys.iter().find(|key| key.name == name)
}

/// Whether a condition reads the first column of a key.
fn is_tested(scan: &Scan, key: &MySqlKey) -> bool {
    let first = key.parts.first().and_then(|part| part.column());
    let stored = scan.table.table().schema.columns();
    let mut slots = scan.conditions.iter().flat_map(Expr::slots);
    let is_first = |at: usize| stored.get(at).is_some_and(|of| Some(of.id) == first);
    !key.is_invisible && slots.any(|slot| scan.position_of(slot).is_some_and(is_first))
}
