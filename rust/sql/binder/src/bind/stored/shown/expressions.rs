//! Operators, and the forms that PostgreSQL turns into them: IN, BETWEEN, LIKE and comparisons of rows.

use aurora_datum::custom::BIT;
use aurora_datum::{Modifier, Type, common_type, comparison_type, quoted, resolve_operator};
use aurora_sql_catalog::PG_CATALOG;
use aurora_sql_syntax::overloads::{prefix_symbol, symbol_of, written_fields};
use aurora_sql_syntax::queries::{JsonClauses, after_prefix, at_local};
use aurora_sql_syntax::{name_of, name_parts, recurse, type_of};
use sqlparser::ast::{self, BinaryOperator as Binary, Expr as Tree, UnaryOperator as Unary};

use super::Printer;
use super::layout::{Doc, HALF_STEP, Piece};
use super::operand::{Form, Operand, Parent};
use super::queries::Heading;
use crate::bind::expr::compare::comparison_of;
use crate::bind::expr::literal::number;
use crate::bind::expr::without_parentheses;

/// An operator: its symbol, and how it is written if it needs its schema.
#[derive(Clone, Copy)]
struct Symbol<'s>(&'s str, Option<&'s str>);

impl Symbol<'_> {
    fn text(&self) -> &str {
        self.1.unwrap_or(self.0)
    }
}

/// Whether PostgreSQL has an operator for just these two types, where the binder casts one of them.
fn takes_both(symbol: &str, left: Type, right: Type) -> bool {
    let both = |types: &[Type]| types.contains(&left) && types.contains(&right);
    let is_number = left.is_integer() && right.is_integer() || both(&[Type::Float4, Type::Float8]);
    match comparison_of(symbol) {
        Some(_) => {
            is_number
                || both(&[Type::Date, Type::Timestamp, Type::TimestampTz])
                || both(&[Type::Name, Type::Text])
        }
        None => is_number && matches!(symbol, "+" | "-" | "*" | "/"),
    }
}

/// The types of the operands of a built-in operator. One that is unknown means no cast.
pub(super) fn operand_types(symbol: &str, left: Type, right: Type) -> [Type; 2] {
    let given = [left.base(), right.base()];
    if takes_both(symbol, given[0], given[1]) {
        return given;
    }
    if comparison_of(symbol).is_none() {
        let resolved = resolve_operator(symbol, &given);
        return resolved.map_or([Type::Unknown; 2], |of| {
            [of.parameters[0], of.parameters[1]]
        });
    }
    let common = match comparison_type(given[0], given[1]) {
        Some(Type::Varchar) => Type::Text,
        Some(_) if given.iter().all(|ty| ty.is_object_name()) => Type::Oid,
        common => common.unwrap_or(Type::Unknown),
    };
    given.map(|own| match (own, common) {
        (Type::Float4, Type::Float8) | (Type::Name, Type::Text) => own,
        _ => common,
    })
}

fn literal_number(tree: &Tree) -> Option<String> {
    match without_parentheses(tree) {
        Tree::Value(literal) => match &literal.value {
            ast::Value::Number(digits, _) => Some(digits.clone()),
            _ => None,
        },
        Tree::UnaryOp {
            op: Unary::Minus,
            expr,
        } => literal_number(expr)
            .filter(|digits| !digits.starts_with('-'))
            .map(|digits| format!("-{digits}")),
        _ => None,
    }
}

fn is_null(tree: &Tree) -> bool {
    matches!(without_parentheses(tree), Tree::Value(literal) if literal.value == ast::Value::Null)
}

impl Printer<'_> {
    pub(super) fn expr(&mut self, tree: &Tree) -> Option<Operand> {
        recurse(|| self.value(without_parentheses(tree)))
    }

    pub(super) fn exprs<'t>(
        &mut self,
        trees: impl IntoIterator<Item = &'t Tree>,
    ) -> Option<Vec<Operand>> {
        trees.into_iter().map(|tree| self.expr(tree)).collect()
    }

    /// An expression whose implicit cast is not shown.
    pub(super) fn expr_as(&mut self, tree: &Tree, ty: Type) -> Option<Operand> {
        let value = self.expr(tree)?;
        Some(self.settled(value, ty))
    }

    /// An item of a list in which `t.*` would stand for the columns.
    pub(super) fn listed(&mut self, tree: &Tree) -> Option<Operand> {
        self.expr(tree).filter(|value| value.form != Form::Row)
    }

    /// Also tells whether the expression reads a column of the innermost query.
    pub(super) fn reading<T>(
        &mut self,
        print: impl FnOnce(&mut Self) -> Option<T>,
    ) -> Option<(T, bool)> {
        let (before, level) = (self.reads.len(), self.levels.len() - 1);
        let printed = print(self)?;
        Some((printed, self.reads[before..].contains(&level)))
    }

    fn value(&mut self, tree: &Tree) -> Option<Operand> {
        if let Some(digits) = literal_number(tree) {
            return Some(self.constant(Some(&digits), number(&digits).ok()?.ty));
        }
        if let Some(moment) = at_local(tree) {
            let moment = self.arguments_for("timezone", [moment])?.pop()?;
            let doc = doc![self.within(moment, Parent::Other), " AT LOCAL"];
            return Some(Operand::new(
                doc.enclosed(),
                self.facts.type_of(tree)?,
                Form::Call,
            ));
        }
        Some(match tree {
            Tree::Identifier(name) if self.facts.name(name).is_none() => Operand::new(
                name.value.to_ascii_uppercase(),
                self.facts.type_of(tree)?,
                Form::Construct,
            ),
            Tree::Identifier(name) => self.named(std::slice::from_ref(name))?,
            Tree::CompoundIdentifier(path) => self.named(path)?,
            Tree::QualifiedWildcard(name, _) => self.whole_row(name_parts(name).ok()?.last()?)?,
            Tree::CompoundFieldAccess { root, access_chain } => {
                let (doc, form) = self.access(root, access_chain)?;
                Operand::new(doc, self.facts.type_of(tree)?, form)
            }
            Tree::Value(literal) => match &literal.value {
                ast::Value::Placeholder(text) => {
                    let number = text.strip_prefix('$')?.parse().ok()?;
                    self.parameter(number, self.facts.type_of(tree)?)?
                }
                value => self.literal(value)?,
            },
            Tree::TypedString(typed) => {
                let (value, ty) = (self.literal(&typed.value.value)?, self.facts.type_of(tree)?);
                match typed.data_type {
                    ast::DataType::Char(None)
                    | ast::DataType::Character(None)
                    | ast::DataType::Bit(None) => self.settled(value, ty),
                    _ => self.written_cast(value, ty, &typed.data_type),
                }
            }
            Tree::Interval(interval) => {
                let value = self.expr(&interval.value)?;
                if interval.leading_field.is_none() {
                    return Some(self.settled(value, Type::Interval));
                }
                let written = interval.to_string();
                let fields = written.rsplit_once('\'')?.1;
                let data_type = aurora_sql_syntax::parse_type(&format!("interval{fields}")).ok()?;
                self.written_cast(value, Type::Interval, &data_type)
            }
            Tree::Cast {
                expr, data_type, ..
            } => {
                let ty = self.facts.type_of(tree)?;
                if let (Some(fields), Some(_)) = (written_fields(expr), ty.fields()) {
                    return self.typed_row(fields, ty);
                }
                match (without_parentheses(expr), ty.element()) {
                    (Tree::Array(array), Some(element))
                        if self.cast_modifier(data_type).is_none() =>
                    {
                        self.array(&array.elem, Some(element))?
                    }
                    _ => {
                        let value = self.expr(expr)?;
                        self.written_cast(value, ty, data_type)
                    }
                }
            }
            Tree::Array(array) => self.array(&array.elem, None)?,
            Tree::Tuple(fields) => self.row(fields)?,
            Tree::UnaryOp {
                op: Unary::Not,
                expr,
            } => {
                let value = self.expr_as(expr, Type::Bool)?;
                self.negated_if(true, value)
            }
            Tree::UnaryOp { op, expr } => self.prefix(tree, Symbol(&op.to_string(), None), expr)?,
            Tree::Prefixed { prefix, value } => {
                let symbol = Symbol(prefix_symbol(prefix), Some(&prefix.value));
                self.prefix(tree, symbol, value)?
            }
            Tree::BinaryOp {
                op: op @ (Binary::And | Binary::Or),
                ..
            } => self.chain(op, tree)?,
            Tree::BinaryOp {
                left,
                op: Binary::Overlaps,
                right,
            } => {
                let ends = [written_fields(left)?, written_fields(right)?].concat();
                let mut ends = self.arguments_for("overlaps", ends)?;
                let right = Doc::list(ends.split_off(2)).enclosed();
                let doc = doc![Doc::list(ends).enclosed(), " OVERLAPS ", right];
                Operand::new(doc.enclosed(), Type::Bool, Form::Call)
            }
            Tree::BinaryOp { left, op, right } => self.with_symbol(op, |printer, symbol| {
                printer.binary(tree, left, symbol, right)
            })?,
            Tree::Case {
                operand,
                conditions,
                else_result,
                ..
            } => {
                let ty = self.facts.type_of(tree)?;
                self.case(operand.as_deref(), conditions, else_result.as_deref(), ty)?
            }
            Tree::Collate { expr, collation } => {
                let value = self.expr_as(expr, Type::Text)?;
                let (ty, name) = (value.ty, self.name_in_catalog(collation)?);
                let doc = doc![self.within(value, Parent::Other), " COLLATE ", name];
                Operand::new(self.grouped(doc), ty, Form::Open)
            }
            Tree::Function(function) => match JsonClauses::of_call(function).ok()? {
                Some((kind, clauses)) => {
                    self.json_call(kind, &clauses, function, self.facts.type_of(tree)?)?
                }
                None => self.function(tree, function)?,
            },
            Tree::Subquery(query) => {
                Operand::new(self.subquery(query)?, self.facts.type_of(tree)?, Form::Test)
            }
            Tree::Exists { subquery, negated } => {
                let doc = doc!["EXISTS ", self.subquery(subquery)?].enclosed();
                self.negated_if(*negated, Operand::new(doc, Type::Bool, Form::Test))
            }
            _ => return self.predicate(tree),
        })
    }

    fn predicate(&mut self, tree: &Tree) -> Option<Operand> {
        match tree {
            Tree::IsNull(value) => self.test(value, Type::Unknown, "NULL"),
            Tree::IsNotNull(value) => self.test(value, Type::Unknown, "NOT NULL"),
            Tree::IsTrue(value) => self.test(value, Type::Bool, "TRUE"),
            Tree::IsNotTrue(value) => self.test(value, Type::Bool, "NOT TRUE"),
            Tree::IsFalse(value) => self.test(value, Type::Bool, "FALSE"),
            Tree::IsNotFalse(value) => self.test(value, Type::Bool, "NOT FALSE"),
            Tree::IsUnknown(value) => self.test(value, Type::Bool, "UNKNOWN"),
            Tree::IsNotUnknown(value) => self.test(value, Type::Bool, "NOT UNKNOWN"),
            Tree::IsJson {
                expr,
                kind,
                unique_keys,
                negated,
            } => {
                let is_unique = *unique_keys == Some(ast::JsonKeyUniqueness::WithUniqueKeys);
                let test = self.json_test(expr, kind.as_ref(), is_unique)?;
                Some(self.negated_if(*negated, test))
            }
            Tree::IsDistinctFrom(left, right) => self.distinct(left, right, false),
            Tree::IsNotDistinctFrom(left, right) => self.distinct(left, right, true),
            Tree::Between {
                expr,
                negated,
                low,
                high,
            } => self.between(expr, (low, high), *negated),
            Tree::In {
                expr,
                target: ast::InTarget::List(items),
                negated,
                ..
            } => self.in_list(expr, items, *negated),
            Tree::In {
                expr,
                target: ast::InTarget::Subquery(query),
                negated,
                ..
            } => {
                let test = self.subquery_test(expr, Symbol("=", None), "ANY ", query)?;
                Some(self.negated_if(*negated, test))
            }
            Tree::AnyOp {
                left,
                compare_op,
                right,
                ..
            } => self.with_symbol(compare_op, |printer, symbol| {
                printer.quantified(left, symbol, "ANY ", right)
            }),
            Tree::AllOp {
                left,
                compare_op,
                right,
            } => self.with_symbol(compare_op, |printer, symbol| {
                printer.quantified(left, symbol, "ALL ", right)
            }),
            Tree::Like {
                negated,
                any,
                expr,
                pattern,
                escape_char,
            }
            | Tree::ILike {
                negated,
                any,
                expr,
                pattern,
                escape_char,
            } => {
                let symbol = match tree {
                    Tree::Like { .. } => "!~~",
                    _ => "!~~*",
                };
                let symbol = Symbol(&symbol[usize::from(!negated)..], None);
                if *any {
                    return self.quantified(expr, symbol, "ANY ", pattern);
                }
                let value = self.expr(expr)?;
                let pattern = match escape_char {
                    Some(escape) => self.call("like_escape", [&**pattern, escape], Type::Text)?,
                    None => self.expr(pattern)?,
                };
                Some(self.infix(value, symbol, pattern, Type::Bool))
            }
            Tree::SimilarTo {
                negated,
                expr,
                pattern,
                escape_char,
            } => {
                let value = self.expr(expr)?;
                let trees = [&**pattern].into_iter().chain(escape_char.as_deref());
                let pattern = self.call("similar_to_escape", trees, Type::Text)?;
                let symbol = Symbol(if *negated { "!~" } else { "~" }, None);
                Some(self.infix(value, symbol, pattern, Type::Bool))
            }
            _ => self.function_with_keywords(tree),
        }
    }

    fn literal(&self, value: &ast::Value) -> Option<Operand> {
        use ast::Value;
        Some(match value {
            Value::SingleQuotedString(text)
            | Value::EscapedStringLiteral(text)
            | Value::UnicodeStringLiteral(text)
            | Value::DollarQuotedString(ast::DollarQuotedString { value: text, .. }) => {
                Operand::literal(Some(text))
            }
            Value::Null => Operand::literal(None),
            Value::Boolean(value) => self.constant(Some(&value.to_string()), Type::Bool),
            Value::NationalStringLiteral(text) => self.constant(Some(text), Type::Char),
            Value::SingleQuotedByteStringLiteral(digits) => self.constant(Some(digits), BIT.ty()),
            Value::HexStringLiteral(digits) => self.constant(Some(&format!("x{digits}")), BIT.ty()),
            _ => return None,
        })
    }

    /// The type that a written one stands for, unless it is that of a relation's rows.
    pub(super) fn declared(&self, data_type: &ast::DataType) -> Option<(Type, Modifier)> {
        let (objects, path) = (&self.directory.objects, &self.directory.settings.path);
        let defined = |parts: &[String]| {
            let object = objects.find_type(path, parts)?;
            Ok(object.and_then(|of| of.type_called(parts)))
        };
        type_of(data_type, &defined).ok()
    }

    /// The length or the precision in a written type.
    fn cast_modifier(&self, data_type: &ast::DataType) -> Option<Modifier> {
        Some(self.declared(data_type)?.1).filter(|of| *of != Modifier::None)
    }

    fn written_cast(&self, value: Operand, ty: Type, data_type: &ast::DataType) -> Operand {
        let modifier = self.cast_modifier(data_type).unwrap_or(Modifier::None);
        self.cast(value, (ty, modifier), &self.type_name(ty, modifier))
    }

    /// The name of a function or a collation, which needs no schema if it is built in.
    pub(super) fn name_in_catalog(&self, name: &ast::ObjectName) -> Option<String> {
        let parts = name_parts(name).ok()?;
        let parts = match &parts[..] {
            [schema, _] if schema == PG_CATALOG => &parts[1..],
            all => all,
        };
        Some(Vec::from_iter(parts.iter().map(|of| quoted(of))).join("."))
    }

    /// A cast around it gives the type of its elements.
    fn array(&mut self, trees: &[Tree], element: Option<Type>) -> Option<Operand> {
        let items = trees.iter().map(|tree| match tree {
            Tree::Array(inner) => recurse(|| self.array(&inner.elem, element)),
            _ => self.expr(tree),
        });
        let items: Vec<Operand> = items.collect::<Option<_>>()?;
        let types = Vec::from_iter(items.iter().map(|item| item.ty.base()));
        let to = match element {
            Some(element) if types.iter().any(|ty| ty.element().is_some()) => element.array()?,
            Some(element) => element,
            None if items
                .iter()
                .all(|item| item.ty == items[0].ty && item.ty != Type::Unknown) =>
            {
                items.first()?.ty
            }
            None => common_type(&types, "ARRAY").ok()?,
        };
        let name = self.type_name(to, Modifier::None);
        let items = items
            .into_iter()
            .map(|item| match element.is_some() && item.ty != to {
                true => self.cast(item, (to, Modifier::None), &name),
                false => self.coerced(item, to),
            });
        Some(self.array_of(items.collect(), to.array()?))
    }

    /// A row that is cast to a composite type.
    fn typed_row(&mut self, trees: Vec<&Tree>, ty: Type) -> Option<Operand> {
        let mut values = Vec::new();
        for (tree, field) in trees.into_iter().zip(ty.fields()?) {
            let (value, name) = (self.listed(tree)?, self.type_name(field.ty, field.modifier));
            values.push(self.cast(value, (field.ty, field.modifier), &name));
        }
        let doc = doc![
            "ROW(",
            Doc::list(values),
            ")::",
            self.type_name(ty, Modifier::None)
        ];
        Some(Operand::new(doc, ty, Form::Closed))
    }

    pub(super) fn array_of(&self, items: Vec<Operand>, ty: Type) -> Operand {
        let cast = (items.is_empty()).then(|| format!("::{}", self.type_name(ty, Modifier::None)));
        let doc = doc!["ARRAY[", Doc::list(items), "]", cast.unwrap_or_default()];
        Operand::new(doc, ty, Form::Closed)
    }

    pub(super) fn row<'t>(
        &mut self,
        fields: impl IntoIterator<Item = &'t Tree>,
    ) -> Option<Operand> {
        let fields = fields.into_iter().map(|tree| self.listed(tree));
        let fields = Doc::list(fields.collect::<Option<Vec<_>>>()?);
        Some(Operand::new(
            doc!["ROW(", fields, ")"],
            Type::Record,
            Form::Closed,
        ))
    }

    /// Fields and subscripts after a value.
    fn access(&mut self, root: &Tree, mut chain: &[ast::AccessExpr]) -> Option<(Doc, Form)> {
        let Operand {
            mut doc,
            mut form,
            ty,
            ..
        } = match root {
            Tree::Identifier(first) => {
                let mut path = vec![first.clone()];
                while let [ast::AccessExpr::Dot(Tree::Identifier(name)), rest @ ..] = chain {
                    path.push(name.clone());
                    chain = rest;
                }
                self.named(&path)?
            }
            _ => self.listed(root)?,
        };
        // The key of a `jsonb` value is a text.
        let key = match ty.base().element() {
            None if chain
                .iter()
                .all(|of| matches!(of, ast::AccessExpr::Subscript(_))) =>
            {
                Type::Text
            }
            _ => Type::Int4,
        };
        for (at, step) in chain.iter().enumerate() {
            let (is_closed, next, part) = match step {
                ast::AccessExpr::Dot(Tree::Identifier(name)) => (
                    matches!(form, Form::Field | Form::Element),
                    Form::Field,
                    doc![".", quoted(&name_of(name))],
                ),
                ast::AccessExpr::Dot(_) => return None,
                ast::AccessExpr::Subscript(subscript) => (
                    at > 0 || matches!(form, Form::Column(_) | Form::BareColumn(_) | Form::Field),
                    Form::Element,
                    doc!["[", self.subscript(subscript, key)?, "]"],
                ),
            };
            doc = doc![if is_closed { doc } else { doc.enclosed() }, part];
            form = next;
        }
        Some((doc, form))
    }

    fn subscript(&mut self, subscript: &ast::Subscript, ty: Type) -> Option<Doc> {
        let mut bound = |tree: Option<&Tree>| match tree {
            Some(tree) => self.expr_as(tree, ty).map(Doc::from),
            None => Some(Doc::default()),
        };
        match subscript {
            ast::Subscript::Index { index } => bound(Some(index)),
            ast::Subscript::Slice {
                lower_bound,
                upper_bound,
                ..
            } => Some(doc![
                bound(lower_bound.as_ref())?,
                ":",
                bound(upper_bound.as_ref())?
            ]),
        }
    }

    fn with_symbol<T>(&mut self, op: &Binary, print: impl FnOnce(&mut Self, Symbol<'_>) -> T) -> T {
        let written = op.to_string();
        // Without its schema, a comparison of an extension's values would be that of the extension.
        let (objects, database) = (&self.directory.objects, self.directory.database());
        let is_plain = matches!(op, Binary::PGCustomBinaryOperator(path) if path.len() == 1
            || path[0] == PG_CATALOG && objects.extensions(database).next().is_none());
        let written = (!is_plain).then_some(written.as_str());
        print(self, Symbol(&symbol_of(op), written))
    }

    fn prefix(&mut self, tree: &Tree, symbol: Symbol<'_>, operand: &Tree) -> Option<Operand> {
        let value = self.expr(operand)?;
        let to = match self.facts.signature(tree) {
            Some(signature) => *signature.types.first()?,
            None => {
                resolve_operator(symbol.0, &[value.ty.base()])
                    .ok()?
                    .parameters[0]
            }
        };
        let value = self.within(self.coerced(value, to), Parent::Other);
        let doc = self.grouped(doc![symbol.text(), " ", value]);
        Some(Operand::new(
            doc,
            self.facts.type_of(tree)?,
            Form::Operator(None),
        ))
    }

    fn binary(
        &mut self,
        tree: &Tree,
        left: &Tree,
        symbol: Symbol<'_>,
        right: &Tree,
    ) -> Option<Operand> {
        if let (Some(_), Tree::Subquery(query)) = (written_fields(left), right) {
            return self.subquery_test(left, symbol, "", query);
        }
        let Some(signature) = self.facts.signature(tree) else {
            return self.operation(left, symbol, right, self.facts.type_of(tree)?);
        };
        let operands = [self.expr(left)?, self.expr(right)?];
        let types = signature.types.try_into().ok()?;
        Some(self.applied(operands, types, symbol, self.facts.type_of(tree)?))
    }

    /// A built-in operator on two values, or on the fields of two rows.
    fn operation(
        &mut self,
        left: &Tree,
        symbol: Symbol<'_>,
        right: &Tree,
        ty: Type,
    ) -> Option<Operand> {
        let (Some(lefts), Some(rights)) = (written_fields(left), written_fields(right)) else {
            let (left, right) = (self.expr(left)?, self.expr(right)?);
            return Some(self.infix(left, symbol, right, ty));
        };
        let mut pairs = Vec::new();
        for (left, right) in lefts.into_iter().zip(rights) {
            let (left, right) = (self.listed(left)?, self.listed(right)?);
            let [first, second] = operand_types(symbol.0, left.ty, right.ty);
            pairs.push((self.coerced(left, first), self.coerced(right, second)));
        }
        if let "=" | "<>" = symbol.0 {
            let tests =
                (pairs.into_iter()).map(|(left, right)| self.infix(left, symbol, right, ty));
            return Some(self.logic(symbol.0 == "=", tests.collect()));
        }
        let (lefts, rights): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        let (lefts, rights) = (Doc::list(lefts), Doc::list(rights));
        let doc = doc!["(ROW(", lefts, ") ", symbol.text(), " ROW(", rights, "))"];
        Some(Operand::new(doc, ty, Form::Open))
    }

    fn infix(&self, left: Operand, symbol: Symbol<'_>, right: Operand, ty: Type) -> Operand {
        let types = operand_types(symbol.0, left.ty, right.ty);
        self.applied([left, right], types, symbol, ty)
    }

    fn applied(
        &self,
        [left, right]: [Operand; 2],
        types: [Type; 2],
        symbol: Symbol<'_>,
        ty: Type,
    ) -> Operand {
        let rank = match symbol.text() {
            "+" | "-" => Some(1),
            "*" | "/" | "%" => Some(2),
            _ => None,
        };
        let side = |value, to, is_left| {
            let parent = rank.map_or(Parent::Other, |rank| Parent::Arithmetic { rank, is_left });
            self.within(self.coerced(value, to), parent)
        };
        let (left, right) = (side(left, types[0], true), side(right, types[1], false));
        let doc = self.grouped(doc![left, " ", symbol.text(), " ", right]);
        Operand::new(doc, ty, Form::Operator(rank))
    }

    /// Only the left operand continues a chain of AND or of OR.
    fn chain(&mut self, operator: &Binary, mut tree: &Tree) -> Option<Operand> {
        let mut trees = Vec::new();
        while let Tree::BinaryOp { left, op, right } = without_parentheses(tree)
            && op == operator
        {
            trees.push(&**right);
            tree = left;
        }
        trees.push(tree);
        let parts = (trees.into_iter().rev()).map(|tree| self.expr_as(tree, Type::Bool));
        let parts = parts.collect::<Option<_>>()?;
        Some(self.logic(*operator == Binary::And, parts))
    }

    fn logic(&self, is_and: bool, mut parts: Vec<Operand>) -> Operand {
        if parts.len() == 1 {
            return parts.remove(0);
        }
        let (word, parent, form) = match is_and {
            true => (" AND ", Parent::And, Form::And),
            false => (" OR ", Parent::Or, Form::Or),
        };
        let parts = parts.into_iter().map(|part| self.within(part, parent));
        Operand::new(self.grouped(Doc::joined(parts, word)), Type::Bool, form)
    }

    /// Joins tests two at a time.
    fn nested_logic(&self, is_and: bool, parts: Vec<Operand>) -> Option<Operand> {
        (parts.into_iter()).reduce(|left, right| self.logic(is_and, vec![left, right]))
    }

    pub(super) fn negated_if(&self, is_negated: bool, value: Operand) -> Operand {
        if !is_negated {
            return value;
        }
        let doc = self.grouped(doc!["NOT ", self.within(value, Parent::Not)]);
        Operand::new(doc, Type::Bool, Form::Not)
    }

    fn test(&mut self, tree: &Tree, ty: Type, words: &str) -> Option<Operand> {
        let value = self.expr_as(tree, ty)?;
        let doc = self.grouped(doc![self.within(value, Parent::Other), " IS ", words]);
        Some(Operand::new(doc, Type::Bool, Form::Test))
    }

    fn distinct(&mut self, left: &Tree, right: &Tree, is_negated: bool) -> Option<Operand> {
        // For a row, IS NULL would test the fields.
        let is_scalar = |tree| {
            (self.facts.type_of(tree))
                .is_some_and(|ty| ty != Type::Record && ty.base().fields().is_none())
        };
        let sides = [(left, right), (right, left)].into_iter();
        if let Some((value, _)) =
            { sides }.find(|(value, other)| is_null(other) && is_scalar(value))
        {
            return self.test(
                value,
                Type::Unknown,
                if is_negated { "NULL" } else { "NOT NULL" },
            );
        }
        let pairs = match (written_fields(left), written_fields(right)) {
            (Some(lefts), Some(rights)) => lefts.into_iter().zip(rights).collect(),
            _ => vec![(left, right)],
        };
        let (mut tests, is_list) = (Vec::new(), written_fields(left).is_some());
        for (left, right) in pairs {
            let (left, right) = (self.expr(left)?, self.expr(right)?);
            if is_list && (left.form == Form::Row || right.form == Form::Row) {
                return None;
            }
            let types = operand_types("=", left.ty, right.ty);
            let symbol = Symbol("IS DISTINCT FROM", None);
            tests.push(Operand {
                form: Form::Test,
                ..self.applied([left, right], types, symbol, Type::Bool)
            });
        }
        Some(self.negated_if(is_negated, self.nested_logic(false, tests)?))
    }

    fn between(
        &mut self,
        value: &Tree,
        (low, high): (&Tree, &Tree),
        is_negated: bool,
    ) -> Option<Operand> {
        let symmetric = after_prefix(low, "symmetric");
        let low = symmetric.or(after_prefix(low, "asymmetric")).unwrap_or(low);
        let [value, low, high] = [value, low, high].map(|tree| match written_fields(tree) {
            Some(_) => None,
            None => self.expr(tree),
        });
        let (value, low, high) = (value?, low?, high?);
        // Each level of nesting would double the text.
        if [Form::And, Form::Or].contains(&value.form) {
            return None;
        }
        let within = |low: &Operand, high: &Operand| {
            let symbols = if is_negated { ["<", ">"] } else { [">=", "<="] };
            let tests = symbols.into_iter().zip([low, high]).map(|(symbol, end)| {
                self.infix(value.clone(), Symbol(symbol, None), end.clone(), Type::Bool)
            });
            self.logic(!is_negated, tests.collect())
        };
        Some(match symmetric {
            Some(_) => self.logic(is_negated, vec![within(&low, &high), within(&high, &low)]),
            None => within(&low, &high),
        })
    }

    /// The items that read no column become an array. Each other one gets a comparison.
    fn in_list(&mut self, tree: &Tree, trees: &[Tree], is_negated: bool) -> Option<Operand> {
        let (symbol, word) = match is_negated {
            true => (Symbol("<>", None), "ALL "),
            false => (Symbol("=", None), "ANY "),
        };
        let mut tests = Vec::new();
        if written_fields(tree).is_some() {
            for item in trees {
                tests.push(self.operation(tree, symbol, item, Type::Bool)?);
            }
            return self.nested_logic(is_negated, tests);
        }
        let value = self.expr(tree)?;
        let items = trees
            .iter()
            .map(|item| self.reading(|printer| printer.expr(item)));
        let mut items: Vec<(Operand, bool)> = items.collect::<Option<_>>()?;
        let fixed = items.iter().filter(|of| !of.1).map(|of| of.0.ty.base());
        let types = Vec::from_iter([value.ty.base()].into_iter().chain(fixed));
        let common = (common_type(&types, "IN").ok())
            .filter(|ty| types.len() > 2 && *ty != Type::Record && ty.element().is_none());
        if let Some(ty) = common {
            let fixed = items.extract_if(.., |of| !of.1);
            let array = self.array_of(
                fixed.map(|of| self.coerced(of.0, ty)).collect(),
                ty.array()?,
            );
            tests.push(self.array_test(value.clone(), symbol, word, array));
        }
        if tests.len() + items.len() > 1 && [Form::And, Form::Or].contains(&value.form) {
            return None;
        }
        let others = items.into_iter();
        tests.extend(others.map(|(item, _)| self.infix(value.clone(), symbol, item, Type::Bool)));
        self.nested_logic(is_negated, tests)
    }

    fn quantified(
        &mut self,
        value: &Tree,
        symbol: Symbol<'_>,
        word: &str,
        over: &Tree,
    ) -> Option<Operand> {
        if let Tree::Subquery(query) = without_parentheses(over) {
            return self.subquery_test(value, symbol, word, query);
        }
        let (value, mut array) = (self.expr(value)?, self.expr(over)?);
        // Without its cast, a subquery would be taken for the list.
        if array.form == Form::Test && matches!(without_parentheses(over), Tree::Cast { .. }) {
            let (ty, name) = (array.ty, self.type_name(array.ty, Modifier::None));
            array = Operand::new(
                doc![self.within(array, Parent::Other), "::", name],
                ty,
                Form::Closed,
            );
        }
        Some(self.array_test(value, symbol, word, array))
    }

    fn array_test(
        &self,
        value: Operand,
        symbol: Symbol<'_>,
        word: &str,
        array: Operand,
    ) -> Operand {
        let element = array.ty.base().vector_as_array().element();
        let [left, right] = operand_types(symbol.0, value.ty, element.unwrap_or(Type::Unknown));
        let array = match array.ty.is_vector() {
            true => array,
            false => self.coerced(array, right.array().unwrap_or(Type::Unknown)),
        };
        let value = self.within(self.coerced(value, left), Parent::Other);
        let array = self.within(array, Parent::Other).enclosed();
        let doc = self.grouped(doc![value, " ", symbol.text(), " ", word, array]);
        Operand::new(doc, Type::Bool, Form::Open)
    }

    pub(super) fn subquery(&mut self, query: &ast::Query) -> Option<Doc> {
        Some(self.query(query, Heading::HIDDEN)?.enclosed())
    }

    /// A comparison with the rows of a subquery. `word` is its quantifier, if it has one.
    fn subquery_test(
        &mut self,
        tree: &Tree,
        symbol: Symbol<'_>,
        word: &str,
        query: &ast::Query,
    ) -> Option<Operand> {
        let fields = written_fields(tree);
        let (is_row, trees) = (fields.is_some(), fields.unwrap_or_else(|| vec![tree]));
        let types = self
            .column_types(&query.body)
            .filter(|of| of.len() == trees.len())?;
        let mut values = Vec::new();
        for (tree, other) in trees.into_iter().zip(types) {
            let value = self.listed(tree)?;
            let other = if other == Type::Unknown {
                Type::Text
            } else {
                other
            };
            let [to, _] = operand_types(symbol.0, value.ty, other);
            let value = self.coerced(value, to);
            let binds_closely = matches!(value.form, Form::Operator(Some(_))) || is_row;
            values.push(match binds_closely {
                true => value.doc,
                false => self.within(value, Parent::Other),
            });
        }
        let values = match values.len() {
            1 => Doc::list(values),
            _ => Doc::list(values).enclosed(),
        };
        let test = match (symbol.text(), word) {
            ("=", "ANY ") => " IN ".to_owned(),
            (symbol, _) => format!(" {symbol} {word}"),
        };
        let doc = doc![values, test, self.subquery(query)?].enclosed();
        Some(Operand::new(doc, Type::Bool, Form::Test))
    }

    fn case(
        &mut self,
        operand: Option<&Tree>,
        cases: &[ast::CaseWhen],
        otherwise: Option<&Tree>,
        ty: Type,
    ) -> Option<Operand> {
        let mut doc = doc![Piece::Line(0), "CASE", Piece::Indent(HALF_STEP)];
        let mut compared = None;
        if let Some(tree) = operand {
            let value = self.expr_as(tree, Type::Text)?;
            compared = Some(value.ty);
            doc.push(doc![" ", value]);
        }
        for ast::CaseWhen { condition, result } in cases {
            let condition = self.expr(condition)?;
            let to = compared.map_or(Type::Bool, |own| operand_types("=", own, condition.ty)[1]);
            let (condition, result) = (self.settled(condition, to), self.expr(result)?);
            doc.push(doc![" ", Piece::Line(0), "WHEN ", condition, " THEN "]);
            doc.push(self.coerced(result, ty));
        }
        let otherwise = otherwise.map_or(Some(Operand::literal(None)), |tree| self.expr(tree))?;
        doc.push(doc![
            " ",
            Piece::Line(0),
            "ELSE ",
            self.coerced(otherwise, ty)
        ]);
        doc.push(doc![" ", Piece::Indent(-HALF_STEP), Piece::Line(0), "END"]);
        Some(Operand::new(doc, ty, Form::Closed))
    }
}
