//! Describes the operators other than scans.

use aurora_sql_plan::{
    Aggregate, Expr, Join, JoinKind, Lookup, LookupTest, Plan, SetCall, SetKind, Slot, SortKey,
};

use super::{Details, Tree};

impl<'p> Tree<'_, '_, 'p> {
    pub(super) fn describe(&mut self, plan: &'p Plan) -> (String, Details) {
        let (title, details) = match plan {
            Plan::Join(join) => return self.join(join),
            Plan::Shared { index, .. } => {
                return (format!("CTE Scan on CTE {}", index + 1), Details::new());
            }
            Plan::Host(scan) => {
                let title = match (&scan.table.name, &scan.alias) {
                    (name, alias) if name.eq_ignore_ascii_case(alias) => {
                        format!("Arrow Scan on {name}")
                    }
                    (name, alias) => format!("Arrow Scan on {name} {alias}"),
                };
                return (title, Details::new());
            }
            Plan::Aggregate(aggregate) => self.aggregate(aggregate),
            Plan::Values { rows, .. } => {
                let subqueries = self.printer.join(
                    rows.iter().flatten().filter(|value| value.has_subquery()),
                    ", ",
                );
                (
                    if rows.len() > 1 {
                        "Values Scan"
                    } else {
                        "Result"
                    },
                    vec![("Subqueries", subqueries)],
                )
            }
            Plan::Functions { calls, .. } => ("Function Scan", self.functions(calls)),
            Plan::Filter { conditions, .. } => {
                ("Filter", vec![("Condition", self.conditions(conditions))])
            }
            Plan::Compute { columns, .. } => {
                self.list("Output", columns.iter().map(|(_, value)| value));
                ("Compute", Details::new())
            }
            Plan::Window(window) => {
                self.list("Partition Key", &window.partition);
                self.list_sort_keys("Sort Key", &window.order);
                ("WindowAgg", Details::new())
            }
            Plan::Sort {
                keys,
                first,
                presorted,
                ..
            } => {
                self.list_sort_keys("Sort Key", keys);
                self.list_sort_keys("Presorted Key", &keys[..*presorted]);
                let title = if *presorted > 0 {
                    "Incremental Sort"
                } else {
                    "Sort"
                };
                (title, vec![("First Rows", self.printer.join(first, ""))])
            }
            Plan::Distinct { keys, .. } => {
                self.lists.push(("Key", self.slot_names(keys)));
                ("Unique", Details::new())
            }
            Plan::Limit {
                offset: None,
                count: None,
                ..
            } => ("Security Barrier", Details::new()),
            Plan::Limit {
                offset,
                count,
                ties,
                ..
            } => {
                let (offset, count) = (self.printer.join(offset, ""), self.printer.join(count, ""));
                (
                    "Limit",
                    vec![
                        ("Offset", offset),
                        ("Count", count),
                        ("With Ties", self.slots(ties)),
                    ],
                )
            }
            Plan::Set { order, .. } if !order.is_empty() => {
                self.list_sort_keys("Sort Key", order);
                ("Merge Append", Details::new())
            }
            Plan::Set { kind, all, .. } => {
                let title = match (kind, all) {
                    (SetKind::Union, _) => "Append",
                    (SetKind::Intersect, false) => "HashSetOp Intersect",
                    (SetKind::Intersect, true) => "HashSetOp Intersect All",
                    (SetKind::Except, false) => "HashSetOp Except",
                    (SetKind::Except, true) => "HashSetOp Except All",
                };
                (title, Details::new())
            }
            Plan::With { .. } => ("Correlated CTE", Details::new()),
            Plan::WithScan { .. } => ("CTE Scan", Details::new()),
            Plan::Recursive { .. } => ("Recursive Union", Details::new()),
            Plan::WorkTable { .. } => ("WorkTable Scan", Details::new()),
            Plan::Lock { .. } => ("LockRows", Details::new()),
            Plan::Scan(_) => ("Scan", Details::new()),
        };
        (title.to_owned(), details)
    }

    fn list(&mut self, label: &'static str, items: impl IntoIterator<Item = &'p Expr>) {
        let items = items
            .into_iter()
            .map(|item| self.printer.expr(item))
            .collect();
        self.lists.push((label, items));
    }

    fn list_sort_keys(&mut self, label: &'static str, keys: &'p [SortKey]) {
        let items = keys
            .chunks(1)
            .map(|key| self.printer.sort_keys(key))
            .collect();
        self.lists.push((label, items));
    }

    fn functions(&mut self, calls: &'p [SetCall]) -> Details {
        if let [call] = calls
            && let Some(Lookup { column, test }) = call.lookup
        {
            let (column, value) = (
                self.printer.slot(call.slots[column]),
                self.printer.join(&call.arguments, ""),
            );
            let condition = match test {
                LookupTest::Equal => format!("({column} = {value})"),
                LookupTest::Any => format!("({column} = ANY ({value}))"),
                LookupTest::Like => format!("({column} ~~ {value})"),
                LookupTest::Regex => format!("({column} ~ {value})"),
            };
            return vec![
                ("Function Call", format!("{}()", call.function.name)),
                ("Index Cond", condition),
            ];
        }
        let calls = calls
            .iter()
            .map(|call| self.printer.call(call.function, &call.arguments));
        vec![("Function Call", Vec::from_iter(calls).join(", "))]
    }

    fn join(&mut self, join: &'p Join) -> (String, Details) {
        let kind = match join.kind {
            JoinKind::Inner => "",
            JoinKind::Left => " Left",
            JoinKind::Full => " Full",
            JoinKind::Semi => " Semi",
            JoinKind::Anti => " Anti",
        };
        let title = match (join.keys.is_empty(), join.kind) {
            (true, JoinKind::Inner) => "Nested Loop".to_owned(),
            (false, _) | (_, JoinKind::Full) => format!("Hash{kind} Join"),
            (true, _) => format!("Nested Loop{kind} Join"),
        };
        let keys: Vec<_> = join
            .keys
            .iter()
            .map(|(left, right)| format!("({})", self.printer.join([left, right], " = ")))
            .collect();
        let filtered = join.keys.iter().zip(&join.filters.keys_max);
        let filtered: Vec<Slot> = filtered
            .filter(|(_, keys_max)| **keys_max > 0)
            .filter_map(|((left, right), _)| {
                if join.filters.from_left { right } else { left }.as_slot()
            })
            .collect();
        (
            title,
            vec![
                ("Hash Cond", keys.join(" AND ")),
                ("May Filter Scans By", self.slots(&filtered)),
                ("Join Filter", self.conditions(&join.conditions)),
            ],
        )
    }

    fn aggregate(&mut self, plan: &'p Aggregate) -> (&'static str, Details) {
        let keys: Vec<_> = plan
            .keys
            .iter()
            .map(|(_, key)| self.printer.expr(key))
            .collect();
        for set in plan.sets.iter().filter(|_| !keys.is_empty()) {
            let mut names: Vec<_> = set.iter().map(|position| keys[*position].clone()).collect();
            names.extend(set.is_empty().then(|| "()".to_owned()));
            self.lists.push(("Group Key", names));
        }
        let mut calls = Vec::new();
        for call in &plan.calls {
            let distinct = if call.distinct { "DISTINCT " } else { "" };
            let arguments = if call.arguments.is_empty() {
                "*".to_owned()
            } else {
                self.printer.join(&call.arguments, ", ")
            };
            let order = if call.order.is_empty() {
                String::new()
            } else {
                format!(" ORDER BY {}", self.printer.sort_keys(&call.order))
            };
            let filter = call
                .filter
                .as_ref()
                .map(|filter| format!(" FILTER (WHERE {})", self.printer.expr(filter)));
            calls.push(format!(
                "{}({distinct}{arguments}{order}){}",
                call.function.name,
                filter.unwrap_or_default()
            ));
        }
        let details = vec![("Aggregates", calls.join(", "))];
        (
            if keys.is_empty() {
                "Aggregate"
            } else if plan.presorted.is_empty() {
                "HashAggregate"
            } else {
                "GroupAggregate"
            },
            details,
        )
    }
}
