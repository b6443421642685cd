//! Lets the rest of a statement see the settings that it has changed, as with `set_config('TimeZone', ...)`.

use std::sync::Arc;
use std::sync::atomic::{AtomicPtr, Ordering};

use aurora_datum::Result;
use aurora_sql_system::client::Assignment;
use aurora_sql_system::settings::Settings;
use parking_lot::Mutex;

use super::Inputs;
use super::env::Env;
use super::expression::invocation::runner_in;

/// The settings that expressions depend on. Any role may try to change them. `current_setting` finds the others itself.
const READ_BY_EXPRESSIONS: [&str; 10] = [
    "bytea_output",
    "datestyle",
    "default_text_search_config",
    "extra_float_digits",
    "intervalstyle",
    "lc_monetary",
    "role",
    "search_path",
    "session_authorization",
    "timezone",
];

/// The inputs of a statement after each change of its settings. Operators may still borrow from the earlier ones.
#[derive(Default)]
pub(super) struct Reassigned {
    latest: AtomicPtr<Inputs>,
    all: Mutex<Vec<Arc<Inputs>>>,
}

impl Reassigned {
    #[inline]
    pub fn latest(&self) -> Option<&Inputs> {
        // SAFETY: the pointer is null, or leads into an `Arc` of `all`, which only grows while `self` is borrowed.
        unsafe { self.latest.load(Ordering::Acquire).as_ref() }
    }

    /// Adds the `present` inputs with other settings.
    pub fn push(&self, present: &Inputs, settings: Arc<Settings>) {
        let mut inputs = present.clone();
        (inputs.context.zone, inputs.context.search) =
            (settings.zone.clone(), settings.search.clone());
        (inputs.context.styles, inputs.settings) = (settings.styles, settings);
        let inputs = Arc::new(inputs);
        self.all.lock().push(inputs.clone());
        self.latest
            .store(Arc::as_ptr(&inputs).cast_mut(), Ordering::Release);
    }
}

impl Env<'_, '_> {
    /// Takes on the changes of settings that wait for the end of the statement.
    pub(super) fn follow_assignments(&mut self) -> Result<()> {
        self.follow_programs();
        let run = self.run;
        let is_new = |call: &&Assignment| {
            READ_BY_EXPRESSIONS.contains(&&*call.name)
                && !run
                    .settings
                    .show(&call.name)
                    .is_ok_and(|shown| shown == call.shown)
        };
        let Some(session) = &run.settings.session else {
            return Ok(());
        };
        let calls = session.assignments.lock();
        let changes = Vec::from_iter(
            calls
                .iter()
                .filter(is_new)
                .map(|call| (call.name.clone(), call.value.clone())),
        );
        drop(calls);
        if changes.is_empty() {
            return Ok(());
        }
        let Some((runner, txn)) = runner_in(&run.settings).zip(run.txn.as_ref()) else {
            return Ok(());
        };
        let mut settings = Settings::clone(&run.settings);
        for (name, value) in changes {
            let value = settings.or_initial(&name, value);
            runner.assign(
                &mut settings,
                (&name, value.as_deref()),
                txn,
                self.waiter.host,
            )?;
        }
        self.go_on_with(settings);
        Ok(())
    }

    /// Takes on the system variables that MySQL's functions and triggers have set.
    pub(super) fn follow_programs(&mut self) {
        let own = &self.run.settings;
        let Some(session) = own.session.as_ref().filter(|_| own.is_mysql()) else {
            return;
        };
        let mut changes = session.mysql.lock().set_by_programs.clone();
        changes.retain(|name, text| own.others.get(*name) != Some(text));
        if changes.is_empty() {
            return;
        }
        let mut settings = Settings::clone(own);
        for (name, text) in changes {
            // The SET itself has reported an invalid value.
            let _ = settings.set_mysql(name, text);
        }
        if settings.others != own.others {
            self.go_on_with(settings);
            self.caches.constants.clear();
            self.caches.lists.clear();
            self.caches.memos.clear();
        }
    }

    fn go_on_with(&mut self, settings: Settings) {
        let run = self.run;
        run.reassigned.push(run, Arc::new(settings));
        self.caches.catalog.directory = None;
    }
}
