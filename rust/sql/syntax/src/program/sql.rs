//! The body of a routine in SQL: a list of statements, of which the last gives the result.

use aurora_datum::Result;

use super::scopes::Builder;
use super::tree::{Action, Header, Precedence, Program, Returns, Step, VariableType};
use crate::syntax::statements;

pub fn parse_sql_body(source: &str, header: &Header<'_>) -> Result<Program> {
    let (mut builder, mut inputs) = (Builder::default(), 0);
    builder.program.precedence = Precedence::Column;
    builder.enter(Some(header.name.to_owned()), false);
    for (name, is_input) in &header.parameters {
        let variable = builder.add_variable(name, VariableType::Parameter);
        if *is_input {
            inputs += 1;
            builder.add_name(name, variable);
            builder.add_name(&format!("${inputs}"), variable);
        }
    }
    let has_result = header.has_outputs || matches!(header.returns, Returns::Value | Returns::Set);
    let mut texts = statements(source).peekable();
    while let Some(text) = texts.next() {
        builder.line += 1;
        let sql = builder.add_statement(text.trim().to_owned())?;
        let action = match has_result && texts.peek().is_none() {
            true => Action::ReturnRows(sql),
            false => Action::Perform(sql),
        };
        builder.program.body.steps.push(Step {
            action,
            line: builder.line,
            name: "statement",
        });
    }
    Ok(builder.program)
}
