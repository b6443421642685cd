//! Expressions: the dispatch over their syntax, operators, CASE and subscripts.

pub(super) mod coerce;
pub(super) mod collate;
pub(super) mod compare;
pub(super) mod literal;
pub(super) mod styles;
pub(super) mod subquery;

use aurora_datum::{Result, SqlState, Type};
use aurora_sql_plan::{Comparison, Derivation, Expr, ExprKind, Quantifier, Shape};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::overloads::{marked, symbol_of, written_fields};
use aurora_sql_syntax::program::ASSIGNED_PART;
use aurora_sql_syntax::queries::at_local;
use aurora_sql_syntax::{name_of, name_parts, recurse, refuse};
use sqlparser::ast::{self, BinaryOperator as Binary, UnaryOperator as Unary};

use crate::bind::expr::coerce::folded;
use crate::bind::expr::compare::comparison_of;
use crate::bind::expr::literal::number;
use crate::bind::scope::{Clause, Column};
use crate::bind::stored::Kept;
use crate::bind::{Binder, syntax_error, unsupported};

pub(super) fn negated_if(negate: bool, condition: Expr) -> Expr {
    if negate {
        folded(ExprKind::Not(Box::new(condition)), Type::Bool)
    } else {
        condition
    }
}

pub(super) fn without_parentheses(mut tree: &ast::Expr) -> &ast::Expr {
    while let ast::Expr::Nested(inner) = tree {
        tree = inner;
    }
    tree
}

impl Binder<'_> {
    pub(super) fn expr(&mut self, tree: &ast::Expr) -> Result<Expr> {
        recurse(|| match self.overloads {
            None => self.value(tree),
            Some(_) => self.value_noting_overloads(tree),
        })
        .inspect(|value| self.note_node(tree, value))
        .and_then(|value| self.with_derivation(value))
        .map_err(|error| self.locate(error, tree))
    }

    pub(super) fn exprs<'t>(
        &mut self,
        trees: impl IntoIterator<Item = &'t ast::Expr>,
    ) -> Result<Vec<Expr>> {
        trees.into_iter().map(|tree| self.expr(tree)).collect()
    }

    /// The columns that `t.*` stands for in a list, if the tree is that.
    pub(super) fn starred(&self, tree: &ast::Expr) -> Result<Option<&[Column]>> {
        match without_parentheses(tree) {
            ast::Expr::QualifiedWildcard(name, _)
                if !self.keeps_rows_whole && self.variable_fields(name).is_none() =>
            {
                self.keep_names(Kept::Columns);
                Ok(Some(&self.relation(&name_parts(name)?)?.columns))
            }
            _ => Ok(None),
        }
    }

    /// The fields of a row constructor, where `t.*` gives one for each column.
    pub(super) fn row_fields(&mut self, trees: &[ast::Expr]) -> Result<Vec<Expr>> {
        let mut fields = Vec::with_capacity(trees.len());
        for tree in trees {
            if let Some(all) = self.all_fields(tree)? {
                fields.extend(all.into_iter().map(|(_, field)| field));
                continue;
            }
            match self.starred(tree)? {
                Some(columns) => fields.extend(columns.iter().map(Column::expr)),
                None => fields.push(self.expr(tree)?),
            }
        }
        Ok(fields)
    }

    pub(super) fn expr_in(&mut self, clause: Clause, tree: &ast::Expr) -> Result<Expr> {
        self.in_clause(clause, |binder| binder.expr(tree))
    }

    pub(super) fn value(&mut self, tree: &ast::Expr) -> Result<Expr> {
        use ast::Expr as Tree;
        if self.is_mysql()
            && let Some(value) = self.mysql_value(tree)?
        {
            return Ok(value);
        }
        if let Some(moment) = at_local(tree) {
            return self.call_on("timezone", [moment]);
        }
        if self.routines.has_operations
            && let Some(value) = self.defined_operation(tree)?
        {
            return Ok(value);
        }
        match tree {
            Tree::Identifier(name) => match self.keyword_value(name)? {
                Some(value) => Ok(value),
                None => self.column_or_variable(std::slice::from_ref(name)),
            },
            Tree::CompoundIdentifier(path) => self.column_or_call(path),
            Tree::QualifiedWildcard(name, _) => self.starred_row(name),
            Tree::CompoundFieldAccess { root, access_chain } => self.access(root, access_chain),
            Tree::Nested(inner) => self.expr(inner),
            Tree::Value(value) => self.literal(&value.value),
            Tree::TypedString(ast::TypedString {
                data_type,
                value,
                uses_odbc_syntax: false,
            }) => {
                let (span, value) = (value.span, self.literal(&value.value)?);
                self.note_literal(span, &value);
                match data_type {
                    // Before a literal, `char` and `bit` have no default length.
                    ast::DataType::Char(None) | ast::DataType::Character(None) => {
                        self.cast(value, Type::Char)
                    }
                    ast::DataType::Bit(None) => self.cast(value, aurora_datum::custom::BIT.ty()),
                    _ => self.cast_to_written(value, data_type),
                }
            }
            Tree::Interval(interval) => self.interval(interval),
            Tree::Cast {
                kind: ast::CastKind::Cast | ast::CastKind::DoubleColon,
                expr,
                data_type,
                format: None,
            } => self.written_cast(expr, data_type),
            Tree::Array(ast::Array { elem, named: true }) => self.array(elem, None),
            Tree::Array(_) => syntax_error("syntax error at or near \"[\": write ARRAY[...]"),
            Tree::Tuple(fields) if fields.is_empty() => {
                syntax_error("syntax error at or near \")\"")
            }
            Tree::Tuple(fields) => Ok(record(self.row_fields(fields)?)),
            Tree::UnaryOp { op, expr } => self.unary(*op, expr),
            Tree::BinaryOp {
                op: op @ (Binary::And | Binary::Or),
                ..
            } => self.logic(op, tree),
            Tree::BinaryOp {
                left,
                op: Binary::Overlaps,
                right,
            } => match (written_fields(left), written_fields(right)) {
                (Some(left), Some(right)) if left.len() == 2 && right.len() == 2 => {
                    self.call_on("overlaps", left.into_iter().chain(right))
                }
                _ => syntax_error("write (start, end) OVERLAPS (start, end)"),
            },
            Tree::BinaryOp { left, op, right } => {
                self.check_operator_schema(op)?;
                self.with_operator(op, |binder| binder.binary(left, &symbol_of(op), right))
            }
            Tree::Case {
                operand,
                conditions,
                else_result,
                case_token: _,
                end_token: _,
            } => self.case(operand.as_deref(), conditions, else_result.as_deref()),
            Tree::Collate { expr, collation } => self.collate(expr, collation),
            Tree::Function(function)
                if self.variables.is_some() && function.name.to_string() == ASSIGNED_PART =>
            {
                self.assigned_part(tree)
            }
            Tree::Function(function) => match marked(function) {
                Some(inner) => self.marked_value(function, inner),
                None => self.function(function),
            },
            Tree::Subquery(query) => self.scalar_subquery(query),
            Tree::Exists { subquery, negated } => Ok(negated_if(*negated, self.exists(subquery)?)),
            _ => self.predicate(tree),
        }
    }

    fn predicate(&mut self, tree: &ast::Expr) -> Result<Expr> {
        use ast::Expr as Tree;
        let (negated, condition) = match tree {
            Tree::IsNull(value) => (false, self.null_test(value, true)?),
            Tree::IsNotNull(value) => (false, self.null_test(value, false)?),
            Tree::IsTrue(value) => (false, self.truth_test(value, Expr::boolean(true))?),
            Tree::IsNotTrue(value) => (true, self.truth_test(value, Expr::boolean(true))?),
            Tree::IsFalse(value) => (false, self.truth_test(value, Expr::boolean(false))?),
            Tree::IsNotFalse(value) => (true, self.truth_test(value, Expr::boolean(false))?),
            Tree::IsUnknown(value) => (false, self.truth_test(value, Expr::null(Type::Bool))?),
            Tree::IsNotUnknown(value) => (true, self.truth_test(value, Expr::null(Type::Bool))?),
            Tree::IsDistinctFrom(left, right) | Tree::IsNotDistinctFrom(left, right) => {
                let (left, right) = (self.expr(left)?, self.expr(right)?);
                // PostgreSQL makes a null test of these.
                for (value, other) in [(&left, &right), (&right, &left)] {
                    if *other == Expr::null(Type::Unknown) {
                        self.leave_untyped(value);
                    }
                }
                (
                    matches!(tree, Tree::IsDistinctFrom(..)),
                    self.same(left, right)?,
                )
            }
            Tree::Between {
                expr,
                negated,
                low,
                high,
            } => (*negated, self.between(expr, low, high)?),
            Tree::In {
                expr,
                target: ast::InTarget::List(list),
                negated,
                global: false,
            } => (*negated, self.in_list(expr, list)?),
            Tree::In {
                expr,
                target: ast::InTarget::Subquery(query),
                negated,
                global: false,
            } => (
                *negated,
                self.quantified_subquery(expr, "=", Quantifier::Any, query)?,
            ),
            Tree::AnyOp {
                left,
                compare_op,
                right,
                is_some: _,
            } => {
                self.check_operator_schema(compare_op)?;
                return self.with_operator(compare_op, |binder| {
                    binder.quantified(left, &symbol_of(compare_op), Quantifier::Any, right)
                });
            }
            Tree::AllOp {
                left,
                compare_op,
                right,
            } => {
                self.check_operator_schema(compare_op)?;
                return self.with_operator(compare_op, |binder| {
                    binder.quantified(left, &symbol_of(compare_op), Quantifier::All, right)
                });
            }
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
                let not = if *negated { "!" } else { "" };
                let ignores_case = matches!(tree, Tree::ILike { .. });
                let symbol = format!("{not}{}", if ignores_case { "~~*" } else { "~~" });
                refuse(&[(*any && escape_char.is_some(), "LIKE ANY with ESCAPE")])?;
                return match any {
                    true => self.quantified(expr, &symbol, Quantifier::Any, pattern),
                    false => self.like(expr, &symbol, pattern, escape_char.as_deref()),
                };
            }
            Tree::SimilarTo {
                negated,
                expr,
                pattern,
                escape_char,
            } => {
                let value = self.expr(expr)?;
                let pattern = self.call_on(
                    "similar_to_escape",
                    [&**pattern].into_iter().chain(escape_char.as_deref()),
                )?;
                (*negated, self.operator("~", vec![value, pattern])?)
            }
            _ => return self.function_with_keywords(tree),
        };
        Ok(negated_if(negated, condition))
    }

    fn like(
        &mut self,
        value: &ast::Expr,
        symbol: &str,
        pattern: &ast::Expr,
        escape: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let value = self.expr(value)?;
        let pattern = match escape {
            Some(escape) => self.call_on("like_escape", [pattern, escape])?,
            None => self.expr(pattern)?,
        };
        self.operator(symbol, vec![value, pattern])
    }

    fn unary(&mut self, operator: Unary, operand: &ast::Expr) -> Result<Expr> {
        match (operator, without_parentheses(operand)) {
            (Unary::Not, _) => Ok(negated_if(true, self.boolean(operand, "NOT")?)),
            // The sign belongs to the literal, so that the smallest integer is an integer.
            (
                Unary::Minus,
                ast::Expr::Value(ast::ValueWithSpan {
                    value: ast::Value::Number(digits, _),
                    ..
                }),
            ) => number(&format!("-{digits}")),
            _ => {
                let operand = self.expr(operand)?;
                self.operator(&operator.to_string(), vec![operand])
            }
        }
    }

    /// Binds a chain of AND or of OR as one list, without recursion.
    fn logic(&mut self, operator: &Binary, tree: &ast::Expr) -> Result<Expr> {
        let is_and = *operator == Binary::And;
        let construct = if is_and { "AND" } else { "OR" };
        let (mut pending, mut operands) = (vec![tree], Vec::new());
        while let Some(tree) = pending.pop() {
            match without_parentheses(tree) {
                ast::Expr::BinaryOp { left, op, right } if op == operator => {
                    pending.extend([&**right, &**left])
                }
                _ => operands.push(self.boolean(tree, construct)?),
            }
        }
        Ok(if is_and {
            Expr::all(operands)
        } else {
            Expr::any(operands)
        })
    }

    fn binary(&mut self, left: &ast::Expr, symbol: &str, right: &ast::Expr) -> Result<Expr> {
        if let (Some(_), ast::Expr::BinaryOp { op, .. }) = (comparison_of(symbol), left)
            && !matches!(op, Binary::PGCustomBinaryOperator(_))
            && comparison_of(&symbol_of(op)).is_some()
        {
            return syntax_error(format!(
                "syntax error at or near \"{symbol}\": join comparisons with AND"
            ));
        }
        let left = self.expr(left)?;
        if let (ExprKind::Record(..), ast::Expr::Subquery(query)) = (&left.kind, right) {
            return self.compare_with_row_of(left, symbol, query);
        }
        let right = self.expr(right)?;
        self.infix(left, symbol, right)
    }

    pub(super) fn infix(&mut self, left: Expr, symbol: &str, right: Expr) -> Result<Expr> {
        match comparison_of(symbol) {
            Some(comparison) => self.compare(comparison, left, right),
            None => self.operator(symbol, vec![left, right]),
        }
    }

    pub(super) fn operator(&mut self, symbol: &str, mut operands: Vec<Expr>) -> Result<Expr> {
        // Python's lists and NumPy's arrays arrive as arrays. In a distance, they can only mean a vector.
        if let ("<->" | "<#>" | "<=>" | "<+>", [vector, query]) = (symbol, &mut operands[..])
            && vector.ty.embedding().is_some()
            && matches!(
                (&query.kind, query.ty.element()),
                (ExprKind::Parameter(_), Some(Type::Int4 | Type::Float8))
            )
        {
            *query = Expr::new(ExprKind::Cast(Box::new(query.clone())), vector.ty);
        }
        if symbol == "#="
            && let Some(row) = self.populated_value(symbol, &operands)?
        {
            return Ok(row);
        }
        self.reachable_operands(&mut operands)?;
        let types: Vec<Type> = operands.iter().map(|operand| operand.ty).collect();
        let resolved = self.built_in_operator(symbol, &types)?;
        if let ("*=" | "*<>", [left, right]) = (symbol, &operands[..]) {
            self.check_like_rows(left, right)?;
        }
        let operands = self.arguments(&resolved, operands)?;
        if symbol == "@@" && operands[0].ty == Type::Text {
            return self.text_match(operands);
        }
        self.collated_call(resolved.function, operands, resolved.result)
    }

    fn case(
        &mut self,
        operand: Option<&ast::Expr>,
        cases: &[ast::CaseWhen],
        otherwise: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let build = |binder: &mut Self, operand: Option<&Expr>| {
            let set_calls = binder.level.set_calls.len();
            let (mut conditions, mut results) = (Vec::new(), Vec::new());
            for ast::CaseWhen { condition, result } in cases {
                conditions.push(match operand {
                    Some(_) if binder.is_mysql() => binder.expr(condition)?,
                    Some(operand) => {
                        let value = binder.expr(condition)?;
                        binder.compare(Comparison::Eq, operand.clone(), value)?
                    }
                    None => binder.boolean(condition, "CASE/WHEN")?,
                });
                results.push(binder.expr(result)?);
            }
            // PostgreSQL reads ELSE last, but lets it lead the choice of the type.
            results.insert(
                0,
                otherwise.map_or(Ok(Expr::null(Type::Unknown)), |tree| binder.expr(tree))?,
            );
            // MySQL compares in the collation that all the values have in common.
            if let Some(operand) = operand.filter(|_| binder.is_mysql()) {
                let operand = crate::bind::mysql::without_json(operand.clone(), conditions.iter())?;
                let operand = crate::bind::mysql::collated_with(operand, conditions.iter())?;
                let tests = conditions
                    .into_iter()
                    .map(|value| binder.equals_listed(&operand, value));
                conditions = tests.collect::<Result<_>>()?;
            }
            refuse(&[(
                binder.level.set_calls.len() > set_calls,
                "a set-returning function in CASE",
            )])?;
            // MySQL looks at the types in the written order, with that of ELSE last.
            let turns = usize::from(binder.is_mysql());
            results.rotate_left(turns);
            let (mut results, ty) = binder.unify(results, "CASE")?;
            results.rotate_right(turns);
            let otherwise = results.remove(0);
            let shape = Shape {
                collation: Derivation::Inherited,
                ..otherwise.shape.of_all_results()
            };
            let pairs = conditions
                .into_iter()
                .zip(results)
                .flat_map(<[Expr; 2]>::from);
            Ok(Expr::case(pairs.chain([otherwise]).collect(), ty).with_shape(shape))
        };
        let Some(operand) = operand else {
            return build(self, None);
        };
        let operand = self.expr(operand)?;
        let operand = crate::bind::mysql::as_computed(self.typed(operand)?);
        self.sharing(operand, |binder, operand| build(binder, Some(operand)))
    }

    /// Fields and subscripts after a value.
    pub(super) fn access(
        &mut self,
        root: &ast::Expr,
        mut chain: &[ast::AccessExpr],
    ) -> Result<Expr> {
        let mut value = match root {
            ast::Expr::Identifier(first) => {
                let mut path = vec![first.clone()];
                while let [ast::AccessExpr::Dot(ast::Expr::Identifier(name)), rest @ ..] = chain {
                    path.push(name.clone());
                    chain = rest;
                }
                self.column_or_variable(&path)?
            }
            _ => self.expr(root)?,
        };
        let mut subscripts = Vec::new();
        for step in chain {
            match step {
                ast::AccessExpr::Subscript(subscript) => subscripts.push(subscript),
                ast::AccessExpr::Dot(ast::Expr::Identifier(name)) => {
                    let row = self.subscripted(value, &std::mem::take(&mut subscripts))?;
                    self.note_field(row.ty, name);
                    value = self.field(&row, &name_of(name))?;
                }
                ast::AccessExpr::Dot(_) => return unsupported("a field of a computed record"),
            }
        }
        self.subscripted(value, &subscripts)
    }

    pub(super) fn subscripted(
        &mut self,
        value: Expr,
        subscripts: &[&ast::Subscript],
    ) -> Result<Expr> {
        if subscripts.is_empty() {
            return Ok(value);
        }
        let value = self.vector_as_array(value)?;
        let ty = value.ty;
        // The letters of a name are counted from 0.
        if let (Type::Name, [ast::Subscript::Index { index }]) = (ty, subscripts) {
            let index = self.expr(index)?;
            let index = self.expect(index, Type::Int4, "an array subscript")?;
            let place = self.operator("+", vec![index, number("1")?])?;
            let letter = self.call("substr", vec![value, place, number("1")?])?;
            return self.cast(letter, Type::Letter);
        }
        if let (Type::Custom(_), "hstore", [ast::Subscript::Index { index }]) =
            (ty, ty.name(), subscripts)
        {
            let key = self.expr(index)?;
            let key = self.expect(key, Type::Text, "an hstore subscript")?;
            // Unlike the operator, a subscript needs no privilege.
            let calls = self.needs.extension_calls.len();
            let element = self.operator("->", vec![value, key]);
            self.needs.extension_calls.truncate(calls);
            return element;
        }
        if ty == Type::Jsonb {
            return subscripts
                .iter()
                .try_fold(value, |value, subscript| match subscript {
                    ast::Subscript::Index { index } => {
                        let key = self.expr(index)?;
                        // The text of 1.0 would be taken for the key of an object. A stored view stays readable.
                        if matches!(key.ty, Type::Numeric | Type::Float4 | Type::Float8)
                            && self.is_statement
                            && self.views.is_empty()
                            && self.level.clause != Clause::Default
                        {
                            let message = format!(
                                "subscript type {} is not supported; cast it to integer or text",
                                key.ty
                            );
                            return fail(SqlState::DATATYPE_MISMATCH, message);
                        }
                        let key = self.explicit_cast(key, Type::Text)?;
                        self.call("jsonb_extract_path", vec![value, key])
                    }
                    ast::Subscript::Slice { .. } => fail(
                        SqlState::DATATYPE_MISMATCH,
                        "jsonb subscript does not support slices",
                    ),
                });
        }
        let Some(element) = ty.element() else {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("cannot subscript type {ty}"),
            );
        };
        if subscripts.len() > 6 && self.views.is_empty() {
            let message = format!(
                "number of array dimensions ({}) exceeds the maximum allowed (6)",
                subscripts.len()
            );
            return fail(SqlState::PROGRAM_LIMIT_EXCEEDED, message);
        }
        let is_slice = subscripts
            .iter()
            .any(|subscript| matches!(subscript, ast::Subscript::Slice { .. }));
        let (mut operands, mut given) = (vec![value], Vec::new());
        for subscript in subscripts {
            let (low, high) = match subscript {
                ast::Subscript::Index { index } => (is_slice.then(|| number("1")), Some(index)),
                ast::Subscript::Slice {
                    lower_bound,
                    upper_bound,
                    stride: None,
                } => (
                    lower_bound.as_ref().map(|low| self.expr(low)),
                    upper_bound.as_ref(),
                ),
                ast::Subscript::Slice { .. } => return unsupported("a slice with a stride"),
            };
            given.push((low.is_some(), high.is_some()));
            for bound in [low, high.map(|high| self.expr(high))]
                .into_iter()
                .flatten()
            {
                operands.push(self.expect(bound?, Type::Int4, "an array subscript")?);
            }
        }
        Ok(match is_slice {
            true => Expr::new(ExprKind::Slice(operands, given), ty),
            false => Expr::new(ExprKind::Element(operands), element),
        })
    }
}

pub(super) fn record(fields: Vec<Expr>) -> Expr {
    let names = (1..=fields.len())
        .map(|number| format!("f{number}"))
        .collect();
    Expr::new(ExprKind::Record(names, fields), Type::Record)
}
