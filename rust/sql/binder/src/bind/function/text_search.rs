//! Gives the functions of text search the definitions of their configurations, because they cannot read the catalog.

use std::sync::Arc;

use aurora_datum::{Datum, Function, Resolved, Result, Type};
use aurora_sql_catalog::{Use, Used};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::text_search::CONFIGURED_FUNCTIONS;

use crate::bind::Binder;
use crate::bind::Namespace;
use crate::bind::function::resolve;

impl Binder<'_> {
    /// Casts the arguments of any call. If it adds a configuration, it returns the overload that takes one.
    pub(in crate::bind) fn configured_call(
        &mut self,
        resolved: &Resolved,
        arguments: Vec<Expr>,
    ) -> Result<(&'static Function, Vec<Expr>)> {
        let (name, mut arguments) = (resolved.function.name, self.arguments(resolved, arguments)?);
        if !CONFIGURED_FUNCTIONS.contains(&name) {
            return Ok((resolved.function, arguments));
        }
        if let Some(names) = self.names {
            // Without this, the function finds any configuration by itself.
            let needs_catalog =
                self.is_statement && names.objects.has_configurations(&names.path.database);
            let given = (arguments[0].ty == Type::RegConfig).then(|| arguments.remove(0));
            let argument = match given.as_ref().map(|of| &of.kind) {
                Some(ExprKind::Constant(_)) => given,
                Some(ExprKind::Call(cast, written))
                    if cast.name == "regconfig" && written[0].ty == Type::Text =>
                {
                    Some(match &written[0].kind {
                        ExprKind::Constant(Datum::Text(name)) => {
                            self.named_configuration(names, name)?
                        }
                        _ => self.call("_ts_configuration", written.clone())?,
                    })
                }
                _ if needs_catalog => Some(self.call("_ts_configuration", Vec::from_iter(given))?),
                _ => given,
            };
            arguments.splice(..0, argument);
        }
        Ok((resolve(name, &arguments)?.function, arguments))
    }

    /// Spells out `text @@ tsquery` and `text @@ text`.
    pub(in crate::bind) fn text_match(&mut self, operands: Vec<Expr>) -> Result<Expr> {
        let mut converted = Vec::new();
        for (function, operand) in ["to_tsvector", "plainto_tsquery"].into_iter().zip(operands) {
            converted.push(if operand.ty == Type::Text {
                self.call(function, vec![operand])?
            } else {
                operand
            });
        }
        self.operator("@@", converted)
    }

    /// In a view, a name keeps its first meaning.
    fn named_configuration(&mut self, names: &Namespace<'_>, name: &Arc<str>) -> Result<Expr> {
        let written = vec![name.to_string()];
        let recorded = self
            .recorded_uses()
            .iter()
            .find_map(|used| match used.target {
                Used::SearchConfiguration(oid) if used.written == written => {
                    names.objects.get(oid).cloned()
                }
                _ => None,
            });
        let object = recorded.map_or_else(
            || {
                names
                    .objects
                    .find_configuration(names.path, &Datum::Text(name.clone()))
            },
            Ok,
        )?;
        if self.views.is_empty() && names.objects.get(object.oid).is_some() {
            let used = Use {
                written,
                name: object.name.clone(),
                target: Used::SearchConfiguration(object.oid),
                columns: Vec::new(),
            };
            self.uses.push((used, Vec::new()));
        }
        Ok(Expr::constant(
            names.objects.configuration_argument(&object)?,
            Type::RegConfig,
        ))
    }
}
