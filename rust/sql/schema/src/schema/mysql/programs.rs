//! The statements on stored functions and procedures. As in MySQL, nothing that a body names is kept from changing.

use std::sync::Arc;

use aurora_datum::{Declared, Error, Result, Type, Volatility};
use aurora_sql_catalog::error::{OrSql, mysql_code};
use aurora_sql_catalog::mysql::no_target;
use aurora_sql_catalog::routines::{StoredProgram, no_program};
use aurora_sql_catalog::{
    EVERYONE, FullName, Guarded, Language, Object, ObjectBody, Parameter, Rights, Routine,
    RoutineKind, USER, internal_name,
};
use aurora_sql_syntax::Securable;
use aurora_sql_syntax::mysql::ddl::ColumnDefinition;
use aurora_sql_syntax::mysql::ddl::programs::{
    Characteristics, NewProgram, ProgramAction, ProgramKind, ProgramStatement,
};
use aurora_sql_syntax::program::Program;
use aurora_sql_syntax::program::mysql::check_mysql_statements;
use aurora_sql_system::settings::SystemVariable;

use super::fault;
use super::grants::routine_scope;
use crate::schema::Ddl;
use crate::schema::objects::Item;

impl Ddl<'_> {
    pub(super) fn run_on_program(&self, statement: &ProgramStatement) -> Result<()> {
        let (kind, action) = (statement.kind, &statement.action);
        let name = self.full_name(&statement.name)?;
        let objects = self.newest_objects()?;
        if let Some(schema) = objects.named(&name.sibling("")) {
            self.share_object(schema)?;
            // Two sessions must not both find a name free.
            self.edit()
                .lock(&format!("{}.programs", internal_name(schema.oid)))
                .or_sql()?;
        } else if matches!(action, ProgramAction::Create(_)) {
            return Err(no_target(&objects, &name));
        }
        let objects = self.newest_objects()?;
        if kind == ProgramKind::Trigger {
            return self.run_on_mysql_trigger(statement, &name);
        }
        match (action, objects.stored_program(kind, &name)) {
            (ProgramAction::Create(new), _) => {
                self.require_mysql(
                    &self.container(&FullName::new(&name.database, "", ""))?,
                    "CREATE ROUTINE",
                )?;
                match objects.stored_routines(kind, &name).is_empty() {
                    true => self.create_program(kind, &name, new),
                    false => self.unless_optional(
                        statement.is_optional,
                        1304,
                        format!("{} {} already exists", kind.keyword(), name.name),
                    ),
                }
            }
            (_, None) => self.absent_program(statement, &name),
            (ProgramAction::Alter(given), Some(old)) => {
                self.store_characteristics(&*self.lock_program(&old)?, given)
            }
            (ProgramAction::Drop, Some(old)) => {
                let item = Item::Object(self.lock_program(&old)?.oid);
                self.in_database(&name.database, |ddl| ddl.drop_items(&[item], false))?;
                self.revoke_from_all(&routine_scope(kind, &name))
            }
        }
    }

    pub(super) fn absent_program(
        &self,
        statement: &ProgramStatement,
        name: &FullName,
    ) -> Result<()> {
        let error = no_program(statement.kind, name);
        if !statement.is_optional {
            return Err(error);
        }
        self.settings.note(mysql_code(&error).0, error.to_string());
        Ok(())
    }

    fn lock_program(&self, object: &Arc<Object>) -> Result<Arc<Object>> {
        self.require_mysql(&Guarded::Object(object.clone()), "ALTER ROUTINE")
            .map_err(|error| error.mysql(1370))?;
        self.edit().lock(&internal_name(object.oid)).or_sql()?;
        self.share_object(object)
    }

    fn create_program(&self, kind: ProgramKind, name: &FullName, new: &NewProgram) -> Result<()> {
        let (routine, _) = self.program_routine(kind, name, new)?;
        let defaults = Rights::defined_by(routine.mysql.as_ref().map_or(USER, |of| &of.definer));
        // Unlike in PostgreSQL, nobody else may call it without a grant.
        let grants = defaults
            .all(Securable::Function)
            .filter(|grant| grant.grantee != EVERYONE)
            .collect();
        let name = name.sibling(&name.name.to_lowercase());
        self.grant_to_creator(&routine_scope(kind, &name))?;
        let body = ObjectBody::Routine(Arc::new(routine));
        let object = Object {
            rights: Rights {
                grants: Some(grants),
                ..defaults
            },
            ..Object::new(self.new_oid(&name)?, name, body)
        };
        self.store_characteristics(&object, &new.characteristics)
    }

    fn store_characteristics(&self, object: &Object, given: &Characteristics) -> Result<()> {
        let (definer, mut object) = (self.objects()?.runs_as(object), object.clone());
        object.comment = given
            .comment
            .clone()
            .or(object.comment)
            .filter(|text| !text.is_empty());
        if let ObjectBody::Routine(routine) = &mut object.body {
            let routine = Arc::make_mut(routine);
            if given.is_security_definer == Some(true)
                && !routine.is_security_definer
                && !self.authority()?.has_privileges_of(definer)
            {
                return fault(
                    1227,
                    "Access denied; only its definer can make a routine run as its definer",
                );
            }
            routine.is_security_definer = given
                .is_security_definer
                .unwrap_or(routine.is_security_definer);
            if let Some(stored) = &mut routine.mysql {
                stored.data_access = given
                    .data_access
                    .as_ref()
                    .unwrap_or(&stored.data_access)
                    .clone();
                stored.altered_us = self.context.statement_us;
            }
        }
        self.store(&object)
    }

    /// Checks a new program, and resolves its types.
    pub(super) fn program_routine(
        &self,
        kind: ProgramKind,
        name: &FullName,
        new: &NewProgram,
    ) -> Result<(Routine, Program)> {
        self.allow_format_14()?;
        let collation = self.objects()?.collation_of(&name.database);
        let is_procedure = kind == ProgramKind::Procedure;
        let column = |def: &ColumnDefinition| self.mysql_column(def, None, collation);
        let variable = |name| self.settings.show_mysql(SystemVariable::named(name)?);
        let mut routine = Routine::new(
            if is_procedure {
                RoutineKind::Procedure
            } else {
                RoutineKind::Function
            },
            Language::MySql,
            new.body.clone(),
        );
        for (mode, def) in &new.parameters {
            routine.parameters.push(Parameter {
                name: def.name.clone(),
                mode: *mode,
                ty: Declared::Exact(column(def)?.sql.ty),
                default: None,
            });
        }
        routine.is_security_definer = true;
        routine.result = match &new.result {
            Some(def) => Declared::Exact(column(def)?.sql.ty),
            None if !is_procedure => Declared::Trigger,
            None if routine.outputs().count() > 0 => Declared::Exact(Type::Record),
            None => Declared::Void,
        };
        let definer = self.definer(new.definer.as_ref())?;
        routine.mysql = Some(Box::new(StoredProgram {
            name: name.name.clone(),
            definer,
            parameter_text: new.parameter_text.clone(),
            types: Vec::new(),
            trigger: new.trigger.as_ref().map(|of| (of.timing, of.event)),
            calls: Vec::new(),
            is_deterministic: new.characteristics.is_deterministic == Some(true),
            data_access: "CONTAINS SQL".to_owned(),
            sql_mode: variable("sql_mode")?,
            connection_collation: variable("collation_connection")?,
            database_collation: collation.name().to_owned(),
            created_us: self.context.statement_us,
            altered_us: self.context.statement_us,
        }));
        let program = routine
            .program(&name.name, None)
            .map_err(Error::without_position)?;
        check_mysql_statements(&program, is_procedure)?;
        if let (Some(stored), Some(body)) = (&mut routine.mysql, &program.mysql) {
            for def in new
                .parameters
                .iter()
                .map(|(_, def)| def)
                .chain(&new.result)
                .chain(&body.types)
            {
                stored.types.extend(column(def)?.declared());
            }
            // The optimizer may then compute a call once, and look its value up in an index.
            if stored.is_deterministic && !body.has_effects && !is_procedure {
                routine.volatility = Volatility::Stable;
                stored.calls.clone_from(&body.calls);
            }
        }
        Ok((routine, program))
    }
}
