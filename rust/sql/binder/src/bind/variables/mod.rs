//! The variables of a routine, which its statements read as parameters with names.
//!
//! In `UPDATE t SET n = total WHERE id = r.id`, the variable `total` and the field `r.id` are one parameter each. So the
//! statement is planned and cached like one that a client has prepared.

mod collations;
mod declarations;

use std::sync::Arc;

use aurora_datum::{CompositeField, Error, Modifier, Result, SqlState, Type};
use aurora_sql_catalog::{TextCollation, Use};
use aurora_sql_plan::{Derivation, Expr, ExprKind, Shape, Statement};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::program::Precedence;
use aurora_sql_syntax::{name_of, name_parts};
use sqlparser::ast;

pub use declarations::{bind_conversion, bind_variable_types};

use crate::bind::expr::without_parentheses;
use crate::bind::mysql::MySqlValue;
use crate::bind::stored::Kept;
use crate::bind::{Binder, Namespace};

/// The type of a variable, or of a value that is assigned to one.
#[derive(Clone, Debug, PartialEq)]
pub struct ValueType {
    /// It may be a domain.
    pub ty: Type,
    pub modifier: Modifier,
    /// The fields of an anonymous record, if they are known.
    record: Option<Arc<RecordType>>,
    /// That of a text, unless it is the database's.
    collation: Option<&'static TextCollation>,
    /// Those of a row's fields, if any has one.
    field_collations: Option<Arc<[Option<&'static TextCollation>]>>,
    /// Set in a stored program of MySQL.
    pub(in crate::bind) mysql: Option<Arc<MySqlValue>>,
}

#[derive(Debug, PartialEq)]
struct RecordType {
    fields: Vec<CompositeField>,
    /// Its values share them.
    names: Arc<[String]>,
}

/// This lets an `Arc` of it compare addresses first.
impl Eq for RecordType {}

impl ValueType {
    pub fn new((ty, modifier): (Type, Modifier)) -> ValueType {
        ValueType {
            ty,
            modifier,
            record: None,
            collation: None,
            field_collations: None,
            mysql: None,
        }
    }

    pub fn of_record(fields: Vec<CompositeField>) -> ValueType {
        let names = fields.iter().map(|field| field.name.clone()).collect();
        ValueType {
            record: Some(Arc::new(RecordType { fields, names })),
            ..Type::Record.into()
        }
    }

    pub fn fields(&self) -> Option<&[CompositeField]> {
        self.record
            .as_ref()
            .map(|record| &record.fields[..])
            .or_else(|| self.ty.base().fields())
    }

    pub fn field_names(&self) -> Arc<[String]> {
        match (&self.record, self.ty.base()) {
            (Some(record), _) => record.names.clone(),
            (None, Type::User(of)) => of.field_names.clone(),
            _ => Arc::default(),
        }
    }

    pub fn is_row(&self) -> bool {
        self.ty == Type::Record || self.fields().is_some()
    }
}

impl From<Type> for ValueType {
    fn from(ty: Type) -> ValueType {
        ValueType::new((ty, Modifier::None))
    }
}

impl From<&CompositeField> for ValueType {
    fn from(field: &CompositeField) -> ValueType {
        ValueType::new((field.ty, field.modifier))
    }
}

/// What a name in a routine's statement stands for.
#[derive(Debug, PartialEq)]
pub enum Meaning {
    /// The parameter with this index.
    Value(usize),
    /// The same for an array of rows that FROM can read, such as a trigger's transition table.
    Table(usize),
    /// A field that its record lacks. That is an error only if no column has the name either.
    Fault(SqlState, String),
}

/// The parameters of a routine's statement.
#[derive(Debug, Default, PartialEq)]
pub struct ParameterNames {
    pub types: Vec<ValueType>,
    /// `$1` is a name like any other.
    pub names: Vec<(Vec<String>, Meaning)>,
    pub precedence: Precedence,
    /// Whether the statement stands for an expression of a stored program.
    pub is_mysql_expression: bool,
    /// In an unquoted body, what the other names stand for.
    pub uses: Option<Vec<Use>>,
}

impl Eq for ParameterNames {}

impl ParameterNames {
    /// The names by which the body of a SQL function reads its arguments.
    pub fn of_arguments(routine: &str, arguments: &[(String, Type)]) -> ParameterNames {
        let names = arguments.iter().enumerate().flat_map(|(index, (name, _))| {
            let paths = [
                vec![format!("${}", index + 1)],
                vec![name.clone()],
                vec![routine.to_owned(), name.clone()],
            ];
            paths.map(|path| (path, Meaning::Value(index)))
        });
        ParameterNames {
            types: arguments.iter().map(|(_, ty)| (*ty).into()).collect(),
            names: names.collect(),
            precedence: Precedence::Column,
            is_mysql_expression: false,
            uses: None,
        }
    }

    pub fn base_types(&self) -> impl Iterator<Item = Type> {
        self.types.iter().map(|of| of.ty.base())
    }

    /// Whether the statement names a variable that is a row, or a field of it.
    pub(in crate::bind) fn has_row(&self, name: &str) -> bool {
        self.names.iter().any(|(path, meaning)| {
            path[0] == name
                && (path.len() > 1
                    || matches!(meaning, Meaning::Value(index) if self.types[*index].is_row()))
        })
    }

    /// The longest name of a value that a path begins with. Only a row can be followed by more.
    fn find(&self, path: &[String]) -> Option<&(Vec<String>, Meaning)> {
        let fits = |(name, meaning): &&(Vec<String>, Meaning)| {
            path.starts_with(name)
                && match meaning {
                    Meaning::Value(index) => {
                        name.len() == path.len() || self.types[*index].is_row()
                    }
                    Meaning::Table(_) => false,
                    Meaning::Fault(..) => true,
                }
        };
        self.names
            .iter()
            .filter(fits)
            .max_by_key(|(name, _)| name.len())
    }

    fn parameter(&self, index: usize) -> Expr {
        let ty = self.types[index].ty;
        let shape = Shape {
            domain: ty.scalar_domain(),
            collation: (self.types[index].collation)
                .map_or(Derivation::Inherited, Derivation::Implicit),
            ..Shape::default()
        };
        let shape = self.types[index]
            .mysql
            .as_ref()
            .map_or(shape, |of| of.shape);
        Expr::new(ExprKind::Parameter(index), ty.base()).with_shape(shape)
    }
}

/// Binds a statement of a routine.
pub fn bind_named(
    text: &str,
    tree: &ast::Statement,
    names: &Namespace<'_>,
    variables: &Arc<ParameterNames>,
) -> Result<Statement> {
    bind_embedded(text, tree, names, variables, &[])
}

/// The same with the `types` of all parameters. In MySQL's dialect, those for `@name` follow the routine's variables.
pub fn bind_embedded(
    text: &str,
    tree: &ast::Statement,
    names: &Namespace<'_>,
    variables: &Arc<ParameterNames>,
    types: &[Type],
) -> Result<Statement> {
    let mut binder = Binder::of_statement(text, names, types);
    binder.name_parameters(variables);
    if variables.is_mysql_expression {
        return binder.program_expression(tree);
    }
    let (action, columns) = binder.statement(tree)?;
    binder.finish(action, columns)
}

impl Binder<'_> {
    /// Makes the first parameters the variables of a routine.
    pub(super) fn name_parameters(&mut self, variables: &Arc<ParameterNames>) {
        let further = self.parameters.iter().skip(variables.types.len());
        self.parameters = variables.base_types().chain(further.copied()).collect();
        self.variables = Some(variables.clone());
        self.body_uses.clone_from(&variables.uses);
    }

    /// The text of a view or of a domain sees no variables.
    pub(super) fn visible_variables(&self) -> Option<&ParameterNames> {
        self.variables
            .as_deref()
            .filter(|_| self.views.is_empty() && self.in_domain.stored.is_none())
    }

    /// The variable or the field that a name stands for, if any.
    pub(super) fn variable(&self, path: &[String]) -> Option<Result<Expr>> {
        let variables = self.visible_variables()?;
        Some(match variables.find(path)? {
            (name, Meaning::Value(index) | Meaning::Table(index)) => {
                let mut fields = path[name.len()..].iter();
                fields.try_fold(variables.parameter(*index), |row, field| {
                    self.field(&row, field)
                })
            }
            (_, Meaning::Fault(state, message)) => fail(*state, message),
        })
    }

    /// A name in an expression.
    pub(super) fn column_or_variable(&self, path: &[ast::Ident]) -> Result<Expr> {
        self.note_column(path);
        let column = self.column_reference(path);
        let Some(variables) = self.visible_variables() else {
            return column;
        };
        let (written, path) = (path, Vec::from_iter(path.iter().map(name_of)));
        if let (Err(_), Some((name, _))) = (&column, variables.find(&path)) {
            self.note_parameter_field(written, name.len());
        }
        match (column, self.variable(&path), variables.precedence) {
            (_, Some(Ok(variable)), Precedence::Variable) => Ok(variable),
            (Err(error), Some(variable), _) if error.state() != SqlState::AMBIGUOUS_COLUMN => {
                variable
            }
            (Ok(_), Some(Ok(_)), Precedence::Error) => {
                let message = format!("column reference \"{}\" is ambiguous", path.join("."));
                Err(Error::new(SqlState::AMBIGUOUS_COLUMN, message)
                    .with_detail("The name fits both a variable and a column."))
            }
            (column, ..) => column,
        }
    }

    /// `name.*` as one value.
    pub(super) fn starred_row(&self, name: &ast::ObjectName) -> Result<Expr> {
        self.keep_names(Kept::Relations);
        let path = name_parts(name)?;
        match self.relation(&path) {
            Ok(relation) => relation.whole_row(),
            Err(error) => self.variable(&path).unwrap_or(Err(error)),
        }
    }

    /// The fields that `name.*` stands for, if the name is that of a variable and of no relation.
    pub(super) fn variable_fields(&self, name: &ast::ObjectName) -> Option<Vec<(String, Expr)>> {
        self.visible_variables()?;
        let path = name_parts(name)
            .ok()
            .filter(|path| self.relation(path).is_err())?;
        self.starred_fields(&self.variable(&path)?.ok()?)
    }

    /// The rows of VALUES with each `variable.*` spelled out; `None` if they have none.
    pub(super) fn with_variables_expanded(&self, values: &ast::Values) -> Option<ast::Values> {
        self.visible_variables()?;
        let expand = |tree: &ast::Expr| {
            let ast::Expr::QualifiedWildcard(name, _) = without_parentheses(tree) else {
                return None;
            };
            let path = name_parts(name).ok()?;
            let named = |(field, _): (String, Expr)| {
                let parts = path
                    .iter()
                    .chain([&field])
                    .map(|part| ast::Ident::with_quote('"', part));
                ast::Expr::CompoundIdentifier(parts.collect())
            };
            Some(Vec::from_iter(
                self.variable_fields(name)?.into_iter().map(named),
            ))
        };
        values
            .rows
            .iter()
            .flat_map(|row| &row.content)
            .find_map(expand)?;
        let mut values = values.clone();
        for row in &mut values.rows {
            let trees = std::mem::take(&mut row.content).into_iter();
            row.content = trees
                .flat_map(|tree| expand(&tree).unwrap_or_else(|| vec![tree]))
                .collect();
        }
        Some(values)
    }

    /// The collation of a field, if the row is a variable and the field has one.
    pub(super) fn variable_field_collation(
        &self,
        row: &Expr,
        position: usize,
    ) -> Option<&'static TextCollation> {
        let ExprKind::Parameter(index) = row.kind else {
            return None;
        };
        self.variables
            .as_ref()?
            .types
            .get(index)?
            .field_collation(position)
    }

    /// The names and types of the fields of a parameter that is an anonymous record.
    pub(super) fn parameter_fields(&self, index: usize) -> Option<Vec<(String, Type)>> {
        let fields = self.variables.as_ref()?.types.get(index)?.fields()?;
        Some(
            fields
                .iter()
                .map(|field| (field.name.clone(), field.ty.base()))
                .collect(),
        )
    }

    /// The array of rows that a name in FROM stands for, if any, and its type.
    pub(super) fn table_variable(&self, path: &[String]) -> Option<(Expr, ValueType)> {
        let variables = self.visible_variables()?;
        variables
            .names
            .iter()
            .find_map(|(name, meaning)| match meaning {
                Meaning::Table(index) if name == path => {
                    Some((variables.parameter(*index), variables.types[*index].clone()))
                }
                _ => None,
            })
    }
}
