//! Declares exclusion constraints.

use aurora_datum::index::OperatorClass;
use aurora_datum::{Error, Result, SqlState, Type, resolve_operator};
use aurora_engine::{IndexKind, IndexSpec};
use aurora_sql_catalog::{note, tuning};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_of;
use sqlparser::ast::{self, ExcludeConstraintOperator};

use crate::schema::Ddl;
use crate::schema::constraints::{Constraint, Target};
use crate::schema::index::{check_method, label, numbered};
use crate::schema::names::Names;
use crate::schema::tables::{Tuned, parameter_text};

impl Ddl<'_> {
    /// The index of an exclusion constraint.
    pub(in crate::schema) fn exclusion_spec(
        &self,
        table: &Target<'_>,
        constraint: &Constraint<'_>,
        exclude: &ast::ExcludeConstraint,
        names: &mut Names<'_>,
    ) -> Result<IndexSpec> {
        let method = self.method_of(
            exclude
                .index_method
                .clone()
                .map(ast::IndexType::Custom)
                .as_ref(),
        )?;
        check_method(method, false, exclude.elements.len(), &exclude.include)?;
        if !matches!(method, "btree" | "hash" | "gist" | "spgist") {
            let message =
                format!("access method \"{method}\" does not support exclusion constraints");
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        if constraint.clauses.is_not_valid {
            return Err(Error::unsupported("NOT VALID on an exclusion constraint"));
        }
        let condition = exclude.where_clause.as_deref();
        let filter = condition
            .map(|tree| self.index_condition(table, tree))
            .transpose()?;
        let (mut parts, mut operators) = (Vec::new(), Vec::new());
        for element in &exclude.elements {
            let operator = match &element.operator {
                ExcludeConstraintOperator::Token(symbol) => symbol.as_str(),
                ExcludeConstraintOperator::PGOperator(name) => {
                    name.last().map_or("", String::as_str)
                }
            };
            parts.push(self.index_part(
                table,
                &element.column,
                (method, Some(operator)),
                &parts,
            )?);
            operators.push(operator);
        }
        let included = self.included_positions(table, &exclude.include)?;
        let labels = exclude
            .elements
            .iter()
            .map(|of| label(&of.column.column.expr));
        let labels = numbered(labels.chain(exclude.include.iter().map(name_of)));
        let name = names.claim(
            constraint.name.clone(),
            &Vec::from_iter(labels.iter().map(String::as_str)),
            "excl",
        )?;
        names.note(&name, note::CONSTRAINT, String::new());
        names.note(&name, note::OPERATORS, operators.join(" "));
        names.note(&name, note::METHOD, method.to_owned());
        table.note_included(names, &name, &included);
        if let Some(tree) = condition {
            names.note(&name, note::CONDITION, self.stored_text(table, tree)?);
        }
        if let Some(text) =
            parameter_text(Tuned::of_method(method), &constraint.clauses.parameters)?
        {
            names.note(&name, tuning::OPTIONS, text);
        }
        for (label, text) in parts.iter().flat_map(|part| &part.notes) {
            names.note(&name, label, text.clone());
        }
        self.allow_format_14()?;
        Ok(IndexSpec {
            name,
            kind: IndexKind::Exclusion,
            parts: parts
                .into_iter()
                .map(|part| (part.on, part.descending))
                .collect(),
            filter,
            timing: constraint.timing,
            ..IndexSpec::default()
        })
    }
}

/// Refuses an operator that a part of this class and type cannot have.
pub(super) fn check_operator(operator: &str, class: &OperatorClass, ty: Type) -> Result<()> {
    let is_member = class.operators.iter().any(|of| of.name == operator);
    let is_network = class.name == "inet_ops";
    if !matches!(operator, "=" | "<>" | "<" | "<=" | ">" | ">=") {
        resolve_operator(operator, &[ty, ty])?;
    }
    let fault = match operator {
        "=" if is_member => return Ok(()),
        "<>" if is_network || class.extension == Some("btree_gist") => return Ok(()),
        "&&" | "-|-" if is_member && (is_network || ty.range_type().is_some()) => return Ok(()),
        _ if operator != "<>" && operator.contains(['<', '>']) => "is not commutative",
        _ if is_member => {
            return Err(Error::unsupported(format!(
                "the operator {operator} in an exclusion constraint"
            )));
        }
        _ => "is not a member of the index's operator family",
    };
    let message = format!("operator {operator}({ty},{ty}) {fault}");
    Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message)
        .with_hint("use =, or USING gist with <>, && or -|-"))
}
