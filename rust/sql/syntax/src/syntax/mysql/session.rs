//! Parses MySQL's statements that control or describe a session.

use aurora_datum::{Datum, Error, Result, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::ddl::{RoleChoice, Words};
use super::lexer::source;
use super::session_reader::{
    count_until, folded_name, name, number, rest, text_of, user_variable, variable,
};
use super::session_tree::{BinlogStatement, Given, SessionStatement, Shown};
use super::variables::{Scope, Variable};
use super::{Parsed, is_word};
use crate::syntax::reader::Reader;
use crate::syntax::tokens::begins_with;
use crate::syntax::{Control, TransactionModes};

const LEVELS: [&str; 4] = [
    "repeatable read",
    "read committed",
    "read uncommitted",
    "serializable",
];

/// What FLUSH takes besides tables.
#[rustfmt::skip]
const FLUSHED: [&str; 12] = [
    "privileges", "status", "hosts", "user_resources", "optimizer_costs", "logs", "binary logs", "engine logs", "error logs",
    "general logs", "relay logs", "slow logs",
];

/// Returns `None` for any other statement.
pub(super) fn parse(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Parsed>> {
    let mut reader = Reader::new(text, tokens);
    let Some(statement) = statement(&mut reader)? else {
        return Ok(None);
    };
    match reader.rest {
        [] => Ok(Some(Parsed::Control(Control::MySql(Box::new(statement))))),
        _ => Err(reader.unexpected()),
    }
}

fn statement(r: &mut Reader<'_>) -> Result<Option<SessionStatement>> {
    use SessionStatement as S;
    let is_about_user = begins_with(r.rest, "set password") || begins_with(r.rest, "set default");
    Ok(Some(match () {
        () if begins_with(r.rest, "select") => return select_into(r),
        () if r.take("begin") => {
            r.take("work");
            S::Begin {
                read_only: None,
                takes_snapshot: false,
            }
        }
        () if r.take("start transaction") => start(r)?,
        () if r.take("commit") => end(r, true)?,
        () if r.take("rollback") => end(r, false)?,
        () if r.take("savepoint") => S::Savepoint(folded_name(r)?),
        () if r.take("release savepoint") => S::Release(folded_name(r)?),
        () if !is_about_user && r.take("set") => set(r)?,
        () if r.take("load data") => S::Load(Box::new(super::load::parse(r)?)),
        () if ["signal", "resignal", "get"]
            .iter()
            .any(|word| begins_with(r.rest, word)) =>
        {
            S::Program(rest(r)?)
        }
        () if r.take("use") => S::Use(name(r)?),
        () if r.take("do") => S::Do(format!("SELECT {}", rest(r)?)),
        () if r.take("kill") => {
            let only_query = !r.take("connection") && r.take("query");
            S::Kill {
                id: format!("SELECT IFNULL(CAST(({}) AS SIGNED), 0)", rest(r)?),
                only_query,
            }
        }
        () if r.take("lock tables") || r.take("lock table") => {
            S::LockTables(r.comma_separated(table_lock)?)
        }
        () if r.take("unlock tables") || r.take("unlock table") => S::UnlockTables,
        () if r.take("flush") => flush(r)?,
        () if r.take("prepare") => {
            let name = folded_name(r)?;
            r.expect_word("from")?;
            S::Prepare {
                name,
                query: format!("SELECT {}", rest(r)?),
            }
        }
        () if r.take("execute") => S::Execute {
            name: folded_name(r)?,
            variables: if r.take("using") {
                r.comma_separated(user_variable)?
            } else {
                Vec::new()
            },
        },
        () if r.take("deallocate prepare") || r.take("drop prepare") => {
            S::Deallocate(folded_name(r)?)
        }
        () if r.take("show") => return Ok(show(r)?.map(S::Show)),
        () => {
            r.refuse(&[
                "lock instance",
                "unlock instance",
                "start replica",
                "start slave",
                "stop replica",
                "stop slave",
                "reset",
                "purge",
            ])?;
            return Ok(None);
        }
    }))
}

fn select_into(r: &mut Reader<'_>) -> Result<Option<SessionStatement>> {
    let (before, after) = r
        .rest
        .split_at(count_until(r.rest, |next| is_word(next, "into")));
    if after.get(1).is_none_or(|next| next.token != Token::AtSign) {
        return Ok(None);
    }
    r.rest = &after[1..];
    let variables = r.comma_separated(user_variable)?;
    let query = [before, std::mem::take(&mut r.rest)]
        .map(|tokens| text_of(r.text, tokens))
        .join(" ");
    Ok(Some(SessionStatement::SelectInto { query, variables }))
}

fn access_mode(r: &mut Reader<'_>) -> Result<bool> {
    Ok(r.take("read only") || r.expect_word("read write").map(|()| false)?)
}

fn start(r: &mut Reader<'_>) -> Result<SessionStatement> {
    let (mut read_only, mut takes_snapshot) = (None, false);
    if !r.rest.is_empty() {
        r.comma_separated(|r| {
            match r.take("with consistent snapshot") {
                true => takes_snapshot = true,
                false => read_only = Some(access_mode(r)?),
            }
            Ok(())
        })?;
    }
    Ok(SessionStatement::Begin {
        read_only,
        takes_snapshot,
    })
}

fn end(r: &mut Reader<'_>, commits: bool) -> Result<SessionStatement> {
    r.take("work");
    if !commits && r.take("to") {
        r.take("savepoint");
        return folded_name(r).map(SessionStatement::RollbackTo);
    }
    let chain = !r.take("and no chain") && r.take("and chain");
    r.refuse(&["release"])?;
    r.take("no release");
    Ok(SessionStatement::End { commits, chain })
}

fn scope(r: &mut Reader<'_>) -> Option<Scope> {
    let scope = Scope::named(source(r.text, r.rest.first()?.span))?;
    r.skip(1);
    Some(scope)
}

fn set(r: &mut Reader<'_>) -> Result<SessionStatement> {
    if r.take("role default") {
        return Ok(SessionStatement::SetRole(RoleChoice::Default));
    } else if r.take("role") {
        let mut words = Words(Reader::new(r.text, r.rest));
        let choice = words.role_choice()?;
        r.rest = words.rest;
        return Ok(SessionStatement::SetRole(choice));
    }
    r.refuse(&[
        "resource group",
        "global transaction",
        "persist",
        "persist_only",
    ])
    .map_err(|_| {
        Error::unsupported(format!(
            "SET {}",
            r.rest[0].to_string().to_ascii_uppercase()
        ))
    })?;
    let is_lasting = r.take("session transaction") || r.take("local transaction");
    if is_lasting || r.take("transaction") {
        let mut modes = TransactionModes::default();
        r.comma_separated(|r| {
            if r.take("isolation level") {
                modes.level = Some(r.expect_any(&LEVELS)?);
            } else {
                modes.read_only = Some(access_mode(r)?);
            }
            Ok(())
        })?;
        return Ok(SessionStatement::SetTransaction { modes, is_lasting });
    }
    let mut computed = Vec::new();
    let assignments = r
        .comma_separated(|r| assignments(r, &mut computed))?
        .concat();
    let query = (!computed.is_empty()).then(|| format!("SELECT {}", computed.join(", ")));
    Ok(SessionStatement::Set { assignments, query })
}

/// One item of `SET`. It adds the text of a value that is not a literal to `computed`.
fn assignments(r: &mut Reader<'_>, computed: &mut Vec<String>) -> Result<Vec<(Variable, Given)>> {
    let is_names = r.take("names");
    if is_names || r.take("character set") || r.take("charset") {
        return character_sets(r, is_names);
    }
    let target = match variable(r) {
        Some(variable) => variable,
        None => Variable {
            scope: scope(r).unwrap_or(Scope::Session),
            name: folded_name(r)?,
        },
    };
    if !r.take_token(&Token::Eq) && !r.take_token(&Token::Assignment) {
        return Err(r.unexpected());
    }
    let value;
    (value, r.rest) = r
        .rest
        .split_at(count_until(r.rest, |next| next.token == Token::Comma));
    let is_system = target.scope != Scope::User;
    let literal = match value {
        [] => return Err(r.unexpected()),
        [only] if is_system && is_word(only, "default") => Some(Given::Default),
        [only] => match &only.token {
            Token::Number(digits, _) => digits.parse().ok().map(Datum::Int),
            Token::SingleQuotedString(text) => Some(Datum::text(&**text)),
            Token::Word(_)
                if ["null", "true", "false"]
                    .iter()
                    .any(|word| is_word(only, word)) =>
            {
                None
            }
            Token::Word(word) if is_system => Some(Datum::text(&*word.value)),
            _ => None,
        }
        .map(Given::Value),
        _ => None,
    };
    if literal.is_none() {
        computed.push(format!("({})", text_of(r.text, value)));
    }
    Ok(vec![(target, literal.unwrap_or(Given::Computed))])
}

fn character_sets(r: &mut Reader<'_>, is_names: bool) -> Result<Vec<(Variable, Given)>> {
    let charset = if r.take("default") {
        "utf8mb4".to_owned()
    } else {
        folded_name(r)?
    };
    let text = |text: &str| Given::Value(Datum::text(text));
    let mut all = vec![
        ("character_set_client", text(&charset)),
        ("character_set_results", text(&charset)),
        (
            "character_set_connection",
            if is_names {
                text(&charset)
            } else {
                Given::Default
            },
        ),
    ];
    if is_names && r.take("collate") && !r.take("default") {
        let collation = folded_name(r)?;
        let family = |name: &str| {
            name.split('_')
                .next()
                .unwrap_or_default()
                .replace("utf8mb3", "utf8")
        };
        if collation.contains('_') && family(&collation) != family(&charset) {
            let message =
                format!("COLLATION '{collation}' is not valid for CHARACTER SET '{charset}'");
            return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message).mysql(1253));
        }
        all.push(("collation_connection", text(&collation)));
    }
    let assignment = |(name, value): (&str, Given)| {
        (
            Variable {
                scope: Scope::Session,
                name: name.to_owned(),
            },
            value,
        )
    };
    Ok(all.into_iter().map(assignment).collect())
}

/// Reads the name of a table, and returns a query that reads the table.
fn query_of_table(r: &mut Reader<'_>) -> Result<String> {
    let tokens = r.rest;
    name(r)?;
    if r.take_token(&Token::Period) {
        name(r)?;
    }
    Ok(format!(
        "SELECT 1 FROM {}",
        text_of(r.text, &tokens[..tokens.len() - r.rest.len()])
    ))
}

fn table_lock(r: &mut Reader<'_>) -> Result<(String, bool)> {
    let query = query_of_table(r)?;
    let has_alias = r.take("as")
        || !["read", "write"]
            .iter()
            .any(|mode| begins_with(r.rest, mode));
    if has_alias {
        name(r)?;
    }
    let is_read = r.take("read local") || r.take("read");
    if !is_read {
        r.expect_word("write")?;
    }
    Ok((query, !is_read))
}

fn flush(r: &mut Reader<'_>) -> Result<SessionStatement> {
    let _ = r.take("local") || r.take("no_write_to_binlog");
    if !r.take("tables") && !r.take("table") {
        r.comma_separated(|r| r.expect_any(&FLUSHED))?;
        return Ok(SessionStatement::Flush { locks_all: false });
    }
    if r.rest.is_empty() || begins_with(r.rest, "with") {
        return Ok(SessionStatement::Flush {
            locks_all: r.take("with read lock"),
        });
    }
    let tables = r.comma_separated(|r| Ok((query_of_table(r)?, false)))?;
    Ok(match r.take("with read lock") || r.take("for export") {
        true => SessionStatement::LockTables(tables),
        false => SessionStatement::Flush { locks_all: false },
    })
}

fn show(r: &mut Reader<'_>) -> Result<Option<Shown>> {
    let is_global = scope(r) == Some(Scope::Global);
    let mut any = |forms: &[&str]| forms.iter().any(|words| r.take(words));
    let of_replication = match () {
        () if any(&["binary logs", "master logs"]) => Some(BinlogStatement::Logs),
        () if any(&["binary log status", "master status"]) => Some(BinlogStatement::Status),
        () => None,
    };
    let only_errors = r.rest.iter().take(5).any(|next| is_word(next, "errors"));
    Ok(Some(match of_replication {
        Some(statement) => Shown::Binlog(statement),
        None if r.take("binlog events") => {
            let log = r.take("in").then(|| name(r)).transpose()?;
            let from = r.take("from").then(|| number(r)).transpose()?;
            let (offset, limit) = limit(r)?;
            Shown::Binlog(BinlogStatement::Events {
                log,
                from,
                offset,
                limit,
            })
        }
        None if r.take("variables") => Shown::Variables {
            is_global,
            condition: condition(r)?,
        },
        None if r.take("status") => Shown::Status {
            is_global,
            condition: condition(r)?,
        },
        None if r.take("warnings") || r.take("errors") => {
            let (offset, limit) = limit(r)?;
            Shown::Warnings {
                only_errors,
                offset,
                limit,
            }
        }
        None if r.take("count") => {
            let has_star = [Token::LParen, Token::Mul, Token::RParen]
                .iter()
                .all(|token| r.take_token(token));
            if !(has_star && (r.take("warnings") || r.take("errors"))) {
                return Err(r.unexpected());
            }
            Shown::WarningCount { only_errors }
        }
        None if r.take("processlist") => Shown::Processes { is_full: false },
        None if r.take("full processlist") => Shown::Processes { is_full: true },
        None => return Ok(None),
    }))
}

fn condition(r: &mut Reader<'_>) -> Result<Option<String>> {
    match r.take("like") {
        true => Ok(Some(format!("Variable_name LIKE {}", rest(r)?))),
        false => r.take("where").then(|| rest(r)).transpose(),
    }
}

/// The offset and the count.
fn limit(r: &mut Reader<'_>) -> Result<(u64, Option<u64>)> {
    let Some(first) = r.take("limit").then(|| number(r)).transpose()? else {
        return Ok((0, None));
    };
    Ok(match () {
        () if r.take_token(&Token::Comma) => (first, Some(number(r)?)),
        () if r.take("offset") => (number(r)?, Some(first)),
        () => (0, Some(first)),
    })
}
