//! `ts_headline`: an excerpt of a document in which the words of a query are marked.

use std::cmp::Reverse;
use std::ops::Range;

use super::configuration::Configuration;
use super::matching::{Places, Window, needed_places, satisfies};
use super::query::TsQuery;
use super::tokens::{Kind, Tokens};
use super::vector::{LEXEME_BYTES_MAX, POSITION_MAX};
use crate::error::{Error, Result, SqlState, check_size, ensure, excerpt};
use crate::interrupt::spend;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;

pub(super) struct Options {
    start: String,
    stop: String,
    delimiter: String,
    words_max: i64,
    words_min: i64,
    /// An excerpt avoids ending with a word of at most so many bytes.
    short_word: i64,
    fragments_max: i64,
    shows_all: bool,
}

/// Reads a name or a value of the options, and returns the rest too. Inside quotes, a quote is doubled.
fn read_option(text: &str, end: char) -> Option<(String, &str)> {
    let mut chars = text.trim_ascii_start().chars();
    let first = chars.next()?;
    if first != '"' && first != '\'' {
        let rest = chars.as_str();
        let (word, rest) = rest.split_at(
            rest.find(|c: char| c == end || c.is_ascii_whitespace())
                .unwrap_or(rest.len()),
        );
        return Some((format!("{first}{word}"), rest));
    }
    let mut word = String::new();
    loop {
        let c = chars.next()?;
        if (c == first || c == '\\' && first == '\'') && chars.as_str().starts_with(c) {
            chars.next();
        } else if c == first {
            return Some((word, chars.as_str()));
        }
        word.push(c);
    }
}

impl Options {
    /// Reads `MaxWords=10, StartSel="<em>"`.
    pub fn parse(text: &str) -> Result<Options> {
        let mut options = Options {
            start: "<b>".to_owned(),
            stop: "</b>".to_owned(),
            delimiter: " ... ".to_owned(),
            words_max: 35,
            words_min: 15,
            short_word: 3,
            fragments_max: 0,
            shows_all: false,
        };
        let invalid = || {
            SqlState::SYNTAX_ERROR.error(format!(
                "invalid parameter list format: \"{}\"",
                excerpt(text)
            ))
        };
        let is_separator = |c: char| c == ',' || c.is_ascii_whitespace();
        let mut rest = text.trim_start_matches(is_separator);
        while !rest.is_empty() {
            let (name, after) = read_option(rest, '=').ok_or_else(invalid)?;
            let (value, after) = after
                .trim_ascii_start()
                .strip_prefix('=')
                .and_then(|of| read_option(of, ','))
                .ok_or_else(invalid)?;
            spend(rest.len() - after.len())?;
            options.set(&name, value)?;
            rest = after.trim_start_matches(is_separator);
        }
        for (holds, message) in [
            (
                options.words_min < options.words_max,
                "MinWords should be less than MaxWords",
            ),
            (options.words_min > 0, "MinWords should be positive"),
            (options.short_word >= 0, "ShortWord should be >= 0"),
            (options.fragments_max >= 0, "MaxFragments should be >= 0"),
        ] {
            ensure(holds || options.shows_all, || {
                Error::invalid_parameter(message)
            })?;
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: String) -> Result<()> {
        let number = || Datum::parse(&Context::default(), &value, Type::Int4).map(|of| of.int());
        match name.to_ascii_lowercase().as_str() {
            "maxwords" => self.words_max = number()?,
            "minwords" => self.words_min = number()?,
            "shortword" => self.short_word = number()?,
            "maxfragments" => self.fragments_max = number()?,
            "startsel" => self.start = value,
            "stopsel" => self.stop = value,
            "fragmentdelimiter" => self.delimiter = value,
            "highlightall" => {
                self.shows_all = ["1", "on", "true", "t", "y", "yes"]
                    .iter()
                    .any(|of| value.eq_ignore_ascii_case(of))
            }
            _ => {
                return Err(Error::invalid_parameter(format!(
                    "unrecognized headline parameter: \"{}\"",
                    excerpt(name)
                )));
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy)]
struct Token<'a> {
    text: &'a str,
    kind: Kind,
    is_hit: bool,
    /// A token that matches several terms is listed once for each. Its copies count as words, but are not written.
    is_copy: bool,
    is_shown: bool,
}

impl Token<'_> {
    /// What it adds to the length of an excerpt.
    fn words(&self) -> i64 {
        i64::from(!matches!(self.kind, Kind::Blank | Kind::Tag) && !self.kind.has_parts())
    }
}

/// A token that matches a term.
struct Hit {
    token: usize,
    item: usize,
    position: u32,
}

/// The tokens from `first` to `last`.
#[derive(Clone, Copy)]
struct Excerpt {
    first: usize,
    last: usize,
    words: i64,
    hits: i64,
}

impl Excerpt {
    /// Counts a token in with the sign 1, and out with -1.
    fn count(&mut self, token: &Token<'_>, sign: i64) {
        self.words += sign * token.words();
        self.hits += sign * i64::from(token.is_hit);
    }
}

struct Headline<'a> {
    tokens: Vec<Token<'a>>,
    options: &'a Options,
}

pub(super) fn headline(
    configuration: &Configuration,
    text: &str,
    query: &TsQuery,
    options: &Options,
) -> Result<String> {
    let (mut tokens, mut hits, mut position) = (Vec::new(), Vec::new(), 0);
    for token in Tokens::new(text) {
        let (kind, text) = token?;
        let (token, first) = (
            Token {
                text,
                kind,
                is_hit: false,
                is_copy: false,
                is_shown: false,
            },
            tokens.len(),
        );
        if let Some(lexeme) = configuration.lexeme(kind, text)? {
            position = POSITION_MAX.min(position + 1);
            spend(query.item_count())?;
            for (item, _) in query.terms().filter(|(_, term)| term.matches(&lexeme)) {
                let is_copy = tokens.len() > first;
                hits.push(Hit {
                    token: tokens.len(),
                    item,
                    position,
                });
                tokens.push(Token {
                    is_hit: !is_copy,
                    is_copy,
                    ..token
                });
            }
        }
        if tokens.len() == first && text.len() <= LEXEME_BYTES_MAX {
            tokens.push(token);
        }
        check_size(size_of_val(&tokens[..]))?;
    }
    let mut headline = Headline { tokens, options };
    if options.shows_all && options.fragments_max == 0 {
        headline.show(0..headline.tokens.len());
        return headline.text();
    }
    let covers = covers(&hits, query)?;
    if covers.is_empty() || options.fragments_max < 0 {
        headline.show(0..headline.take(0..headline.tokens.len(), options.words_min).1);
    } else if options.fragments_max == 0 {
        headline.show_best(&covers)?;
    } else {
        headline.show_fragments(&covers)?;
    }
    headline.text()
}

/// The first and the last token of each stretch that satisfies the query, and has no shorter one in it.
fn covers(hits: &[Hit], query: &TsQuery) -> Result<Vec<(usize, usize)>> {
    let (mut covers, mut window) = (Vec::new(), Window::new(query));
    hits.iter()
        .for_each(|hit| window.add(hit.item, hit.position));
    let lists = query.root().map(|root| needed_places(&window, root));
    let lists = lists.transpose()?.flatten().unwrap_or_default();
    let mut from = 0;
    while let Some((start, end)) = next_stretch(&lists, from) {
        let rest = &hits[hits.partition_point(|hit| hit.position < start)..];
        let within = &rest[..rest.partition_point(|hit| hit.position <= end)];
        spend(lists.len() + within.len())?;
        window.clear();
        within
            .iter()
            .for_each(|hit| window.add(hit.item, hit.position));
        if let (Some(first), Some(last)) = (within.first(), within.last())
            && satisfies(&window, query)?
        {
            covers.push((first.token, last.token));
        }
        from = start + 1;
    }
    Ok(covers)
}

/// The positions of the shortest stretch that ends first among those with a place of each list, not before `from`.
fn next_stretch(lists: &[Places], from: u32) -> Option<(u32, u32)> {
    let first_end = |of: &Places| {
        of.ends
            .get(of.ends.partition_point(|end| *end < from))
            .copied()
    };
    let ends: Vec<u32> = lists.iter().map(first_end).collect::<Option<_>>()?;
    let end = ends.into_iter().max()?;
    let last_start = |of: &Places| {
        let begun = of
            .ends
            .partition_point(|own| own.saturating_sub(of.width) <= end);
        of.ends[..begun]
            .last()
            .map_or(0, |own| own.saturating_sub(of.width))
    };
    Some((lists.iter().map(last_start).min()?.max(from), end))
}

impl Headline<'_> {
    fn show(&mut self, range: Range<usize>) {
        self.tokens[range]
            .iter_mut()
            .for_each(|token| token.is_shown = true);
    }

    fn is_good_end(&self, at: usize) -> bool {
        use Kind::{Decimal, Entity, Protocol, Scientific, Signed, Unsigned, Version};
        let token = &self.tokens[at];
        let is_word = token.words() > 0
            && !matches!(
                token.kind,
                Decimal | Entity | Protocol | Scientific | Signed | Unsigned | Version
            );
        token.is_hit || is_word && token.text.len() as i64 > self.options.short_word
    }

    /// The start of a range with at most so many words, and the first token that is left over.
    fn take(&self, range: Range<usize>, words: i64) -> (Excerpt, usize) {
        let (mut excerpt, mut next) = (
            Excerpt {
                first: range.start,
                last: range.start,
                words: 0,
                hits: 0,
            },
            range.start,
        );
        while next < range.end && excerpt.words < words {
            excerpt.count(&self.tokens[next], 1);
            (excerpt.last, next) = (next, next + 1);
        }
        (excerpt, next)
    }

    /// Prefers an excerpt with a whole cover, then one with more hits, and then one that ends well.
    fn show_best(&mut self, covers: &[(usize, usize)]) -> Result<()> {
        let (mut best, mut range) = (None, 0..0);
        for &(first, last) in covers {
            let excerpt = self.around(first, last);
            spend(excerpt.last.abs_diff(excerpt.first))?;
            let score = Some((
                excerpt.last >= last,
                excerpt.hits,
                self.is_good_end(excerpt.last),
            ));
            if score > best {
                (best, range) = (score, excerpt.first..excerpt.last + 1);
            }
        }
        self.show(range);
        Ok(())
    }

    /// Cuts or extends a cover to an allowed length.
    fn around(&self, first: usize, last: usize) -> Excerpt {
        let Options {
            words_min,
            words_max,
            ..
        } = *self.options;
        let (mut excerpt, next) = self.take(first..last + 1, words_max);
        if excerpt.words >= words_max {
            let mut at = next.min(last);
            while excerpt.words > words_min && !self.is_good_end(at) {
                excerpt.count(&self.tokens[at], -1);
                at -= 1;
                excerpt.last = at;
            }
            return excerpt;
        }
        let is_done = |words: i64, end: usize| {
            words >= words_max || words >= words_min && self.is_good_end(end)
        };
        while !is_done(excerpt.words, excerpt.last) && excerpt.last + 1 < self.tokens.len() {
            excerpt.last += 1;
            excerpt.count(&self.tokens[excerpt.last], 1);
        }
        if excerpt.words < words_min {
            while !is_done(excerpt.words, excerpt.first) && excerpt.first > 0 {
                excerpt.first -= 1;
                excerpt.count(&self.tokens[excerpt.first], 1);
            }
        }
        excerpt
    }

    /// Prefers the fragments with the most hits, and then the shortest.
    fn show_fragments(&mut self, covers: &[(usize, usize)]) -> Result<()> {
        let mut fragments = Vec::new();
        for &(mut first, last) in covers {
            spend(last - first)?;
            check_size(size_of_val(&fragments[..]))?;
            while first <= last {
                let fragment = self.fragment(first, last);
                first = fragment.last + 1;
                fragments.push(fragment);
            }
        }
        fragments.sort_by_key(|of| (Reverse(of.hits), of.words));
        let mut missing = self.options.fragments_max;
        for fragment in fragments {
            spend(fragment.last - fragment.first)?;
            if missing > 0
                && !self.tokens[fragment.first..=fragment.last]
                    .iter()
                    .any(|of| of.is_shown)
            {
                self.show(self.with_context(fragment));
                missing -= 1;
            }
        }
        Ok(())
    }

    /// The first piece of a cover that starts and ends with a hit, and is not too long.
    fn fragment(&self, first: usize, last: usize) -> Excerpt {
        let first = (first..last)
            .find(|at| self.tokens[*at].is_hit)
            .unwrap_or(last);
        let (mut fragment, next) = self.take(first..last + 1, self.options.words_max);
        fragment.last = next.min(last);
        while next < last && !self.tokens[fragment.last].is_hit {
            fragment.words -= self.tokens[fragment.last].words();
            fragment.last -= 1;
        }
        fragment
    }

    /// Extends a fragment equally on both sides, but not into another one.
    fn with_context(&self, fragment: Excerpt) -> Range<usize> {
        let Excerpt {
            mut first,
            mut last,
            mut words,
            ..
        } = fragment;
        let half = words + (self.options.words_max - words) / 2;
        while first > 0 && words < half && !self.tokens[first - 1].is_shown {
            first -= 1;
            words += self.tokens[first].words();
        }
        while first < fragment.first && !self.is_good_end(first) {
            words -= self.tokens[first].words();
            first += 1;
        }
        while words < self.options.words_max
            && self.tokens.get(last + 1).is_some_and(|of| !of.is_shown)
        {
            last += 1;
            words += self.tokens[last].words();
        }
        while last > fragment.last && !self.is_good_end(last) {
            last -= 1;
        }
        first..last + 1
    }

    fn text(&self) -> Result<String> {
        let (mut out, mut has_begun, mut is_inside) = (String::new(), false, false);
        for token in self.tokens.iter().filter(|of| !of.is_copy) {
            if token.is_shown && has_begun && !is_inside {
                out.push_str(&self.options.delimiter);
            }
            (has_begun, is_inside) = (has_begun || token.is_shown, token.is_shown);
            match token.kind {
                kind if !token.is_shown || kind.has_parts() => {}
                Kind::Tag if !self.options.shows_all => out.push(' '),
                _ if token.is_hit => out.extend([
                    self.options.start.as_str(),
                    token.text,
                    self.options.stop.as_str(),
                ]),
                _ => out.push_str(token.text),
            }
            check_size(out.len())?;
        }
        Ok(out)
    }
}
