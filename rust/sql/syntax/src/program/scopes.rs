//! Collects the variables and SQL texts of a program, and finds the variables that a name may stand for.

use std::collections::{BTreeMap, BTreeSet};

use aurora_datum::Result;

use super::lexer::{leading_path, tokens};
use super::tree::{Label, Program, Reference, Sql, SqlId, Variable, VariableId, VariableType};

/// The names that a routine, a block or a loop declares.
pub(super) struct Scope {
    pub label: Option<String>,
    pub is_loop: bool,
    names: BTreeMap<String, VariableId>,
}

#[derive(Default)]
pub(super) struct Builder {
    pub program: Program,
    /// The innermost is last. The index of a scope is its [`Label`].
    pub scopes: Vec<Scope>,
    /// The line of the statement or declaration that is being read.
    pub line: u32,
}

impl Builder {
    pub fn enter(&mut self, label: Option<String>, is_loop: bool) -> Label {
        self.scopes.push(Scope {
            label,
            is_loop,
            names: BTreeMap::new(),
        });
        self.scopes.len() - 1
    }

    pub fn leave(&mut self) {
        self.scopes.pop();
    }

    /// Adds a variable that no name leads to yet.
    pub fn add_variable(&mut self, name: &str, ty: VariableType) -> VariableId {
        self.program.variables.push(Variable {
            name: name.to_owned(),
            ty,
            default: None,
            is_constant: false,
            is_not_null: false,
            is_used: false,
            line: self.line,
        });
        self.program.variables.len() - 1
    }

    pub fn declare(&mut self, name: &str, ty: VariableType) -> VariableId {
        let variable = self.add_variable(name, ty);
        self.add_name(name, variable);
        variable
    }

    pub fn add_name(&mut self, name: &str, variable: VariableId) {
        if let Some(scope) = self.scopes.last_mut().filter(|_| !name.is_empty()) {
            scope.names.insert(name.to_owned(), variable);
        }
    }

    /// Whether the innermost scope has this name.
    pub fn is_declared(&self, name: &str) -> bool {
        self.scopes
            .last()
            .is_some_and(|scope| scope.names.contains_key(name))
    }

    /// Finds the candidates for a name, and marks them as used.
    pub fn reference(&mut self, path: Vec<String>) -> Reference {
        let mut candidates = Vec::new();
        for scope in self.scopes.iter().rev() {
            let named = |parts: usize| Some((*scope.names.get(path.get(parts - 1)?)?, parts));
            candidates.extend(named(1));
            candidates.extend(named(2).filter(|_| scope.label.as_ref() == path.first()));
        }
        for (variable, _) in &candidates {
            self.program.variables[*variable].is_used = true;
        }
        Reference { path, candidates }
    }

    pub fn add_expression(&mut self, text: &str) -> Result<SqlId> {
        let id = self.add_statement(format!("SELECT {text}"))?;
        self.program.texts[id].is_expression = true;
        Ok(id)
    }

    pub fn add_statement(&mut self, text: String) -> Result<SqlId> {
        let (all, mut paths, mut at) = (tokens(&text)?, BTreeSet::new(), 0);
        while at < all.len() {
            let mut path = leading_path(&all[at..]);
            at += (2 * path.len()).max(2) - 1;
            // A label, a variable and a field. The parser of SQL takes the field of `$1.a` from the whole row.
            let is_numbered = path.first().is_some_and(|name| name.starts_with('$'));
            path.truncate(if is_numbered { 1 } else { 3 });
            paths.insert(path);
        }
        let references = paths.into_iter().map(|path| self.reference(path));
        let references = references
            .filter(|found| !found.candidates.is_empty())
            .collect();
        self.program.texts.push(Sql {
            text,
            references,
            is_expression: false,
            line: self.line,
        });
        Ok(self.program.texts.len() - 1)
    }
}
