//! SET and DROP EXPRESSION, and COLLATE after the new type of a column.

use aurora_datum::Result;
use sqlparser::ast::{AlterColumnOperation, AlterTableOperation, DataType, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::Token;

use crate::syntax::parse_all;
use crate::syntax::reader::Reader;
use crate::syntax::tables::{Clauses, TableAction};
use crate::syntax::tokens::is_word;

impl Reader<'_> {
    /// Reads all remaining tokens if they are one of these actions of ALTER TABLE.
    pub(in crate::syntax) fn column_action(&self) -> Result<Option<TableAction>> {
        let mut reader = self.clone();
        let Some(Ok(column)) =
            (reader.take("alter column") || reader.take("alter")).then(|| reader.name())
        else {
            return Ok(None);
        };
        if reader.take("drop expression") {
            let action = TableAction::DropExpression(column, reader.take("if exists"));
            return reader.check_finished().map(|()| Some(action));
        }
        if reader.take("set expression as") {
            let tree = parse_all(self.text, reader.rest.to_vec(), |parser| {
                parser.expect_token(&Token::LParen)?;
                let tree = parser.parse_expr()?;
                parser.expect_token(&Token::RParen).map(|_| tree)
            })?;
            return Ok(Some(TableAction::SetExpression(column, Box::new(tree))));
        }
        let had_set = reader.take("set data");
        let mut declaration = reader
            .rest
            .iter()
            .take_while(|next| !is_word(next, "using"));
        if !declaration.any(|next| is_word(next, "collate")) || !reader.take("type") {
            return Ok(None);
        }
        let op = parse_all(self.text, reader.rest.to_vec(), |parser| {
            let plain = Box::new(parser.parse_data_type()?);
            parser.expect_keyword_is(Keyword::COLLATE)?;
            let data_type = DataType::Collate(plain, parser.parse_object_name(false)?);
            let using = parser
                .parse_keyword(Keyword::USING)
                .then(|| parser.parse_expr())
                .transpose()?;
            Ok(AlterColumnOperation::SetDataType {
                data_type,
                using,
                had_set,
            })
        })?;
        let action = AlterTableOperation::AlterColumn {
            column_name: Ident::with_quote('"', column),
            op,
        };
        Ok(Some(TableAction::Parsed(
            Box::new(action),
            Clauses::default(),
        )))
    }
}
