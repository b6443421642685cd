//! Queries: WITH, the select list, grouping, sorting, limits and set operations.

use aurora_datum::{Type, common_type, quoted};
use aurora_sql_syntax::queries::{after_prefix, computed_count, lock_marker_and_table};
use aurora_sql_syntax::{name_of, name_parts, recurse};
use sqlparser::ast::{self, Expr as Tree, SetExpr};

use super::Printer;
use super::facts::OutputValue;
use super::from::name_list;
use super::layout::{Doc, ListKind, Piece, STEP};
use super::operand::{Form, Operand};
use crate::bind::expr::without_parentheses;
use crate::bind::query::is_all;
use crate::bind::query::order::Tail;

/// What a query's surroundings say about its columns.
#[derive(Clone, Copy)]
pub(super) struct Heading<'h> {
    /// They replace the query's own.
    names: &'h [String],
    /// Whether anything can refer to them by name.
    is_visible: bool,
    /// The types that its literals get. One that is unknown leaves them open.
    types: &'h [Type],
}

impl<'h> Heading<'h> {
    pub const OWN: Heading<'h> = Heading {
        names: &[],
        is_visible: true,
        types: &[],
    };

    pub const HIDDEN: Heading<'h> = Heading {
        is_visible: false,
        ..Heading::OWN
    };

    /// That of the query of an INSERT.
    pub fn of_types(types: &'h [Type]) -> Heading<'h> {
        Heading {
            types,
            ..Heading::HIDDEN
        }
    }

    pub fn of_view(names: &'h [String]) -> Heading<'h> {
        Heading {
            names,
            ..Heading::OWN
        }
    }
}

/// A printed column of a select list.
struct Output {
    name: String,
    /// The name that it is printed with.
    label: String,
    tree: Option<Box<Tree>>,
    value: Operand,
}

pub(super) fn is_bare(query: &ast::Query) -> bool {
    query.with.is_none() && Tail::of(query).is_ok_and(|tail| tail.is_empty())
}

/// A body without the parentheses that change nothing.
fn bare(mut body: &SetExpr) -> &SetExpr {
    while let SetExpr::Query(query) = body
        && is_bare(query)
    {
        body = &query.body;
    }
    body
}

fn position_in(tree: &Tree) -> Option<usize> {
    match without_parentheses(tree) {
        Tree::Value(number) => number.to_string().parse::<usize>().ok()?.checked_sub(1),
        _ => None,
    }
}

impl Printer<'_> {
    pub(super) fn query(&mut self, query: &ast::Query, heading: Heading<'_>) -> Option<Doc> {
        match bare(&query.body) {
            SetExpr::Query(inner) if is_bare(query) => recurse(|| self.query(inner, heading)),
            body => self.whole(query.with.as_ref(), body, Tail::of(query).ok()?, heading),
        }
    }

    /// Prints something that has relations of its own.
    pub(super) fn in_level(&mut self, print: impl FnOnce(&mut Self) -> Option<Doc>) -> Option<Doc> {
        self.levels.push(Vec::new());
        let doc = recurse(|| print(self))?;
        self.levels.pop();
        Some(Piece::Query(doc).into())
    }

    /// The start of a statement. Its clauses are indented from here on.
    pub(super) fn start(&self, keyword: &str) -> Doc {
        let is_flat = self.routine.is_some_and(super::is_return);
        doc![Piece::Indent(STEP), if is_flat { "" } else { " " }, keyword]
    }

    fn whole(
        &mut self,
        with: Option<&ast::With>,
        body: &SetExpr,
        tail: Tail<'_>,
        heading: Heading<'_>,
    ) -> Option<Doc> {
        self.in_level(|printer| {
            if let SetExpr::Select(select) = body {
                printer.name_items(&select.from)?;
            }
            let mut doc = printer.with(with)?;
            let mut keys = Vec::new();
            match body {
                SetExpr::Select(select) => {
                    let (own, outputs) = printer.select(select, heading)?;
                    doc.push(own);
                    for key in tail.order {
                        let value = printer.sort_key(&key.expr, &outputs)?;
                        keys.push(printer.directed(value, key)?);
                    }
                }
                SetExpr::Values(values)
                    if tail.order.is_empty()
                        && heading
                            .names
                            .iter()
                            .zip(1..)
                            .all(|(name, number)| *name == format!("column{number}")) =>
                {
                    let types = printer.column_types(body)?;
                    doc.push(doc![printer.start(""), printer.values(values, &types)?]);
                }
                SetExpr::SetOperation { .. } => {
                    doc.push(printer.set_operation(body, heading)?);
                    let names = printer.column_names(body)?;
                    for key in tail.order {
                        let position =
                            position_in(&key.expr).or_else(|| {
                                match without_parentheses(&key.expr) {
                                    Tree::Identifier(name) => {
                                        names.iter().position(|of| *of == name_of(name))
                                    }
                                    _ => None,
                                }
                            })?;
                        keys.push(printer.directed(doc![(position + 1).to_string()], key)?);
                    }
                }
                _ => return None,
            }
            if !keys.is_empty() {
                doc.push(doc![Doc::clause(" ORDER BY ", 1), Doc::list(keys)]);
            }
            Some(doc![
                doc,
                printer.limits(tail)?,
                printer.locks(body, tail.locks)?
            ])
        })
    }

    pub(super) fn with(&mut self, with: Option<&ast::With>) -> Option<Doc> {
        let Some(with) = with else {
            return Some(Doc::default());
        };
        let mut tables = Vec::new();
        for table in &with.cte_tables {
            if table.from.is_some() {
                return None;
            }
            let mut doc = doc![quoted(&name_of(&table.alias.name))];
            let columns = Vec::from_iter(table.alias.columns.iter().map(|of| name_of(&of.name)));
            if !columns.is_empty() {
                doc.push(name_list(&columns));
            }
            let storage = table.materialized.as_ref().map(|of| format!("{of} "));
            let query = self.query(&table.query, Heading::OWN)?;
            let query = doc![Piece::Line(0), query, Piece::Line(0)].enclosed();
            tables.push(doc![doc, " AS ", storage.unwrap_or_default(), query]);
        }
        let start = self.start(if with.recursive {
            "WITH RECURSIVE "
        } else {
            "WITH "
        });
        Some(doc![
            start,
            Doc::list(tables),
            Piece::Indent(-STEP),
            Piece::Line(0)
        ])
    }

    pub(super) fn values(&mut self, values: &ast::Values, types: &[Type]) -> Option<Doc> {
        let mut rows = Vec::new();
        for row in &values.rows {
            let cells = row
                .content
                .iter()
                .zip(types)
                .map(|(tree, ty)| self.cell(tree, *ty));
            rows.push(Doc::joined(cells.collect::<Option<Vec<_>>>()?, ",").enclosed());
        }
        Some(doc!["VALUES ", Doc::list(rows)])
    }

    /// A value in a row or in an assignment.
    pub(super) fn cell(&mut self, tree: &Tree, ty: Type) -> Option<Doc> {
        if matches!(tree, Tree::Identifier(word) if word.quote_style.is_none() && name_of(word) == "default")
        {
            return Some("DEFAULT".into());
        }
        let value = self.listed(tree)?;
        Some(self.settled(value, ty).doc)
    }

    /// The types of a body's columns. Those of a SELECT's literals may still be open.
    pub(super) fn column_types(&self, body: &SetExpr) -> Option<Vec<Type>> {
        let common = |rows: Vec<Vec<Type>>| {
            let column = |at: usize| {
                let types = rows.iter().map(|row| Some(row.get(at)?.base()));
                common_type(&types.collect::<Option<Vec<_>>>()?, "").ok()
            };
            (0..rows.first()?.len()).map(column).collect()
        };
        recurse(|| match body {
            SetExpr::Select(select) => {
                let outputs = self.facts.outputs(&select.projection)?;
                Some(outputs.iter().map(|of| of.ty).collect())
            }
            SetExpr::Query(query) => self.column_types(&query.body),
            SetExpr::SetOperation { left, right, .. } => {
                common(vec![self.column_types(left)?, self.column_types(right)?])
            }
            SetExpr::Values(values) => {
                let rows = (values.rows.iter()).map(|row| {
                    row.content
                        .iter()
                        .map(|of| self.facts.type_of(of))
                        .collect()
                });
                common(rows.collect::<Option<_>>()?)
            }
            _ => None,
        })
    }

    fn column_names(&self, mut body: &SetExpr) -> Option<Vec<String>> {
        loop {
            body = match body {
                SetExpr::Select(select) => {
                    let outputs = self.facts.outputs(&select.projection)?;
                    return Some(outputs.into_iter().map(|of| of.name).collect());
                }
                SetExpr::Query(query) => &query.body,
                SetExpr::SetOperation { left, .. } => left,
                _ => return Some(Vec::new()),
            }
        }
    }

    fn set_operation(&mut self, body: &SetExpr, heading: Heading<'_>) -> Option<Doc> {
        let kind_of = |body: &SetExpr| match body {
            SetExpr::SetOperation {
                op, set_quantifier, ..
            } => Some((*op, is_all(*set_quantifier).ok()?)),
            _ => None,
        };
        let SetExpr::SetOperation { left, right, .. } = body else {
            return match body {
                SetExpr::Query(query) => Some(self.query(query, heading)?.enclosed()),
                _ => self.whole(None, body, Tail::default(), heading),
            };
        };
        let (left, right, (operator, all)) = (bare(left), bare(right), kind_of(body)?);
        let types = self.column_types(body)?;
        let mut heading = Heading {
            types: &types,
            ..heading
        };
        let first = recurse(|| self.set_operation(left, heading))?;
        heading.is_visible = false;
        let second = recurse(|| self.set_operation(right, heading))?;
        let indented = |doc: Doc| {
            let doc = doc![
                Piece::Indent(STEP),
                Piece::Line(0),
                doc,
                Piece::Indent(-STEP)
            ];
            doc![doc, Piece::Line(0)].enclosed()
        };
        Some(doc![
            match kind_of(left).is_some_and(|kind| kind != (operator, all)) {
                true => doc![indented(first), " "],
                false => doc![first, " ", Piece::Line(0)],
            },
            format!("{operator} {}", if all { "ALL " } else { "" }),
            match kind_of(right) {
                Some(_) => indented(second),
                None => doc![Piece::Line(0), second],
            },
        ])
    }

    /// A select list or a RETURNING list, after its keyword.
    pub(super) fn output_list(
        &mut self,
        items: &[ast::SelectItem],
        heading: Heading<'_>,
    ) -> Option<Doc> {
        Some(self.outputs(items, heading)?.0)
    }

    fn outputs(
        &mut self,
        items: &[ast::SelectItem],
        heading: Heading<'_>,
    ) -> Option<(Doc, Vec<Output>)> {
        let (mut docs, mut outputs) = (Vec::new(), Vec::new());
        for (at, fact) in self.facts.outputs(items)?.into_iter().enumerate() {
            let (value, tree) = match fact.value {
                OutputValue::Written(tree) => (self.listed(&tree)?, Some(tree)),
                OutputValue::Starred(column) => (self.referred(column)?, None),
            };
            let ty = heading.types.get(at);
            let value = self.settled(value, *ty.unwrap_or(&fact.ty));
            let name = heading.names.get(at).unwrap_or(&fact.name);
            let is_named = match &value.form {
                Form::Column(own) | Form::BareColumn(own) => own == name,
                _ => !heading.is_visible && name == "?column?",
            };
            docs.push(match is_named {
                true => value.doc.clone(),
                false => doc![value.doc.clone(), " AS ", quoted(name)],
            });
            let (label, name) = (name.clone(), fact.name);
            outputs.push(Output {
                name,
                label,
                tree,
                value,
            });
        }
        let space = if docs.is_empty() { "" } else { " " };
        Some((doc![space, Piece::List(docs, ListKind::Outputs)], outputs))
    }

    fn select(&mut self, select: &ast::Select, heading: Heading<'_>) -> Option<(Doc, Vec<Output>)> {
        let (list, outputs) = self.outputs(&select.projection, heading)?;
        // Under other names, an output could capture a key that has no relation.
        let is_renamed = heading
            .names
            .iter()
            .zip(&outputs)
            .any(|(name, of)| *name != of.name);
        if is_renamed
            && outputs
                .iter()
                .any(|of| matches!(of.value.form, Form::BareColumn(_)))
        {
            return None;
        }
        let mut doc = self.start("SELECT");
        match &select.distinct {
            None | Some(ast::Distinct::All) => {}
            Some(ast::Distinct::Distinct) => doc.push(" DISTINCT"),
            Some(ast::Distinct::On(trees)) => {
                let keys = trees.iter().map(|tree| self.sort_key(tree, &outputs));
                let keys = keys.collect::<Option<Vec<_>>>()?;
                doc.push(doc![" DISTINCT ON ", Doc::list(keys).enclosed()]);
            }
        }
        doc.push(doc![list, self.sources(" FROM ", &select.from)?]);
        doc.push(self.condition(" WHERE ", 1, select.selection.as_ref())?);
        if let ast::GroupByExpr::Expressions(items, _) = &select.group_by {
            doc.push(self.group_by(items, &outputs)?);
        }
        doc.push(self.condition(" HAVING ", 0, select.having.as_ref())?);
        let mut windows = Vec::new();
        for ast::NamedWindowDefinition(name, window) in &select.named_window {
            let ast::NamedWindowExpr::WindowSpec(spec) = window else {
                return None;
            };
            windows.push(doc![quoted(&name_of(name)), " AS ", self.window(spec)?]);
        }
        if !windows.is_empty() {
            doc.push(doc![Doc::clause(" WINDOW ", 1), Doc::list(windows)]);
        }
        Some((doc, outputs))
    }

    /// A clause with a condition. It is empty without one.
    pub(super) fn condition(
        &mut self,
        keyword: &str,
        indent: i32,
        tree: Option<&Tree>,
    ) -> Option<Doc> {
        match tree {
            Some(tree) => Some(doc![
                Doc::clause(keyword, indent),
                self.expr_as(tree, Type::Bool)?
            ]),
            None => Some(Doc::default()),
        }
    }

    fn group_by(&mut self, items: &[Tree], outputs: &[Output]) -> Option<Doc> {
        let (mut keys, mut keyword) = (Vec::new(), " GROUP BY ");
        for mut item in items {
            if let Some(rest) = after_prefix(item, "distinct") {
                (item, keyword) = (rest, " GROUP BY DISTINCT ");
            }
            let (name, sets) = match without_parentheses(item) {
                Tree::Rollup(sets) => ("ROLLUP", sets),
                Tree::Cube(sets) => ("CUBE", sets),
                Tree::GroupingSets(sets) => ("GROUPING SETS ", sets),
                Tree::Tuple(trees) if trees.is_empty() => {
                    keys.push(doc!["()"]);
                    continue;
                }
                plain => {
                    let trees = match plain {
                        Tree::Tuple(trees) => &trees[..],
                        _ => std::slice::from_ref(item),
                    };
                    for key in self.keys_among(trees, outputs)? {
                        if !keys.contains(&key) {
                            keys.push(key);
                        }
                    }
                    continue;
                }
            };
            let mut lists = Vec::new();
            for set in sets {
                let list = Doc::list(self.keys_among(set, outputs)?);
                let is_bare = set.len() == 1 && !name.ends_with(' ');
                lists.push(if is_bare { list } else { list.enclosed() });
            }
            keys.push(doc![name, Doc::list(lists).enclosed()]);
        }
        Some(match keys.is_empty() {
            true => Doc::default(),
            false => doc![Doc::clause(keyword, 1), Doc::list(keys)],
        })
    }

    fn keys_among(&mut self, trees: &[Tree], outputs: &[Output]) -> Option<Vec<Doc>> {
        trees
            .iter()
            .map(|tree| self.key_among(tree, outputs).map(|value| self.key(value)))
            .collect()
    }

    /// A key of ORDER BY or DISTINCT ON. A column keeps its relation if another output has its name.
    fn sort_key(&mut self, tree: &Tree, outputs: &[Output]) -> Option<Doc> {
        let value = self.key_among(tree, outputs)?;
        if let (Form::Column(name), Some(item)) = (&value.form, self.only_item())
            && outputs
                .iter()
                .any(|of| of.label == *name && of.value.form != value.form)
        {
            return Some(doc![quoted(&item.shown), ".", quoted(name)]);
        }
        Some(self.key(value))
    }

    /// A key that may name, number or repeat an output column. The binder has left such a one unbound.
    fn key_among(&mut self, tree: &Tree, outputs: &[Output]) -> Option<Operand> {
        let value = match (self.facts.type_of(tree), without_parentheses(tree)) {
            (Some(_), _) => self.listed(tree)?,
            (None, own) => {
                let is_it = |of: &Output| match own {
                    Tree::Identifier(name) => of.name == name_of(name),
                    _ => of.tree.as_deref().map(without_parentheses) == Some(own),
                };
                let position = position_in(own).or_else(|| outputs.iter().position(is_it))?;
                outputs.get(position)?.value.clone()
            }
        };
        let captures = |name: &String, of: &Output| of.name == *name && of.value.form != value.form;
        match &value.form {
            Form::BareColumn(name) if outputs.iter().any(|of| captures(name, of)) => None,
            _ => Some(value),
        }
    }

    /// A value as a key. A constant gets its type, so that it is no column number, and a call cannot be taken for CUBE.
    pub(super) fn key(&self, value: Operand) -> Doc {
        let value = self.settled(value, Type::Text);
        match &value.form {
            Form::Constant(bare) => {
                doc![
                    bare.as_str(),
                    "::",
                    self.type_name(value.ty, value.modifier)
                ]
            }
            Form::Column(_) | Form::BareColumn(_) | Form::Row => value.doc,
            Form::Call | Form::Conversion => value.doc.enclosed(),
            _ if self.is_pretty => value.doc.enclosed(),
            _ => value.doc,
        }
    }

    pub(super) fn directed(&self, value: Doc, key: &ast::OrderByExpr) -> Option<Doc> {
        let is_descending = match &key.options.sort {
            None | Some(ast::OrderBySort::Asc) => false,
            Some(ast::OrderBySort::Desc) => true,
            Some(ast::OrderBySort::Using(operator)) => match operator.to_string().as_str() {
                "<" => false,
                ">" => true,
                _ => return None,
            },
        };
        let nulls_first = key.options.nulls_first.unwrap_or(is_descending);
        Some(doc![
            value,
            aurora_sql_plan::SortKey::order_words(is_descending, nulls_first)
        ])
    }

    fn limits(&mut self, tail: Tail<'_>) -> Option<Doc> {
        let mut doc = Doc::default();
        if let Some(offset) = tail.offset {
            doc.push(doc![
                Doc::clause(" OFFSET ", 0),
                self.expr_as(offset, Type::Int8)?
            ]);
        }
        let count = match (
            tail.count
                .or(tail.fetch.and_then(|of| of.quantity.as_ref())),
            tail.fetch,
        ) {
            (Some(tree), _) if computed_count(tree).is_some() => return None,
            (Some(tree), _) => match self.expr(tree)? {
                Operand {
                    form: Form::Literal(None),
                    ..
                } => doc!["ALL"],
                count => self.settled(count, Type::Int8).doc,
            },
            (None, Some(_)) => doc!["1"],
            (None, None) => return Some(doc),
        };
        Some(match tail.fetch.is_some_and(|of| of.with_ties) {
            true => doc![
                doc,
                Doc::clause(" FETCH FIRST ", 0),
                count.enclosed(),
                " ROWS WITH TIES"
            ],
            false => doc![doc, Doc::clause(" LIMIT ", 0), count],
        })
    }

    /// One clause for each table.
    fn locks(&self, body: &SetExpr, clauses: &[ast::LockClause]) -> Option<Doc> {
        let mut doc = Doc::default();
        for clause in clauses {
            let (marker, table) = lock_marker_and_table(clause);
            let strength = match (clause.lock_type, marker) {
                (ast::LockType::Update, None) => " FOR UPDATE",
                (ast::LockType::Update, Some(_)) => " FOR NO KEY UPDATE",
                (ast::LockType::Share, None) => " FOR SHARE",
                (ast::LockType::Share, Some(_)) => " FOR KEY SHARE",
            };
            let table = match table {
                Some(name) => name_parts(&name).ok()?.pop(),
                None if matches!(body, SetExpr::Select(select) if !select.from.is_empty()) => None,
                None => return None,
            };
            let waiting = clause
                .nonblock
                .map(|of| format!(" {of}"))
                .unwrap_or_default();
            let items = self.levels.last()?.iter();
            for item in items.filter(|of| table.as_ref().is_none_or(|name| of.written == *name)) {
                doc.push(doc![
                    Doc::clause(strength, 0),
                    " OF ",
                    quoted(&item.shown),
                    waiting.as_str()
                ]);
            }
        }
        Some(doc)
    }
}
