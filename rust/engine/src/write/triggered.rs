//! Hands the foreign key actions on a table with triggers to the caller, which fires the triggers before and after it
//! makes each change. So it does with those that may move a row to another partition, or need a session.

use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::schema::definition::{ReferenceAction, Subject, Timing};
use crate::schema::enforcement::{PARTITION_OF, VARYING};
use crate::schema::table::Table;
use crate::txn::Txn;
use crate::txn::deferred::{ParentChange, TriggeredAction};

/// The outcome of [`crate::Engine::advance_waiting`].
pub enum ActionStep {
    /// The caller may check for an interrupt, and calls again.
    Progress,
    /// The caller makes this change, and calls again.
    Triggered(Box<TriggeredAction>),
    /// The actions that were asked for have ended.
    Done,
}

impl<V: Volume> Engine<V> {
    /// The [`TriggeredAction::target`] of an action that is left to the caller. An applier fires no triggers, because
    /// they have already fired on the source cluster.
    pub(super) fn triggered_target(
        &self,
        txn: &Txn,
        action: &ParentChange,
    ) -> Attempt<Option<Arc<Table>>> {
        if txn.applied.is_some() || action.only_checks() {
            return Ok(None);
        }
        let mut target = action.link.child.clone();
        while let Some(id) = target.definition.annotation(Subject::Table, PARTITION_OF) {
            let id = id.parse::<u64>().ok();
            let mut children = action
                .parent
                .definition
                .referenced
                .iter()
                .map(|name| self.latest_linked_table(txn, &action.parent, name));
            match children
                .find(|child| !matches!(child, Ok(child) if Some(child.stable_id().0) != id))
            {
                Some(child) => target = child?,
                None => break,
            }
        }
        let child = &action.link.child;
        let may_move = target.id != child.id && action.may_break_a_check();
        let needs_sql =
            may_move || action.assigns_unchecked_domain() || action.meets_varying_check();
        Ok((child.has_triggers || target.has_triggers || needs_sql).then_some(target))
    }
}

impl ParentChange {
    fn deletes(&self) -> bool {
        self.new.is_none() && self.action().0 == ReferenceAction::Cascade
    }

    fn assigns_unchecked_domain(&self) -> bool {
        let child = &self.link.child;
        let is_unchecked = |position: &u16| {
            let id = child.schema.columns()[usize::from(*position)].id;
            child.definition.has_unchecked_domain(id)
        };
        !self.deletes()
            && !child.definition.declarations.is_empty()
            && self.link.reference().columns.iter().any(is_unchecked)
    }

    /// Such a check may read the current role, which during an action is the owner of the child.
    fn meets_varying_check(&self) -> bool {
        let child = &self.link.child;
        let is_varying = |name: &str| child.definition.member_annotation(name, VARYING).is_some();
        !self.deletes() && (child.checks.iter()).any(|of| !of.is_implied && is_varying(&of.name))
    }

    /// Whether it assigns a column that a check of the child reads. A partition's bound is such a check.
    fn may_break_a_check(&self) -> bool {
        let is_assigned = |column: &usize| {
            (self.link.reference().columns.iter()).any(|own| usize::from(*own) == *column)
        };
        let mut checks = self.link.child.checks.iter().filter(|of| !of.is_implied);
        !self.deletes() && checks.any(|check| check.condition.columns().iter().any(is_assigned))
    }
}

impl Txn {
    /// The number of foreign key actions that wait for the end of the statement.
    pub fn waiting_actions(&self) -> usize {
        self.deferred.waiting.len()
    }

    /// Turns the waiting actions of one delete, which begin at `first`, into those of an update to `row`. That is for a row
    /// that moves to another partition. `applies` chooses the foreign keys by name.
    pub fn treat_delete_as_update(
        &mut self,
        first: usize,
        row: &[Value],
        applies: &dyn Fn(&str) -> bool,
    ) -> Attempt<()> {
        let mut actions = Vec::new();
        self.deferred.waiting.retain_from(first, &mut |action| {
            actions.push(action.clone());
            Ok(false)
        })?;
        for (mut change, savepoints) in actions {
            let key = &change.link.reference().def;
            if applies(&key.name) {
                let columns = change.parent.referred_columns(key.parent_index.as_deref());
                let new = Vec::from_iter(
                    columns
                        .iter()
                        .flatten()
                        .map(|at| row[usize::from(*at)].clone()),
                );
                change.new = Some(new);
            }
            self.deferred.waiting.push_back((change, savepoints));
        }
        Ok(())
    }

    /// Whether a constraint of the table with this stable id is deferred to the commit at present.
    pub fn defers(&self, table: ObjectId, constraint: &str, timing: Timing) -> bool {
        self.deferred.defers(table, constraint, timing)
    }

    pub(super) fn hand_over(
        &mut self,
        action: &ParentChange,
        target: &Arc<Table>,
        key: Option<&[u8]>,
        assignments: Option<Vec<(u16, Value)>>,
    ) {
        let (child, key) = (Arc::clone(&action.link.child), key.map(KeyBuf::from));
        self.deferred.triggered = Some(Box::new(TriggeredAction {
            child,
            target: target.clone(),
            key,
            assignments,
        }));
    }

    /// Reports an action that has found no rows, which still fires statement triggers.
    pub(super) fn hand_over_empty(&mut self, action: &ParentChange, target: &Arc<Table>) {
        let deletes = action.deletes();
        let columns = action
            .link
            .reference()
            .columns
            .iter()
            .map(|column| (*column, Value::Null));
        self.hand_over(action, target, None, (!deletes).then(|| columns.collect()));
    }

    /// Fails if an action was left to a caller that cannot fire triggers.
    pub(super) fn check_none_handed_over(&mut self) -> Result<(), EngineError> {
        self.deferred
            .triggered
            .take()
            .map_or(Ok(()), |action| Err(action.refusal()))
    }
}

impl TriggeredAction {
    pub(super) fn refusal(&self) -> EngineError {
        EngineError::NeedsTriggers {
            table: self.child.name.clone(),
        }
    }
}
