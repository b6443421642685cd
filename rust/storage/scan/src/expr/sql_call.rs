//! Parts of an expression that the SQL layer computes.
//!
//! The engine enforces CHECK constraints and computes index entries for every interface, but does not know SQL's types
//! and functions. It stores such a part as opaque code, and the SQL layer installs a [`SqlCompiler`] at startup.
//! Table definitions hold SQL calls, and so do the Python API's queries on the types that are stored as text.

use std::fmt;
use std::sync::OnceLock;

use aurora_page::DataType;
use sha2::{Digest, Sha256};

use super::datum::Datum;
use super::error::EvalError;
use super::{ColumnName, Expr};

/// Computes a call from the values of its arguments, any of which may be null.
pub type SqlRoutine =
    Box<dyn Fn(Vec<Datum<'_>>) -> Result<Datum<'static>, EvalError> + Send + Sync>;

/// Turns the code of a call into its routine.
pub type SqlCompiler = fn(&str) -> Result<SqlRoutine, EvalError>;

static COMPILER: OnceLock<SqlCompiler> = OnceLock::new();

/// Installs the compiler that this process uses for SQL calls. Does nothing if one is already installed.
pub fn install_sql_compiler(compiler: SqlCompiler) {
    COMPILER.get_or_init(|| compiler);
}

/// An immutable SQL expression over some arguments.
pub struct SqlCall {
    /// The expression in the SQL layer's own format.
    pub code: String,
    /// The display template. Each placeholder is an argument number between two [`SqlCall::ARGUMENT_MARK`]s.
    pub text: String,
    /// The result type.
    pub result: DataType,
    /// Whether the call converts its only argument to an index sort key. An index needs such a key for types whose
    /// stored form does not sort in SQL order.
    pub is_key: bool,
    /// The compiled code. It is compiled on first use, so that a table can be read and altered even if compilation
    /// fails.
    routine: OnceLock<SqlRoutine>,
    code_hash: OnceLock<[u8; 32]>,
}

impl SqlCall {
    /// Delimits placeholders in [`SqlCall::text`]. It cannot occur in SQL text.
    pub const ARGUMENT_MARK: char = '\0';

    /// Creates a call that is not compiled yet.
    pub fn new(code: String, text: String, result: DataType, is_key: bool) -> SqlCall {
        SqlCall {
            code,
            text,
            result,
            is_key,
            routine: OnceLock::new(),
            code_hash: OnceLock::new(),
        }
    }

    /// The SHA-256 of the code.
    pub(super) fn code_hash(&self) -> &[u8; 32] {
        (self.code_hash).get_or_init(|| Sha256::digest(self.code.as_bytes()).into())
    }

    /// Evaluates the call, compiling it on first use.
    ///
    /// # Errors
    /// [`EvalError::Sql`].
    pub fn compute(&self, arguments: Vec<Datum<'_>>) -> Result<Datum<'static>, EvalError> {
        if let Some(routine) = self.routine.get() {
            return routine(arguments);
        }
        let compile = COMPILER.get().ok_or_else(|| EvalError::Sql {
            state: "0A000",
            message: "this process cannot compute SQL expressions".to_owned(),
        })?;
        let routine = compile(&self.code)?;
        self.routine.get_or_init(|| routine)(arguments)
    }

    pub(super) fn show(&self, f: &mut fmt::Formatter<'_>, arguments: &[Expr]) -> fmt::Result {
        for (position, piece) in self.text.split(SqlCall::ARGUMENT_MARK).enumerate() {
            let number = piece.parse::<usize>().ok().filter(|_| position % 2 == 1);
            match number.and_then(|number| arguments.get(number)) {
                Some(argument) => write!(f, "{argument}")?,
                None => f.write_str(piece)?,
            }
        }
        Ok(())
    }
}

/// Compares only `code`, which determines the other fields.
impl PartialEq for SqlCall {
    fn eq(&self, other: &SqlCall) -> bool {
        self.code == other.code
    }
}

impl fmt::Debug for SqlCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.code)
    }
}

impl Expr {
    /// Whether the expression contains a SQL call. Storing such an expression needs cluster feature level (storage
    /// format version) 10.
    pub fn has_sql_call(&self) -> bool {
        let mut found = false;
        self.walk(&mut |part| found |= matches!(part, Expr::Sql(..)));
        found
    }

    /// Whether the expression contains a SQL call that can take any length of time. Only a sort key cannot: it runs no
    /// user's function, and its cost follows the size of its value.
    pub fn has_unbounded_call(&self) -> bool {
        let mut found = false;
        self.walk(&mut |part| found |= matches!(part, Expr::Sql(call, _) if !call.is_key));
        found
    }

    /// If the expression computes an index sort key, returns the call and its argument.
    pub fn as_key(&self) -> Option<(&SqlCall, &Expr)> {
        match self {
            Expr::Sql(call, of) if call.is_key => Some((call, of.first()?)),
            _ => None,
        }
    }

    /// If the expression computes the index sort key of a column, returns the column's id.
    pub fn keyed_column(&self) -> Option<u16> {
        match self.as_key()? {
            (_, Expr::Column(ColumnName::Id(id))) => Some(*id),
            _ => None,
        }
    }
}
