//! Finds the overloads of extensions in a text that will be stored. `syntax::overloads` says why.

use aurora_datum::{Error, Extension, Result, Type, comparison_type, quoted};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_plan::Expr;
use aurora_sql_syntax::overloads::{
    BUILT_IN, Overload, compared_pairs, with_marks, with_overload_schemas,
};
use aurora_sql_syntax::routines::{called_names, routine_mark};
use aurora_sql_syntax::{name_parts, parse_expr, parse_query, query_text};
use rustc_hash::FxHashMap;
use sqlparser::ast;

use crate::bind::expr::without_parentheses;
use crate::bind::function::resolve;
use crate::bind::stored::with_constants;
use crate::bind::{Binder, Namespace, default_for, on_row};

#[derive(Default)]
pub(crate) struct Overloads {
    /// The extension that the node being bound has used, apart from its operands.
    used: Option<&'static str>,
    found: Vec<Overload>,
    /// The types of the nodes that have been bound, by their addresses.
    types: FxHashMap<usize, Type>,
}

impl Overloads {
    fn compares_without_extension(&self, left: &ast::Expr, right: &ast::Expr) -> bool {
        let [left, right] =
            [left, right].map(|tree| self.types.get(&std::ptr::from_ref(tree).addr()));
        (left
            .zip(right)
            .and_then(|(left, right)| comparison_type(*left, *right)))
        .is_some_and(|ty| ty.extension().is_none() || ty.element().is_some())
    }
}

/// The extension that has the operators and casts of a type. Those of arrays are built in, whatever their elements are.
pub(crate) fn scalar_extension(ty: Type) -> Option<&'static str> {
    match ty {
        Type::Custom(_) => ty.extension(),
        _ => None,
    }
}

/// Whether a call would find a built-in function if the search path lacked the extension.
fn is_overloaded(call: &ast::Function) -> bool {
    matches!(name_parts(&call.name).as_deref(), Ok([name])
        if name == "nullif" || Extension::with_function(name).is_some() && Extension::needed_for(name).is_none())
}

impl Binder<'_> {
    pub(crate) fn note_overload(&mut self, extension: Option<&'static str>) {
        if let Some(overloads) = &mut self.overloads {
            overloads.used = overloads.used.or(extension);
        }
    }

    pub(crate) fn note_comparison(&mut self, ty: Type) {
        if let Some(extension) = scalar_extension(ty) {
            self.note_overload(Some(extension));
            self.need_extension(extension, None);
        }
    }

    /// A key that repeats an output column is not bound again.
    pub(crate) fn note_repeated(&mut self, output: Option<&ast::Expr>, key: &ast::Expr) {
        if let Some(output) = output {
            self.repeat_edits(without_parentheses(output), without_parentheses(key));
        }
        if let (Some(overloads), Some(output), true) =
            (&mut self.overloads, output, self.views.is_empty())
        {
            Overload::repeat(
                &mut overloads.found,
                self.text,
                without_parentheses(output),
                without_parentheses(key),
            );
        }
    }

    /// Notes a function in FROM that is an overload of an extension.
    pub(crate) fn note_function_source(
        &mut self,
        written: &ast::ObjectName,
        name: &str,
        arguments: &[Expr],
    ) {
        if let (Some(overloads), Some(names), [only]) =
            (&mut self.overloads, self.names, &written.0[..])
            && self.views.is_empty()
            && Extension::needed_for(name).is_none()
            && let Some(extension) = resolve(name, arguments)
                .ok()
                .and_then(|of| of.function.extension)
            && let Some(installed) = names.objects.extension(&names.path.database, extension)
            && let Some(word) = only.as_ident()
        {
            let schema = quoted(&installed.name.schema);
            overloads
                .found
                .extend(Overload::of_function(self.text, word, extension, schema));
        }
    }

    /// Notes the name of a user's routine, which gets the mark of its OID.
    pub(crate) fn note_routine(&mut self, written: &ast::ObjectName, oid: u32) {
        if let (Some(overloads), Some(first)) = (
            &mut self.overloads,
            written.0.first().and_then(|part| part.as_ident()),
        ) {
            overloads.found.extend(Overload::of_function(
                self.text,
                first,
                BUILT_IN,
                routine_mark(oid),
            ));
        }
    }

    /// Notes a node that applies a user's operator or cast.
    pub(crate) fn note_operation(&mut self, tree: &ast::Expr, oid: u32) -> Result<()> {
        if let Some(overloads) = &mut self.overloads {
            let found = Overload::of_operation(self.text, tree, oid);
            overloads.found.push(found.ok_or_else(|| {
                Error::unsupported("storing this use of an operator or a cast")
                    .with_hint("call its function")
            })?);
        }
        Ok(())
    }

    /// What the FROM clause of a subquery has used says nothing about the operator before it.
    pub(crate) fn forget_overload(&mut self) {
        if let Some(overloads) = &mut self.overloads {
            overloads.used = None;
        }
    }

    pub(crate) fn value_noting_overloads(&mut self, tree: &ast::Expr) -> Result<Expr> {
        let outer = self.overloads.as_mut().and_then(|of| of.used.take());
        let value = self.value(tree);
        if let (Some(overloads), Ok(value)) = (&mut self.overloads, &value) {
            overloads
                .types
                .insert(std::ptr::from_ref(tree).addr(), value.ty);
        }
        if let Some(overloads) = &mut self.overloads
            && let Some(extension) = std::mem::replace(&mut overloads.used, outer)
            && self.views.is_empty()
            && match tree {
                ast::Expr::Function(call) => is_overloaded(call),
                // Other nodes look at the syntax of these.
                ast::Expr::Subquery(_) | ast::Expr::Exists { .. } | ast::Expr::Identifier(_) => {
                    false
                }
                _ => true,
            }
        {
            overloads
                .found
                .extend(Overload::of(self.text, tree, extension));
            for (left, right) in compared_pairs(tree) {
                if overloads.compares_without_extension(left, right) {
                    overloads
                        .found
                        .extend(Overload::of(self.text, right, BUILT_IN));
                }
            }
        }
        value
    }
}

/// The printed text of a tree with its constants and marks, unless it needs none. `bind` parses and binds the binder's text.
pub(crate) fn marked_text(
    names: &Namespace<'_>,
    tree: &impl std::fmt::Display,
    bind: impl Fn(&mut Binder<'_>) -> Result<()>,
) -> Result<Option<String>> {
    if names.path.dialect != aurora_sql_syntax::Dialect::Postgres {
        return Ok(None);
    }
    let mut installed = names.objects.extensions(&names.path.database);
    let written = with_overload_schemas(&query_text(tree), &|_| None);
    let text = with_constants(names, &written, &bind)?;
    let is_routine = |name: &Vec<String>| {
        names
            .objects
            .routines(names.path, name)
            .is_ok_and(|of| !of.is_empty())
    };
    if !installed.any(|of| {
        of.as_type().is_some() || Extension::ON_BUILT_IN_TYPES.contains(&of.name.name.as_str())
    }) && !called_names(&text).iter().any(is_routine)
        && names.objects.operations().next().is_none()
    {
        return Ok((text != written).then_some(text));
    }

    let mut binder = Binder::new(&text, Some(names));
    binder.overloads = Some(Overloads::default());
    bind(&mut binder)?;
    let found = binder.overloads.take().unwrap_or_default().found;
    Ok((!found.is_empty() || text != written).then(|| with_marks(&text, found)))
}

/// The text of a view's query with marks, unless it needs none.
pub fn marked_query(names: &Namespace<'_>, query: &ast::Query) -> Result<Option<String>> {
    let text = marked_text(names, query, |binder| {
        binder.is_statement = true;
        binder.top_query(&*parse_query(binder.text)?).map(drop)
    })?;
    // The marks count towards the limit on nesting.
    text.map(|text| parse_query(&text).map(|_| text))
        .transpose()
}

/// An expression on a table's rows with marks, unless it needs none.
pub fn marked_on_row(
    names: &Namespace<'_>,
    expr: &ast::Expr,
    table: &str,
    columns: &[SqlColumn],
) -> Result<Option<ast::Expr>> {
    let text = marked_text(names, expr, |binder| {
        let tree = parse_expr(binder.text)?;
        on_row(binder, &tree, table, columns, false).map(drop)
    })?;
    text.as_deref().map(parse_expr).transpose()
}

/// The same for the default of a column.
pub fn marked_default(
    names: &Namespace<'_>,
    expr: &ast::Expr,
    column: &SqlColumn,
) -> Result<Option<ast::Expr>> {
    let text = marked_text(names, expr, |binder| {
        let tree = parse_expr(binder.text)?;
        default_for(binder, &tree, column).map(drop)
    })?;
    text.as_deref().map(parse_expr).transpose()
}
