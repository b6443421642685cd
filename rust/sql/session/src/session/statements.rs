//! Prepared statements: those of the protocol, and those of `PREPARE`. They share their names.

use std::sync::Arc;

use aurora_datum::{
    Coercion, Context, Datum, Encoding, Error, Result, SqlState, Type, cast, coercion,
};
use aurora_session::{Host, Via};
use aurora_sql_binder::{Namespace, bind};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Catalog, EngineCatalog, Objects, SearchPath};
use aurora_sql_plan::{Action, Inferred, OutputColumn};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::mysql::SessionStatement;
use aurora_sql_syntax::{Control, Named, highest_placeholder, type_of};
use aurora_sql_system::client::ListedStatement;
use rustc_hash::FxHashMap;
use sqlparser::ast;

use super::connection::Session;
use super::explain;
use super::outcome::Outcome;
use super::planning::{Command, Data};
use super::prepared::Prepared;
use super::request::{Parameter, Reading, Request};
use super::running::show;
use super::schema_change::SchemaChange;

/// The memory for the prepared statements of a session, and what each takes besides its text.
const BYTES_MAX: usize = 64 << 20;
const STATEMENT_BYTES: usize = 1 << 10;
const PARAMETERS_MAX: usize = u16::MAX as usize;
/// The lowest OID of a type that is not built in.
const FIRST_USER_OID: u32 = 16_384;

/// A statement whose parameters and columns have their types. Its plan is in the database's cache.
#[derive(Default)]
pub struct PreparedStatement {
    /// Its text.
    pub text: String,
    /// The types of the values of its parameters.
    pub parameters: Vec<Type>,
    pub(super) inferred: Inferred,
    /// The columns of its result, if it has one.
    pub columns: Option<Vec<OutputColumn>>,
    /// Whether it is a `COPY`.
    pub is_copy: bool,
    /// Whether it cannot be part of a transaction block.
    pub runs_alone: bool,
    /// Whether it is a query with a lock or a function such as `nextval`, which needs a transaction block to give only some of its rows.
    pub writes_on_demand: bool,
    pub(super) is_change: bool,
    pub(super) is_execute: bool,
    /// A client may declare more parameters than the text has.
    pub(super) used: usize,
    /// In MySQL's dialect: the path in which it was prepared, and its tree if it controls the session.
    pub(super) path: Option<Arc<SearchPath>>,
    pub(super) control: Option<Box<SessionStatement>>,
}

impl PreparedStatement {
    /// The types of its parameters, as a client knows them.
    pub fn described_parameters(&self) -> Vec<Type> {
        let mut types = self.parameters.clone();
        for &(index, ty) in &self.inferred.described {
            types[index] = ty;
        }
        types
    }

    /// For a parameter whose value is the name or the OID of an object, the type of its binary form.
    fn oid_type(&self, index: usize) -> Option<Type> {
        let described = &self.inferred.described;
        let ty = described[described.binary_search_by_key(&index, |of| of.0).ok()?].1;
        (!ty.is_defined()).then(|| ty.with_scalar(Type::Oid))
    }

    /// Reads the value that a client has sent for a parameter.
    pub(super) fn read(
        &self,
        index: usize,
        bytes: Option<&[u8]>,
        is_binary: bool,
        context: &Context,
    ) -> Result<Parameter> {
        if let Some(oid_type) = self.oid_type(index) {
            let value = match bytes {
                None => Datum::Null,
                Some(bytes) if is_binary => {
                    as_text(&Datum::from_binary(context, bytes, oid_type)?, context)
                }
                Some(bytes) => Datum::text(&*context.styles.encoding.decode(bytes)?),
            };
            // Only a plan can look the name up, so the statement infers the type again.
            return Ok(Parameter::from((value, Type::Unknown)));
        }
        let ty = self.parameters[index];
        let base = ty.base();
        // Such a type may have got new labels or fields since, so the plan reads its values.
        let value = match (bytes, ty.is_defined()) {
            (Some(bytes), true) if is_binary && base.as_enum().is_none() => {
                as_text(&Datum::from_binary(context, bytes, base)?, context)
            }
            (None, _) => Datum::Null,
            (Some(bytes), false) if is_binary => Datum::from_binary(context, bytes, ty)?,
            (Some(bytes), false) => {
                Datum::parse(context, &context.styles.encoding.decode(bytes)?, ty)?
            }
            (Some(bytes), true) if is_binary && base.element().is_some() => as_text(
                &Datum::from_binary(context, bytes, Type::Array(&Type::Text))?,
                context,
            ),
            (Some(bytes), true) => Datum::text(&*context.styles.encoding.decode(bytes)?),
        };
        Ok(Parameter { value, ty })
    }

    pub(super) fn check_count(&self, given: usize, state: SqlState) -> Result<()> {
        match self.parameters.len() {
            expected if expected == given => Ok(()),
            expected => fail(
                state,
                format!(
                    "wrong number of parameters: the prepared statement takes {expected}, got {given}"
                ),
            ),
        }
    }

    fn bytes(&self, name: &str) -> usize {
        let columns = self.columns.as_deref().unwrap_or_default();
        STATEMENT_BYTES
            + name.len()
            + self.text.len()
            + size_of_val(&*self.parameters)
            + size_of_val(columns)
    }
}

/// A text that the session reads as the same value. Its own output styles may drop digits.
fn as_text(value: &Datum, context: &Context) -> Datum {
    let exact = Context {
        styles: context.styles.for_input(),
        ..context.clone()
    };
    value.to_text(&exact).map_or(Datum::Null, Datum::text)
}

/// The prepared statements of a session. The protocol's unnamed one has the empty name.
#[derive(Default)]
pub(super) struct Statements {
    by_name: FxHashMap<String, Arc<PreparedStatement>>,
    bytes: usize,
}

fn unknown(name: &str) -> Error {
    Error::new(
        SqlState("26000"),
        format!("prepared statement \"{name}\" does not exist"),
    )
}

impl Session {
    /// Prepares a statement. An OID of 0, or none, leaves the type of a parameter to the statement.
    pub fn prepare(
        &mut self,
        name: &str,
        text: String,
        oids: &[u32],
        host: &dyn Host,
    ) -> Result<()> {
        let declared = |oid: &u32| match *oid {
            0 => Ok(Type::Unknown),
            FIRST_USER_OID.. => Ok(self.objects(host)?.type_with(*oid).unwrap_or(Type::Unknown)),
            oid => Type::with_oid(oid).ok_or_else(|| {
                Error::unsupported(format!("a parameter whose type has the OID {oid}"))
            }),
        };
        let types = oids.iter().map(declared).collect::<Result<_>>()?;
        self.add_statement(name, text, types, host)?;
        self.list_statement(name, None)
    }

    /// Shows a new statement in `pg_prepared_statements`. `command` is the `PREPARE` that has made it.
    pub(super) fn list_statement(&self, name: &str, command: Option<&str>) -> Result<()> {
        if !name.is_empty() {
            let statement = self.statement(name)?;
            let text = command.unwrap_or(&statement.text);
            let listed = ListedStatement {
                text: aurora_datum::truncated(text, ListedStatement::BYTES_MAX).to_owned(),
                parameters: statement.described_parameters(),
                results: (statement.columns.as_ref())
                    .map(|all| all.iter().map(|of| of.ty).collect()),
                prepared_us: self.database.now_us()?,
                is_from_sql: command.is_some(),
            };
            self.state.prepared.lock().insert(name.to_owned(), listed);
        }
        Ok(())
    }

    /// The types that `PREPARE` lists.
    pub(super) fn written_types(
        &self,
        written: &[ast::DataType],
        host: &dyn Host,
    ) -> Result<Vec<Type>> {
        let defined = |parts: &[String]| {
            let objects = self.objects(host)?;
            let found = objects.find_type(&self.settings.path, parts)?;
            Ok(found.and_then(|object| object.type_called(parts)))
        };
        written
            .iter()
            .map(|ty| Ok(type_of(ty, &defined)?.0))
            .collect()
    }

    /// The objects that the session sees, with those that its transaction has made.
    fn objects(&self, host: &dyn Host) -> Result<Arc<Objects>> {
        let (db, waiter) = (&self.source().db, Via(host));
        db.catch_up(waiter).or_sql()?;
        Ok(EngineCatalog::seen_by(db, self.begun(), waiter)?
            .objects()?
            .0)
    }

    /// The prepared statement with this name.
    pub fn statement(&self, name: &str) -> Result<&Arc<PreparedStatement>> {
        self.statements
            .by_name
            .get(name)
            .ok_or_else(|| unknown(name))
    }

    /// Removes a prepared statement. Returns false if there is none with this name.
    pub fn close_statement(&mut self, name: &str) -> bool {
        if !name.is_empty() {
            self.state.prepared.lock().remove(name);
        }
        let removed = self.statements.by_name.remove(name);
        removed
            .map(|statement| self.statements.bytes -= statement.bytes(name))
            .is_some()
    }

    pub(super) fn deallocate(&mut self, name: Option<&str>) -> Result<&'static str> {
        match name {
            Some(name) => self
                .close_statement(name)
                .then_some("DEALLOCATE")
                .ok_or_else(|| unknown(name)),
            None => {
                self.state.prepared.lock().clear();
                let unnamed = self.statements.by_name.remove_entry("");
                let bytes = unnamed
                    .as_ref()
                    .map_or(0, |(name, statement)| statement.bytes(name));
                self.statements = Statements {
                    by_name: unnamed.into_iter().collect(),
                    bytes,
                };
                Ok("DEALLOCATE ALL")
            }
        }
    }

    pub(super) fn add_statement(
        &mut self,
        name: &str,
        text: String,
        mut types: Vec<Type>,
        host: &dyn Host,
    ) -> Result<()> {
        if name.is_empty() {
            self.close_statement(name);
        } else if self.statements.by_name.contains_key(name) {
            return fail(
                SqlState("42P05"),
                format!("prepared statement \"{name}\" already exists"),
            );
        }
        let is_prepare = text
            .trim_start()
            .get(..7)
            .is_some_and(|word| word.eq_ignore_ascii_case("prepare"));
        let used = if is_prepare {
            0
        } else {
            highest_placeholder(&text).min(PARAMETERS_MAX)
        };
        types.resize(types.len().max(used), Type::Unknown);
        let nulls: Vec<_> = types[..used].iter().copied().map(Parameter::null).collect();
        let mut statement = self.describe(Request::new(&text, &nulls, host))?;
        if let Some((state, message)) = statement.inferred.fault.take() {
            return fail(state, message);
        }
        let unused = types[used..]
            .iter()
            .map(|&ty| if ty == Type::Unknown { Type::Text } else { ty });
        statement.parameters.extend(unused);
        (statement.text, statement.used) = (text, used);
        self.keep_statement(name, statement)
    }

    /// The name is not in use.
    pub(super) fn keep_statement(
        &mut self,
        name: &str,
        statement: PreparedStatement,
    ) -> Result<()> {
        let bytes = self.statements.bytes + statement.bytes(name);
        if bytes > BYTES_MAX {
            let message = "the session's prepared statements exceed 64 MiB; deallocate some";
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).mysql(1461));
        }
        if !name.is_empty() {
            aurora_memory::check_holder(bytes, &|| false)?;
        }
        self.statements.bytes = bytes;
        self.statements
            .by_name
            .insert(name.to_owned(), Arc::new(statement));
        Ok(())
    }

    /// The types of a statement's parameters and columns. The statement does not run.
    pub(super) fn describe(&mut self, request: Request<'_>) -> Result<PreparedStatement> {
        self.timed(request).watch(|| self.describe_command(request))
    }

    /// A plan for a statement that does not run yet.
    pub(super) fn plan_ahead(&mut self, request: Request<'_>, data: Data) -> Result<Arc<Prepared>> {
        let source = self.source().clone();
        let txn = match self.is_in_block() {
            true => self.transaction(request.host)?.0,
            false => source.begin(request.host, &self.settings, true)?,
        };
        let context = source.context(&self.settings, None)?;
        Ok(source
            .valid_plan(request, data, &txn, &context, &self.settings.path, false)?
            .0)
    }

    fn describe_command(&mut self, request: Request<'_>) -> Result<PreparedStatement> {
        let mut statement = PreparedStatement::default();
        let text = &self
            .database
            .with_short_names(request, self.begun(), &self.settings)?;
        let request = Request { text, ..request };
        match self.admit(request)? {
            Command::Data(data) => {
                let prepared = self.plan_ahead(request.to_describe(), data)?;
                (statement.parameters, statement.columns) =
                    (prepared.statement.parameters.clone(), prepared.columns());
                statement.inferred = prepared.statement.inferred.clone();
                statement.writes_on_demand =
                    prepared.may_write() && prepared.runs_on_demand(Reading::InParts);
                statement.is_change = matches!(prepared.statement.action, Action::Change(_))
                    || !prepared.statement.changes.is_empty();
            }
            Command::Control(Control::Show(name)) => {
                statement.columns = show(&name, &self.settings, (&self.database, request.host))?
                    .columns()
                    .map(<[_]>::to_vec);
            }
            Command::Control(Control::Named(Named::Declare { query, .. })) => {
                statement.parameters = self
                    .describe(Request {
                        text: &query,
                        ..request
                    })?
                    .parameters;
            }
            Command::Control(Control::Named(Named::Fetch {
                name,
                is_move: false,
                ..
            })) => {
                statement
                    .columns
                    .clone_from(&self.portal(&name)?.statement.columns);
            }
            Command::Control(Control::Named(Named::Execute { explain, name, .. })) => {
                statement.is_execute = true;
                statement
                    .columns
                    .clone_from(&self.statement(&name)?.columns);
                if let Some(explain) = explain {
                    // The options alone decide the column.
                    let text = explain + "VALUES (1)";
                    statement.columns = self
                        .describe(Request::new(&text, &[], request.host))?
                        .columns;
                }
            }
            Command::SchemaChange(SchemaChange::Table(tree)) => {
                let options = tree.with(explain::options_of)?;
                statement.columns = options.map(|of| vec![explain::column(of, request.dialect)]);
                statement.parameters = tree.with(|tree| {
                    tree.query()
                        .filter(|_| !request.parameters.is_empty())
                        .map_or(Ok(Vec::new()), |query| self.parameters_of(request, query))
                })?;
            }
            Command::SchemaChange(change) => {
                (statement.is_copy, statement.runs_alone) =
                    (change.is_copy(), change.runs_alone().is_some())
            }
            Command::Control(Control::DiscardAll) => statement.runs_alone = true,
            Command::Empty | Command::Control(_) => {}
        }
        Ok(statement)
    }

    /// The types of the parameters of a query within a schema change.
    fn parameters_of(&self, request: Request<'_>, query: &ast::Statement) -> Result<Vec<Type>> {
        let (db, waiter) = (&self.source().db, Via(request.host));
        db.catch_up(waiter).or_sql()?;
        let catalog = EngineCatalog::seen_by(db, self.begun(), waiter)?;
        let mut names = Namespace::new(&catalog, &self.settings.path)?;
        names.host_functions = Some(&self.database.host_functions);
        names.host_tables = Some(&self.database.host_functions.tables);
        let types = Vec::from_iter(request.types());
        let statement = bind(request.text, query, &names, &types)?;
        Ok(statement.parameters.clone())
    }

    /// Runs `EXECUTE`, or with the text of an `EXPLAIN` and its options explains it.
    pub(super) fn execute_statement(
        &mut self,
        request: Request<'_>,
        name: &str,
        arguments: Option<&str>,
        explain: Option<String>,
    ) -> Result<Outcome> {
        let statement = self.statement(name)?.clone();
        // Two of these could name each other.
        if statement.is_execute {
            return Err(Error::unsupported(
                "EXECUTE of a statement that is itself an EXECUTE",
            ));
        }
        let mut parameters = match arguments {
            Some(arguments) => {
                self.arguments(&statement, Request::new(arguments, &[], request.host))?
            }
            None => statement
                .check_count(0, SqlState::SYNTAX_ERROR)
                .map(|()| Vec::new())?,
        };
        parameters.truncate(statement.used);
        let explained = explain.map(|explain| explain + &statement.text);
        let mut outcome = self.dispatch(Request {
            text: explained.as_ref().unwrap_or(&statement.text),
            parameters: &parameters,
            embedding: None,
            ..request
        })?;
        outcome.executed = explained.is_none().then_some(statement);
        Ok(outcome)
    }

    fn arguments(
        &mut self,
        statement: &PreparedStatement,
        values: Request<'_>,
    ) -> Result<Vec<Parameter>> {
        let outcome = self.dispatch(values)?;
        let (Some(row), Some(columns), 1) = (outcome.row(0)?, outcome.columns(), outcome.fetched())
        else {
            return fail(
                SqlState::SYNTAX_ERROR,
                "EXECUTE takes one list of arguments",
            );
        };
        statement.check_count(row.len(), SqlState::SYNTAX_ERROR)?;
        let mut context = outcome.context().clone();
        // The arguments have been decoded with the statement.
        context.styles.encoding = Encoding::UTF8;
        let context = &context;
        let convert = |(index, (value, column)): (usize, (&Datum, &OutputColumn))| match statement
            .parameters[index]
        {
            // A literal has become text.
            ty if column.ty == Type::Text
                || ty.is_defined()
                || statement.oid_type(index).is_some() =>
            {
                statement.read(
                    index,
                    value.to_text(context).as_deref().map(str::as_bytes),
                    false,
                    context,
                )
            }
            ty if coercion(column.ty, ty).is_some_and(|needed| needed <= Coercion::Assignment) => {
                Ok(Parameter {
                    value: cast(context, value.clone(), column.ty, ty)?,
                    ty,
                })
            }
            ty => fail(
                SqlState::DATATYPE_MISMATCH,
                format!(
                    "parameter ${} must have type {ty}, not {}",
                    index + 1,
                    column.ty
                ),
            ),
        };
        row.iter().zip(columns).enumerate().map(convert).collect()
    }
}
