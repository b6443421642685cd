//! The kind of an operator and what it reads, in the terms of PostgreSQL's JSON.

use aurora_sql_catalog::FullName;
use aurora_sql_plan::{JoinKind, Plan, Scan};

use super::Details;

fn owned<const N: usize>(pairs: [(&'static str, &str); N]) -> Details {
    pairs.map(|(key, text)| (key, text.to_owned())).into()
}

/// The name of a table, and if `is_verbose` its schema.
pub(super) fn of_table(stored: &str, is_verbose: bool) -> Details {
    let FullName { schema, name, .. } = FullName::of_stored(stored);
    let mut all = vec![("Relation Name", name)];
    all.extend(is_verbose.then_some(("Schema", schema)));
    all
}

/// A table in an operator's title: its schema if `is_verbose`, its name, and its alias if that differs.
pub(super) fn table_title(stored: &str, alias: Option<&str>, is_verbose: bool) -> String {
    let FullName { schema, name, .. } = FullName::of_stored(stored);
    let title = match alias {
        Some(alias) if alias != name && alias != stored => format!("{name} {alias}"),
        _ => name,
    };
    if is_verbose {
        format!("{schema}.{title}")
    } else {
        title
    }
}

pub(super) fn of_operator(plan: &Plan, title: &str, is_verbose: bool) -> Details {
    match plan {
        Plan::Scan(scan) => of_scan(scan, title, is_verbose),
        Plan::Filter { .. } | Plan::Compute { .. } | Plan::With { .. } => {
            owned([("Node Type", "Result")])
        }
        Plan::Functions { calls, .. } => {
            let name = calls.first().map_or("", |call| call.function.name);
            owned([("Node Type", "Function Scan"), ("Function Name", name)])
        }
        Plan::Host(scan) => owned([
            ("Node Type", "Arrow Scan"),
            ("Relation Name", scan.table.name.as_str()),
            ("Alias", scan.alias.as_str()),
        ]),
        Plan::Shared { index, .. } => owned([
            ("Node Type", "CTE Scan"),
            ("CTE Name", &(index + 1).to_string()),
        ]),
        Plan::Join(join) => {
            let method = if title.starts_with("Hash") {
                "Hash Join"
            } else {
                "Nested Loop"
            };
            let kind = match join.kind {
                JoinKind::Inner => "Inner",
                JoinKind::Left => "Left",
                JoinKind::Full => "Full",
                JoinKind::Semi => "Semi",
                JoinKind::Anti => "Anti",
            };
            owned([("Node Type", method), ("Join Type", kind)])
        }
        Plan::Aggregate(_) => {
            let strategy = match title {
                "HashAggregate" => "Hashed",
                "Aggregate" => "Plain",
                _ => "Sorted",
            };
            owned([("Node Type", "Aggregate"), ("Strategy", strategy)])
        }
        _ => match title.strip_prefix("HashSetOp ") {
            Some(command) => owned([
                ("Node Type", "SetOp"),
                ("Strategy", "Hashed"),
                ("Command", command),
            ]),
            None => owned([("Node Type", title)]),
        },
    }
}

/// The title of a scan begins with its method.
fn of_scan(scan: &Scan, title: &str, is_verbose: bool) -> Details {
    let ends = [" Backward", " using ", " on "].map(|word| title.find(word));
    let method = &title[..ends.into_iter().flatten().min().unwrap_or(title.len())];
    let mut all = owned([(
        "Node Type",
        if method == "Key Lookup" {
            "Index Scan"
        } else {
            method
        },
    )]);
    if let [search] = &scan.access.searches[..]
        && method != "Seq Scan"
    {
        let index = search.index.as_ref();
        all.extend(owned([
            (
                "Scan Direction",
                if scan.access.reverse {
                    "Backward"
                } else {
                    "Forward"
                },
            ),
            (
                "Index Name",
                index.map_or(&scan.table.key_name[..], |index| index.name()),
            ),
        ]));
    }
    all.extend(of_table(scan.table.name(), is_verbose));
    all.push(("Alias", scan.alias.clone()));
    all
}
