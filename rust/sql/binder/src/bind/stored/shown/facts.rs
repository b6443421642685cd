//! What the binder notes about the nodes of a text that is to be printed.

use std::cell::RefCell;
use std::fmt::Display;

use aurora_datum::{Modifier, Type};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::name_of;
use rustc_hash::FxHashMap;
use sqlparser::ast::{self, Spanned};
use sqlparser::tokenizer::Span;

use crate::bind::Binder;
use crate::bind::from::Source;
use crate::bind::query::select::Output;
use crate::bind::scope::Relation;
use crate::bind::stored::Goal;

/// Identifies a node, also in the copies that the binder makes of some parts. Nested nodes can have one span.
pub(super) type Key = (Span, String);

pub(super) fn key_of(node: &(impl Spanned + Display)) -> Key {
    (node.span(), node.to_string())
}

/// The relation of a column.
#[derive(Clone)]
pub(super) enum Owner {
    /// An item of FROM, by its span.
    Item(Span),
    /// The table of a check, the target of a change, or a row of a trigger.
    Other(String),
}

#[derive(Clone)]
pub(super) enum Referent {
    /// Without an owner, it is a system column or one that USING has merged.
    Column(Option<Owner>, String),
    Row(String),
    Parameter,
    DomainValue,
}

#[derive(Clone)]
pub(super) struct Name {
    pub referent: Referent,
    pub ty: Type,
    pub modifier: Modifier,
}

#[derive(Clone)]
pub(super) struct OutputFact {
    pub name: String,
    pub ty: Type,
    pub value: OutputValue,
}

#[derive(Clone)]
pub(super) enum OutputValue {
    Written(Box<ast::Expr>),
    /// A column that `*` stands for.
    Starred(Name),
}

/// How a user's function or operator takes its written arguments.
#[derive(Clone, Default)]
pub(super) struct Signature {
    pub types: Vec<Type>,
    /// The first of those that become the elements of a VARIADIC array.
    pub packed: Option<usize>,
}

#[derive(Default)]
pub(in crate::bind::stored) struct Facts {
    types: RefCell<FxHashMap<Key, Type>>,
    /// By the span of the first part.
    names: RefCell<FxHashMap<Span, Name>>,
    /// By the first item of the list.
    outputs: RefCell<FxHashMap<Key, Vec<OutputFact>>>,
    /// The columns of the items of FROM.
    items: RefCell<FxHashMap<Span, Vec<String>>>,
    signatures: RefCell<FxHashMap<Key, Signature>>,
}

impl Facts {
    /// `None` if the node was not bound.
    pub(super) fn type_of(&self, tree: &ast::Expr) -> Option<Type> {
        self.types.borrow().get(&key_of(tree)).copied()
    }

    pub(super) fn name(&self, first: &ast::Ident) -> Option<Name> {
        self.names.borrow().get(&first.span).cloned()
    }

    pub(super) fn outputs(&self, items: &[ast::SelectItem]) -> Option<Vec<OutputFact>> {
        match items.first() {
            Some(first) => self.outputs.borrow().get(&key_of(first)).cloned(),
            None => Some(Vec::new()),
        }
    }

    pub(super) fn columns(&self, item: &ast::TableFactor) -> Option<Vec<String>> {
        self.items.borrow().get(&item.span()).cloned()
    }

    pub(super) fn signature(&self, node: &(impl Spanned + Display)) -> Option<Signature> {
        self.signatures.borrow().get(&key_of(node)).cloned()
    }
}

fn declared(value: &Expr) -> Type {
    value.shape.declared(value.ty, Modifier::None).0
}

fn owner(relation: &Relation) -> Owner {
    (relation.span).map_or_else(|| Owner::Other(relation.name.clone()), Owner::Item)
}

impl Binder<'_> {
    fn facts(&self) -> Option<&Facts> {
        match &self.rewriting()?.goal {
            Goal::Facts(facts) => Some(facts),
            _ => None,
        }
    }

    pub(in crate::bind::stored) fn note_type(&self, tree: &ast::Expr, value: &Expr) {
        if let Some(facts) = self.facts() {
            let mut types = facts.types.borrow_mut();
            types.insert(key_of(tree), declared(value));
        }
    }

    fn name_for(&self, referent: Referent, value: &Expr) -> Name {
        Name {
            referent,
            ty: declared(value),
            modifier: self.modifier_of(value),
        }
    }

    /// The column of a visible relation that a value repeats.
    fn listed_column(&self, value: &Expr) -> Option<Referent> {
        self.visible_relations().find_map(|relation| {
            let column = (relation.columns.iter()).find(|of| Some(of.slot) == value.as_slot())?;
            Some(Referent::Column(Some(owner(relation)), column.name.clone()))
        })
    }

    /// Notes what a name in an expression stands for.
    pub(in crate::bind::stored) fn note_name(&self, written: &[ast::Ident]) {
        let Some(facts) = self.facts() else {
            return;
        };
        let path = Vec::from_iter(written.iter().map(name_of));
        let name = match (self.column_reference(written), &path[..]) {
            (Ok(value), [name]) => {
                let referent = match self.listed_column(&value) {
                    Some(column) => column,
                    None if self.in_domain.value.is_some() => Referent::DomainValue,
                    None if value.ty == Type::Record => Referent::Row(name.clone()),
                    None => Referent::Column(None, name.clone()),
                };
                self.name_for(referent, &value)
            }
            (Ok(value), [table @ .., name]) => {
                let owner = self.relation(table).ok().map(owner);
                self.name_for(Referent::Column(owner, name.clone()), &value)
            }
            _ => match self.variable(&path) {
                Some(Ok(value)) => self.name_for(Referent::Parameter, &value),
                _ => return,
            },
        };
        facts.names.borrow_mut().insert(written[0].span, name);
    }

    /// Notes the columns of a select list.
    pub(in crate::bind) fn note_outputs(&self, items: &[ast::SelectItem], outputs: &[Output<'_>]) {
        let (Some(facts), Some(first)) = (self.facts(), items.first()) else {
            return;
        };
        let fact = |output: &Output<'_>| {
            let name = output.name.clone()?;
            let starred = || {
                let mut merged = self.level.scope.columns.iter();
                let is_merged = merged.any(|of| Some(of.slot) == output.value.as_slot());
                let referent = (self.listed_column(&output.value))
                    .or_else(|| is_merged.then(|| Referent::Column(None, name.clone())))?;
                Some(OutputValue::Starred(self.name_for(referent, &output.value)))
            };
            let written = |tree: &ast::Expr| OutputValue::Written(Box::new(tree.clone()));
            Some(OutputFact {
                value: output.tree.map(written).or_else(starred)?,
                ty: output.value.ty,
                name,
            })
        };
        if let Some(all) = outputs.iter().map(fact).collect() {
            facts.outputs.borrow_mut().insert(key_of(first), all);
        }
    }

    /// Notes an item of FROM that has been bound.
    pub(in crate::bind) fn note_item(&self, item: &ast::TableFactor, source: &mut Source) {
        if let (Some(facts), [relation]) = (self.facts(), &mut source.scope.relations[..]) {
            let columns = relation.columns.iter().map(|of| of.name.clone());
            let mut items = facts.items.borrow_mut();
            items.insert(item.span(), columns.collect());
            relation.span = Some(item.span());
        }
    }

    /// Notes the name in a call of a user's function, or a node that applies a user's operator. `types` gives those of
    /// the written arguments' parameters.
    pub(in crate::bind) fn note_signature(
        &self,
        node: &(impl Spanned + Display),
        packed: Option<usize>,
        types: impl Iterator<Item = Type>,
    ) {
        if let Some(facts) = self.facts() {
            let signature = Signature {
                types: types.collect(),
                packed,
            };
            let mut signatures = facts.signatures.borrow_mut();
            signatures.insert(key_of(node), signature);
        }
    }
}
