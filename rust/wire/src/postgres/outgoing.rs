//! The server's messages. They are written straight into the send buffer, so that a row costs no allocation.

use aurora_datum::{Context, Datum, Encoding, Error, Field, Result, SqlState, Type};
use aurora_sql::{Notice, Notification, OutputColumn, RESULT_CHANGED, TransactionStatus};
use bytes::BufMut;

/// The messages without a body, by their type.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Bare {
    ParseComplete = b'1',
    BindComplete = b'2',
    CloseComplete = b'3',
    EmptyQuery = b'I',
    CopyDone = b'c',
    NoData = b'n',
    PortalSuspended = b's',
}

/// The steps of a login.
#[derive(Clone, Copy)]
pub(crate) enum Authentication {
    Done = 0,
    Sasl = 10,
    SaslContinue = 11,
    SaslFinal = 12,
}

/// The messages that were not sent yet.
#[derive(Default)]
pub(crate) struct Outgoing {
    bytes: Vec<u8>,
    /// The encoding of names and messages.
    pub encoding: Encoding,
}

fn put_text(out: &mut Vec<u8>, encoding: Encoding, text: &str) {
    text.split('\0')
        .for_each(|part| encoding.encode_lossy(part, out));
    out.push(0);
}

impl AsMut<Vec<u8>> for Outgoing {
    fn as_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }
}

impl Outgoing {
    #[inline]
    fn message<T>(&mut self, kind: u8, body: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        self.bytes.push(kind);
        let start = self.bytes.len();
        self.bytes.put_u32(0);
        let result = body(&mut self.bytes);
        let length = (self.bytes.len() - start) as u32;
        self.bytes[start..][..4].copy_from_slice(&length.to_be_bytes());
        result
    }

    /// Adds a message that may fail or be too long. Then the buffer stays as it was.
    #[inline]
    fn large_message(
        &mut self,
        kind: u8,
        body: impl FnOnce(&mut Vec<u8>) -> Result<()>,
    ) -> Result<()> {
        let start = self.bytes.len();
        let written =
            self.message(kind, body)
                .and_then(|()| match i32::try_from(self.bytes.len() - start) {
                    Ok(_) => Ok(()),
                    Err(_) => Err(Error::new(
                        SqlState::PROGRAM_LIMIT_EXCEEDED,
                        "a row of 2 GB or more cannot be sent",
                    )),
                });
        written.inspect_err(|_| self.bytes.truncate(start))
    }

    pub fn bare(&mut self, kind: Bare) {
        self.message(kind as u8, |_| ());
    }

    pub fn authentication(&mut self, step: Authentication, data: &[u8]) {
        self.message(b'R', |out| {
            out.put_u32(step as u32);
            out.put_slice(data);
        });
    }

    /// Tells a client which version to use, and which of its options are unknown.
    pub fn negotiate(&mut self, version: u32, options: &[&String]) {
        let encoding = self.encoding;
        self.message(b'v', |out| {
            out.put_u32(version);
            out.put_u32(options.len() as u32);
            options
                .iter()
                .for_each(|option| put_text(out, encoding, option));
        });
    }

    pub fn key(&mut self, id: i32, secret: &[u8]) {
        self.message(b'K', |out| {
            out.put_i32(id);
            out.put_slice(secret);
        });
    }

    pub fn setting(&mut self, name: &str, value: &str) {
        let encoding = self.encoding;
        self.message(b'S', |out| {
            [name, value]
                .iter()
                .for_each(|text| put_text(out, encoding, text))
        });
    }

    pub fn notification(&mut self, notification: &Notification) {
        let encoding = self.encoding;
        self.message(b'A', |out| {
            out.put_i32(notification.sender);
            put_text(out, encoding, &notification.channel);
            put_text(out, encoding, &notification.payload);
        });
    }

    pub fn ready(&mut self, status: TransactionStatus) {
        let status = match status {
            TransactionStatus::Idle => b'I',
            TransactionStatus::Open => b'T',
            TransactionStatus::Failed => b'E',
        };
        self.message(b'Z', |out| out.push(status));
    }

    /// Ends a statement. The tag of an empty one is empty.
    pub fn complete(&mut self, tag: &str) {
        match tag {
            "" => self.bare(Bare::EmptyQuery),
            _ => self.message(b'C', |out| {
                out.put_slice(tag.as_bytes());
                out.push(0);
            }),
        }
    }

    pub fn parameters(&mut self, types: &[Type]) {
        self.message(b't', |out| {
            out.put_u16(types.len() as u16);
            types.iter().for_each(|ty| out.put_u32(ty.oid()));
        });
    }

    pub fn columns(&mut self, columns: Option<&[OutputColumn]>, binary: &[bool]) {
        let Some(columns) = columns else {
            return self.bare(Bare::NoData);
        };
        let encoding = self.encoding;
        self.message(b'T', |out| {
            out.put_u16(columns.len() as u16);
            for (index, column) in columns.iter().enumerate() {
                put_text(out, encoding, &column.name);
                let base = column.base.unwrap_or_default();
                out.put_u32(base.relation);
                out.put_u16(base.number);
                let (oid, length) = column.postgres_type();
                out.put_u32(oid);
                out.put_i16(length);
                out.put_i32(column.modifier.code());
                out.put_i16((binary.get(index) == Some(&true)).into());
            }
        });
    }

    #[inline]
    pub fn row(
        &mut self,
        row: &[Datum],
        columns: &[OutputColumn],
        binary: &[bool],
        context: &Context,
    ) -> Result<()> {
        self.large_message(b'D', |out| {
            out.put_u16(row.len() as u16);
            row.iter().enumerate().try_for_each(|(index, value)| {
                value.write_field(
                    (binary.get(index) == Some(&true)).then(|| columns[index].ty),
                    context,
                    out,
                )
            })
        })
    }

    pub fn begin_copy(&mut self, is_in: bool, columns: usize, is_binary: bool) {
        self.message(if is_in { b'G' } else { b'H' }, |out| {
            out.push(is_binary.into());
            out.put_u16(columns as u16);
            (0..columns).for_each(|_| out.put_u16(is_binary.into()));
        });
    }

    pub fn begin_copy_both(&mut self) {
        self.message(b'W', |out| out.put_slice(&[0; 3]));
    }

    #[inline]
    pub fn copy_data(&mut self, parts: &[&[u8]]) -> Result<()> {
        self.large_message(b'd', |out| {
            parts.iter().for_each(|part| out.put_slice(part));
            Ok(())
        })
    }

    pub fn notice(&mut self, notice: &Notice) {
        self.report_fields(b'N', notice.severity, &notice.report, 0);
    }

    /// `offset` is the number of characters before the statement in the client's text.
    pub fn error(&mut self, severity: &str, error: &Error, offset: usize) {
        self.report_fields(b'E', severity, error, offset);
    }

    fn report_fields(&mut self, kind: u8, severity: &str, error: &Error, offset: usize) {
        let (message, position) = (
            error.message(),
            error
                .position()
                .map(|position| (position + offset).to_string()),
        );
        // Drivers look for this name before they prepare a statement again.
        let routine = (message == RESULT_CHANGED).then_some("RevalidateCachedQuery");
        let mut fields = vec![
            (b'M', Some(message)),
            (b'P', position.as_deref()),
            (b'R', routine),
        ];
        let others = error.fields().filter(|(field, _)| *field != Field::Message);
        fields.extend(others.map(|(field, text)| (field as u8, Some(text))));
        self.report(kind, severity, error.state(), &fields);
    }

    fn report(&mut self, kind: u8, severity: &str, state: SqlState, fields: &[(u8, Option<&str>)]) {
        let head = [
            (b'S', Some(severity)),
            (b'V', Some(severity)),
            (b'C', Some(state.0)),
        ];
        let encoding = self.encoding;
        self.message(kind, |out| {
            for (code, text) in head
                .iter()
                .chain(fields)
                .filter_map(|(code, text)| Some((*code, (*text)?)))
            {
                out.push(code);
                put_text(out, encoding, text);
            }
            out.push(0);
        });
    }
}
