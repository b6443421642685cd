//! Gives expressions the meaning that SQL has for the types which are stored as text.
//!
//! As texts, `100` is less than `9`, and `1.0` differs from `1.00`. So a comparison of such values becomes a call into
//! the SQL layer, and groups, sorts and joins work on their sort keys.

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};

use aurora_engine::{Declaration, Table};
use aurora_page::{DataType, Schema};
use aurora_scan::expr::{
    Arithmetic, ColumnName, Comparison, Datum, Expr, ExprError, Literal, SqlCall,
};
use aurora_scan::{Aggregate, AggregateFunction};

/// A longer list of values is searched by sort key.
const COMPARISONS_MAX: usize = 8;

/// A SQL type, with its collation, whose stored texts do not have the order of its values.
pub trait TextType {
    /// Values of two types can be compared if their names are equal.
    fn name(&self) -> String;

    /// Whether its values are strings, so that any text is one.
    fn is_string(&self) -> bool;

    /// Whether values are equal only if their stored texts are.
    fn equals_as_text(&self) -> bool;

    /// The text of a constant. The error describes a constant that is no value of the type.
    fn text_of(&self, constant: &Literal) -> Result<String, String>;

    /// Compares two expressions that give stored texts.
    fn compare(&self, comparison: Comparison, operands: [Expr; 2]) -> Option<Expr>;

    /// The call that computes a form of its one argument.
    fn call(&self, form: Form) -> Option<Arc<SqlCall>>;
}

/// What a call of a [`TextType`] computes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    /// From a stored text, bytes that compare as the values do.
    Key,
    /// From a stored text, its key followed by the text.
    KeyAndText,
    /// The reverse of [`Form::KeyAndText`].
    TextAfterKey,
}

/// Finds the type of a text column. `None` if the stored texts have the order of its values.
pub type TextTypeFinder = fn(&Declaration) -> Option<Box<dyn TextType>>;

static FINDER: OnceLock<TextTypeFinder> = OnceLock::new();

/// Tells this process about SQL's types. Only the first call has an effect.
pub fn install_text_types(finder: TextTypeFinder) {
    FINDER.get_or_init(|| finder);
}

#[derive(Clone, Copy)]
enum Columns<'a> {
    Table(&'a Table),
    Declared(&'a Schema, &'a [(String, Declaration)]),
}

/// The types of the columns that an expression can name.
#[derive(Clone, Copy)]
pub struct Typing<'a> {
    columns: Columns<'a>,
    /// Set for an expression over groups. Outside of aggregates, it names these keys.
    keys: Option<&'a [(String, Expr)]>,
    collation: Option<&'a str>,
}

fn refusal(of: &Expr, expected: String, got: String) -> ExprError {
    ExprError::Types {
        expression: of.to_string(),
        expected,
        got,
    }
}

fn unsupported(of: &Expr, ty: &dyn TextType) -> ExprError {
    refusal(of, "a type that has an order".to_owned(), ty.name())
}

fn in_form(ty: &dyn TextType, form: Form, of: Expr) -> Result<Expr, ExprError> {
    let call = ty.call(form).ok_or_else(|| unsupported(&of, ty))?;
    Ok(Expr::Sql(call, [of].into()))
}

fn aggregate(function: AggregateFunction, of: Expr) -> Expr {
    let of = Some(of);
    Expr::Aggregate(Arc::new(Aggregate { function, of }))
}

/// The text of a constant in `whole`, which is a value of the type.
fn text_of(whole: &Expr, ty: &dyn TextType, constant: &Literal) -> Result<String, ExprError> {
    let invalid = |got| refusal(whole, format!("a value of type {}", ty.name()), got);
    ty.text_of(constant).map_err(invalid)
}

impl<'a> Typing<'a> {
    /// For expressions over the rows of a table.
    pub fn of(table: &'a Table) -> Typing<'a> {
        Typing::over_rows(Columns::Table(table))
    }

    /// For a table that does not exist yet, and has these text columns among others.
    pub fn of_declared(schema: &'a Schema, declared: &'a [(String, Declaration)]) -> Typing<'a> {
        Typing::over_rows(Columns::Declared(schema, declared))
    }

    fn over_rows(columns: Columns<'a>) -> Typing<'a> {
        Typing {
            columns,
            keys: None,
            collation: None,
        }
    }

    /// Gives the collation of the database, as a column would declare it, to the texts that have none.
    #[must_use]
    pub fn in_collation(self, collation: Option<&'a str>) -> Typing<'a> {
        Typing { collation, ..self }
    }

    pub(crate) fn schema(self) -> &'a Schema {
        match self.columns {
            Columns::Table(table) => &table.schema,
            Columns::Declared(schema, _) => schema,
        }
    }

    /// For expressions over the groups of these keys or, without any, over rows.
    pub(crate) fn over(self, keys: Option<&'a [(String, Expr)]>) -> Typing<'a> {
        Typing { keys, ..self }
    }

    fn is_needless(self) -> bool {
        self.collation.is_none()
            && match self.columns {
                Columns::Table(table) => table.definition.declarations.is_empty(),
                Columns::Declared(_, declarations) => declarations.is_empty(),
            }
    }

    fn declaration(self, name: &str) -> Option<&'a Declaration> {
        match self.columns {
            Columns::Table(table) => {
                let position = table.schema.column_index(name)?;
                let is_text = table.schema.columns()[position].data_type == DataType::Text;
                table.declaration(position).filter(|_| is_text)
            }
            Columns::Declared(_, all) => all.iter().find(|of| of.0 == name).map(|of| &of.1),
        }
    }

    fn group_key(self, name: &str) -> Option<&'a Expr> {
        self.keys?.iter().find(|of| of.0 == name).map(|of| &of.1)
    }

    /// The type of a column or of a function's result, if that is a text.
    fn declared_type(self, of: &Expr, declared: Option<&Declaration>) -> Option<Box<dyn TextType>> {
        let find = FINDER.get()?;
        let has_none = declared.is_none_or(|own| own.collation.is_empty());
        let Some(collation) = self.collation.filter(|_| has_none) else {
            return find(declared?);
        };
        let bound = of.bind(self.schema()).ok()?;
        (bound.data_type() == Some(DataType::Text)).then(|| {
            find(&Declaration {
                collation: collation.to_owned(),
                ..declared.cloned().unwrap_or_default()
            })
        })?
    }

    /// A cast or a string function gives a text in the collation of the database.
    fn type_of(self, expr: &Expr) -> Option<Box<dyn TextType>> {
        use AggregateFunction::{Max, Min};
        match expr {
            Expr::Column(ColumnName::Name(name)) if self.keys.is_some() => {
                self.over(None).type_of(self.group_key(name)?)
            }
            Expr::Column(ColumnName::Name(name)) => {
                self.declared_type(expr, self.declaration(name))
            }
            Expr::Coalesce(values) => values.iter().find_map(|value| self.type_of(value)),
            Expr::Case(branches, otherwise) => {
                let values = branches.iter().map(|(_, value)| value);
                let mut values = values.chain(otherwise.as_deref());
                values.find_map(|value| self.type_of(value))
            }
            Expr::Aggregate(of) if matches!(of.function, Min | Max) => {
                self.over(None).type_of(of.of.as_ref()?)
            }
            Expr::Literal(_) | Expr::Aggregate(_) => None,
            _ => self.declared_type(expr, None),
        }
    }

    /// The expression that sorts as `expr` must, unless it does so itself.
    pub fn sort_key(self, expr: &Expr) -> Option<Expr> {
        in_form(&*self.type_of(expr)?, Form::Key, expr.clone()).ok()
    }

    /// The call that gives equal keys for the equal values of `expr`, unless their texts are equal too.
    pub(crate) fn equality_call(self, expr: &Expr) -> Option<Arc<SqlCall>> {
        let ty = self.type_of(expr).filter(|ty| !ty.equals_as_text())?;
        ty.call(Form::Key)
    }

    /// The expression by which the values of `expr` are grouped.
    pub(crate) fn equality_key(self, expr: &Expr) -> Expr {
        match self.equality_call(expr) {
            Some(call) => Expr::Sql(call, [expr.clone()].into()),
            None => expr.clone(),
        }
    }

    /// The same expression, whose comparisons follow the types of their operands. It leaves aggregates as they are.
    ///
    /// # Errors
    /// Operands of different types, or a constant that is not a value of the type.
    pub fn compared(self, expr: &Expr) -> Result<Expr, ExprError> {
        if self.is_needless() {
            return Ok(expr.clone());
        }
        expr.replace(&mut |part| match part {
            Expr::Compare(comparison, left, right) => {
                self.comparison(part, *comparison, [&**left, &**right])
            }
            Expr::In(value, list) => self.search(part, value, list),
            Expr::Arithmetic(Arithmetic::Add, left, right) => {
                match self.type_of(left).zip(self.type_of(right)) {
                    Some((ty, _)) if !ty.is_string() && !ty.equals_as_text() => {
                        let expected = "numbers or strings to add (use SQL for other types)";
                        Err(refusal(part, expected.to_owned(), ty.name()))
                    }
                    _ => Ok(None),
                }
            }
            Expr::Aggregate(_) => Ok(Some(part.clone())),
            _ => Ok(None),
        })
    }

    /// `None` if the stored texts can be compared.
    fn comparison(
        self,
        whole: &Expr,
        comparison: Comparison,
        operands: [&Expr; 2],
    ) -> Result<Option<Expr>, ExprError> {
        // The collation of a column prevails over that of the database.
        let own = operands.map(|operand| self.in_collation(None).type_of(operand));
        let is_plain = own.each_ref().map(Option::is_none);
        let types = match own.iter().flatten().any(|ty| ty.is_string()) {
            true => own,
            false => operands.map(|operand| self.type_of(operand)),
        };
        let is_equality = matches!(comparison, Comparison::Eq | Comparison::Ne);
        let mut known = types.iter().flatten();
        let Some(ty) = known.find(|ty| !is_equality || !ty.equals_as_text()) else {
            return Ok(None);
        };
        if operands.contains(&&Expr::Literal(Literal::Null)) {
            return Ok(None);
        }
        let operand = |side: usize| match (operands[side], &types[side]) {
            (Expr::Literal(constant), _) => text_of(whole, &**ty, constant).map(Expr::text),
            (value, Some(own)) if own.name() == ty.name() => self.compared(value),
            (value, _) if is_plain[side] && ty.is_string() => self.compared(value),
            (_, other) => {
                let other = other
                    .as_ref()
                    .map_or("another type".to_owned(), |of| of.name());
                let expected = "values of the same type to compare".to_owned();
                Err(refusal(
                    whole,
                    expected,
                    format!("{} and {other}", ty.name()),
                ))
            }
        };
        let compared = ty.compare(comparison, [operand(0)?, operand(1)?]);
        compared.map(Some).ok_or_else(|| unsupported(whole, &**ty))
    }

    /// `None` if the list can be searched for the stored text.
    fn search(
        self,
        whole: &Expr,
        value: &Expr,
        list: &[Literal],
    ) -> Result<Option<Expr>, ExprError> {
        let Some(ty) = self.type_of(value).filter(|ty| !ty.equals_as_text()) else {
            return Ok(None);
        };
        if list.len() <= COMPARISONS_MAX {
            let equal = |constant: &Literal| {
                let constant = Expr::Literal(constant.clone());
                self.compared(&value.clone().compare(Comparison::Eq, constant))
            };
            let tests = list.iter().map(equal).collect::<Result<Vec<_>, _>>()?;
            return Ok(tests.into_iter().reduce(Expr::or));
        }
        let call = ty.call(Form::Key).ok_or_else(|| unsupported(whole, &*ty))?;
        let key = |constant: &Literal| {
            if *constant == Literal::Null {
                return Ok(Literal::Null);
            }
            let text = text_of(whole, &*ty, constant)?;
            match call.compute(vec![Datum::Text(text.into())]) {
                Ok(Datum::Bytes(key)) => Ok(Literal::Bytes(key.into_owned())),
                _ => Err(unsupported(whole, &*ty)),
            }
        };
        let keys = list.iter().map(key).collect::<Result<Vec<_>, _>>()?;
        let searched = Expr::Sql(call, [self.compared(value)?].into());
        Ok(Some(Expr::In(Arc::new(searched), keys.into())))
    }

    /// An expression over groups, for a plan that groups by [`Typing::equality_key`]. Its aggregates follow the types.
    pub(crate) fn aggregated(self, expr: &Expr) -> Expr {
        if self.is_needless() {
            return expr.clone();
        }
        let rows = self.over(None);
        let Ok(aggregated) = expr.replace::<Infallible>(&mut |part| {
            Ok(match part {
                // The group has only the sort key. Any of its texts stands for the value.
                Expr::Column(ColumnName::Name(name)) => self
                    .group_key(name)
                    .filter(|key| rows.equality_call(key).is_some())
                    .map(|key| aggregate(AggregateFunction::Min, key.clone())),
                Expr::Aggregate(of) => rows.typed_aggregate(of).or_else(|| Some(part.clone())),
                _ => None,
            })
        });
        aggregated
    }

    fn typed_aggregate(self, Aggregate { function, of }: &Aggregate) -> Option<Expr> {
        use AggregateFunction::{ApproxDistinct, CountDistinct, Max, Min};
        let of = of.as_ref()?;
        let ty = self.type_of(of)?;
        match function {
            Min | Max => {
                let input = in_form(&*ty, Form::KeyAndText, of.clone()).ok()?;
                in_form(&*ty, Form::TextAfterKey, aggregate(*function, input)).ok()
            }
            CountDistinct | ApproxDistinct => Some(aggregate(*function, self.equality_key(of))),
            _ => None,
        }
    }
}
