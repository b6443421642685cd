//! The statements of an unquoted body.

use aurora_datum::{Type, quoted};
use aurora_sql_syntax::queries::Returning;
use aurora_sql_syntax::{name_of, name_parts};
use aurora_sql_system::Relation;
use sqlparser::ast::{self, SetExpr, Statement};

use super::Printer;
use super::from::{Item, name_list, only_word};
use super::layout::Doc;
use super::queries::Heading;
use crate::bind::query::change_in;

fn column_type(table: &Relation, name: &str) -> Option<Type> {
    Some(table.attributes.iter().find(|of| of.name == name)?.ty)
}

/// `None` for a column with a field or a subscript.
fn column_name(written: &ast::ObjectName) -> Option<String> {
    let [name] = name_parts(written).ok()?.try_into().ok()?;
    Some(name)
}

impl<'a> Printer<'a> {
    /// The value of RETURN, which is stored as a SELECT.
    pub(super) fn returned(&mut self, statement: &Statement) -> Option<Doc> {
        let Statement::Query(query) = statement else {
            return None;
        };
        let [item] = &query.body.as_select()?.projection[..] else {
            return None;
        };
        let ast::SelectItem::UnnamedExpr(tree) = item else {
            return None;
        };
        let value = self.listed(tree)?;
        Some(doc!["SELECT ", self.settled(value, Type::Text)])
    }

    pub(super) fn statement(&mut self, statement: &Statement) -> Option<Doc> {
        let (with, change) = match statement {
            Statement::Query(query) => match change_in(query).ok()? {
                Some(change) => (query.with.as_ref(), change),
                None => return self.query(query, Heading::HIDDEN),
            },
            change => (None, change),
        };
        self.in_level(|printer| {
            let (own, returning) = match change {
                Statement::Insert(insert) => (printer.insert(insert)?, &insert.returning),
                Statement::Update(update) => (printer.update(update)?, &update.returning),
                Statement::Delete(delete) => (printer.delete(delete)?, &delete.returning),
                _ => return None,
            };
            let mut doc = doc![printer.with(with)?, own];
            if let Some(items) = returning {
                doc.push(printer.returning(&Returning::of(items).ok()?)?);
            }
            Some(doc)
        })
    }

    fn returning(&mut self, clause: &Returning<'_>) -> Option<Doc> {
        let (mut doc, mut given) = (Doc::clause(" RETURNING", 1), Vec::new());
        let level = self.levels.last_mut()?;
        for (own, name) in [("old", &clause.old), ("new", &clause.new)] {
            given.extend(
                name.as_ref()
                    .map(|name| format!("{} AS {}", own.to_ascii_uppercase(), quoted(name))),
            );
            let name = name.as_deref().unwrap_or(own);
            if level.iter().all(|item| item.written != name) {
                level.push(Item::unlisted(name));
            }
        }
        if !given.is_empty() {
            doc.push(doc![" WITH ", Doc::list(given).enclosed()]);
        }
        Some(doc![doc, self.output_list(clause.items, Heading::HIDDEN)?])
    }

    /// The relation that a statement changes. `word` stands before its alias.
    fn target(
        &mut self,
        name: &ast::ObjectName,
        word: &str,
        alias: Option<&ast::Ident>,
    ) -> Option<(Doc, &'a Relation)> {
        let table = self.directory.find(&name_parts(name).ok()?).ok()??;
        let mut doc = doc![self.directory.relation_text(table.oid)];
        let alias = alias.map(name_of);
        if let Some(alias) = &alias {
            doc.push(doc![word, quoted(alias)]);
        }
        let item = Item::unlisted(alias.as_ref().unwrap_or(&table.name.name));
        self.levels.last_mut()?.push(item);
        Some((doc, table))
    }

    fn plain_target(&mut self, item: &ast::TableWithJoins) -> Option<(Doc, &'a Relation)> {
        let ast::TableFactor::Table {
            name,
            alias,
            inheritance,
            ..
        } = &item.relation
        else {
            return None;
        };
        let (doc, table) = self.target(name, " ", alias.as_ref().map(|of| &of.name))?;
        Some((doc![only_word(inheritance.as_ref()), doc], table))
    }

    fn insert(&mut self, insert: &ast::Insert) -> Option<Doc> {
        let (ast::TableObject::TableName(name), None) = (&insert.table, &insert.overriding) else {
            return None;
        };
        let alias = insert.table_alias.as_ref().map(|of| &of.alias);
        let (target, table) = self.target(name, " AS ", alias)?;
        let mut doc = doc![self.start("INSERT INTO "), target, " "];
        match &insert.source {
            Some(query) => doc.push(self.inserted(table, &insert.columns, query)?),
            None => doc.push("DEFAULT VALUES"),
        }
        match &insert.on {
            Some(ast::OnInsert::OnConflict(conflict)) => {
                doc.push(self.on_conflict(table, conflict)?)
            }
            Some(_) => return None,
            None => {}
        }
        Some(doc)
    }

    /// The list of columns, and the rows for them.
    fn inserted(
        &mut self,
        table: &Relation,
        columns: &[ast::ObjectName],
        query: &ast::Query,
    ) -> Option<Doc> {
        let mut names: Vec<String> = columns.iter().map(column_name).collect::<Option<_>>()?;
        let values = match &*query.body {
            SetExpr::Values(values) if super::queries::is_bare(query) => Some(values),
            _ => None,
        };
        if names.is_empty() {
            let width = match values {
                Some(values) => values.rows.first()?.content.len(),
                None => self.column_types(&query.body)?.len(),
            };
            names.extend(
                table
                    .attributes
                    .iter()
                    .take(width)
                    .map(|of| of.name.clone()),
            );
        }
        let types = names.iter().map(|name| column_type(table, name));
        let types: Vec<Type> = types.collect::<Option<_>>()?;
        let rows = match values {
            Some(ast::Values { rows, .. }) if rows.len() == 1 => {
                let cells = rows[0]
                    .content
                    .iter()
                    .zip(types)
                    .map(|(tree, ty)| self.cell(tree, ty));
                let cells = Doc::list(cells.collect::<Option<Vec<_>>>()?);
                doc![Doc::clause("VALUES ", 2), cells.enclosed()]
            }
            Some(values) => self.values(values, &types)?,
            None => self.query(query, Heading::of_types(&vec![Type::Unknown; types.len()]))?,
        };
        Some(doc![name_list(&names), " ", rows])
    }

    fn on_conflict(&mut self, table: &Relation, conflict: &ast::OnConflict) -> Option<Doc> {
        let mut doc = doc![" ON CONFLICT"];
        match &conflict.conflict_target {
            Some(ast::ConflictTarget::Columns {
                columns,
                predicate: None,
            }) => {
                let names = Vec::from_iter(columns.iter().map(name_of));
                (names.iter()).try_for_each(|name| column_type(table, name).map(drop))?;
                doc.push(name_list(&names));
            }
            Some(ast::ConflictTarget::OnConstraint(name)) => {
                doc.push(doc![" ON CONSTRAINT ", quoted(&column_name(name)?)]);
            }
            Some(_) => return None,
            None => {}
        }
        let ast::OnConflictAction::DoUpdate(update) = &conflict.action else {
            return Some(doc![doc, " DO NOTHING"]);
        };
        self.levels.last_mut()?.push(Item::unlisted("excluded"));
        doc.push(doc![
            " DO UPDATE SET ",
            self.assignments(table, &update.assignments)?
        ]);
        Some(doc![
            doc,
            self.condition(" WHERE ", 1, update.selection.as_ref())?
        ])
    }

    fn assignments(&mut self, table: &Relation, all: &[ast::Assignment]) -> Option<Doc> {
        let mut docs = Vec::new();
        for assignment in all {
            let ast::AssignmentTarget::ColumnName(name) = &assignment.target else {
                return None;
            };
            let name = column_name(name)?;
            let value = self.cell(&assignment.value, column_type(table, &name)?)?;
            docs.push(doc![quoted(&name), " = ", value]);
        }
        Some(Doc::list(docs))
    }

    fn update(&mut self, update: &ast::Update) -> Option<Doc> {
        let (target, table) = self.plain_target(&update.table)?;
        let from = match &update.from {
            Some(ast::UpdateTableFromKind::AfterSet(items)) => &items[..],
            Some(_) => return None,
            None => &[],
        };
        self.name_items(from)?;
        Some(doc![
            self.start("UPDATE "),
            target,
            " SET ",
            self.assignments(table, &update.assignments)?,
            self.sources(" FROM ", from)?,
            self.condition(" WHERE ", 1, update.selection.as_ref())?,
        ])
    }

    fn delete(&mut self, delete: &ast::Delete) -> Option<Doc> {
        let ast::FromTable::WithFromKeyword(targets) = &delete.from else {
            return None;
        };
        let (target, _) = self.plain_target(targets.first()?)?;
        let using = delete.using.as_deref().unwrap_or_default();
        self.name_items(using)?;
        Some(doc![
            self.start("DELETE FROM "),
            target,
            self.sources(" USING ", using)?,
            self.condition(" WHERE ", 1, delete.selection.as_ref())?,
        ])
    }
}
