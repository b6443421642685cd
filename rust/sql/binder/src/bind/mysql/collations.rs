//! Which collation several strings have in common. MySQL calls the firmness of a collation its coercibility.

use std::cmp::Ordering;

use aurora_datum::{Result, SqlState};
use aurora_sql_catalog::mysql::{Charset, Collation};
use aurora_sql_plan::{Expr, Firmness, Shape};

use super::convert::in_charset;
use super::fault;
use super::types::{Class, is_binary};
use crate::bind::Binder;
use crate::bind::scope::Clause;

type Claim = (Collation, Firmness);

fn claim_of(value: &Expr) -> Option<Claim> {
    match Class::of(value) {
        Class::Text => Some((value.shape.text_collation, value.shape.firmness)),
        Class::Json => Some((Collation::JSON, Firmness::Column)),
        _ => None,
    }
}

/// The firmer one wins, then the larger character set, then a `_bin` collation.
fn merged(one: Claim, other: Claim) -> Claim {
    // Queries on legacy columns keep their results: code points win there, and nothing conflicts.
    let has_legacy = one.0.is_legacy() || other.0.is_legacy();
    let rank = |(of, firmness): Claim| {
        let is_bin = of.name().ends_with("_bin") && firmness != Firmness::Explicit;
        let as_before = has_legacy.then(|| (!of.ignores_case(), of.is_legacy()));
        (
            firmness,
            as_before,
            of == Collation::BINARY,
            of.charset(),
            is_bin,
            is_bin && !of.pads(),
        )
    };
    match rank(one).cmp(&rank(other)) {
        Ordering::Less => other,
        Ordering::Equal if one != other && !has_legacy && one.1 > Firmness::Literal => {
            (one.0.charset().binary_collation(), Firmness::Conflict)
        }
        _ => one,
    }
}

/// The collation of a text that is made of these values.
pub(super) fn collation_of<'e>(values: impl IntoIterator<Item = &'e Expr>) -> Shape {
    let (collation, firmness) = values
        .into_iter()
        .filter_map(claim_of)
        .reduce(merged)
        .unwrap_or_default();
    Shape::of_text(collation, firmness)
}

/// The collation in which these values are compared.
pub(super) fn compared_in<'e>(
    values: impl IntoIterator<Item = &'e Expr> + Clone,
) -> Result<Collation> {
    let common = collation_of(values.clone());
    if common.firmness != Firmness::Conflict {
        return Ok(common.text_collation);
    }
    let shown = |(of, firmness): Claim| {
        let word = ["NUMERIC", "COERCIBLE", "IMPLICIT", "NONE", "EXPLICIT"][firmness as usize];
        format!("({},{word})", of.name())
    };
    let all = Vec::from_iter(values.into_iter().filter_map(claim_of).map(shown).take(4));
    let number = match all.len() {
        ..3 => 1267,
        3 => 1270,
        _ => 1271,
    };
    let message = format!(
        "Illegal mix of collations {}; choose one with COLLATE",
        all.join(" and ")
    );
    fault(SqlState::DATATYPE_MISMATCH, number, message)
}

/// A binary literal is read as text where it meets a firmer text, whose shape is `common`.
pub(super) fn yielding_to(common: Shape, value: Expr) -> Result<Expr> {
    let charset = common.text_collation.charset();
    if !is_binary(&value)
        || value.shape.firmness != Firmness::Literal
        || common.firmness <= Firmness::Literal
        || charset == Charset::Binary
    {
        return Ok(value);
    }
    Ok(in_charset(value, charset, "")?
        .with_shape(Shape::of_text(common.text_collation, Firmness::Literal)))
}

/// [`yielding_to`] for the two operands of a comparison.
pub(super) fn yielding([one, other]: [Expr; 2]) -> Result<[Expr; 2]> {
    let common = collation_of(
        [&one, &other]
            .into_iter()
            .filter(|of| Class::of(of) == Class::Text),
    );
    Ok([yielding_to(common, one)?, yielding_to(common, other)?])
}

/// Marks a text as one of the server's own. It yields to any other, but a variable keeps its collation.
pub(super) fn of_system(mut value: Expr) -> Expr {
    if Class::of(&value) == Class::Text {
        value.shape = Shape::of_text(Collation::SYSTEM, Firmness::Implied);
    }
    value
}

/// What `COLLATION` and `COERCIBILITY` say about a value.
pub(super) fn described(value: &Expr) -> (Collation, u8) {
    match (claim_of(value), Class::of(value)) {
        (Some((collation, firmness)), _) => (collation, [4, 4, 2, 1, 0][firmness as usize]),
        (_, Class::Null) => (Collation::BINARY, 6),
        (_, Class::Bytes) if value.shape.firmness == Firmness::Literal => (Collation::BINARY, 4),
        (_, Class::Bytes) => (Collation::BINARY, 2),
        _ => (Collation::BINARY, 5),
    }
}

impl Binder<'_> {
    /// A text that no other text has given a collation, such as that of `MD5`, gets the connection's.
    pub(super) fn of_connection_if_implied(&self, mut value: Expr) -> Expr {
        if Class::of(&value) == Class::Text
            && (value.shape.text_collation, value.shape.firmness) == Claim::default()
        {
            let own = self.of_connection(Expr::null(value.ty), Firmness::Implied);
            // It may have any character.
            if own.shape.text_collation.charset() == Charset::Utf8mb4 {
                value.shape.text_collation = own.shape.text_collation;
            }
        }
        value
    }

    /// Gives a string the collation of the connection. In a view, that is the connection which made it.
    pub(super) fn of_connection(&self, mut value: Expr, firmness: Firmness) -> Expr {
        let is_stored = matches!(
            self.level.clause,
            Clause::Plain("CHECK" | "index expressions")
        );
        let collation = match self.current_view() {
            _ if is_stored => None,
            Some(view) => view.mysql_collation,
            None => (self.names.filter(|_| self.views.is_empty())).map(|of| of.path.collation),
        };
        match (Class::of(&value), collation) {
            (Class::Text, Some(collation)) => value.shape = Shape::of_text(collation, firmness),
            (Class::Text, None) => value.shape = Shape::default(),
            (Class::Bytes, _) => value.shape.firmness = firmness,
            _ => {}
        }
        value
    }
}
