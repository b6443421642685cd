//! The first copy of a table: the source's `COPY TO` feeds this cluster's `COPY FROM`.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

use aurora_datum::{Context, Datum, Result};
use aurora_session::Interruptible;
use aurora_sql::{Client, Notice, OutputColumn, Subscriber};
use postgres_protocol::message::backend::Message;

use super::link::{PostgresLink, Received, unexpected};

/// The source in the place of a client that sends rows. It wants no answers.
struct Feed<'a> {
    link: RefCell<&'a mut PostgresLink>,
    waiter: Interruptible<'a>,
    rows: &'a AtomicU64,
    has_ended: std::cell::Cell<bool>,
}

impl Client for Feed<'_> {
    fn receive(&self, _: &dyn Fn() -> Result<()>) -> Result<Option<Vec<u8>>> {
        let (mut link, mut part, mut count) = (self.link.borrow_mut(), Vec::new(), 0);
        while !self.has_ended.get() {
            let next = match part.is_empty() {
                true => Some(link.receive(None, &self.waiter)?),
                false => link.buffered()?,
            };
            match next {
                None => break,
                Some(Received::Data(row)) => {
                    if part.is_empty() {
                        part.reserve(row.len() + link.buffered_bytes());
                    }
                    part.extend_from_slice(&row);
                    count += 1;
                }
                Some(Received::Other(Message::CopyOutResponse(_))) => {}
                Some(Received::Other(Message::CopyDone)) => self.has_ended.set(true),
                Some(_) => return Err(unexpected()),
            }
        }
        self.rows.fetch_add(count, Ordering::Relaxed);
        Ok((!part.is_empty()).then_some(part))
    }

    fn begin_copy_in(&self, _: usize, _: bool) -> Result<()> {
        Ok(())
    }

    fn columns(&self, _: &[OutputColumn], _: &[bool]) {}

    fn row(&self, _: &[Datum], _: &[OutputColumn], _: &[bool], _: &Context) -> Result<()> {
        Ok(())
    }

    fn flush_rows(&self, _: &dyn Fn() -> bool) -> Result<()> {
        Ok(())
    }

    fn notice(&self, _: &Notice) -> Result<()> {
        Ok(())
    }

    fn begin_copy_out(&self, _: usize, _: bool) {}

    fn send(&self, _: &[u8]) -> Result<()> {
        Ok(())
    }

    fn end_copy_out(&self) {}
}

impl PostgresLink {
    /// Runs a `COPY ... TO STDOUT` in a snapshot of the position `at`, and adds its rows to the columns of a table here.
    /// It counts them in `rows` as they come.
    pub fn copy_into(
        &mut self,
        subscriber: &mut Subscriber,
        (command, at): (&str, u64),
        target: ([&str; 2], &[String]),
        rows: &AtomicU64,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let waiter = Interruptible(interrupt);
        self.start(command, &waiter)?;
        let feed = Feed {
            link: RefCell::new(self),
            waiter,
            rows,
            has_ended: false.into(),
        };
        subscriber.copy(target, at, &feed, waiter)?;
        feed.link.into_inner().finish(&waiter).map(drop)
    }
}
