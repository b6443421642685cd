//! What the binder calls for `JSON_EXISTS`, `JSON_VALUE`, `JSON_QUERY` and `JSON_TABLE`.
//!
//! The last arguments of each function are the names and the values of PASSING, in turn.

use std::sync::{Arc, LazyLock};

use super::json_access::as_text;
use super::user_types::{TypeArgument, populate};
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, RowIter, scalar, set};
use crate::interrupt::spend;
use crate::json::descend;
use crate::json::jsonb::{Jsonb, Node};
use crate::jsonpath::evaluate::Query;
use crate::jsonpath::tree::path_of;
use crate::style::{DateOrder, IntervalStyle, Styles};
use crate::time::Context;
use crate::time::zone::Zone;
use crate::types::{Coercion, Modifier, Type};
use crate::value::modifier::apply_modifier;
use crate::value::{Datum, Record};

const MORE_THAN_ONE_ITEM: SqlState = SqlState("22034");
const NO_ITEM: SqlState = SqlState("22035");
const SCALAR_REQUIRED: SqlState = SqlState("2203F");

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[Declaration] = &[
    // After the document and the path: the name of a `JsonMode`, the result's type and modifier, and for both ON EMPTY
    // and ON ERROR whether it fails and else its value. The result has the number of a `JsonOutcome`, and the value.
    scalar("_json_search(jsonb, jsonpath, text, any, int4, bool, any, bool, any, any...?) record nulls", search),
    scalar("_json_search_stable(jsonb, jsonpath, text, any, int4, bool, any, bool, any, any...?) record stable nulls", search),
    scalar("_json_search_styled(jsonb, jsonpath, text, any, int4, bool, any, bool, any, any...?) record stable nulls", styled_search),
    scalar("_json_fallback_fault(text) text", |_, a| {
        Err(SqlState::DATATYPE_MISMATCH.error(format!("could not coerce {} expression to the RETURNING type", a[0].str())))
    }),
    // After the document: whether an error in a path counts, the position of each path's parent, and the paths.
    set("_json_table_rows(jsonb, bool, int4[], jsonpath[], any...?) jsonb stable nulls", table_rows),
];

/// What a search makes of the items that its path finds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JsonMode {
    /// Whether there are any.
    Exists,
    /// The only one, which must be a scalar, as a value of SQL.
    Value,
    /// The only one, as JSON.
    Query,
    /// The same, but a string loses its quotes.
    Unquoted,
    /// An array of all.
    Wrapped,
    /// An array of all, unless there is only one.
    Conditional,
    /// As `Value`, but converted from its text in JSON. PostgreSQL does so for a domain with constraints.
    Scalar,
}

/// In the order of [`JsonMode`]. Indexes store the names.
const MODES: [(JsonMode, &str); 7] = [
    (JsonMode::Exists, "exists"),
    (JsonMode::Value, "value"),
    (JsonMode::Query, "query"),
    (JsonMode::Unquoted, "unquoted"),
    (JsonMode::Wrapped, "wrapped"),
    (JsonMode::Conditional, "conditional"),
    (JsonMode::Scalar, "scalar"),
];

impl JsonMode {
    /// The argument that stands for it.
    pub fn name(self) -> &'static str {
        MODES[self as usize].1
    }
}

/// How a search has ended. Indexes store the numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JsonOutcome {
    /// It has a value, which may be null.
    Found = 0,
    /// ON EMPTY applies.
    Empty = 1,
    /// ON ERROR applies.
    Failed = 2,
}

fn query<'a>(
    context: &'a Context,
    document: &'a Jsonb,
    path: &'a Datum,
    passed: &'a [Datum],
) -> Query<'a> {
    Query {
        path: path_of(path),
        document,
        variables: None,
        passed: Some(passed),
        is_silent: false,
        zone: Some(context),
    }
}

/// The type of a search's result.
#[derive(Clone, Copy)]
struct Target<'a> {
    context: &'a Context,
    ty: Type,
    modifier: Modifier,
}

impl Target<'_> {
    fn read_text(self, text: &str) -> Result<Datum> {
        Datum::parse_modified(self.context, text, self.ty, self.modifier)
    }

    fn read_json(self, item: Jsonb) -> Result<Datum> {
        let is_container = self.ty.element().is_some() || self.ty.fields().is_some();
        match self.ty {
            Type::Jsonb => Ok(Datum::Jsonb(item)),
            _ if !is_container => self.read_text(&item.text()?),
            _ if item.is_scalar() => Err(match self.ty.element() {
                Some(_) => SqlState::INVALID_TEXT_REPRESENTATION.error("expected JSON array"),
                None => super::json_records::not_a_record(item.kind()),
            }),
            _ => {
                let value = populate(self.context, Datum::Jsonb(item), &Datum::Null, self.ty)?;
                apply_modifier(value, self.modifier, Coercion::Assignment)
            }
        }
    }

    fn read_unquoted(self, item: Jsonb) -> Result<Datum> {
        match item.node() {
            Node::String(text) => self.read_text(text),
            _ => self.read_text(&item.text()?),
        }
    }

    /// `moment` is the item as a date or a time, if it is one.
    fn read_scalar(self, item: Jsonb, moment: Option<Datum>) -> Result<Datum> {
        let value = match item.node() {
            Node::Array(_) | Node::Object(_) => return Err(not_single(SCALAR_REQUIRED)),
            Node::Null => return Ok(Datum::Null),
            _ if matches!(self.ty, Type::Json | Type::Jsonb) => return self.read_json(item),
            Node::Bool(value) => Datum::Bool(*value),
            _ => moment.map_or_else(|| as_text(Datum::Jsonb(item.clone())), Ok)?,
        };
        self.read_text(&value.try_text(self.context)?.unwrap_or_default())
    }

    fn read_truth(self, holds: bool) -> Result<Datum> {
        match self.ty {
            Type::Bool => Ok(Datum::Bool(holds)),
            Type::Int4 => Ok(Datum::Int(holds.into())),
            _ => self.read_json(Jsonb::scalar(Node::Bool(holds))),
        }
    }
}

fn not_single(state: SqlState) -> Error {
    state.error("JSON path expression in JSON_VALUE must return single scalar item")
}

/// `None` if the path finds nothing.
fn result_of(query: &Query<'_>, mode: JsonMode, target: Target<'_>) -> Result<Option<Datum>> {
    if mode == JsonMode::Exists {
        return target.read_truth(query.exists()? == Some(true)).map(Some);
    }
    let mut items = query.items_with_moments()?;
    if items.len() > 1 && mode == JsonMode::Conditional
        || !items.is_empty() && mode == JsonMode::Wrapped
    {
        let all = items.into_iter().map(|(item, _)| item).collect();
        return target.read_json(Jsonb::array(all)?).map(Some);
    }
    let Some((item, moment)) = items.pop() else {
        return Ok(None);
    };
    match (mode, items.is_empty()) {
        (JsonMode::Scalar, true) if matches!(item.node(), Node::Bool(_)) || moment.is_some() => {
            target.read_unquoted(item)
        }
        (JsonMode::Value | JsonMode::Scalar, true) => target.read_scalar(item, moment),
        (JsonMode::Value | JsonMode::Scalar, false) => Err(not_single(MORE_THAN_ONE_ITEM)),
        (JsonMode::Unquoted, true) => target.read_unquoted(item),
        (_, true) => target.read_json(item),
        (_, false) => Err(MORE_THAN_ONE_ITEM
            .error("JSON path expression in JSON_QUERY must return single item when no wrapper is requested")
            .with_hint("use WITH WRAPPER to get an array of the items")),
    }
    .map(Some)
}

fn outcome(outcome: JsonOutcome, value: Datum) -> Result<Datum> {
    static NAMES: LazyLock<Arc<[String]>> =
        LazyLock::new(|| Arc::from(["outcome".to_owned(), "value".to_owned()]));
    Ok(Datum::Record(Arc::new(Record {
        names: NAMES.clone(),
        values: vec![Datum::Int(outcome as i64), value],
    })))
}

fn search(context: &Context, a: &[Datum]) -> Result<Datum> {
    let direct = || Error::unsupported("a direct call of _json_search");
    let [
        document,
        path,
        Datum::Text(mode),
        ty,
        Datum::Int(modifier),
        Datum::Bool(fails_on_empty),
        on_empty,
        Datum::Bool(fails_on_error),
        on_error,
        passed @ ..,
    ] = a
    else {
        return Err(direct());
    };
    let mode = MODES
        .iter()
        .find(|of| of.1 == &**mode)
        .ok_or_else(direct)?
        .0;
    let ty = ty.downcast::<TypeArgument>().ok_or_else(direct)?.0;
    if document.is_null() || path.is_null() {
        return outcome(JsonOutcome::Found, Datum::Null);
    }
    let target = Target {
        context,
        ty,
        modifier: Modifier::from_code(ty, *modifier),
    };
    match result_of(
        &query(context, document.jsonb(), path, passed),
        mode,
        target,
    ) {
        Ok(Some(value)) => outcome(JsonOutcome::Found, value),
        Ok(None) if *fails_on_empty => {
            Err(NO_ITEM.error("no SQL/JSON item found for specified path"))
        }
        Ok(None) => outcome(JsonOutcome::Empty, on_empty.clone()),
        Err(error) if error.is_of_input() && !fails_on_error => {
            outcome(JsonOutcome::Failed, on_error.clone())
        }
        Err(error) => Err(error),
    }
}

/// A search that reads or writes dates. An index or a generated column computes it without a session, whose context has
/// no clock. There it refuses a result that some session would not give, such as the instant of `2024-01-02 03:04`.
fn styled_search(context: &Context, a: &[Datum]) -> Result<Datum> {
    const OFFSET_S: i64 = 13 * 3600 + 45 * 60;
    const CLOCK_US: i64 = 1_234_567_890_000_000;
    let own = search(context, a);
    if context.transaction_us != 0 {
        return own;
    }
    for (date_order, offset) in [(DateOrder::Dmy, OFFSET_S), (DateOrder::Ymd, -OFFSET_S)] {
        let other = Context {
            zone: Zone::fixed(offset).unwrap_or_default(),
            styles: Styles {
                date_order,
                interval: IntervalStyle::SqlStandard,
                ..context.styles
            },
            transaction_us: CLOCK_US,
            ..context.clone()
        };
        if search(&other, a).ok().as_ref() != own.as_ref().ok() {
            return Err(Error::unsupported(
                "in a table's definition, a date or time in JSON whose meaning depends on the session",
            )
            .with_hint("write it as in ISO 8601, with its offset"));
        }
    }
    own
}

/// The paths of a `JSON_TABLE`, as a tree whose root is the first.
struct Table<'a> {
    context: &'a Context,
    paths: &'a [Datum],
    children: Vec<Vec<usize>>,
    passed: &'a [Datum],
    fails_on_error: bool,
}

impl Table<'_> {
    /// Each item gives the rows of its nested paths, one path after another, or else one row of its own.
    fn add_rows(
        &self,
        node: usize,
        parent: &Jsonb,
        row: &mut [Datum],
        rows: &mut Vec<Vec<Datum>>,
    ) -> Result<()> {
        let items = match query(self.context, parent, &self.paths[node], self.passed).items() {
            Err(error) if error.is_of_input() && !self.fails_on_error => Vec::new(),
            items => items?,
        };
        for (item, number) in items.into_iter().zip(1..) {
            row[2 * node] = Datum::Jsonb(item.clone());
            row[2 * node + 1] = Datum::Int(number);
            let before = rows.len();
            for child in &self.children[node] {
                descend(|| self.add_rows(*child, &item, row, rows))?;
            }
            if rows.len() == before {
                rows.push(row.to_vec());
                spend(size_of_val(row))?;
                check_size(rows.len() * size_of_val(row))?;
            }
        }
        row[2 * node..2 * node + 2].fill(Datum::Null);
        Ok(())
    }
}

/// A row has the item of each path and its number, or two nulls. The values of PASSING follow, for the columns' paths.
fn table_rows(context: &Context, a: &[Datum]) -> Result<RowIter> {
    let mut rows = Vec::new();
    if let [
        Datum::Jsonb(document),
        Datum::Bool(fails_on_error),
        Datum::Array(parents),
        Datum::Array(paths),
        passed @ ..,
    ] = a
        && let paths @ [_, ..] = paths.items()
        && !paths.iter().any(Datum::is_null)
    {
        let mut children = vec![Vec::new(); paths.len()];
        for (node, parent) in parents.items().iter().enumerate().take(paths.len()) {
            if let Datum::Int(parent) = parent
                && (0..node as i64).contains(parent)
            {
                children[*parent as usize].push(node);
            }
        }
        let mut row = vec![Datum::Null; 2 * paths.len()];
        row.extend(passed.iter().skip(1).step_by(2).cloned());
        let table = Table {
            context,
            paths,
            children,
            passed,
            fails_on_error: *fails_on_error,
        };
        table.add_rows(0, document, &mut row, &mut rows)?;
    }
    Ok(Box::new(rows.into_iter().map(Ok)))
}
