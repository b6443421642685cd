//! `CREATE`, `ALTER` and `DROP SUBSCRIPTION`. They store what is to be followed, and the cluster's owner then follows it.

mod options;
mod source;

use std::sync::Arc;

use aurora_datum::custom::{lsn_text, parse_lsn};
use aurora_datum::{Error, Result, SqlState};
use aurora_engine::LOG_STATE;
use aurora_session::{ReplicationState, StateChanges};
use aurora_sql_catalog::error::{OrSql, already_exists};
use aurora_sql_catalog::predefined::CREATE_SUBSCRIPTION;
use aurora_sql_catalog::subscriptions::{Entry, Progress, Subscription, TableState, TableStates};
use aurora_sql_catalog::{Catalog, Guarded, Object, ObjectBody, missing};
use aurora_sql_execute::logical::check_slot_name;
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::{
    ListChange, ObjectKind, RoleName, SubscriptionAction, SubscriptionStatement,
};

use options::{Options, STORED};
use source::Source;
pub use source::{Connector, SourceLink, SourceRows, install_connector};

use crate::schema::Ddl;

const SUCCESS: SqlState = SqlState("00000");

fn not_ready<T>(message: impl Into<String>) -> Result<T> {
    fail(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
}

/// A subscription as a statement leaves it.
struct Draft {
    name: String,
    owner: u32,
    body: Subscription,
    is_enabled: bool,
    entries: Vec<(Entry, Option<String>)>,
}

impl Ddl<'_> {
    pub(super) fn run_on_subscription(&self, statement: &SubscriptionStatement) -> Result<()> {
        let name = &statement.name;
        // Nothing at the source may change for a statement that cannot commit.
        self.objects_table()?;
        let found = (self.newest_objects()?)
            .subscription(&self.path().database, name)
            .cloned();
        let object = match (&statement.action, found) {
            (
                SubscriptionAction::Create {
                    connection,
                    publications,
                },
                None,
            ) => {
                let body = Subscription::new(name, connection, publications);
                return self.create_subscription(statement, body);
            }
            (SubscriptionAction::Create { .. }, Some(_)) => {
                return already_exists(SqlState::DUPLICATE_OBJECT, "subscription", name);
            }
            (SubscriptionAction::Drop { is_optional: true }, None) => {
                (self.settings).notify_skipped(missing(ObjectKind::Subscription, name));
                return Ok(());
            }
            (_, None) => return Err(missing(ObjectKind::Subscription, name)),
            (_, Some(object)) => object,
        };
        (self.authority()?).require_owner(&Guarded::Object(object.clone()))?;
        let Some(body) = object.as_subscription() else {
            return Ok(());
        };
        let is_drop = matches!(statement.action, SubscriptionAction::Drop { .. });
        if body.mirrored_schema.is_some() && !is_drop && !self.settings.mirrors_source() {
            return not_ready(format!(
                "subscription \"{name}\" belongs to follow-postgres; end it with promote"
            ));
        }
        match &statement.action {
            SubscriptionAction::Drop { .. } => self.drop_subscription(&object, body),
            SubscriptionAction::Comment(text) => self.store(&Object {
                comment: text.clone(),
                ..Object::clone(&object)
            }),
            _ => self.alter_subscription(statement, object.oid),
        }
    }

    /// Replaces the digest of the schema that a subscription mirrors. With `None`, it removes that subscription.
    pub fn store_mirrored_schema(&self, oid: u32, digest: Option<&str>) -> Result<()> {
        let objects = self.newest_objects()?;
        let Some((object, body)) = objects.subscriptions().find(|of| of.0.oid == oid) else {
            return Err(missing(ObjectKind::Subscription, &oid.to_string()));
        };
        match digest {
            None => self.remove(object),
            Some(digest) => {
                let mut body = body.clone();
                body.mirrored_schema = Some(digest.to_owned());
                self.store(&object.with_body(ObjectBody::Subscription(Box::new(body))))
            }
        }
    }

    fn require_no_block(&self, what: &str) -> Result<()> {
        match self.is_alone {
            true => Ok(()),
            false => fail(
                SqlState::ACTIVE_SQL_TRANSACTION,
                format!("{what} cannot run inside a transaction block"),
            ),
        }
    }

    /// Refuses to drop a database whose subscription would leave its slot behind.
    pub(in crate::schema) fn check_not_subscribing(&self, database: &str) -> Result<()> {
        let objects = self.objects()?;
        let found = objects
            .subscriptions()
            .find(|of| of.0.name.database == database);
        found.map_or(Ok(()), |(object, _)| {
            let message = format!(
                "database \"{database}\" is used by an active logical replication subscription"
            );
            let hint = format!("drop subscription \"{}\" first", object.name.name);
            Err(Error::new(SqlState::OBJECT_IN_USE, message).with_hint(hint))
        })
    }

    /// Runs a call that takes its interrupts as a function.
    fn replicating<T: Send>(
        &self,
        call: impl FnOnce(&dyn Fn() -> bool) -> aurora_session::Result<T> + Send,
    ) -> Result<T> {
        aurora_session::block(self.waiter, call).or_sql()
    }

    /// The state of replication, which is created if need be.
    fn replication_state(&self) -> Result<ReplicationState> {
        let (db, exists) = (self.db(), self.catalog()?.table(LOG_STATE)?.is_some());
        self.replicating(|interrupt| {
            if !exists {
                db.update_replication_state(&Vec::new(), &Vec::new(), interrupt)?;
            }
            db.replication_state(interrupt)
        })
    }

    fn check_subscription(&self, draft: &Draft, options: Options<'_>) -> Result<()> {
        if options.flag("password_required")? == Some(false) {
            self.require_superuser("password_required = false")?;
        }
        draft.body.slot.as_deref().map_or(Ok(()), check_slot_name)
    }

    fn source_of(&self, draft: &Draft) -> Result<Source<'_>> {
        let is_of_superuser = self.objects()?.is_superuser(draft.owner);
        let info = draft.body.source(&draft.name, is_of_superuser)?;
        Source::connect(&info, self.waiter.0).map_err(|error| {
            error.within(format_args!(
                "subscription \"{}\" could not connect to the publisher",
                draft.name
            ))
        })
    }

    /// The published tables, with the states that they have among the `known` ones.
    fn subscribed_tables(
        &self,
        source: &mut Source<'_>,
        publications: &[String],
        (known, copies): (&TableStates, bool),
    ) -> Result<TableStates> {
        for name in source.missing_publications(publications)? {
            let message = format!("publication \"{name}\" does not exist on the publisher");
            (self.settings).notify("WARNING", SqlState::UNDEFINED_OBJECT, message);
        }
        let first = match copies {
            true => TableState::Uncopied,
            false => TableState::From(0),
        };
        let (catalog, mut states) = (self.catalog()?, TableStates::default());
        for [schema, name] in source.tables(publications)? {
            let stored = self.path().name(&schema, &name).stored();
            let Some(table) = catalog.table(&stored)? else {
                let message = format!("relation \"{schema}.{name}\" does not exist");
                return Err(Error::new(SqlState::UNDEFINED_TABLE, message)
                    .with_hint("create the published tables here first"));
            };
            aurora_sql_catalog::materialized::refuse_materialized(table.table(), "change")?;
            let id = table.table().stable_id().0;
            (states.0).insert(id, known.0.get(&id).copied().unwrap_or(first));
        }
        Ok(states)
    }

    /// Stores the entries, ends the applier that runs with the old ones, and has a new one started.
    fn store_entries(&self, oid: u32, draft: &Draft, mut changes: StateChanges) -> Result<()> {
        let run = format!(
            "{} {}",
            self.context.statement_us,
            self.txn.id().unwrap_or(0)
        );
        let own = [
            (Entry::Run, draft.is_enabled.then_some(run)),
            (Entry::Process, None),
        ];
        let errors = [Entry::LinkError, Entry::ApplyError].map(|entry| (entry, None));
        let errors = errors.iter().filter(|_| draft.is_enabled);
        for (entry, text) in own.iter().chain(errors).chain(&draft.entries) {
            let name = entry.name(oid);
            changes.retain(|(other, _)| *other != name);
            changes.push((name, text.clone()));
        }
        let txn = self.txn;
        self.replicating(|interrupt| txn.update_state(&Vec::new(), &changes, interrupt))?;
        let all = self.settings.activities.as_ref();
        if let Some(wake) = all.and_then(|all| all.on_subscription.get()) {
            (wake.0)();
        }
        Ok(())
    }

    fn create_subscription(
        &self,
        statement: &SubscriptionStatement,
        mut body: Subscription,
    ) -> Result<()> {
        let own = "connect enabled create_slot copy_data";
        let options = Options::among(&statement.options, &[STORED, own])?;
        options.apply(&mut body)?;
        let connects = options.flag("connect")?.unwrap_or(true);
        let offline = (!connects).then_some("connect = false");
        let copies = options.flag_unless("copy_data", offline)?;
        for name in ["enabled", "create_slot"] {
            let without_slot = body.slot.is_none().then_some("slot_name = NONE");
            options.flag_unless(name, offline.or(without_slot))?;
            if connects && body.slot.is_none() && options.flag(name)?.is_none() {
                return syntax_error(format!(
                    "subscription with slot_name = NONE must also set {name} = false"
                ));
            }
        }
        let creates_slot = options.flag_unless("create_slot", offline)?;
        if creates_slot {
            self.require_no_block("CREATE SUBSCRIPTION ... WITH (create_slot = true)")?;
        }
        let authority = self.authority()?;
        if !authority.is_superuser && !authority.has_privileges_of(CREATE_SUBSCRIPTION) {
            let message = "permission denied to create subscription";
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
                .with_hint("it needs the privileges of pg_create_subscription"));
        }
        let database = self.path().name("", "");
        self.require_create(&database)?;
        self.container(&database)?;
        let mut draft = Draft {
            name: statement.name.clone(),
            owner: authority.role,
            is_enabled: options.flag_unless("enabled", offline)?,
            entries: Vec::new(),
            body,
        };
        self.check_subscription(&draft, options)?;
        draft.body.source(&draft.name, authority.is_superuser)?;
        self.allow_format_17()?;
        let state = &self.replication_state()?;
        let home = Progress { state, oid: 0 }.identity().map(str::to_owned);
        draft.entries.push((Entry::Home, home));
        let mut oid = 0;
        self.create_object(self.path().name("", &draft.name), |new| {
            oid = new;
            Ok(ObjectBody::Subscription(Box::new(draft.body.clone())))
        })?;
        // A backtrack may have left the entries of another subscription with this OID.
        let cleared = Vec::from_iter(Entry::all_names(oid).map(|name| (name, None)));
        if !connects {
            let message = "subscription was created, but is not connected";
            self.settings.notify("WARNING", SqlState("01000"), message);
            return self.store_entries(oid, &draft, cleared);
        }
        let (mut source, body) = (self.source_of(&draft)?, &draft.body);
        let known = (&TableStates::default(), copies);
        let tables = self.subscribed_tables(&mut source, &body.publications, known)?;
        draft.entries.push((Entry::Tables, Some(tables.text())));
        let Some(slot) = body.slot.as_deref().filter(|_| creates_slot) else {
            return self.store_entries(oid, &draft, cleared);
        };
        let start = source.create_slot(slot, body.failover)?;
        draft.entries.push((Entry::Position, Some(lsn_text(start))));
        if let Err(error) = self.store_entries(oid, &draft, cleared) {
            // The first error says more.
            let _ = source.drop_slot(slot);
            return Err(error);
        }
        let message = format!("created replication slot \"{slot}\" on publisher");
        self.settings.notify("NOTICE", SUCCESS, message);
        Ok(())
    }

    fn alter_subscription(&self, statement: &SubscriptionStatement, oid: u32) -> Result<()> {
        use SubscriptionAction as Action;
        let (txn, names) = (self.txn, Vec::from_iter(Entry::all_names(oid)));
        let mut state = self.replication_state()?;
        // The lock keeps a copy that ends now from being undone, and shows this transaction's earlier statements.
        state.retain(|name, _| !name.starts_with("subscription "));
        state.extend(self.replicating(|interrupt| txn.lock_entries(&names, interrupt))?);
        // The lock's last holder may have changed the definition.
        let objects = self.newest_objects()?;
        let Some((object, body)) = objects.subscriptions().find(|of| of.0.oid == oid) else {
            return Err(missing(ObjectKind::Subscription, &statement.name));
        };
        (self.authority()?).require_owner(&Guarded::Object(object.clone()))?;
        if !body.password_required {
            self.require_superuser("a subscription with password_required = false")?;
        }
        let progress = Progress { state: &state, oid };
        let mut draft = Draft {
            name: object.name.name.clone(),
            owner: object.rights.owner,
            body: body.clone(),
            is_enabled: progress.is_enabled(),
            entries: Vec::new(),
        };
        let given = &statement.options;
        match &statement.action {
            Action::Rename(name) => {
                self.require_create(&self.path().name("", ""))?;
                if (self.objects()?.subscription(&self.path().database, name)).is_some() {
                    return already_exists(SqlState::DUPLICATE_OBJECT, "subscription", name);
                }
                draft.name.clone_from(name);
            }
            Action::SetOwner(role) => draft.owner = self.subscription_owner(role)?,
            Action::SetConnection(text) => {
                draft.body.connection.clone_from(text);
                (draft.body).source(&draft.name, self.objects()?.is_superuser(draft.owner))?;
            }
            Action::SetEnabled(true) if body.slot.is_none() => {
                return not_ready("cannot enable subscription that does not have a slot name");
            }
            Action::SetEnabled(true) if !progress.is_at_home() => {
                return not_ready(format!(
                    "subscription \"{}\" was copied or backtracked, so its slot may have another reader; \
                     claim a slot with ALTER SUBSCRIPTION ... SET (slot_name = ...)",
                    draft.name
                ));
            }
            Action::SetEnabled(is_enabled) => draft.is_enabled = *is_enabled,
            Action::SetOptions => self.set_subscription_options(
                &mut draft,
                Options::among(given, &[STORED])?,
                progress,
            )?,
            Action::Skip => {
                let text = Options::among(given, &["lsn"])?.text("lsn")?;
                let lsn = skipped_lsn(text.unwrap_or_default(), progress)?;
                draft.entries.push((Entry::Skip, lsn.map(lsn_text)));
            }
            Action::Publications(change, names) => {
                let options = Options::among(given, &["refresh copy_data"])?;
                change_publications(&mut draft, *change, names)?;
                if options.flag("refresh")?.unwrap_or(true) {
                    self.refresh_subscription(&mut draft, options, progress)?;
                }
            }
            Action::Refresh => self.refresh_subscription(
                &mut draft,
                Options::among(given, &["copy_data"])?,
                progress,
            )?,
            Action::Create { .. } | Action::Drop { .. } | Action::Comment(_) => {}
        }
        self.store(&Object {
            name: self.path().name("", &draft.name),
            rights: object.rights.transferred(draft.owner),
            ..object.with_body(ObjectBody::Subscription(Box::new(draft.body.clone())))
        })?;
        self.store_entries(oid, &draft, Vec::new())
    }

    fn subscription_owner(&self, role: &RoleName) -> Result<u32> {
        self.require_create(&self.path().name("", ""))?;
        Ok(self.first_owner(Some(role))?.owner)
    }

    fn set_subscription_options(
        &self,
        draft: &mut Draft,
        options: Options<'_>,
        progress: Progress<'_>,
    ) -> Result<()> {
        options.apply(&mut draft.body)?;
        self.check_subscription(draft, options)?;
        if draft.body.slot.is_none() && draft.is_enabled {
            return not_ready("cannot set slot_name = NONE for enabled subscription");
        }
        let names_slot = options.text("slot_name")?.is_some();
        if names_slot {
            let home = progress.identity().map(str::to_owned);
            draft.entries.push((Entry::Home, home));
        }
        if let Some(failover) = options.flag("failover")? {
            let Some(slot) = &draft.body.slot else {
                return not_ready(
                    "cannot set option \"failover\" for a subscription that does not have a slot name",
                );
            };
            if draft.is_enabled {
                return not_ready("cannot set option \"failover\" for enabled subscription");
            }
            if !names_slot && !progress.owns_slot() {
                return not_ready(
                    "the slot belongs to the cluster that this one was copied from; set slot_name first",
                );
            }
            self.require_no_block("ALTER SUBSCRIPTION ... SET (failover)")?;
            self.source_of(draft)?.set_failover(slot, failover)?;
        }
        Ok(())
    }

    fn refresh_subscription(
        &self,
        draft: &mut Draft,
        options: Options<'_>,
        progress: Progress<'_>,
    ) -> Result<()> {
        if !draft.is_enabled {
            return not_ready(
                "ALTER SUBSCRIPTION with refresh is not allowed for disabled subscriptions",
            );
        }
        self.require_no_block("ALTER SUBSCRIPTION with refresh")?;
        let known = (
            &progress.tables(),
            options.flag("copy_data")?.unwrap_or(true),
        );
        let source = &mut self.source_of(draft)?;
        let tables = self.subscribed_tables(source, &draft.body.publications, known)?;
        draft.entries.push((Entry::Tables, Some(tables.text())));
        Ok(())
    }

    fn drop_subscription(&self, object: &Arc<Object>, body: &Subscription) -> Result<()> {
        if body.slot.is_some() {
            self.require_no_block("DROP SUBSCRIPTION")?;
        }
        let (oid, txn) = (object.oid, self.txn);
        let state = &self.replication_state()?;
        let progress = Progress { state, oid };
        match &body.slot {
            Some(slot) if progress.owns_slot() => {
                self.drop_slot_of(object, body, slot, progress)?
            }
            Some(slot) => {
                let message = format!(
                    "replication slot \"{slot}\" was kept, because it belongs to the cluster that this one was copied from"
                );
                self.settings.notify("NOTICE", SUCCESS, message);
            }
            None => {}
        }
        self.remove(object)?;
        let cleared = Vec::from_iter(Entry::all_names(oid).map(|name| (name, None)));
        self.replicating(|interrupt| txn.update_state(&Vec::new(), &cleared, interrupt))
            .map(drop)
    }

    fn drop_slot_of(
        &self,
        object: &Object,
        body: &Subscription,
        slot: &str,
        progress: Progress<'_>,
    ) -> Result<()> {
        let draft = Draft {
            name: object.name.name.clone(),
            owner: object.rights.owner,
            body: body.clone(),
            is_enabled: false,
            entries: Vec::new(),
        };
        let hint = "to drop it without its slot, first run ALTER SUBSCRIPTION ... DISABLE, and SET (slot_name = NONE)";
        let mut source = self.source_of(&draft).map_err(|of| of.with_hint(hint))?;
        // The applier may be in another process, and gives the slot up only for a change that is committed.
        let (db, run) = (self.db(), Entry::Run.name(object.oid));
        let change = |text: Option<&str>| vec![(run.clone(), text.map(str::to_owned))];
        let (stopped, running) = (change(None), change(progress.get(Entry::Run)));
        self.replicating(|interrupt| {
            db.update_replication_state(&Vec::new(), &stopped, interrupt)
        })?;
        let message = match source.drop_slot(slot) {
            Ok(true) => format!("dropped replication slot \"{slot}\" on publisher"),
            Ok(false) => format!("replication slot \"{slot}\" does not exist on publisher"),
            Err(error) => {
                self.replicating(|_| db.update_replication_state(&stopped, &running, &|| false))?;
                return Err(error);
            }
        };
        self.settings.notify("NOTICE", SUCCESS, message);
        Ok(())
    }
}

fn skipped_lsn(text: &str, progress: Progress<'_>) -> Result<Option<u64>> {
    if text == "none" {
        return Ok(None);
    }
    let message = match (parse_lsn(text), progress.lsn(Entry::Position)) {
        (None, _) => {
            let message = format!("invalid input syntax for type pg_lsn: \"{text}\"");
            return fail(SqlState::INVALID_TEXT_REPRESENTATION, message);
        }
        (Some(0), _) => format!("invalid WAL location (LSN): {text}"),
        (Some(lsn), Some(position)) if lsn < position => format!(
            "skip WAL location (LSN {text}) must be greater than origin LSN {}",
            lsn_text(position)
        ),
        (lsn, _) => return Ok(lsn),
    };
    fail(SqlState::INVALID_PARAMETER_VALUE, message)
}

fn change_publications(draft: &mut Draft, change: ListChange, names: &[String]) -> Result<()> {
    let (own, all) = (&draft.name, &mut draft.body.publications);
    if change == ListChange::Set {
        all.clear();
    }
    for name in names {
        match (all.iter().position(|of| of == name), change) {
            (Some(at), ListChange::Drop) => drop(all.remove(at)),
            (None, ListChange::Drop) => {
                let message = format!("publication \"{name}\" is not in subscription \"{own}\"");
                return fail(SqlState::INVALID_OBJECT_DEFINITION, message);
            }
            (Some(_), _) => {
                let message =
                    format!("publication \"{name}\" is already in subscription \"{own}\"");
                return fail(SqlState::DUPLICATE_OBJECT, message);
            }
            (None, _) => all.push(name.clone()),
        }
    }
    match all.is_empty() {
        true => fail(
            SqlState::INVALID_OBJECT_DEFINITION,
            "cannot drop all the publications from a subscription",
        ),
        false => Ok(()),
    }
}
