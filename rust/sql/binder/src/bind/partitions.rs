//! Reads the partitions of a table, and binds its keys.
//!
//! The rest of the binder treats a partitioned table as one table. The optimizer replaces its scans.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_datum::{Context, Datum, Result, SqlState, Styles, Type};
use aurora_engine::Subject;
use aurora_sql_catalog::error::no_column_in;
use aurora_sql_catalog::partitions::{
    INNER_COLLATION, StoredBound, bound_of, counterpart, strategy_of,
};
use aurora_sql_catalog::{
    Catalog, ColumnDefault, FullName, SearchPath, SqlColumn, SqlTable, TextCollation, hashed_oid,
    no_relation, short_name,
};
use aurora_sql_plan::executor::{executor, resolve_external};
use aurora_sql_plan::{
    Expr, ExprKind, Leaf, PARTITION_FUNCTION, Partition, PartitionKeyPart, PartitionTree,
    Partitioning, Routes, Slot, Target, UniqueKey,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::overloads::with_citext_mark;
use aurora_sql_syntax::tables::{PartitionBound, RangeLimit, Strategy};
use aurora_sql_syntax::{Dialect, parse_expr, with_large_stack};
use aurora_sql_system::Directory;
use aurora_sql_system::settings::Settings;
use sqlparser::ast;

use crate::bind::changing::insert::arbiters;
use crate::bind::from::Source;
use crate::bind::system_columns::is_absent;
use crate::bind::{Binder, Namespace, bind_default, bind_on_row};

/// Binds the key of a partitioned table. The slot of a column is its position among `columns`.
pub fn bind_partition_key(
    names: &Namespace<'_>,
    table: &SqlTable,
    columns: &[SqlColumn],
) -> Result<Vec<PartitionKeyPart>> {
    let mut path = SearchPath::clone(names.path);
    (path.dialect, path.styles) = (Dialect::Postgres, Styles::default());
    path.zone = aurora_datum::Zone::utc();
    path.database = aurora_sql_catalog::FullName::of_stored(table.name()).database;
    let settings = Arc::new(Settings {
        path: Arc::new(path),
        ..Settings::default()
    });
    let names = Namespace::new(names.catalog, &settings.path)?;
    let bind = |text: &str| {
        bind_on_row(
            (text, Some(&names)),
            &parse_expr(text)?,
            table.name(),
            columns,
            false,
        )
    };
    let strategy = strategy_of(table.table());
    let definition = &table.table().definition;
    let has_inner_collation = (definition.annotation(Subject::Table, INNER_COLLATION)).is_some();
    let part = |text: String| {
        let (value, slots) = bind(&text)?;
        // The comparison fails for a type without one, and shows whether a collation applies.
        let operator = if strategy == Some(Strategy::Range) {
            "<"
        } else {
            "="
        };
        let rule = match bind(&with_citext_mark(&format!("{text} {operator} {text}")))?
            .0
            .kind
        {
            _ if !TextCollation::applies_to(value.ty) && !has_inner_collation => None,
            ExprKind::Compare(_, left, _) => left.as_key().map(|(_, rule)| rule),
            _ => None,
        };
        let compared = match rule {
            Some(_) if strategy == Some(Strategy::Hash) => {
                return super::unsupported("hash partitioning under a nondeterministic collation");
            }
            Some(rule) => rule.key(value),
            None => value,
        };
        Ok(PartitionKeyPart {
            text,
            compared,
            slots,
        })
    };
    Directory::new(names.catalog, &settings)?
        .partition_key(table.table())
        .into_iter()
        .map(part)
        .collect()
}

/// Reads all partitions below a partitioned table.
pub fn bind_partition_tree(
    catalog: &dyn Catalog,
    path: &SearchPath,
    table: &Arc<SqlTable>,
) -> Result<Option<Arc<PartitionTree>>> {
    let mut path = path.clone();
    (path.dialect, path.database) = (
        Dialect::Postgres,
        FullName::of_stored(table.name()).database,
    );
    let names = Namespace::new(catalog, &path)?;
    let mut binder = Binder::new("", Some(&names));
    with_large_stack(|| binder.read_partitions(table))?;
    Ok(binder.partitions.pop())
}

/// A bound whose values compare with those of the key's parts.
pub fn comparable_bound(
    bound: &StoredBound,
    parts: &[PartitionKeyPart],
) -> Result<PartitionBound<Datum>> {
    bound.try_map(&|at, text| {
        let (Some(text), ty) = (text, parts[at].value().ty) else {
            return Ok(Datum::Null);
        };
        let value = Datum::parse(&Context::default(), text, ty)?;
        match parts[at].compared.as_key() {
            Some((_, rule)) => executor().evaluate_alone(&rule.key(Expr::constant(value, ty))),
            None => Ok(value),
        }
    })
}

/// Partitions are read in this order.
fn rank(bound: &PartitionBound<Datum>) -> (bool, Vec<RangeLimit<Datum>>) {
    let limits = match bound {
        PartitionBound::Default => return (true, Vec::new()),
        PartitionBound::Range(from, _) => from.clone(),
        PartitionBound::List(values) => {
            let least = values.iter().filter(|value| !value.is_null()).min();
            vec![least.cloned().map_or(RangeLimit::Max, RangeLimit::Value)]
        }
        PartitionBound::Hash { modulus, remainder } => [modulus, remainder]
            .map(|number| RangeLimit::Value(Datum::Int((*number).into())))
            .to_vec(),
    };
    (false, limits)
}

fn leaf_of(root: &SqlTable, table: Arc<SqlTable>) -> Result<Leaf> {
    let (mut positions, mut row_id) = (Vec::new(), None);
    for column in &table.columns {
        let is_same =
            |of: &SqlColumn| of.hidden == column.hidden && (of.hidden || of.name == column.name);
        positions.push(
            root.columns
                .iter()
                .position(is_same)
                .ok_or_else(|| no_column_in(root.short_name(), &column.name))?,
        );
        if let (true, ColumnDefault::Expression(text)) = (column.hidden, &column.default) {
            row_id = Some(bind_default(text, &parse_expr(text)?, column)?.0);
        }
    }
    Ok(Leaf {
        table,
        positions,
        row_id,
    })
}

impl Binder<'_> {
    /// Adds the tree of a table to the statement, if the table is partitioned.
    pub(super) fn read_partitions(&mut self, table: &Arc<SqlTable>) -> Result<()> {
        if !table.table().is_partitioned || self.tree_of(table).is_some() {
            return Ok(());
        }
        let (mut leaves, mut key_columns) = (Vec::new(), BTreeSet::new());
        let root = self.partitioning(table, table.clone(), &mut leaves, &mut key_columns)?;
        self.partitions.push(Arc::new(PartitionTree {
            root,
            leaves,
            key_columns,
        }));
        Ok(())
    }

    fn partitioning(
        &mut self,
        root: &SqlTable,
        table: Arc<SqlTable>,
        leaves: &mut Vec<Leaf>,
        key_columns: &mut BTreeSet<usize>,
    ) -> Result<Partitioning> {
        let names = self.names()?;
        let parts = bind_partition_key(names, &table, &root.columns)?;
        key_columns.extend(parts.iter().flat_map(|part| part.compared.slots()));
        let mut found = Vec::new();
        for stored in aurora_sql_system::Inventory::of(names.catalog, names.path)?
            .partitions_of(table.table())
        {
            let (Some(partition), Some(bound)) =
                (names.catalog.table(&stored.name)?, bound_of(&stored))
            else {
                return Err(no_relation(short_name(&stored.name)));
            };
            found.push((comparable_bound(&bound, &parts)?, partition));
        }
        found.sort_by_cached_key(|(bound, _)| rank(bound));
        let (mut partitions, mut listed) = (Vec::new(), BTreeMap::new());
        for (bound, below) in found {
            self.tables.push(below.clone());
            if let PartitionBound::List(values) = &bound {
                listed.extend(values.iter().map(|value| (value.clone(), partitions.len())));
            }
            let partition = if below.table().is_partitioned {
                Partition::Partitioned(aurora_sql_syntax::recurse(|| {
                    self.partitioning(root, below, leaves, key_columns)
                })?)
            } else {
                leaves.push(leaf_of(root, below)?);
                Partition::Leaf(leaves.len() - 1)
            };
            partitions.push((bound, partition));
        }
        let strategy = strategy_of(table.table()).expect("the table is partitioned");
        Ok(Partitioning {
            table,
            strategy,
            parts,
            partitions,
            listed,
        })
    }

    pub(super) fn tree_of(&self, table: &SqlTable) -> Option<&Arc<PartitionTree>> {
        PartitionTree::of(&self.partitions, table)
    }

    /// Applies the ONLY of an item of FROM. A partitioned table has no rows of its own.
    pub(super) fn without_partitions(
        &self,
        mut source: Source,
        factor: &ast::TableFactor,
    ) -> Source {
        if is_only(factor)
            && let [relation] = &source.scope.relations[..]
            && relation
                .table
                .as_ref()
                .is_some_and(|(table, _)| self.tree_of(table).is_some())
        {
            source.plan = source.plan.filtered(vec![Expr::boolean(false)]);
        }
        source
    }

    pub(super) fn target_of(&self, table: Arc<SqlTable>, slots: Vec<Slot>) -> Target {
        let routes = self.tree_of(&table).map(|tree| Routes {
            slots: tree
                .leaves
                .iter()
                .map(|leaf| leaf.slots_in(&slots))
                .collect(),
            tree: tree.clone(),
        });
        Target {
            table,
            slots,
            routes,
        }
    }

    /// For each leaf below a table, the counterparts of some unique keys, or else all unique keys of that leaf.
    pub(super) fn leaf_keys(
        &self,
        table: &SqlTable,
        named: Option<&[UniqueKey]>,
    ) -> Result<Vec<Vec<UniqueKey>>> {
        let of_leaf = |leaf: &Leaf| {
            let mut keys = arbiters(&leaf.table);
            if let Some(named) = named {
                let wanted = Vec::from_iter(named.iter().filter_map(|key| match key {
                    UniqueKey::Index(index) => {
                        counterpart(table.table(), index.name(), leaf.table.table())
                    }
                    UniqueKey::Primary => None,
                }));
                keys.retain(|(_, name, _)| wanted.iter().any(|of| of.name == *name));
                if keys.is_empty() {
                    let message = format!(
                        "partition \"{}\" lacks the unique index that ON CONFLICT names; create it there",
                        leaf.table.short_name()
                    );
                    return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
                }
            }
            Ok(Vec::from_iter(keys.into_iter().map(|(key, ..)| key)))
        };
        self.tree_of(table)
            .into_iter()
            .flat_map(|tree| &tree.leaves)
            .map(of_leaf)
            .collect()
    }
}

/// The `tableoid` of a partitioned table's row.
pub(super) fn partition_oid(tree: &PartitionTree, slots: &[Slot]) -> Result<Expr> {
    let root = &tree.root.table;
    let call =
        resolve_external(PARTITION_FUNCTION, &[Type::Int8]).expect("the executor declares it")?;
    let mut arguments = vec![Expr::constant(
        Datum::Int(root.table().id.0 as i64),
        Type::Int8,
    )];
    arguments.extend(
        tree.key_columns
            .iter()
            .map(|at| Expr::slot(slots[*at], root.columns[*at].ty)),
    );
    Ok(Expr::call(call.function, arguments, Type::Oid).null_when(is_absent(root, slots)))
}

/// The system column that `of_leaf` gives for the partition of a row.
pub(super) fn in_partition(
    tree: &PartitionTree,
    slots: &[Slot],
    ty: Type,
    of_leaf: &dyn Fn(&SqlTable, &[Slot]) -> Result<Expr>,
) -> Result<Expr> {
    let values = tree
        .leaves
        .iter()
        .map(|leaf| of_leaf(&leaf.table, &leaf.slots_in(slots)));
    let values = values.collect::<Result<Vec<_>>>()?;
    if values.windows(2).all(|pair| pair[0] == pair[1]) {
        return Ok(values.into_iter().next().unwrap_or(Expr::null(ty)));
    }
    let (oid, mut branches) = (partition_oid(tree, slots)?, Vec::new());
    for (leaf, value) in tree.leaves.iter().zip(values) {
        let own = Datum::Int(hashed_oid(leaf.table.table(), "table", "").into());
        branches.extend([
            Expr::equal(oid.clone(), Expr::constant(own, Type::Oid)),
            value,
        ]);
    }
    branches.push(Expr::null(ty));
    Ok(Expr::case(branches, ty))
}

pub(super) fn is_only(factor: &ast::TableFactor) -> bool {
    matches!(
        factor,
        ast::TableFactor::Table {
            inheritance: Some(ast::TableInheritance::Only { .. }),
            ..
        }
    )
}
