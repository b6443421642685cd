//! Definitions in the form in which PostgreSQL prints them.
//!
//! That form needs the types that the binder finds. It is in a higher crate, and so installs a [`Printer`].

use std::sync::OnceLock;

use aurora_datum::{Modifier, Type};
use aurora_sql_catalog::{Catalog, Object, TriggerTarget, View};
use aurora_sql_syntax::{called_function, parenthesized, unparenthesized};

use super::directory::{Attribute, Directory, Relation};
use super::stored_text::Listed;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// As it was written, with the present names. Only this text creates a definition that is shown in the same way.
    Written,
    /// Each operation has parentheses.
    Plain,
    /// It has only the parentheses that it needs.
    Pretty,
    /// The same, with lists that fill lines of this width. If that is negative, they take one line.
    Wrapped(i64),
}

impl Style {
    pub fn pretty_if(is_pretty: bool) -> Style {
        if is_pretty {
            Style::Pretty
        } else {
            Style::Plain
        }
    }
}

/// What a text is, and what its names can stand for.
#[derive(Clone, Copy)]
pub enum Definition<'a> {
    Query(&'a View),
    /// One or more, on the rows of a relation.
    Expressions(Option<&'a Relation>),
    /// An expression that is a part of an index or of a partition key.
    Key(&'a Relation),
    /// A default or a generated column, and the type that it is for.
    Value(Option<&'a Relation>, Type, Modifier),
    /// That of a trigger.
    Condition(&'a TriggerTarget),
    /// With the domain's base.
    DomainCheck(Type),
    /// One of this routine's unquoted body.
    Statement(&'a Object),
}

/// `None` if it has no form for a part of the text.
type Printer = fn(&Directory, &dyn Catalog, (&str, Definition<'_>), Style) -> Option<String>;

static PRINTER: OnceLock<Printer> = OnceLock::new();

pub fn install_printer(printer: Printer) {
    PRINTER.get_or_init(|| printer);
}

impl Directory {
    /// PostgreSQL's form of a text that has the present names.
    pub(super) fn printed(&self, text: &str, of: Definition<'_>, style: Style) -> Option<String> {
        let print = PRINTER.get().filter(|_| style != Style::Written)?;
        print(self, &Listed(self), (text, of), style)
    }

    /// The same for a condition. One that has no such form stays as it was written.
    pub(super) fn shown_condition(&self, text: &str, of: Definition<'_>, style: Style) -> String {
        self.printed(text, of, style)
            .unwrap_or_else(|| match style {
                Style::Plain => parenthesized(&unparenthesized(text)),
                _ => text.to_owned(),
            })
    }

    /// The same for a part of an index or of a partition key. Anything but a call needs parentheses there.
    pub(super) fn shown_key(&self, text: &str, table: u32, style: Style) -> String {
        let on = self.relation(table);
        let printed = on.and_then(|on| self.printed(text, Definition::Key(on), style));
        printed.unwrap_or_else(|| match called_function(text) {
            Some(_) => text.to_owned(),
            None if style == Style::Plain => format!("(({text}))"),
            None => format!("({text})"),
        })
    }

    /// The same for the default of a domain or of a parameter.
    pub(super) fn shown_value(&self, text: String, ty: Type) -> String {
        let of = Definition::Value(None, ty, Modifier::None);
        self.printed(&text, of, Style::Plain).unwrap_or(text)
    }

    /// The same for the default of a column, or for the expression of a generated one.
    pub(super) fn shown_default(&self, column: &Attribute, style: Style) -> Option<String> {
        let text = self.readable(&self.default_text(column)?);
        // Most defaults are of these kinds, and a query of the catalog may ask for all.
        let is_shown = matches!(text.as_str(), "now()" | "true" | "false")
            || text.starts_with("nextval('")
                && text.ends_with("'::regclass)")
                && text.matches('\'').count() == 2;
        if is_shown {
            return Some(text);
        }
        let on = column.generated_in.and_then(|table| self.relation(table));
        let of = Definition::Value(on, column.ty, column.modifier);
        Some(self.printed(&text, of, style).unwrap_or(text))
    }

    /// A default as `pg_attrdef` holds it. A bare literal gets its type, which tells it from that of another column.
    pub(super) fn held_default(&self, column: &Attribute) -> Option<String> {
        let text = self.default_text(column)?;
        let inner = text
            .strip_prefix('\'')
            .and_then(|rest| rest.strip_suffix('\''));
        let is_literal =
            text == "NULL" || inner.is_some_and(|of| !of.replace("''", "").contains('\''));
        Some(match is_literal {
            true => format!(
                "{text}::{}",
                self.type_text(column.ty.base(), Modifier::None)
            ),
            false => text,
        })
    }

    /// The text of an expression that the catalog holds for a relation.
    pub fn shown_expression(&self, held: &str, relation: u32, style: Style) -> String {
        let mut columns = self.attributes(relation).iter();
        let column = columns.find(|of| self.held_default(of).is_some_and(|text| text == held));
        let default = column.and_then(|of| self.shown_default(of, style));
        default.unwrap_or_else(|| {
            let (text, of) = (
                self.readable(held),
                Definition::Expressions(self.relation(relation)),
            );
            self.printed(&text, of, style).unwrap_or(text)
        })
    }
}
