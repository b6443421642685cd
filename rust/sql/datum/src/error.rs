//! Errors and their SQLSTATE codes.

use std::borrow::Cow;
use std::fmt::{self, Display};

/// The result of anything that can fail with a SQLSTATE.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A five-character SQLSTATE code. The constants have PostgreSQL's condition names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SqlState(pub &'static str);

macro_rules! states {
    ($($name:ident = $code:literal,)*) => {
        impl SqlState {
            $(#[doc = $code] pub const $name: SqlState = SqlState($code);)*
        }
    };
}

states! {
    FEATURE_NOT_SUPPORTED = "0A000",
    CONNECTION_DOES_NOT_EXIST = "08003",
    TRANSACTION_RESOLUTION_UNKNOWN = "08007",
    PROTOCOL_VIOLATION = "08P01",
    CONNECTION_FAILURE = "08006",
    CARDINALITY_VIOLATION = "21000",
    DATA_EXCEPTION = "22000",
    COLUMN_NOT_EXTENDED = "22M01",
    STRING_DATA_RIGHT_TRUNCATION = "22001",
    NUMERIC_VALUE_OUT_OF_RANGE = "22003",
    NULL_VALUE_NOT_ALLOWED = "22004",
    INVALID_DATETIME_FORMAT = "22007",
    DATETIME_FIELD_OVERFLOW = "22008",
    INVALID_TIME_ZONE_DISPLACEMENT_VALUE = "22009",
    INVALID_USE_OF_ESCAPE_CHARACTER = "2200C",
    SEQUENCE_GENERATOR_LIMIT_EXCEEDED = "2200H",
    SUBSTRING_ERROR = "22011",
    DIVISION_BY_ZERO = "22012",
    INVALID_PRECEDING_OR_FOLLOWING_SIZE = "22013",
    INVALID_ARGUMENT_FOR_NTILE_FUNCTION = "22014",
    INTERVAL_FIELD_OVERFLOW = "22015",
    INVALID_ARGUMENT_FOR_NTH_VALUE_FUNCTION = "22016",
    INVALID_REGULAR_EXPRESSION = "2201B",
    INVALID_ARGUMENT_FOR_LOGARITHM = "2201E",
    INVALID_ARGUMENT_FOR_POWER_FUNCTION = "2201F",
    INVALID_ARGUMENT_FOR_WIDTH_BUCKET_FUNCTION = "2201G",
    INVALID_ROW_COUNT_IN_LIMIT_CLAUSE = "2201W",
    INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE = "2201X",
    CHARACTER_NOT_IN_REPERTOIRE = "22021",
    INVALID_PARAMETER_VALUE = "22023",
    INVALID_ESCAPE_SEQUENCE = "22025",
    STRING_DATA_LENGTH_MISMATCH = "22026",
    ARRAY_SUBSCRIPT_ERROR = "2202E",
    INVALID_TEXT_REPRESENTATION = "22P02",
    INVALID_BINARY_REPRESENTATION = "22P03",
    UNTRANSLATABLE_CHARACTER = "22P05",
    NOT_NULL_VIOLATION = "23502",
    FOREIGN_KEY_VIOLATION = "23503",
    UNIQUE_VIOLATION = "23505",
    EXCLUSION_VIOLATION = "23P01",
    CHECK_VIOLATION = "23514",
    ACTIVE_SQL_TRANSACTION = "25001",
    READ_ONLY_SQL_TRANSACTION = "25006",
    NO_ACTIVE_SQL_TRANSACTION = "25P01",
    IN_FAILED_SQL_TRANSACTION = "25P02",
    INVALID_AUTHORIZATION = "28000",
    DEPENDENT_OBJECTS_STILL_EXIST = "2BP01",
    INVALID_SAVEPOINT_SPECIFICATION = "3B001",
    INVALID_CATALOG_NAME = "3D000",
    INVALID_SCHEMA_NAME = "3F000",
    SERIALIZATION_FAILURE = "40001",
    DEADLOCK_DETECTED = "40P01",
    INSUFFICIENT_PRIVILEGE = "42501",
    SYNTAX_ERROR = "42601",
    INVALID_NAME = "42602",
    DUPLICATE_COLUMN = "42701",
    NAME_TOO_LONG = "42622",
    AMBIGUOUS_COLUMN = "42702",
    UNDEFINED_COLUMN = "42703",
    UNDEFINED_OBJECT = "42704",
    DUPLICATE_OBJECT = "42710",
    DUPLICATE_ALIAS = "42712",
    AMBIGUOUS_FUNCTION = "42725",
    GROUPING_ERROR = "42803",
    DATATYPE_MISMATCH = "42804",
    WRONG_OBJECT_TYPE = "42809",
    INVALID_FOREIGN_KEY = "42830",
    CANNOT_COERCE = "42846",
    UNDEFINED_FUNCTION = "42883",
    GENERATED_ALWAYS = "428C9",
    UNDEFINED_TABLE = "42P01",
    UNDEFINED_PARAMETER = "42P02",
    RESERVED_NAME = "42939",
    DUPLICATE_DATABASE = "42P04",
    DUPLICATE_SCHEMA = "42P06",
    DUPLICATE_TABLE = "42P07",
    AMBIGUOUS_ALIAS = "42P09",
    INVALID_COLUMN_REFERENCE = "42P10",
    INVALID_TABLE_DEFINITION = "42P16",
    INVALID_OBJECT_DEFINITION = "42P17",
    INDETERMINATE_DATATYPE = "42P18",
    INVALID_RECURSION = "42P19",
    WINDOWING_ERROR = "42P20",
    DISK_FULL = "53100",
    TOO_MANY_CONNECTIONS = "53300",
    OUT_OF_MEMORY = "53200",
    PROGRAM_LIMIT_EXCEEDED = "54000",
    STATEMENT_TOO_COMPLEX = "54001",
    TOO_MANY_COLUMNS = "54011",
    OBJECT_NOT_IN_PREREQUISITE_STATE = "55000",
    OBJECT_IN_USE = "55006",
    CANT_CHANGE_RUNTIME_PARAM = "55P02",
    LOCK_NOT_AVAILABLE = "55P03",
    QUERY_CANCELED = "57014",
    ADMIN_SHUTDOWN = "57P01",
    IO_ERROR = "58030",
    INTERNAL_ERROR = "XX000",
    DATA_CORRUPTED = "XX001",
}

impl SqlState {
    pub(crate) fn error(self, message: impl Into<String>) -> Error {
        Error::new(self, message)
    }
}

/// What an error can tell besides its code and its text. The value is the field's code in PostgreSQL's protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Field {
    /// PostgreSQL's wording, where that of the Python API is another.
    Message = b'M',
    /// More about the fault, such as the values of a key.
    Detail = b'D',
    /// The remedy, for PostgreSQL's clients. Only [`Error::with_hint`] also displays it.
    Hint = b'H',
    /// What was running, such as a line of a `COPY`.
    Context = b'W',
    /// The schema of the table or type.
    Schema = b's',
    /// The table.
    Table = b't',
    /// The column.
    Column = b'c',
    /// The type.
    DataType = b'd',
    /// The constraint or unique index.
    Constraint = b'n',
}

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// A failed SQL operation. It is one pointer wide, which keeps results small.
#[derive(Debug)]
pub struct Error(Box<Details>);

#[derive(Debug)]
struct Details {
    state: SqlState,
    message: String,
    position: Option<usize>,
    fields: Vec<(Field, String)>,
    /// What the displayed text ends with.
    remedy: Option<String>,
    mysql_number: Option<u16>,
    cause: Option<Cause>,
}

impl Error {
    /// An error with a code and a message.
    #[cold]
    pub fn new(state: SqlState, message: impl Into<String>) -> Error {
        Error(Box::new(Details {
            state,
            message: message.into(),
            position: None,
            fields: Vec::new(),
            remedy: None,
            mysql_number: None,
            cause: None,
        }))
    }

    /// The error for valid SQL that this engine does not implement.
    pub fn unsupported(what: impl Display) -> Error {
        Error::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("{what} is not supported"),
        )
    }

    /// The SQLSTATE code.
    pub fn state(&self) -> SqlState {
        self.0.state
    }

    /// Replaces its SQLSTATE.
    #[must_use]
    pub fn with_state(mut self, state: SqlState) -> Error {
        self.0.state = state;
        self
    }

    /// Whether it says that a text is no value of its type, or that data does not fit an operation. A timeout or a lack
    /// of memory is no such fault.
    pub fn is_of_input(&self) -> bool {
        self.state().0.starts_with("22") || self.state() == SqlState::SYNTAX_ERROR
    }

    /// Sets the position in the statement, unless the error already has one.
    #[must_use]
    pub fn at(mut self, position: Option<usize>) -> Error {
        self.0.position = self.0.position.or(position);
        self
    }

    /// Removes the position.
    #[must_use]
    pub fn without_position(mut self) -> Error {
        self.0.position = None;
        self
    }

    /// The position in the statement, if it is known.
    pub fn position(&self) -> Option<usize> {
        self.0.position
    }

    /// Sets a field.
    #[must_use]
    pub fn with(mut self, field: Field, text: impl Into<String>) -> Error {
        self.0.fields.retain(|(known, _)| *known != field);
        self.0.fields.push((field, text.into()));
        self
    }

    /// Sets the message and the hint that PostgreSQL's clients get. The displayed text stays.
    #[must_use]
    pub fn worded(self, message: impl Into<String>, hint: &str) -> Error {
        self.with(Field::Message, message).with(Field::Hint, hint)
    }

    /// Sets the detail.
    #[must_use]
    pub fn with_detail(self, text: impl Into<String>) -> Error {
        self.with(Field::Detail, text)
    }

    /// Sets the remedy. It is displayed after the fault, and PostgreSQL's clients get it as a field.
    #[must_use]
    pub fn with_hint(mut self, text: impl Into<String>) -> Error {
        let text = text.into();
        self.0.remedy = Some(text.clone());
        self.with(Field::Hint, text)
    }

    /// Puts a place before the displayed text. [`Error::message`] stays as it is.
    #[must_use]
    pub fn within(mut self, place: impl Display) -> Error {
        let message = self.message().to_owned();
        self.0.message = format!("{place}: {}", self.0.message);
        self.with(Field::Message, message)
    }

    /// The fields that are set.
    pub fn fields(&self) -> impl Iterator<Item = (Field, &str)> {
        self.0.fields.iter().map(|(field, text)| (*field, &**text))
    }

    /// A field, if it is set.
    pub fn field(&self, field: Field) -> Option<&str> {
        self.fields().find(|set| set.0 == field).map(|set| set.1)
    }

    /// The fault as PostgreSQL's clients are told it.
    pub fn message(&self) -> &str {
        self.field(Field::Message).unwrap_or(&self.0.message)
    }

    /// Sets the number that MySQL's clients get, where the SQLSTATE alone would give another.
    #[must_use]
    pub fn mysql(mut self, number: u16) -> Error {
        self.0.mysql_number = Some(number);
        self
    }

    /// The number that [`Error::mysql`] has set.
    pub fn mysql_number(&self) -> Option<u16> {
        self.0.mysql_number
    }

    /// Attaches the error of a lower layer.
    #[must_use]
    pub fn caused_by(mut self, cause: impl std::error::Error + Send + Sync + 'static) -> Error {
        self.0.cause = Some(Box::new(cause));
        self
    }

    /// Removes and returns the error of a lower layer.
    pub fn take_cause(&mut self) -> Option<Box<dyn std::error::Error + Send + Sync>> {
        self.0.cause.take()
    }

    /// A copy that lacks only the cause, which cannot be cloned.
    #[must_use]
    pub fn repeated(&self) -> Error {
        Error(Box::new(Details {
            message: self.0.message.clone(),
            fields: self.0.fields.clone(),
            remedy: self.0.remedy.clone(),
            cause: None,
            ..*self.0
        }))
    }

    pub(crate) fn invalid_input(type_name: impl Display, text: &str) -> Error {
        SqlState::INVALID_TEXT_REPRESENTATION.error(format!(
            "invalid input syntax for type {type_name}: \"{}\"",
            excerpt(text)
        ))
    }

    #[cold]
    pub(crate) fn long_input(type_name: impl Display) -> Error {
        SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
            "the input for type {type_name} exceeds the limit of 64 MiB"
        ))
    }

    pub(crate) fn malformed_literal(kind: &str, text: &str, detail: &str) -> Error {
        let message = format!("malformed {kind} literal: \"{}\"", excerpt(text));
        Error::new(SqlState::INVALID_TEXT_REPRESENTATION, message).with_detail(detail)
    }

    /// The error for an argument or an option with an invalid value.
    pub fn invalid_parameter(message: impl Into<String>) -> Error {
        SqlState::INVALID_PARAMETER_VALUE.error(message)
    }

    pub(crate) fn out_of_range(what: impl Display) -> Error {
        SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error(format!("{what} out of range"))
    }

    pub(crate) fn division_by_zero() -> Error {
        SqlState::DIVISION_BY_ZERO.error("division by zero")
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)?;
        self.0
            .remedy
            .as_ref()
            .map_or(Ok(()), |hint| write!(f, "; {hint}"))
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.0.cause.as_deref().map(|cause| cause as _)
    }
}

/// Fails with `fault` unless the condition holds.
#[inline]
pub(crate) fn ensure<E>(condition: bool, fault: impl FnOnce() -> E) -> Result<(), E> {
    if condition { Ok(()) } else { Err(fault()) }
}

/// Refuses a value of `bytes` bytes if it is beyond the limit of one value, or if the memory budget has no room for it.
///
/// Call it before the value is built, or with the size so far while it grows.
pub(crate) fn check_size(bytes: usize) -> Result<()> {
    if bytes >= 1 << 30 {
        return Err(SqlState::PROGRAM_LIMIT_EXCEEDED
            .error("the result exceeds the limit of 1 GB for one value"));
    }
    // A value is built in a buffer and then copied, and a full buffer moves to one of twice its size.
    Ok(aurora_memory::reserve(2 * bytes)?)
}

/// The longest text that is read as a number, a date or another small value. A timeout cannot stop that pass.
pub(crate) const SMALL_VALUE_TEXT_MAX: usize = 64 << 20;

/// Refuses to read a small value from a text of so many bytes.
#[inline]
pub(crate) fn check_small_input(type_name: impl Display, bytes: usize) -> Result<()> {
    match bytes <= SMALL_VALUE_TEXT_MAX {
        true => Ok(()),
        false => Err(Error::long_input(type_name)),
    }
}

/// As much of a text as an error quotes.
pub(crate) fn excerpt(text: &str) -> Cow<'_, str> {
    const BYTES_MAX: usize = 1 << 20;
    match text.len() <= BYTES_MAX {
        true => text.into(),
        false => format!("{}...", crate::truncated(text, BYTES_MAX)).into(),
    }
}
