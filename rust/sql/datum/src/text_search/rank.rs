//! `ts_rank` and `ts_rank_cd`. Each step rounds to `f32` or `f64` as PostgreSQL's does, so that ranks tie and sort alike.

use std::f64::consts::LN_2;
use std::sync::LazyLock;

use super::matching::{Window, satisfies};
use super::query::{Node, Operator, Tree, TsQuery};
use super::vector::{POSITION_MAX, Position, Positions, TsVector};
use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::interrupt::spend;
use crate::value::Datum;
use crate::value::array::subscript_error;

// The bits of the argument `normalization`. Each divides the rank by something.
const BY_LOG_LENGTH: i64 = 1;
const BY_LENGTH: i64 = 2;
const BY_COVER_DISTANCE: i64 = 4;
const BY_LEXEMES: i64 = 8;
const BY_LOG_LEXEMES: i64 = 16;
const BY_ITSELF_PLUS_ONE: i64 = 32;

pub(super) struct Ranking<'a> {
    weights: [f32; 4],
    vector: &'a TsVector,
    query: &'a TsQuery,
    normalization: i64,
}

/// A lexeme without positions counts as one occurrence at the end.
fn occurrences(positions: &Positions<'_>) -> impl Iterator<Item = Position> {
    positions
        .clone()
        .chain(positions.is_empty().then_some(Position {
            at: POSITION_MAX,
            weight: 0,
        }))
}

/// How much a pair of words counts at a distance. Zero stands for an unknown one.
fn closeness(distance: u32) -> f32 {
    static NEAR: LazyLock<[f32; 101]> = LazyLock::new(|| {
        std::array::from_fn(|distance| {
            (1.0 / (1.005 + 0.05 * libm::exp(distance as f64 / 1.5 - 2.0))) as f32
        })
    });
    NEAR.get(distance as usize)
        .copied()
        .filter(|_| distance > 0)
        .unwrap_or(1e-30)
}

impl<'a> Ranking<'a> {
    /// Reads the arguments: optional weights, a vector, a query and an optional normalization.
    pub fn new(mut arguments: &'a [Datum]) -> Result<Ranking<'a>> {
        let mut weights = [0.1, 0.2, 0.4, 1.0];
        if let [Datum::Array(given), rest @ ..] = arguments {
            ensure(given.dimensions().len() == 1, || {
                subscript_error("array of weight must be one-dimensional")
            })?;
            ensure(given.items().len() >= weights.len(), || {
                subscript_error("array of weight is too short")
            })?;
            ensure(!given.items().iter().any(Datum::is_null), || {
                SqlState::NULL_VALUE_NOT_ALLOWED.error("array of weight must not contain nulls")
            })?;
            for (weight, given) in weights
                .iter_mut()
                .zip(given.items())
                .filter(|(_, given)| given.float() >= 0.0)
            {
                ensure(given.float() <= 1.0, || {
                    Error::invalid_parameter("weight out of range")
                })?;
                *weight = given.float() as f32;
            }
            arguments = rest;
        }
        Ok(Ranking {
            weights,
            vector: arguments[0].get(),
            query: arguments[1].get(),
            normalization: arguments.get(2).map_or(0, Datum::int),
        })
    }

    fn weight(&self, position: Position) -> f32 {
        self.weights[usize::from(position.weight)]
    }

    /// `ts_rank`
    pub fn standard(&self) -> Result<f32> {
        let rank = match self
            .query
            .root()
            .filter(|_| !self.vector.0.is_empty())
            .map(Tree::node)
        {
            None => return Ok(0.0),
            Some(Node::Binary(Operator::And | Operator::Phrase(_), ..))
                if self.query.distinct.len() > 1 =>
            {
                self.by_proximity()?
            }
            Some(_) => self.by_frequency()?,
        };
        Ok(self.normalized(rank.into(), LN_2, 1.0, |rank| f64::from(rank as f32)))
    }

    /// The nth occurrence of a lexeme adds its weight divided by n², and the heaviest one adds all of its weight.
    fn by_frequency(&self) -> Result<f32> {
        const SUM_OF_INVERSE_SQUARES: f64 = 1.644_934_066_85;
        let mut rank = 0.0_f32;
        for term in &self.query.distinct {
            spend(self.vector.0.len() / 16)?;
            for (_, positions) in term.entries(self.vector) {
                let (mut sum, mut heaviest, mut its_share) = (0.0, -1.0, 0.0);
                for (index, position) in occurrences(&positions).enumerate() {
                    let weight = self.weight(position);
                    let share = weight / (index + 1).pow(2) as f32;
                    sum += share;
                    if weight > heaviest {
                        (heaviest, its_share) = (weight, share);
                    }
                }
                rank = (f64::from(rank)
                    + f64::from(heaviest + sum - its_share) / SUM_OF_INVERSE_SQUARES)
                    as f32;
            }
        }
        Ok(rank / self.query.distinct.len() as f32)
    }

    /// Each pair of occurrences of two terms counts like an independent probability.
    fn by_proximity(&self) -> Result<f32> {
        let (mut rank, mut earlier) = (None, Vec::<Positions<'_>>::new());
        for term in &self.query.distinct {
            spend(self.vector.0.len() / 16)?;
            let mut last = None;
            for (_, own) in term.entries(self.vector) {
                for other in &earlier {
                    let pairs =
                        occurrences(&own).flat_map(|a| occurrences(other).map(move |b| (a, b)));
                    for (a, b) in
                        pairs.filter(|(a, b)| a.at != b.at || own.is_empty() || other.is_empty())
                    {
                        spend(1)?;
                        let pair =
                            (self.weight(a) * self.weight(b) * closeness(a.at.abs_diff(b.at)))
                                .sqrt();
                        rank = Some(rank.map_or(pair, |rank: f32| {
                            (1.0 - (1.0 - f64::from(rank)) * (1.0 - f64::from(pair))) as f32
                        }));
                    }
                }
                last = Some(own);
            }
            earlier.extend(last);
        }
        Ok(rank.unwrap_or(1e-20))
    }

    /// `ts_rank_cd`. A cover is a shortest stretch that satisfies the query. It counts less for each other word in it.
    pub fn cover_density(&self) -> Result<f32> {
        let mut hits = Vec::new();
        for (index, term) in self.query.terms() {
            for (lexeme, positions) in term.entries(self.vector) {
                hits.extend(
                    positions
                        .filter(|of| term.accepts(of.weight))
                        .map(|of| (of, lexeme.clone(), index)),
                );
            }
            spend(self.vector.0.len())?;
            check_size(size_of_val(&hits[..]))?;
        }
        if hits.is_empty() {
            return Ok(0.0);
        }
        hits.sort_unstable();
        let words = Vec::from_iter(hits.chunk_by(|a, b| a.0 == b.0 && a.1 == b.1));
        let mut window = Window::new(self.query);
        let mut grow = |order: &mut dyn Iterator<Item = usize>| -> Result<Option<usize>> {
            window.clear();
            for word in order {
                words[word]
                    .iter()
                    .for_each(|(position, _, index)| window.add(*index, position.at));
                if satisfies(&window, self.query)? {
                    return Ok(Some(word));
                }
            }
            Ok(None)
        };
        let (mut rank, mut covers, mut nearness, mut previous, mut from) =
            (0.0, 0.0, 0.0, f64::INFINITY, 0);
        while let Some(last) = grow(&mut (from..words.len()))? {
            let first = grow(&mut (from..=last).rev())?.unwrap_or(from);
            let (start, end, steps) = (
                words[first][0].0.at,
                words[last][0].0.at,
                (last - first) as u32,
            );
            let inverse: f64 = words[first..=last]
                .iter()
                .map(|word| 1.0 / f64::from(self.weight(word[0].0)))
                .sum();
            let others = (end - start).checked_sub(steps).unwrap_or(steps / 2);
            rank += f64::from(steps + 1) / inverse / f64::from(others + 1);
            let middle = f64::from(start + end) / 2.0;
            if middle > previous {
                nearness += 1.0 / (middle - previous);
            }
            (covers, previous, from) = (covers + 1.0, middle, first + 1);
        }
        Ok(self.normalized(
            rank,
            1.0,
            if nearness > 0.0 {
                covers / nearness
            } else {
                1.0
            },
            |rank| rank,
        ))
    }

    /// `log_base` is the natural logarithm of the base in which the length is measured.
    fn normalized(
        &self,
        mut rank: f64,
        log_base: f64,
        cover_distance: f64,
        round: fn(f64) -> f64,
    ) -> f32 {
        let length = || {
            self.vector
                .entries()
                .map(|(_, of)| of.count().max(1))
                .sum::<usize>() as f64
        };
        let lexemes = || self.vector.entries().count() as f64;
        for bit in [
            BY_LOG_LENGTH,
            BY_LENGTH,
            BY_COVER_DISTANCE,
            BY_LEXEMES,
            BY_LOG_LEXEMES,
            BY_ITSELF_PLUS_ONE,
        ] {
            let divisor = match self.normalization & bit {
                BY_LOG_LENGTH => libm::log(length() + 1.0) / log_base,
                BY_LENGTH => length(),
                BY_COVER_DISTANCE => cover_distance,
                BY_LEXEMES => lexemes(),
                BY_LOG_LEXEMES => libm::log(lexemes() + 1.0) / LN_2,
                BY_ITSELF_PLUS_ONE => round(rank + 1.0),
                _ => continue,
            };
            rank = round(rank / divisor);
        }
        rank as f32
    }
}
