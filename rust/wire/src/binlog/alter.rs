//! The clauses of `ALTER TABLE` that lead from one definition to another.

use aurora_sql::{KeyKind, KeySource, MySqlKey, MySqlTable, mysql_name, mysql_string};

/// The clauses for columns, keys, checks and options. Columns are known by their ids, and the rest by name.
pub(super) fn clauses(before: &MySqlTable, after: &MySqlTable) -> Vec<String> {
    let is_same_key = |old: &MySqlKey, new: &MySqlKey| {
        // A key follows a renamed column, unless it has an expression.
        let is_computed =
            (old.parts.iter()).any(|of| matches!(of.source, KeySource::Expression(_)));
        old.parts == new.parts
            && if is_computed { before } else { after }.key_definition(old)
                == after.key_definition(new)
    };
    let checks = |table: &MySqlTable| {
        let texts = table.checks.iter().map(|check| {
            (
                check.name.clone(),
                check.condition.clone(),
                table.check_definition(check),
            )
        });
        texts.collect::<Vec<_>>()
    };
    let (old_checks, new_checks, mut clauses) = (checks(before), checks(after), Vec::new());
    for (name, ..) in old_checks.iter().filter(|old| !new_checks.contains(old)) {
        clauses.push(format!("DROP CHECK {}", mysql_name(name)));
    }
    for old in &before.keys {
        if !after.keys.iter().any(|new| is_same_key(old, new)) {
            clauses.push(match old.kind {
                KeyKind::Primary => "DROP PRIMARY KEY".to_owned(),
                _ => format!("DROP KEY {}", mysql_name(&old.name)),
            });
        }
    }
    clauses.extend(column_clauses(before, after));
    for new in &after.keys {
        if !before.keys.iter().any(|old| is_same_key(old, new)) {
            clauses.push(format!("ADD {}", after.key_definition(new)));
        }
    }
    for (.., definition) in new_checks.iter().filter(|new| !old_checks.contains(new)) {
        clauses.push(format!("ADD {definition}"));
    }
    if before.collation != after.collation {
        let (charset, collation) = (after.collation.charset().name(), after.collation.name());
        clauses.push(format!("DEFAULT CHARSET={charset} COLLATE={collation}"));
    }
    if before.comment != after.comment {
        clauses.push(format!("COMMENT={}", mysql_string(&after.comment)));
    }
    clauses
}

fn column_clauses(before: &MySqlTable, after: &MySqlTable) -> Vec<String> {
    let (kept, dropped): (Vec<_>, Vec<_>) =
        (before.columns.iter()).partition(|old| after.column(old.id).is_some());
    // The columns before the first that moves need no place. MySQL refuses any clause for a generated key.
    let unmoved = kept
        .iter()
        .zip(&after.columns)
        .take_while(|(old, new)| old.id == new.id)
        .count();
    let dropped = dropped
        .iter()
        .map(|old| format!("DROP COLUMN {}", mysql_name(&old.name)));
    let mut clauses: Vec<String> = dropped.collect();
    for (at, new) in after.columns.iter().enumerate() {
        let definition = new.definition(after.collation);
        let keeps_order = at < unmoved || unmoved == kept.len();
        let place = match at {
            _ if keeps_order => String::new(),
            0 => " FIRST".to_owned(),
            _ => format!(" AFTER {}", mysql_name(&after.columns[at - 1].name)),
        };
        clauses.push(match before.column(new.id) {
            Some(old) if keeps_order && old.definition(after.collation) == definition => continue,
            Some(old) => format!(
                "CHANGE COLUMN {} {definition}{place}",
                mysql_name(&old.name)
            ),
            None => format!("ADD COLUMN {definition}{place}"),
        });
    }
    clauses
}
