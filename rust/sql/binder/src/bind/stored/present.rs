//! A stored text with the names that things have now, so that it would create the same definition again.
//!
//! While nothing that it uses has changed, only the names of relations may need their schemas. Afterwards, columns get
//! their relations and `*` is spelled out, because a new name could capture them. `SELECT * FROM t WHERE a > 0` may
//! become `SELECT t.id AS a, t.b FROM t WHERE t.id > 0`.

use std::cell::{Cell, RefCell};

use aurora_datum::{Result, Type, quoted};
use aurora_sql_catalog::{BodyForm, Catalog, Object, SearchPath, Use, Used, UsedColumn};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::overloads::extent;
use aurora_sql_syntax::{Dialect, Mentions, name_of, name_parts, range_of, with_large_stack};
use aurora_sql_system::{Directory, StoredText, present_name};
use sqlparser::ast::{self, Spanned};

use super::{Goal, Rewrite, printed};
use crate::bind::scope::{Clause, Column, Relation, Scope};
use crate::bind::{Binder, Namespace};

/// The recorded names that a text must keep, because some of its syntax has no place for others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::bind) enum Kept {
    Nothing,
    /// A renamed relation gets its old name as an alias.
    Relations,
    /// An item of FROM also becomes a subquery with its old columns.
    Columns,
}

pub(super) struct Present<'a> {
    directory: &'a Directory,
    stored: StoredText<'a>,
    mentions: Mentions,
    /// Whether anything that the text uses has another name or other columns by now.
    is_stale: bool,
    kept: Kept,
    needed: Cell<Kept>,
    /// The old names of the renamed columns that were found so far.
    renamed: RefCell<Vec<String>>,
}

impl Present<'_> {
    fn routine(&self) -> Option<&Object> {
        match self.stored {
            StoredText::Statement(routine, _) => Some(routine),
            _ => None,
        }
    }
}

/// The recorded name of each column of a relation, with its present one. `None` if the relation has just those columns.
fn changed_columns<'d>(
    directory: &'d Directory,
    used: &'d Use,
) -> Option<Vec<(&'d String, Option<&'d String>)>> {
    let relation = directory.used_relation(used)?;
    let pair = |old: &'d UsedColumn| (&old.name, present_name(relation, used, old.id, &old.name));
    let pairs = Vec::from_iter(used.columns.iter().map(pair));
    let is_same = pairs.len() == relation.attributes.len()
        && pairs.iter().all(|(old, new)| *new == Some(*old));
    (!is_same).then_some(pairs)
}

/// Whether a field of a composite type has another name by now.
fn has_other_fields(directory: &Directory, used: &Use) -> bool {
    let fields = match used.target {
        Used::Type(oid) => directory.objects.type_with(oid).and_then(|ty| ty.fields()),
        _ => None,
    };
    let is_renamed = |old: &UsedColumn| {
        let new = fields.and_then(|all| all.get(usize::from(old.id)));
        new.is_some_and(|new| new.name != old.name)
    };
    used.columns.iter().any(is_renamed)
}

fn is_stale(directory: &Directory, stored: StoredText<'_>) -> bool {
    let is_changed = |used: &Use| {
        directory.used_relation(used).is_some_and(|of| {
            (&of.name.schema, &of.name.name) != (&used.name.schema, &used.name.name)
        }) || changed_columns(directory, used).is_some()
            || matches!(used.target, Used::Constraint(_))
                && used.written != [used.name.name.as_str()]
            || used.is_of_fields() && has_other_fields(directory, used)
    };
    let is_renamed = matches!(stored, StoredText::Statement(object, _)
        if object.as_routine().is_some_and(|of| of.label(&object.name.name) != object.name.name));
    is_renamed || stored.uses().iter().any(is_changed)
}

/// A stored text with the present names of its relations, columns and parameters.
pub fn with_present_names(
    directory: &Directory,
    catalog: &dyn Catalog,
    stored: StoredText<'_>,
) -> Result<String> {
    let path = SearchPath {
        dialect: Dialect::Postgres,
        zone: aurora_datum::Zone::utc(),
        ..SearchPath::clone(&directory.settings.path)
    };
    let names = Namespace::new(catalog, &path)?;
    with_large_stack(|| {
        let (text, mut kept) = (printed(stored)?, Kept::Nothing);
        loop {
            let present = Present {
                directory,
                stored,
                mentions: Mentions::of(&text),
                is_stale: is_stale(directory, stored),
                kept,
                needed: Cell::new(kept),
                renamed: RefCell::default(),
            };
            let mut binder = Binder::for_rewrite((&text, &names), stored, Goal::Present(present));
            binder.stored_text(stored)?;
            match binder.rewrite.as_deref().map(|of| (of, &of.goal)) {
                Some((_, Goal::Present(done))) if done.needed.get() > kept => {
                    kept = done.needed.get()
                }
                Some((rewrite, _)) => return Ok(rewrite.apply(&text)),
                None => return Ok(text.clone()),
            }
        }
    })
}

/// The name that a column of a relation has now.
fn column_name<'r>(relation: &'r Relation, column: &'r Column) -> &'r String {
    let present = relation.own_row.as_ref().and_then(|row| match &row.kind {
        ExprKind::Record(names, fields) => {
            let at = fields
                .iter()
                .position(|of| of.as_slot() == Some(column.slot));
            names.get(at?)
        }
        _ => None,
    });
    present.unwrap_or(&column.name)
}

/// A column of a relation, as the new text refers to it.
fn qualified(relation: &Relation, column: &str) -> String {
    match relation.present_name.as_ref().unwrap_or(&relation.name) {
        name if name.is_empty() => quoted(column),
        name => format!("{}.{}", quoted(name), quoted(column)),
    }
}

impl<'a> Binder<'a> {
    fn presenting(&self) -> Option<(&Rewrite<'a>, &Present<'a>)> {
        let rewrite = self.rewriting()?;
        match &rewrite.goal {
            Goal::Present(present) => Some((rewrite, present)),
            _ => None,
        }
    }

    fn renaming(&self) -> Option<(&Rewrite<'a>, &Present<'a>)> {
        self.presenting().filter(|(_, present)| present.is_stale)
    }

    /// Notes syntax that depends on recorded names, and gets no edits.
    pub(in crate::bind) fn keep_names(&self, needed: Kept) {
        if let Some((_, present)) = self.renaming() {
            present.needed.set(present.needed.get().max(needed));
        }
    }

    /// Notes the name of a relation in FROM, or of the target of a change.
    pub(in crate::bind) fn note_relation(
        &self,
        written: &ast::ObjectName,
        alias: Option<&ast::TableAlias>,
        relation: &mut Relation,
        is_target: bool,
    ) {
        let Some((rewrite, present)) = self.presenting() else {
            return;
        };
        let directory = present.directory;
        let Some(used) = (name_parts(written).ok()).and_then(|parts| self.recorded(&parts, false))
        else {
            return;
        };
        let (Some(found), Some(mut range)) = (
            directory.used_relation(&used),
            range_of(self.text, written.span()),
        ) else {
            return;
        };
        let (old, new) = (&used.name.name, &found.name.name);
        let has_namesake = |other: &Use| other.name != used.name && other.name.name == *old;
        if alias.is_some_and(|alias| !alias.columns.is_empty())
            || alias.is_none() && present.stored.uses().iter().any(has_namesake)
        {
            self.keep_names(Kept::Columns);
        }
        let mut text = match self.common_tables.iter().any(|of| of.name == *new) {
            true => format!("{}.{}", quoted(&found.name.schema), quoted(new)),
            false => directory.relation_text(found.oid),
        };
        let mut needs_alias = old != new;
        if present.kept == Kept::Columns && !is_target {
            relation.own_row = None;
            if let Some(pairs) = changed_columns(directory, &used) {
                let columns = pairs.iter().map(|(old, new)| match new {
                    Some(new) if new == old => quoted(new),
                    Some(new) => format!("{} AS {}", quoted(new), quoted(old)),
                    None => format!("NULL AS {}", quoted(old)),
                });
                let only = ["ONLY ", ""]
                    .into_iter()
                    .find(|word| self.text[..range.start].ends_with(word))
                    .unwrap_or_default();
                range.start -= only.len();
                let columns = Vec::from_iter(columns).join(", ");
                (text, needs_alias) = (format!("(SELECT {columns} FROM {only}{text})"), true);
            }
        }
        if needs_alias && alias.is_none() {
            // The new name must not hide another, and `FOR UPDATE OF` has the old one.
            let is_taken = |other: &Use| {
                other.target != used.target
                    && (directory.used_relation(other)).is_some_and(|of| of.name.name == *new)
            };
            let is_free = !present.mentions.has_word(new)
                && !present.mentions.has_word("of")
                && !present.stored.uses().iter().any(is_taken);
            match present.kept == Kept::Nothing && is_free {
                true => relation.present_name = Some(new.clone()),
                false => text += &format!(" {}{}", if is_target { "AS " } else { "" }, quoted(old)),
            }
        }
        rewrite.edit(Some(range), text);
    }

    /// Notes the table of a policy, which can have no alias.
    pub(in crate::bind) fn note_policy_table(&self, relation: &mut Relation) {
        if let Some((_, present)) = self.presenting()
            && let Some(used) = present.stored.uses().first()
            && let Some(table) = present.directory.used_relation(used)
        {
            relation.present_name = Some(table.name.name.clone());
        }
    }

    /// Notes a name in an expression, if it stands for a column or a parameter.
    pub(in crate::bind) fn note_column(&self, written: &[ast::Ident]) {
        let Some((rewrite, present)) = self.renaming() else {
            return self.note_name(written);
        };
        let path = Vec::from_iter(written.iter().map(name_of));
        let Some((name, table)) = path.split_last() else {
            return;
        };
        let has_it = |of: &&Relation| of.columns.iter().any(|column| column.name == *name);
        let relation = match table {
            [] => self.visible_relations().find(has_it),
            _ => self.relation(table).ok(),
        };
        let text = match (relation, present.routine()) {
            (Some(relation), _) if present.kept == Kept::Columns && relation.own_row.is_none() => {
                return;
            }
            (Some(relation), _) => {
                let column = relation.columns.iter().find(|of| of.name == *name);
                let new = column.map_or(name, |column| column_name(relation, column));
                if new != name {
                    present.renamed.borrow_mut().push(name.clone());
                }
                // An inner relation may have the same name.
                let found = self.relation(std::slice::from_ref(&relation.name));
                let is_hidden = table.is_empty()
                    && !relation.name.is_empty()
                    && relation.present_name.is_none()
                    && !found.is_ok_and(|of| std::ptr::eq(of, relation));
                if is_hidden {
                    self.keep_names(Kept::Columns);
                }
                // Outside its subqueries, a policy sees only its own table.
                let is_alone =
                    matches!(present.stored, StoredText::Policy(_)) && self.outer.is_empty();
                match is_alone || is_hidden {
                    true => quoted(new),
                    false => qualified(relation, new),
                }
            }
            _ if self.relation(&path).is_ok() => return self.keep_names(Kept::Relations),
            (None, Some(object)) if self.variable(&path).is_some() => {
                let own = &object.name.name;
                let label = object.as_routine().map_or(own.as_str(), |of| of.label(own));
                let has_label = path.len() > 1 && path[0] == label;
                // Only a column could capture it.
                if !has_label && self.visible_relations().next().is_none() {
                    return;
                }
                let rest = &path[usize::from(has_label)..];
                Vec::from_iter([own].into_iter().chain(rest).map(|of| quoted(of))).join(".")
            }
            _ => return,
        };
        rewrite.edit(self.path_range(written), text);
    }

    /// Notes the name of a field of a value that has a type.
    pub(in crate::bind) fn note_field(&self, ty: Type, written: &ast::Ident) {
        if let Some((_, present)) = self.renaming()
            && let Some(new) = self.present_field(ty, &name_of(written))
            && new != name_of(written)
        {
            present.renamed.borrow_mut().push(name_of(written));
            self.note_assigned(Some(written), &new);
        }
    }

    /// Notes a function in FROM. `row` has its present columns.
    pub(in crate::bind) fn note_function_rows(&self, row: Expr, relation: &mut Relation) {
        if self.renaming().is_some() {
            relation.own_row = Some(row);
        }
    }

    /// Notes a column that a change assigns to, or another single name.
    pub(super) fn note_assigned(&self, written: Option<&ast::Ident>, present: &str) {
        if let (Some((rewrite, _)), Some(written)) = (self.renaming(), written) {
            rewrite.edit(
                self.path_range(std::slice::from_ref(written)),
                quoted(present),
            );
        }
    }

    /// Notes the columns and the literals in the target of ON CONFLICT, which another binder matches with the indexes.
    pub(in crate::bind) fn note_conflict_target(&mut self, target: Option<&ast::ConflictTarget>) {
        let (Some(_), Some(ast::ConflictTarget::Columns { columns, predicate })) =
            (self.rewriting(), target)
        else {
            return;
        };
        let predicate = predicate.as_ref().map(|tree| -> &ast::Expr { tree });
        let (elements, predicate) = aurora_sql_syntax::conflict_elements(columns, predicate);
        // A column cannot have the name of its relation there.
        let own = self.level.scope.relations[0]
            .present_name
            .replace(String::new());
        for tree in elements.iter().chain(predicate) {
            // The other binder reports any fault.
            self.expr_in(Clause::Plain("ON CONFLICT"), tree).ok();
        }
        self.level.scope.relations[0].present_name = own;
    }

    /// The number of renamed columns that were found so far.
    pub(in crate::bind) fn renamed_count(&self) -> usize {
        (self.renaming()).map_or(0, |(_, present)| present.renamed.borrow().len())
    }

    /// Keeps the name of an output column without an alias. `before` is the count before it was bound.
    pub(in crate::bind) fn note_output(&self, tree: &ast::Expr, name: &str, before: usize) {
        if let Some((rewrite, present)) = self.renaming()
            && present.renamed.borrow()[before..]
                .iter()
                .any(|of| of == name)
            && let Some((_, end)) = extent(self.text, tree)
        {
            let routine = present.routine().and_then(Object::as_routine);
            if end < self.text.len() || routine.is_none_or(|of| of.form != BodyForm::Return) {
                rewrite.edit(Some(end..end), format!(" AS {}", quoted(name)));
            }
        }
    }

    /// Replaces a key of GROUP BY that names an output column by its number. A new column of that name would win.
    pub(in crate::bind) fn note_grouped_output(&self, key: &ast::Expr, position: usize) {
        if let (Some((rewrite, _)), ast::Expr::Identifier(name)) = (self.renaming(), key) {
            let range = self.path_range(std::slice::from_ref(name));
            rewrite.edit(range, (position + 1).to_string());
        }
    }

    /// Notes the USING list of an inner or a left join. Its columns can be named through the first relation that has
    /// them, as long as just the same columns have their names.
    pub(in crate::bind) fn note_using(&self, names: &[String], relations: &[Relation]) {
        if self.renaming().is_none() {
            return;
        }
        let is_plain = |name: &String| {
            let mut types = Vec::new();
            let is_same = relations.iter().all(|relation| {
                let column = relation.columns.iter().find(|of| of.name == *name);
                types.extend(column.map(|of| of.ty));
                match (column, relation.own_row.as_ref().map(|row| &row.kind)) {
                    (Some(column), _) => column_name(relation, column) == name,
                    (None, Some(ExprKind::Record(present, _))) => !present.contains(name),
                    (None, _) => true,
                }
            });
            is_same && types.iter().all(|ty| *ty == types[0])
        };
        if !names.iter().all(is_plain) {
            self.keep_names(Kept::Columns);
        }
    }

    /// Columns of some relations as a select list.
    fn spelled_out(&self, relations: &[Relation], columns: &[Column]) -> String {
        let mut items = Vec::new();
        for column in columns {
            let has_it =
                |relation: &&Relation| relation.columns.iter().any(|of| of.slot == column.slot);
            let is_unique = |relation: &&Relation| {
                relation
                    .columns
                    .iter()
                    .filter(|of| of.name == column.name)
                    .count()
                    == 1
            };
            let Some(relation) = relations.iter().find(has_it).filter(is_unique) else {
                self.keep_names(Kept::Columns);
                continue;
            };
            let new = column_name(relation, column);
            items.push(match *new == column.name {
                true => qualified(relation, new),
                false => format!("{} AS {}", qualified(relation, new), quoted(&column.name)),
            });
        }
        items.join(", ")
    }

    /// Notes `*` or `t.*` in a select list.
    pub(in crate::bind) fn note_wildcard(&self, item: &ast::SelectItem) {
        use ast::{SelectItem as Item, SelectItemQualifiedWildcardKind as Of};
        let Some((rewrite, present)) = self.renaming() else {
            return;
        };
        if present.kept == Kept::Columns && self.level.clause != Clause::Plain("RETURNING") {
            return;
        }
        let (relations, columns, span) = match item {
            Item::Wildcard(options) => (
                &self.level.scope.relations[..],
                &self.level.scope.columns,
                options.wildcard_token.0.span,
            ),
            Item::QualifiedWildcard(Of::ObjectName(name), _) => {
                let Ok(relation) = name_parts(name).and_then(|path| self.relation(&path)) else {
                    return;
                };
                (
                    std::slice::from_ref(relation),
                    &relation.columns,
                    name.span(),
                )
            }
            _ => return,
        };
        let written = item.to_string();
        let range = range_of(self.text, span).map(|of| of.start..of.start + written.len());
        match range.filter(|range| self.text.get(range.clone()) == Some(written.as_str())) {
            None => self.keep_names(Kept::Columns),
            range => rewrite.edit(range, self.spelled_out(relations, columns)),
        }
    }

    /// Notes `TABLE name`.
    pub(in crate::bind) fn note_whole_table(&self, name: &ast::ObjectName, scope: &Scope) {
        const WORD: &str = "TABLE ";
        if let Some((rewrite, _)) = self.renaming()
            && let Some(range) = range_of(self.text, name.span())
            && self.text[..range.start].ends_with(WORD)
        {
            let text = format!(
                "SELECT {} FROM ",
                self.spelled_out(&scope.relations, &scope.columns)
            );
            rewrite.edit(Some(range.start - WORD.len()..range.start), text);
        }
    }
}
