//! Replaces the scan of a partitioned table by scans of those partitions that can have its rows.

mod gates;

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::{AccessPaths, SqlTable};
use aurora_sql_plan::{
    Expr, Leaf, Partition, PartitionTree, Partitioning, Plan, Query, Scan, SetKind, Slot,
};

use crate::optimize::Optimizer;
use crate::optimize::cost::{Goal, Planned};
use gates::{Gates, all, is_never};

impl Optimizer<'_> {
    /// The slots that a lock or a change of a table's row needs.
    pub(super) fn identity_slots(&self, table: &SqlTable, slots: &[Slot]) -> Vec<Slot> {
        let more = PartitionTree::of(self.partitions, table).map(|tree| tree.identity());
        table
            .key()
            .into_iter()
            .chain(more.into_iter().flatten())
            .map(|at| slots[at])
            .collect()
    }

    /// Plans a scan of the tree's root. It removes the conditions that it passes down.
    pub(super) fn partitioned(
        &mut self,
        tree: &PartitionTree,
        mut scan: Box<Scan>,
        conditions: &mut Vec<Expr>,
        goal: &Goal,
    ) -> Result<Planned> {
        let slots = Vec::from_iter(scan.columns.iter().map(|(_, slot)| *slot));
        let mut leaves = Vec::new();
        self.add_leaves(
            &tree.root,
            (&slots, conditions),
            &Expr::boolean(true),
            &mut leaves,
        );
        let mut scans = Vec::from_iter(
            leaves
                .into_iter()
                .map(|(index, gate)| scan_of(&tree.leaves[index], (&scan, &slots), gate)),
        );
        if scans.len() <= 1 {
            return match scans.pop() {
                Some(only) => self.plan(only, std::mem::take(conditions), goal),
                None => Ok(Planned {
                    estimate: self.scan(&mut scan, vec![Expr::boolean(false)], goal)?,
                    plan: Plan::Scan(scan),
                }),
            };
        }
        let union = Plan::Set {
            kind: SetKind::Union,
            all: true,
            inputs: scans
                .into_iter()
                .map(|plan| Query::new(plan, slots.clone()))
                .collect(),
            slots,
            order: Vec::new(),
        };
        let planned = self.set(union, conditions, goal)?;
        self.note_partitions(&planned.plan)?;
        Ok(planned)
    }

    /// Collects the leaves that may have rows which meet the conditions, each with its gate.
    fn add_leaves(
        &mut self,
        level: &Partitioning,
        (slots, conditions): (&[Slot], &[Expr]),
        above: &Expr,
        leaves: &mut Vec<(usize, Expr)>,
    ) {
        // With access paths off, only the constant condition of ONLY excludes partitions.
        let is_off = self.access_paths == AccessPaths::Off;
        let usable = Vec::from_iter(
            conditions
                .iter()
                .filter(|of| !is_off || is_never(of))
                .cloned(),
        );
        let gates = Gates::new(
            level,
            slots,
            &usable,
            self.new_slot("value"),
            self.values.context,
        );
        for (bound, partition) in &level.partitions {
            let gate = all([above.clone(), gates.of(bound)]);
            match partition {
                _ if is_never(&gate) => {}
                Partition::Leaf(index) => leaves.push((*index, gate)),
                Partition::Partitioned(below) => aurora_sql_syntax::recurse(|| {
                    self.add_leaves(below, (slots, conditions), &gate, leaves)
                }),
            }
        }
    }
}

fn scan_of(leaf: &Leaf, (root, slots): (&Scan, &[Slot]), gate: Expr) -> Plan {
    let own = leaf.slots_in(slots);
    // The root's hidden key tells that there is a row, so it needs a value even if the partition has no such key.
    let lacking = slots
        .iter()
        .filter(|slot| own.len() < slots.len() && !own.contains(slot));
    let filled = lacking
        .map(|slot| (*slot, Expr::constant(Datum::Int(0), Type::Int8)))
        .collect();
    let scan = Scan {
        table: leaf.table.clone(),
        columns: own.into_iter().enumerate().collect(),
        gate: (gate != Expr::boolean(true)).then_some(gate),
        ..root.clone()
    };
    Plan::Scan(Box::new(scan)).computing(filled)
}
