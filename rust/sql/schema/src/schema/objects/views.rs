//! CREATE VIEW.

use aurora_datum::{Error, Result, SqlState, Type, quoted};
use aurora_sql_binder::{bind_stored_view, bind_view, marked_query, writable_columns};
use aurora_sql_catalog::error::{OrSql, already_exists};
use aurora_sql_catalog::{
    Guarded, Object, ObjectBody, Used, View, ViewColumn, declared_type, type_declaration,
};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::Persistence;
use aurora_sql_syntax::{Securable, parse_query, query_text, refuse};
use sqlparser::ast;

use super::sequences::no_column;
use super::view_options::written_options;
use crate::schema::{Ddl, reject};

impl Ddl<'_> {
    pub(in crate::schema) fn create_view(&self, create: &ast::CreateView) -> Result<()> {
        let ast::CreateView {
            or_alter,
            or_replace,
            materialized,
            secure,
            name,
            name_before_not_exists: _,
            columns,
            query,
            options,
            cluster_by,
            comment,
            with_no_schema_binding,
            if_not_exists,
            temporary,
            copy_grants,
            to,
            params,
        } = create;
        let flags = [
            *or_alter,
            *materialized,
            *secure,
            *with_no_schema_binding,
            *if_not_exists,
            *copy_grants,
            !cluster_by.is_empty(),
            comment.is_some(),
            to.is_some(),
            params.is_some(),
        ];
        let has_definitions = columns
            .iter()
            .any(|column| column.data_type.is_some() || column.options.is_some());
        reject(&[(
            flags.contains(&true) || has_definitions,
            "this form of CREATE VIEW",
        )])?;
        let columns = &columns
            .iter()
            .map(|given| self.new_name(&given.name))
            .collect::<Result<Vec<_>>>()?;
        let first = self.view_of(query, columns)?;
        let reads_temporary = first.uses.iter().any(|used| used.name.is_temporary());
        let persistence = if *temporary || reads_temporary {
            Persistence::Temporary
        } else {
            Persistence::Permanent
        };
        let name = self.new_relation_name(&self.new_parts(name)?, persistence)?;
        if reads_temporary && !temporary {
            self.settings.notify(
                "NOTICE",
                SqlState("00000"),
                format!("view \"{}\" will be a temporary view", name.name),
            );
        }
        // The query is bound again once its tables cannot change any more.
        for used in first
            .uses
            .iter()
            .filter(|used| matches!(used.target, Used::Table(_)))
        {
            self.share(&used.name.stored())?;
        }
        let objects = self.newest_objects_for(&name)?;
        self.edit().lock(&name.stored()).or_sql()?;
        let mut view = self.view_of(query, columns)?;
        self.change_view_options(&mut view, &written_options(options)?)?;
        match objects
            .named(&name)
            .filter(|_| *or_replace)
            .and_then(|old| Some((old, old.as_view()?)))
        {
            Some((object, old)) => {
                self.authority()?
                    .require_owner(&Guarded::Object(object.clone()))?;
                keep_columns(old, &mut view)?;
                self.store(&object.with_body(ObjectBody::View(view)))
            }
            None => {
                self.names(&name.stored())?
                    .claim_relation(&name.name)
                    .map_err(|error| match or_replace {
                        true => Error::new(
                            SqlState::WRONG_OBJECT_TYPE,
                            format!("\"{}\" is not a view", name.name),
                        ),
                        false => error,
                    })?;
                self.create_object(name, |_| Ok(ObjectBody::View(view)))
            }
        }
    }

    pub(super) fn view_of(&self, query: &ast::Query, names: &[String]) -> Result<View> {
        let (statement, uses) = self.binding(|names| bind_view(self.text, query, names))?;
        refuse(&[(!statement.changes.is_empty(), "a data change in a view")])?;
        // Its owner's rights on the relations are checked when it is read, but their names are not looked up again.
        let mut needs = statement.needs.clone();
        needs
            .privileges
            .retain(|need| need.on.kind() == Securable::Schema);
        needs.password_reads.clear();
        self.authority()?.check_all(&needs, false)?;
        let (results, mut columns) = (
            statement.columns.clone().unwrap_or_default(),
            Vec::<ViewColumn>::new(),
        );
        if names.len() > results.len() {
            return syntax_error("CREATE VIEW names more columns than its query has");
        }
        for (position, result) in results.into_iter().enumerate() {
            let name = names.get(position).cloned().unwrap_or(result.name);
            if columns.iter().any(|column| column.name == name) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column \"{name}\" specified more than once; rename one with AS"),
                );
            }
            if result.ty.element().unwrap_or(result.ty) == Type::Record {
                return fail(
                    SqlState::INVALID_TABLE_DEFINITION,
                    format!(
                        "column \"{name}\" cannot have type {}; cast it to another type",
                        result.ty
                    ),
                );
            }
            let (ty, modifier) = result.shape.declared(result.ty, result.modifier);
            columns.push(ViewColumn {
                name,
                ty: type_declaration(ty, modifier),
                comment: None,
                mysql: None,
                default: None,
            });
        }
        let text = query_text(query);
        refuse(&[(
            !parse_query(&text).is_ok_and(|again| *again == *query),
            "this form of a view's query",
        )])?;
        let text = self
            .binding(|names| marked_query(names, query))?
            .unwrap_or(text);
        Ok(View {
            query: self.with_oids(&text)?,
            columns,
            uses,
            writable: writable_columns(query, &statement.action),
            ..View::default()
        })
    }

    pub(in crate::schema) fn rename_view_column(
        &self,
        object: &Object,
        name: &str,
        to: &str,
    ) -> Result<()> {
        let mut object = object.clone();
        if let ObjectBody::View(view) = &mut object.body {
            let position = view
                .columns
                .iter()
                .position(|column| column.name == name)
                .ok_or_else(|| no_column(name))?;
            if view.columns.iter().any(|column| column.name == to) {
                return already_exists(SqlState::DUPLICATE_COLUMN, "column", to);
            }
            to.clone_into(&mut view.columns[position].name);
        }
        self.store(&object)
    }

    /// Whether a query that is stored under this name is valid.
    pub(super) fn can_bind_query(&self, name: aurora_sql_catalog::FullName, view: View) -> bool {
        self.binding(|names| bind_stored_view(names, name, view))
            .is_ok()
    }

    /// Whether the stored query of a view is valid.
    pub(super) fn can_bind_view(&self, view: &Object) -> bool {
        let text = format!(
            "TABLE {}.{}",
            quoted(&view.name.schema),
            quoted(&view.name.name)
        );
        self.binding(|names| bind_view(&text, &*parse_query(&text)?, names))
            .is_ok()
    }
}

/// Other views rely on the columns of one that is replaced, so it can only get more.
fn keep_columns(old: &View, new: &mut View) -> Result<()> {
    // The labels of an enum may have changed since.
    let type_of =
        |column: &ViewColumn| declared_type(&column.ty).map(|(ty, modifier)| (ty.oid(), modifier));
    for (position, column) in old.columns.iter().enumerate() {
        match new
            .columns
            .get_mut(position)
            .filter(|new| new.name == column.name && type_of(new) == type_of(column))
        {
            Some(kept) => {
                (kept.comment, kept.default) = (column.comment.clone(), column.default.clone())
            }
            None => {
                let message = format!(
                    "the new query must keep the name, type and place of the view's column \"{}\"; drop the view first",
                    column.name
                );
                return fail(SqlState::INVALID_TABLE_DEFINITION, message);
            }
        }
    }
    Ok(())
}
