//! The functions that stand for MySQL's SHOW. Some names of their columns depend on the session and on the catalog.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::Object;
use aurora_sql_catalog::mysql::Collation;
use aurora_sql_plan::{Expr, ExprKind, Firmness};
use aurora_sql_syntax::mysql::AccountName;
use aurora_sql_syntax::{Dialect, refuse};
use aurora_sql_system::mysql::{is_information_view, show_relation};

use crate::bind::scope::Column;
use crate::bind::{Binder, Rows};

/// In MySQL's catalog only the names of databases, tables and accounts keep their case in comparisons. Its measurements
/// keep their fractions.
pub(crate) fn shape_catalog_column(column: &mut Column) {
    let name = column.name.as_str();
    let is_exact = name.ends_with("_SCHEMA")
        || name.ends_with("TABLE_NAME")
        || matches!(
            name,
            "SCHEMA_NAME" | "Database" | "Tables_in_" | "Table" | "Name"
        )
        || matches!(
            name,
            "User" | "Db" | "Table_name" | "FROM_USER" | "TO_USER" | "DEFAULT_ROLE_USER"
        );
    match column.ty {
        Type::Float8 => column.shape.scale = None,
        Type::TimestampTz if name == "LAST_UPDATE_TIMESTAMP" => column.shape.scale = Some(6),
        _ => {}
    }
    if is_exact {
        (column.shape.text_collation, column.shape.firmness) =
            (Collation::CATALOG_NAMES, Firmness::Column);
    }
}

impl Binder<'_> {
    /// The name of the column of a view in MySQL's `information_schema` that a value repeats. A result has it in upper case.
    pub(crate) fn catalog_name(&self, value: &Expr) -> Option<String> {
        let slot = value.as_slot()?;
        let mut relations = self.uses.iter().filter(|(used, _)| {
            used.name.schema.is_empty() && is_information_view(&used.name.name)
        });
        relations.find_map(|(used, slots)| {
            let column = used
                .columns
                .get(slots.iter().position(|own| *own == slot)?)?;
            Some(column.name.clone())
        })
    }

    /// Returns `None` for any other function.
    pub(crate) fn shown(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<Rows>> {
        // A SHOW checks the privileges of the session, which a view must not borrow from its reader.
        let names = (self.names)
            .filter(|names| names.path.dialect == Dialect::MySql && self.views.is_empty());
        let (Some(names), Some(mut function)) = (names, show_relation(name)) else {
            return Ok(None);
        };
        let text = |argument: &Expr| match &argument.kind {
            ExprKind::Constant(Datum::Text(text)) => Some(Some(text.to_string())),
            ExprKind::Constant(Datum::Null) => Some(None),
            _ => None,
        };
        let texts: Option<Vec<Option<String>>> = arguments.iter().map(text).collect();
        let Some([database, table, pattern]) = texts.as_deref() else {
            return refuse(&[(true, "this call of a SHOW")]).map(|()| None);
        };
        if name == "show create table" {
            let full = names
                .path
                .mysql_name(&Vec::from_iter(database.iter().chain(table).cloned()))?;
            let is_view = names
                .objects
                .named(&full)
                .map(|of| &**of)
                .and_then(Object::as_view)
                .is_some();
            function = show_relation("show create view")
                .filter(|_| is_view)
                .unwrap_or(function);
        }
        let mut rows = self.function_rows(function, arguments.to_vec(), "");
        let pattern = pattern
            .as_ref()
            .map(|text| format!(" ({text})"))
            .unwrap_or_default();
        for column in &mut rows.columns {
            shape_catalog_column(column);
            column.name = match &*column.name {
                "Tables_in_" => format!(
                    "Tables_in_{}{pattern}",
                    database.as_ref().unwrap_or(&names.path.database)
                ),
                "Database" => format!("Database{pattern}"),
                start @ ("Grants-for-" | "CREATE-USER-for-") => format!(
                    "{}{}",
                    start.replace('-', " "),
                    AccountName::of_role(table.as_deref().unwrap_or(&names.path.user.name))
                        .unquoted()
                ),
                other => other.replace('-', " "),
            };
        }
        Ok(Some(rows))
    }
}
