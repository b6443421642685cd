//! Applies a path to a document.
//!
//! Each item takes all the remaining steps before the next one starts. So a test for existence can stop at the first
//! result, and a silent query keeps the results that came before an error.

use rustc_hash::FxHashMap;

use super::item::Item;
use super::tree::{Expr, Head, LAST_LEVEL, Path, Predicate, STARTS_WITH, Step};
use crate::error::{Error, Result, SqlState, check_size, ensure};
use crate::interrupt::spend;
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::numeric::Numeric;
use crate::pattern::regex::Regex;
use crate::time::Context;
use crate::value::Datum;

const INVALID_SUBSCRIPT: SqlState = SqlState("22033");
const SINGLETON_REQUIRED: SqlState = SqlState("22038");
const ARRAY_NOT_FOUND: SqlState = SqlState("22039");
const MEMBER_NOT_FOUND: SqlState = SqlState("2203A");
const NUMBER_NOT_FOUND: SqlState = SqlState("2203B");
const OBJECT_NOT_FOUND: SqlState = SqlState("2203C");

/// A path with all that it is applied to.
pub(crate) struct Query<'a> {
    pub path: &'a Path,
    pub document: &'a Jsonb,
    /// An object. The operators have none, and take every variable for null.
    pub variables: Option<Jsonb>,
    /// The names and the values of PASSING in turn, which take the place of `variables`.
    pub passed: Option<&'a [Datum]>,
    /// Whether errors that the document causes are suppressed.
    pub is_silent: bool,
    /// Present if comparisons may use the session's time zone.
    pub zone: Option<&'a Context>,
}

impl Query<'_> {
    fn run<T>(
        &self,
        work: impl FnOnce(&mut Evaluator<'_>, Scope<'_>) -> Result<T>,
    ) -> Result<Option<T>> {
        let mut evaluator = Evaluator {
            query: self,
            object_ids: FxHashMap::default(),
        };
        let scope = Scope {
            current: &self.document.into(),
            last: 0,
            is_lenient: self.path.is_lax,
        };
        let result = work(&mut evaluator, scope);
        if self.is_silent {
            suppressed(result)
        } else {
            result.map(Some)
        }
    }

    fn found(&self) -> Result<Vec<Item>> {
        let mut found = Found::default();
        self.run(|evaluator, scope| evaluator.expr(&self.path.expr, scope, &mut found))?;
        Ok(found.items)
    }

    pub fn items(&self) -> Result<Vec<Jsonb>> {
        Ok(self.found()?.iter().map(Item::json).collect())
    }

    /// Each item also as a value of SQL, if it is a date or a time.
    pub fn items_with_moments(&self) -> Result<Vec<(Jsonb, Option<Datum>)>> {
        let both = |item: Item| match item {
            Item::Json(json) => (json, None),
            Item::Moment(moment) => (item.json(), Some(moment.value())),
        };
        Ok(self.found()?.into_iter().map(both).collect())
    }

    pub fn exists(&self) -> Result<Option<bool>> {
        self.run(|evaluator, scope| evaluator.exists(&self.path.expr, scope))
    }

    /// The result of a path that is a predicate.
    pub fn truth(&self) -> Result<Option<bool>> {
        let items = self.items()?;
        match items.first().filter(|_| items.len() == 1).map(Jsonb::node) {
            Some(Node::Bool(value)) => Ok(Some(*value)),
            Some(Node::Null) => Ok(None),
            _ if self.is_silent => Ok(None),
            _ => Err(SINGLETON_REQUIRED.error("single boolean result is expected")),
        }
    }
}

/// Turns a data exception into `None`. Other errors, such as a timeout or a missing variable, stay.
fn suppressed<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.state().0.starts_with("22") => Ok(None),
        result => result.map(Some),
    }
}

#[derive(Default)]
struct Found {
    items: Vec<Item>,
    bytes: usize,
    needs_only_one: bool,
}

impl Found {
    fn push(&mut self, item: Item) -> Result<()> {
        spend(item.own_bytes())?;
        self.bytes += item.own_bytes();
        self.items.push(item);
        check_size(self.bytes)
    }

    /// Visits values until enough is found.
    fn each<T>(
        &mut self,
        values: impl IntoIterator<Item = T>,
        mut visit: impl FnMut(T, &mut Found) -> Result<()>,
    ) -> Result<()> {
        for value in values {
            if self.needs_only_one && !self.items.is_empty() {
                break;
            }
            spend(16)?;
            descend(|| visit(value, self))?;
        }
        Ok(())
    }
}

#[derive(Clone, Copy)]
struct Scope<'a> {
    /// The value of `@`.
    current: &'a Item,
    /// The value of `last`.
    last: i64,
    /// Whether an item without the expected structure is skipped: in lax mode, and after `.**`.
    is_lenient: bool,
}

impl Scope<'_> {
    fn mismatch(self, error: impl FnOnce() -> Error) -> Result<()> {
        ensure(self.is_lenient, error)
    }
}

fn misapplied(state: SqlState, step: &str) -> Error {
    let kind = if state == ARRAY_NOT_FOUND {
        "array"
    } else {
        "object"
    };
    state.error(format!("jsonpath {step} can only be applied to an {kind}"))
}

fn single_number(items: &[Item]) -> Option<&Numeric> {
    items.first().filter(|_| items.len() == 1)?.number()
}

struct Evaluator<'a> {
    query: &'a Query<'a>,
    /// The ids that `.keyvalue()` has given, by address. Each object is kept so that no other gets its address.
    object_ids: FxHashMap<*const Node, (i64, Jsonb)>,
}

impl Evaluator<'_> {
    fn is_lax(&self) -> bool {
        self.query.path.is_lax
    }

    fn items(&mut self, expr: &Expr, scope: Scope<'_>) -> Result<Vec<Item>> {
        let mut found = Found::default();
        descend(|| self.expr(expr, scope, &mut found))?;
        Ok(found.items)
    }

    /// The items of an operand. In lax mode, an array stands for its elements.
    fn operand(&mut self, expr: &Expr, scope: Scope<'_>) -> Result<Vec<Item>> {
        let mut found = Found::default();
        for item in self.items(expr, scope)? {
            match item.elements().filter(|_| self.is_lax()) {
                Some(elements) => elements
                    .iter()
                    .try_for_each(|element| found.push(element.into()))?,
                None => found.push(item)?,
            }
        }
        Ok(found.items)
    }

    fn exists(&mut self, expr: &Expr, scope: Scope<'_>) -> Result<bool> {
        // Strict mode must see an error that comes after the first item.
        let mut found = Found {
            needs_only_one: self.is_lax(),
            ..Found::default()
        };
        descend(|| self.expr(expr, scope, &mut found))?;
        Ok(!found.items.is_empty())
    }

    fn expr(&mut self, expr: &Expr, scope: Scope<'_>, found: &mut Found) -> Result<()> {
        let item = match &expr.head {
            Head::Root => self.query.document.into(),
            Head::Current => scope.current.clone(),
            Head::Last => Item::integer(scope.last),
            Head::Literal(value) => value.into(),
            Head::Variable(name) => self.variable(name)?,
            Head::Arithmetic(symbol, operands) => {
                Node::Number(self.arithmetic(symbol, operands, scope)?).into()
            }
            Head::Predicate(predicate) => self
                .predicate(predicate, scope)?
                .map_or(Node::Null, Node::Bool)
                .into(),
            Head::Sign { is_minus, operand } => {
                return found.each(self.operand(operand, scope)?, |item, found| {
                    match item.number() {
                        Some(number) if *is_minus => self.follow(
                            &expr.steps,
                            Node::Number(number.negated()).into(),
                            scope,
                            found,
                        ),
                        Some(_) => self.follow(&expr.steps, item, scope, found),
                        None if found.needs_only_one && expr.steps.is_empty() => Ok(()),
                        None => Err(NUMBER_NOT_FOUND
                            .error("operand of unary jsonpath operator is not a numeric value")),
                    }
                });
            }
        };
        self.follow(&expr.steps, item, scope, found)
    }

    fn variable(&self, name: &str) -> Result<Item> {
        let missing = || {
            SqlState::UNDEFINED_OBJECT.error(format!("could not find jsonpath variable \"{name}\""))
        };
        if let Some(passed) = self.query.passed {
            let mut pairs = passed.chunks_exact(2);
            let pair = pairs.find(|pair| matches!(&pair[0], Datum::Text(own) if **own == *name));
            return Item::passed(&pair.ok_or_else(missing)?[1]);
        }
        let Some(variables) = &self.query.variables else {
            return Ok(Node::Null.into());
        };
        variables.field(name).map(Item::from).ok_or_else(missing)
    }

    fn arithmetic(
        &mut self,
        symbol: &str,
        [left, right]: &[Expr; 2],
        scope: Scope<'_>,
    ) -> Result<Numeric> {
        let (left, right) = (self.operand(left, scope)?, self.operand(right, scope)?);
        let fault = |side| {
            SINGLETON_REQUIRED.error(format!(
                "{side} operand of jsonpath operator {symbol} is not a single numeric value"
            ))
        };
        let left = single_number(&left).ok_or_else(|| fault("left"))?;
        let right = single_number(&right).ok_or_else(|| fault("right"))?;
        spend(left.work() + right.work())?;
        match symbol {
            "+" => left.add(right),
            "-" => left.subtract(right),
            "*" => left.multiply(right),
            "/" => left.divide(right),
            _ => left.remainder(right),
        }
    }

    /// Leads an item through the remaining steps.
    fn follow(
        &mut self,
        steps: &[Step],
        item: Item,
        scope: Scope<'_>,
        found: &mut Found,
    ) -> Result<()> {
        let Some((step, rest)) = steps.split_first() else {
            return found.push(item);
        };
        let takes_arrays = matches!(
            step,
            Step::AnyElement
                | Step::Elements(_)
                | Step::Descendants(..)
                | Step::Method("type" | "size")
        );
        let unwrapped = item.elements().filter(|_| self.is_lax() && !takes_arrays);
        let visit = |item, found: &mut Found| self.step(step, rest, item, scope, found);
        match unwrapped {
            Some(elements) => found.each(elements.iter().map(Item::from), visit),
            None => found.each([item], visit),
        }
    }

    fn step(
        &mut self,
        step: &Step,
        rest: &[Step],
        item: Item,
        scope: Scope<'_>,
        found: &mut Found,
    ) -> Result<()> {
        let (is_array, is_object) = (item.elements().is_some(), item.members().is_some());
        let lacks_array = !is_array && !self.is_lax();
        let mismatch = |state, step| scope.mismatch(|| misapplied(state, step));
        let next = match step {
            Step::Key(_) if !is_object => return mismatch(MEMBER_NOT_FOUND, "member accessor"),
            Step::AnyKey if !is_object => {
                return mismatch(OBJECT_NOT_FOUND, "wildcard member accessor");
            }
            Step::AnyElement if lacks_array => {
                return mismatch(ARRAY_NOT_FOUND, "wildcard array accessor");
            }
            Step::Elements(_) if lacks_array => return mismatch(ARRAY_NOT_FOUND, "array accessor"),
            Step::Method("size") if lacks_array => {
                return mismatch(ARRAY_NOT_FOUND, "item method .size()");
            }
            Step::Key(key) => match item.json().field(key) {
                Some(value) => value.into(),
                None => {
                    return scope.mismatch(|| {
                        MEMBER_NOT_FOUND
                            .error(format!("JSON object does not contain key \"{key}\""))
                    });
                }
            },
            Step::AnyElement if !is_array => item,
            Step::AnyKey | Step::AnyElement => {
                return found.each(item.children(), |child, found| {
                    self.follow(rest, child.into(), scope, found)
                });
            }
            Step::Elements(ranges) => {
                return found.each(ranges, |range, found| {
                    self.elements(range, rest, &item, scope, found)
                });
            }
            Step::Descendants(first, last) => {
                let scope = Scope {
                    is_lenient: true,
                    ..scope
                };
                return descendants(&item, 0, (*first, *last), found, &mut |item, found| {
                    self.follow(rest, item, scope, found)
                });
            }
            Step::Filter(condition) => match self.truth(
                condition,
                Scope {
                    current: &item,
                    ..scope
                },
            )? {
                Some(true) => item,
                _ => return Ok(()),
            },
            Step::Method("keyvalue") => return self.pairs(rest, &item, scope, found),
            Step::Method("type") => Node::String(item.type_name().into()).into(),
            Step::Method("size") => {
                Item::integer(item.elements().map_or(1, |all| all.len() as i64))
            }
            Step::Method(name) => item.numeric_method(name)?,
            Step::Conversion(name, arguments) => {
                item.converted(name, arguments, self.query.zone)?
            }
            Step::Datetime(template) => item.datetime(template.as_deref())?,
        };
        self.follow(rest, next, scope, found)
    }

    fn elements(
        &mut self,
        (first, last): &(Expr, Option<Expr>),
        rest: &[Step],
        array: &Item,
        scope: Scope<'_>,
        found: &mut Found,
    ) -> Result<()> {
        let scope = Scope {
            last: array.elements().map_or(0, |all| all.len() as i64 - 1),
            ..scope
        };
        let first = self.subscript(first, scope)?;
        let last = last
            .as_ref()
            .map_or(Ok(first), |last| self.subscript(last, scope))?;
        if first < 0 || first > last || last > scope.last {
            scope.mismatch(|| {
                INVALID_SUBSCRIPT.error("jsonpath array subscript is out of bounds")
            })?;
        }
        found.each(first.max(0)..=last.min(scope.last), |at, found| {
            let element = array
                .elements()
                .map_or_else(|| array.clone(), |all| Item::from(&all[at as usize]));
            self.follow(rest, element, scope, found)
        })
    }

    fn subscript(&mut self, expr: &Expr, scope: Scope<'_>) -> Result<i64> {
        let fault = |what| INVALID_SUBSCRIPT.error(format!("jsonpath array subscript is {what}"));
        let items = self.items(expr, scope)?;
        let number = single_number(&items).ok_or_else(|| fault("not a single numeric value"))?;
        let whole = number
            .truncate(0)?
            .to_i64()
            .filter(|whole| i32::try_from(*whole).is_ok());
        whole.ok_or_else(|| fault("out of integer range"))
    }

    /// `.keyvalue()`. The document has the id 0, and other objects are numbered as they are met.
    fn pairs(
        &mut self,
        rest: &[Step],
        item: &Item,
        scope: Scope<'_>,
        found: &mut Found,
    ) -> Result<()> {
        let members = item
            .members()
            .ok_or_else(|| misapplied(OBJECT_NOT_FOUND, "item method .keyvalue()"))?;
        let (object, count) = (item.json(), self.object_ids.len());
        check_size(count * 512)?;
        let address = std::ptr::from_ref(object.node());
        let id = match std::ptr::eq(address, self.query.document.node()) {
            true => 0,
            false => {
                self.object_ids
                    .entry(address)
                    .or_insert((count as i64 + 1, object))
                    .0
            }
        };
        found.each(members, |(key, value), found| {
            let pair = Jsonb::object(vec![
                ("id".into(), Item::integer(id).json()),
                ("key".into(), Jsonb::scalar(Node::String(key.clone()))),
                ("value".into(), value.clone()),
            ])?;
            self.follow(rest, Item::Json(pair), scope, found)
        })
    }

    fn truth(&mut self, condition: &Expr, scope: Scope<'_>) -> Result<Option<bool>> {
        condition.as_predicate().map_or(Ok(None), |predicate| {
            descend(|| self.predicate(predicate, scope))
        })
    }

    /// `None` stands for unknown, which is also the result of an error in an operand.
    fn predicate(&mut self, predicate: &Predicate, scope: Scope<'_>) -> Result<Option<bool>> {
        match predicate {
            Predicate::Logic(symbol, [left, right]) => {
                let (decisive, left) = (Some(*symbol == "||"), self.truth(left, scope)?);
                if left == decisive {
                    return Ok(left);
                }
                let right = self.truth(right, scope)?;
                Ok(if right == decisive {
                    right
                } else {
                    left.and(right)
                })
            }
            Predicate::Not(inner) => Ok(self.truth(inner, scope)?.map(|value| !value)),
            Predicate::IsUnknown(inner) => Ok(Some(self.truth(inner, scope)?.is_none())),
            Predicate::Exists(inner) => suppressed(self.exists(inner, scope)),
            Predicate::Comparison(symbol, operands) => {
                suppressed(self.comparison(symbol, operands, scope)).map(Option::flatten)
            }
            Predicate::LikeRegex {
                text,
                pattern,
                options,
                ..
            } => {
                let Some(texts) = suppressed(self.operand(text, scope))? else {
                    return Ok(None);
                };
                let regex = Regex::get(pattern, *options)?;
                self.any(
                    texts
                        .iter()
                        .map(|item| item.string().map(|text| regex.is_match(text)).transpose()),
                )
            }
        }
    }

    fn comparison(
        &mut self,
        symbol: &str,
        [left, right]: &[Expr; 2],
        scope: Scope<'_>,
    ) -> Result<Option<bool>> {
        let left = self.operand(left, scope)?;
        let right = match symbol {
            STARTS_WITH => self.items(right, scope)?,
            _ => self.operand(right, scope)?,
        };
        let zone = self.query.zone;
        self.any(
            left.iter()
                .flat_map(|a| right.iter().map(move |b| a.satisfies(symbol, b, zone))),
        )
    }

    /// Whether any test holds. In lax mode true outweighs unknown, and in strict mode unknown outweighs true.
    fn any(&self, tests: impl Iterator<Item = Result<Option<bool>>>) -> Result<Option<bool>> {
        let (decisive, mut result) = (self.is_lax().then_some(true), Some(false));
        for test in tests {
            match test? {
                Some(false) => {}
                truth if truth == decisive => return Ok(truth),
                truth => result = truth,
            }
        }
        Ok(result)
    }
}

/// Visits an item and all that it contains, within a range of levels. `{last}` alone selects the scalars.
fn descendants(
    item: &Item,
    level: u32,
    (first, last): (u32, u32),
    found: &mut Found,
    visit: &mut dyn FnMut(Item, &mut Found) -> Result<()>,
) -> Result<()> {
    if level >= first
        || (first, last) == (LAST_LEVEL, LAST_LEVEL) && level > 0 && item.json().is_scalar()
    {
        visit(item.clone(), found)?;
    }
    found.each(
        item.children().take_while(|_| level < last),
        |child, found| descendants(&child.into(), level + 1, (first, last), found, visit),
    )
}
