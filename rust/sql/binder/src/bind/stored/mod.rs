//! The stored form of definitions: views, policies, defaults, checks, domains, indexes, trigger conditions and the
//! unquoted bodies of routines.
//!
//! A stored form is a text that no setting and no later change of a name can give another meaning:
//!
//! | What binding resolves | How it is stored |
//! |---|---|
//! | A relation, its columns, a type or a collation | A [`Use`] beside the text, with the ids and the names of that day |
//! | A user's function, operator or cast | A mark with its OID |
//! | A literal that the session's settings or clock would affect | Its value, with a cast to its type |
//!
//! The binder makes that form, and also the text that the catalog shows for it. Both times it binds the text, and notes
//! an edit for each part that it resolves.
//!
//! | module | contents |
//! |---|---|
//! | `constants` | replaces literals by their values |
//! | `fields` | the fields of row types and composite types |
//! | `present` | replaces the recorded names by those that things have now |
//! | `shown` | prints such a text as PostgreSQL does |
//! | `target` | the relation that a stored statement changes |

mod constants;
mod fields;
mod present;
mod shown;
mod target;

use std::cell::RefCell;
use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_sql_catalog::{FullName, Object, ObjectBody, Use, View};
use aurora_sql_syntax::overloads::extent;
use aurora_sql_syntax::{
    Edit, Parsed, parse, parse_expr, parse_query, query_text, range_of, with_edits,
};
use aurora_sql_system::StoredText;
use sqlparser::ast;
use sqlparser::tokenizer::Span;

pub(super) use constants::with_constants;
pub use constants::with_stored_constants;
pub(super) use present::Kept;
pub use present::with_present_names;
pub use shown::shown;
pub(super) use target::StoredTarget;

use crate::bind::scope::Clause;
use crate::bind::{Binder, Namespace};

/// The edits of the text that is being bound.
pub(super) struct Rewrite<'a> {
    goal: Goal<'a>,
    /// The number of open views while the text itself is bound.
    depth: usize,
    edits: RefCell<Vec<Edit>>,
    /// The expressions that a key repeats, each with the start of that key. It is not bound, but needs the same edits.
    repeats: RefCell<Vec<(Range<usize>, usize)>>,
}

enum Goal<'a> {
    Constants(constants::Literals),
    Present(present::Present<'a>),
    /// It makes no edits.
    Facts(Box<shown::Facts>),
}

impl<'a> Rewrite<'a> {
    fn new(goal: Goal<'a>, depth: usize) -> Box<Rewrite<'a>> {
        Box::new(Rewrite {
            goal,
            depth,
            edits: RefCell::default(),
            repeats: RefCell::default(),
        })
    }

    fn edit(&self, range: Option<Range<usize>>, text: String) {
        let edit = range.map(|range| Edit { range, text });
        self.edits.borrow_mut().extend(edit);
    }

    fn apply(&self, text: &str) -> String {
        let mut edits = self.edits.take();
        for (from, to) in self.repeats.take() {
            let within = edits.iter().filter(|of| from.contains(&of.range.start));
            let moved = |offset: usize| offset - from.start + to;
            let copies = Vec::from_iter(within.map(|of| Edit {
                range: moved(of.range.start)..moved(of.range.end),
                text: of.text.clone(),
            }));
            edits.extend(copies);
        }
        with_edits(text, edits)
    }
}

/// A stored text as the parser prints it. Only in that form can each node be found.
fn printed(stored: StoredText<'_>) -> Result<String> {
    Ok(match stored {
        StoredText::Query(view) => query_text(&parse_query(&view.query)?),
        StoredText::Policy(view) | StoredText::Condition(view, _) => {
            query_text(&parse_expr(&view.query)?)
        }
        StoredText::Statement(_, text) => query_text(&statement_tree(text)?),
    })
}

fn statement_tree(text: &str) -> Result<Box<ast::Statement>> {
    match parse(text)? {
        Parsed::Sql(tree) => Ok(tree),
        _ => Err(Error::unsupported(
            "this statement in an unquoted function body",
        )),
    }
}

impl<'a> Binder<'a> {
    /// A binder that will note edits of a stored text, which is in its printed form.
    fn for_rewrite(
        (text, names): (&'a str, &'a Namespace<'a>),
        stored: StoredText<'_>,
        goal: Goal<'a>,
    ) -> Binder<'a> {
        let mut binder = Binder::of_statement(text, names, &[]);
        let depth = usize::from(!matches!(stored, StoredText::Statement(..)));
        binder.rewrite = Some(Rewrite::new(goal, depth));
        binder
    }

    fn stored_text(&mut self, stored: StoredText<'_>) -> Result<()> {
        let text = self.text;
        let object = |view: &View| {
            let view = View {
                query: text.to_owned(),
                ..view.clone()
            };
            let name = FullName::new("", "", "");
            Arc::new(Object::new(0, name, ObjectBody::View(view)))
        };
        match stored {
            StoredText::Query(view) => {
                let object = object(view);
                self.view_rows(&object, object.as_view().unwrap_or(view))
                    .map(drop)
            }
            StoredText::Policy(view) => {
                self.views.push(object(view));
                self.policy_on_table(&view.uses[0].written).map(drop)
            }
            StoredText::Condition(view, target) => {
                self.views.push(object(view));
                self.trigger_condition(target, &parse_expr(text)?).map(drop)
            }
            StoredText::Statement(routine, _) => {
                self.enter_body(routine)?;
                self.statement(&*statement_tree(text)?).map(drop)
            }
        }
    }

    /// What the names in the stored text that is being bound stand for.
    pub(in crate::bind) fn recorded_uses(&self) -> &[Use] {
        match self.current_view() {
            Some(view) => &view.uses,
            None => self.body_uses.as_deref().unwrap_or_default(),
        }
    }

    /// `None` within another text, such as that of a view that the text reads, or a default of its target.
    fn rewriting(&self) -> Option<&Rewrite<'a>> {
        self.rewrite.as_deref().filter(|of| {
            of.depth == self.views.len()
                && self.in_domain.stored.is_none()
                && !(self.is_statement && self.level.clause == Clause::Default)
        })
    }

    fn path_range(&self, path: &[ast::Ident]) -> Option<Range<usize>> {
        let span = Span::new(path.first()?.span.start, path.last()?.span.end);
        let written = Vec::from_iter(path.iter().map(ToString::to_string)).join(".");
        range_of(self.text, span)
            .filter(|range| self.text.get(range.clone()) == Some(written.as_str()))
    }

    /// Gives a key the edits of the output column that it repeats.
    pub(in crate::bind) fn repeat_edits(&self, output: &ast::Expr, key: &ast::Expr) {
        if let Some(rewrite) = self.rewriting()
            && output == key
            && !matches!(key, ast::Expr::Identifier(_))
            && let (Some(from), Some(to)) = (extent(self.text, output), extent(self.text, key))
        {
            rewrite.repeats.borrow_mut().push((from.0..from.1, to.0));
        }
    }

    /// Stores the field `r.a` of a parameter as `(r).a`, which only the binder looks up. The first `count` parts of the
    /// path name the parameter.
    pub(in crate::bind) fn note_parameter_field(&self, path: &[ast::Ident], count: usize) {
        if let Some(rewrite) = self.rewriting().filter(|_| count < path.len())
            && let (Goal::Constants(_), Some(range)) =
                (&rewrite.goal, self.path_range(&path[..count]))
        {
            rewrite.edit(Some(range.clone()), format!("({})", &self.text[range]));
        }
    }

    /// Stores `t.f` as `f(t)`, which has a place for the function's mark.
    pub(in crate::bind) fn note_call_on_row(&self, path: &[ast::Ident]) {
        if let (Some(rewrite), Some((function, row))) = (self.rewriting(), path.split_last()) {
            let row = Vec::from_iter(row.iter().map(ToString::to_string)).join(".");
            rewrite.edit(self.path_range(path), format!("{function}({row})"));
        }
    }
}
