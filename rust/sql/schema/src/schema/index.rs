//! CREATE INDEX, and dropping an index.

use aurora_datum::index::Method;
use aurora_datum::{Result, SqlState};
use aurora_engine::{Annotations, IndexKind, IndexSpec, SchemaChange};
use aurora_sql_binder::name_for;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{SqlTable, is_unique_constraint, note, tuning};
use aurora_sql_syntax::error::{fail, undefined_object};
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::tables::is_index_on_only;
use sqlparser::ast;

use super::constraints::Target;
use super::keys::check_not_virtual;
use super::tables::{Tuned, parameter_text};
use super::{Ddl, reject};

impl Ddl<'_> {
    /// With CONCURRENTLY, other sessions write to the table meanwhile.
    pub(super) fn create_index(&self, create: &ast::CreateIndex) -> Result<()> {
        let ast::CreateIndex {
            name,
            table_name: on,
            using,
            columns,
            unique,
            concurrently,
            r#async,
            if_not_exists,
            include,
            nulls_distinct,
            with,
            predicate,
            index_options,
            alter_options,
        } = create;
        reject(&[
            (
                *r#async || !index_options.is_empty() || !alter_options.is_empty(),
                "this option of CREATE INDEX",
            ),
            (
                name.as_ref().is_some_and(|name| name.0.len() > 1),
                "a schema in the name of a new index",
            ),
        ])?;
        let method = self.method_of(using.as_ref())?;
        let parameters = parameter_text(
            Tuned::of_method(method),
            &Vec::from_iter(with.iter().map(parameter)),
        )?;
        check_method(method, *unique, columns.len(), include)?;
        let on = self.table_name(on)?;
        let (table, command) = if *concurrently {
            (self.lock_beside_writers(&on)?, "CREATE INDEX CONCURRENTLY")
        } else {
            aurora_sql_execute::check_not_in_use(&on, "CREATE INDEX")?;
            // An upsert then waits before it is planned, and so finds the index.
            self.step(|engine, txn| match *unique && !txn.has_created(&on) {
                true => engine.announce_table_lock(txn, &on),
                false => Ok(()),
            })?;
            (self.lock_owned(&on)?, "CREATE INDEX")
        };
        if *concurrently && table.table().is_partitioned {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!(
                    "cannot create index on partitioned table \"{}\" concurrently",
                    table.short_name()
                ),
            );
        }
        self.check_no_pending_events(&on, "CREATE INDEX")?;
        let _task = self.settings.begin_task(command, Some(&on));
        if table.columns.iter().any(|of| of.is_virtual) {
            for tree in columns
                .iter()
                .map(|part| &part.column.expr)
                .chain(predicate)
            {
                let (value, _) = self.bind_on_row(tree, &on, &table.columns, false)?;
                check_not_virtual(&table.columns, value.slots(), "an index")?;
            }
            check_not_virtual(
                &table.columns,
                self.positions(&table.columns, include)?,
                "an index",
            )?;
        }
        let target = Target::of(&table, &[]);
        let filter = predicate
            .as_ref()
            .map(|tree| self.index_condition(&target, tree))
            .transpose()?;
        let (mut parts, included) = (Vec::new(), self.included_positions(&target, include)?);
        for written in columns {
            parts.push(self.index_part(&target, written, (method, None), &parts)?);
        }
        let name = name
            .as_ref()
            .map(|name| self.new_short_name(name))
            .transpose()?;
        let mut names = self.names(table.name())?;
        if *if_not_exists && name.as_ref().is_some_and(|name| names.has_relation(name)) {
            return Ok(());
        }
        let labels = columns.iter().map(|part| label(&part.column.expr));
        let labels = numbered(labels.chain(include.iter().map(name_of)));
        let name = names.claim(
            name,
            &labels.iter().map(String::as_str).collect::<Vec<_>>(),
            "idx",
        )?;
        if let Some(tree) = predicate {
            names.note(&name, note::CONDITION, self.stored_text(&target, tree)?);
        }
        target.note_included(&mut names, &name, &included);
        if let Some(text) = parameters.clone() {
            names.note(&name, tuning::OPTIONS, text);
        }
        if method != "btree" {
            names.note(&name, note::METHOD, method.to_owned());
        }
        for (label, text) in parts.iter().flat_map(|part| &part.notes) {
            names.note(&name, label, text.clone());
        }
        let kind = match parts.first().and_then(|part| part.class) {
            None => IndexKind::Ordered,
            Some(class) if class.keys.is_some() => IndexKind::Inverted,
            Some(class) => {
                let options =
                    super::keys::vector_options(class, parts[0].modifier, parameters.as_deref())?;
                self.txn.link_vectors_after_commit(table.name());
                IndexKind::Vector(options)
            }
        };
        if kind != IndexKind::Ordered {
            self.allow_format_14()?;
        }
        let spec = IndexSpec {
            name,
            kind,
            parts: parts
                .into_iter()
                .map(|part| (part.on, part.descending))
                .collect(),
            nulls_equal: *unique && *nulls_distinct == Some(false),
            unique: *unique,
            filter,
            ..IndexSpec::default()
        };
        // Claiming the name of a constraint changes the table, and an online build would not see that.
        if *concurrently && !self.table(&on)?.table().is_draft() {
            return self.create_online(&table, &spec, *if_not_exists, names.notes);
        }
        self.edit().create_index(table.name(), &spec).or_sql()?;
        self.store_notes(table.name(), names)?;
        self.pass_down_members(
            table.table(),
            table.table().is_partitioned && is_index_on_only(self.text)?,
        )
    }

    pub(super) fn method_of(&self, using: Option<&ast::IndexType>) -> Result<&'static str> {
        let name = using.map_or("btree".to_owned(), |name| {
            name.to_string().to_ascii_lowercase()
        });
        let name = name.trim_matches('"');
        match Method::named(name) {
            Some(method) if self.has_extension(method.extension)? => Ok(method.name),
            _ => undefined_object("access method", name),
        }
    }

    /// Builds an index and stores its notes, and never waits for a writer of the table.
    fn create_online(
        &self,
        table: &SqlTable,
        spec: &IndexSpec,
        is_optional: bool,
        mut notes: Annotations,
    ) -> Result<()> {
        let (db, handle) = (self.db(), &table.handle);
        db.create_index(self.waiter, handle, spec, is_optional, |_| Ok(()))
            .or_sql()?;
        if notes.is_empty() {
            return Ok(());
        }
        self.step(|_, txn| {
            txn.mark_level(&mut notes);
            Ok(())
        })?;
        let changes = notes.into_iter().map(|(about, text)| (about, Some(text)));
        db.annotate(self.waiter, handle, changes.collect()).or_sql()
    }

    pub(super) fn drop_index(&self, table: &SqlTable, name: &str, cascade: bool) -> Result<()> {
        let what = format!("index \"{name}\"");
        if !table.table().definition.referenced.is_empty() {
            self.drop_dependent_keys((table.table(), Some(&what)), cascade, |_, key| {
                key.parent_index.as_deref() == Some(name)
            })?;
        }
        if !is_unique_constraint(table.table(), name) {
            self.each_counterpart(table.table(), name, &|partition, own| {
                self.drop_index(&partition.table, own, cascade)
            })?;
        }
        self.change(table.name(), SchemaChange::DropIndex(name.to_owned()))
    }
}

/// Refuses what PostgreSQL's method of that name cannot do.
pub(super) fn check_method(
    method: &str,
    is_unique: bool,
    parts: usize,
    included: &[ast::Ident],
) -> Result<()> {
    let features = [
        (is_unique, "unique indexes"),
        (
            !included.is_empty() && !matches!(method, "gist" | "spgist"),
            "included columns",
        ),
        (
            matches!(method, "hash" | "spgist" | "hnsw" | "ivfflat") && parts > 1,
            "multicolumn indexes",
        ),
    ];
    match features
        .iter()
        .find(|(is_used, _)| *is_used && method != "btree")
    {
        Some((_, feature)) => fail(
            SqlState::FEATURE_NOT_SUPPORTED,
            format!("access method \"{method}\" does not support {feature}"),
        ),
        None => Ok(()),
    }
}

/// A label that is repeated gets a number.
pub(super) fn numbered(labels: impl Iterator<Item = String>) -> Vec<String> {
    let mut all = Vec::new();
    for label in labels {
        let others = (1..=all.len()).map(|number| format!("{label}{number}"));
        all.extend(
            std::iter::once(label.clone())
                .chain(others)
                .find(|own| !all.contains(own)),
        );
    }
    all
}

/// What a part contributes to the generated name of its index.
pub(super) fn label(expr: &ast::Expr) -> String {
    name_for(expr).map_or_else(|| "expr".to_owned(), |(name, _)| name)
}

/// The name and the value of a storage parameter, which the parser reads as an expression.
fn parameter(expr: &ast::Expr) -> (String, String) {
    let word = |expr: &ast::Expr| {
        expr.to_string()
            .trim_matches(['\'', '"'])
            .to_ascii_lowercase()
    };
    match expr {
        ast::Expr::BinaryOp {
            left,
            op: ast::BinaryOperator::Eq,
            right,
        } => (word(left), word(right)),
        name => (word(name), "true".to_owned()),
    }
}
