//! Runs the function of a check, an index or a generated column.
//!
//! The engine computes those in the middle of a write, for any interface. So the function has no session and no tables,
//! and can name only the objects that are stored with it.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use aurora_datum::{Datum, Error, Result, Volatility};
use aurora_engine::{Table, TableList};
use aurora_session::{Database, Via};
use aurora_sql_binder::{Namespace, bind_named};
use aurora_sql_catalog::{Catalog, EVERYONE, Objects, SqlTable, USER, User};
use aurora_sql_execute::{
    Evaluator, Execution, Invocation, Returned, RowFile, check_routine_depth,
};
use aurora_sql_plan::Statement;
use aurora_sql_planner::{SampleCache, Statistics, Values, optimize};
use aurora_sql_syntax::{Dialect, Direction, Parsed, first_word, with_large_stack};
use aurora_sql_system::client::Notice;
use aurora_sql_system::settings::Settings;

use super::backend::not_volatile;
use super::instances::{Kept, KeptInstances};
use crate::interpreter::{self, Answer, Backend, CursorUse, Embedded, Instance, Origin, Wanted};

/// Each statement in a recursion adds to the chain of checks for an interrupt, which must fit on the stack.
const STATEMENT_DEPTH_MAX: usize = 200;

/// The most plans that an instance keeps.
const PLANS_MAX: usize = 64;

static INSTANCES: LazyLock<KeptInstances> = LazyLock::new(KeptInstances::default);

fn unavailable<T>(what: &str) -> Result<T> {
    Err(Error::unsupported(format_args!(
        "{what} in the function of a check, an index or a generated column"
    )))
}

pub(super) struct WithoutTables<'a>(pub &'a Arc<Objects>);

impl Catalog for WithoutTables<'_> {
    fn table(&self, _: &str) -> Result<Option<Arc<SqlTable>>> {
        unavailable("a table")
    }

    fn table_list(&self) -> Result<TableList> {
        unavailable("a table")
    }

    fn cluster(&self) -> Result<&Database> {
        unavailable("the catalog")
    }

    fn objects_in(&self, _: &str) -> Result<(Arc<Objects>, Option<Arc<Table>>)> {
        Ok((self.0.clone(), None))
    }
}

struct Detached<'a> {
    invocation: Invocation<'a>,
    catalog: WithoutTables<'a>,
    kept: &'a Kept,
}

/// The settings of an immutable function. No catalog can tell the rights of its user here, so it has none.
fn without_rights(name: Cow<'static, str>) -> Arc<Settings> {
    let user = User {
        oid: EVERYONE,
        name,
        active_roles: None,
    };
    let mut settings = Settings::default();
    let identity = &mut settings.identity;
    (identity.login, identity.session) = (user.clone(), user);
    settings.shows_superuser = false;
    Arc::new(settings)
}

/// The name of the role that the function of an index runs as, and so all that it calls.
fn index_owner(invocation: Invocation<'_>) -> Option<&str> {
    let caller = invocation.settings.identity.current();
    let inherited = (caller.oid == EVERYONE && caller.name != USER).then_some(&*caller.name);
    (invocation.call.object.rights.definer.as_deref()).or(inherited)
}

pub(super) fn run(invocation: Invocation<'_>, arguments: Vec<Datum>) -> Result<Returned> {
    debug_assert!(
        !aurora_engine::is_blocking_commits(),
        "a user's function runs while other commits wait [24]"
    );
    let call = invocation.call;
    let catalog = WithoutTables(
        call.embedded
            .as_ref()
            .ok_or_else(|| invocation.misplaced())?,
    );
    // An immutable function must give every writer the same result, even if it was wrongly declared so.
    static SETTINGS: LazyLock<Arc<Settings>> = LazyLock::new(|| without_rights(USER.into()));
    let as_owner = index_owner(invocation).map(|name| without_rights(name.to_owned().into()));
    let invocation = Invocation {
        settings: if call.routine().volatility == Volatility::Immutable {
            as_owner.as_ref().unwrap_or(&SETTINGS)
        } else {
            invocation.settings
        },
        ..invocation
    };
    let path = Arc::new(call.object.embedded_path());
    let kept = match INSTANCES.get(call, None, &path) {
        Some(kept) => kept,
        None => {
            let (instance, _) = with_large_stack(|| {
                Instance::new(call, None, &Namespace::new(&catalog, &path)?, &SETTINGS)
            })?;
            let kept = Arc::new(Kept {
                instance,
                path,
                validity: None,
                plans: Default::default(),
            });
            INSTANCES.insert(call, None, &kept);
            kept
        }
    };
    interpreter::run(
        &kept.instance,
        &mut Detached {
            invocation,
            catalog,
            kept: &kept,
        },
        invocation.host,
        None,
        arguments,
    )
}

impl Detached<'_> {
    fn plan(
        &mut self,
        Embedded {
            text,
            names: variables,
            ..
        }: &Embedded<'_>,
    ) -> Result<Arc<Statement>> {
        let (kept, invocation) = (self.kept, self.invocation);
        if let Some((.., plan)) = kept
            .plans
            .lock()
            .iter()
            .find(|(own, names, _)| own == text && names == *variables)
        {
            return Ok(plan.clone());
        }
        let plan = Arc::new(self.bind(&|names| {
            let Parsed::Sql(tree) = Dialect::Postgres.parse(text)? else {
                return Err(not_volatile(&first_word(text).to_ascii_uppercase()));
            };
            let mut statement = bind_named(text, &tree, names, variables)?;
            if statement.procedure.is_some() {
                return unavailable("CALL");
            }
            let statistics = Statistics {
                db: None,
                waiter: Via(invocation.host),
                samples: &SampleCache::default(),
            };
            let values = Values {
                parameters: None,
                context: invocation.context,
            };
            optimize(
                &mut statement,
                statistics,
                values,
                names.path.access_paths,
                None,
            )?;
            Ok(statement)
        })?);
        let mut plans = kept.plans.lock();
        plans.truncate(PLANS_MAX - 1);
        plans.push((text.to_string(), Arc::clone(variables), plan.clone()));
        Ok(plan)
    }
}

impl Backend for Detached<'_> {
    fn settings(&self) -> &Arc<Settings> {
        self.invocation.settings
    }

    fn evaluator(&mut self) -> Result<Evaluator> {
        Ok(Evaluator::new(
            None,
            self.settings().clone(),
            self.invocation.context.clone(),
        ))
    }

    fn has_same_names(&mut self) -> Result<bool> {
        Ok(true)
    }

    fn bind(&mut self, bind: &dyn Fn(&Namespace<'_>) -> Result<Statement>) -> Result<Statement> {
        with_large_stack(|| bind(&Namespace::new(&self.catalog, &self.kept.path)?))
    }

    fn run(&mut self, statement: Embedded<'_>, wanted: Wanted) -> Result<Answer> {
        let (plan, host) = (self.plan(&statement)?, self.invocation.host);
        if plan.needs.routines.is_some() {
            check_routine_depth(STATEMENT_DEPTH_MAX)?;
        }
        let mut execution = Execution::start(
            self.evaluator()?.inputs_for(plan.clone(), statement.values),
            host,
        )?;
        let (mut rows, mut row, mut count) = (
            RowFile::new(None, plan.columns.as_ref().map_or(0, Vec::len)),
            Vec::new(),
            0,
        );
        while wanted != Wanted::First(rows.len()) && execution.fetch(host, 1, &mut row)? == 1 {
            count += 1;
            match wanted {
                Wanted::Count => row.clear(),
                _ => rows.push(row.drain(..))?,
            }
        }
        Ok(Answer {
            origin: Origin::Plan(plan),
            rows,
            count,
            rest: None,
        })
    }

    fn calling(&mut self, compute: &mut dyn FnMut() -> Result<Datum>) -> Result<Datum> {
        compute()
    }

    /// It has no client.
    fn notify(&mut self, _: Notice) -> Result<()> {
        Ok(())
    }

    /// It changes nothing that a savepoint would have to undo.
    fn savepoint(&mut self) -> Result<()> {
        Ok(())
    }

    fn release(&mut self) -> Result<()> {
        Ok(())
    }

    /// A handler must not turn a limit of this place into a result, which an index would then store.
    fn roll_back(&mut self, error: Error) -> Result<Error> {
        if matches!(&error.state().0[..2], "0A" | "53" | "54") {
            Err(error)
        } else {
            Ok(error)
        }
    }

    fn end_transaction(&mut self, _: bool, _: bool) -> Result<()> {
        unavailable("the end of a transaction")
    }

    fn open(&mut self, _: Option<String>, _: Embedded<'_>, _: CursorUse) -> Result<String> {
        unavailable("a cursor")
    }

    fn fetch(&mut self, _: &str, _: Direction, _: Wanted) -> Result<Answer> {
        unavailable("a cursor")
    }

    fn close(&mut self, _: &str) -> Result<()> {
        unavailable("a cursor")
    }
}
