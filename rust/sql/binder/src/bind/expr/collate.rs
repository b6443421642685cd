//! COLLATE, and the operations that depend on a collation.
//!
//! The executor compares text by code point. So where a collation has another order, the binder compares its keys.

use aurora_datum::text_search::TSQUERY;
use aurora_datum::{
    ASCII_PATTERN, Datum, Error, Function, Result, SqlState, Type, quoted, resolve_function,
};
use aurora_sql_catalog::{Objects, SearchPath, TextCollation};
use aurora_sql_plan::{
    AggregateCall, CASE_FUNCTIONS, Comparison, Derivation, Expr, ExprKind, KeyRule, SortKey,
};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{name_parts, refuse};
use sqlparser::ast;

use crate::bind::expr::coerce::folded;
use crate::bind::scope::Column;
use crate::bind::{Binder, mysql, unsupported};

pub(crate) const COLLATION_MISMATCH: SqlState = SqlState("42P21");
const INDETERMINATE_COLLATION: SqlState = SqlState("42P22");

/// In the order of [`CASE_FUNCTIONS`].
const CASE_NAMES: [&str; 4] = ["lower", "upper", "initcap", "casefold"];

/// Refuses two COLLATE clauses that differ.
pub(crate) fn checked(derivation: Derivation) -> Result<Derivation> {
    match derivation {
        Derivation::Mismatch => fail(
            COLLATION_MISMATCH,
            "collation mismatch between explicit collations",
        ),
        other => Ok(other),
    }
}

/// `COLLATION FOR (value)`
pub(crate) fn collation_name(value: &Expr) -> Result<Expr> {
    let name = match (value.derivation(), value.ty) {
        (_, ty) if !TextCollation::applies_to(ty) && ty.scalar().category_letter() != "S" => {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("collations are not supported by type {ty}"),
            );
        }
        (Derivation::Explicit(of) | Derivation::Implicit(of), _) => &*of.name,
        (Derivation::Conflict, _) | (_, Type::Unknown) => return Ok(Expr::null(Type::Text)),
        (Derivation::Name, _) => "C",
        _ => "default",
    };
    Ok(Expr::constant(Datum::text(quoted(name)), Type::Text))
}

fn text_rule(comparison: Comparison, collation: Option<&TextCollation>) -> KeyRule {
    match comparison {
        Comparison::Eq | Comparison::Ne => KeyRule::for_equality(collation),
        _ => KeyRule::for_order(collation),
    }
}

/// Whether a type takes no COLLATE, although a collation orders the texts within its values.
pub fn has_inner_texts(ty: Type) -> bool {
    matches!(ty.scalar(), Type::Record | Type::Jsonb)
        || ty.scalar().fields().is_some()
        || ty.scalar().extension() == Some("citext")
}

/// What a value is compared by.
pub(crate) fn keyed(rule: &KeyRule, value: Expr) -> Expr {
    match rule.is_plain() {
        true => value,
        false => folded(rule.key(value).kind, Type::Bytea),
    }
}

/// The reverse of [`Binder::collated`] for a text.
pub(crate) fn unkeyed(value: &Expr) -> &Expr {
    value.as_key().map_or(value, |(value, _)| value)
}

/// The value of a pair that [`KeyRule::pair`] has made.
pub(crate) fn unpaired(pair: Expr, ty: Type) -> Expr {
    Expr::field(
        Expr {
            ty: Type::Record,
            ..pair
        },
        1,
        ty,
    )
}

/// What a function does that a nondeterministic collation does not allow, if it does.
fn search_of(function: &str) -> Option<&'static str> {
    Some(match function {
        "~~" | "!~~" | "like" | "notlike" => "LIKE",
        "~~*" | "!~~*" => "ILIKE",
        "~" | "!~" | "~*" | "!~*" => "regular expressions",
        _ if function.starts_with("regexp_") => "regular expressions",
        "strpos" | "position" | "replace" | "split_part" | "string_to_array" | "starts_with"
        | "^@" => "substring searches",
        "@>" | "<@" | "&&" | "array_position" | "array_positions" | "array_remove"
        | "array_replace" => "searches in arrays",
        _ => return None,
    })
}

/// False if a regular expression surely means the same in every collation.
fn may_depend_on_collation(pattern: &Expr) -> bool {
    let ExprKind::Constant(Datum::Text(text)) = &pattern.kind else {
        return true;
    };
    let mut escapes = text.split('\\').skip(1);
    !text.is_ascii()
        || text.contains("[:")
        || escapes.any(|rest| rest.starts_with(|c: char| "sSwWmMyYuUx0123".contains(c)))
}

/// One of [`CASE_FUNCTIONS`] on a text.
fn converted(function: usize, text: Expr, language: &str) -> Result<Expr> {
    if language == "lt" || (language, CASE_NAMES[function]) == ("el", "upper") {
        return unsupported(format_args!(
            "{} in a collation of language \"{language}\"",
            CASE_NAMES[function]
        ));
    }
    let language = Expr::constant(Datum::text(language), Type::Text);
    Ok(folded(
        ExprKind::Call(&CASE_FUNCTIONS[function], vec![text, language]),
        Type::Text,
    ))
}

impl Binder<'_> {
    pub(crate) fn collate(&mut self, tree: &ast::Expr, name: &ast::ObjectName) -> Result<Expr> {
        let (value, parts) = (self.expr(tree)?, name_parts(name)?);
        let collation = match self.names {
            Some(names) => self.named_collation(names, &parts)?,
            None => Objects::initial().find_collation(&SearchPath::default(), &parts)?,
        };
        collation.check_type(value.ty)?;
        Ok(value.derived(Derivation::Explicit(collation)))
    }

    /// Records the collation of a value, so that it stays when the value moves to a slot.
    pub(crate) fn with_derivation(&self, value: Expr) -> Result<Expr> {
        if self.is_mysql() {
            return Ok(value);
        }
        checked(value.derivation()).map(|derivation| value.derived(derivation))
    }

    /// The collation of an operation on some values. `None` stands for the order of code points.
    fn collation_for<'e>(
        &self,
        values: impl IntoIterator<Item = &'e Expr> + Clone,
    ) -> Result<Option<&'static TextCollation>> {
        let types = || values.clone().into_iter().map(|value| value.ty);
        if self.is_mysql() || !types().any(TextCollation::applies_to) {
            return Ok(None);
        }
        let derivation = checked(Derivation::of_all(values.clone()))?;
        if derivation == Derivation::Conflict {
            let error = Error::new(
                INDETERMINATE_COLLATION,
                "could not determine which collation to use",
            );
            return Err(error.with_hint("Use the COLLATE clause to set the collation explicitly."));
        }
        let names = self.names.filter(|_| derivation != Derivation::Name);
        Ok(derivation
            .collation()
            .or_else(|| names?.objects.database_collation(&names?.path.database))
            .or(self.in_domain.collation))
    }

    /// How some values are compared.
    pub(crate) fn key_rule<'e>(
        &self,
        comparison: Comparison,
        values: impl IntoIterator<Item = &'e Expr> + Clone,
    ) -> Result<KeyRule> {
        let mut all = values.clone().into_iter();
        let has_own_rule =
            |ty: Type| has_inner_texts(ty) || ty == TSQUERY.ty() || ty.scalar() == Type::Letter;
        match all.find(|of| has_own_rule(of.ty)) {
            Some(first) if !self.is_mysql() => {
                Ok(self.rule_within(comparison, first.ty, Derivation::of_all(values)))
            }
            _ => Ok(text_rule(comparison, self.collation_for(values)?)),
        }
    }

    /// How the values of a type are compared, also as fields of a row.
    fn rule_within(&self, comparison: Comparison, ty: Type, of: Derivation) -> KeyRule {
        let database = || {
            let names = self.names?;
            names.objects.database_collation(&names.path.database)
        };
        let rule = |(ty, of): (Type, Derivation)| self.rule_within(comparison, ty, of);
        if let Some(fields) = ty.scalar().fields() {
            let collations = self.with_table_collations(ty.scalar().into());
            let rules = fields.iter().enumerate().map(|(at, field)| {
                let own = collations.field_collation(at);
                rule((
                    field.ty.base(),
                    own.map_or(Derivation::Database, Derivation::Implicit),
                ))
            });
            return KeyRule::for_fields(rules.collect());
        }
        match (ty.scalar(), of) {
            _ if ty == TSQUERY.ty() => KeyRule::unweighted(),
            (Type::Letter, _) if !matches!(comparison, Comparison::Eq | Comparison::Ne) => {
                KeyRule::char_byte()
            }
            (Type::Record, Derivation::Fields(all)) => {
                KeyRule::for_fields(all.0.iter().copied().map(rule).collect())
            }
            (Type::Name, _) | (_, Derivation::Name) => text_rule(comparison, of.collation()),
            (own, _) if has_inner_texts(own) || TextCollation::applies_to(own) => {
                let default = || database().or(self.in_domain.collation);
                text_rule(comparison, of.collation().or_else(default))
            }
            _ => KeyRule::default(),
        }
    }

    /// What a value is sorted by, or with [`Comparison::Eq`] grouped by.
    pub(crate) fn collated(&self, comparison: Comparison, value: Expr) -> Result<Expr> {
        if value.derivation() == Derivation::Conflict {
            return fail(
                COLLATION_MISMATCH,
                "collation mismatch between implicit collations",
            );
        }
        let rule = self.key_rule(comparison, [&value])?;
        Ok(if rule.is_plain() {
            value
        } else {
            rule.key(value)
        })
    }

    /// Whether texts that differ can be equal in one of the columns.
    pub(crate) fn has_loose_text(&self, columns: &[Column]) -> Result<bool> {
        columns
            .iter()
            .map(Column::expr)
            .try_fold(false, |found, value| match self.is_mysql() {
                true => Ok(found || mysql::order_of(&value).is_some()),
                false => Ok(self.collated(Comparison::Eq, value)?.as_key().is_some() || found),
            })
    }

    /// A call of a scalar function, whose arguments have their types.
    pub(crate) fn collated_call(
        &mut self,
        function: &'static Function,
        mut arguments: Vec<Expr>,
        ty: Type,
    ) -> Result<Expr> {
        let (case, search) = (
            CASE_NAMES.iter().position(|name| *name == function.name),
            search_of(function.name),
        );
        let is_on_text = arguments
            .first()
            .is_some_and(|first| TextCollation::applies_to(first.ty));
        if is_on_text
            && (case.is_some() || search.is_some())
            && let Some(collation) = self.collation_for(&arguments)?
        {
            let locale = &collation.locale;
            match (case, search, locale.case_language().as_deref()) {
                (_, Some(search), _) if !locale.is_deterministic => {
                    return fail(
                        SqlState::FEATURE_NOT_SUPPORTED,
                        format!("nondeterministic collations are not supported for {search}"),
                    );
                }
                (Some(case), _, Some(language)) => {
                    // Only ICU folds otherwise than it lowers.
                    let lowers = function.name == "casefold" && !locale.is_icu;
                    return converted(if lowers { 0 } else { case }, arguments.remove(0), language);
                }
                (_, Some("ILIKE"), Some(language)) => {
                    let lowered = arguments
                        .into_iter()
                        .map(|text| converted(0, text, language));
                    return self.operator(
                        function.name.trim_end_matches('*'),
                        lowered.collect::<Result<_>>()?,
                    );
                }
                _ => {}
            }
        }
        if let ("array_sort", [array, options @ ..]) = (function.name, &arguments[..]) {
            refuse(&[(
                !array.ty.is_comparable(),
                "sorting an array whose elements have no order",
            )])?;
            let rule = self.key_rule(Comparison::Lt, [array])?;
            if !rule.is_plain() {
                return self.sharing(array.clone(), |binder, array| {
                    binder.call(
                        "_array_sort_by",
                        [&[array.clone(), rule.keys(array.clone())][..], options].concat(),
                    )
                });
            }
        }
        if let ("width_bucket", [value, bounds]) = (function.name, &arguments[..]) {
            let rule = self.key_rule(Comparison::Lt, &arguments)?;
            if !rule.is_plain() {
                arguments = vec![rule.key(value.clone()), rule.keys(bounds.clone())];
            }
        }
        let arguments = self.with_collated_pattern(function, arguments)?;
        Ok(folded(ExprKind::Call(function, arguments), ty))
    }

    /// The arguments of a function. In the collation `C`, a regular expression knows only the letters of ASCII.
    pub(crate) fn with_collated_pattern(
        &mut self,
        function: &Function,
        mut arguments: Vec<Expr>,
    ) -> Result<Vec<Expr>> {
        let takes_pattern = search_of(function.name) == Some("regular expressions")
            || function.name == "substring" && arguments.len() == 2;
        if let [text, pattern, ..] = &arguments[..]
            && takes_pattern
            && TextCollation::applies_to(text.ty)
            && pattern.ty == Type::Text
            && may_depend_on_collation(pattern)
            && let Some(collation) = self.collation_for(&arguments)?
            && collation.locale.case_language().as_deref() == Some("")
        {
            let (mark, derivation) = (Datum::text(ASCII_PATTERN), pattern.derivation());
            let parts = vec![Expr::constant(mark, Type::Text), pattern.clone()];
            arguments[1] = self.operator("||", parts)?.derived(derivation);
        }
        Ok(arguments)
    }

    /// GREATEST or LEAST.
    pub(crate) fn extreme(
        &self,
        wanted: std::cmp::Ordering,
        values: Vec<Expr>,
        ty: Type,
    ) -> Result<Expr> {
        let (rule, derivation) = (
            self.key_rule(Comparison::Lt, &values)?,
            Derivation::of_all(&values),
        );
        if rule.is_plain() {
            return Ok(Expr::new(ExprKind::Extreme(wanted, values), ty));
        }
        let pairs = values.into_iter().map(|value| rule.pair(value)).collect();
        Ok(unpaired(Expr::new(ExprKind::Extreme(wanted, pairs), ty), ty).derived(derivation))
    }

    /// Makes `min` or `max` of a collated text choose among pairs of a key and a text. Returns whether it did.
    pub(crate) fn pair_extreme(
        &self,
        function: &mut &'static Function,
        arguments: &mut [Expr],
    ) -> Result<bool> {
        let ("min" | "max", [value]) = (function.name, arguments) else {
            return Ok(false);
        };
        let rule = self.key_rule(Comparison::Lt, [&*value])?;
        if !rule.is_plain() {
            // The overload for arrays compares values of any type.
            *function = resolve_function(function.name, &[Type::Array(&Type::Text)])?.function;
            *value = rule.pair(value.clone());
        }
        Ok(!rule.is_plain())
    }

    /// Adds a call of an aggregate, which compares texts in their collation.
    pub(crate) fn collated_aggregate(&mut self, mut call: AggregateCall, ty: Type) -> Result<Expr> {
        let derivation = Derivation::of_all(&call.arguments);
        if self.pair_extreme(&mut call.function, &mut call.arguments)? {
            return Ok(unpaired(self.add_aggregate(call, ty), ty).derived(derivation));
        }
        if call.distinct
            && let Some(first) = call.arguments.first_mut()
        {
            if call.function.name == "count" {
                *first = self.collated(Comparison::Eq, first.clone())?;
                return Ok(self.add_aggregate(call, ty).derived(derivation));
            }
            let values = match &first.kind {
                // The call of a user's aggregate only holds its arguments.
                ExprKind::Routine(of, values) if of.routine().aggregation.is_some() => {
                    values.clone()
                }
                _ => vec![first.clone()],
            };
            let mut keys = Vec::new();
            for value in &values {
                refuse(&[(
                    self.collated(Comparison::Eq, value.clone())? != *value,
                    "DISTINCT with a nondeterministic collation or on tsquery in an aggregate other than count",
                )])?;
                keys.push(self.collated(Comparison::Lt, value.clone())?);
            }
            if keys != values {
                call.order.extend(keys.into_iter().map(SortKey::ascending));
            }
        }
        Ok(self.add_aggregate(call, ty).derived(derivation))
    }
}
