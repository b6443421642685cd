//! Tests the constraints of a domain wherever a value enters it.
//!
//! With `CREATE DOMAIN age AS integer CHECK (VALUE >= 0)`, the cast `x::age` becomes
//! `CASE WHEN NOT x >= 0 THEN <error> ELSE x END`, of type `integer`.

use aurora_datum::{Context, DomainCheck, DomainExpr, Error, Result, Type, Volatility};
use aurora_sql_catalog::{SqlColumn, TextCollation, Used};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::{Expr, ExprKind, Quantifier, Shape};
use aurora_sql_syntax::{Dialect, parse_expr};

use crate::bind::expr::literal::text_constant;
use crate::bind::function::resolve;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Namespace};

/// What the names stand for while a check or the default of a domain is bound.
#[derive(Default)]
pub(in crate::bind) struct InDomain {
    pub stored: Option<&'static DomainExpr>,
    /// `VALUE`
    pub value: Option<Expr>,
    /// That of the database, which cannot be looked up there.
    pub collation: Option<&'static TextCollation>,
}

/// One constraint of a domain, on a value that has the domain as its type or within its type.
pub struct DomainRule {
    pub domain: Type,
    /// `None` for NOT NULL.
    pub check: Option<&'static DomainCheck>,
    /// It is violated if this is false.
    pub holds: Expr,
}

impl DomainRule {
    /// An expression that gives a value if all rules hold, and fails otherwise.
    pub fn guard(rules: Vec<DomainRule>, value: Expr) -> Result<Expr> {
        let (mut cases, ty) = (Vec::new(), value.ty);
        for rule in rules {
            let names = [rule.domain.name()]
                .into_iter()
                .chain(rule.check.map(|check| check.name.as_str()));
            let names: Vec<Expr> = names.map(text_constant).collect();
            let fail = ExprKind::Call(resolve("_domain_violation", &names)?.function, names);
            cases.extend([rule.holds.negated(), Expr::new(fail, ty)]);
        }
        cases.push(value);
        Ok(Expr::case(cases, ty))
    }
}

/// The rules on the column in a slot. `slots` has the number of slots in use, before and afterwards.
pub fn bind_domain_rules(
    names: &Namespace<'_>,
    column: &SqlColumn,
    slot: usize,
    slots: &mut usize,
) -> Result<Vec<DomainRule>> {
    let mut binder = Binder::new("", Some(names));
    binder.slot_names.resize(*slots, String::new());
    let rules = binder.rules(&Expr::slot(slot, column.ty), column.declared().0)?;
    *slots = binder.slot_names.len();
    Ok(rules)
}

/// An expression that fails if the value in slot 0 violates a domain of a column. Returns it with its number of slots.
pub fn bind_domain_guard(
    names: Option<&Namespace<'_>>,
    column: &SqlColumn,
) -> Result<(Expr, usize)> {
    let mut binder = Binder::new("", names);
    binder.is_statement = true;
    let value = Expr::slot(binder.new_slot("value"), column.ty);
    let guard = DomainRule::guard(binder.rules(&value, column.declared().0)?, value)?;
    Ok((guard, binder.slot_names.len()))
}

/// Validates a new check on values of a type.
pub fn bind_domain_check(names: &Namespace<'_>, text: String, base: Type) -> Result<DomainExpr> {
    let bind = |binder: &mut Binder<'_>, tree: &sqlparser::ast::Expr| {
        binder.in_domain.value = Some(Expr::slot(binder.new_slot("value"), base.base()));
        binder.condition(Clause::Plain("CHECK"), tree)
    };
    let marked = parse_expr(&text).and_then(|tree| {
        crate::bind::function::overloads::marked_text(names, &tree, |binder| {
            let tree = parse_expr(binder.text)?;
            bind(binder, &tree).map(drop)
        })
    });
    new_expr(
        names,
        marked.map_err(Error::without_position)?.unwrap_or(text),
        bind,
    )
}

/// Validates a new default for a column of a domain's base.
pub fn bind_domain_default(
    names: &Namespace<'_>,
    text: String,
    base: &SqlColumn,
) -> Result<DomainExpr> {
    let marked = parse_expr(&text).and_then(|tree| crate::bind::marked_default(names, &tree, base));
    let text = marked.ok().flatten().map_or(text, |tree| tree.to_string());
    new_expr(names, text, |binder, tree| {
        let value = binder.expr_in(Clause::Default, tree)?;
        binder.assign(value, base)
    })
}

fn new_expr(
    names: &Namespace<'_>,
    text: String,
    bind: impl FnOnce(&mut Binder<'_>, &sqlparser::ast::Expr) -> Result<Expr>,
) -> Result<DomainExpr> {
    let mut binder = Binder::new("", Some(names));
    binder.keeps_text = true;
    parse_expr(&text)
        .and_then(|tree| bind(&mut binder, &tree))
        .map_err(Error::without_position)?;
    let mut types = Vec::new();
    for (used, _) in binder.uses {
        let Used::Type(oid) = used.target else {
            return Err(Error::unsupported(
                "a collation of CREATE COLLATION in a domain",
            ));
        };
        if types.iter().all(|(written, _)| *written != used.written) {
            types.extend(names.objects.get(oid).and_then(|object| {
                object
                    .type_called(&used.written)
                    .map(|ty| (used.written, ty))
            }));
        }
    }
    Ok(DomainExpr { text, types })
}

impl Binder<'_> {
    /// Gives a value of a declared type's base that type.
    pub(in crate::bind) fn constrained(&mut self, value: Expr, declared: Type) -> Result<Expr> {
        let shape = Shape {
            domain: declared.scalar_domain(),
            ..value.shape
        };
        if (shape.domain.is_some() || declared.is_constrained())
            && !declared.is_standard_domain()
            && !self.is_statement
            && !value.slots().is_empty()
        {
            self.entered_types.extend(declared.defined_oid());
        }
        if !declared.is_constrained() {
            return Ok(value.with_shape(shape));
        }
        let guarded = self.sharing(value, |binder, value| {
            DomainRule::guard(binder.rules(value, declared)?, value.clone())
        })?;
        // A user's function may ask for the session, whatever it declares.
        let is_constant = guarded.slots().is_empty()
            && !guarded.has_routine()
            && !guarded.contains(&|part| part.own_volatility() != Volatility::Immutable);
        // One that fails stays, because the statement may never reach it.
        Ok(match is_constant
            .then(|| evaluate_constant(&guarded, self.slot_names.len(), &Context::default()))
        {
            Some(Ok(value)) => Expr::constant(value, guarded.ty),
            _ => guarded,
        }
        .with_shape(shape))
    }

    /// Whether a value violates a constraint of a declared type. It is never null.
    pub(in crate::bind) fn violation(&mut self, value: &Expr, declared: Type) -> Result<Expr> {
        let faults = self
            .rules(value, declared)?
            .into_iter()
            .map(|rule| rule.holds.negated());
        Ok(Expr::coalesce(
            vec![Expr::any(faults.collect()), Expr::boolean(false)],
            Type::Bool,
        ))
    }

    /// Tests a value for a column against those constraints of its domains that the table has no check for.
    pub(in crate::bind) fn guarded_beyond_checks(
        &mut self,
        value: Expr,
        column: &SqlColumn,
    ) -> Result<Expr> {
        let declared = column.declared().0;
        if !declared.is_constrained() {
            return Ok(value);
        }
        let slot = self.new_slot("value");
        let own = Expr::slot(slot, column.ty);
        let may_vary = |part: &Expr| part.own_volatility() != Volatility::Immutable;
        let mut rules = self.rules(&own, declared)?;
        rules.retain(|rule| {
            // A function that may ask for the session has no check, whatever it declares.
            let may_lack_check = rule.holds.contains(&may_vary) || rule.holds.has_routine();
            (rule.check).is_some_and(|check| !check.is_valid || may_lack_check)
        });
        if rules.is_empty() {
            return Ok(value);
        }
        let guard = Box::new(DomainRule::guard(rules, own)?);
        Ok(Expr::new(
            ExprKind::Let(slot, Box::new(value), guard),
            column.ty,
        ))
    }

    fn database_collation(&self) -> Option<&'static TextCollation> {
        let own = self
            .names
            .and_then(|names| names.objects.database_collation(&names.path.database));
        own.or(self.in_domain.collation)
    }

    /// The types of CREATE TYPE and CREATE DOMAIN that an expression of a table's definition names.
    pub(in crate::bind) fn stored_types(&self) -> Result<Vec<(Vec<String>, Type)>> {
        let named = self.uses.iter().filter_map(|(used, _)| match used.target {
            Used::Type(oid) => Some((used.written.clone(), self.names?.objects.type_with(oid)?)),
            _ => None,
        });
        let named = Vec::from_iter(named.filter(|(_, ty)| ty.is_defined()));
        // Only a name in the text makes the expression follow ALTER DOMAIN.
        let is_named = |oid: &u32| named.iter().any(|(_, ty)| ty.uses(*oid));
        match self.entered_types.iter().all(is_named) {
            true => Ok(named),
            false => Err(Error::unsupported(
                "an implicit cast to a domain in the definition of a table",
            )
            .with_hint("write the cast")),
        }
    }

    fn rules(&mut self, value: &Expr, declared: Type) -> Result<Vec<DomainRule>> {
        let mut rules = Vec::new();
        if let Some(element) = declared.element() {
            let slot = self.new_slot("element");
            for rule in self.rules(&Expr::slot(slot, element.base()), element)? {
                let all = ExprKind::TestArray(
                    slot,
                    Quantifier::All,
                    Box::new(value.clone()),
                    Box::new(rule.holds),
                );
                rules.push(DomainRule {
                    holds: Expr::new(all, Type::Bool),
                    ..rule
                });
            }
        }
        for (position, field) in declared.fields().unwrap_or_default().iter().enumerate() {
            let own = Expr::field(value.clone(), position, field.ty.base());
            for rule in self.rules(&own, field.ty)? {
                rules.push(DomainRule {
                    holds: Expr::any(vec![value.clone().tested_for_null(), rule.holds]),
                    ..rule
                });
            }
        }
        let Some(domain) = declared.as_domain() else {
            return Ok(rules);
        };
        if domain.not_null {
            rules.push(DomainRule {
                domain: declared,
                check: None,
                holds: value.clone().tested_for_null().negated(),
            });
        }
        for rule in self.rules(value, domain.base)? {
            // An error names the outermost of the domains that are built on each other.
            rules.push(DomainRule {
                domain: if rule.domain == domain.base {
                    declared
                } else {
                    rule.domain
                },
                ..rule
            });
        }
        for check in &domain.checks {
            let names = InDomain {
                stored: Some(&check.condition),
                value: Some(value.clone().with_shape(Shape::default())),
                collation: self.database_collation(),
            };
            let holds = self.within_domain(names, |binder| {
                binder.condition(Clause::Plain("CHECK"), &parse_expr(&check.condition.text)?)
            })?;
            rules.push(DomainRule {
                domain: declared,
                check: Some(check),
                holds,
            });
        }
        Ok(rules)
    }

    /// The value of a column that has no default of its own.
    pub(in crate::bind) fn default_of_type(&mut self, column: &SqlColumn) -> Result<Expr> {
        // The engine computes the value, and tests it.
        if column.generation.is_some() {
            return Ok(Expr::null(column.ty));
        }
        let Some(default) = column.domain_default() else {
            return self.constrained(Expr::null(column.ty), column.declared().0);
        };
        self.within_domain(
            InDomain {
                stored: Some(default),
                value: None,
                collation: self.database_collation(),
            },
            |binder| {
                let value = binder.expr_in(Clause::Default, &parse_expr(&default.text)?)?;
                binder.assign(value, column)
            },
        )
    }

    /// Binds stored text, which must mean the same in every session.
    fn within_domain(
        &mut self,
        names: InDomain,
        bind: impl FnOnce(&mut Self) -> Result<Expr>,
    ) -> Result<Expr> {
        use std::mem::replace;
        let before = (
            replace(&mut self.in_domain, names),
            replace(&mut self.dialect, Dialect::Postgres),
            self.names.take(),
            std::mem::take(&mut self.views),
        );
        let bound = if before.0.stored.is_some() {
            // Each cast to another domain copies the checks of that one, so they multiply with each level.
            bind(self).and_then(|copy| self.count_copy(&copy).map(|()| copy))
        } else {
            // The limit applies to each value, because an INSERT may have any number of rows.
            let copied = std::mem::take(&mut self.copied_parts);
            let bound = bind(self);
            self.copied_parts = copied;
            bound
        };
        (self.in_domain, self.dialect, self.names, self.views) = before;
        bound.map_err(Error::without_position)
    }
}
