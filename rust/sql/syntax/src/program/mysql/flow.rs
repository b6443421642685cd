//! Blocks, declarations, branches and loops.

use aurora_datum::{Result, SqlState, interrupt};
use sqlparser::tokenizer::Token;

use super::{HandlerScope, Operation, Parser, fault, step};
use crate::error::fail;
use crate::program::{Action, Block, Iteration, Label, Step, VariableType};
use crate::recurse;

/// A program is dropped recursively, on any stack.
const DEPTH_MAX: usize = 100;

impl Parser<'_> {
    pub(super) fn statement(&mut self) -> Result<Step> {
        interrupt::spend(1 << 10)?;
        if self.depth == DEPTH_MAX {
            let message = format!(
                "statements can be nested {DEPTH_MAX} levels deep; move a part into another routine"
            );
            return fail(SqlState::STATEMENT_TOO_COMPLEX, message);
        }
        self.depth += 1;
        let compound = recurse(|| self.compound_statement())?;
        self.depth -= 1;
        compound
            .map(|action| self.handled(false, action))
            .map_or_else(|| self.simple_statement(), Ok)
    }

    fn compound_statement(&mut self) -> Result<Option<Action>> {
        let has_label = self
            .words
            .rest
            .get(1)
            .is_some_and(|next| next.token == Token::Colon);
        let name = has_label.then(|| self.folded_name()).transpose()?;
        self.words.take_token(&Token::Colon);
        if let Some(kind) = self.words.take_any(&["begin", "loop", "while", "repeat"]) {
            return self.labeled(kind, name.as_ref()).map(Some);
        }
        self.words.require(!has_label)?;
        match self.words.take_any(&["if", "case", "leave", "iterate"]) {
            Some(kind @ ("if" | "case")) => self.branches(kind).map(Some),
            Some(verb) => {
                let (name, continues) = (self.folded_name()?, verb == "iterate");
                match self
                    .label_named(&name)
                    .filter(|label| !continues || self.builder.scopes[*label].is_loop)
                {
                    Some(label) => Ok(Some(Action::Jump {
                        label,
                        continues,
                        condition: None,
                    })),
                    None => fault(
                        1308,
                        format!("{} with no matching label: {name}", verb.to_uppercase()),
                    ),
                }
            }
            None => Ok(None),
        }
    }

    fn label_named(&self, name: &str) -> Option<Label> {
        let scopes = &self.builder.scopes;
        (self.first_label..scopes.len()).find(|label| scopes[*label].label.as_deref() == Some(name))
    }

    fn labeled(&mut self, kind: &str, name: Option<&String>) -> Result<Action> {
        if let Some(name) = name.filter(|name| self.label_named(name).is_some()) {
            return fault(1309, format!("Redefining label {name}"));
        }
        let label = self.builder.enter(name.cloned(), kind != "begin");
        let action = match kind {
            "begin" => Action::Block(self.block(label)?),
            _ => self.repetition(kind, label)?,
        };
        self.builder.leave();
        if name.is_some() && self.words.is_name() {
            let repeated = self.folded_name()?;
            if name != Some(&repeated) {
                return fault(1310, format!("End-label {repeated} without match"));
            }
        }
        Ok(action)
    }

    /// Reads one or more statements, up to the word that ends their list.
    fn statements(&mut self) -> Result<Vec<Step>> {
        let mut steps = Vec::new();
        while !["end", "else", "elseif", "when", "until"]
            .iter()
            .any(|word| self.words.is_next(word))
        {
            steps.push(self.statement()?);
            self.words.expect(&Token::SemiColon)?;
        }
        self.words.require(!steps.is_empty()).map(|()| steps)
    }

    fn repetition(&mut self, kind: &str, label: Label) -> Result<Action> {
        let mut condition = None;
        if kind == "while" {
            let text = self.text_until(&["do"])?;
            condition = Some(self.add_condition(&text)?);
            self.words.expect_word("do")?;
        }
        let mut steps = self.statements()?;
        if kind == "repeat" {
            self.words.expect_word("until")?;
            let text = self.text_until(&["end repeat"])?;
            steps.push(step(Action::Jump {
                label,
                continues: false,
                condition: Some(self.add_condition(&text)?),
            }));
        }
        self.words.expect_word(&format!("end {kind}"))?;
        Ok(Action::Loop(label, Iteration::While(condition), steps))
    }

    fn branches(&mut self, kind: &str) -> Result<Action> {
        let (is_case, mut operand, mut comparison) = (kind == "case", None, String::new());
        if is_case && !self.words.take("when") {
            let (text, (variable, name)) = (self.text_until(&["when"])?, self.hidden_variable());
            (operand, comparison) = (
                Some((variable, self.add_expression(&text, None)?)),
                format!("{name} = "),
            );
            self.words.expect_word("when")?;
        }
        let mut branches = Vec::new();
        while branches.is_empty() || self.words.take(if is_case { "when" } else { "elseif" }) {
            let text = self.text_until(&["then"])?;
            self.words.expect_word("then")?;
            branches.push((
                self.add_condition(&format!("{comparison}({text})"))?,
                self.statements()?,
            ));
        }
        let otherwise = match self.words.take("else") {
            true => Some(self.statements()?),
            false => (!is_case).then(Vec::new),
        };
        self.words.expect_word(&format!("end {kind}"))?;
        Ok(Action::Choose {
            operand,
            branches,
            otherwise,
        })
    }

    fn block(&mut self, label: Label) -> Result<Block> {
        let (mut block, outer) = (
            Block {
                label,
                ..Block::default()
            },
            self.handler_scope,
        );
        let mut scope = HandlerScope {
            outer,
            block: label,
            handlers: Vec::new(),
        };
        while self.words.take("declare") {
            self.declaration(&mut block, &mut scope)?;
            self.words.expect(&Token::SemiColon)?;
        }
        if !scope.handlers.is_empty() {
            self.handler_scope = Some(self.declared.scopes.len());
            self.declared.scopes.push(scope);
        }
        if !self.words.is_next("end") {
            block.steps.extend(self.statements()?);
        }
        self.handler_scope = outer;
        self.cursors.retain(|of| of.0 != label);
        self.conditions.retain(|of| of.0 != label);
        self.words.expect_word("end").map(|()| block)
    }

    fn declaration(&mut self, block: &mut Block, scope: &mut HandlerScope) -> Result<()> {
        if let Some(exits) = self
            .words
            .take_choice([("exit handler for", true), ("continue handler for", false)])
        {
            return self.handler(exits, scope);
        }
        let name = self.folded_name()?;
        if self.words.take("cursor for") {
            if !scope.handlers.is_empty() {
                return fault(1338, "Cursor declaration after handler declaration");
            }
            let query = self.cursor_declaration(block.label, name)?;
            block
                .steps
                .push(step(Action::MySql(Operation::Declare(query))));
            return Ok(());
        }
        if !scope.handlers.is_empty() || self.cursors.last().is_some_and(|of| of.0 == block.label) {
            return fault(
                1337,
                "Variable or condition declaration after cursor or handler declaration",
            );
        }
        match self.words.take("condition for") {
            true => self.condition_declaration(block.label, name),
            false => self.variables(vec![name], block),
        }
    }

    fn variables(&mut self, mut names: Vec<String>, block: &mut Block) -> Result<()> {
        while self.words.take_token(&Token::Comma) {
            names.push(self.folded_name()?);
        }
        let ty = self.header_types + self.declared.types.len();
        self.declared
            .types
            .push(self.words.data_type(names[0].clone())?);
        let default = self
            .words
            .take("default")
            .then(|| self.text_until(&[]))
            .transpose()?;
        for name in names {
            if self.builder.is_declared(&name) {
                return fault(1331, format!("Duplicate variable: {name}"));
            }
            let variable = self.builder.add_variable(&name, VariableType::MySql(ty));
            if let Some(text) = &default {
                let assignment = self.assignment(variable, text)?;
                block.steps.push(self.handled(false, assignment));
            }
            self.builder.add_name(&name, variable);
            block.declared.push(variable);
        }
        Ok(())
    }
}
