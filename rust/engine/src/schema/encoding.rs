//! The stored form of a [`Definition`].
//!
//! A definition is a format byte followed by tagged sections. Integers are little-endian, `|` separates consecutive
//! fields, and `x...` repeats `x` as often as the preceding count says.
//!
//! ```text
//! definition     format u8 = 1 | any number of sections
//! section        tag u8 | content length u32 | content
//!
//! Field types
//!   str          length u16 | UTF-8
//!   text         length u32 | UTF-8
//!   expr         length u32 | encoded expression, which refers to columns by id
//!   value        length u32 | encoded value
//!   type         type code u8 | type parameter u16
//!   action       u8: 0 restrict, 1 cascade, 2 set null, 3 no action, 4 set default
//!   timing       u8: 0 immediate, 1 deferrable, 2 deferred
//!
//! Content by tag
//! 1  index       object id u64 | root page u64 | unique u8 | state u8
//!                | LSN after which the index is readable u64 | name str | count u16 | part...
//!      unique    0 not unique, 1 unique, 2 unique with nulls counting as equal
//!      state     0 building, 1 ready
//!      part      column id u16 (0 for an expression) | flags u8 | expr (only with flag 4)
//!      flags     1 descending, 2 keys have a null marker although the column is NOT NULL, 4 expression
//! 2  check       name str | condition expr
//! 3  auto-increment column
//!                column id u16
//! 4  foreign key name str | parent table str | ON DELETE action | count u16 | column id u16...
//! 5  a table that references this one
//!                name str
//! 6  default     column id u16 | type | value
//! 7  SQL declarations
//!                primary key name str (empty for the default name) | count u16 | column...
//!      column    id u16 | flags u8 | maximum characters u32 (0 for no limit) | SQL type str
//!                | default expression text (empty for none)
//!      flags     1 hidden row id, 2 GENERATED ALWAYS, 4 no trailing spaces
//! 8  origin      the table's original object id u64 | LSN at which it adopted its current tree u64
//! 9  annotation  subject | label str | text
//!      subject   u8: 0 the table; 1 a column, followed by its id u16; 2 an index or constraint, followed by its name
//! 10 partial or deferrable index
//!                the fields of tag 1 | timing | condition expr (empty for none)
//! 11 foreign key with further options
//!                the fields of tag 4 | timing | ON UPDATE action | referenced index str (empty for the primary key)
//! 12 further attributes of a column in tag 7
//!                column id u16 | collation str | generation expr | its SQL text (both empty unless generated)
//! 13 index of another kind
//!                the fields of tag 10 | kind u8: 1 inverted, 2 vector, 3 exclusion | a vector index's options (8 bytes)
//! 32 statistics  snapshot LSN u64 | time in microseconds u64 | row count u64 | count u16 | column...
//!      column    id u16 | type | null count u64 | distinct count u64 | minimum value | maximum value
//! ```
//!
//! An unknown tag comes from a newer release. Decoding then fails, so that this release does not use the table.

use aurora_page::{DataType, Lsn, ObjectId, PageId, decode_value};

use crate::error::EngineError;
use crate::schema::declarations::Declaration;
use crate::schema::definition::{
    CheckDef, DefaultDef, Definition, IndexDef, IndexKind, IndexPart, IndexState, ReferenceAction,
    ReferenceDef, Subject, Timing,
};
use crate::schema::generated::Generation;
use crate::schema::statistics::{ColumnStatistics, Statistics};

const FORMAT: u8 = 1;
/// The label of the annotation that stores [`IndexDef::stamp`]. Earlier releases ignore it.
const STAMP: &str = "rule versions";

mod tag {
    pub const INDEX: u8 = 1;
    pub const CHECK: u8 = 2;
    pub const AUTO: u8 = 3;
    pub const REFERENCE: u8 = 4;
    pub const REFERENCED: u8 = 5;
    pub const DEFAULT: u8 = 6;
    pub const DECLARATIONS: u8 = 7;
    pub const ORIGIN: u8 = 8;
    pub const ANNOTATION: u8 = 9;
    pub const EXTENDED_INDEX: u8 = 10;
    pub const EXTENDED_REFERENCE: u8 = 11;
    pub const EXTENDED_DECLARATION: u8 = 12;
    pub const OTHER_INDEX: u8 = 13;
    pub const STATISTICS: u8 = 32;
}

/// The foreign key actions. Each one's index here is its stored code.
const ACTIONS: [ReferenceAction; 5] = {
    use ReferenceAction::{Cascade, NoAction, Restrict, SetDefault, SetNull};
    [Restrict, Cascade, SetNull, NoAction, SetDefault]
};
const TIMINGS: [Timing; 3] = [Timing::Immediate, Timing::Deferrable, Timing::Deferred];

impl Definition {
    /// Encodes the definition for the catalog.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        for index in &self.indexes {
            let tag = if index.kind != IndexKind::Ordered {
                tag::OTHER_INDEX
            } else if index.is_extended() {
                tag::EXTENDED_INDEX
            } else {
                tag::INDEX
            };
            section(&mut out, tag, |out| index.encode(out));
        }
        for check in &self.checks {
            section(&mut out, tag::CHECK, |out| {
                put_name(out, &check.name);
                put_bytes(out, &check.expr);
            });
        }
        if let Some(column) = &self.auto {
            section(&mut out, tag::AUTO, |out| {
                out.extend_from_slice(&column.to_le_bytes());
            });
        }
        for reference in &self.references {
            let tag = if reference.is_extended() {
                tag::EXTENDED_REFERENCE
            } else {
                tag::REFERENCE
            };
            section(&mut out, tag, |out| reference.encode(out));
        }
        for name in &self.referenced {
            section(&mut out, tag::REFERENCED, |out| put_name(out, name));
        }
        for default in &self.defaults {
            section(&mut out, tag::DEFAULT, |out| default.encode(out));
        }
        if self.key_name.is_some() || !self.declarations.is_empty() {
            section(&mut out, tag::DECLARATIONS, |out| {
                put_name(out, self.key_name.as_deref().unwrap_or_default());
                out.extend_from_slice(&(self.declarations.len() as u16).to_le_bytes());
                for (column, declaration) in &self.declarations {
                    out.extend_from_slice(&column.to_le_bytes());
                    declaration.encode(out);
                }
            });
        }
        for (column, declaration) in self.declarations.iter().filter(|(_, of)| of.is_extended()) {
            section(&mut out, tag::EXTENDED_DECLARATION, |out| {
                out.extend_from_slice(&column.to_le_bytes());
                declaration.encode_extension(out);
            });
        }
        if let Some(origin) = self.origin {
            section(&mut out, tag::ORIGIN, |out| {
                out.extend_from_slice(&origin.0.to_le_bytes());
                out.extend_from_slice(&self.adopted.0.to_le_bytes());
            });
        }
        let mut annotate = |subject: &Subject, label: &str, text: &str| {
            section(&mut out, tag::ANNOTATION, |out| {
                subject.encode(out);
                put_name(out, label);
                put_bytes(out, text.as_bytes());
            });
        };
        for ((subject, label), text) in &self.annotations {
            annotate(subject, label, text);
        }
        for index in &self.indexes {
            if let Some(stamp) = &index.stamp {
                annotate(&Subject::Member(index.name.clone()), STAMP, stamp);
            }
        }
        if let Some(statistics) = &self.statistics {
            section(&mut out, tag::STATISTICS, |out| statistics.encode(out));
        }
        out
    }

    /// Decodes a stored definition. `table` is the table's name, for error messages.
    pub(crate) fn decode(table: &str, bytes: &[u8]) -> Result<Definition, EngineError> {
        let mut reader = Reader {
            table,
            bytes,
            offset: 0,
        };
        let format = reader.u8("a format byte")?;
        if format != FORMAT {
            return Err(reader.decode_error(0, "definition format 1", format!("format {format}")));
        }
        let mut definition = Definition::default();
        while reader.offset < bytes.len() {
            let offset = reader.offset;
            let tag = reader.u8("a tag")?;
            let length = reader.u32("a length")? as usize;
            let end = reader.offset.saturating_add(length);
            match tag {
                tag::INDEX | tag::EXTENDED_INDEX | tag::OTHER_INDEX => {
                    definition.indexes.push(IndexDef::decode(&mut reader, tag)?)
                }
                tag::CHECK => {
                    let name = reader.name("a check's name")?;
                    let expr = reader.bytes("a length", "an expression")?;
                    definition.checks.push(CheckDef { name, expr });
                }
                tag::AUTO => definition.auto = Some(reader.u16("a column id")?),
                tag::REFERENCE | tag::EXTENDED_REFERENCE => definition
                    .references
                    .push(ReferenceDef::decode(&mut reader, tag != tag::REFERENCE)?),
                tag::REFERENCED => definition.referenced.push(reader.name("a table's name")?),
                tag::DEFAULT => definition.defaults.push(DefaultDef::decode(&mut reader)?),
                tag::DECLARATIONS => {
                    let key_name = reader.name("a primary key's name")?;
                    definition.key_name = Some(key_name).filter(|name| !name.is_empty());
                    for _ in 0..reader.u16("a number of columns")? {
                        let column = reader.u16("a column id")?;
                        let declaration = Declaration::decode(&mut reader)?;
                        definition.declarations.insert(column, declaration);
                    }
                }
                tag::EXTENDED_DECLARATION => {
                    let column = reader.u16("a column id")?;
                    definition
                        .declarations
                        .entry(column)
                        .or_default()
                        .decode_extension(&mut reader)?;
                }
                tag::ORIGIN => {
                    definition.origin = Some(ObjectId(reader.u64("an object")?));
                    definition.adopted = Lsn(reader.u64("an LSN")?);
                }
                tag::ANNOTATION => {
                    let about = (Subject::decode(&mut reader)?, reader.name("a label")?);
                    definition
                        .annotations
                        .insert(about, reader.text("an annotation")?);
                }
                tag::STATISTICS => definition.statistics = Some(Statistics::decode(&mut reader)?),
                other => {
                    let got = format!("tag {other}, written by a newer version of aurora-engine");
                    return Err(reader.decode_error(offset, "a tag from 1 to 13, or 32", got));
                }
            }
            if reader.offset != end {
                let got = format!("{} bytes", reader.offset.abs_diff(end));
                return Err(reader.decode_error(offset, "a section of its declared length", got));
            }
        }
        for index in &mut definition.indexes {
            let about = (Subject::Member(index.name.clone()), STAMP.to_owned());
            index.stamp = definition.annotations.remove(&about);
        }
        Ok(definition)
    }
}

impl IndexDef {
    fn encode(&self, out: &mut Vec<u8>) {
        let (state, after) = match self.state {
            IndexState::Building => (0, Lsn::NONE),
            IndexState::Ready(after) => (1, after),
        };
        out.extend_from_slice(&self.id.0.to_le_bytes());
        out.extend_from_slice(&self.root.0.to_le_bytes());
        let unique = u8::from(self.unique) + u8::from(self.nulls_equal);
        out.extend_from_slice(&[unique, state]);
        out.extend_from_slice(&after.0.to_le_bytes());
        put_name(out, &self.name);
        out.extend_from_slice(&(self.parts.len() as u16).to_le_bytes());
        for part in &self.parts {
            out.extend_from_slice(&part.column.to_le_bytes());
            let is_expr = u8::from(part.expr.is_some());
            out.push(u8::from(part.descending) | u8::from(part.null_mark) << 1 | is_expr << 2);
            if let Some(expr) = &part.expr {
                put_bytes(out, expr);
            }
        }
        if self.is_extended() {
            put_code(out, &TIMINGS, self.timing);
            put_bytes(out, self.filter.as_deref().unwrap_or_default());
        }
        match self.kind {
            IndexKind::Ordered => {}
            IndexKind::Inverted => out.push(1),
            IndexKind::Exclusion => out.push(3),
            IndexKind::Vector(options) => out.extend([2].into_iter().chain(options.to_bytes())),
        }
    }

    fn decode(reader: &mut Reader<'_>, tag: u8) -> Result<IndexDef, EngineError> {
        let (id, root) = (
            ObjectId(reader.u64("an object")?),
            PageId(reader.u64("a page")?),
        );
        let unique = reader.flags("unique, 0 to 2", 2)?;
        let ready = reader.flag("a state, 0 or 1")?;
        let after = Lsn(reader.u64("an LSN")?);
        let name = reader.name("an index's name")?;
        let parts = (0..reader.u16("a number of columns")?)
            .map(|_| {
                let column = reader.u16("a column id")?;
                let flags = reader.flags("a part's flags, 0 to 7", 7)?;
                let expr = || reader.bytes("a length", "an expression");
                Ok(IndexPart {
                    column,
                    expr: (flags & 4 != 0).then(expr).transpose()?,
                    descending: flags & 1 != 0,
                    null_mark: flags & 2 != 0,
                })
            })
            .collect::<Result<_, EngineError>>()?;
        let state = if ready {
            IndexState::Ready(after)
        } else {
            IndexState::Building
        };
        let (timing, filter) = match tag != tag::INDEX {
            true => (
                reader.code("a timing, 0 to 2", &TIMINGS)?,
                reader.bytes("a length", "a condition")?,
            ),
            false => Default::default(),
        };
        let kind = match tag {
            tag::OTHER_INDEX => reader.index_kind()?,
            _ => IndexKind::Ordered,
        };
        Ok(IndexDef {
            kind,
            timing,
            filter: Some(filter).filter(|filter| !filter.is_empty()),
            id,
            root,
            name,
            parts,
            unique: unique > 0,
            nulls_equal: unique == 2,
            stamp: None,
            state,
        })
    }
}

impl ReferenceDef {
    fn encode(&self, out: &mut Vec<u8>) {
        put_name(out, &self.name);
        put_name(out, &self.parent);
        put_code(out, &ACTIONS, self.on_delete);
        out.extend_from_slice(&(self.columns.len() as u16).to_le_bytes());
        for column in &self.columns {
            out.extend_from_slice(&column.to_le_bytes());
        }
        if self.is_extended() {
            put_code(out, &TIMINGS, self.timing);
            put_code(out, &ACTIONS, self.on_update);
            put_name(out, self.parent_index.as_deref().unwrap_or_default());
        }
    }

    fn decode(reader: &mut Reader<'_>, is_extended: bool) -> Result<ReferenceDef, EngineError> {
        let name = reader.name("a foreign key's name")?;
        let parent = reader.name("a table's name")?;
        let on_delete = reader.code("an action, 0 to 4", &ACTIONS)?;
        let columns = (0..reader.u16("a number of columns")?)
            .map(|_| reader.u16("a column id"))
            .collect::<Result<_, EngineError>>()?;
        let (timing, on_update, parent_index) = match is_extended {
            true => (
                reader.code("a timing, 0 to 2", &TIMINGS)?,
                reader.code("an action, 0 to 4", &ACTIONS)?,
                reader.name("an index's name")?,
            ),
            false => Default::default(),
        };
        Ok(ReferenceDef {
            name,
            parent,
            parent_index: Some(parent_index).filter(|name| !name.is_empty()),
            on_delete,
            on_update,
            timing,
            columns,
        })
    }
}

impl Subject {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Subject::Table => out.push(0),
            Subject::Column(id) => {
                out.push(1);
                out.extend_from_slice(&id.to_le_bytes());
            }
            Subject::Member(name) => {
                out.push(2);
                put_name(out, name);
            }
        }
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Subject, EngineError> {
        Ok(match reader.flags("a subject, 0 to 2", 2)? {
            0 => Subject::Table,
            1 => Subject::Column(reader.u16("a column id")?),
            _ => Subject::Member(reader.name("a constraint's name")?),
        })
    }
}

impl DefaultDef {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.column.to_le_bytes());
        put_type(out, self.data_type);
        put_bytes(out, &self.value);
    }

    fn decode(reader: &mut Reader<'_>) -> Result<DefaultDef, EngineError> {
        let (column, data_type) = (reader.u16("a column id")?, reader.data_type()?);
        let offset = reader.offset;
        let length = reader.u32("the length of a value")? as usize;
        let value = reader.take(length, "a value")?.to_vec();
        if decode_value(data_type, &value).is_none() {
            let expected = format!("a value of type {data_type}");
            return Err(reader.decode_error(offset, &expected, format!("{length} other bytes")));
        }
        Ok(DefaultDef {
            column,
            data_type,
            value,
        })
    }
}

impl Declaration {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(u8::from(self.hidden) | u8::from(self.always) << 1 | u8::from(self.unpadded) << 2);
        out.extend_from_slice(&self.chars_max.unwrap_or(0).to_le_bytes());
        put_name(out, &self.sql_type);
        put_bytes(out, self.default.as_deref().unwrap_or_default().as_bytes());
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Declaration, EngineError> {
        let flags = reader.flags("a declaration's flags, 0 to 7", 7)?;
        let chars_max = reader.u32("a number of characters")?;
        let sql_type = reader.name("a type's name")?;
        let default = reader.text("an expression")?;
        Ok(Declaration {
            sql_type,
            default: Some(default).filter(|text| !text.is_empty()),
            hidden: flags & 1 != 0,
            always: flags & 2 != 0,
            unpadded: flags & 4 != 0,
            chars_max: Some(chars_max).filter(|most| *most > 0),
            ..Declaration::default()
        })
    }

    fn encode_extension(&self, out: &mut Vec<u8>) {
        let generation = self.generation.as_ref();
        put_name(out, &self.collation);
        put_bytes(out, generation.map_or(&[], |of| &of.expr));
        put_bytes(out, generation.map_or(&[], |of| of.text.as_bytes()));
    }

    fn decode_extension(&mut self, reader: &mut Reader<'_>) -> Result<(), EngineError> {
        self.collation = reader.name("a collation")?;
        let expr = reader.bytes("a length", "an expression")?;
        let text = reader.text("an expression")?;
        self.generation = (!expr.is_empty()).then_some(Generation { expr, text });
        Ok(())
    }
}

impl Statistics {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.at.0.to_le_bytes());
        out.extend_from_slice(&self.time_us.to_le_bytes());
        out.extend_from_slice(&self.rows.to_le_bytes());
        out.extend_from_slice(&(self.columns.len() as u16).to_le_bytes());
        for column in &self.columns {
            out.extend_from_slice(&column.column.to_le_bytes());
            put_type(out, column.data_type);
            out.extend_from_slice(&column.nulls.to_le_bytes());
            out.extend_from_slice(&column.distinct.to_le_bytes());
            for bound in [&column.bounds.0, &column.bounds.1] {
                put_bytes(out, bound);
            }
        }
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Statistics, EngineError> {
        let at = Lsn(reader.u64("an LSN")?);
        let time_us = reader.u64("a time")? as i64;
        let rows = reader.u64("a number of rows")?;
        let columns = (0..reader.u16("a number of columns")?)
            .map(|_| ColumnStatistics::decode(reader))
            .collect::<Result<_, EngineError>>()?;
        Ok(Statistics {
            at,
            time_us,
            rows,
            columns,
        })
    }
}

impl ColumnStatistics {
    fn decode(reader: &mut Reader<'_>) -> Result<ColumnStatistics, EngineError> {
        let column = reader.u16("a column id")?;
        let data_type = reader.data_type()?;
        let nulls = reader.u64("a number of nulls")?;
        let distinct = reader.u64("a number of values")?;
        let mut bound = || reader.bytes("the length of a value", "a value");
        let bounds = (bound()?, bound()?);
        Ok(ColumnStatistics {
            column,
            data_type,
            nulls,
            distinct,
            bounds,
        })
    }
}

fn section(out: &mut Vec<u8>, tag: u8, content: impl FnOnce(&mut Vec<u8>)) {
    out.push(tag);
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    content(out);
    let length = (out.len() - start - 4) as u32;
    out[start..start + 4].copy_from_slice(&length.to_le_bytes());
}

fn put_type(out: &mut Vec<u8>, data_type: DataType) {
    out.push(data_type.code());
    out.extend_from_slice(&data_type.param().to_le_bytes());
}

fn put_code<T: PartialEq>(out: &mut Vec<u8>, all: &[T], value: T) {
    out.push(all.iter().take_while(|other| **other != value).count() as u8);
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
    out.extend_from_slice(bytes);
}

fn put_name(out: &mut Vec<u8>, name: &str) {
    out.extend_from_slice(&(name.len() as u16).to_le_bytes());
    out.extend_from_slice(name.as_bytes());
}

/// Reads an encoded definition from front to back.
struct Reader<'a> {
    table: &'a str,
    bytes: &'a [u8],
    offset: usize,
}

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize, expected: &str) -> Result<&'a [u8], EngineError> {
        let rest = &self.bytes[self.offset..];
        let Some(taken) = rest.get(..len) else {
            let got = format!("the end after {} bytes", rest.len());
            return Err(self.decode_error(self.offset, expected, got));
        };
        self.offset += len;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self, expected: &str) -> Result<[u8; N], EngineError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N, expected)?);
        Ok(array)
    }

    fn u8(&mut self, expected: &str) -> Result<u8, EngineError> {
        self.array::<1>(expected).map(|[byte]| byte)
    }

    fn u16(&mut self, expected: &str) -> Result<u16, EngineError> {
        self.array(expected).map(u16::from_le_bytes)
    }

    fn u32(&mut self, expected: &str) -> Result<u32, EngineError> {
        self.array(expected).map(u32::from_le_bytes)
    }

    fn u64(&mut self, expected: &str) -> Result<u64, EngineError> {
        self.array(expected).map(u64::from_le_bytes)
    }

    fn flag(&mut self, expected: &str) -> Result<bool, EngineError> {
        Ok(self.flags(expected, 1)? == 1)
    }

    fn flags(&mut self, expected: &str, max: u8) -> Result<u8, EngineError> {
        let offset = self.offset;
        match self.u8(expected)? {
            flags if flags <= max => Ok(flags),
            other => Err(self.decode_error(offset, expected, other.to_string())),
        }
    }

    /// Reads a byte string with a u32 length prefix. `length` and `expected` describe the two parts in error messages.
    fn bytes(&mut self, length: &str, expected: &str) -> Result<Vec<u8>, EngineError> {
        let length = self.u32(length)? as usize;
        Ok(self.take(length, expected)?.to_vec())
    }

    fn text(&mut self, expected: &str) -> Result<String, EngineError> {
        let offset = self.offset;
        String::from_utf8(self.bytes("a length", expected)?)
            .map_err(|error| self.decode_error(offset, "UTF-8", error.utf8_error().to_string()))
    }

    fn code<T: Copy>(&mut self, expected: &str, all: &[T]) -> Result<T, EngineError> {
        Ok(all[usize::from(self.flags(expected, all.len() as u8 - 1)?)])
    }

    fn index_kind(&mut self) -> Result<IndexKind, EngineError> {
        let (offset, expected) = (self.offset, "a kind of index");
        let code = self.u8(expected)?;
        let kind = match code {
            1 => Some(IndexKind::Inverted),
            3 => Some(IndexKind::Exclusion),
            2 => aurora_vector::IndexOptions::from_bytes(self.array(expected)?)
                .map(IndexKind::Vector),
            _ => None,
        };
        kind.ok_or_else(|| self.decode_error(offset, expected, code.to_string()))
    }

    fn data_type(&mut self) -> Result<DataType, EngineError> {
        let offset = self.offset;
        let (code, param) = (self.u8("a type code")?, self.u16("a type parameter")?);
        DataType::from_code(code, param).ok_or_else(|| {
            let got = format!("code {code}, parameter {param}");
            self.decode_error(offset, "a known type", got)
        })
    }

    fn name(&mut self, expected: &str) -> Result<String, EngineError> {
        let offset = self.offset;
        let len = usize::from(self.u16(expected)?);
        let bytes = self.take(len, expected)?;
        String::from_utf8(bytes.to_vec())
            .map_err(|error| self.decode_error(offset, "UTF-8", error.utf8_error().to_string()))
    }

    fn decode_error(&self, offset: usize, expected: &str, got: String) -> EngineError {
        EngineError::Definition {
            table: self.table.to_owned(),
            offset,
            expected: expected.to_owned(),
            got,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn sample() -> Definition {
        let part = |column, descending| IndexPart {
            column,
            expr: None,
            descending,
            null_mark: false,
        };
        let index = |id, name: &str, unique, state| IndexDef {
            id: ObjectId(id),
            root: PageId(id + 100),
            name: name.to_owned(),
            parts: vec![part(3, true), part(1, false)],
            kind: IndexKind::Ordered,
            unique,
            state,
            nulls_equal: unique,
            stamp: None,
            filter: unique.then(|| vec![8, 9]),
            timing: if unique {
                Timing::Deferred
            } else {
                Timing::Immediate
            },
        };
        Definition {
            origin: Some(ObjectId(70)),
            adopted: Lsn(71),
            annotations: [
                Subject::Table,
                Subject::Column(3),
                Subject::Member("owner".to_owned()),
            ]
            .map(|subject| ((subject, "comment".to_owned()), "größer".to_owned()))
            .into(),
            indexes: vec![
                index(77, "by_owner", false, IndexState::Ready(Lsn(5))),
                IndexDef {
                    parts: vec![
                        IndexPart {
                            expr: Some(vec![4, 5]),
                            ..part(0, true)
                        },
                        IndexPart {
                            null_mark: true,
                            ..part(1, false)
                        },
                    ],
                    ..index(78, "größe", true, IndexState::Building)
                },
            ],
            checks: vec![CheckDef {
                name: "positive".to_owned(),
                expr: vec![1, 2, 3],
            }],
            auto: Some(1),
            references: vec![ReferenceDef {
                name: "owner".to_owned(),
                parent: "owners".to_owned(),
                on_delete: ReferenceAction::SetNull,
                on_update: ReferenceAction::SetDefault,
                timing: Timing::Deferrable,
                parent_index: Some("by_email".to_owned()),
                columns: vec![3],
            }],
            referenced: vec!["child".to_owned()],
            defaults: vec![DefaultDef {
                column: 3,
                data_type: DataType::Int16,
                value: vec![0, 7, 0],
            }],
            declarations: BTreeMap::from([(
                3,
                Declaration {
                    sql_type: "character(5)".to_owned(),
                    default: Some("current_user".to_owned()),
                    always: true,
                    unpadded: true,
                    chars_max: Some(5),
                    ..Declaration::default()
                },
            )]),
            key_name: Some("by_number".to_owned()),
            statistics: Some(Statistics {
                at: Lsn(9),
                time_us: 10,
                rows: 11,
                columns: vec![ColumnStatistics {
                    column: 3,
                    data_type: DataType::Int16,
                    nulls: 4,
                    distinct: 5,
                    bounds: (vec![0, 1, 0], vec![0, 2, 0]),
                }],
            }),
        }
    }

    #[test]
    fn a_definition_round_trips() {
        for definition in [Definition::default(), sample()] {
            let bytes = definition.encode();
            assert_eq!(Definition::decode("t", &bytes).unwrap(), definition);
        }
    }

    /// Guards against accidental changes to the stored format.
    #[test]
    fn the_stored_format_is_stable() {
        let mut indexes = sample().indexes;
        indexes.truncate(1);
        let definition = Definition {
            indexes,
            ..Definition::default()
        };
        let mut expected = vec![1, tag::INDEX, 42, 0, 0, 0];
        expected.extend_from_slice(&77u64.to_le_bytes());
        expected.extend_from_slice(&177u64.to_le_bytes());
        expected.extend_from_slice(&[0, 1]);
        expected.extend_from_slice(&5u64.to_le_bytes());
        expected.extend_from_slice(b"\x08\0by_owner");
        expected.extend_from_slice(&[2, 0, 3, 0, 1, 1, 0, 0]);
        expected[2] = (expected.len() - 6) as u8;
        assert_eq!(definition.encode(), expected);
    }

    #[test]
    fn corruption_is_an_error_that_names_the_table() {
        let mut definition = sample();
        definition.statistics = None;
        let bytes = definition.encode();
        for cut in 1..bytes.len() {
            let shorter = Definition::decode("t", &bytes[..cut]);
            // Truncating exactly at a section boundary yields a valid definition with fewer sections.
            if let Ok(shorter) = shorter {
                assert_eq!(shorter.encode(), bytes[..cut]);
            }
        }
        assert!(Definition::decode("t", &[]).is_err());
        let error = Definition::decode("t", &[FORMAT, 99, 0, 0, 0, 0]).unwrap_err();
        assert!(error.to_string().contains("table \"t\""), "{error}");
        assert!(error.to_string().contains("newer version"), "{error}");
    }
}
