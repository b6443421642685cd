//! `lquery`, which matches the labels of a path in their order, and `ltxtquery`, which matches them anywhere.

use aurora_unicode::{lower_char, upper_char};

use super::{LEVELS_MAX, Path, check_levels, read_label, receive, send, syntax_error};
use crate::chunked;
use crate::comparison::{equal_by, ordered_by};
use crate::custom::formula::Formula;
use crate::error::{Result, SqlState, check_size, ensure};
use crate::interrupt::spend;
use crate::scanner::Scanner;
use crate::time::Context;
use crate::types::Type;
use crate::types::custom::CustomType;
use crate::value::Datum;
use crate::value::custom::CustomValue;

pub(in crate::custom) static LQUERY: CustomType = CustomType {
    extension: Some("ltree"),
    is_comparable: false,
    receive,
    ..CustomType::new(
        ["_lquery", "lquery"],
        [15_030, 15_031],
        ("lquery_", [15_032, 15_033, 15_034, 15_035]),
        parse_levels,
    )
};

pub(in crate::custom) static LTXTQUERY: CustomType = CustomType {
    extension: Some("ltree"),
    is_comparable: false,
    receive,
    ..CustomType::new(
        ["_ltxtquery", "ltxtquery"],
        [15_040, 15_041],
        ("ltxtq_", [15_042, 15_043, 15_044, 15_045]),
        parse_words,
    )
};

/// A value of either type.
#[derive(Debug)]
pub(crate) struct Pattern {
    text: String,
    pub form: Form,
}

#[derive(Debug)]
pub(crate) enum Form {
    Levels(Vec<Level>),
    Words(Formula<Word>),
}

/// What stands between two dots of an `lquery`.
#[derive(Debug)]
pub(crate) struct Level {
    /// The alternatives. `*` has none.
    pub words: Vec<Word>,
    pub is_negated: bool,
    /// The least and the most labels that it takes.
    pub counts: (usize, usize),
}

/// A label with its modifiers.
#[derive(Debug)]
pub(crate) struct Word {
    pub label: String,
    /// `%`: each of its parts between underscores must match a part of the label.
    pub is_by_parts: bool,
    /// `@`
    pub ignores_case: bool,
    /// `*`
    pub is_prefix: bool,
}

fn parse_words(_: &Context, text: &str, _: Type) -> Result<Datum> {
    let formula = Formula::parse("ltxtquery", text, Word::read)?;
    Ok(Datum::custom(Pattern {
        text: formula.text(Word::write),
        form: Form::Words(formula),
    }))
}

fn parse_levels(_: &Context, written: &str, _: Type) -> Result<Datum> {
    let (mut scanner, mut levels, mut text) = (Scanner::new(written), Vec::new(), String::new());
    loop {
        let level = Level::read(&mut scanner, &mut text)?;
        levels.push(level.ok_or_else(|| syntax_error("lquery", written, &scanner))?);
        check_levels(levels.len())?;
        if scanner.is_done() {
            let form = Form::Levels(levels);
            return Ok(Datum::custom(Pattern { text, form }));
        }
        ensure(scanner.eat("."), || {
            syntax_error("lquery", written, &scanner)
        })?;
        text.push('.');
    }
}

/// Reads what follows `{`. `None` if it is malformed.
fn read_counts(scanner: &mut Scanner<'_>) -> Result<Option<(usize, usize)>> {
    let number = |digits: &str| match digits.parse::<usize>() {
        _ if digits.is_empty() => Ok(None),
        Ok(count) if count <= LEVELS_MAX => Ok(Some(count)),
        _ => Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error(format!(
            "a count in an lquery exceeds the maximum allowed ({LEVELS_MAX})"
        ))),
    };
    let low = number(scanner.digits())?;
    let counts = match scanner.eat(",") {
        true => Some((
            low.unwrap_or(0),
            number(scanner.digits())?.unwrap_or(LEVELS_MAX),
        )),
        false => low.zip(low),
    };
    Ok(counts.filter(|(low, high)| low <= high && scanner.eat("}")))
}

impl Level {
    /// Also appends its usual text to `out`. `None` if it is malformed.
    fn read(scanner: &mut Scanner<'_>, out: &mut String) -> Result<Option<Level>> {
        let is_star = scanner.eat("*");
        let (is_negated, mut words) = (!is_star && scanner.eat("!"), Vec::new());
        out.extend(is_star.then_some('*').or(is_negated.then_some('!')));
        while !is_star && (words.is_empty() || scanner.eat("|")) {
            let Some(word) = Word::read(scanner)? else {
                return Ok(None);
            };
            out.extend((!words.is_empty()).then_some('|'));
            word.write(out);
            words.push(word);
            check_size(size_of_val(&words[..]))?;
        }
        let mut counts = if is_star { (0, LEVELS_MAX) } else { (1, 1) };
        if scanner.eat("{") {
            let Some(written) = read_counts(scanner)? else {
                return Ok(None);
            };
            counts = written;
            out.push_str(&match counts {
                (low, high) if low == high => format!("{{{low}}}"),
                (0, LEVELS_MAX) if is_star => String::new(),
                (0, LEVELS_MAX) => "{,}".to_owned(),
                (0, high) => format!("{{,{high}}}"),
                (low, LEVELS_MAX) => format!("{{{low},}}"),
                (low, high) => format!("{{{low},{high}}}"),
            });
        }
        Ok(Some(Level {
            words,
            is_negated,
            counts,
        }))
    }

    fn takes(&self, label: &str) -> Result<bool> {
        for word in &self.words {
            if word.matches(label)? {
                return Ok(!self.is_negated);
            }
        }
        Ok(self.words.is_empty() || self.is_negated)
    }
}

impl Word {
    fn read(scanner: &mut Scanner<'_>) -> Result<Option<Word>> {
        let Some(label) = read_label(scanner)? else {
            return Ok(None);
        };
        let modifiers = scanner.take_long(|c| matches!(c, '%' | '@' | '*'))?;
        Ok(Some(Word {
            label: label.to_owned(),
            is_by_parts: modifiers.contains('%'),
            ignores_case: modifiers.contains('@'),
            is_prefix: modifiers.contains('*'),
        }))
    }

    fn write(&self, out: &mut String) {
        out.push_str(&self.label);
        out.extend(self.is_by_parts.then_some('%'));
        out.extend(self.ignores_case.then_some('@'));
        out.extend(self.is_prefix.then_some('*'));
    }

    fn matches(&self, label: &str) -> Result<bool> {
        if !self.is_by_parts {
            spend(label.len())?;
            return Ok(self.is_like(&self.label, label));
        }
        spend(label.len() * self.label.len())?;
        let mut wanted = self.label.split('_').filter(|part| !part.is_empty());
        Ok(wanted.all(|own| label.split('_').any(|part| self.is_like(own, part))))
    }

    fn is_like(&self, own: &str, other: &str) -> bool {
        if !self.ignores_case {
            return other.starts_with(own) && (self.is_prefix || own.len() == other.len());
        }
        let fold = |c: char| lower_char(upper_char(c));
        let mut rest = other.chars().map(fold);
        own.chars().all(|c| rest.next() == Some(fold(c)))
            && (self.is_prefix || rest.next().is_none())
    }
}

/// Follows all ways to share the labels among the levels at once, so the time is at most the product of their numbers.
fn matches_levels(levels: &[Level], labels: &[&str]) -> Result<bool> {
    // For each number of labels, whether the levels so far can take just so many.
    let (mut reached, mut next) = (vec![false; labels.len() + 1], vec![false; labels.len() + 1]);
    reached[0] = true;
    for level in levels {
        let Some(first) = reached.iter().position(|is_reached| *is_reached) else {
            return Ok(false);
        };
        spend(labels.len())?;
        next.fill(false);
        let ((low, high), mut run_start, mut latest_start) = (level.counts, first, None);
        for (end, is_reached) in next.iter_mut().enumerate().skip(first) {
            if end > first && !level.takes(labels[end - 1])? {
                run_start = end;
            }
            latest_start = (end.checked_sub(low).filter(|start| reached[*start])).or(latest_start);
            *is_reached =
                latest_start.is_some_and(|start| start >= run_start && end - start <= high);
        }
        std::mem::swap(&mut reached, &mut next);
    }
    Ok(reached[labels.len()])
}

impl Pattern {
    pub(super) fn matches(&self, path: &Path) -> Result<bool> {
        match &self.form {
            Form::Levels(levels) => matches_levels(levels, &Vec::from_iter(path.labels())),
            Form::Words(formula) => formula.holds(|word| {
                (path.labels()).try_fold(false, |found, label| Ok(found || word.matches(label)?))
            }),
        }
    }
}

impl CustomValue for Pattern {
    fn ty(&self) -> Type {
        match self.form {
            Form::Levels(_) => LQUERY.ty(),
            Form::Words(_) => LTXTQUERY.ty(),
        }
    }

    fn text(&self, _: &Context) -> Result<String> {
        chunked::owned(&self.text)
    }

    fn send(&self, context: &Context, out: &mut Vec<u8>) -> Result<()> {
        send(&self.text, context, out)
    }

    fn sort_key(&self, out: &mut Vec<u8>) -> Result<()> {
        out.extend_from_slice(self.text.as_bytes());
        Ok(())
    }

    fn heap_bytes(&self) -> usize {
        let parts = match &self.form {
            Form::Levels(levels) => {
                let words = levels.iter().map(|level| size_of_val(&level.words[..]));
                size_of_val(&levels[..]) + words.sum::<usize>()
            }
            Form::Words(formula) => size_of_val(formula.nodes()),
        };
        2 * self.text.len() + parts
    }
}

equal_by!(Pattern, text);
ordered_by!(Pattern, text);
