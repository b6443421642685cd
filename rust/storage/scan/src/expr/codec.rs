//! The binary encoding of expressions, used in the catalogue and in plans sent to storage nodes.
//!
//! ```text
//! format u8 = 1 | expr
//! expr         tag u8, then by tag:
//!    1 column by name   text
//!    2 column by id     id u16
//!    3 literal          literal
//!    4 not              expr
//!    5 negate           expr
//!    6 is null          expr
//!    8 arithmetic       operator u8, expr, expr
//!    9 compare          comparison u8, expr, expr
//!   10 and              expr, expr
//!   11 or               expr, expr
//!   12 in               expr, count, literals
//!   13 case             count, (condition, value) pairs, then 0, or 1 and the ELSE expr
//!   15 coalesce         count, exprs
//!   16 cast             type code u8, parameter u16, expr
//!   17 round            digits u8, expr
//!   18 call             function u8, count, exprs
//!   19 SQL call         type code u8, parameter u16, is key u8, code text, display text, count, exprs
//! literal      tag u8: 0 null, 1 bool u8, 2 exact i128 and scale u8, 3 float, 4 date i32, 5 time i64,
//!              6 timestamp i64 and zoned u8, 7 text, 8 bytes, 9 uuid, 10 duration i64
//! text, bytes  varint length, the bytes;  counts are varints;  numbers are little-endian
//! ```
//! The type code and its parameter give the result type. The parameter holds a decimal's precision and scale, or
//! whether a timestamp has a time zone. In a SQL call, `code` is the SQL layer's own encoding of the expression,
//! `display` is the template for printing it, and `is key` says whether it computes an index sort key.
//!
//! Tags are never reused. Decoding checks depth and lengths, so any input yields an expression or an error. Aggregates
//! have no tag: a stored expression is first bound to a table's columns, which rejects aggregates.

use std::sync::Arc;

use aurora_page::{DataType, TIME_US_END, put_length_prefixed, put_varint, read_varint};
use thiserror::Error;

use super::function::Function;
use super::number::POW10_MAX;
use super::{Arithmetic, ColumnName, Comparison, DEPTH_MAX, Expr, Literal, SqlCall};
use crate::stack::recurse;

/// First byte of an encoded expression.
pub const EXPR_FORMAT: u8 = 1;

/// The bytes are not a valid encoded expression.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("malformed expression at byte {offset}: expected {expected}, got {got}")]
pub struct CodecError {
    /// The byte offset of the error.
    pub offset: usize,
    /// A description of what the decoder expected at that offset.
    pub expected: &'static str,
    /// A description of what it found instead.
    pub got: String,
}

aurora_page::serde_by_codec!(Expr);

impl Expr {
    /// Encodes the expression.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![EXPR_FORMAT];
        self.put(&mut out);
        out
    }

    /// Decodes an expression.
    ///
    /// # Errors
    /// The bytes are malformed or have a newer format.
    pub fn decode(bytes: &[u8]) -> Result<Expr, CodecError> {
        let mut reader = Reader { bytes, at: 0 };
        match reader.u8("the format")? {
            EXPR_FORMAT => {}
            other => return Err(reader.decode_error("format 1", other.to_string())),
        }
        let expr = reader.expr(1)?;
        if reader.at != bytes.len() {
            let left = bytes.len() - reader.at;
            return Err(reader.decode_error("the end", format!("{left} trailing bytes")));
        }
        Ok(expr)
    }

    fn put(&self, out: &mut Vec<u8>) {
        recurse(|| self.put_node(out));
    }

    fn put_node(&self, out: &mut Vec<u8>) {
        let put_unary = |out: &mut Vec<u8>, tag: u8, of: &Expr| {
            out.push(tag);
            of.put(out);
        };
        let two = |out: &mut Vec<u8>, tags: &[u8], left: &Expr, right: &Expr| {
            out.extend_from_slice(tags);
            left.put(out);
            right.put(out);
        };
        match self {
            Expr::Column(ColumnName::Name(name)) => {
                out.push(1);
                put_length_prefixed(out, name.as_bytes());
            }
            Expr::Column(ColumnName::Id(id)) => put_tagged(out, 2, &id.to_le_bytes()),
            Expr::Literal(literal) => {
                out.push(3);
                literal.put(out);
            }
            Expr::Not(of) => put_unary(out, 4, of),
            Expr::Negate(of) => put_unary(out, 5, of),
            Expr::IsNull(of) => put_unary(out, 6, of),
            Expr::Arithmetic(operator, left, right) => two(out, &[8, *operator as u8], left, right),
            Expr::Compare(comparison, left, right) => {
                two(out, &[9, *comparison as u8], left, right)
            }
            Expr::And(left, right) => two(out, &[10], left, right),
            Expr::Or(left, right) => two(out, &[11], left, right),
            Expr::In(of, list) => {
                put_unary(out, 12, of);
                put_varint(out, list.len() as u64);
                list.iter().for_each(|literal| literal.put(out));
            }
            Expr::Case(branches, otherwise) => {
                out.push(13);
                put_varint(out, branches.len() as u64);
                for (condition, value) in branches.iter() {
                    two(out, &[], condition, value);
                }
                out.push(u8::from(otherwise.is_some()));
                if let Some(otherwise) = otherwise {
                    otherwise.put(out);
                }
            }
            Expr::Coalesce(of) => {
                out.push(15);
                put_all(out, of);
            }
            Expr::Cast(of, to) => {
                out.extend_from_slice(&[16, to.code()]);
                out.extend_from_slice(&to.param().to_le_bytes());
                of.put(out);
            }
            Expr::Round(of, scale) => {
                out.extend_from_slice(&[17, *scale]);
                of.put(out);
            }
            Expr::Call(function, arguments) => {
                out.extend_from_slice(&[18, *function as u8]);
                put_all(out, arguments);
            }
            Expr::Sql(call, arguments) => {
                out.extend_from_slice(&[19, call.result.code()]);
                out.extend_from_slice(&call.result.param().to_le_bytes());
                out.push(call.is_key.into());
                put_length_prefixed(out, call.code.as_bytes());
                put_length_prefixed(out, call.text.as_bytes());
                put_all(out, arguments);
            }
            // Aggregates have no encoding, so write a tag that the decoder rejects.
            Expr::Aggregate(_) => out.push(0),
        }
    }
}

fn put_all(out: &mut Vec<u8>, of: &[Expr]) {
    put_varint(out, of.len() as u64);
    of.iter().for_each(|expr| expr.put(out));
}

/// Appends a tag byte and a fixed-width value.
pub(crate) fn put_tagged(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
    out.push(tag);
    out.extend_from_slice(bytes);
}

impl Literal {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Literal::Null => out.push(0),
            Literal::Bool(v) => out.extend_from_slice(&[1, u8::from(*v)]),
            Literal::Exact { unscaled, scale } => {
                out.push(2);
                out.extend_from_slice(&unscaled.to_le_bytes());
                out.push(*scale);
            }
            Literal::Float(v) => put_tagged(out, 3, &v.to_le_bytes()),
            Literal::Date(v) => put_tagged(out, 4, &v.to_le_bytes()),
            Literal::Time(v) => put_tagged(out, 5, &v.to_le_bytes()),
            Literal::Timestamp { us, zoned } => {
                out.push(6);
                out.extend_from_slice(&us.to_le_bytes());
                out.push(u8::from(*zoned));
            }
            Literal::Text(v) => {
                out.push(7);
                put_length_prefixed(out, v.as_bytes());
            }
            Literal::Bytes(v) => {
                out.push(8);
                put_length_prefixed(out, v);
            }
            Literal::Uuid(v) => put_tagged(out, 9, v),
            Literal::Duration(v) => put_tagged(out, 10, &v.to_le_bytes()),
        }
    }
}

struct Reader<'b> {
    bytes: &'b [u8],
    at: usize,
}

impl Reader<'_> {
    fn expr(&mut self, depth: usize) -> Result<Expr, CodecError> {
        if depth > DEPTH_MAX {
            return Err(self.decode_error("at most 200 levels", "more".into()));
        }
        recurse(|| self.node(depth + 1))
    }

    fn node(&mut self, below: usize) -> Result<Expr, CodecError> {
        Ok(match self.u8("an expression")? {
            1 => Expr::Column(ColumnName::Name(self.text()?)),
            2 => Expr::Column(ColumnName::Id(u16::from_le_bytes(self.array("an id")?))),
            3 => Expr::Literal(self.literal()?),
            4 => Expr::Not(self.operand(below)?),
            5 => Expr::Negate(self.operand(below)?),
            6 => Expr::IsNull(self.operand(below)?),
            8 => {
                use Arithmetic::{Add, Div, FloorDiv, Mod, Mul, Sub};
                let operator = self.choice("an operator", &[Add, Sub, Mul, Div, FloorDiv, Mod])?;
                Expr::Arithmetic(operator, self.operand(below)?, self.operand(below)?)
            }
            9 => {
                use Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
                let comparison = self.choice("a comparison", &[Eq, Ne, Lt, Le, Gt, Ge])?;
                Expr::Compare(comparison, self.operand(below)?, self.operand(below)?)
            }
            10 => Expr::And(self.operand(below)?, self.operand(below)?),
            11 => Expr::Or(self.operand(below)?, self.operand(below)?),
            12 => {
                let of = self.operand(below)?;
                let count = self.count()?;
                let list: Result<Vec<_>, _> = (0..count).map(|_| self.literal()).collect();
                Expr::In(of, list?.into())
            }
            13 => {
                let count = self.count()?;
                let branches: Result<Vec<_>, _> = (0..count)
                    .map(|_| Ok((self.expr(below)?, self.expr(below)?)))
                    .collect();
                let branches = branches?;
                let otherwise = if self.choice("0 or 1", &[false, true])? {
                    Some(self.operand(below)?)
                } else {
                    None
                };
                Expr::Case(branches.into(), otherwise)
            }
            15 => Expr::Coalesce(self.operand_list(below)?),
            16 => {
                let to = self.data_type()?;
                Expr::Cast(self.operand(below)?, to)
            }
            17 => {
                let scale = self.u8("digits")?;
                Expr::Round(self.operand(below)?, scale)
            }
            18 => {
                let code = self.u8("a function")?;
                let function = Function::from_code(code)
                    .ok_or_else(|| self.decode_error("a known function", code.to_string()))?;
                Expr::Call(function, self.operand_list(below)?)
            }
            19 => {
                let (result, is_key) = (self.data_type()?, self.choice("0 or 1", &[false, true])?);
                let call = SqlCall::new(self.text()?, self.text()?, result, is_key);
                Expr::Sql(Arc::new(call), self.operand_list(below)?)
            }
            other => return Err(self.decode_error("a known expression", other.to_string())),
        })
    }

    fn data_type(&mut self) -> Result<DataType, CodecError> {
        let (code, param) = (self.u8("a type code")?, self.array("a type parameter")?);
        let param = u16::from_le_bytes(param);
        DataType::from_code(code, param)
            .ok_or_else(|| self.decode_error("a known type", format!("{code}, {param}")))
    }

    fn operand(&mut self, depth: usize) -> Result<Arc<Expr>, CodecError> {
        self.expr(depth).map(Arc::new)
    }

    fn operand_list(&mut self, depth: usize) -> Result<Arc<[Expr]>, CodecError> {
        let count = self.count()?;
        let all: Result<Vec<_>, _> = (0..count).map(|_| self.expr(depth)).collect();
        Ok(all?.into())
    }

    fn literal(&mut self) -> Result<Literal, CodecError> {
        Ok(match self.u8("a literal")? {
            0 => Literal::Null,
            1 => Literal::Bool(self.choice("0 or 1", &[false, true])?),
            2 => {
                let unscaled = i128::from_le_bytes(self.array("a number")?);
                let scale = self.u8("a scale")?;
                if scale > POW10_MAX {
                    return Err(self.decode_error("a scale of at most 38", scale.to_string()));
                }
                Literal::Exact { unscaled, scale }
            }
            3 => Literal::Float(f64::from_le_bytes(self.array("a float")?)),
            4 => Literal::Date(i32::from_le_bytes(self.array("a date")?)),
            5 => {
                let us = i64::from_le_bytes(self.array("a time")?);
                if !(0..TIME_US_END).contains(&us) {
                    return Err(self.decode_error("a time within a day", us.to_string()));
                }
                Literal::Time(us)
            }
            6 => Literal::Timestamp {
                us: i64::from_le_bytes(self.array("a timestamp")?),
                zoned: self.choice("0 or 1", &[false, true])?,
            },
            7 => Literal::Text(self.text()?),
            8 => Literal::Bytes(self.slice()?.to_vec()),
            9 => Literal::Uuid(self.array("a uuid")?),
            10 => Literal::Duration(i64::from_le_bytes(self.array("a duration")?)),
            other => return Err(self.decode_error("a known literal", other.to_string())),
        })
    }

    /// Reads an item count. Each item takes at least one byte, so the count cannot exceed the remaining input.
    fn count(&mut self) -> Result<usize, CodecError> {
        let read = read_varint(self.bytes, &mut self.at);
        let count = read.map_err(|error| self.decode_error("a count", error.to_string()))?;
        let left = self.bytes.len() - self.at;
        match usize::try_from(count) {
            Ok(count) if count <= left => Ok(count),
            _ => Err(self.decode_error("a count within the remaining bytes", count.to_string())),
        }
    }

    fn slice(&mut self) -> Result<&[u8], CodecError> {
        let len = self.count()?;
        self.at += len;
        Ok(&self.bytes[self.at - len..self.at])
    }

    fn text(&mut self) -> Result<String, CodecError> {
        let bytes = self.slice()?.to_vec();
        String::from_utf8(bytes).map_err(|error| self.decode_error("UTF-8", error.to_string()))
    }

    fn choice<T: Copy>(&mut self, expected: &'static str, of: &[T]) -> Result<T, CodecError> {
        let code = self.u8(expected)?;
        of.get(usize::from(code))
            .copied()
            .ok_or_else(|| self.decode_error(expected, code.to_string()))
    }

    fn u8(&mut self, expected: &'static str) -> Result<u8, CodecError> {
        self.array::<1>(expected).map(|[byte]| byte)
    }

    fn array<const N: usize>(&mut self, expected: &'static str) -> Result<[u8; N], CodecError> {
        let rest = self.bytes.get(self.at..).unwrap_or(&[]);
        match rest.first_chunk() {
            Some(array) => {
                self.at += N;
                Ok(*array)
            }
            None => Err(self.decode_error(expected, format!("{} bytes", rest.len()))),
        }
    }

    fn decode_error(&self, expected: &'static str, got: String) -> CodecError {
        CodecError {
            offset: self.at,
            expected,
            got,
        }
    }
}
