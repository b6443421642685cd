//! `CALL` and `DO`.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState, interrupt};
use aurora_sql_catalog::{Language, Object, ObjectBody, Routine, RoutineKind};
use aurora_sql_execute::{Invocation, Returned, Timed, in_routine};
use aurora_sql_plan::RoutineCall;
use aurora_sql_syntax::error::{fail, undefined_object};

use super::backend::{Caller, Entry};
use crate::interpreter::Origin;
use crate::session::connection::Session;
use crate::session::outcome::Outcome;
use crate::session::planning::{Command, Data};
use crate::session::request::{Reading, Request};

impl Session {
    /// The plan of a `CALL` computes the procedure's arguments.
    pub(in crate::session) fn call(&mut self, request: Request<'_>, data: Data) -> Result<Outcome> {
        self.as_caller(request, |session, caller| {
            let query = Request {
                described: None,
                reading: Reading::Whenever,
                ..request
            };
            let computed = session.run_in_transaction(query, Command::Data(data))?;
            session.apply_assignments(request.host)?;
            let arguments = computed.row(0)?.unwrap_or_default().to_vec();
            let procedure = match computed.into_origin() {
                Origin::Plan(statement) => statement.procedure.clone(),
                _ => None,
            };
            let procedure = procedure.ok_or_else(|| Error::unsupported("this form of CALL"))?;
            request.check_columns(procedure.columns.as_deref())?;
            let outputs = match session.run_procedure(&procedure.call, arguments, caller)? {
                Returned::Value(Datum::Record(record)) => record.values.clone(),
                _ if procedure.columns.is_none() => Vec::new(),
                _ => {
                    return fail(
                        SqlState("P0002"),
                        "the last statement of the procedure gave no row for its output parameters",
                    );
                }
            };
            Ok(Outcome::of_call(procedure, outputs, session.context()?))
        })
    }

    pub(in crate::session) fn run_do(
        &mut self,
        request: Request<'_>,
        language: &str,
        body: String,
    ) -> Result<Outcome> {
        match language {
            "plpgsql" => {}
            "sql" | "c" | "internal" => {
                return Err(Error::unsupported(format_args!(
                    "DO in the language {language}"
                )));
            }
            _ => return undefined_object("language", language),
        }
        let routine = Routine::new(RoutineKind::Function, Language::PlPgSql, body);
        let object = Object::new(
            0,
            self.settings.path.name("", "inline_code_block"),
            ObjectBody::Routine(Arc::new(routine)),
        );
        let call = Arc::new(RoutineCall::plain(Arc::new(object)));
        self.as_caller(request, |session, caller| {
            session
                .run_procedure(&call, Vec::new(), caller)
                .map(|_| Outcome::command("DO"))
        })
    }

    /// Does work that runs many statements, in a transaction block and under one timeout.
    fn as_caller(
        &mut self,
        request: Request<'_>,
        work: impl FnOnce(&mut Session, Caller<'_>) -> Result<Outcome>,
    ) -> Result<Outcome> {
        if let Some(outer) = request.embedding {
            return work(
                self,
                Caller {
                    host: request.host,
                    client: outer.client,
                    trigger: None,
                    may_commit: outer.may_commit,
                },
            );
        }
        let timed = self.timed(request);
        let may_commit = self
            .block
            .as_ref()
            .is_none_or(|block| block.is_implicit && block.txn.is_none());
        let caller = Caller {
            host: &timed,
            client: request.client,
            trigger: None,
            may_commit,
        };
        let earlier_us = self.statement_us.replace(self.database.now_us()?);
        let outcome = match self.is_in_block() {
            true => work(self, caller),
            false => self.in_own_block(request.host, |session| work(session, caller)),
        };
        self.statement_us = earlier_us;
        outcome.map_err(|error| timed.explain(error))
    }

    fn run_procedure(
        &mut self,
        call: &Arc<RoutineCall>,
        arguments: Vec<Datum>,
        caller: Caller<'_>,
    ) -> Result<Returned> {
        let host = caller.host;
        if !call.routine().is_security_definer
            && call.routine().settings.is_empty()
            && call.routine().mysql.is_none()
        {
            let run = || {
                in_routine(false, || {
                    self.interpret(call, Entry::Call(arguments), caller)
                })
            };
            return interrupt::watching_only(&|| Timed::starting(host, None).check(), run);
        }
        // Its identity and settings must end with it. So it runs as a function does, and as in PostgreSQL cannot commit.
        let (txn, context) = (self.transaction(host)?.0, self.context()?);
        let value = self.lending(|session| {
            Invocation {
                call,
                trigger: None,
                txn: Some(&txn),
                settings: &session.settings,
                context: &context,
                host,
            }
            .value(arguments)
        });
        value.map(Returned::Value)
    }
}
