//! Prints a definition as PostgreSQL 18 does. Migration tools compare these texts with their own.
//!
//! The input is a text with the present names. It is bound once, to learn the type of each node and the relation of each
//! column. Then its tree is printed with the casts that binding has implied, and in PostgreSQL's layout.
//! `state IN ('a', 'b') AND n > 0` becomes `((state = ANY (ARRAY['a'::text, 'b'::text])) AND (n > 0))`.
//!
//! Each step gives `None` for syntax that it has no form for. The caller then shows the input, which means the same.
//!
//! | module | contents |
//! |---|---|
//! | `facts` | what the binder notes about the nodes |
//! | `layout` | lines and their indentation |
//! | `operand` | constants, casts and parentheses |
//! | `expressions` | operators and the other forms of expressions |
//! | `calls` | calls of functions, and windows |
//! | `json` | the functions of SQL/JSON |
//! | `from` | the items of FROM, and their names |
//! | `queries` | the other clauses, and set operations |
//! | `changes` | INSERT, UPDATE and DELETE |

#[macro_use]
mod layout;

mod calls;
mod changes;
mod expressions;
mod facts;
mod from;
mod json;
mod operand;
mod queries;

use aurora_datum::{Error, Result, Styles, Type};
use aurora_sql_catalog::{BodyForm, Catalog, Object, SearchPath};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::{Dialect, parse_expr, parse_query, with_large_stack};
use aurora_sql_system::{Definition, Directory, Style};
use sqlparser::ast;

pub(super) use facts::Facts;
use from::Item;
use layout::Doc;
use operand::Form;
use queries::Heading;

use super::{Goal, Rewrite, statement_tree};
use crate::bind::scope::{Clause, Column, Relation, Scope};
use crate::bind::{Binder, Namespace};

struct Printer<'a> {
    directory: &'a Directory,
    facts: &'a Facts,
    is_pretty: bool,
    /// The routine whose body is printed.
    routine: Option<&'a Object>,
    /// The relations of the open queries, outermost first.
    levels: Vec<Vec<Item>>,
    /// The number of open levels at which the columns of a single relation are written without it.
    bare_depth: Option<usize>,
    /// The level of each column that has been printed.
    reads: Vec<usize>,
}

enum Tree {
    Query(Box<ast::Query>),
    /// Several expressions are the keys of an index.
    Expressions(Vec<ast::Expr>),
    Statement(Box<ast::Statement>),
}

/// A text with the present names, as PostgreSQL would print its definition.
pub fn shown(
    directory: &Directory,
    catalog: &dyn Catalog,
    (text, definition): (&str, Definition<'_>),
    style: Style,
) -> Option<String> {
    let path = SearchPath {
        dialect: Dialect::Postgres,
        styles: Styles::default(),
        zone: aurora_datum::Zone::utc(),
        ..SearchPath::clone(&directory.settings.path)
    };
    let names = Namespace::new(catalog, &path).ok()?;
    with_large_stack(|| {
        let (tree, facts, types) = bound(&names, text, definition).ok()?;
        let mut printer = Printer {
            directory,
            facts: &facts,
            is_pretty: style != Style::Plain,
            routine: None,
            levels: Vec::new(),
            bare_depth: None,
            reads: Vec::new(),
        };
        let doc = printer.definition(&tree, definition)?;
        let text = match (definition, style) {
            (Definition::Statement(object), _) if is_return(object) => doc.on_one_line(),
            (Definition::Statement(_), _) => doc.in_lines(1, Some(0)),
            (_, Style::Wrapped(width)) => doc.in_lines(0, usize::try_from(width).ok()),
            _ => doc.in_lines(0, Some(0)),
        };
        // A dump must restore here too.
        let (_, _, new_types) = bound(&names, &text, definition).ok()?;
        (new_types == types).then_some(text)
    })
}

fn is_return(object: &Object) -> bool {
    (object.as_routine()).is_some_and(|of| of.form == BodyForm::Return)
}

/// Parses and binds a text as that of a new definition. Also returns the types of a query's columns.
fn bound(
    names: &Namespace<'_>,
    text: &str,
    definition: Definition<'_>,
) -> Result<(Tree, Facts, Vec<Type>)> {
    let mut binder = Binder::of_statement(text, names, &[]);
    binder.rewrite = Some(Rewrite::new(Goal::Facts(Box::default()), 0));
    binder.keeps_text = !matches!(definition, Definition::Statement(_));
    let mut types = Vec::new();
    let tree = match definition {
        Definition::Query(_) => {
            let query = parse_query(text)?;
            types.extend(binder.query(&query)?.columns.iter().map(|of| of.ty));
            Tree::Query(query)
        }
        Definition::Statement(object) => {
            let statement = statement_tree(text)?;
            binder.enter_present_body(object)?;
            binder.statement(&statement)?;
            Tree::Statement(statement)
        }
        Definition::Condition(target) => {
            let tree = parse_expr(text)?;
            binder.trigger_condition(target, &tree)?;
            Tree::Expressions(vec![tree])
        }
        Definition::DomainCheck(base) => {
            let mut value = Expr::slot(binder.new_slot("value"), base.base());
            value.shape.domain = base.scalar_domain();
            binder.in_domain.value = Some(value);
            binder.expressions_on(None)?
        }
        Definition::Expressions(on) | Definition::Value(on, ..) => binder.expressions_on(on)?,
        Definition::Key(on) => binder.expressions_on(Some(on))?,
    };
    match binder.rewrite.map(|of| of.goal) {
        Some(Goal::Facts(facts)) => Ok((tree, *facts, types)),
        _ => Err(Error::unsupported("showing this definition")),
    }
}

impl Binder<'_> {
    /// Binds the text as a list of expressions on the rows of a relation.
    fn expressions_on(&mut self, on: Option<&aurora_sql_system::Relation>) -> Result<Tree> {
        let trees = match parse_expr(self.text) {
            Ok(tree) => vec![tree],
            Err(error) => match parse_expr(&format!("({})", self.text))? {
                ast::Expr::Tuple(trees) => trees,
                _ => return Err(error),
            },
        };
        if let Some(on) = on {
            let columns = on.attributes.iter().map(|of| {
                let (ty, modifier) = of.ty.base_with(of.modifier);
                let mut column = Column::new(&of.name, self.new_slot(&of.name), ty);
                (column.modifier, column.shape.domain) = (modifier, of.ty.scalar_domain());
                column
            });
            self.level.scope = Scope::of(Relation {
                origin: Some(on.name.clone()),
                ..Relation::new(on.name.name.clone(), columns.collect())
            });
        }
        self.in_clause(Clause::Plain("a definition"), |binder| binder.exprs(&trees))?;
        Ok(Tree::Expressions(trees))
    }
}

impl<'a> Printer<'a> {
    fn definition(&mut self, tree: &Tree, definition: Definition<'a>) -> Option<Doc> {
        let mut own = Vec::new();
        match definition {
            Definition::Query(_) => self.bare_depth = Some(2),
            Definition::Condition(_) => own.extend(["old", "new"]),
            Definition::Statement(object) => self.routine = Some(object),
            Definition::Expressions(Some(on))
            | Definition::Value(Some(on), ..)
            | Definition::Key(on) => {
                own.push(&on.name.name);
                self.bare_depth = Some(1);
            }
            _ => {}
        }
        self.levels
            .push(own.into_iter().map(Item::unlisted).collect());
        match (tree, definition) {
            (Tree::Query(query), Definition::Query(view)) => {
                let names = Vec::from_iter(view.columns.iter().map(|of| of.name.clone()));
                self.query(query, Heading::of_view(&names))
            }
            (Tree::Statement(statement), Definition::Statement(object)) if is_return(object) => {
                self.returned(statement)
            }
            (Tree::Statement(statement), _) => self.statement(statement),
            (Tree::Expressions(trees), Definition::Value(_, ty, modifier)) => {
                let value = self.expr(trees.first()?)?;
                Some(self.with_hidden_cast(value, ty, modifier).doc)
            }
            (Tree::Expressions(trees), Definition::Key(_)) => {
                let key = self.expr(trees.first()?)?;
                Some(match key.form {
                    Form::Call | Form::Construct => key.doc,
                    _ => key.doc.enclosed(),
                })
            }
            (Tree::Expressions(trees), _) => Some(Doc::list(self.exprs(trees)?)),
            _ => None,
        }
    }
}
