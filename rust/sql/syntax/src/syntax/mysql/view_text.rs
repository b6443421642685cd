//! Writes out what a view's text leaves to its context: the columns of a `*`, and the database of a table.

use std::ops::Range;

use sqlparser::ast::{
    Ident, JoinConstraint, JoinOperator, ObjectName, Query, Select, SelectItem,
    SelectItemQualifiedWildcardKind, SetExpr, TableFactor, TableWithJoins,
};
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::{parse_query, source, tokens};
use crate::syntax::edits::{Edit, with_edits};
use crate::syntax::tokens::is_word;
use crate::syntax::with_large_stack;

/// A table or a view that the text names.
pub struct UsedRelation<'u> {
    /// The parts of its name in the text.
    pub written: &'u [String],
    /// Its database, if the text lacks that and the view is in another.
    pub database: Option<&'u str>,
    /// What `*` stands for, unless the relation has just those columns.
    pub columns: Option<Vec<String>>,
}

/// A text that has the same meaning in a new view. `None` if the query has a form that prevents that.
pub fn spelled_out(text: &str, used: &[UsedRelation<'_>]) -> Option<String> {
    let lacks_database = used.iter().any(|of| of.database.is_some());
    let tokens = tokens(text).ok()?;
    let stars = (0..tokens.len()).filter(|at| is_star(&tokens[..=*at]));
    let mut unseen = Vec::from_iter(stars.map(|at| tokens[at].span));
    if !lacks_database && (unseen.is_empty() || used.iter().all(|of| of.columns.is_none())) {
        return Some(text.to_owned());
    }
    let mut walk = Walk {
        text,
        used,
        edits: Vec::new(),
        selects: 0,
        stars: Vec::new(),
    };
    with_large_stack(|| walk.query(&*parse_query(text).ok()?))?;
    // The walk does not enter expressions.
    unseen.retain(|span| !walk.stars.contains(span));
    let selects = tokens.iter().filter(|of| is_word(of, "select")).count();
    let is_complete = (unseen.is_empty() || used.iter().all(|of| of.columns.is_none()))
        && (!lacks_database || walk.selects >= selects);
    is_complete.then(|| with_edits(text, walk.edits))
}

/// Whether the last token takes all columns of a relation. Within `EXISTS` those do not matter.
fn is_star(tokens: &[TokenWithSpan]) -> bool {
    let starts = ["select", "distinct", "distinctrow", "all", "straight_join"];
    match tokens {
        [only] => is_word(only, "table"),
        [.., last] if last.token != Token::Mul => false,
        [.., exists, _, select, _] if is_word(exists, "exists") && is_word(select, "select") => {
            false
        }
        [.., before, _] => {
            matches!(before.token, Token::Period | Token::Comma)
                || starts.iter().any(|word| is_word(before, word))
        }
        [] => false,
    }
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn bytes_of(span: Span) -> Range<usize> {
    let [start, end] = [span.start, span.end].map(|at| (at.column as usize).saturating_sub(1));
    start..end
}

fn parts_of(name: &ObjectName) -> Option<Vec<&Ident>> {
    name.0.iter().map(|part| part.as_ident()).collect()
}

/// A relation of a FROM clause.
struct Source<'w> {
    /// What qualifies its columns.
    path: Vec<&'w Ident>,
    columns: Option<&'w [String]>,
}

impl Source<'_> {
    /// Its columns as a select list. The first has no qualifier.
    fn list(&self) -> (String, String) {
        let prefix = String::from_iter(self.path.iter().map(|of| quoted(&of.value) + "."));
        let list = self.columns.map_or("*".to_owned(), |columns| {
            Vec::from_iter(columns.iter().map(|of| quoted(of))).join(&format!(", {prefix}"))
        });
        (prefix, list)
    }
}

struct Walk<'w> {
    text: &'w str,
    used: &'w [UsedRelation<'w>],
    edits: Vec<Edit>,
    /// The number of SELECTs so far, and the places of their stars.
    selects: usize,
    stars: Vec<Span>,
}

impl<'w> Walk<'w> {
    fn query(&mut self, query: &Query) -> Option<()> {
        for common in query.with.iter().flat_map(|with| &with.cte_tables) {
            let is_namesake = |of: &UsedRelation<'_>| matches!(of.written, [name] if *name == common.alias.name.value);
            if self.used.iter().any(is_namesake) {
                return None;
            }
            self.query(&common.query)?;
        }
        self.body(&query.body)
    }

    fn body(&mut self, body: &SetExpr) -> Option<()> {
        match body {
            SetExpr::Select(select) => self.select(select),
            SetExpr::Query(query) => self.query(query),
            SetExpr::SetOperation { left, right, .. } => {
                self.body(left)?;
                self.body(right)
            }
            SetExpr::Values(_) => Some(()),
            _ => None,
        }
    }

    fn select(&mut self, select: &Select) -> Option<()> {
        let (mut sources, mut merges_columns) = (Vec::new(), false);
        for joined in &select.from {
            merges_columns |= self.joined(joined, &mut sources)?;
        }
        self.selects += 1;
        for item in &select.projection {
            let (options, list) = match item {
                SelectItem::Wildcard(options) if sources.iter().all(|of| of.columns.is_none()) => {
                    (options, "*".to_owned())
                }
                SelectItem::Wildcard(_) if merges_columns => return None,
                SelectItem::Wildcard(options) => {
                    let lists = sources.iter().map(Source::list);
                    let lists = lists.map(|(prefix, list)| prefix + &list);
                    (options, Vec::from_iter(lists).join(", "))
                }
                SelectItem::QualifiedWildcard(
                    SelectItemQualifiedWildcardKind::ObjectName(name),
                    options,
                ) => {
                    let last = &parts_of(name)?.pop()?.value;
                    let mut named = sources
                        .iter()
                        .filter(|of| of.path.last().is_some_and(|own| own.value == *last));
                    let source = named.next().filter(|_| named.next().is_none())?;
                    (options, source.list().1)
                }
                _ => continue,
            };
            let span = options.wildcard_token.0.span;
            let text = match source(self.text, span) {
                "*" => list,
                word if word.eq_ignore_ascii_case("table") => format!("SELECT {list} FROM"),
                _ => return None,
            };
            self.stars.push(span);
            let range = bytes_of(span);
            self.edits.push(Edit { range, text });
        }
        Some(())
    }

    /// Adds the relations of a join. Returns whether `*` has some of their columns only once.
    fn joined<'q>(
        &mut self,
        joined: &'q TableWithJoins,
        sources: &mut Vec<Source<'q>>,
    ) -> Option<bool>
    where
        'w: 'q,
    {
        use JoinOperator as J;
        let mut merges_columns = self.factor(&joined.relation, sources)?;
        for join in &joined.joins {
            merges_columns |= self.factor(&join.relation, sources)?;
            merges_columns |= !matches!(
                &join.join_operator,
                J::Join(on) | J::Inner(on) | J::Left(on) | J::LeftOuter(on) | J::Right(on) | J::RightOuter(on)
                | J::CrossJoin(on) | J::StraightJoin(on)
                    if matches!(on, JoinConstraint::On(_) | JoinConstraint::None)
            );
        }
        Some(merges_columns)
    }

    fn factor<'q>(&mut self, factor: &'q TableFactor, sources: &mut Vec<Source<'q>>) -> Option<bool>
    where
        'w: 'q,
    {
        let (path, columns) = match factor {
            TableFactor::NestedJoin {
                table_with_joins, ..
            } => return self.joined(table_with_joins, sources),
            TableFactor::Derived {
                subquery, alias, ..
            } => {
                self.query(subquery)?;
                (vec![&alias.as_ref()?.name], None)
            }
            TableFactor::Table { name, alias, .. } => {
                let (parts, all) = (parts_of(name)?, self.used);
                let used = (all.iter())
                    .find(|of| of.written.iter().eq(parts.iter().map(|part| &part.value)));
                if let Some(database) = used.and_then(|of| of.database) {
                    let start = bytes_of(parts.first()?.span).start;
                    let (range, text) = (start..start, quoted(database) + ".");
                    self.edits.push(Edit { range, text });
                }
                let path = alias.as_ref().map_or(parts, |alias| vec![&alias.name]);
                (path, used.and_then(|of| of.columns.as_deref()))
            }
            _ => return None,
        };
        sources.push(Source { path, columns });
        Some(false)
    }
}
