//! The items of FROM, and the names by which expressions refer to them.
//!
//! As in PostgreSQL, an item gets a name that no query around it has: a second `t` becomes `t_1`. So no name hides another.

use aurora_datum::{Type, quoted};
use aurora_sql_syntax::queries::{JsonClauses, is_value_construct};
use aurora_sql_syntax::{name_of, name_parts, recurse};
use sqlparser::ast::{self, JoinConstraint, JoinOperator, Spanned, TableFactor};
use sqlparser::tokenizer::Span;

use super::Printer;
use super::facts::{Name, Owner, Referent};
use super::layout::{Doc, HALF_STEP, ListKind, Piece};
use super::operand::{Form, Operand};
use super::queries::Heading;

/// A relation of an open query.
pub(super) struct Item {
    /// `None` if it is not in a FROM clause.
    span: Option<Span>,
    pub written: String,
    pub shown: String,
}

impl Item {
    pub fn unlisted(name: &str) -> Item {
        Item {
            span: None,
            written: name.to_owned(),
            shown: name.to_owned(),
        }
    }
}

/// A printed part of a FROM clause.
struct Source {
    doc: Doc,
    columns: Vec<String>,
    /// Whether it is a join without an alias.
    is_join: bool,
}

pub(super) fn name_list<'n>(names: impl IntoIterator<Item = &'n String>) -> Doc {
    Doc::list(names.into_iter().map(|name| quoted(name))).enclosed()
}

fn alias_of(factor: &TableFactor) -> Option<&ast::TableAlias> {
    match factor {
        TableFactor::Table { alias, .. }
        | TableFactor::Derived { alias, .. }
        | TableFactor::Function { alias, .. }
        | TableFactor::UNNEST { alias, .. }
        | TableFactor::NestedJoin { alias, .. } => alias.as_ref(),
        _ => None,
    }
}

fn own_name(factor: &TableFactor) -> Option<String> {
    match (alias_of(factor), factor) {
        (Some(alias), _) => Some(name_of(&alias.name)),
        (_, TableFactor::Table { name, .. } | TableFactor::Function { name, .. }) => {
            name_parts(name).ok()?.pop()
        }
        (_, TableFactor::UNNEST { .. }) => Some("unnest".to_owned()),
        (_, TableFactor::Derived { .. }) => Some("unnamed_subquery".to_owned()),
        _ => None,
    }
}

impl Printer<'_> {
    /// Adds the items of a FROM clause to the innermost query.
    pub(super) fn name_items(&mut self, items: &[ast::TableWithJoins]) -> Option<()> {
        let factors = items.iter().flat_map(|item| {
            let joined = item.joins.iter().map(|join| &join.relation);
            [&item.relation].into_iter().chain(joined)
        });
        for factor in factors {
            if let TableFactor::NestedJoin {
                table_with_joins,
                alias,
            } = factor
            {
                recurse(|| self.name_items(std::slice::from_ref(table_with_joins)))?;
                if alias.is_none() {
                    continue;
                }
            }
            let written = own_name(factor)?;
            let is_free = |name: &String| self.levels.iter().flatten().all(|of| of.shown != *name);
            let numbered = (1..).map(|number| format!("{written}_{number}"));
            let shown = [written.clone()]
                .into_iter()
                .chain(numbered)
                .find(is_free)?;
            self.levels.last_mut()?.push(Item {
                span: Some(factor.span()),
                written,
                shown,
            });
        }
        Some(())
    }

    /// The innermost item that passes a test, with its level.
    fn item(&self, test: impl Fn(&Item) -> bool) -> Option<(usize, &Item)> {
        let mut levels = self.levels.iter().enumerate().rev();
        levels.find_map(|(level, items)| Some((level, items.iter().find(|of| test(of))?)))
    }

    /// The relation whose columns need no name before them here.
    pub(super) fn only_item(&self) -> Option<&Item> {
        match &self.levels.last()?[..] {
            [item] if self.bare_depth == Some(self.levels.len()) => Some(item),
            _ => None,
        }
    }

    /// A column, a whole row or a parameter.
    pub(super) fn named(&mut self, path: &[ast::Ident]) -> Option<Operand> {
        let name = self.facts.name(path.first()?)?;
        let Referent::Parameter = name.referent else {
            return self.referred(name);
        };
        let (object, own) = (self.routine?, name_of(path.last()?));
        if path.len() > 2 || path.len() == 2 && name_of(&path[0]) != object.name.name {
            return None;
        }
        let position = object
            .as_routine()?
            .inputs()
            .position(|of| of.name == own)?;
        self.parameter(position + 1, name.ty)
    }

    pub(super) fn referred(&mut self, name: Name) -> Option<Operand> {
        let (text, form) = match name.referent {
            Referent::Column(None, column) => {
                self.reads.push(self.levels.len() - 1);
                (quoted(&column), Form::BareColumn(column))
            }
            Referent::Column(Some(owner), column) => {
                let (level, item) = self.item(|of| match &owner {
                    Owner::Item(span) => of.span == Some(*span),
                    Owner::Other(name) => of.span.is_none() && of.written == *name,
                })?;
                let text = match self.only_item().is_some() {
                    true => quoted(&column),
                    false => format!("{}.{}", quoted(&item.shown), quoted(&column)),
                };
                self.reads.push(level);
                (text, Form::Column(column))
            }
            Referent::Row(relation) => return self.whole_row(&relation),
            Referent::DomainValue => ("VALUE".to_owned(), Form::Closed),
            Referent::Parameter => return None,
        };
        Some(Operand {
            modifier: name.modifier,
            ..Operand::new(text, name.ty, form)
        })
    }

    /// Only the binder knows which of two relations with this name is visible.
    pub(super) fn whole_row(&mut self, relation: &str) -> Option<Operand> {
        let all = self.levels.iter().flatten();
        let (level, item) = self.item(|of| of.written == relation)?;
        let text = format!("{}.*", quoted(&item.shown));
        if all.filter(|of| of.written == relation).count() > 1 {
            return None;
        }
        self.reads.push(level);
        Some(Operand::new(text, Type::Record, Form::Row))
    }

    /// The parameter with a number. Beside a relation, it gets the name of its routine.
    pub(super) fn parameter(&self, number: usize, ty: Type) -> Option<Operand> {
        let object = self.routine?;
        let own = &object
            .as_routine()?
            .inputs()
            .nth(number.checked_sub(1)?)?
            .name;
        let text = if own.is_empty() || self.item(|of| of.shown == object.name.name).is_some() {
            format!("${number}")
        } else if self.item(|_| true).is_some() {
            format!("{}.{}", quoted(&object.name.name), quoted(own))
        } else {
            quoted(own)
        };
        Some(Operand::new(text, ty, Form::Closed))
    }

    /// A FROM clause, whose items have been named. It is empty without items.
    pub(super) fn sources(&mut self, keyword: &str, items: &[ast::TableWithJoins]) -> Option<Doc> {
        if items.is_empty() {
            return Some(Doc::default());
        }
        let items = items.iter().map(|item| Some(self.joins(item, false)?.doc));
        let list = Piece::List(items.collect::<Option<_>>()?, ListKind::From);
        Some(doc![Doc::clause(keyword, 2), list])
    }

    /// With `has_alias`, the last join is in parentheses also in a pretty text.
    fn joins(&mut self, item: &ast::TableWithJoins, has_alias: bool) -> Option<Source> {
        let mut left = recurse(|| self.factor(&item.relation))?;
        for (count, join) in (1..).zip(&item.joins) {
            let right = recurse(|| self.factor(&join.relation))?;
            left = self.join(left, &join.join_operator, right)?;
            if !self.is_pretty || has_alias && count == item.joins.len() {
                left.doc = left.doc.enclosed();
            }
        }
        Some(left)
    }

    fn join(&mut self, left: Source, operator: &JoinOperator, right: Source) -> Option<Source> {
        use JoinOperator as Join;
        let (mut word, constraint) = match operator {
            Join::CrossJoin(constraint) => (" CROSS JOIN ", constraint),
            Join::Join(constraint) | Join::Inner(constraint) => (" JOIN ", constraint),
            Join::Left(constraint) | Join::LeftOuter(constraint) => (" LEFT JOIN ", constraint),
            Join::Right(constraint) | Join::RightOuter(constraint) => (" RIGHT JOIN ", constraint),
            Join::FullOuter(constraint) => (" FULL JOIN ", constraint),
            _ => return None,
        };
        let shared: Vec<String> = match constraint {
            JoinConstraint::Using(names) => {
                let names = names.iter().map(|name| name_parts(name).ok()?.pop());
                names.collect::<Option<_>>()?
            }
            JoinConstraint::Natural => {
                let names = left.columns.iter().filter(|of| right.columns.contains(of));
                names.cloned().collect()
            }
            JoinConstraint::UsingAlias(..) => return None,
            JoinConstraint::On(_) | JoinConstraint::None => Vec::new(),
        };
        let condition = match constraint {
            JoinConstraint::On(tree) => {
                let condition = self.expr_as(tree, Type::Bool)?;
                doc![" ON ", self.grouped(condition.doc)]
            }
            _ if !shared.is_empty() => doc![" USING ", name_list(&shared)],
            _ if word == " JOIN " || word == " CROSS JOIN " => {
                word = " CROSS JOIN ";
                Doc::default()
            }
            _ => doc![" ON TRUE"],
        };
        let others = left.columns.into_iter().chain(right.columns);
        let others = Vec::from_iter(others.filter(|name| !shared.contains(name)));
        let right = match self.is_pretty && right.is_join {
            true => right.doc.enclosed(),
            false => right.doc,
        };
        Some(Source {
            doc: doc![left.doc, Doc::clause(word, HALF_STEP), right, condition],
            columns: [shared, others].concat(),
            is_join: true,
        })
    }

    fn factor(&mut self, factor: &TableFactor) -> Option<Source> {
        if let TableFactor::NestedJoin {
            table_with_joins,
            alias: None,
        } = factor
        {
            return self.joins(table_with_joins, false);
        }
        let (alias, columns) = (alias_of(factor), self.facts.columns(factor)?);
        let shown = self
            .item(|of| of.span == Some(factor.span()))?
            .1
            .shown
            .clone();
        // Such a column could not be named.
        if (1..columns.len()).any(|at| columns[..at].contains(&columns[at])) {
            return None;
        }
        let (mut has_alias, mut lists_columns) =
            (true, alias.is_some_and(|of| !of.columns.is_empty()));
        let mut doc = match factor {
            TableFactor::Table {
                name,
                args: None,
                sample: None,
                inheritance,
                ..
            } => {
                let (parts, only) = (name_parts(name).ok()?, only_word(inheritance.as_ref()));
                has_alias = alias.is_some() || parts.last() != Some(&shown);
                doc![only, Doc::joined(parts.iter().map(|of| quoted(of)), ".")]
            }
            TableFactor::Derived {
                lateral, subquery, ..
            } => {
                let query = self.query(subquery, Heading::OWN)?.enclosed();
                doc![if *lateral { "LATERAL " } else { "" }, query]
            }
            TableFactor::NestedJoin {
                table_with_joins, ..
            } => self.joins(table_with_joins, true)?.doc,
            _ => match JsonClauses::of_table(factor).ok()? {
                Some((clauses, _)) => {
                    has_alias = alias.is_some() || shown != "json_table";
                    let (table, reads) = self.reading(|printer| printer.json_table(&clauses))?;
                    let is_lateral = reads || matches!(factor, TableFactor::Function { .. });
                    doc![if is_lateral { "LATERAL " } else { "" }, table]
                }
                None => {
                    lists_columns = true;
                    self.function_source(factor)?
                }
            },
        };
        if has_alias {
            doc.push(doc![" ", quoted(&shown)]);
        }
        let definitions = alias.iter().flat_map(|of| &of.columns);
        let definitions = Vec::from_iter(definitions.filter_map(|of| {
            let name = self.written_type(of.data_type.as_ref()?);
            Some(format!("{} {name}", quoted(&name_of(&of.name))))
        }));
        if !definitions.is_empty() {
            doc.push(Doc::list(definitions).enclosed());
        } else if lists_columns {
            doc.push(name_list(&columns));
        }
        Some(Source {
            doc,
            columns,
            is_join: false,
        })
    }

    /// The name of a type in a list of column definitions.
    fn written_type(&self, data_type: &ast::DataType) -> String {
        let built_in = aurora_sql_syntax::type_of(data_type, &|_| Ok(None));
        built_in.map_or_else(
            |_| data_type.to_string(),
            |(ty, modifier)| self.type_name(ty, modifier),
        )
    }

    /// A function in FROM, without its alias. It is lateral if it reads another item.
    fn function_source(&mut self, factor: &TableFactor) -> Option<Doc> {
        let (call, is_lateral) = self.reading(|printer| match factor {
            TableFactor::Table {
                name,
                args: Some(ast::TableFunctionArgs { args, .. }),
                with_ordinality,
                ..
            }
            | TableFactor::Function {
                name,
                args,
                with_ordinality,
                ..
            } if !name.to_string().contains(' ') && !is_value_construct(name) => {
                let (values, _) = printer.arguments(name, args, &[])?;
                let call = doc![printer.name_in_catalog(name)?, Doc::list(values).enclosed()];
                Some((call, *with_ordinality))
            }
            TableFactor::UNNEST {
                array_exprs,
                with_ordinality,
                ..
            } => {
                let name = if array_exprs.len() > 1 {
                    "UNNEST"
                } else {
                    "unnest"
                };
                let values = Doc::list(printer.exprs(array_exprs)?);
                Some((doc![name, values.enclosed()], *with_ordinality))
            }
            _ => None,
        })?;
        let is_lateral =
            is_lateral || matches!(factor, TableFactor::Function { lateral: true, .. });
        Some(doc![
            if is_lateral { "LATERAL " } else { "" },
            call.0,
            if call.1 { " WITH ORDINALITY" } else { "" },
        ])
    }
}

pub(super) fn only_word(inheritance: Option<&ast::TableInheritance>) -> &'static str {
    match inheritance {
        Some(ast::TableInheritance::Only { .. }) => "ONLY ",
        _ => "",
    }
}
