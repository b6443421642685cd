//! Where the data of a COPY comes from or goes to: a file, or the client.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Cursor, Read, Write};

use aurora_datum::{Error, Result, SqlState};
use aurora_session::{Via, Waiter};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::Client;
use sqlparser::ast::CopyTarget;

use super::format::io_error;

#[derive(Clone, Copy)]
pub(super) enum End<'a> {
    File(&'a str),
    Client(&'a dyn Client),
}

impl<'a> End<'a> {
    pub fn of(target: &'a CopyTarget, client: Option<&'a dyn Client>) -> Result<End<'a>> {
        match (target, client) {
            (CopyTarget::File { filename }, _) => Ok(End::File(filename)),
            (CopyTarget::Stdin | CopyTarget::Stdout, Some(client)) => Ok(End::Client(client)),
            (CopyTarget::Program { .. }, _) => Err(Error::unsupported("COPY with PROGRAM")),
            _ => fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("COPY with {target} needs a connection to a server; name a file"),
            ),
        }
    }

    /// What errors call it.
    pub fn name(self) -> &'a str {
        match self {
            End::File(path) => path,
            End::Client(_) => "COPY",
        }
    }

    pub fn input(
        self,
        waiter: Via<'a>,
        columns: usize,
        is_binary: bool,
    ) -> Result<Box<dyn BufRead + 'a>> {
        Ok(match self {
            End::File(path) => Box::new(BufReader::new(
                File::open(path).map_err(|error| io_error(error, path))?,
            )),
            End::Client(client) => {
                client.begin_copy_in(columns, is_binary)?;
                Box::new(Received {
                    client: Some(client),
                    waiter,
                    part: Cursor::default(),
                })
            }
        })
    }

    pub fn output(self, columns: usize, is_binary: bool) -> Result<Output<'a>> {
        Ok(match self {
            End::File(path) => Output::File(
                BufWriter::new(File::create(path).map_err(|error| io_error(error, path))?),
                path,
            ),
            End::Client(client) => {
                client.begin_copy_out(columns, is_binary);
                Output::Client(client)
            }
        })
    }
}

/// What a client sends. The client is `None` after its end.
struct Received<'a> {
    client: Option<&'a dyn Client>,
    waiter: Via<'a>,
    part: Cursor<Vec<u8>>,
}

impl BufRead for Received<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while let Some(client) = self.client
            && self.part.fill_buf()?.is_empty()
        {
            match client
                .receive(&|| self.waiter.check_interrupt().or_sql())
                .map_err(io::Error::other)?
            {
                Some(part) => self.part = Cursor::new(part),
                None => self.client = None,
            }
        }
        self.part.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        self.part.consume(count);
    }
}

impl Read for Received<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.fill_buf()?;
        self.part.read(into)
    }
}

pub(super) enum Output<'a> {
    File(BufWriter<File>, &'a str),
    Client(&'a dyn Client),
}

impl Output<'_> {
    /// Writes a record and clears it.
    pub fn write(&mut self, record: &mut Vec<u8>) -> Result<()> {
        match self {
            Output::File(file, path) => file
                .write_all(record)
                .map_err(|error| io_error(error, path))?,
            Output::Client(client) => client.send(record)?,
        }
        record.clear();
        Ok(())
    }

    pub fn finish(self) -> Result<()> {
        match self {
            Output::File(mut file, path) => file.flush().map_err(|error| io_error(error, path))?,
            Output::Client(client) => client.end_copy_out(),
        }
        Ok(())
    }
}
