//! The functions that views and checks call. As in PostgreSQL, the built-in ones are left out, so all belong to extensions.

use aurora_datum::Result;
use aurora_sql_catalog::{Caller, Calls, FullName};

use crate::system::directory::{ConstraintKind, Directory, FIRST_VIEW, RelationKind};
use crate::system::oids::OWNER;
use crate::system::procedures::Procedure;
use crate::system::rows::{Declaration, Rows, empty, row};

/// The executor has the list of functions, so it calls [`call_rows`].
#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    empty(FIRST_VIEW + 1505, "check_constraint_routine_usage",
        "constraint_catalog:name constraint_schema:name constraint_name:name specific_catalog:name specific_schema:name \
         specific_name:name").live(),
    empty(FIRST_VIEW + 1526, "view_routine_usage",
        "table_catalog:name table_schema:name table_name:name specific_catalog:name specific_schema:name \
         specific_name:name").live(),
];

/// The rows of one of these views. Only the owner of a function sees its callers.
pub fn call_rows(
    d: &Directory,
    view: &str,
    procedures: &[Procedure],
    find: &dyn Fn(&Caller<'_>) -> Result<Calls>,
) -> Result<Rows> {
    let callers = match view {
        _ if !d
            .objects
            .has_privileges_of(d.settings.identity.current().oid, OWNER) =>
        {
            Vec::new()
        }
        "view_routine_usage" => views(d),
        _ => checks(d),
    };
    let (mut rows, database) = (Rows::new(), d.database());
    for (name, caller) in callers {
        let mut calls = find(&caller)?;
        calls.retain(|(function, _)| function.extension.is_some());
        let called = procedures.iter().filter(|of| of.is_among(&calls));
        rows.extend(called.map(|of| {
            row![
                database,
                name.schema,
                name.name,
                database,
                of.schema(d),
                of.specific_name()
            ]
        }));
    }
    Ok(rows)
}

fn uses_extension(d: &Directory, text: &str) -> bool {
    d.objects
        .extensions(d.database())
        .any(|of| d.names_extension(text, of.oid))
}

fn views(d: &Directory) -> Vec<(FullName, Caller<'_>)> {
    let all = d.relations().filter_map(|of| {
        let view = of
            .as_view()
            .filter(|view| !view.is_mysql && uses_extension(d, &view.query))?;
        Some((of.name.clone(), Caller::View(d.objects.get(of.oid)?, view)))
    });
    all.collect()
}

fn checks(d: &Directory) -> Vec<(FullName, Caller<'_>)> {
    let of_tables = d.constraints().filter_map(|of| {
        let relation = d.relation(of.table)?;
        match (&of.kind, &relation.kind) {
            (ConstraintKind::Check(text), RelationKind::Table(table))
                if uses_extension(d, text) =>
            {
                let text = d.member_text(of.table, text);
                Some((
                    relation.name.sibling(&of.name),
                    Caller::TableCheck(table, text),
                ))
            }
            _ => None,
        }
    });
    let of_domains = d
        .domain_checks()
        .filter(|(_, check)| uses_extension(d, &check.condition.text))
        .filter_map(|(of, check)| {
            let caller =
                Caller::DomainCheck(of.as_domain()?.base.base(), d.domain_text(&check.condition));
            Some((of.name.sibling(&check.name), caller))
        });
    of_tables.chain(of_domains).collect()
}
