//! The functions of SQL/JSON, as the tree has them.
//!
//! Each is a call by its own name. A clause follows its argument as a binary operator that prints as the clause does:
//! in `JSON_VALUE(a, '$' PASSING 1 AS x)`, the second argument is `('$' PASSING 1) AS x`. A clause without an expression
//! has its further words, or its type, as a name on the right. So the tree prints as valid SQL, and keeps all spans.

use aurora_datum::Result;
use sqlparser::ast::{self, BinaryOperator, Expr, FunctionArgumentClause, Spanned};

use super::plain_arguments;
use crate::syntax::{name_of, parse_type};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum JsonKind {
    Parse,
    Scalar,
    Serialize,
    Object,
    Array,
    ObjectAgg,
    ArrayAgg,
    Exists,
    Value,
    Query,
    Table,
}

/// In the order of [`JsonKind`].
const NAMES: [(JsonKind, &str); 11] = [
    (JsonKind::Parse, "JSON"),
    (JsonKind::Scalar, "JSON_SCALAR"),
    (JsonKind::Serialize, "JSON_SERIALIZE"),
    (JsonKind::Object, "JSON_OBJECT"),
    (JsonKind::Array, "JSON_ARRAY"),
    (JsonKind::ObjectAgg, "JSON_OBJECTAGG"),
    (JsonKind::ArrayAgg, "JSON_ARRAYAGG"),
    (JsonKind::Exists, "JSON_EXISTS"),
    (JsonKind::Value, "JSON_VALUE"),
    (JsonKind::Query, "JSON_QUERY"),
    (JsonKind::Table, "JSON_TABLE"),
];

/// The operators that stand for clauses. No statement can write one as an operator.
#[rustfmt::skip]
const LABELS: [&str; 23] = [
    ",", ":", "ABSENT", "AS", "COLUMNS", "DEFAULT", "EMPTY ARRAY", "EMPTY OBJECT", "ERROR", "EXISTS PATH", "FALSE", "FORMAT",
    "KEEP", "NULL", "OMIT", "ON", "PASSING", "PATH", "RETURNING", "TRUE", "UNKNOWN", "WITH", "WITHOUT",
];
pub(super) const NESTED_PATH: &str = "NESTED PATH";
pub(super) const ORDINALITY: &str = "FOR ORDINALITY";

impl JsonKind {
    pub fn name(self) -> &'static str {
        NAMES[self as usize].1
    }

    pub(in crate::syntax) fn named(word: &str) -> Option<JsonKind> {
        let found = NAMES.iter().find(|of| of.1.eq_ignore_ascii_case(word));
        found.map(|of| of.0)
    }
}

/// `FORMAT JSON`
#[derive(Clone, Copy)]
pub struct JsonFormat<'t> {
    /// In upper case.
    pub encoding: Option<&'t str>,
}

impl<'t> JsonFormat<'t> {
    fn of(words: &'t str) -> JsonFormat<'t> {
        JsonFormat {
            encoding: words.split_once("ENCODING ").map(|(_, name)| name),
        }
    }
}

#[derive(Clone, Copy)]
pub struct JsonInput<'t> {
    pub value: &'t Expr,
    pub format: Option<JsonFormat<'t>>,
}

/// The type after RETURNING, or that of a column.
pub struct JsonOutput<'t> {
    pub data_type: ast::DataType,
    pub format: Option<JsonFormat<'t>>,
}

impl<'t> JsonOutput<'t> {
    fn of(words: &'t str) -> Result<JsonOutput<'t>> {
        let split = words
            .rsplit_once(" FORMAT JSON")
            .filter(|(_, rest)| !rest.contains('"'));
        Ok(JsonOutput {
            data_type: parse_type(split.map_or(words, |(name, _)| name))?,
            format: split.map(|(_, rest)| JsonFormat::of(rest)),
        })
    }
}

/// What stands before ON EMPTY or ON ERROR.
#[derive(Clone, Copy)]
pub enum JsonBehavior<'t> {
    /// Such as `ERROR` or `EMPTY ARRAY`.
    Words(&'t str),
    Default(&'t Expr),
}

/// The arguments and clauses of a function, of a column of JSON_TABLE, or of a nested path.
#[derive(Default)]
pub struct JsonClauses<'t> {
    /// Keys and values take turns. A path comes last.
    pub inputs: Vec<JsonInput<'t>>,
    pub passing: Vec<(JsonInput<'t>, String)>,
    pub output: Option<JsonOutput<'t>>,
    pub order: &'t [ast::OrderByExpr],
    pub is_absent_on_null: Option<bool>,
    pub is_unique: bool,
    /// `WITHOUT`, `WITH CONDITIONAL` or `WITH UNCONDITIONAL`.
    pub wrapper: Option<&'static str>,
    pub omits_quotes: Option<bool>,
    pub on_empty: Option<JsonBehavior<'t>>,
    pub on_error: Option<JsonBehavior<'t>>,
    /// That of a column, or of the path of a table.
    pub name: Option<String>,
    /// Whether it is an EXISTS column.
    pub is_test: bool,
    /// One without a path is for ordinality, and one with columns is a nested path.
    pub columns: Vec<JsonClauses<'t>>,
}

pub(super) fn clause_of(tree: &Expr) -> Option<(&Expr, &str, &Expr)> {
    match tree {
        Expr::BinaryOp {
            left,
            op: BinaryOperator::Custom(label),
            right,
        } if LABELS.contains(&label.as_str()) => Some((left, label, right)),
        _ => None,
    }
}

/// The start of an argument, and each later clause with its operand.
fn flattened(mut tree: &Expr) -> (&Expr, Vec<(&str, &Expr)>) {
    let mut clauses = Vec::new();
    while let Some((left, label, operand)) = clause_of(tree) {
        clauses.push((label, operand));
        tree = left;
    }
    clauses.reverse();
    (tree, clauses)
}

fn words_of(tree: &Expr) -> &str {
    match tree {
        Expr::Identifier(words) => &words.value,
        _ => "",
    }
}

impl<'t> JsonClauses<'t> {
    /// `None` for a call of any other function, such as the older `json_object` of arrays.
    pub fn of_call(call: &'t ast::Function) -> Result<Option<(JsonKind, JsonClauses<'t>)>> {
        match &call.args {
            ast::FunctionArguments::List(list) => {
                JsonClauses::read(&call.name, &list.args, &list.clauses)
            }
            _ => Ok(None),
        }
    }

    /// The clauses and the alias of an item of FROM, if it is JSON_TABLE.
    pub fn of_table(
        factor: &'t ast::TableFactor,
    ) -> Result<Option<(JsonClauses<'t>, Option<&'t ast::TableAlias>)>> {
        let (ast::TableFactor::Table {
            name,
            alias,
            args: Some(ast::TableFunctionArgs { args, .. }),
            with_ordinality,
            ..
        }
        | ast::TableFactor::Function {
            name,
            alias,
            args,
            with_ordinality,
            ..
        }) = factor
        else {
            return Ok(None);
        };
        match JsonClauses::read(name, args, &[])? {
            Some((JsonKind::Table, _)) if *with_ordinality => crate::error::syntax_error(
                "JSON_TABLE takes no WITH ORDINALITY; add a column FOR ORDINALITY",
            ),
            Some((JsonKind::Table, clauses)) => Ok(Some((clauses, alias.as_ref()))),
            _ => Ok(None),
        }
    }

    /// Whether a call of JSON_ARRAYAGG was written as `JSON_ARRAY(query)`. All its tokens then have one span.
    pub fn stands_for_query(&self, call: &ast::Function) -> bool {
        self.inputs
            .first()
            .is_some_and(|of| of.value.span() == call.name.span())
    }

    fn read(
        name: &ast::ObjectName,
        arguments: &'t [ast::FunctionArg],
        trailing: &'t [FunctionArgumentClause],
    ) -> Result<Option<(JsonKind, JsonClauses<'t>)>> {
        let kind = match &name.0[..] {
            [ast::ObjectNamePart::Identifier(word)] if word.quote_style.is_none() => {
                JsonKind::named(&word.value)
            }
            _ => None,
        };
        let Some((kind, trees)) = kind.and_then(|kind| Some((kind, plain_arguments(arguments)?)))
        else {
            return Ok(None);
        };
        let is_plain = match trees.first() {
            Some(first) => {
                matches!(kind, JsonKind::Object | JsonKind::Table) && clause_of(first).is_none()
            }
            None => kind == JsonKind::Table,
        };
        if is_plain {
            return Ok(None);
        }
        let mut clauses = JsonClauses::default();
        for tree in trees {
            let (first, rest) = flattened(tree);
            clauses.add(",", first)?;
            rest.into_iter()
                .try_for_each(|(label, operand)| clauses.add(label, operand))?;
        }
        for clause in trailing {
            match clause {
                FunctionArgumentClause::OrderBy(order) => clauses.order = order,
                FunctionArgumentClause::JsonNullClause(nulls) => {
                    clauses.is_absent_on_null = Some(*nulls == ast::JsonNullClause::AbsentOnNull);
                }
                FunctionArgumentClause::JsonReturningClause(ast::JsonReturningClause {
                    data_type: ast::DataType::Custom(words, _),
                }) => {
                    let words = words.0.first().and_then(ast::ObjectNamePart::as_ident);
                    clauses.output = words
                        .map(|words| JsonOutput::of(&words.value))
                        .transpose()?;
                }
                _ => {}
            }
        }
        Ok(Some((kind, clauses)))
    }

    fn add(&mut self, label: &'t str, operand: &'t Expr) -> Result<()> {
        let (words, input) = (
            words_of(operand),
            JsonInput {
                value: operand,
                format: None,
            },
        );
        match (label, operand) {
            ("PASSING", _) => self.passing.push((input, String::new())),
            (",", _) if !self.passing.is_empty() => self.passing.push((input, String::new())),
            ("," | ":" | "PATH", _) => self.inputs.push(input),
            ("EXISTS PATH", _) => {
                self.inputs.push(input);
                self.is_test = true;
            }
            ("FORMAT", _) => {
                let passed = self.passing.last_mut().map(|(input, _)| input);
                if let Some(input) = passed.or(self.inputs.last_mut()) {
                    input.format = Some(JsonFormat::of(words));
                }
            }
            ("AS", Expr::Identifier(name)) => match self.passing.last_mut() {
                Some((_, own)) => *own = name_of(name),
                None => self.name = Some(name_of(name)),
            },
            ("RETURNING", _) => self.output = Some(JsonOutput::of(words)?),
            ("COLUMNS", Expr::Tuple(columns)) => {
                let columns = columns
                    .iter()
                    .map(|tree| crate::recurse(|| JsonClauses::column(tree)));
                self.columns = columns.collect::<Result<_>>()?;
            }
            // It counts as ON ERROR until the words after it say otherwise.
            ("DEFAULT", _) => self.on_error = Some(JsonBehavior::Default(operand)),
            ("ON", _) if words == "EMPTY" => self.on_empty = self.on_error.take(),
            ("KEEP" | "OMIT", _) => self.omits_quotes = Some(label == "OMIT"),
            _ => match words {
                "ON EMPTY" => self.on_empty = Some(JsonBehavior::Words(label)),
                "ON ERROR" => self.on_error = Some(JsonBehavior::Words(label)),
                "ON NULL" => self.is_absent_on_null = Some(label == "ABSENT"),
                "UNIQUE KEYS" => self.is_unique = true,
                "WRAPPER" => self.wrapper = Some("WITHOUT"),
                "CONDITIONAL WRAPPER" => self.wrapper = Some("WITH CONDITIONAL"),
                "UNCONDITIONAL WRAPPER" => self.wrapper = Some("WITH UNCONDITIONAL"),
                _ => {}
            },
        }
        Ok(())
    }

    fn column(tree: &'t Expr) -> Result<JsonClauses<'t>> {
        let (mut column, (first, rest)) = (JsonClauses::default(), flattened(tree));
        if let Expr::Prefixed { prefix, value } = first {
            if super::is_marker(prefix, NESTED_PATH) {
                column.add("PATH", value)?;
            } else {
                column.name = Some(name_of(prefix));
                if words_of(value) != ORDINALITY {
                    column.add("RETURNING", value)?;
                }
            }
        }
        rest.into_iter()
            .try_for_each(|(label, operand)| column.add(label, operand))?;
        Ok(column)
    }

    /// Whether a column with a type of this kind has the rules of JSON_QUERY, and not those of JSON_VALUE.
    pub fn is_formatted(&self, ty: aurora_datum::Type) -> bool {
        use aurora_datum::Type;
        matches!(ty, Type::Json | Type::Jsonb)
            || ty.element().is_some()
            || ty.fields().is_some()
            || self.wrapper.is_some()
            || self.omits_quotes.is_some()
            || self.output.as_ref().is_some_and(|of| of.format.is_some())
    }
}
